//! Prepares a rehearsal: a restore plan for the sandbox, from a snapshot or a plan file. It writes nothing.

use std::path::{Path, PathBuf};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::monitor::{Interrupt, Monitor};
use crate::base::time::Clock;
use crate::drill::error::DrillError;
use crate::drill::record::{Rehearsal, Tested, Verdict};
use crate::plan::apply::Operator;
use crate::plan::artefact::{Plan, Step};
use crate::plan::build::{self, build};
use crate::plan::error::PlanError;
use crate::plan::file::check::check;
use crate::plan::file::model::{PlanFile, TargetKind};
use crate::repo::attachment::{Attachment, KIND_DATABASE};
use crate::repo::choose::{host_of, series};
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::Snapshot;
use crate::repo::visible;
use crate::restore::options::Sample;
use crate::sys::process;

/// Component names: `FILES` restores files; `DATABASE` prefixes components that load a database.
pub const FILES: &str = "files";
pub const DATABASE: &str = "database-";
/// Where a snapshot stores attachments, as opposed to the machine's own files.
const ATTACHMENTS: &str = "/.lifeboat/";
/// Minimum files in a sample, so that sampling a small snapshot is still meaningful.
const SAMPLE_MIN_FILES: u64 = 100;

pub struct Context<'a> {
    pub indexed: &'a IndexedRepository,
    /// The directory for journals and restored files.
    pub scratch: &'a Path,
    /// Directories with the repository and lifeboat's own files.
    pub holds: &'a [PathBuf],
    pub memory_limit: Option<u64>,
    pub sample: Option<Sample>,
    pub operator: &'a dyn Operator,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub clock: &'a dyn Clock,
    pub host: &'a str,
}

impl Context<'_> {
    pub fn plan(&self, file: &PlanFile, source: &str) -> Result<Plan, PlanError> {
        build(&build::Context {
            file,
            source,
            indexed: self.indexed,
            own_hosts: &[],
            holds: self.holds,
            state_dir: self.scratch,
            history: &[],
            now: self.clock.now(),
            memory_limit: self.memory_limit,
            monitor: self.monitor,
            interrupt: self.interrupt,
        })
    }
}

/// A rehearsal that is ready to start.
pub struct Prepared {
    pub rehearsal: Rehearsal,
    /// `None` if nothing can be restored on this machine.
    pub plan: Option<Plan>,
}

impl Prepared {
    /// Checks that there is enough free space, and returns the largest requirement in bytes.
    pub fn expect_room(&self) -> Result<u64, DrillError> {
        let mut most = 0;
        for space in self.plan.iter().flat_map(|plan| &plan.forecast.space) {
            if !space.fits {
                return Err(DrillError::Room { name: self.rehearsal.name.clone(), space: space.clone() });
            }
            most = most.max(space.needed_bytes);
        }
        Ok(most)
    }
}

