//! Shows the plan of a rescue before it starts, and the remaining work afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::time::Duration;

use crate::base::monitor::Silent;
use crate::base::time::Clock as _;
use crate::browse::cat::cat;
use crate::browse::path::SnapPath;
use crate::browse::reading::{Reading, root_of};
use crate::browse::walk::look_up;
use crate::cli::commands::database::server::how_to_start;
use crate::cli::commands::rescue::again;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::global::opening_options;
use crate::drill::record::Drill;
use crate::plan::artefact::{Plan, Work};
use crate::plan::changes::overwritten;
use crate::plan::explain::estimate;
use crate::plan::forecast::Space;
use crate::repo::choose::{SnapshotList, series};
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::EntryKind;
use crate::rescue::host::{Host, SERVER_FILES};
use crate::rescue::jobs::ELSEWHERE;
use crate::rescue::record::{Finding, Rehearsal, Tested, Verdict};
use crate::rescue::used::{TAKEN, file_of};
use crate::rescue::whole::FILES;
use crate::restore::options::literal_pattern;
use crate::sys::clock::SystemClock;
use crate::system::database::caveats;
use crate::system::database::restore::WITHOUT_SPACES;
use crate::text::escape::{self, shell};
use crate::text::format;
use crate::text::table::{Shrink, Table};

/// Maximum number of snapshots searched for data missing from the newest.
const SEARCHED_MAX: usize = 50;
/// Maximum number of files named in a suggested command.
const PATTERNS_MAX: usize = 5;
/// Files above this size are not test-read before a snapshot is suggested for them.
const READ_MAX_BYTES: u64 = 64 << 20;
/// The suggested directory for the paths that an installed system keeps.
const ASIDE: &str = "/var/tmp/not-restored";

/// The space needed by all plans combined, and the space available, per destination.
pub fn space(plans: &[&Plan]) -> Vec<Space> {
    let mut places: BTreeMap<&str, Space> = BTreeMap::new();
    for space in plans.iter().flat_map(|plan| &plan.forecast.space) {
        places.entry(&space.place).and_modify(|all| all.add(space)).or_insert_with(|| space.clone());
    }
    places.into_values().collect()
}

/// Prints the jobs with their age and size, what they overwrite, and the free space.
pub fn plan(target: &Path, hosts: &[Host], plans: &[&Plan], context: &Context) -> Result<(), Failure> {
    let output = &context.output;
    let overwrites: String = plans
        .iter()
        .filter_map(|plan| overwritten(plan))
        .map(|files| format!("OVERWRITES {}\n", escape::text(&files)))
        .collect();
    if output.json {
        if !overwrites.is_empty() {
            output.note(overwrites.trim_end());
        }
        return Ok(());
    }
    let mut table = Table::new().words("JOB", Shrink::Never).words("SNAPSHOT", Shrink::Never);
    table = table.words("DATA OF", Shrink::Never).numbers("AGE").numbers("FILES").numbers("SIZE");
    table = table.numbers("DUMPS").numbers("OVERWRITES");
    for host in hosts {
        for job in &host.jobs {
            job.snapshots.iter().for_each(|own| table.row(row(job, own, host.plan.as_ref())));
        }
    }
    let mut text = table.render(output.width, output.style);
    text.push_str(&format!("\ntarget    {}\n", escape::path(target)));
    for space in space(plans) {
        let (needed, free) = (format::size(space.needed_bytes), format::size(space.free_bytes));
        text.push_str(&format!("room      {needed} needed in {}, {free} free\n", escape::text(&space.place)));
    }
    for plan in plans {
        let name = escape::text(&plan.content.name);
        let time = estimate(&plan.forecast.total);
        text.push_str(&format!(
            "expected  {time} (`lifeboat plan show {}` has every step of {name})\n",
            plan.short()
        ));
    }
    text.push_str(&overwrites);
    let jobs = || hosts.iter().flat_map(|host| &host.jobs);
    text.extend(jobs().flat_map(|job| job.findings.iter().map(move |one| (job, one))).map(|(job, one)| {
        let (name, what) = (escape::text(&job.name), escape::text(&one.what));
        let word = match one.verdict {
            Verdict::Damage => "DAMAGED",
            _ if one.why == TAKEN => "KEEPS  ",
            _ => "MISSING",
        };
        format!("{word}   {name}: {what}: {}\n", escape::text(&one.why))
    }));
    output.text(&text).map(drop)
}

