//! What a snapshot has added, changed and removed below a folder.

use engine::browse::diff::{DiffEntry, DiffKind, DiffOptions, diff_snapshots};
use engine::browse::directory::DirectoryReader;
use engine::browse::error::BrowseError;
use engine::browse::path::SnapPath;
use engine::browse::row::decode_path;
use engine::repo::tree::{EntryKind, OmittedEntries};
use engine::text::figure::note;
use engine::text::format;

use crate::pages::layout::{self, DAY_AND_MINUTE_FORMAT, ROWS_MAX, link, local_time};
use crate::request::{BrowseLocation, HtmlPage, PageRequest, PathTarget, PortalError};

struct ChangeRow {
    path: SnapPath,
    change: DiffEntry,
    is_unsaved: bool,
}

pub(crate) fn page(request: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    let new = request.location()?;
    let show = |body: &str| Ok(layout::location_page(request, &new, "changes", body));
    let [Some(old), _] = request.neighbours(&new) else {
        return show("<p>There is no earlier snapshot to compare with.</p>");
    };
    let skip: usize = request.query.text("skip").parse().unwrap_or(0);
    let (mut count, mut changes) = (0, Vec::new());
    let (mut unsaved_count, mut folder) = (0, None);
    let mut on_change = |change: DiffEntry| {
        let path = SnapPath::parse(&decode_path(&change.path, change.path_base64.as_deref()))?;
        let is_unsaved =
            change.change == DiffKind::Removed && was_skipped(request, &new.at(path.clone()), &mut folder)?;
        changes.extend((count >= skip && changes.len() < ROWS_MAX).then_some(ChangeRow {
            path,
            change,
            is_unsaved,
        }));
        (count, unsaved_count) = (count + 1, unsaved_count + u64::from(is_unsaved));
        Ok(())
    };
    let options = DiffOptions { contents_only: true, is_brief: true };
    let summary = match diff_snapshots(
        &request.browse_context,
        &old.site_snapshot.snapshot,
        &new.site_snapshot.snapshot,
        &new.path,
        options,
        &mut on_change,
    ) {
        Err(BrowseError::NotFound { .. }) => {
            return show("<p>This folder is in neither this snapshot nor the previous one.</p>");
        }
        summary => summary?,
    };
    let counts = [
        ("good", summary.added, "added"),
        ("dim", summary.modified + summary.type_changed, "changed"),
        ("bad", summary.removed - unsaved_count, "removed"),
        ("warn", unsaved_count, "not saved"),
    ];
    let number = |(class, value, word)| {
        format!(
            "<div class=\"number\"><b>{}</b><span>{word}</span>{}</div>",
            format::count(value),
            layout::bar(class, value, count as u64)
        )
    };
    let max_bytes =
        changes.iter().filter_map(|one| one.change.new_bytes.or(one.change.old_bytes)).max().unwrap_or(0);
    let rows = changes.into_iter().map(|listed| row(request, [&old, &new], listed, max_bytes));
    let page_href = |skip: usize| format!("{}&amp;skip={skip}", new.href("changes"));
    show(&format!(
        "<p>Since {}:</p>{}<div class=\"numbers\">{}</div>{}{}{}",
        link(&old.href("folder"), &local_time(old.site_snapshot.snapshot.time, DAY_AND_MINUTE_FORMAT)),
        layout::damage_warning(request, &summary.unreadable),
        counts.map(number).concat(),
        layout::table(&["Name", "Size", "", ""], rows),
        layout::pager(
            (skip > 0).then(|| page_href(skip.saturating_sub(ROWS_MAX))),
            (count.saturating_sub(skip) > ROWS_MAX).then(|| page_href(skip + ROWS_MAX))
        ),
        note(
            "A folder that was added or removed counts once. Changes that affect only times, owners or permissions are not shown."
        ),
    ))
}

fn row(
    request: &PageRequest<'_>,
    [old, new]: [&BrowseLocation<'_>; 2],
    ChangeRow { path, change, is_unsaved }: ChangeRow,
    max_bytes: u64,
) -> Vec<String> {
    let (class, label, location) = match change.change {
        DiffKind::Added => ("good", "added", new.at(path)),
        DiffKind::Removed if is_unsaved => ("warn", "not saved", old.at(path)),
        DiffKind::Removed => ("bad", "removed", old.at(path)),
        DiffKind::Modified | DiffKind::Type | DiffKind::Metadata => ("dim", "changed", new.at(path)),
    };
    let name = layout::name_below(&location.path, &new.path);
    let kind = change.new_type.or(change.old_type);
    let title = match kind {
        Some(EntryKind::Dir) => link(&location.href("folder"), &format!("<b>{name}/</b>")),
        _ => link(&location.href("versions"), &name),
    };
    let sizes: Vec<String> =
        [change.old_bytes, change.new_bytes].into_iter().flatten().map(format::size).collect();
    let bar = change.new_bytes.or(change.old_bytes).map(|bytes| layout::bar(class, bytes, max_bytes));
    let action = (kind == Some(EntryKind::File)).then(|| layout::download_link(request, &location));
    vec![
        format!("<span class=\"tag {class}\">{label}</span> {title}"),
        sizes.join(" → "),
        bar.unwrap_or_default(),
        action.unwrap_or_default(),
    ]
}

/// True if the missing entry may have existed on the host, but was not backed up. `cache` caches the record of one
/// folder.
fn was_skipped(
    request: &PageRequest<'_>,
    location: &BrowseLocation<'_>,
    cache: &mut Option<(SnapPath, OmittedEntries)>,
) -> Result<bool, BrowseError> {
    let parent = location.at(location.path.parent());
    if cache.as_ref().is_none_or(|(path, _)| *path != parent.path) {
        let PathTarget::Folder { tree, .. } = request.resolve(&parent)? else { return Ok(false) };
        let mut omitted = DirectoryReader::open(&request.browse_context, &parent.path.to_bytes(), &tree)?
            .omitted_entries()?;
        omitted.excludes_all_others &= location.site_snapshot.snapshot.records_exclusions();
        *cache = Some((parent.path, omitted));
    }
    Ok(cache.as_ref().is_some_and(|(_, left_out)| left_out.covers(&request.name_of(location))))
}
