//! The two questions of a rescue: which hosts are lost, and where to restore them.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use context::Context;
use context::exit::Failure;
use context::locks;
use context::missing_jobs::{MissingJob, confirm_missing, find_missing, is_named};
use context::selection::{follow_renames, own_host, read_named, report_if_behind};
use engine::base::error_kind::ErrorKind;
use engine::base::period;
use engine::base::time::Timestamp;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::describe;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::snapshot::choose::{SkipWarning, misdated_warning, series};
use engine::repo::snapshot::choose::{SnapshotList, host_of};
use engine::repo::snapshot::machines;
use engine::repo::snapshot::mass_change;
use engine::repo::wal::base::BackupSpan;
use engine::repo::wal::binlog_format::dump::BinlogDump;
use engine::sys::file::absolute;
use engine::text::escape;
use engine::text::format;
use machine::container::record::KIND as KIND_PROJECT;
use monitoring::health::host_list::{ExpectedJob, MuteKind};
use monitoring::health::kind::ProblemKind;
use recovery::plan::build::BARE_METAL_ROOT;
use recovery::rescue::components::{is_selected, name_of};
use recovery::rescue::context::target_root;
use recovery::rescue::error::RescueError;
use recovery::rescue::state::RescueState;

use crate::rescue::{RescueRequest, later_snapshots, pick, progress, unhealthy};
use crate::status::health;

/// The scope and target of a rescue, from the arguments or the prompts.
pub(crate) struct RescueScope {
    pub snapshot_list: SnapshotList,
    /// Jobs without a backup.
    pub missing_jobs: Vec<MissingJob>,
    /// The requested hosts and jobs; empty means all.
    pub names: Vec<String>,
    pub target: PathBuf,
    /// The disks of `--to-disk`.
    pub disks: Vec<String>,
    pub before: Option<Timestamp>,
}

impl RescueScope {
    /// Whether the job of `snapshot` is to be restored.
    pub(crate) fn wants(&self, snapshot: &Snapshot) -> bool {
        self.names.is_empty() || self.names.iter().any(|name| is_selected(name, snapshot))
    }
}

