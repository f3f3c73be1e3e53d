//! Composes the plan file of one host's rescue, with all its jobs in it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use database::sqlite::torn_files;
use database::{engines, resident};
use engine::base::ids::SnapshotId;
use engine::filter::Patterns;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::{Attachment, KIND_SYSTEM};
use engine::repo::wal::base::has_window;
use engine::repo::wal::target::exact;
use engine::restore::options::literal_pattern;
use engine::sys::exact_path::bytes_of;
use machine::script;

use crate::plan::file::model::{Component, OnFailure, PlanFile, TargetKind, Words};
use crate::plan::forecast::Lost;
use crate::plan::init::CONVERGE_KEEPS;
use crate::rescue::context::root_of;
use crate::rescue::error::RescueError;
use crate::rescue::state::{Loading, Rescue, Restored};
use crate::rescue::whole::Components;

const MOUNTED: [&str; 5] = ["/dev", "/proc", "/run", "/sys", "/tmp"];

/// Input for the plan file.
pub struct Context<'a> {
    pub rescue: &'a Rescue,
    pub host: &'a str,
    pub root: &'a Path,
    /// Pairs of (component name suffix, snapshot trimmed to the parts to restore), oldest first.
    pub parts: &'a [(String, &'a Snapshot)],
    /// Patterns of files that must not be overwritten.
    pub spared: &'a [String],
    /// Paths that are not restored from snapshots in which they are damaged.
    pub lost: &'a [Lost],
    /// Dumps that are skipped because their databases are in use.
    pub left: &'a BTreeSet<Loading>,
    /// Databases that an earlier rescue has restored, of dumps that it did not finish.
    pub restored: &'a Restored,
    /// Whether the snapshots include the machine's accounts, so that numeric owners stay valid.
    pub brings_accounts: bool,
    /// The step that follows the files of each snapshot that has one.
    pub adapting: BTreeMap<SnapshotId, Component>,
}

/// Whether `root` contains an installed system.
pub fn has_system(root: &Path) -> bool {
    ["etc/os-release", "usr/lib/os-release"].iter().any(|file| root.join(file).exists())
}

/// The newest snapshot with system state (packages, accounts and units); `None` unless the target has an
/// installed system.
fn machine<'a>(context: &Context<'a>) -> Option<&'a Snapshot> {
    let has_state = |one: &&Snapshot| one.attachments.iter().any(|one| one.kind == KIND_SYSTEM);
    context.parts.iter().rev().map(|(_, part)| *part).find(has_state).filter(|_| has_system(context.root))
}

/// The plan: accounts and packages, then the files of one snapshot after the other, then services, database
/// servers and dumps.
pub fn compose(context: &Context<'_>) -> Result<PlanFile, RescueError> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let host: String = context.host.chars().map(|c| if is_plain(c) { c } else { '_' }).collect();
    let root = Some(root_of(context.root)?);
    let mut file = PlanFile::new(format!("rescue-{host}"), TargetKind::RunningSystem, root);
    // A failure is reported, and does not stop the rest.
    file.on_failure = Some(OnFailure::Continue);
    let of = |snapshot: &Snapshot, kind: &str, needs: Option<&str>| Component {
        snapshot: Some(snapshot.id.to_string()),
        ..Component::new(kind, needs)
    };
    let (machine, units) = (machine(context), servers(context));
    let server = |unit: &&str| format!("server-{unit}");
    // The component that the next one waits for.
    let mut before: Option<String> = None;
    if let Some(machine) = machine {
        file.component.insert("users".into(), of(machine, "users", None));
        file.component.insert("packages".into(), of(machine, "packages", Some("users")));
        before = Some("packages".into());
    }
    for (suffix, part) in context.parts {
        let Components { files, dumps } = Components::of(part, suffix);
        if let Some((name, mut files)) = files {
            files.needs.extend(before.replace(name.clone()));
            file.component.insert(name, spare(context, part, files));
            if let Some(step) = context.adapting.get(&part.id).filter(|_| machine.is_some()) {
                let name = format!("defaults{suffix}");
                let needs = Vec::from_iter(before.replace(name.clone()));
                file.component.insert(name, Component { needs, ..step.clone() });
            }
        }
        for (name, mut load, dump) in dumps {
            load.needs = before.iter().cloned().chain(units.iter().map(server)).collect();
            file.component.extend(loading(context, part, dump, load).map(|load| (name, load)));
        }
    }
    if let Some(machine) = machine {
        file.component.insert("services".into(), of(machine, "services", before.as_deref()));
    }
    if let Some(machine) = machine.filter(|_| context.root == Path::new("/")) {
        // A point-in-time recovery leaves its cluster stopped.
        let recovers = |load: &Component| load.at.is_some();
        let needs: Vec<String> =
            file.component.iter().filter(|(_, one)| recovers(one)).map(|(name, _)| name.clone()).collect();
        let mut dumps = context.parts.iter().flat_map(|(_, part)| &part.attachments);
        let own = dumps.find(|dump| has_window(dump) && resident::directory(dump).is_some());
        if let Some(daemon) =
            own.and_then(|dump| engines::driver(dump.engine()?).daemon()).filter(|_| !needs.is_empty())
        {
            let run = Some(Words(["service", daemon.usual().unit, "start"].map(str::to_owned).into()));
            file.component.insert(
                "recovered".into(),
                Component { run, repeat: true, needs, ..of(machine, "command", None) },
            );
        }
    }
    if let Some((_, newest)) = context.parts.last() {
        for unit in &units {
            let run = Some(starting(context, unit));
            let start = Component { run, repeat: true, ..of(newest, "command", before.as_deref()) };
            file.component.insert(server(unit), start);
        }
    }
    Ok(file)
}

