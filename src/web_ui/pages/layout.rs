//! What pages have in common: breadcrumbs, navigation between snapshots, warnings, and the restore command.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use chrono::{Local, TimeZone as _};
use engine::base::hex::percent_encode;
use engine::base::time::Timestamp;
use engine::browse::archive::{ArchiveOmissions, PARTIALLY_SAVED};
use engine::browse::path::SnapPath;
use engine::browse::walk::UnreadableDirs;
use engine::repo::snapshot::attachment::DIRECTORY;
use engine::sys::quote;
use engine::text::figure::note;
use engine::text::html::escape;
use engine::text::{self, format};
use hyper::StatusCode;

use crate::query::hidden;
use crate::request::{BrowseLocation, HtmlPage, NO_CONTENTS, PageRequest, PathTarget};

/// Maximum number of rows on one page.
pub(crate) const ROWS_MAX: usize = 200;
const FAILED: &str = "its backup failed, wholly or in part";
pub(crate) const MINUTE: &str = "%Y-%m-%d %H:%M";
pub(crate) const DAY_AND_MINUTE: &str = "%A %Y-%m-%d %H:%M";

pub(crate) fn local_time(time: Timestamp, form: &str) -> String {
    Local
        .timestamp_opt(time.seconds, 0)
        .single()
        .map_or_else(|| format::timestamp(time), |time| time.format(form).to_string())
}

/// A name or a path as HTML, which cannot change the direction of the text around it.
pub(crate) fn name(bytes: &[u8]) -> String {
    format!("<bdi>{}</bdi>", escape(&text::escape::bytes(bytes)))
}

/// `path` as HTML, relative to the folder `top`.
pub(crate) fn name_below(path: &SnapPath, top: &SnapPath) -> String {
    let rest = path.below(top).filter(|rest| !rest.is_root());
    name(&rest.as_ref().unwrap_or(path).to_bytes()[1..])
}

pub(crate) fn link(href: &str, html: &str) -> String {
    format!("<a href=\"{href}\">{html}</a>")
}

pub(crate) fn calendar_href(host: &str) -> String {
    format!("calendar?host={}", percent_encode(host.as_bytes()))
}

/// Empty if the key cannot read contents.
pub(crate) fn download_link(visit: &PageRequest<'_>, spot: &BrowseLocation<'_>) -> String {
    if visit.can_download() { link(&spot.href("download"), "Download") } else { String::new() }
}

pub(crate) fn warning(text: &str) -> String {
    format!("<p class=\"todo warn\">{}</p>", escape(text))
}

/// Warns that a result is incomplete because of unreadable folders, and records the damage.
pub(crate) fn damage_warning(visit: &PageRequest<'_>, unreadable: &UnreadableDirs) -> String {
    let Some(first) = unreadable.reasons.first() else { return String::new() };
    visit.damage.replace(Some(first.clone()));
    warning(&format!(
        "This is incomplete: {} damaged.",
        format::counted(unreadable.count, "folder is", "folders are")
    ))
}

/// Adds to `gaps` the missing data at `spot` that its tree does not record. `name` is the path to report it under.
pub(crate) fn gaps_at(
    spot: &BrowseLocation<'_>,
    name: &[u8],
    fault: Option<&str>,
    gaps: &mut ArchiveOmissions,
) {
    fault.iter().for_each(|why| gaps.add(name, why));
    let is_above_source = || spot.shown.sources.iter().any(|source| source.below(&spot.path).is_some());
    if !spot.shown.snapshot.records_exclusions() && !spot.shown.covers(&spot.path) && is_above_source() {
        gaps.add(name, PARTIALLY_SAVED);
    }
    for missing in &spot.shown.missing {
        if spot.path.below(missing).is_some() {
            gaps.add(name, FAILED);
        } else if let Some(rest) = missing.below(&spot.path) {
            gaps.add(&[name, &rest.to_bytes()].concat(), FAILED);
        }
    }
}

