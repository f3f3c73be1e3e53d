//! Prepares a drill: a restore plan for the sandbox, from a snapshot or a plan file. It writes nothing.

use std::slice;

use engine::base::error_kind::{ErrorKind, chain};
use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::repo::snapshot::{Snapshot, listing};
use engine::repo::wal::base::has_window;
use engine::restore::options::Sample;
use engine::sys::process;
use machine::container::record::KIND as KIND_PROJECT;

use crate::drill::error::DrillError;
use crate::drill::project;
use crate::drill::project::databases::Databases;
use crate::plan::artefact::Plan;
use crate::plan::build;
use crate::plan::error::PlanError;
use crate::plan::file::model::{Component, PlanFile, TargetKind};
use crate::rescue;
use crate::rescue::context::{Context, root_of};
use crate::rescue::error::RescueError;
use crate::rescue::record::{FILES, Finding, Problem, Rehearsal, Tested, Verdict};
use crate::rescue::whole::{Components, note_incomplete, of_nothing};

/// Minimum files in a sample, so that sampling a small snapshot is still meaningful.
const SAMPLE_MIN_FILES: u64 = 100;

/// The drill of one job or plan, ready to start.
pub struct Prepared {
    pub rehearsal: Rehearsal,
    /// `None` if nothing can be restored on this machine.
    pub plan: Option<Plan>,
    /// The databases of the snapshot's compose project.
    pub(super) databases: Option<Databases>,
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
    let mut rehearsal = of_nothing(snapshot);
    note_gaps(snapshot, &mut rehearsal);
    for one in
        snapshot.attachments.iter().filter(|one| ![KIND_DATABASE, KIND_PROJECT].contains(&one.kind.as_str()))
    {
        let name = if one.name == one.kind { "state" } else { &one.name };
        let what = format!("{} {name}: it is kept for a rebuild, and was not applied", one.kind);
        rehearsal.not_compared.push(what);
    }
    let mut file = PlanFile::new("drill", TargetKind::Sandbox, Some(place(context, number)?));
    let Components { files, dumps } = Components::of(snapshot, "");
    let sample = sample(context, snapshot);
    file.component.extend(files.map(|(name, files)| (name, Component { sample, ..files })));
    // `note_gaps` has reported a dump that failed before it had saved anything.
    let has_saved =
        |dump: &Attachment| dump.fault.is_none() || dump.files.iter().any(|file| file.role == "dump");
    for (name, mut load, dump) in dumps.into_iter().filter(|(.., dump)| has_saved(dump)) {
        load.at = has_window(dump).then(|| "random".into());
        if process::is_root() {
            file.component.insert(name, load);
        } else {
            rehearsal.leave_out(&dump.name, "loading it here needs root", Problem::Other);
        }
    }
    let mut databases = None;
    if sample.is_some() {
        for one in snapshot.attachments.iter().filter(|one| one.kind == KIND_PROJECT) {
            rehearsal
                .skip(format!("the project {} and its databases", one.name), "a sample starts no service");
        }
    } else if let Some(record) = rescue::project::read(context, snapshot, &mut rehearsal)? {
        databases = Some(project::add(context, &mut file, &record, snapshot, &mut rehearsal));
    }
    let plan = match context.plan_possible(file, slice::from_mut(&mut rehearsal)) {
        Ok(plan) => plan,
        Err(error) if error.kind() == ErrorKind::Interrupted => return Err(error.into()),
        Err(error) => {
            let verdict = if error.kind() == ErrorKind::Damage { Verdict::Damage } else { Verdict::Partial };
            rehearsal.find(verdict, FILES, rehearsal.name.clone(), chain(&error));
            None
        }
    };
    Ok(Prepared { rehearsal, plan, databases })
}

/// Records the sources and attachments that the backup failed to store, which no comparison would notice.
pub fn note_gaps(snapshot: &Snapshot, rehearsal: &mut Rehearsal) {
    for source in snapshot.missing_paths() {
        rehearsal.add(Finding::of_path(Verdict::Partial, &source, "the backup could not reach this source"));
    }
    snapshot.attachments.iter().for_each(|one| note_incomplete(one, rehearsal));
}

/// Prepares the drill of a user-written plan file; `source` is its text.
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
    file.target.root = Some(place(context, number)?);
    (file.target.image, file.target.size, file.target.keep) = (None, None, false);
    let plan = context.plan(&file, source)?;
    let mut rehearsal = Rehearsal { name, plan: build::hash(source), ..Rehearsal::default() };
    let repository = context.indexed.repository();
    for pinned in &plan.content.snapshots {
        rehearsal.snapshots.push(Tested { id: pinned.id, host: pinned.host.clone(), time: pinned.time });
        let found = listing::find(repository.client(), repository.keyring(), &pinned.id.to_string());
        let steps = plan.content.steps.iter().filter(|step| step.snapshot == pinned.id);
        for one in found.map_err(PlanError::Snapshot)?.attachments {
            if one.kind == KIND_DATABASE
                && steps.clone().any(|step| step.dump().is_some_and(|dump| dump.name == one.name))
            {
                note_incomplete(&one, &mut rehearsal);
            }
        }
    }
    Ok(Prepared { rehearsal, plan: Some(plan), databases: None })
}

/// The drill's sample, enlarged for a small snapshot to about `SAMPLE_MIN_FILES` files.
fn sample(context: &Context<'_>, snapshot: &Snapshot) -> Option<Sample> {
    let counts = &snapshot.statistics;
    let files = counts.files_new + counts.files_changed + counts.files_unmodified;
    let least = (SAMPLE_MIN_FILES * 1_000_000 / files.max(1)).min(1_000_000) as u32;
    context.sample.map(|sample| Sample { per_million: sample.per_million.max(least), ..sample })
}

/// The directory of the sandbox for the recovery with this `number`.
fn place(context: &Context<'_>, number: usize) -> Result<String, RescueError> {
    root_of(&context.scratch.join(number.to_string()))
}