/// Prepares the recovery of `snapshot`; `number` makes the name of its directory unique.
pub fn of_snapshot(
    context: &Context<'_>,
    snapshot: &Snapshot,
    number: usize,
) -> Result<Prepared, DrillError> {
    let (text, _) = plan_text(snapshot);
    let mut rehearsal = of_nothing(snapshot);
    note_gaps(snapshot, &mut rehearsal);
    for one in snapshot.attachments.iter().filter(|one| one.kind != KIND_DATABASE) {
        let what = format!("{} {}: it is kept for a rebuild, and was not applied", one.kind, one.name);
        rehearsal.not_compared.push(what);
    }
    let Some(text) = text else { return Ok(Prepared { rehearsal, plan: None }) };
    let mut file = check(&text).map_err(|mistakes| {
        let first = mistakes.first().map(|mistake| mistake.message.clone()).unwrap_or_default();
        DrillError::Unfit(format!("no plan can be made for snapshot {}: {first}", snapshot.id.short()))
    })?;
    file.component.values_mut().for_each(|component| component.sample = sample(context, snapshot));
    let dump_of = |component: &str| {
        let number: usize = component.strip_prefix(DATABASE)?.parse().ok()?;
        snapshot.attachments.get(number)
    };
    if !process::is_root() {
        file.component.retain(|component, _| {
            let dump = dump_of(component);
            dump.iter().for_each(|dump| leave_out(&mut rehearsal, &dump.name, "loading it here needs root"));
            dump.is_none()
        });
    }
    // Dumps that cannot be loaded here are left out, and the others are still tested.
    while !file.component.is_empty() {
        match built(context, file.clone(), &text, number) {
            Err(PlanError::Component { component, why }) if dump_of(&component).is_some() => {
                file.component.remove(&component);
                let name = dump_of(&component).map(|dump| dump.name.as_str()).unwrap_or_default();
                leave_out(&mut rehearsal, name, &why);
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => return Err(error.into()),
            Err(error) => {
                let is_damage = error.kind() == ErrorKind::Damage;
                let verdict = if is_damage { Verdict::Damage } else { Verdict::Partial };
                rehearsal.find(verdict, FILES, rehearsal.name.clone(), chain(&error));
                break;
            }
            Ok(plan) => return Ok(Prepared { rehearsal, plan: Some(plan) }),
        }
    }
    Ok(Prepared { rehearsal, plan: None })
}

/// Records the sources and attachments that the backup failed to store, which no comparison would notice.
pub fn note_gaps(snapshot: &Snapshot, rehearsal: &mut Rehearsal) {
    for source in &snapshot.missing {
        rehearsal.find(Verdict::Partial, FILES, source, "the backup could not reach this source");
    }
    snapshot.attachments.iter().for_each(|one| note_incomplete(one, rehearsal));
}

/// Records the data that the backup left out of `attachment`. The finding belongs to the backup rather than
/// to the database, because loading the dump again would not help.
pub fn note_incomplete(attachment: &Attachment, rehearsal: &mut Rehearsal) {
    for gap in attachment.fault.iter().chain(&attachment.omissions) {
        rehearsal.find(
            Verdict::Partial,
            "backup",
            &attachment.name,
            format!("the backup is incomplete: {gap}"),
        );
    }
}

fn leave_out(rehearsal: &mut Rehearsal, dump: &str, why: &str) {
    let check = format!("database {dump}");
    rehearsal.not_compared.push(check.clone());
    rehearsal.find(Verdict::Partial, &check, dump, why);
}

/// Prepares the rehearsal of a user-written plan file; `source` is its text.
pub fn of_plan(
    context: &Context<'_>,
    mut file: PlanFile,
    source: &str,
    number: usize,
) -> Result<Prepared, DrillError> {
    if file.target.kind != TargetKind::Sandbox {
        let name = &file.name;
        return Err(DrillError::Unfit(format!(
            "the plan {name} changes a real system: a drill needs the target `sandbox`"
        )));
    }
    file.component.values_mut().for_each(|component| component.sample = context.sample);
    let name = file.name.clone();
    let plan = built(context, file, source, number)?;
    let mut rehearsal = Rehearsal { name, plan: build::hash(source), ..Rehearsal::default() };
    let repository = context.indexed.repository();
    for pinned in &plan.content.snapshots {
        rehearsal.snapshots.push(Tested { id: pinned.id, host: pinned.host.clone(), time: pinned.time });
        let found = visible::find(repository.client(), repository.keyring(), &pinned.id.to_string());
        let steps = plan.content.steps.iter().filter(|step| step.snapshot == pinned.id);
        for one in found.map_err(PlanError::Snapshot)?.attachments {
            if one.kind == KIND_DATABASE && steps.clone().any(|step| database_of(step) == Some(&one.name)) {
                note_incomplete(&one, &mut rehearsal);
            }
        }
    }
    Ok(Prepared { rehearsal, plan: Some(plan) })
}

/// `HOST/JOB`, or the series name for a backup without a job.
pub fn name_of(snapshot: &Snapshot) -> String {
    match &snapshot.job {
        Some(job) => format!("{}/{job}", host_of(snapshot)),
        None => series(snapshot),
    }
}

/// Whether `name` matches the snapshot's job, host, machine or `HOST/JOB`.
pub fn is_selected(name: &str, snapshot: &Snapshot) -> bool {
    snapshot.host == name
        || host_of(snapshot) == name
        || snapshot.job.as_deref() == Some(name)
        || name_of(snapshot) == name
}

/// A rehearsal of `snapshot` that has not started.
pub fn of_nothing(snapshot: &Snapshot) -> Rehearsal {
    let tested = Tested { id: snapshot.id, host: snapshot.host.clone(), time: snapshot.time };
    let (name, plan) = (name_of(snapshot), plan_text(snapshot).1);
    Rehearsal { name, job: snapshot.job.clone(), plan, snapshots: vec![tested], ..Rehearsal::default() }
}

/// Components that restore all of `snapshot`: its files, then each database. Their names end with `suffix`.
pub fn components(snapshot: &Snapshot, suffix: &str) -> String {
    // A JSON string is a valid TOML string.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let mut components = String::new();
    // Dumps are loaded, so they are not written as files too.
    let is_file = |source: &&String| !source.starts_with(ATTACHMENTS);
    let sources: Vec<&String> = snapshot.sources.iter().filter(is_file).collect();
    if !sources.is_empty() {
        let is_all = sources.iter().any(|source| !source.starts_with('/'));
        let paths =
            if is_all { vec![quoted("/")] } else { sources.iter().map(|path| quoted(path)).collect() };
        let paths = paths.join(", ");
        components = format!(
            "[component.\"{FILES}{suffix}\"]\nkind = \"files\"\nowners = \"numeric\"\npaths = [{paths}]\n"
        );
    }
    let needs =
        if components.is_empty() { String::new() } else { format!("needs = [\"{FILES}{suffix}\"]\n") };
    for (number, one) in snapshot.attachments.iter().enumerate().filter(|(_, one)| one.kind == KIND_DATABASE)
    {
        components.push_str(&format!(
            "[component.\"{DATABASE}{number}{suffix}\"]\nkind = \"databases\"\non_failure = \"continue\"\n\
             {needs}only = [{}]\n",
            quoted(&one.name)
        ));
    }
    components
}

/// Returns a plan file that restores all of `snapshot` (`None` if there is nothing to restore), and a hash
/// for detecting changes to the plan.
pub fn plan_text(snapshot: &Snapshot) -> (Option<String>, String) {
    let components = components(snapshot, "");
    let versions = snapshot.attachments.iter().filter_map(|one| one.version.as_deref());
    let basis = build::hash(&versions.fold(components.clone(), |text, version| text + version));
    // `built` replaces this placeholder with the real root.
    let target = "[target]\nkind = \"sandbox\"\nroot = \"/drill\"\n";
    let head = format!(
        "schema = \"lifeboat.plan-file/1\"\nname = \"drill\"\nsnapshot = \"{}\"\n{target}",
        snapshot.id
    );
    ((!components.is_empty()).then(|| head + &components), basis)
}

/// The drill's sample, enlarged for a small snapshot to about `SAMPLE_MIN_FILES` files.
fn sample(context: &Context<'_>, snapshot: &Snapshot) -> Option<Sample> {
    let counts = &snapshot.statistics;
    let files = counts.files_new + counts.files_changed + counts.files_unmodified;
    let least = (SAMPLE_MIN_FILES * 1_000_000 / files.max(1)).min(1_000_000) as u32;
    context.sample.map(|sample| Sample { per_million: sample.per_million.max(least), ..sample })
}

fn built(context: &Context<'_>, mut file: PlanFile, source: &str, number: usize) -> Result<Plan, PlanError> {
    let root = context.scratch.join(number.to_string());
    file.target.root = Some(root.display().to_string());
    (file.target.image, file.target.size, file.target.keep) = (None, None, false);
    context.plan(&file, source)
}

/// The dump that `step` loads, from an id such as `databases/database:main:load:shop`.
pub fn database_of(step: &Step) -> Option<&str> {
    step.id.split_once("/database:")?.1.split(':').next()
}
