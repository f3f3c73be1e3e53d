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

use crate::query::hidden_input;
use crate::request::{BrowseLocation, HtmlPage, NO_DOWNLOADS_MESSAGE, PageRequest, PathTarget};

/// Maximum number of rows on one page.
pub(crate) const ROWS_MAX: usize = 200;
const BACKUP_FAILED_TEXT: &str = "its backup failed, wholly or in part";
pub(crate) const MINUTE_FORMAT: &str = "%Y-%m-%d %H:%M";
pub(crate) const DAY_AND_MINUTE_FORMAT: &str = "%A %Y-%m-%d %H:%M";

pub(crate) fn local_time(time: Timestamp, pattern: &str) -> String {
    Local
        .timestamp_opt(time.seconds, 0)
        .single()
        .map_or_else(|| format::timestamp(time), |time| time.format(pattern).to_string())
}

/// A name or a path as HTML, which cannot change the direction of the text around it.
pub(crate) fn name_html(bytes: &[u8]) -> String {
    format!("<bdi>{}</bdi>", escape(&text::escape::bytes(bytes)))
}

/// `path` as HTML, relative to the folder `base`.
pub(crate) fn name_below(path: &SnapPath, base: &SnapPath) -> String {
    let rest = path.strip_prefix(base).filter(|rest| !rest.is_root());
    name_html(&rest.as_ref().unwrap_or(path).to_bytes()[1..])
}

pub(crate) fn link(href: &str, html: &str) -> String {
    format!("<a href=\"{href}\">{html}</a>")
}

pub(crate) fn calendar_href(host: &str) -> String {
    format!("calendar?host={}", percent_encode(host.as_bytes()))
}

/// Empty if the key cannot read contents.
pub(crate) fn download_link(request: &PageRequest<'_>, location: &BrowseLocation<'_>) -> String {
    if request.can_download() { link(&location.href("download"), "Download") } else { String::new() }
}

pub(crate) fn warning(text: &str) -> String {
    format!("<p class=\"todo warn\">{}</p>", escape(text))
}

/// Warns that a result is incomplete because of unreadable folders, and records the damage.
pub(crate) fn damage_warning(request: &PageRequest<'_>, unreadable: &UnreadableDirs) -> String {
    let Some(first) = unreadable.reasons.first() else { return String::new() };
    request.damage.replace(Some(first.clone()));
    warning(&format!(
        "This is incomplete: {} damaged.",
        format::pluralize(unreadable.count, "folder is", "folders are")
    ))
}

/// Adds to `omissions` the missing data at `location` that its tree does not record. `name` is the path to report it under.
pub(crate) fn add_omissions_at(
    location: &BrowseLocation<'_>,
    name: &[u8],
    fault: Option<&str>,
    omissions: &mut ArchiveOmissions,
) {
    fault.iter().for_each(|why| omissions.add(name, why));
    let is_above_source =
        || location.site_snapshot.sources.iter().any(|source| source.strip_prefix(&location.path).is_some());
    if !location.site_snapshot.snapshot.records_exclusions()
        && !location.site_snapshot.covers(&location.path)
        && is_above_source()
    {
        omissions.add(name, PARTIALLY_SAVED);
    }
    for missing in &location.site_snapshot.missing {
        if location.path.strip_prefix(missing).is_some() {
            omissions.add(name, BACKUP_FAILED_TEXT);
        } else if let Some(rest) = missing.strip_prefix(&location.path) {
            omissions.add(&[name, &rest.to_bytes()].concat(), BACKUP_FAILED_TEXT);
        }
    }
}