/// The row of `job` for one of its snapshots.
fn row(job: &Rehearsal, own: &Tested, plan: Option<&Plan>) -> [String; 8] {
    let steps = plan.iter().flat_map(|plan| &plan.content.steps);
    let (mut files, mut bytes, mut replaced) = (0, 0, 0);
    let mut databases = BTreeSet::new();
    for step in steps.filter(|step| own.id == step.snapshot) {
        replaced += step.amount().replaced;
        match &step.work {
            Work::Files(work) => {
                files += work.amount.files;
                bytes += work.amount.bytes;
            }
            _ if step.component.starts_with("database-") => drop(databases.insert(&step.component)),
            _ => {}
        }
    }
    let age = SystemClock.now().seconds.saturating_sub(own.time.seconds).max(0) as u64;
    [
        job.name.clone(),
        own.id.short(),
        format::timestamp(own.time),
        format::duration(Duration::from_secs(age)),
        format::count(files),
        format::size(bytes),
        format::count(databases.len() as u64),
        format::count(replaced),
    ]
}

/// Adds dump caveats and commands for starting missing servers to the record of `job`.
pub fn annotate(job: &mut Rehearsal, snapshot_list: &SnapshotList) {
    let own = snapshot_list.snapshots.iter().filter(|one| job.snapshots.iter().any(|own| own.id == one.id));
    for dump in own.flat_map(|one| &one.attachments) {
        job.not_compared.extend(caveats::of(dump).cloned());
        let check = format!("database {}", dump.name);
        for finding in job.findings.iter_mut().filter(|finding| finding.check == check) {
            if let Some(how) = how_to_start(dump.engine.as_deref().unwrap_or_default(), &finding.why) {
                finding.why = format!("{}; {how}", finding.why.trim_end());
            }
        }
    }
}

