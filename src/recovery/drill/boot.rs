//! A boot drill: in QEMU, a rescue system rebuilds the host on empty disks, and the rebuilt machine is booted.
//!
//! The VM's network interfaces are not connected, and it has no disk but its images, so it can reach neither a store
//! nor a person. `probe` adds a unit to it that reports from inside. Saved disks are booted unmodified (`disk_images`).

mod channel;
pub mod disk_images;
mod guest_rebuild;
mod host_rebuild;
mod probe;
pub mod qemu;
mod watch;

use std::path::Path;
use std::time::Duration;

use engine::base::hex;
use engine::base::monitor::MonitorEvent;
use engine::base::secret::SecretText;
use engine::base::time::Timestamp;
use engine::crypto::derive::random_bytes;
use engine::sys::file::create_private_dir;
use machine::capture::contribute::BootTestSpec;
use machine::model::boot::Firmware;
use machine::model::storage::DeviceKind;
use machine::model::storage::content::DeviceContent;
use machine::rebuild::bare_metal::identity_of;
use machine::rebuild::interfaces;

use crate::drill::boot::qemu::{DiskBus, VmHardware};
use crate::drill::boot::watch::BootObservation;
use crate::drill::error::DrillError;
use crate::plan::apply::context::Operator;
use crate::plan::file::model::{DiskName, DiskSpec, InterfaceSpec};
use crate::rescue::components::name_of;
use crate::rescue::context::{RescueContext, target_root};
use crate::rescue::disks::run::RebuildOutcome;
use crate::rescue::disks::{BOOT, OriginalHost, mapping};
use crate::rescue::error::RescueError;
use crate::rescue::record::{JobRecovery, RecoveryVerdict};

/// The user's options for the virtual machine.
#[derive(Clone, Debug, Default)]
pub struct VmOptions {
    pub memory_bytes: Option<u64>,
    /// How long the machine may take to boot.
    pub boot_timeout: Option<Duration>,
    /// If set, the drill uses the snapshots stored by this time instead of the newest.
    pub before: Option<Timestamp>,
}

/// How the host is to be rebuilt.
struct RebuildSpec<'a> {
    hardware: VmHardware,
    disks: Vec<DiskSpec>,
    interfaces: Vec<InterfaceSpec>,
    /// The script that installs the probe.
    probe_script: String,
    passphrases: Vec<(String, SecretText)>,
    vm_options: &'a VmOptions,
}

/// The result of each job, and the overall outcome.
type RebuildResult = (Vec<JobRecovery>, RebuildOutcome);

/// A newly created LUKS container can use any passphrase, so the user is asked only for those whose header was saved.
fn passphrases(operator: &dyn Operator, original: &OriginalHost<'_>) -> Vec<(String, SecretText)> {
    let (storage, mut passphrases) = (&original.state.storage, Vec::new());
    let random_passphrase = hex::encode(&random_bytes::<8>());
    for device in &storage.devices {
        let DeviceKind::Opened(opened) = &device.kind else { continue };
        let parent_content = device.parents.first().and_then(|key| storage.device(key)?.content.as_ref());
        let name = format!("luks-{}", opened.name);
        let passphrase = match parent_content {
            Some(DeviceContent::Luks(luks)) if luks.header_file.is_some() => operator.secret(&name),
            _ => Some(SecretText::new(random_passphrase.clone())),
        };
        passphrases.extend(passphrase.map(|passphrase| (name, passphrase)));
    }
    passphrases
}

