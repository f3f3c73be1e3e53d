//! Lets a rescue system rebuild the host inside the virtual machine, with the same command that a bootable kit runs.
//!
//! The guest gets the repository's keys, but no direct access to its store (see `channel`). Its report is accepted only
//! for its own host's jobs.

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use engine::base::error_kind::chain;
use engine::base::monitor::MonitorEvent;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::repo::keys::slots::export::export_text;
use engine::sys::error::SysError;
use engine::sys::file::{read_bounded, remove_if_present};
use engine::sys::parallel::lock;
use engine::sys::{quote, space};
use engine::text::format;
use machine::model::storage::content::DeviceContent;

use crate::boot_image::overlay::InitrdOverlay;
use crate::boot_image::{BootImageError, INITRD, KERNEL, RESCUE_SYSTEM_DIR, RescueSystemBuilder};
use crate::drill::boot::channel::GuestChannel;
use crate::drill::boot::qemu::{
    self, COMBINED_INITRD, CONSOLE_FILE, Guest, PORT_COUNT, REPORT_FILE, VmHardware,
};
use crate::drill::boot::watch::{POLL_INTERVAL, read_tail};
use crate::drill::boot::{RebuildResult, RebuildSpec};
use crate::drill::error::DrillError;
use crate::drill::saved::RECORD_MAX_BYTES;
use crate::plan::error::PlanError;
use crate::plan::files::{entry_at, new_browse_context};
use crate::plan::forecast::SpaceRequirement;
use crate::record::RecoveryRecord;
use crate::rescue::context::RescueContext;
use crate::rescue::disks::OriginalHost;
use crate::rescue::disks::run::RebuildOutcome;
use crate::rescue::record::{JobRecovery, RecoveryVerdict};

/// The rescue system and the repository's index live in memory.
const MEMORY_MIN_BYTES: u64 = 1536 << 20;
/// A rebuild has no overall timeout. It is aborted after this long without disk I/O or console output.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3600);
const CONSOLE_TAIL_LINES: usize = 4;

/// Puts a rescue system into `vm_dir`, and describes its origin. The inner error says why there is none.
pub(crate) fn provide_rescue_system(
    context: &RescueContext<'_>,
    original: &OriginalHost<'_>,
    vm_dir: &Path,
) -> Result<Result<&'static str, String>, DrillError> {
    let (browse_context, files) = (
        new_browse_context(context.indexed, context.interrupt),
        [KERNEL, INITRD].map(|name| (format!("{RESCUE_SYSTEM_DIR}/{name}"), vm_dir.join(name))),
    );
    if original.snapshot.host == context.host
        && files.iter().all(|(source, destination)| std::fs::copy(source, destination).is_ok())
    {
        return Ok(Ok("its rescue system"));
    }
    if files.iter().all(|(source, _)| entry_at(&browse_context, original.snapshot, source.as_ref()).is_some())
    {
        for (source, destination) in &files {
            let mut file =
                File::create(destination).map_err(|error| SysError::at("create", destination, error))?;
            cat(&browse_context, original.snapshot, &SnapPath::parse(source.as_bytes())?, &mut file)?;
        }
        return Ok(Ok("its rescue system"));
    }
    context.monitor.event(MonitorEvent::Stage("building a rescue system"));
    match RescueSystemBuilder::find(&[]).and_then(|maker| maker.build(vm_dir, None, context.interrupt)) {
        Err(BootImageError::Interrupted) => Err(PlanError::Interrupted.into()),
        made => {
            Ok(made.map(|()| "a rescue system built on the drilling machine").map_err(|error| chain(&error)))
        }
    }
}

