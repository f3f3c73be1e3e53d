//! Estimates step durations from recent runs or, if there are none, from the amount of work.
//!
//! Restores differ in size, so each past run is expressed as a slowdown relative to a reference machine. The
//! estimate is the median of the last few slowdowns, and their range gives the uncertainty.

use std::collections::BTreeMap;

use machine::action::RestoreStage;
use serde::{Deserialize, Serialize};

use crate::plan::artefact::{PlanStep, StepWork};
use crate::plan::forecast::Estimate;
use crate::plan::probe::VerifyProbe;

/// How many recent runs are used. Older runs are ignored, because machines change.
const RECENT_RUNS: usize = 5;
/// Uncertainty factors for estimates made with and without a short measurement.
const MEASURED_UNCERTAINTY: f64 = 2.0;
const UNMEASURED_UNCERTAINTY: f64 = 5.0;
/// The reference machine: its throughput, and its cost in seconds per entry and per request.
const BYTES_PER_SECOND: f64 = 150e6;
const LOADED_BYTES_PER_SECOND: f64 = 20e6;
const ENTRY_SECONDS: f64 = 60e-6;
const REQUEST_SECONDS: f64 = 1e-3;

/// The time that one step took, for later predictions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StepTiming {
    /// The kind of step, from [`timing_category`].
    pub method: String,
    /// The repository and target kind, both of which affect timings.
    pub place: String,
    pub load: Workload,
    /// Execution time, excluding time spent waiting for the user.
    pub seconds: f64,
}

/// The amount of work in a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    pub bytes: u64,
    /// Files, directories and links to create.
    pub entries: u64,
    /// Ranged reads from the repository.
    pub requests: u64,
}

/// A step's timing category. Steps in one category are assumed to work at the same rate.
pub(crate) fn timing_category(step: &PlanStep) -> String {
    if let Some(dump) = step.dump() {
        // Load time depends on the dump's size, unlike starting the server or comparing.
        return format!("database-{}", dump.task.keyword());
    }
    match &step.work {
        StepWork::Files(_) => "files".to_owned(),
        // Group actions by id prefix, so that `mkfs:/boot` shares timings with every other mkfs.
        StepWork::Action(action) => match action.id.split_once(':') {
            // Installing packages takes minutes; marking them takes no time.
            Some(("converge", what)) => format!("converge-{what}"),
            Some((method, _)) => method.to_owned(),
            // Custom commands all differ, so each is timed separately. Rebuild actions are alike everywhere.
            None if action.stage == RestoreStage::Custom => step.id.clone(),
            None => action.id.clone(),
        },
        StepWork::Verify(verify) => match &verify.probe {
            VerifyProbe::Command { .. } => format!("verify-command {}", step.id),
            VerifyProbe::Http { .. } => "verify-http".to_owned(),
            VerifyProbe::File { .. } => "verify-file".to_owned(),
            VerifyProbe::Checksum { .. } => "verify-checksum".to_owned(),
            VerifyProbe::Port { .. } => "verify-port".to_owned(),
        },
    }
}

/// The seconds that `workload` takes on the reference machine.
pub(crate) fn reference_seconds(category: &str, workload: Workload) -> f64 {
    let startup_seconds = match category {
        "files" | "verify-checksum" => 0.02,
        "partition" => 3.0,
        "mkfs" => 2.0,
        "converge-install" => 120.0,
        "initramfs" => 30.0,
        "boot-loader" => 10.0,
        "database-server" => 3.0,
        _ => 0.5,
    };
    let speed = if category == "database-load" { LOADED_BYTES_PER_SECOND } else { BYTES_PER_SECOND };
    startup_seconds
        + workload.bytes as f64 / speed
        + workload.entries as f64 * ENTRY_SECONDS
        + workload.requests as f64 * REQUEST_SECONDS
}