/// Prompts for anything missing from `request`. A resumed rescue (`resumed`) keeps its answers and snapshots.
pub(crate) fn resolve_scope(
    request: &RescueRequest,
    resumed: Option<&RescueState>,
    context: &Context,
    repository: &Repository,
) -> Result<RescueScope, Failure> {
    let now = context.clock.now();
    let requested_names = resumed.map_or(&request.names, |rescue| &rescue.names);
    let mut snapshot_list =
        progress::showing("listing the backups", context, || read_named(repository, requested_names))?;
    if let Some(damage) = snapshot_list.damage_warning(|_| true) {
        context.report_skipped(&damage);
    }

    follow_renames(context, repository, &mut snapshot_list, requested_names);
    let requested_time = request
        .before
        .as_ref()
        .map(|text| resolve_before_time(text, requested_names, &snapshot_list, now))
        .transpose()?;
    let before = match resumed {
        None if requested_time.is_none() && request.is_guided() => {
            pick::prompt_backup(requested_names, &snapshot_list, context)?
        }
        _ => requested_time.or(resumed.and_then(|rescue| rescue.before)),
    };
    let mut suspects = Vec::new();
    // If `--before` leaves nothing, report that, rather than claiming that the repository or host has no snapshots.
    let too_new = before.map(|time| jobs_starting_after(&snapshot_list, time)).unwrap_or_default();
    let before_option = before.map(|time| format!("--before {}", format::rfc3339(time))).unwrap_or_default();
    let no_older_snapshot_error = |name: Option<&String>| {
        let oldest = too_new.iter().find(|one| name.is_none_or(|name| is_selected(name, one)))?;
        let name_suffix = name.map(|name| format!(" of {name}")).unwrap_or_default();
        Some(
            Failure::usage(format!("no snapshot{name_suffix} matches {before_option}"))
                .hint(format!("the oldest is {}", describe(oldest))),
        )
    };
    if let Some(time) = before {
        snapshot_list.read_dates(repository.client(), repository.keyring())?;
        suspects = drop_later_snapshots(&mut snapshot_list, time);
    }
    let warn_about = |names: &[String], snapshot_list: &SnapshotList| {
        let is_requested =
            |one: &Snapshot| names.is_empty() || names.iter().any(|name| is_selected(name, one));
        for SuspectSnapshot { text, has_earlier, .. } in
            suspects.iter().filter(|suspect| is_requested(&suspect.snapshot))
        {
            if *has_earlier {
                context.output.warning(text);
            } else {
                context.report_skipped(&SkipWarning { text: text.clone(), kind: ErrorKind::Partial });
            }
        }
        let mut newest = snapshot_list.newest_of_each(now);
        newest.retain(|one| is_requested(one));
        newest.iter().for_each(|one| warn_of_mass_change(context, snapshot_list, one, now));
        if before.is_none() {
            for host in BTreeSet::from_iter(newest.iter().map(|one| &one.host)) {
                let own = snapshot_list.snapshots.iter().filter(|one| one.host == *host);
                if let Some(last) = own.max_by_key(|one| one.finished) {
                    report_if_behind(context, repository, &SnapshotName::LATEST, last);
                }
            }
            let bases = BackupSpan::all(newest.clone()).into_iter().filter(|base| base.window.is_some());
            locks::report_deleted_wal(context, repository, bases.map(|base| base.system).collect());
            BinlogDump::all(newest)
                .iter()
                .for_each(|dump| locks::report_deleted_binlog(context, repository, dump));
        }
    };
    snapshot_list.date_warnings(now).iter().for_each(|warning| context.output.warn(warning));
    if let Some(rescue) = resumed {
        let later =
            Vec::from_iter(snapshot_list.snapshots.extract_if(.., |snapshot| snapshot.time > rescue.until));
        // Disambiguate the hosts again, so that they get the same names as when the rescue began.
        machines::label_clones(snapshot_list.snapshots.iter_mut());
        let (names, target) = (rescue.names.clone(), rescue.target.clone());
        drop_retired_projects(&names, rescue.before.is_none(), context, repository, &mut snapshot_list);
        warn_about(&names, &snapshot_list);
        let mut missing = selected_missing_jobs(&names, context, repository, &snapshot_list)?;
        later_snapshots::explain(rescue, (&snapshot_list, &later), &mut missing)?;
        return Ok(RescueScope {
            snapshot_list,
            missing_jobs: missing,
            names,
            target,
            disks: rescue.disks.clone(),
            before,
        });
    }
    let newest = snapshot_list.newest_of_each(now);
    let available_hosts: BTreeSet<String> = newest.iter().map(|one| host_of(one)).collect();
    if available_hosts.is_empty() {
        let noun = if snapshot_list.unreadable.is_empty() { "snapshots" } else { "readable snapshots" };
        return Err(no_older_snapshot_error(requested_names.first())
            .or_else(|| no_older_snapshot_error(None))
            .unwrap_or_else(|| {
                Failure::usage(format!("the repository has no {noun}, so there is nothing to restore"))
                    .hint("if they were deleted, see `lifeboat recover`")
            }));
    }
    let mut names = request.names.clone();
    if names.is_empty() && available_hosts.len() > 1 && request.target.is_none() && request.to_disk.is_empty()
    {
        names = prompt_hosts(&available_hosts, context);
    }
    let unknown = names.iter().find(|name| !newest.iter().any(|one| is_selected(name, one)));
    if let Some(name) = unknown {
        let available: Vec<String> = newest.iter().map(|one| name_of(one)).collect();
        return Err(no_older_snapshot_error(Some(name)).unwrap_or_else(|| {
            Failure::usage(format!("no job or host is called {}", escape::text(name)))
                .hint(format!("there are snapshots of {}", available.join(", ")))
        }));
    }
    let target = match &request.target {
        Some(target) => absolute(target),
        None if request.to_disk.is_empty() => prompt_target(context)?,
        None => BARE_METAL_ROOT.into(),
    };
    target_root(&target)?;
    if target.components().any(|name| name == Component::ParentDir) {
        return Err(RescueError::Target { path: target, why: "its path contains `..`" }.into());
    }
    if target == Path::new("/") && names.is_empty() && available_hosts.len() > 1 {
        // This machine can replace only one host; assume the host with the same name.
        names.push(own_host(context)?);
    }
    let is_requested = |one: &&&Snapshot| names.is_empty() || names.iter().any(|name| is_selected(name, one));
    let hosts: BTreeSet<String> = newest.iter().filter(is_requested).map(|one| host_of(one)).collect();
    if target == Path::new("/") && hosts.len() != 1 {
        let hosts = if hosts.is_empty() { available_hosts } else { hosts };
        let hosts = hosts.into_iter().collect::<Vec<_>>().join(", ");
        return Err(Failure::usage("a running system can replace one host only")
            .hint(format!("specify one of {hosts}")));
    }
    if !request.to_disk.is_empty() && hosts.len() != 1 {
        let hosts = hosts.into_iter().collect::<Vec<_>>().join(", ");
        return Err(Failure::usage("--to-disk rebuilds one host").hint(format!("specify one of {hosts}")));
    }
    let clones = newest.iter().filter(is_requested).filter(|one| one.twin.is_some()).map(|one| host_of(one));
    let clones: BTreeSet<String> = clones.collect();
    if clones.len() > 1 {
        let clones = clones.into_iter().collect::<Vec<_>>().join(" and ");
        context.output.note(&format!(
            "{clones} are several machines with the same name, or one that was reinstalled: all are \
             restored unless you specify one"
        ));
    }
    let is_import_superseded =
        |one: &Snapshot| !newest.iter().any(|new| new.host == one.host && new.imported.is_some());
    let mut imported = snapshot_list.snapshots.iter().filter(|one| one.imported.is_some());
    if imported.any(|one| hosts.contains(&host_of(one)) && is_import_superseded(one)) {
        context.output.note(
            "imported snapshots are skipped for hosts with Lifeboat snapshots; `lifeboat restore` can read them",
        );
    }
    drop_retired_projects(&names, before.is_none(), context, repository, &mut snapshot_list);
    warn_about(&names, &snapshot_list);
    let is_named = |one: &Snapshot| names.is_empty() || names.iter().any(|name| is_selected(name, one));
    let remaining_jobs: BTreeSet<String> = snapshot_list.snapshots.iter().map(name_of).collect();
    let later_jobs = BTreeSet::from_iter(too_new.iter().filter(|one| is_named(one)).map(name_of));
    for name in later_jobs.difference(&remaining_jobs) {
        context
            .output
            .warning(&format!("no snapshot of {name} matches {before_option}, so it is not restored"));
    }
    if before.is_none() && target == Path::new("/") {
        let mut newest = snapshot_list.newest_of_each(now);
        newest.retain(|one| is_named(one));
        unhealthy::offer_healthy(&newest, &snapshot_list, request.replace, context)?;
    }
    let missing = selected_missing_jobs(&names, context, repository, &snapshot_list)?;
    Ok(RescueScope {
        snapshot_list,
        missing_jobs: missing,
        names,
        target,
        disks: request.to_disk.clone(),
        before,
    })
}