pub(crate) fn list_gaps(gaps: &ArchiveOmissions) -> String {
    let item = |(path, why): &(String, String)| {
        format!("<p class=\"todo warn\"><b>{}</b><span>{}</span></p>", escape(path), escape(why))
    };
    gaps.named.iter().map(item).collect()
}

/// A table whose first cell takes a line of its own on a narrow screen. Cells are HTML.
pub(crate) fn table(titles: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let title =
        |title: &&str| if title.is_empty() { "<td></td>".into() } else { format!("<th>{title}</th>") };
    let rows: String =
        rows.into_iter().map(|cells| format!("<tr><td>{}</td></tr>\n", cells.join("</td><td>"))).collect();
    if rows.is_empty() {
        return rows;
    }
    format!(
        "<table class=\"list\"><thead><tr>{}</tr></thead><tbody>\n{rows}</tbody></table>",
        titles.iter().map(title).collect::<String>()
    )
}

pub(crate) fn bar(class: &str, value: u64, most: u64) -> String {
    format!(
        "<span class=\"meter {class}\"><i style=\"width:{:.1}%\"></i></span>",
        value as f64 * 100.0 / most.max(1) as f64
    )
}

/// Links to the previous and next page of rows, given their URLs.
pub(crate) fn pager(previous: Option<String>, next: Option<String>) -> String {
    let [previous, next] = [(previous, "← Previous"), (next, "Next →")]
        .map(|(href, text)| href.map(|href| link(&href, text)).unwrap_or_default());
    format!("<p class=\"row\">{previous}{next}</p>")
}

/// The hidden fields that carry `spot` through a form.
pub(crate) fn fields(spot: &BrowseLocation<'_>) -> String {
    hidden("s", spot.shown.snapshot.id.to_string().as_bytes()) + &hidden("path", &spot.path.to_bytes())
}

pub(crate) fn search_form(visit: &PageRequest<'_>, spot: &BrowseLocation<'_>) -> String {
    format!(
        "<form action=\"search\" role=\"search\">{}<input type=\"search\" name=\"q\" value=\"{}\" required \
         aria-label=\"Part of a name\" placeholder=\"Part of a name\"><button>Search</button></form>",
        fields(spot),
        escape(visit.query.text("q")),
    )
}

/// Links from the start page to `host`, and on to the parent folder of `spot`.
pub(crate) fn breadcrumbs(
    visit: &PageRequest<'_>,
    host: &str,
    spot: Option<&BrowseLocation<'_>>,
    page: &str,
) -> String {
    let mut steps = Vec::new();
    let mut at = spot.cloned();
    while let Some(inner) = at.filter(|inner| !inner.path.is_root()) {
        let outer = inner.at(inner.path.parent());
        let text = if outer.path.is_root() {
            visit.site.host_path(&outer.path).to_bytes()
        } else {
            visit.name_of(&outer)
        };
        steps.push(link(&outer.href(page), &name(&text)));
        at = Some(outer);
    }
    steps.push(link(&calendar_href(host), &escape(host)));
    steps.extend(visit.site.options.share.is_none().then(|| link("./", "All hosts")));
    steps.reverse();
    format!("<nav class=\"crumbs\" aria-label=\"Path\">{}</nav>", steps.join(" › "))
}