/// Estimates a step's duration from the timings in `history`, oldest first. `measured` is this machine's
/// slowdown against the reference machine in a short measurement; it is used only if there are no past runs.
pub(crate) fn estimate(
    history: &[StepTiming],
    category: &str,
    timing_key: &str,
    workload: Workload,
    measured_slowdown: Option<f64>,
) -> Estimate {
    let is_comparable =
        |one: &&StepTiming| one.method == category && one.place == timing_key && one.seconds > 0.0;
    let slowdown = |one: &StepTiming| one.seconds / reference_seconds(category, one.load);
    let mut past_slowdowns: Vec<f64> =
        history.iter().rev().filter(is_comparable).take(RECENT_RUNS).map(slowdown).collect();
    past_slowdowns.sort_by(f64::total_cmp);
    let (low, middle, high, basis) = match (past_slowdowns.as_slice(), measured_slowdown) {
        ([], Some(measured)) => (
            measured / MEASURED_UNCERTAINTY,
            measured,
            measured * MEASURED_UNCERTAINTY,
            "estimated from a short measurement".to_owned(),
        ),
        ([], None) => (
            1.0 / UNMEASURED_UNCERTAINTY,
            1.0,
            UNMEASURED_UNCERTAINTY,
            "a guess: no previous runs".to_owned(),
        ),
        ([only], _) => (*only, *only, *only, "based on the last run".to_owned()),
        (past, _) => {
            let basis = format!("based on the last {} runs", past.len());
            (past[0], past[past.len() / 2], past[past.len() - 1], basis)
        }
    };
    let baseline_seconds = reference_seconds(category, workload);
    Estimate {
        low_seconds: low * baseline_seconds,
        expected_seconds: middle * baseline_seconds,
        high_seconds: high * baseline_seconds,
        basis,
    }
}

/// Simulates running `steps`, `parallel` at a time, and returns their start and end times in seconds. `steps`
/// must be in dependency order.
pub(crate) fn simulate(steps: &[PlanStep], seconds: &[f64], parallel: usize) -> Vec<(f64, f64)> {
    let index_by_id: BTreeMap<&str, usize> =
        steps.iter().enumerate().map(|(number, step)| (step.id.as_str(), number)).collect();
    let mut times: Vec<Option<(f64, f64)>> = vec![None; steps.len()];
    let mut worker_free_at = vec![0.0f64; parallel.max(1)];
    for _ in 0..steps.len() {
        // Pick the ready step that can start earliest, breaking ties by plan order.
        let ready_at = |number: usize| {
            let needs = steps[number]
                .needs
                .iter()
                .chain(&steps[number].after)
                .filter_map(|id| index_by_id.get(id.as_str()));
            needs
                .map(|need| times[*need].map(|(_, end)| end))
                .try_fold(0.0, |latest: f64, end| Some(latest.max(end?)))
        };
        let next = (0..steps.len())
            .filter(|number| times[*number].is_none())
            .filter_map(|number| Some((ready_at(number)?, number)))
            .min_by(|left, right| left.0.total_cmp(&right.0).then(left.1.cmp(&right.1)));
        let Some((ready_at, number)) = next else { break };
        let worker = (0..worker_free_at.len())
            .min_by(|left, right| worker_free_at[*left].total_cmp(&worker_free_at[*right]))
            .unwrap_or(0);
        let begin = ready_at.max(worker_free_at[worker]);
        let end = begin + seconds[number];
        worker_free_at[worker] = end;
        times[number] = Some((begin, end));
    }
    times.into_iter().map(|time| time.unwrap_or((0.0, 0.0))).collect()
}