/// The first snapshot of each job that has none until `time`, oldest first.
fn jobs_starting_after(list: &SnapshotList, time: Timestamp) -> Vec<Snapshot> {
    let mut seen = BTreeSet::new();
    list.snapshots.iter().filter(|one| seen.insert(series(one)) && one.time > time).cloned().collect()
}

/// The last recent mass change in the job of `newest`: its marked snapshot, and a time that selects the last unaffected
/// one.
fn last_mass_change<'a>(
    list: &'a SnapshotList,
    newest: &Snapshot,
    now: Timestamp,
) -> Option<(&'a Snapshot, Timestamp)> {
    let job = series(newest);
    let job_snapshots: Vec<&Snapshot> = list.snapshots.iter().filter(|one| series(one) == job).collect();
    let [intact, marked] = mass_change::last(&job_snapshots, now)?;
    let next = job_snapshots.iter().find(|one| one.time > intact.time).unwrap_or(&marked);
    Some((marked, pick::time_between(intact, next)))
}

/// A snapshot from after a mass change may contain files encrypted by an attacker.
fn warn_of_mass_change(context: &Context, snapshot_list: &SnapshotList, newest: &Snapshot, now: Timestamp) {
    if let Some((marked, time)) = last_mass_change(snapshot_list, newest, now) {
        context.output.warning(&format!(
            "{}, shows a mass change; if that was an attack, add --before {}",
            escape::text(&describe(marked)),
            format::rfc3339(time)
        ));
    }
}