pub(crate) fn list_omissions(omissions: &ArchiveOmissions) -> String {
    let item = |(path, why): &(String, String)| {
        format!("<p class=\"todo warn\"><b>{}</b><span>{}</span></p>", escape(path), escape(why))
    };
    omissions.listed.iter().map(item).collect()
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

pub(crate) fn bar(class: &str, value: u64, max: u64) -> String {
    format!(
        "<span class=\"meter {class}\"><i style=\"width:{:.1}%\"></i></span>",
        value as f64 * 100.0 / max.max(1) as f64
    )
}

/// Links to the previous and next page of rows, given their URLs.
pub(crate) fn pager(previous: Option<String>, next: Option<String>) -> String {
    let [previous, next] = [(previous, "← Previous"), (next, "Next →")]
        .map(|(href, text)| href.map(|href| link(&href, text)).unwrap_or_default());
    format!("<p class=\"row\">{previous}{next}</p>")
}

/// The hidden fields that carry `location` through a form.
pub(crate) fn location_fields(location: &BrowseLocation<'_>) -> String {
    hidden_input("s", location.site_snapshot.snapshot.id.to_string().as_bytes())
        + &hidden_input("path", &location.path.to_bytes())
}

pub(crate) fn search_form(request: &PageRequest<'_>, location: &BrowseLocation<'_>) -> String {
    format!(
        "<form action=\"search\" role=\"search\">{}<input type=\"search\" name=\"q\" value=\"{}\" required \
         aria-label=\"Part of a name\" placeholder=\"Part of a name\"><button>Search</button></form>",
        location_fields(location),
        escape(request.query.text("q")),
    )
}

/// Links from the start page to `host`, and on to the parent folder of `location`.
pub(crate) fn breadcrumbs(
    request: &PageRequest<'_>,
    host: &str,
    location: Option<&BrowseLocation<'_>>,
    page: &str,
) -> String {
    let mut crumbs = Vec::new();
    let mut current = location.cloned();
    while let Some(child) = current.filter(|inner| !inner.path.is_root()) {
        let parent = child.at(child.path.parent());
        let text = if parent.path.is_root() {
            request.site.host_path(&parent.path).to_bytes()
        } else {
            request.name_of(&parent)
        };
        crumbs.push(link(&parent.href(page), &name_html(&text)));
        current = Some(parent);
    }
    crumbs.push(link(&calendar_href(host), &escape(host)));
    crumbs.extend(request.site.options.share.is_none().then(|| link("./", "All hosts")));
    crumbs.reverse();
    format!("<nav class=\"crumbs\" aria-label=\"Path\">{}</nav>", crumbs.join(" › "))
}

/// A page about `location`. Stepping to another snapshot leads to the same `page`.
pub(crate) fn location_page<'a>(
    request: &PageRequest<'a>,
    location: &BrowseLocation<'a>,
    page: &str,
    body: &str,
) -> HtmlPage {
    let kept_param =
        |field| request.query.all(field).map(move |value| format!("&amp;{field}={}", percent_encode(value)));
    let kept_params: String = ["from", "q", "days"].into_iter().flat_map(kept_param).collect();
    let [earlier, later] = request.neighbours(location);
    let [earlier, later] = [(earlier, "← Earlier"), (later, "Later →")].map(|(other, text)| match other {
        Some(other) => link(&(other.href(page) + &kept_params), text),
        None => format!("<span>{text}</span>"),
    });
    let when = link(
        &location.href("calendar"),
        &local_time(location.site_snapshot.snapshot.time, DAY_AND_MINUTE_FORMAT),
    );
    let partial = if location.site_snapshot.is_partial { " · incomplete" } else { "" };
    let folder = if page == "versions" { location.at(location.path.parent()) } else { location.clone() };
    let tab = |(to, text): (&str, &str)| {
        let current = if to == page { " aria-current=\"page\"" } else { "" };
        format!("<a href=\"{}\"{current}>{text}</a>", folder.href(to))
    };
    let header = format!(
        "{}<nav class=\"when\" aria-label=\"Snapshots\">{earlier}<b>{when}<small>{}{partial}</small></b>{later}</nav>\
         <div class=\"row\"><nav class=\"tabs\" aria-label=\"Views\">{}</nav>{}</div>\n",
        breadcrumbs(
            request,
            &location.site_snapshot.host,
            Some(location),
            if matches!(page, "changes" | "growth") { page } else { "folder" }
        ),
        escape(&location.site_snapshot.label),
        [("folder", "Files"), ("changes", "Changes"), ("growth", "Growth")].map(tab).concat(),
        search_form(request, &folder),
    );
    full_page(request, &text::escape::bytes(&request.name_of(location)), &header, body)
}

/// The command that restores `location`; empty if there is nothing. It overwrites files, so it belongs only below
/// a view of `location` itself.
pub(crate) fn restore_command(request: &PageRequest<'_>, location: &BrowseLocation<'_>) -> String {
    let path = request.site.host_path(&location.path);
    let (words, target_option) = match request.resolve(location) {
        Ok(PathTarget::Missing) | Err(_) => return String::new(),
        Ok(PathTarget::Other(entry)) if entry.is_disk() => ("onto a disk", "--to-device DEVICE"),
        // Dumps and the state of the system were never files on the host.
        _ if path.names().first().is_some_and(|top| top == DIRECTORY.as_bytes()) => {
            ("into a folder", "--target DIR")
        }
        _ => ("in place", "--in-place"),
    };
    let target = [location.site_snapshot.snapshot.id.short().as_bytes(), b":", &path.to_bytes()].concat();
    let line = format!(
        "lifeboat restore {} {target_option}{}",
        quote::for_display(OsStr::from_bytes(&target)),
        request.site.options.command_options
    );
    format!(
        "<h2>Restore {words}</h2><p>On {}, this restores {} as saved on {}, and replaces files that have changed since:</p><pre>{}</pre>\n",
        escape(&location.site_snapshot.host),
        name_html(&path.to_bytes()),
        local_time(location.site_snapshot.snapshot.time, DAY_AND_MINUTE_FORMAT),
        escape(&line),
    )
}

/// Adds the heading, site-wide warnings and the footer.
pub(crate) fn full_page(request: &PageRequest<'_>, title: &str, header: &str, body: &str) -> HtmlPage {
    let warnings = [
        (!request.can_download(), NO_DOWNLOADS_MESSAGE),
        (request.site.is_stale(), "The snapshots cannot be listed now, so the newest may be missing."),
        (!request.catalogue.damage.is_empty(), "Some snapshots cannot be read, and are not shown."),
    ];
    let warnings: String =
        warnings.iter().filter(|(holds, _)| *holds).map(|(_, text)| warning(text)).collect();
    let expires = request
        .site
        .access
        .expires()
        .map(|end| format!(" The link expires on {}.", local_time(end, DAY_AND_MINUTE_FORMAT)));
    let footer = note(&format!(
        "Times are in the server's time zone, currently UTC{}.{}",
        Local::now().format("%:z"),
        expires.unwrap_or_default()
    ));
    HtmlPage {
        status: StatusCode::OK,
        title: title.into(),
        body: format!("<h1>{}</h1>{header}{warnings}{body}{footer}", escape(title)),
    }
}
