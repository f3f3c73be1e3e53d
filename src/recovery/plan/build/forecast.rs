//! Computes the forecast for a plan.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use engine::base::ids::PackName;
use engine::index::rows::PackRow;
use engine::restore::repository::RepositorySource;
use engine::restore::source::SourceError;
use engine::restore::source::{PackRef, RestoreSource as _};
use engine::store::archive::{ArchiveClass, WarmUpSpeed};
use engine::sys::parallel;
use engine::text::format::pluralize;

use crate::plan::artefact::{FilesStep, PackUse, PlanComponent, PlanContent, PlanStep, StepWork, WorkSize};
use crate::plan::build::{BuildContext, pinned_of};
use crate::plan::environment;
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;
use crate::plan::forecast::{Estimate, Forecast, ObjectiveKind, PackWarmUp};
use crate::plan::packages::install_command;
use crate::plan::predict::{
    Workload, estimate, reference_seconds, simulate, timing_category, total_estimate,
};

/// Bytes read to measure the repository's speed.
const MEASURED_BYTES: u64 = 8 << 20;
/// Minimum bytes for a valid measurement. A smaller read would time a cache, not the repository.
const MEASURED_MIN_BYTES: u64 = 512 << 10;
/// The packs are read at once, as by a restore, and a long history has thousands of small ones.
const MEASURED_PACKS_MAX: usize = 8;

/// The forecast for `content`; `missing_programs` are programs that are not installed.
pub(crate) fn forecast(
    context: &BuildContext<'_>,
    content: &PlanContent,
    missing_programs: Vec<String>,
) -> Result<Forecast, PlanError> {
    let key = timing_key(content);
    let slowdown = measure_if_needed(context, content, &key);
    let mut estimates: BTreeMap<String, Estimate> = BTreeMap::new();
    for step in &content.steps {
        let category = timing_category(step);
        let slowdown = slowdown.filter(|_| matches!(step.work, StepWork::Files(_)));
        let workload = workload_of(step, content);
        estimates.insert(step.id.clone(), estimate(context.history, &category, &key, workload, slowdown));
    }
    let expected: Vec<f64> = content.steps.iter().map(|step| estimates[&step.id].expected_seconds).collect();
    let times = simulate(&content.steps, &expected, content.parallel);
    let timeline = content.steps.iter().map(|step| step.id.clone()).zip(times).collect();
    let plan_estimate = total_estimate(&content.steps, &estimates, content.parallel, &|_| true);
    let (warm_up, warm_up_seconds) = cold_packs(context, content)?;
    let warm_up_wait = warm_up_seconds.unwrap_or(0) as f64;
    let mut verdicts = content.verdicts(ObjectiveKind::Rto, |part| {
        let is_included = |step: &PlanStep| part.is_none_or(|part| step.component == part.name);
        let time = total_estimate(&content.steps, &estimates, content.parallel, &is_included);
        (time.expected_seconds + warm_up_wait, time.high_seconds + warm_up_wait)
    });
    verdicts.extend(content.verdicts(ObjectiveKind::Rpo, |part| {
        let age = |part: &PlanComponent| {
            let pinned = pinned_of(content, part.snapshot);
            pinned.map_or(0, |pinned| context.now.seconds.saturating_sub(pinned.time.seconds).max(0)) as f64
        };
        let age = part.map_or_else(|| content.components.iter().map(age).fold(0.0, f64::max), age);
        (age, age)
    }));
    let space = environment::space_requirements(content)?;
    Ok(Forecast {
        time: context.now,
        steps: estimates,
        timeline,
        total: plan_estimate,
        verdicts,
        space,
        warnings: warnings(content, &missing_programs, &warm_up, context.file.is_compared),
        uninstalled: missing_programs,
        warm_up,
        warm_up_seconds,
        ..Forecast::default()
    })
}

/// The packs in cold storage, if the store has any, and the time needed to warm them up, in seconds.
fn cold_packs(
    context: &BuildContext<'_>,
    content: &PlanContent,
) -> Result<(Vec<PackWarmUp>, Option<u64>), PlanError> {
    let packs: BTreeSet<PackName> =
        content.steps.iter().flat_map(PlanStep::packs).map(|used| used.pack).collect();
    if packs.is_empty() || !context.indexed.reports_archive_status() {
        return Ok((Vec::new(), None));
    }
    let rows = context.indexed.pack_rows(&packs).map_err(SourceError::from)?;
    let packs: Vec<PackName> = packs.into_iter().collect();
    let storage_states = context.indexed.archive_status(&packs).map_err(PlanError::Store)?;
    let bytes = |name: &PackName| rows.iter().find(|row| row.name == *name).map_or(0, |row| row.sealed_len);
    let cold: Vec<(&PackName, ArchiveClass)> =
        packs.iter().zip(storage_states).filter_map(|(pack, warmth)| Some((pack, warmth.class()?))).collect();
    let waits = cold.iter().filter_map(|(_, class)| class.expected_wait(WarmUpSpeed::Standard));
    let longest = waits.map(|wait| wait.as_secs()).max();
    let cold = cold.into_iter().map(|(pack, class)| PackWarmUp {
        pack: *pack,
        class: class.as_str().to_owned(),
        bytes: bytes(pack),
    });
    Ok((cold.collect(), longest))
}

/// A key made of the repository and target kind, which together determine restore speed.
pub(crate) fn timing_key(content: &PlanContent) -> String {
    let kind = match content.target.kind {
        TargetKind::BareMetal => "bare-metal",
        TargetKind::RunningSystem => "running-system",
        TargetKind::Sandbox if content.target.image.is_some() => "image",
        TargetKind::Sandbox => "sandbox",
    };
    format!("{}/{kind}", content.repository.get(..8).unwrap_or_default())
}