/// The time until every step selected by `is_included` is done, allowing for parallelism.
pub(crate) fn total_estimate(
    steps: &[PlanStep],
    estimates: &BTreeMap<String, Estimate>,
    parallel: usize,
    is_included: &dyn Fn(&PlanStep) -> bool,
) -> Estimate {
    let end = |seconds: fn(&Estimate) -> f64| {
        let seconds: Vec<f64> =
            steps.iter().map(|step| estimates.get(&step.id).map_or(0.0, seconds)).collect();
        let times = simulate(steps, &seconds, parallel);
        let counted = steps.iter().zip(times).filter(|(step, _)| is_included(step));
        counted.map(|(_, (_, end))| end).fold(0.0, f64::max)
    };
    Estimate {
        low_seconds: end(|estimate| estimate.low_seconds),
        expected_seconds: end(|estimate| estimate.expected_seconds),
        high_seconds: end(|estimate| estimate.high_seconds),
        basis: "all steps together".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use engine::base::ids::SnapshotId;
    use machine::action::{ActionOperation, PlanAction};

    use super::*;
    use crate::plan::file::model::PlanFailurePolicy;
    use crate::plan::probe::VerifyStep;

    fn load(mib: u64) -> Workload {
        Workload { bytes: mib << 20, entries: 10, requests: mib / 4 }
    }

    #[test]
    fn the_last_five_runs_at_the_same_place_give_time_and_range() {
        let here = |mib: u64, slowness: f64| StepTiming {
            method: "files".into(),
            place: "here".into(),
            load: load(mib),
            seconds: slowness * reference_seconds("files", load(mib)),
        };
        let mut past = vec![here(500, 90.0)];
        past.extend(
            [(20, 2.0), (400, 1.5), (10, 3.0), (70, 2.5), (9, 1.0)].map(|(mib, slow)| here(mib, slow)),
        );
        past.push(StepTiming { place: "there".into(), ..here(100, 50.0) });
        let found = estimate(&past, "files", "here", load(100), Some(9.0));
        let plain = reference_seconds("files", load(100));
        for (seconds, slowness) in
            [(found.low_seconds, 1.0), (found.expected_seconds, 2.0), (found.high_seconds, 3.0)]
        {
            assert!((seconds / plain / slowness - 1.0).abs() < 1e-9, "{found:?}");
        }
        assert_eq!(found.basis, "based on the last 5 runs");
    }

    #[test]
    fn without_past_runs_a_measurement_narrows_the_estimate() {
        let guess = estimate(&[], "files", "here", load(100), None);
        let measured = estimate(&[], "files", "here", load(100), Some(2.0));
        assert_eq!(measured.expected_seconds, 2.0 * guess.expected_seconds);
        let range = |one: &Estimate| one.high_seconds / one.low_seconds;
        assert!(range(&measured) < range(&guess) && guess.basis.contains("no previous runs"));
    }

    fn step(id: &str, needs: &[&str]) -> PlanStep {
        let probe = VerifyProbe::Port { host: "h".into(), port: 1 };
        PlanStep {
            id: id.into(),
            component: id.into(),
            title: id.into(),
            snapshot: SnapshotId([0; 16]),
            work: StepWork::Verify(Box::new(VerifyStep { probe, within_seconds: 0 })),
            reads: None,
            needs: needs.iter().map(|need| (*need).to_owned()).collect(),
            after: Vec::new(),
            on_failure: PlanFailurePolicy::Halt,
            retries: 0,
            retry_delay_seconds: 0,
        }
    }

    #[test]
    fn steps_go_side_by_side_as_far_as_places_and_needs_allow() {
        let steps = [step("a", &[]), step("b", &[]), step("c", &[]), step("d", &["a"])];
        let times = simulate(&steps, &[4.0, 1.0, 2.0, 1.0], 2);
        assert_eq!(times, [(0.0, 4.0), (0.0, 1.0), (1.0, 3.0), (4.0, 5.0)]);
        let times = simulate(&steps, &[4.0, 1.0, 2.0, 1.0], 1);
        assert_eq!(times.iter().map(|(_, end)| *end).fold(0.0, f64::max), 8.0);
    }

    #[test]
    fn the_whole_takes_as_long_as_its_steps_do_together() {
        let steps = [step("a", &[]), step("b", &["a"])];
        let estimate = |low_seconds, expected_seconds, high_seconds| Estimate {
            low_seconds,
            expected_seconds,
            high_seconds,
            basis: String::new(),
        };
        let estimates = BTreeMap::from([
            ("a".to_owned(), estimate(1.0, 2.0, 4.0)),
            ("b".to_owned(), estimate(5.0, 10.0, 20.0)),
        ]);
        let all = total_estimate(&steps, &estimates, 2, &|_| true);
        assert_eq!((all.low_seconds, all.expected_seconds, all.high_seconds), (6.0, 12.0, 24.0));
        assert_eq!(total_estimate(&steps, &estimates, 2, &|step| step.id == "a").expected_seconds, 2.0);
        let steps = [step("a", &[]), PlanStep { after: vec!["a".into()], ..step("b", &[]) }];
        assert_eq!(total_estimate(&steps, &estimates, 2, &|_| true).expected_seconds, 12.0);
    }

    #[test]
    fn what_takes_long_is_timed_by_itself_whatever_its_component_is_called() {
        let timed = |id: &str, stage: RestoreStage| {
            let action = PlanAction::new(id, id, stage, ActionOperation::Run { commands: Vec::new() });
            let own = step(&format!("part/{id}"), &[]);
            timing_category(&PlanStep { work: StepWork::Action(Box::new(action)), ..own })
        };
        let nominal_seconds = |method: &str| reference_seconds(method, Workload::default());
        assert_eq!(timed("initramfs", RestoreStage::Boot), "initramfs");
        assert!(nominal_seconds("initramfs") >= 30.0);
        assert_eq!(timed("mkfs:/boot", RestoreStage::FileSystems), "mkfs");
        let (install, mark) = (
            timed("converge:install", RestoreStage::Packages),
            timed("converge:hold", RestoreStage::Packages),
        );
        assert!(nominal_seconds(&install) > 100.0 * nominal_seconds(&mark), "{install} {mark}");
        assert!(nominal_seconds(&timed("boot-loader:bios:disk0", RestoreStage::Boot)) >= 10.0);
        assert_eq!(timed("run", RestoreStage::Custom), "part/run");
    }
}