/// The time that `--before` means by `text`, for the hosts and jobs `names`.
fn resolve_before_time(
    text: &str,
    names: &[String],
    snapshot_list: &SnapshotList,
    now: Timestamp,
) -> Result<Timestamp, Failure> {
    if text != ProblemKind::MassChange.as_str() {
        return Ok(period::parse(text, now).map_err(Failure::usage)?.last);
    }
    let mut newest = snapshot_list.newest_of_each(now);
    newest.retain(|one| names.is_empty() || names.iter().any(|name| is_selected(name, one)));
    // An acknowledged mass change in one job, such as a cleanup, must not roll back all other jobs.
    let times = newest.iter().filter_map(|one| {
        let (marked, time) = last_mass_change(snapshot_list, one, now)?;
        Some((!mass_change::is_unacknowledged(&[one], marked), time))
    });
    times.min().map(|(_, time)| time).ok_or_else(|| {
        Failure::usage("no recent snapshot shows a mass change")
            .hint("specify a time before the attack instead")
    })
}

/// A job's newest snapshot before `--before`, whose claimed time is contradicted by other evidence.
struct SuspectSnapshot {
    snapshot: Snapshot,
    text: String,
    /// True if the job has a snapshot from before that time.
    has_earlier: bool,
}

/// Keeps only the snapshots that were complete at `time`. A host without any keeps those that claim to be that old.
fn drop_later_snapshots(snapshot_list: &mut SnapshotList, time: Timestamp) -> Vec<SuspectSnapshot> {
    let SnapshotList { snapshots, dates, .. } = snapshot_list;
    snapshots.retain(|snapshot| snapshot.time <= time);
    let is_proven = |one: &Snapshot| dates.earliest_completion(one).time <= time;
    // Decide per host, because an attacker can make a snapshot look like another machine's, or another job's.
    let proven = || snapshots.iter().filter(|one| is_proven(one));
    let hosts: BTreeSet<String> = proven().map(|one| one.host.clone()).collect();
    let jobs: BTreeSet<String> = proven().map(series).collect();
    let newest: BTreeMap<String, &Snapshot> = snapshots.iter().map(|one| (series(one), one)).collect();
    let suspect = |(job, one): (String, &Snapshot)| SuspectSnapshot {
        snapshot: one.clone(),
        text: misdated_warning(one, dates.earliest_completion(one), hosts.contains(&one.host)),
        has_earlier: jobs.contains(&job),
    };
    let rewritten_suspect = |one: &&Snapshot| {
        let at = dates.rewrite_time(one).filter(|at| *at > time && is_proven(one))?;
        let (what, at) = (describe(one), format::timestamp(at));
        let text = format!(
            "{what}, is a rewritten version from {at}; `lifeboat recover` shows whether the original can be recovered"
        );
        Some(SuspectSnapshot { snapshot: (*one).clone(), text, has_earlier: true })
    };
    let mut suspects: Vec<SuspectSnapshot> = newest.values().filter_map(rewritten_suspect).collect();
    suspects.extend(newest.into_iter().filter(|(_, one)| !is_proven(one)).map(suspect));
    snapshots.retain(|one| is_proven(one) || !hosts.contains(&one.host));
    machines::label_clones(snapshots.iter_mut());
    suspects
}

