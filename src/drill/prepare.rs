//! Prepares a rehearsal: a restore plan for the sandbox, from a snapshot or a plan file. It writes nothing.

use crate::base::error_kind::{ErrorKind, chain};
use crate::drill::error::DrillError;
use crate::plan::artefact::Plan;
use crate::plan::build;
use crate::plan::error::PlanError;
use crate::plan::file::check::check;
use crate::plan::file::model::{PlanFile, TargetKind};
use crate::repo::attachment::KIND_DATABASE;
use crate::repo::snapshot::Snapshot;
use crate::repo::visible;
use crate::rescue::context::Context;
use crate::rescue::record::{Rehearsal, Tested, Verdict};
use crate::rescue::whole::{DATABASE, FILES, database_of, note_incomplete, of_nothing, plan_text};
use crate::restore::options::Sample;
use crate::sys::process;

/// Minimum files in a sample, so that sampling a small snapshot is still meaningful.
const SAMPLE_MIN_FILES: u64 = 100;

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