/// Boots the rescue system that `provide_rescue_system` has put into `vm_dir`.
pub(super) fn rebuild(
    context: &RescueContext<'_>,
    original: &OriginalHost<'_>,
    spec: &RebuildSpec<'_>,
    vm_dir: &Path,
) -> Result<RebuildResult, DrillError> {
    ensure_space(original, vm_dir)?;
    let images: Vec<&PathBuf> = spec.hardware.disks.iter().map(|(image, _)| image).collect();
    for (image, disk) in images.iter().zip(&spec.disks) {
        File::create(image)
            .and_then(|file| file.set_len(disk.size.unwrap_or(0)))
            .map_err(|error| SysError::at("create", image, error))?;
    }
    let mut jobs = original.initial_rescue(context, &vm_dir.to_string_lossy(), None).jobs;
    build_overlay(context, &jobs, spec)?.append_to(&vm_dir.join(INITRD), &vm_dir.join(COMBINED_INITRD))?;
    let memory_bytes =
        spec.vm_options.memory_bytes.unwrap_or(spec.hardware.memory_bytes.max(MEMORY_MIN_BYTES));
    let channel = GuestChannel { client: context.indexed.repository().client(), outage: Mutex::default() };
    let started = Instant::now();
    let report = thread::scope(|scope| {
        let mut guest = Guest::start(
            &VmHardware { is_rescue: true, memory_bytes, ..spec.hardware.clone() },
            vm_dir,
            context.interrupt,
        )?;
        // The initrd contains the keys, and QEMU has already loaded it.
        remove_if_present(&vm_dir.join(COMBINED_INITRD))?;
        for number in 0..PORT_COUNT {
            let (port, channel) = (qemu::connect(vm_dir, &qemu::port_socket_name(number))?, &channel);
            scope.spawn(move || channel.serve(&port));
        }
        monitor_guest(context, &mut guest, vm_dir)
    })?;
    let record = report.lines().find_map(|line| {
        serde_json::from_str::<RecoveryRecord>(line.split_once("lifeboat: record ")?.1).ok()
    });
    let record = record
        .filter(|record| jobs.iter().all(|job| record.jobs.iter().any(|reported| reported.name == job.name)));
    let outcome = match (record, lock(&channel.outage).take()) {
        (Some(record), outage) if outage.is_none() || record.result < RecoveryVerdict::Damage => {
            record
                .jobs
                .into_iter()
                .for_each(|reported| merge_guest_result(reported, &mut jobs, started.elapsed()));
            RebuildOutcome::Built
        }
        (_, Some(why)) => RebuildOutcome::Waiting(format!("the repository could not be read: {why}")),
        _ => {
            let console = read_tail(&vm_dir.join(CONSOLE_FILE));
            let lines = Vec::from_iter(console.lines());
            let why = format!(
                "last output of the rescue system: {}",
                lines[lines.len().saturating_sub(CONSOLE_TAIL_LINES)..].join(" ")
            );
            let has_begun = images.iter().any(|image| image.metadata().is_ok_and(|found| found.blocks() > 0));
            if report.contains("ended with 4.") || has_begun && report.contains("ended with 1.") {
                RebuildOutcome::Failed(why)
            } else {
                RebuildOutcome::Waiting(why)
            }
        }
    };
    Ok((jobs, outcome))
}

fn ensure_space(original: &OriginalHost<'_>, vm_dir: &Path) -> Result<(), DrillError> {
    let used_sizes = original.state.storage.devices.iter().filter_map(|device| match &device.content {
        Some(DeviceContent::FileSystem(fs)) => fs.used_bytes,
        _ => None,
    });
    // Both figures overestimate: the snapshot size includes holes in sparse files, and disk usage includes excluded files.
    let backup_sizes = original.jobs.iter().map(|job| job.newest.statistics.total_bytes);
    let needed_bytes = used_sizes.fold(0, u64::saturating_add).min(backup_sizes.fold(0, u64::saturating_add));
    let free_bytes = space::free(vm_dir)?.free_bytes;
    let space = SpaceRequirement {
        place: vm_dir.display().to_string(),
        needed_bytes,
        free_bytes,
        needed_inodes: 0,
        free_inodes: None,
        fits: false,
    };
    if needed_bytes > free_bytes {
        Err(DrillError::NoSpace { name: original.name.to_owned(), space })
    } else {
        Ok(())
    }
}