/// Rebuilds `original` in the new directory `vm_dir`, and boots it. Returns the result of each of its jobs.
pub fn run_boot_drill(
    context: &RescueContext<'_>,
    original: &OriginalHost<'_>,
    (boot_checks, vm_options): (&BootTestSpec, &VmOptions),
    vm_dir: &Path,
) -> Result<Vec<JobRecovery>, DrillError> {
    create_private_dir(vm_dir)?;
    let (disks, hardware) = define_hardware(original, vm_options, &target_root(vm_dir)?)?;
    let programs = hardware.missing_programs();
    if !programs.is_empty() {
        return Err(RescueError::MissingPrograms { programs }.into());
    }
    let network = &original.state.network;
    let interface_macs = interfaces::used_interfaces(network).into_iter().zip(&hardware.mac_addresses);
    let interface_specs =
        interface_macs.map(|(old, mac)| InterfaceSpec { name: old.name.clone(), mac: mac.clone() }).collect();
    let (probe_script, passphrases) =
        (probe::script(&boot_checks.checks, network), passphrases(context.operator, original));
    let spec =
        RebuildSpec { hardware, disks, interfaces: interface_specs, probe_script, passphrases, vm_options };
    let (rebuilder, (mut jobs, outcome)) =
        match guest_rebuild::provide_rescue_system(context, original, vm_dir)? {
            Ok(origin) => (origin, guest_rebuild::rebuild(context, original, &spec, vm_dir)?),
            Err(why) => {
                context.monitor.event(MonitorEvent::Warning(&format!(
                "programs from the backup of {} run as root on this machine, because that host has not run \
                 `lifeboat kit create --bootable`; {why}",
                original.name
            )));
                ("the drilling machine itself", host_rebuild::rebuild(context, original, &spec, vm_dir)?)
            }
        };
    // The guest may have restored a snapshot that was created after the drill began.
    let host_job_index = jobs
        .iter()
        .position(|job| job.uses_snapshot(original.snapshot.id) || job.name == name_of(original.snapshot));
    let Some(host_job) = jobs.get_mut(host_job_index.unwrap_or(0)) else { return Ok(jobs) };
    match outcome {
        RebuildOutcome::Failed(why) => host_job.report(RecoveryVerdict::Damage, BOOT, "rebuild", why),
        RebuildOutcome::Waiting(why) => host_job.report(RecoveryVerdict::Partial, BOOT, "rebuild", why),
        RebuildOutcome::Built => {
            context.monitor.event(MonitorEvent::Stage("booting"));
            context.operator.note(&format!(
                "booting {}; console output is in {}",
                original.name,
                vm_dir.join(qemu::CONSOLE_FILE).display()
            ));
            let passphrases: Vec<&SecretText> = spec.passphrases.iter().map(|(_, one)| one).collect();
            let has_probe = original.state.services.manager.as_deref() == Some("systemd");
            let mut observation = watch::boot(
                &spec.hardware,
                vm_dir,
                (has_probe, &passphrases),
                vm_options,
                context.interrupt,
            )?;
            observation.boot.rebuilt_by = Some(rebuilder.into());
            let probe_report = observation.probe_report.clone();
            record_boot(observation, host_job);
            probe::evaluate_report(probe_report.as_ref(), &original.state, boot_checks, host_job);
        }
    }
    Ok(jobs)
}

/// Defines an image in `vm_dir` for each disk of `original`, and a VM with similar hardware.
fn define_hardware(
    original: &OriginalHost<'_>,
    vm_options: &VmOptions,
    vm_dir: &str,
) -> Result<(Vec<DiskSpec>, VmHardware), RescueError> {
    let state = &original.state;
    if !["x86_64", ""].contains(&state.host.architecture.as_str()) {
        let (name, architecture) = (original.name, &state.host.architecture);
        return Err(RescueError::Infeasible(format!(
            "{name} is {architecture}, and only x86_64 can be booted"
        )));
    }
    let (mut files, mut disks) = (Vec::new(), Vec::new());
    for (device, disk) in mapping::system_disks(state) {
        let image = format!("{vm_dir}/disk{}.img", disks.len());
        disks.push((image.clone().into(), DiskBus::Virtio));
        let from = DiskName::Device(identity_of(device, disk));
        files.push(DiskSpec { from, to: DiskName::Image(image), size: Some(device.size_bytes), wipe: false });
    }
    let is_uefi = match state.boot.firmware {
        Firmware::Unknown => {
            state.boot.loaders.first().is_some_and(|loader| loader.platform.ends_with("efi"))
        }
        firmware => firmware == Firmware::Uefi,
    };
    let memory_bytes =
        vm_options.memory_bytes.unwrap_or_else(|| qemu::memory_for(state.host.hardware.memory_bytes));
    let mac_addresses = (0..interfaces::used_interfaces(&state.network).len())
        .map(|number| format!("52:54:00:1b:00:{number:02x}"))
        .collect();
    Ok((files, VmHardware { disks, mac_addresses, is_uefi, memory_bytes, is_rescue: false }))
}

/// Records the externally observed result of the boot.
fn record_boot(observation: BootObservation, recovery: &mut JobRecovery) {
    recovery.register_check(BOOT);
    if let Some(why) = observation.failure {
        recovery.report(RecoveryVerdict::Damage, BOOT, "the machine failed to boot", why);
    }
    recovery.not_compared.push("anything that needs a network: the virtual machine had none".into());
    recovery.machine_seconds += observation.boot.seconds;
    recovery.rto_seconds += observation.boot.seconds;
    recovery.boot = Some(observation.boot);
}

/// Whether the result has a finding that only another boot drill can clear.
pub fn has_failed_to_boot(recovery: &JobRecovery) -> bool {
    let mut checks = recovery.findings.iter().map(|finding| finding.check.as_str());
    checks.any(|check| check == BOOT || recovery.boot.is_some() && probe::is_probe_check(check))
}
