//! Prints advice after a rescue: commands that restore what is missing, chosen by the cause of each finding.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use config::global::opening_options;
use context::Context;
use context::exit::Failure;
use engine::base::ids::SnapshotId;
use engine::base::monitor::NullMonitor;
use engine::base::time::Timestamp;
use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::browse::walk::look_up;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::choose::{SnapshotList, series};
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::repo::tree::EntryKind;
use engine::repo::wal::base::{has_log, has_window};
use engine::repo::wal::target::format_exact;
use engine::restore::options::literal_pattern;
use engine::sys::error::show_path;
use engine::sys::exact_path::{ExactPath, bytes_of};
use engine::text::escape::{self, shell};
use machine::container::record::KIND as KIND_PROJECT;
use recovery::record::RecoveryRecord;
use recovery::rescue::components::name_of;
use recovery::rescue::disks::is_full_system;
use recovery::rescue::modified::target_path;
use recovery::rescue::record::{FindingCause, FindingSubject, JobRecovery, RecoveryFinding, RecoveryVerdict};

use crate::database_server::start_hint;

/// Maximum number of snapshots searched for data missing from the newest.
const SEARCHED_MAX: usize = 50;
/// Maximum number of files named in a suggested command.
const PATTERNS_MAX: usize = 5;
/// Files above this size are not test-read before a snapshot is suggested for them.
const READ_MAX_BYTES: u64 = 64 << 20;
/// The suggested directory for the paths that an installed system keeps.
const NOT_RESTORED_DIR: &str = "/var/tmp/not-restored";

/// Adds commands for starting missing servers to the record of `job`.
pub(crate) fn add_start_hints(job: &mut JobRecovery, snapshot_list: &SnapshotList) {
    let job_snapshots: Vec<&Snapshot> =
        snapshot_list.snapshots.iter().filter(|one| job.uses_snapshot(one.id)).collect();
    for dump in job_snapshots.into_iter().flat_map(|one| &one.attachments) {
        for finding in job.findings.iter_mut().filter(|finding| finding.is_about(&dump.name)) {
            if let Some(hint) =
                start_hint(dump.engine(), &finding.why, finding.problem == FindingCause::NotInstalled)
            {
                finding.why = format!("{}; {hint}", finding.why.trim_end());
            }
        }
    }
}

