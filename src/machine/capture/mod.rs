//! Captures a machine: collectors examine it in parallel, and their results become one document.
//!
//! Collectors are independent, each with its own thread and time limit. If a collector fails, hangs or
//! panics, only its section is missing, with a warning in the document; the backup never fails because of it.
//! A collector that is blocked in the kernel (for example by a dead network file system) cannot be killed:
//! its thread is abandoned, and its section stays empty.

mod accounts;
mod boot;
mod containers;
pub mod contribute;
mod host;
mod machine;
mod network;
mod packages;
mod probe;
mod schedules;
mod services;
mod settings;
mod storage;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use engine::base::limits;
use engine::base::monitor::{Interrupt, Monitor, MonitorEvent};
use engine::base::time::Timestamp;
use engine::sys::error::SysResult;
use serde::Serialize;

use crate::capture::machine::{MachineAccess, RealMachine};
use crate::capture::probe::{CapturedFile, SystemProbe};
use crate::model::boot::BootConfig;
use crate::model::network::NetworkState;
use crate::model::storage::{DeviceKind, StorageLayout};
use crate::model::{CollectorOutcome, CollectorReport, SCHEMA, SystemState};

/// Default time limit for each collector.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(120);
/// Extra wait after a collector's time limit, since programs are asked to exit before being killed.
const GRACE_PERIOD: Duration = Duration::from_secs(8);
/// How often to check for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone, Debug)]
pub struct CaptureOptions {
    /// The directory that is treated as `/`.
    pub root: PathBuf,
    /// Keep LUKS headers. Anyone with a header and an old passphrase can open the disk for ever.
    pub keeps_luks_headers: bool,
    pub timeout: Duration,
    pub now: Timestamp,
}

impl CaptureOptions {
    /// Default options for capturing the running system at `now`.
    pub fn new(now: Timestamp) -> Self {
        Self { root: PathBuf::from("/"), keeps_luks_headers: false, timeout: DEFAULT_TIMEOUT, now }
    }
}

/// A captured state, with the raw files that it was parsed from.
#[derive(Clone, Debug, Default)]
pub struct SystemCapture {
    pub state: SystemState,
    /// The files, in the order of `state.files`.
    pub files: Vec<CapturedFile>,
}

type SectionCollector = fn(&mut SystemProbe) -> StateSection;

const COLLECTORS: [(&str, SectionCollector); 10] = [
    ("accounts", |probe| StateSection::new(accounts::collect(probe), |state| &mut state.accounts)),
    ("boot", |probe| StateSection::new(boot::collect(probe), |state| &mut state.boot)),
    ("containers", |probe| StateSection::new(containers::collect(probe), |state| &mut state.containers)),
    ("host", |probe| StateSection::new(host::collect(probe), |state| &mut state.host)),
    ("network", |probe| StateSection::new(network::collect(probe), |state| &mut state.network)),
    ("packages", |probe| StateSection::new(packages::collect(probe), |state| &mut state.packages)),
    ("schedules", |probe| StateSection::new(schedules::collect(probe), |state| &mut state.schedules)),
    ("services", |probe| StateSection::new(services::collect(probe), |state| &mut state.services)),
    ("settings", |probe| StateSection::new(settings::collect(probe), |state| &mut state.settings)),
    ("storage", |probe| StateSection::new(storage::collect(probe), |state| &mut state.storage)),
];

/// One collector's part of the document.
struct StateSection {
    is_empty: bool,
    /// The section's size as compact JSON.
    json_bytes: u64,
    /// Stores the section in its field of the state.
    store: Box<dyn FnOnce(&mut SystemState) + Send>,
}

impl StateSection {
    fn new<T>(section: T, field: fn(&mut SystemState) -> &mut T) -> Self
    where
        T: Default + PartialEq + Serialize + Send + 'static,
    {
        Self {
            is_empty: section == T::default(),
            json_bytes: serde_json::to_vec(&section).map_or(0, |json| json.len() as u64),
            store: Box::new(move |state| *field(state) = section),
        }
    }
}

struct CollectorOutput {
    index: usize,
    section: StateSection,
    raw_files: Vec<CapturedFile>,
    warnings: Vec<String>,
    is_timed_out: bool,
    elapsed: Duration,
}

/// Captures the system below `options.root`. Fails only if that directory cannot be opened; any other problem
/// becomes a collector warning.
pub fn capture(
    options: &CaptureOptions,
    interrupt: &Interrupt,
    monitor: &dyn Monitor,
) -> SysResult<SystemCapture> {
    let machine = RealMachine::open(&options.root)?;
    Ok(capture_machine(Arc::new(machine), options, interrupt, monitor))
}

/// The devices and mounts of the running system, in a fraction of a second.
pub fn storage_summary(interrupt: &Interrupt) -> StorageLayout {
    collect_live(storage::collect_summary, interrupt)
}

/// The devices and mounts, with the details of their contents. `probed` is the output of `blkid -p -o export` for newly
/// created devices, for which udev and blkid's cache may be stale.
pub fn current_storage(probed: &str, interrupt: &Interrupt) -> StorageLayout {
    collect_live(|probe| storage::collect_with_probed(probe, probed), interrupt)
}

/// The interfaces, routes and resolvers of the running system.
pub fn network_summary(interrupt: &Interrupt) -> NetworkState {
    collect_live(network::collect_summary, interrupt)
}

pub fn current_boot(interrupt: &Interrupt) -> BootConfig {
    collect_live(boot::collect, interrupt)
}

fn collect_live<T: Default>(collect: impl FnOnce(&mut SystemProbe) -> T, interrupt: &Interrupt) -> T {
    let Ok(machine) = RealMachine::open(Path::new("/")) else { return T::default() };
    collect(&mut SystemProbe::new(Arc::new(machine), interrupt.clone(), Instant::now() + DEFAULT_TIMEOUT))
}