/// Removes the components of which every path is excluded, because restoring nothing is an error.
pub fn drop_idle(file: &mut PlanFile) {
    let is_idle = |one: &Component| {
        let rule = Patterns::new(&one.exclude).unwrap_or_default();
        !one.paths.is_empty()
            && one.paths.iter().all(|path| path.parent().is_some() && rule.covers(bytes_of(path), 0, true))
    };
    while let Some(name) = file.component.iter().find(|(_, one)| is_idle(one)).map(|(name, _)| name.clone()) {
        let inherited = file.component.remove(&name).map(|idle| idle.needs).unwrap_or_default();
        for other in file.component.values_mut().filter(|other| other.needs.contains(&name)) {
            other.needs.retain(|need| *need != name);
            other.needs.extend(inherited.iter().cloned());
        }
    }
}

/// The database server units to start when restoring to `/`. Installing their packages does not start them.
fn servers<'a>(context: &Context<'a>) -> Vec<&'a str> {
    let dumps = context.parts.iter().flat_map(|(_, part)| &part.attachments);
    let mut units: Vec<&str> = dumps
        .filter(|dump| !dump.details.contains_key("container"))
        .filter_map(|dump| Some(engines::server(dump.engine())?.usual().unit))
        .filter(|_| context.root == Path::new("/"))
        .collect();
    units.sort_unstable();
    units.dedup();
    units
}

/// The command that starts the server of `unit` with the restored settings.
fn starting(context: &Context<'_>, unit: &str) -> Words {
    let dumps = context.parts.iter().flat_map(|(_, part)| &part.attachments);
    let own =
        dumps.filter_map(|dump| Some((engines::server(dump.engine())?.usual(), resident::directory(dump)?)));
    let (servers, directories): (Vec<_>, Vec<_>) = own.filter(|(usual, _)| usual.unit == unit).unzip();
    let words = match servers.first() {
        Some(usual) => {
            [vec!["sh", "-c", script!("file/server.sh"), "sh", unit, usual.is_table, usual.home], directories]
                .concat()
        }
        None => vec!["service", unit, "start"],
    };
    Words(words.into_iter().map(str::to_owned).collect())
}

/// Limits `files`, the component for the files of `part`, to what may be restored at this target.
fn spare(context: &Context<'_>, part: &Snapshot, mut files: Component) -> Component {
    let lost = context.lost.iter().filter(|(id, _)| *id == part.id);
    files.exclude =
        context.spared.iter().cloned().chain(lost.map(|(_, path)| literal_pattern(path))).collect();
    files.exclude.extend(torn_files(part));
    if has_system(context.root) {
        let kept = kept_here(&part.source_paths());
        // These directories are the running system's too: they are mounts, and their times keep changing.
        let tops =
            kept.iter().filter_map(|pattern| pattern.strip_suffix("/*")).filter(|top| MOUNTED.contains(top));
        files.exclude.extend(tops.map(str::to_owned).collect::<Vec<_>>().into_iter().chain(kept));
    }
    if has_system(context.root) || !context.brings_accounts {
        files.owners = None;
    }
    files
}

/// Completes `load`, the component for `dump`, with what earlier rescues did; `None` if it is not loaded.
fn loading(
    context: &Context<'_>,
    part: &Snapshot,
    dump: &Attachment,
    mut load: Component,
) -> Option<Component> {
    let key = (part.id, dump.name.clone());
    match dump.engine() {
        // Replace the restored database file: it was copied while in use, so it may be inconsistent.
        Some(engine) if engine.is_file() => load.method = Some("replace".into()),
        _ if has_window(dump) => load.at = Some(context.rescue.before.map_or("latest".into(), exact)),
        _ => load.resumes = context.rescue.loading.contains(&key),
    }
    load.restored = context.restored.get(&key).into_iter().flatten().cloned().collect();
    (!context.left.contains(&key)).then_some(load)
}

/// Patterns of files that are left alone on a running system, except those that the job names itself.
pub fn kept_here(sources: &[PathBuf]) -> Vec<String> {
    let is_named = |pattern: &str| {
        // The patterns are built in, so they are valid.
        let rule = Patterns::new(&[pattern.to_owned()]).unwrap_or_default();
        sources.iter().any(|source| rule.covers(bytes_of(source), 0, true))
    };
    CONVERGE_KEEPS.iter().filter(|pattern| !is_named(pattern)).map(|pattern| (*pattern).to_owned()).collect()
}

/// Patterns that match the `directories` below `root`, expressed as snapshot paths.
pub fn below<'a>(root: &Path, directories: impl Iterator<Item = &'a Path>) -> Vec<String> {
    let inside = directories.filter_map(|path| path.strip_prefix(root).ok());
    inside.filter(|path| *path != Path::new("")).map(literal_pattern).collect()
}