/// The amount of work in a step.
pub(crate) fn workload_of(step: &PlanStep, content: &PlanContent) -> Workload {
    let files_workload = |files: &FilesStep| Workload {
        bytes: files.amount.bytes,
        entries: files.amount.entries,
        requests: files.amount.requests,
    };
    match &step.work {
        StepWork::Files(files) => files_workload(files),
        // A checksum step reads everything that its component restored.
        StepWork::Verify(_) if timing_category(step) == "verify-checksum" => {
            let component_steps = content.steps.iter().filter(|other| other.component == step.component);
            component_steps.fold(Workload::default(), |sum, other| match &other.work {
                StepWork::Files(files) => Workload { requests: 0, ..files_workload(files) },
                _ => sum,
            })
        }
        _ => {
            let WorkSize { bytes, requests, .. } = step.amount();
            Workload { bytes, entries: 0, requests }
        }
    }
}

/// Measures this machine's read slowdown against a reference machine, unless past runs give timings.
fn measure_if_needed(context: &BuildContext<'_>, content: &PlanContent, key: &str) -> Option<f64> {
    if context.history.iter().any(|one| one.method == "files" && one.place == key) {
        return None;
    }
    let largest = content.steps.iter().filter_map(|step| match &step.work {
        StepWork::Files(files) => Some(files),
        _ => None,
    });
    let files = largest.max_by_key(|files| files.amount.bytes)?;
    // Without a measurement, the estimate is a guess, and is marked as one.
    measure_slowdown(context, files).filter(|factor| factor.is_finite())
}

/// Fetches and decrypts a part of `files`, and returns the slowdown against a reference machine.
fn measure_slowdown(context: &BuildContext<'_>, files: &FilesStep) -> Option<f64> {
    let source = RepositorySource::new(context.indexed).ok()?;
    let sample = sample_packs(&files.packs)?;
    let rows = context.indexed.pack_rows(&sample.keys().copied().collect()).ok()?;
    let read = |row: &PackRow| {
        let pack = PackRef { name: row.name, sealed_len: row.sealed_len };
        source.read_plain(&pack, 0..sample[&row.name]).map(|plain| plain.len() as u64)
    };
    let (threads, started) = (context.indexed.repository().client().concurrency(rows.len()), Instant::now());
    let bytes = parallel::try_map(threads, &rows, read).ok()?.into_iter().sum();
    let workload = Workload { bytes, entries: 0, requests: rows.len() as u64 };
    (rows.len() == sample.len())
        .then(|| started.elapsed().as_secs_f64() / reference_seconds("files", workload))
}

/// The packs to measure with, and the bytes to read of each; `None` if they are too small to tell anything.
fn sample_packs(packs: &[PackUse]) -> Option<BTreeMap<PackName, u64>> {
    let (mut largest, mut left_bytes) = (Vec::from_iter(packs), MEASURED_BYTES);
    largest.sort_by_key(|used| Reverse(used.bytes));
    let sample = largest.into_iter().take(MEASURED_PACKS_MAX).map_while(|used| {
        let bytes = used.bytes.min(left_bytes);
        left_bytes -= bytes;
        (bytes > 0).then_some((used.pack, bytes))
    });
    let sample = BTreeMap::from_iter(sample);
    (sample.values().sum::<u64>() >= MEASURED_MIN_BYTES).then_some(sample)
}

fn warnings(
    content: &PlanContent,
    missing_programs: &[String],
    cold: &[PackWarmUp],
    is_compared: bool,
) -> Vec<String> {
    let mut warnings: Vec<String> = missing_programs
        .iter()
        .map(|name| format!("a step needs the program {name}, which is not installed"))
        .collect();
    warnings.extend(
        install_command(missing_programs)
            .map(|command| format!("to install the missing programs: {command}")),
    );
    if !cold.is_empty() {
        warnings.push(format!(
            "{} in cold storage must be warmed up first; `lifeboat plan apply --warm-up` requests the \
             warm-up (for a fee) and waits",
            pluralize(cold.len() as u64, "pack", "packs")
        ));
    }
    let verifies = |step: &PlanStep| match &step.work {
        StepWork::Files(files) => files.read_back,
        work => matches!(work, StepWork::Verify(_)),
    };
    let is_verified = |name: &str| content.steps.iter().any(|step| step.component == name && verifies(step));
    let unverified: Vec<&str> = content
        .components
        .iter()
        .filter(|part| !is_verified(&part.name))
        .map(|part| part.name.as_str())
        .collect();
    if !unverified.is_empty() && !is_compared {
        warnings.push(format!("no check verifies {}", unverified.join(", ")));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_speed_is_measured_on_the_largest_packs_and_not_at_all_on_tiny_ones() {
        let sample = |kibibytes: &[u64]| {
            let used =
                |(number, size)| PackUse { pack: PackName([number; 16]), requests: 1, bytes: size << 10 };
            let packs = Vec::from_iter((0..).zip(kibibytes).map(used));
            sample_packs(&packs)
                .map(|sample| Vec::from_iter(sample.iter().map(|(pack, bytes)| (pack.0[0], bytes >> 10))))
        };
        assert_eq!(sample(&[100, 5000, 6000]), Some(vec![(1, 2192), (2, 6000)]));
        assert_eq!(sample(&[64; 100]).unwrap().len(), MEASURED_PACKS_MAX);
        assert_eq!(sample(&[63; 100]), None);
    }
}