/// Prints commands for everything that could not be restored or compared completely.
pub(crate) fn print_next_steps(
    record: &RecoveryRecord,
    before: Option<Timestamp>,
    snapshot_list: &SnapshotList,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<(), Failure> {
    // The user wants to discard everything after `--before`.
    let at_option = format!(" --at {}", shell(&before.map_or("latest".into(), format_exact)));
    let interrupt = context.interrupt()?;
    let browse_context = BrowseContext { repository: indexed, monitor: &NullMonitor, interrupt, threads: 1 };
    let mut files: BTreeMap<(String, &str), BTreeSet<String>> = BTreeMap::new();
    let (mut servers, mut databases) = (BTreeSet::new(), BTreeSet::new());
    for job in &record.jobs {
        for finding in job.findings.iter().filter(|finding| finding.verdict >= RecoveryVerdict::Partial) {
            let snapshot_with_copy = |path: &Path| {
                newest_snapshot_with(snapshot_list, job, |one| has_intact_copy(&browse_context, one, path))
            };
            match (&finding.subject, &finding.problem) {
                // A database exists at the destination, so nothing is missing.
                (FindingSubject::Other, _)
                | (_, FindingCause::Tablespaces | FindingCause::ExistingFile(_)) => {}
                (FindingSubject::Dump(name), problem) => {
                    databases.extend(load_command(job, name, problem, &at_option, snapshot_list))
                }
                (FindingSubject::Path(path), FindingCause::ServerFiles) => {
                    let (source, destination) =
                        (shell_path(path), shell_path(&target_path(&job.target, path)));
                    let command = |id| {
                        format!("lifeboat restore {id}:{source} --target {destination} --delete --verify")
                    };
                    servers.extend(snapshot_with_copy(path).map(command));
                }
                (FindingSubject::Path(path), _) if path.is_relative() => {}
                (FindingSubject::Path(path), _) => {
                    // An earlier snapshot that this rescue has used for a missing disk has nothing to add.
                    let is_used = |id: &String| {
                        newest_snapshot_with(snapshot_list, job, |one| one.missing_paths().contains(path))
                            .is_some()
                            && job.snapshots.iter().skip(1).any(|used| used.id.short() == *id)
                    };
                    if let Some(id) = snapshot_with_copy(path).filter(|id| !is_used(id)) {
                        files.entry((id, &job.target)).or_default().insert(include_option(path));
                    }
                }
            }
        }
    }
    let (mut commands, mut remarks) = (Vec::new(), Vec::new());
    for ((id, target), patterns) in files {
        let (count, patterns) = (patterns.len(), String::from_iter(patterns));
        if count <= PATTERNS_MAX {
            commands.push(format!("lifeboat restore {id} --target {} --verify{patterns}", shell(target)));
        } else {
            remarks.push(format!(
                "run the same command again: it restores the {count} files that {target} lacks"
            ));
        }
    }
    commands.extend(servers.into_iter().chain(databases));
    print_advice((commands, remarks), record, (&at_option, before), snapshot_list, &browse_context, context);
    Ok(())
}

/// The commands that restore the rest once a rebuilt machine has booted, if there are any.
pub(crate) fn steps_after_rebuild(
    record: &RecoveryRecord,
    before: Option<Timestamp>,
    snapshot_list: &SnapshotList,
) -> Option<String> {
    let has_project = |id: SnapshotId| {
        let mut snapshots = snapshot_list.snapshots.iter().filter(|one| one.id == id && !is_full_system(one));
        snapshots.any(|one| one.attachments.iter().any(|one| one.kind == KIND_PROJECT))
    };
    let mut text = "boot the machine from its new disks; then restore what is missing:".to_owned();
    for job in &record.jobs {
        for finding in &job.findings {
            let (id, options) = match (&finding.problem, job.snapshots.first()) {
                (FindingCause::AfterBoot { snapshot, options }, _) => (snapshot, options.as_str()),
                (_, Some(newest)) => (&newest.id, "--replace"),
                _ => continue,
            };
            let FindingSubject::Dump(name) = &finding.subject else { continue };
            let options = options.replace(
                "--at latest",
                &format!("--at {}", shell(&before.map_or("latest".into(), format_exact))),
            );
            let line = format!("\n  lifeboat database restore {} {} {options}", id.short(), shell(name));
            text.extend((!text.contains(&line)).then_some(line));
        }
    }
    // The machine may back up its projects, which are still empty, before anybody types these.
    let before = shell(&format_exact(before.unwrap_or(record.started)));
    for job in record.jobs.iter().filter(|job| job.snapshots.first().is_some_and(|own| has_project(own.id))) {
        text.push_str(&format!(
            "\n  lifeboat rescue {} --target / --replace --before {before}",
            shell(&job.name)
        ));
    }
    if text.contains('\n') && record.jobs.iter().any(|job| !job.survived.is_empty()) {
        text.push_str(
            "\nSkip anything that is on a surviving disk: these commands would replace its newer data.",
        );
    }
    text.contains('\n').then_some(text)
}

/// The command that loads what `job` lacks of the dump `name`.
fn load_command(
    job: &JobRecovery,
    name: &str,
    problem: &FindingCause,
    at_option: &str,
    snapshot_list: &SnapshotList,
) -> Option<String> {
    let mut attachments = snapshot_list
        .snapshots
        .iter()
        .filter(|one| job.uses_snapshot(one.id))
        .flat_map(|one| &one.attachments);
    let binlog_option =
        if attachments.any(|dump| dump.name == name && has_log(dump)) { at_option } else { "" };
    if let FindingCause::DatabasesMissing { snapshot, databases }
    | FindingCause::DatabaseExists { snapshot, absent: databases } = problem
        && !databases.is_empty()
    {
        let only_options: String =
            databases.iter().map(|database| format!(" --only {}", shell(database))).collect();
        return Some(format!(
            "lifeboat database restore {} {}{only_options}{binlog_option}",
            snapshot.short(),
            shell(name)
        ));
    }
    let has_wal = |one: &&Snapshot| one.attachments.iter().any(|dump| dump.name == name && has_window(dump));
    if let Some(one) = snapshot_list.snapshots.iter().filter(|one| job.uses_snapshot(one.id)).find(has_wal) {
        // After an earlier recovery, the newest base backup may be on a timeline that was abandoned.
        let latest = shell(&format!("latest@{}", name_of(one)));
        return Some(format!("lifeboat database restore {latest} {}{at_option} --to DIR", shell(name)));
    }
    let id = newest_snapshot_with(snapshot_list, job, |one| has_dump(one, name))?;
    let attachments = snapshot_list
        .snapshots
        .iter()
        .filter(|one| job.uses_snapshot(one.id))
        .flat_map(|one| &one.attachments);
    let engine = attachments.filter(|dump| dump.name == name).find_map(Attachment::engine);
    let to = match (engine, problem) {
        (Some(engine), _) if engine.is_base_backup() => " --to DIR",
        (Some(DatabaseEngine::Command), _) => " --replace",
        // Replacing what is there might destroy what was just restored.
        (_, FindingCause::DatabaseExists { .. } | FindingCause::Unconfirmed | FindingCause::DumpConflict) => {
            " --to ANOTHER-SERVER"
        }
        _ => "",
    };
    Some(format!("lifeboat database restore {id} {}{to}{binlog_option}", shell(name)))
}

/// The option of `restore` that selects exactly `path`.
fn include_option(path: &Path) -> String {
    format!(" --include {}", shell(&literal_pattern(path)))
}

/// `path` as one word for a shell, whatever its bytes.
fn shell_path(path: &Path) -> String {
    match path.to_str().filter(|text| escape::text(text) == *text) {
        Some(text) => shell(text),
        None => format!("$'{}'", show_path(bytes_of(path)).replace('\'', "\\'")),
    }
}

/// Prints the commands and `remarks` for `missing` data, and the commands that replace existing databases.
fn print_advice(
    (missing, remarks): (Vec<String>, Vec<String>),
    record: &RecoveryRecord,
    (at, before): (&str, Option<Timestamp>),
    snapshot_list: &SnapshotList,
    browse_context: &BrowseContext<'_>,
    context: &Context,
) {
    let options = opening_options(None, &context.global);
    let print = |heading: &str, commands: Vec<String>, remarks: Vec<String>| {
        let lines: Vec<String> = commands.into_iter().map(|line| line + &options).chain(remarks).collect();
        if !lines.is_empty() {
            context.output.note(&format!("{heading}:\n  {}", lines.join("\n  ")));
        }
    };
    print("to restore what is missing", missing, remarks);
    let commands =
        record.jobs.iter().flat_map(|job| replace_commands(job, at, snapshot_list, browse_context)).collect();
    print("to replace a database with its backup, and LOSE its current data", commands, Vec::new());
    let is_refused =
        |job: &&JobRecovery| job.findings.iter().any(|one| one.problem == FindingCause::ProjectExists);
    let before = before.map(|time| format!(" --before {}", shell(&format_exact(time)))).unwrap_or_default();
    let command =
        |job: &JobRecovery| format!("lifeboat rescue {} --target /{before} --replace", shell(&job.name));
    let commands = record.jobs.iter().filter(is_refused).map(command).collect();
    print("to replace a project with its backup, and LOSE its current data", commands, Vec::new());
    let commands = record.jobs.iter().filter_map(restore_elsewhere_command).collect();
    print(
        "to restore the skipped system paths elsewhere, so that you can copy your own files from them",
        commands,
        Vec::new(),
    );
}

/// Whether a host's files or databases were restored to the running system, whose services may not have picked them up.
pub(crate) fn needs_restart(record: &RecoveryRecord, names: &[String]) -> bool {
    let covers_whole_host =
        |job: &JobRecovery| names.is_empty() || job.snapshots.iter().any(|one| names.contains(&one.host));
    let has_restored = |job: &JobRecovery| job.compared.files + job.compared.databases > 0;
    let is_project = |job: &JobRecovery| job.checks.iter().any(|check| check.starts_with("project"));
    record
        .jobs
        .iter()
        .any(|job| job.target == "/" && has_restored(job) && (covers_whole_host(job) || !is_project(job)))
}

/// The command that restores the skipped system paths into another directory.
fn restore_elsewhere_command(job: &JobRecovery) -> Option<String> {
    let id = job.snapshots.first().filter(|_| !job.not_restored.is_empty())?.id.short();
    let option = |path: &ExactPath| include_option(path);
    let paths: String = job.not_restored.iter().map(option).collect();
    Some(format!(
        "lifeboat restore {id} --target {}{paths}",
        shell_path(&target_path(&job.target, Path::new(NOT_RESTORED_DIR)))
    ))
}

/// Commands that replace the existing databases that blocked `job`.
fn replace_commands(
    job: &JobRecovery,
    at_option: &str,
    snapshot_list: &SnapshotList,
    browse_context: &BrowseContext<'_>,
) -> Vec<String> {
    let replace = |name: &str, to: String| {
        let id = newest_snapshot_with(snapshot_list, job, |one| has_dump(one, name))?;
        let mut attachments = snapshot_list
            .snapshots
            .iter()
            .filter(|one| job.uses_snapshot(one.id))
            .flat_map(|one| &one.attachments);
        let at_option =
            if attachments.any(|dump| dump.name == name && has_log(dump)) { at_option } else { "" };
        Some(format!("lifeboat database restore {id} {}{to}{at_option} --replace", shell(name)))
    };
    let command = |finding: &RecoveryFinding| match (&finding.subject, &finding.problem) {
        (FindingSubject::Dump(name), FindingCause::DatabaseExists { .. }) => replace(name, String::new()),
        (FindingSubject::Dump(name), FindingCause::ExistingFile(file)) => {
            replace(name, format!(" --to {}", shell_path(file)))
        }
        (FindingSubject::Path(path), FindingCause::ExistingFile(_)) => {
            let id =
                newest_snapshot_with(snapshot_list, job, |one| has_intact_copy(browse_context, one, path))?;
            Some(format!(
                "lifeboat restore {id} --target {} --verify --yes{}",
                shell(&job.target),
                include_option(path)
            ))
        }
        _ => None,
    };
    job.findings.iter().filter_map(command).collect()
}

fn has_dump(snapshot: &Snapshot, name: &str) -> bool {
    snapshot.attachments.iter().any(|dump| dump.name == name && dump.fault.is_none())
}

/// The newest snapshot of `job` for which `predicate` is true.
fn newest_snapshot_with(
    snapshot_list: &SnapshotList,
    job: &JobRecovery,
    predicate: impl Fn(&Snapshot) -> bool,
) -> Option<String> {
    let newest =
        snapshot_list.snapshots.iter().find(|one| Some(one.id) == job.snapshots.first().map(|own| own.id))?;
    let job_snapshots = snapshot_list.snapshots.iter().rev().filter(|other| series(other) == series(newest));
    job_snapshots.take(SEARCHED_MAX).find(|one| predicate(one)).map(|one| one.id.short())
}

/// Whether the snapshot has an intact copy of `path`.
fn has_intact_copy(browse_context: &BrowseContext<'_>, snapshot: &Snapshot, path: &Path) -> bool {
    let Ok((root, path)) = root_of(snapshot).and_then(|root| Ok((root, SnapPath::parse(bytes_of(path))?)))
    else {
        return false;
    };
    let Ok(entry) = look_up(browse_context, &root, &path) else { return false };
    // Test-read the entry, to avoid suggesting a command that would hit the same damage.
    entry.is_none_or(|entry| match entry.kind {
        _ if entry.fault.is_some() => false,
        EntryKind::Dir => browse_context.read_tree(b"", &entry.chunks).is_ok(),
        EntryKind::File if entry.size <= READ_MAX_BYTES => {
            cat(browse_context, snapshot, &path, &mut io::sink()).is_ok()
        }
        _ => true,
    })
}