/// Prints commands for everything that could not be restored or compared completely.
pub fn next(
    drill: &Drill,
    snapshot_list: &SnapshotList,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<(), Failure> {
    let interrupt = context.interrupt()?;
    let reading = Reading { repository: indexed, monitor: &Silent, interrupt, threads: 1 };
    let mut files: BTreeMap<(String, &str), BTreeSet<String>> = BTreeMap::new();
    let (mut servers, mut databases) = (BTreeSet::new(), BTreeSet::new());
    for job in &drill.rehearsals {
        for finding in job.findings.iter().filter(|finding| finding.verdict >= Verdict::Partial) {
            if finding.why.contains(WITHOUT_SPACES) || finding.why == TAKEN {
                // A database already exists at the destination, so nothing is missing.
                continue;
            }
            if let Some((_, command)) = finding.why.split_once(again::LOAD) {
                databases.insert(command.to_owned());
            } else if let Some(name) = finding.check.strip_prefix("database ") {
                let found = holder(snapshot_list, job, |one| has_dump(one, name));
                // Replacing what is there might destroy what was just restored.
                let is_taken =
                    [again::OCCUPIED, again::BEFORE, ELSEWHERE].iter().any(|part| finding.why.contains(part));
                let its = snapshot_list.snapshots.iter().flat_map(|one| &one.attachments);
                let mut its = its.filter(|dump| dump.name == name);
                let to = match its.any(|dump| dump.engine.as_deref() == Some("postgres-base")) {
                    true => " --to DIR",
                    false if is_taken => " --to ANOTHER-SERVER",
                    false => "",
                };
                databases
                    .extend(found.map(|id| format!("lifeboat database restore {id} {}{to}", shell(name))));
            } else if finding.check == SERVER_FILES {
                let (what, place) =
                    (shell(&finding.what), format!("{}{}", job.target.trim_end_matches('/'), finding.what));
                let found = holder(snapshot_list, job, |one| has(&reading, one, &finding.what));
                servers.extend(found.map(|id| {
                    format!("lifeboat restore {id}:{what} --target {} --delete --verify", shell(&place))
                }));
            } else if finding.check == FILES && finding.what.starts_with('/') {
                let has_file = |one: &Snapshot| has(&reading, one, &finding.what);
                // An earlier snapshot that this rescue has used for a missing disk has nothing to add.
                let is_used = |id: &String| {
                    holder(snapshot_list, job, |one| one.missing.contains(&finding.what)).is_some()
                        && job.snapshots.iter().skip(1).any(|used| used.id.short() == *id)
                };
                if let Some(id) = holder(snapshot_list, job, has_file).filter(|id| !is_used(id)) {
                    let pattern = shell(&literal_pattern(&finding.what));
                    files.entry((id, &job.target)).or_default().insert(format!(" --include {pattern}"));
                }
            }
        }
    }
    let files = files.into_iter().map(|((id, target), patterns)| match patterns.len() {
        ..=PATTERNS_MAX => {
            format!(
                "lifeboat restore {id} --target {} --verify{}",
                shell(target),
                String::from_iter(patterns)
            )
        }
        count => format!("run the same command again: it restores the {count} files that {target} lacks"),
    });
    advise(files.chain(servers).chain(databases), drill, snapshot_list, &reading, context);
    Ok(())
}

/// Prints commands to restore `missing` data or replace existing databases, with the repository options.
fn advise(
    missing: impl Iterator<Item = String>,
    drill: &Drill,
    snapshot_list: &SnapshotList,
    reading: &Reading<'_>,
    context: &Context,
) {
    let options = opening_options(None, &context.global);
    let complete =
        |line: String| if line.trim_start().starts_with("lifeboat ") { line + &options } else { line };
    let commands: Vec<String> = missing.map(complete).collect();
    if !commands.is_empty() {
        context.output.note(&format!("to restore what is missing:\n  {}", commands.join("\n  ")));
    }
    let commands: String = drill
        .rehearsals
        .iter()
        .flat_map(|job| replacing(job, snapshot_list, reading))
        .map(complete)
        .collect();
    if !commands.is_empty() {
        context
            .output
            .note(&format!("to replace a database by its backup, and LOSE what it has now:{commands}"));
    }
    let commands: String =
        drill.rehearsals.iter().filter_map(restore_elsewhere_command).map(complete).collect();
    if !commands.is_empty() {
        let what = "to get the paths that the system has kept, and copy your own files from them";
        context.output.note(&format!("{what}:{commands}"));
    }
    let has_restored = |job: &Rehearsal| job.compared.files + job.compared.databases > 0;
    if drill.rehearsals.iter().any(|job| job.target == "/" && has_restored(job)) {
        context.output.note("restart this machine, so that all services run with what was restored");
    }
}

/// The command that restores what the target's system has kept into another directory, on a new line.
fn restore_elsewhere_command(job: &Rehearsal) -> Option<String> {
    let id = job.snapshots.first().filter(|_| !job.not_restored.is_empty())?.id.short();
    let include = |path: &String| format!(" --include {}", shell(&literal_pattern(path)));
    let paths: String = job.not_restored.iter().map(include).collect();
    Some(format!("\n  lifeboat restore {id} --target {}{paths}", shell(&file_of(&job.target, ASIDE))))
}

/// Commands that replace the existing databases that blocked `job`, each starting on a new line.
fn replacing(job: &Rehearsal, snapshot_list: &SnapshotList, reading: &Reading<'_>) -> Vec<String> {
    let command = |finding: &Finding| {
        let Some(name) = finding.check.strip_prefix("database ") else {
            let id = holder(snapshot_list, job, |one| has(reading, one, &finding.what))?;
            let (target, pattern) = (shell(&job.target), shell(&literal_pattern(&finding.what)));
            return Some(format!("\n  lifeboat restore {id} --target {target} --verify --include {pattern}"));
        };
        let id = holder(snapshot_list, job, |one| has_dump(one, name))?;
        let to = format!(" --to {}", shell(&file_of(&job.target, &finding.what)));
        let to = if finding.why == TAKEN { to.as_str() } else { "" };
        Some(format!("\n  lifeboat database restore {id} {}{to} --replace", shell(name)))
    };
    let taken = job.findings.iter().filter(|one| one.why == TAKEN || one.why.starts_with(again::OCCUPIED));
    taken.filter_map(command).collect()
}

fn has_dump(snapshot: &Snapshot, name: &str) -> bool {
    snapshot.attachments.iter().any(|dump| dump.name == name && dump.fault.is_none())
}

/// The newest snapshot of `job` for which `has` is true.
fn holder(snapshot_list: &SnapshotList, job: &Rehearsal, has: impl Fn(&Snapshot) -> bool) -> Option<String> {
    let newest =
        snapshot_list.snapshots.iter().find(|one| Some(one.id) == job.snapshots.first().map(|own| own.id))?;
    let own = snapshot_list.snapshots.iter().rev().filter(|other| series(other) == series(newest));
    own.take(SEARCHED_MAX).find(|one| has(one)).map(|one| one.id.short())
}

/// Whether the snapshot has an intact copy of `path`.
fn has(reading: &Reading<'_>, snapshot: &Snapshot, path: &str) -> bool {
    let Ok((root, path)) = root_of(snapshot).and_then(|root| Ok((root, SnapPath::parse(path.as_bytes())?)))
    else {
        return false;
    };
    let Ok(entry) = look_up(reading, &root, &path) else { return false };
    // Test-read the entry, to avoid suggesting a command that would hit the same damage.
    entry.is_none_or(|entry| match entry.kind {
        _ if entry.fault.is_some() => false,
        EntryKind::Dir => reading.tree(b"", &entry.chunks).is_ok(),
        EntryKind::File if entry.size <= READ_MAX_BYTES => {
            cat(reading, snapshot, &path, &mut io::sink()).is_ok()
        }
        _ => true,
    })
}