/// A page about `spot`. Stepping to another snapshot leads to the same `page`.
pub(crate) fn location_page<'a>(
    visit: &PageRequest<'a>,
    spot: &BrowseLocation<'a>,
    page: &str,
    body: &str,
) -> HtmlPage {
    let kept =
        |field| visit.query.all(field).map(move |value| format!("&amp;{field}={}", percent_encode(value)));
    let kept: String = ["from", "q", "days"].into_iter().flat_map(kept).collect();
    let [earlier, later] = visit.neighbours(spot);
    let [earlier, later] = [(earlier, "← Earlier"), (later, "Later →")].map(|(other, text)| match other {
        Some(other) => link(&(other.href(page) + &kept), text),
        None => format!("<span>{text}</span>"),
    });
    let when = link(&spot.href("calendar"), &local_time(spot.shown.snapshot.time, DAY_AND_MINUTE));
    let partial = if spot.shown.is_partial { " · incomplete" } else { "" };
    let folder = if page == "versions" { spot.at(spot.path.parent()) } else { spot.clone() };
    let tab = |(to, text): (&str, &str)| {
        let current = if to == page { " aria-current=\"page\"" } else { "" };
        format!("<a href=\"{}\"{current}>{text}</a>", folder.href(to))
    };
    let top = format!(
        "{}<nav class=\"when\" aria-label=\"Snapshots\">{earlier}<b>{when}<small>{}{partial}</small></b>{later}</nav>\
         <div class=\"row\"><nav class=\"tabs\" aria-label=\"Views\">{}</nav>{}</div>\n",
        breadcrumbs(
            visit,
            &spot.shown.host,
            Some(spot),
            if matches!(page, "changes" | "growth") { page } else { "folder" }
        ),
        escape(&spot.shown.label),
        [("folder", "Files"), ("changes", "Changes"), ("growth", "Growth")].map(tab).concat(),
        search_form(visit, &folder),
    );
    full_page(visit, &text::escape::bytes(&visit.name_of(spot)), &top, body)
}

/// The command that restores `spot`; empty if there is nothing. It overwrites files, so it belongs only below
/// a view of `spot` itself.
pub(crate) fn restore_command(visit: &PageRequest<'_>, spot: &BrowseLocation<'_>) -> String {
    let path = visit.site.host_path(&spot.path);
    let (words, place) = match visit.resolve(spot) {
        Ok(PathTarget::Missing) | Err(_) => return String::new(),
        Ok(PathTarget::Other(entry)) if entry.is_disk() => ("onto a disk", "--to-device DEVICE"),
        // Dumps and the state of the system were never files on the host.
        _ if path.names().first().is_some_and(|top| top == DIRECTORY.as_bytes()) => {
            ("into a folder", "--target DIR")
        }
        _ => ("in place", "--in-place"),
    };
    let target = [spot.shown.snapshot.id.short().as_bytes(), b":", &path.to_bytes()].concat();
    let line = format!(
        "lifeboat restore {} {place}{}",
        quote::for_display(OsStr::from_bytes(&target)),
        visit.site.options.command_options
    );
    format!(
        "<h2>Restore {words}</h2><p>On {}, this restores {} as saved on {}, and replaces files that have changed since:</p><pre>{}</pre>\n",
        escape(&spot.shown.host),
        name(&path.to_bytes()),
        local_time(spot.shown.snapshot.time, DAY_AND_MINUTE),
        escape(&line),
    )
}

/// Adds the heading, site-wide warnings and the footer.
pub(crate) fn full_page(visit: &PageRequest<'_>, title: &str, top: &str, body: &str) -> HtmlPage {
    let warnings = [
        (!visit.can_download(), NO_CONTENTS),
        (visit.site.is_stale(), "The snapshots cannot be listed now, so the newest may be missing."),
        (!visit.catalogue.damage.is_empty(), "Some snapshots cannot be read, and are not shown."),
    ];
    let warnings: String =
        warnings.iter().filter(|(holds, _)| *holds).map(|(_, text)| warning(text)).collect();
    let expires = visit
        .site
        .access
        .expires()
        .map(|end| format!(" The link expires on {}.", local_time(end, DAY_AND_MINUTE)));
    let foot = note(&format!(
        "Times are in the server's time zone, currently UTC{}.{}",
        Local::now().format("%:z"),
        expires.unwrap_or_default()
    ));
    HtmlPage {
        status: StatusCode::OK,
        title: title.into(),
        body: format!("<h1>{}</h1>{top}{warnings}{body}{foot}", escape(title)),
    }
}