fn capture_machine(
    machine: Arc<dyn MachineAccess>,
    options: &CaptureOptions,
    interrupt: &Interrupt,
    monitor: &dyn Monitor,
) -> SystemCapture {
    monitor.event(MonitorEvent::Stage("capturing the system state"));
    let mut captured = SystemCapture::default();
    captured.state = SystemState {
        schema: SCHEMA.to_owned(),
        captured: options.now,
        tool: env!("CARGO_PKG_VERSION").to_owned(),
        root: machine.root().to_owned(),
        ..SystemState::default()
    };
    let started = Instant::now();
    let outputs = spawn_collectors(&machine, options, interrupt, started + options.timeout);
    let mut missing: Vec<bool> = vec![true; COLLECTORS.len()];
    let final_deadline = started + options.timeout + GRACE_PERIOD;
    while missing.contains(&true) {
        let remaining = final_deadline.saturating_duration_since(Instant::now());
        match outputs.recv_timeout(remaining.min(POLL_INTERVAL)) {
            Ok(one) => {
                missing[one.index] = false;
                merge_output(one, &mut captured);
            }
            Err(RecvTimeoutError::Timeout) if !remaining.is_zero() && !interrupt.is_set() => {}
            // All threads have ended, or the wait timed out or was interrupted.
            Err(_) => break,
        }
    }
    let abandoned = |(index, (name, _)): (usize, &(&str, SectionCollector))| {
        missing[index].then(|| abandoned_report(name, started.elapsed(), options.timeout))
    };
    captured.state.collectors.extend(COLLECTORS.iter().enumerate().filter_map(abandoned));
    finish(&mut captured);
    for report in &captured.state.collectors {
        for warning in &report.warnings {
            monitor.event(MonitorEvent::Warning(&format!("system state, {}: {warning}", report.name)));
        }
    }
    captured
}

fn spawn_collectors(
    machine: &Arc<dyn MachineAccess>,
    options: &CaptureOptions,
    interrupt: &Interrupt,
    deadline: Instant,
) -> Receiver<CollectorOutput> {
    let (sender, outputs) = mpsc::channel();
    for (index, (name, collect)) in COLLECTORS.into_iter().enumerate() {
        let mut probe = SystemProbe::new(Arc::clone(machine), interrupt.clone(), deadline);
        probe.keeps_luks_headers = options.keeps_luks_headers;
        let sender = sender.clone();
        let work = move || {
            let started = Instant::now();
            let section = collect(&mut probe);
            let SystemProbe { raw_files: kept, warnings, is_timed_out, .. } = probe;
            // The receiver has been dropped if the result arrives too late.
            let elapsed = started.elapsed();
            let _ = sender.send(CollectorOutput {
                index,
                section,
                raw_files: kept,
                warnings,
                is_timed_out,
                elapsed,
            });
        };
        // If spawning fails, the sender is dropped and the collector is reported as having no result.
        drop(thread::Builder::new().name(format!("capture-{name}")).spawn(work));
    }
    outputs
}

/// The report for a collector that never returned a result.
fn abandoned_report(name: &str, elapsed: Duration, timeout: Duration) -> CollectorReport {
    let is_timed_out = elapsed >= timeout;
    let why = if is_timed_out {
        format!("the collector did not finish within {} s and was abandoned", timeout.as_secs())
    } else {
        "the collector stopped without a result".to_owned()
    };
    CollectorReport {
        name: name.to_owned(),
        outcome: if is_timed_out { CollectorOutcome::TimedOut } else { CollectorOutcome::Failed },
        warnings: vec![why],
        milliseconds: elapsed.as_millis() as u64,
    }
}

/// Adds the result of a collector to the document.
fn merge_output(mut output: CollectorOutput, captured: &mut SystemCapture) {
    let state = &mut captured.state;
    let StateSection { mut is_empty, json_bytes, store: put } = output.section;
    if json_bytes > limits::SYSTEM_SECTION_MAX_BYTES {
        is_empty = true;
        output.warnings.push(format!("the state is implausibly large: {json_bytes} bytes"));
    } else {
        put(state);
    }
    let outcome = match (output.is_timed_out, output.warnings.is_empty(), is_empty) {
        (true, _, _) => CollectorOutcome::TimedOut,
        (_, false, true) => CollectorOutcome::Failed,
        (_, false, false) => CollectorOutcome::Partial,
        (_, true, true) => CollectorOutcome::Absent,
        (_, true, false) => CollectorOutcome::Complete,
    };
    state.collectors.push(CollectorReport {
        name: COLLECTORS[output.index].0.to_owned(),
        outcome,
        warnings: output.warnings,
        milliseconds: output.elapsed.as_millis() as u64,
    });
    captured.files.extend(output.raw_files);
}

/// Fills in fields that depend on several sections, and sorts the lists.
fn finish(captured: &mut SystemCapture) {
    let state = &mut captured.state;
    let mut disks = Vec::new();
    for device in &state.storage.devices {
        if matches!(&device.kind, DeviceKind::Disk(disk) if disk.has_grub) {
            disks.push(device.key.clone());
        }
    }
    boot::finish(&mut state.boot, &state.packages, disks);
    state.collectors.sort_by(|left, right| left.name.cmp(&right.name));
    captured.files.sort_by(|left, right| left.file.path.cmp(&right.file.path));
    // Two collectors may read the same file.
    captured.files.dedup_by(|left, right| left.file.path == right.file.path);
    state.files = captured.files.iter().map(|kept| kept.file.clone()).collect();
}
