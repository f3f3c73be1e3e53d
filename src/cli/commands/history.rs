//! `lifeboat history`: lists the versions of one file.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use context::Context;
use context::browsing::BrowseSession;
use context::exit::{CommandResult, Failure};
use context::selection::{FilterArgs, path_of};
use database::manifest::layout::join_normalized;
use engine::base::role::Role;
use engine::browse::history::{PathVersion, VersionChange, history};
use engine::browse::path::SnapPath;
use engine::browse::row::{encode_path, kind_name};
use engine::repo::tree::EntryKind;
use engine::sys::exact_path;
use engine::sys::file::absolute;
use engine::sys::quote;
use engine::text::table::TextTable;
use engine::text::{escape, format};

/// List the versions of one file
///
/// Lists each snapshot in which the contents of PATH differ from the previous snapshot, by host and oldest
/// first, and shows the command that restores a version. A change of only the time, owner or mode is not a
/// new version. For a directory, any change below it is a new version.
///
/// A relative path is resolved against the working directory or, if no snapshot contains that path, against the
/// root of the snapshots.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat history /etc/nginx/nginx.conf": "When did it change, and how do I get an older version?",
    "lifeboat history /etc/fstab --host web1": "Only on one host.",
})]
pub struct Args {
    /// The file's path on the machine that was backed up
    #[arg(value_name = "PATH")]
    pub file: PathBuf,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let mut path = path_of(Some(&normalize_path(&args.file)))?;
    if path.is_root() {
        return Err(Failure::usage("specify a file or directory below /")
            .hint("`lifeboat snapshots` lists snapshots"));
    }
    let session = BrowseSession::new(context, Role::Maintainer, "listing versions")?;
    let snapshots = session.snapshots(&[], &args.filter)?;
    let mut path_history = history(&session.browse_context()?, &snapshots, &path)?;
    if path_history.versions.is_empty()
        && let Some(top) = path_of(Some(&args.file)).ok().filter(|top| *top != path)
    {
        let other_history = history(&session.browse_context()?, &snapshots, &top)?;
        if !other_history.versions.is_empty() {
            (path, path_history) = (top, other_history);
        }
    }
    session.finish_with_unreadable(&path_history.unreadable);
    if path_history.versions.is_empty() && path_history.unreadable.count == 0 {
        let name = quote::for_display(args.file.file_name().unwrap_or_default());
        let searched = format::pluralize(snapshots.len() as u64, "snapshot", "snapshots");
        return Err(Failure::usage(format!("{path} is not in the {searched} searched"))
            .hint(format!("`lifeboat find {name}` looks for the name everywhere")));
    }
    let command = |version: &PathVersion| restore_command(context, version, &path);
    if context.output.json {
        let versions: Vec<_> =
            path_history.versions.iter().map(|one| version_output(one, command(one))).collect();
        let (path, path_base64) = encode_path(&path.to_bytes());
        let (schema, unreadable) = ("lifeboat.history/1", &path_history.unreadable);
        return context.output.document(&object! { schema, path, path_base64, versions, unreadable });
    }
    let table_text = context.output.table(&table(&path_history.versions));
    // Users usually want to undo the newest version, so the example restores the previous one.
    let earlier = path_history.versions.iter().rev().skip(1).chain(path_history.versions.last());
    match earlier.into_iter().find_map(|version| Some((version.first.0.short(), command(version)?))) {
        Some((id, command)) if !context.output.quiet => {
            table_text.and(context.output.text(&format!("\nto restore the version of {id}:\n  {command}\n")))
        }
        _ => table_text,
    }
}

/// The absolute form of `path`, without `..`. The file may be gone, so the path is resolved lexically.
fn normalize_path(path: &Path) -> PathBuf {
    join_normalized(Path::new(""), absolute(path))
}

/// The command that restores `version` into a new directory, where it overwrites nothing.
fn restore_command(context: &Context, version: &PathVersion, path: &SnapPath) -> Option<String> {
    version.entry.as_ref()?;
    let id = version.first.0.short();
    let snapshot_path = exact_path::path_of([id.as_bytes(), b":", &path.to_bytes()].concat());
    let mut command =
        format!("lifeboat restore {} --target restored-{id}", quote::for_display(snapshot_path));
    let global = &context.global;
    let options = [
        ("repo", global.repo.as_ref().map(|url| url.as_bytes())),
        ("config", global.config.as_ref().map(|file| file.as_os_str().as_bytes())),
    ];
    for (option, value) in options.into_iter().filter_map(|(option, value)| Some((option, value?))) {
        command.push_str(&format!(" --{option} {}", quote::for_display(exact_path::path_of(value))));
    }
    command.extend(global.as_of.map(|time| format!(" --as-of {}", format::rfc3339(time))));
    Some(command)
}

fn version_output(version: &PathVersion, restore: Option<String>) -> impl serde::Serialize {
    let entry = version.entry.as_ref();
    object! {
        host: version.host.clone(),
        change: version.change,
        snapshot: version.first.0,
        time: version.first.1,
        last_snapshot: version.last.0,
        last_time: version.last.1,
        snapshots: version.snapshot_count,
        #[serde(rename = "type")]
        kind: entry.map(|entry| entry.kind),
        size: entry.map(|entry| entry.size),
        mtime: entry.map(|entry| entry.mtime),
        fault: entry.and_then(|entry| entry.fault.clone()),
        restore,
    }
}

fn table(versions: &[PathVersion]) -> TextTable {
    let mut table = TextTable::from_header("SNAPSHOT  TIME  HOST…  #SIZE  MODIFIED  #SNAPSHOTS  CHANGE…");
    for version in versions {
        let mut change = match version.change {
            VersionChange::New => "new",
            VersionChange::Changed => "changed",
            VersionChange::Gone => "gone",
            VersionChange::Unreadable => "unreadable during the backup",
            VersionChange::Excluded => "excluded",
            VersionChange::Unchanged => "saved again, unchanged",
        }
        .to_owned();
        let (id, time) = (version.first.0.short(), format::timestamp(version.first.1));
        let Some(entry) = &version.entry else {
            table.add_row([id.as_str(), &time, &version.host, "", "", "", &change]);
            continue;
        };
        if entry.kind != EntryKind::File {
            change.push_str(&format!(", a {}", kind_name(entry.kind)));
        }
        change.extend(entry.target.as_ref().map(|target| format!(" to {}", escape::bytes(target))));
        change.extend(entry.fault.as_ref().map(|fault| format!(", incomplete: {fault}")));
        let size = if entry.kind == EntryKind::File { format::size(entry.size) } else { "-".into() };
        let (modified, count) = (format::timestamp(entry.mtime), format::count(version.snapshot_count));
        table.add_row([id, time, version.host.clone(), size, modified, count, change]);
    }
    table
}