/// Jobs selected by `names` that have no backup.
fn selected_missing_jobs(
    names: &[String],
    context: &Context,
    repository: &Repository,
    snapshot_list: &SnapshotList,
) -> Result<Vec<MissingJob>, Failure> {
    confirm_missing(context, repository, snapshot_list, |snapshot_list| {
        let mut missing = find_missing(context, repository, snapshot_list, None)?;
        missing.retain(|job| names.is_empty() || names.iter().any(|name| is_named(name, job)));
        Ok(missing)
    })
}

/// Excludes the compose projects whose jobs were dropped or retired, unless `names` has the job: a rescue would start
/// them. `is_now` is false for a rescue of an earlier state.
fn drop_retired_projects(
    names: &[String],
    is_now: bool,
    context: &Context,
    repository: &Repository,
    list: &mut SnapshotList,
) {
    let has_project = |one: &Snapshot| one.attachments.iter().any(|own| own.kind == KIND_PROJECT);
    let is_selected_by_host = |one: &Snapshot| {
        let is_job = |name: &String| one.job.as_ref() == Some(name) || *name == name_of(one);
        (names.is_empty() || names.iter().any(|name| is_selected(name, one))) && !names.iter().any(is_job)
    };
    let newest = list.newest_of_each(context.clock.now());
    let projects: Vec<&Snapshot> =
        newest.into_iter().filter(|one| is_now && has_project(one) && is_selected_by_host(one)).collect();
    if projects.is_empty() {
        return;
    }
    // If the host list cannot be read, everything is restored.
    let view_and_inputs =
        health::quick_view(repository, "", list).ok().zip(health::collect_inputs(context, false).ok());
    let host_list = view_and_inputs.map(|(seen, knowledge)| knowledge.host_list(&seen)).unwrap_or_default();
    let has_ended = |entry: &ExpectedJob| {
        entry.mute.as_ref().is_some_and(|rest| [MuteKind::Dropped, MuteKind::Retired].contains(&rest.state))
    };
    let is_retired = |one: &&Snapshot| {
        let host_entries = || host_list.iter().filter(|entry| entry.host == host_of(one));
        !host_entries().all(has_ended)
            && host_entries().any(|entry| one.job.as_ref() == Some(&entry.job) && has_ended(entry))
    };
    let retired: Vec<String> = projects.into_iter().filter(is_retired).map(name_of).collect();
    for name in retired.iter().map(|name| escape::text(name)) {
        context.output.note(&format!(
            "{name} is not restored, because its job has ended; `lifeboat rescue {name}` restores it"
        ));
    }
    list.snapshots.retain(|one| !retired.contains(&name_of(one)));
}

/// Asks which hosts are lost; all if the answer is empty.
fn prompt_hosts(available_hosts: &BTreeSet<String>, context: &Context) -> Vec<String> {
    let hosts = available_hosts.iter().map(|host| escape::text(host)).collect::<Vec<_>>().join(", ");
    let prompt = format!("There are backups of {hosts}.\nWhich hosts are lost (Enter: all of them)? ");
    let input = context.output.console.prompt(&prompt).unwrap_or_default();
    input.split([' ', ',']).filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

fn prompt_target(context: &Context) -> Result<PathBuf, Failure> {
    let prompt = "Restore where? A directory, or / to turn this running system into the lost one: ";
    match context.output.console.prompt(prompt) {
        Ok(typed) if !typed.trim().is_empty() => Ok(absolute(Path::new(typed.trim()))),
        _ => Err(Failure::usage("specify where to restore with --target").hint(
            "--target DIR takes an empty directory or a mounted disk; --target / is this running system; \
             --to-disk SERIAL rebuilds the machine on a new disk",
        )),
    }
}