fn build_overlay(
    context: &RescueContext<'_>,
    jobs: &[JobRecovery],
    spec: &RebuildSpec<'_>,
) -> Result<InitrdOverlay, DrillError> {
    let (repository, mut overlay) = (context.indexed.repository(), InitrdOverlay::default());
    let keys = export_text(repository.keyring(), repository.config())
        .map_err(|error| DrillError::Infeasible(chain(&error)))?;
    overlay.add_file("root/keys", keys.expose());
    overlay.add_file("usr/local/bin/ssh", include_str!("relay.sh"));
    let mut words = vec![format!("--then={}", spec.probe_script)];
    words.extend(context.safeguards.trusts_removed_keys.then(|| "--trusted".into()));
    words.extend(spec.vm_options.before.map(|time| format!("--before={}", format::rfc3339(time))));
    words.extend(
        (0..spec.disks.len())
            .flat_map(|number| ["to-disk", "confirm"].map(|flag| format!("--{flag}=drill{number}"))),
    );
    words.extend(spec.interfaces.iter().map(|card| format!("--interface={}={}", card.name, card.mac)));
    for (number, (name, passphrase)) in spec.passphrases.iter().enumerate() {
        overlay.add_file(&format!("root/secret{number}"), passphrase.expose());
        words.push(format!("--secret={name}=/root/secret{number}"));
    }
    words.push("--".into());
    words.extend(jobs.iter().map(|job| job.name.clone()));
    let words = Vec::from_iter(words.iter().map(|word| quote::for_script(word))).join(" ");
    overlay.add_file("task", format!("set -- {words}\n{}", include_str!("task.sh")));
    Ok(overlay)
}

/// Relays the guest's console output until it finishes or times out. Returns its report.
fn monitor_guest(
    context: &RescueContext<'_>,
    guest: &mut Guest,
    vm_dir: &Path,
) -> Result<String, DrillError> {
    let (mut shown_console, mut last_activity) = (String::new(), (Instant::now(), 0));
    loop {
        thread::sleep(POLL_INTERVAL);
        if context.interrupt.is_set() {
            return Err(PlanError::Interrupted.into());
        }
        let report =
            String::from_utf8_lossy(&read_bounded(&vm_dir.join(REPORT_FILE), RECORD_MAX_BYTES)?).into_owned();
        let (console, traffic) = (read_tail(&vm_dir.join(CONSOLE_FILE)), guest.disk_traffic_bytes()?);
        console
            .lines()
            .filter(|line| !shown_console.contains(line))
            .for_each(|line| context.operator.note(line));
        if console != shown_console || traffic != last_activity.1 {
            (shown_console, last_activity) = (console, (Instant::now(), traffic));
        }
        let has_ended =
            report.lines().any(|line| line.starts_with("lifeboat: ended with") && line.ends_with('.'));
        if has_ended
            || guest.is_off()?
            || shown_console.contains("Kernel panic")
            || last_activity.0.elapsed() > IDLE_TIMEOUT
        {
            return Ok(report);
        }
    }
}

/// Merges the guest's result into the matching entry of `jobs`. Times and objectives are the drill's own.
fn merge_guest_result(mut reported: JobRecovery, jobs: &mut [JobRecovery], elapsed: Duration) {
    let Some(job) = jobs.iter_mut().find(|job| job.name == reported.name) else { return };
    reported.findings.retain(|finding| finding.verdict != RecoveryVerdict::ObjectiveMissed);
    reported.snapshots.retain(|tested| job.snapshots.iter().any(|own| own.host == tested.host));
    let JobRecovery { snapshots, checks, compared, not_compared, not_backed_up, findings, .. } = reported;
    let (rto_seconds, machine_seconds) = (elapsed.as_secs_f64(), elapsed.as_secs_f64());
    *job = JobRecovery {
        snapshots,
        checks,
        compared,
        not_compared,
        not_backed_up,
        findings,
        rto_seconds,
        machine_seconds,
        ..job.clone()
    };
}
