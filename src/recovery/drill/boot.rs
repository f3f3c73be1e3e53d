//! A drill that boots: in QEMU, a rescue system rebuilds the host on empty disks, and the result is started.
//!
//! The VM's network interfaces are not connected, and it has no disk but its images, so it can reach neither a store
//! nor a person. `probe` adds a unit to it that reports from inside. Saved disks are started as they are (`saved`).

mod channel;
mod inside;
mod outside;
mod probe;
pub mod qemu;
pub mod saved;
mod watch;

use std::path::Path;
use std::time::Duration;

use engine::base::hex;
use engine::base::monitor::Event;
use engine::base::secret::SecretText;
use engine::base::time::Timestamp;
use engine::crypto::derive::random_bytes;
use engine::sys::file::create_private_dir;
use machine::capture::contribute::BootWishes;
use machine::model::boot::Firmware;
use machine::model::storage::DeviceKind;
use machine::model::storage::content::Content;
use machine::rebuild::bare_metal::identity_of;
use machine::rebuild::cards;

use crate::drill::boot::qemu::{Bus, Hardware};
use crate::drill::boot::watch::Seen;
use crate::drill::error::DrillError;
use crate::plan::apply::context::Operator;
use crate::plan::file::model::{DiskFile, DiskName, InterfaceFile};
use crate::rescue::context::{Context, root_of};
use crate::rescue::disks::run::End;
use crate::rescue::disks::{BOOT, Original, mapping};
use crate::rescue::error::RescueError;
use crate::rescue::record::{Rehearsal, Verdict};
use crate::rescue::whole::name_of;

/// The user's options for the virtual machine.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    pub memory_bytes: Option<u64>,
    /// How long the machine may take to come up.
    pub time: Option<Duration>,
    /// If set, the drill uses the snapshots stored by this time instead of the newest.
    pub before: Option<Timestamp>,
}

/// How the host is to be rebuilt.
struct Orders<'a> {
    hardware: Hardware,
    disks: Vec<DiskFile>,
    cards: Vec<InterfaceFile>,
    /// The script that installs the probe.
    probe: String,
    passphrases: Vec<(String, SecretText)>,
    limits: &'a Limits,
}

/// The result of each job, and the overall outcome.
type Rebuilt = (Vec<Rehearsal>, End);

/// A newly created LUKS container can use any passphrase, so the user is asked only for those whose header was saved.
fn passphrases(user: &dyn Operator, original: &Original<'_>) -> Vec<(String, SecretText)> {
    let (storage, mut passphrases) = (&original.state.storage, Vec::new());
    let invented = hex::encode(&random_bytes::<8>());
    for device in &storage.devices {
        let DeviceKind::Opened(opened) = &device.kind else { continue };
        let below = device.parents.first().and_then(|key| storage.device(key)?.content.as_ref());
        let name = format!("luks-{}", opened.name);
        let passphrase = match below {
            Some(Content::Luks(luks)) if luks.header_file.is_some() => user.secret(&name),
            _ => Some(SecretText::new(invented.clone())),
        };
        passphrases.extend(passphrase.map(|passphrase| (name, passphrase)));
    }
    passphrases
}

/// Rebuilds `original` in the new directory `place`, and starts it. Returns the result of each of its jobs.
pub fn rehearse(
    context: &Context<'_>,
    original: &Original<'_>,
    (wishes, limits): (&BootWishes, &Limits),
    place: &Path,
) -> Result<Vec<Rehearsal>, DrillError> {
    create_private_dir(place)?;
    let (disks, hardware) = hardware(original, limits, &root_of(place)?)?;
    let programs = hardware.uninstalled();
    if !programs.is_empty() {
        return Err(RescueError::Uninstalled { programs }.into());
    }
    let network = &original.state.network;
    let cards = cards::used(network).into_iter().zip(&hardware.cards);
    let cards = cards.map(|(old, mac)| InterfaceFile { name: old.name.clone(), mac: mac.clone() }).collect();
    let (probe, passphrases) =
        (probe::script(&wishes.checks, network), passphrases(context.operator, original));
    let orders = Orders { hardware, disks, cards, probe, passphrases, limits };
    let (rebuilder, (mut jobs, end)) = match inside::fetch(context, original, place)? {
        Ok(whose) => (whose, inside::rebuild(context, original, &orders, place)?),
        Err(why) => {
            context.monitor.event(Event::Warning(&format!(
                "{}'s own programs run as root here, because it has not run `lifeboat kit create --bootable`; {why}",
                original.name
            )));
            ("the drilling machine itself", outside::rebuild(context, original, &orders, place)?)
        }
    };
    // The guest may have taken a snapshot that was made meanwhile.
    let own =
        jobs.iter().position(|job| job.uses(original.snapshot.id) || job.name == name_of(original.snapshot));
    let Some(own) = jobs.get_mut(own.unwrap_or(0)) else { return Ok(jobs) };
    match end {
        End::Failed(why) => own.find(Verdict::Damage, BOOT, "rebuild", why),
        End::Waiting(why) => own.find(Verdict::Partial, BOOT, "rebuild", why),
        End::Built => {
            context.monitor.event(Event::Stage("booting"));
            context.operator.note(&format!(
                "starting {}; its console is {}",
                original.name,
                place.join(qemu::CONSOLE).display()
            ));
            let passphrases: Vec<&SecretText> = orders.passphrases.iter().map(|(_, one)| one).collect();
            let has_probe = original.state.services.manager.as_deref() == Some("systemd");
            let mut seen =
                watch::boot(&orders.hardware, place, (has_probe, &passphrases), limits, context.interrupt)?;
            seen.boot.rebuilt_by = Some(rebuilder.into());
            let told = seen.told.clone();
            note(seen, own);
            probe::judge(told.as_ref(), &original.state, wishes, own);
        }
    }
    Ok(jobs)
}

/// Defines an image in `place` for each disk of `original`, and a VM with similar hardware.
fn hardware(
    original: &Original<'_>,
    limits: &Limits,
    place: &str,
) -> Result<(Vec<DiskFile>, Hardware), RescueError> {
    let state = &original.state;
    if !["x86_64", ""].contains(&state.host.architecture.as_str()) {
        let (name, architecture) = (original.name, &state.host.architecture);
        return Err(RescueError::Unfit(format!("{name} is {architecture}, and only x86_64 can be booted")));
    }
    let (mut files, mut disks) = (Vec::new(), Vec::new());
    for (device, disk) in mapping::own(state) {
        let image = format!("{place}/disk{}.img", disks.len());
        disks.push((image.clone().into(), Bus::Virtio));
        let from = DiskName::Device(identity_of(device, disk));
        files.push(DiskFile { from, to: DiskName::Image(image), size: Some(device.size_bytes), wipe: false });
    }
    let is_uefi = match state.boot.firmware {
        Firmware::Unknown => {
            state.boot.loaders.first().is_some_and(|loader| loader.platform.ends_with("efi"))
        }
        firmware => firmware == Firmware::Uefi,
    };
    let memory_bytes =
        limits.memory_bytes.unwrap_or_else(|| qemu::memory_for(state.host.hardware.memory_bytes));
    let cards =
        (0..cards::used(&state.network).len()).map(|number| format!("52:54:00:1b:00:{number:02x}")).collect();
    Ok((files, Hardware { disks, cards, is_uefi, memory_bytes, is_rescue: false }))
}

/// Records the externally observed result of the boot.
fn note(seen: Seen, rehearsal: &mut Rehearsal) {
    rehearsal.check(BOOT);
    if let Some(why) = seen.failure {
        rehearsal.find(Verdict::Damage, BOOT, "the machine has not come up", why);
    }
    rehearsal.not_compared.push("whatever needs a network: the machine was connected to none".into());
    rehearsal.machine_seconds += seen.boot.seconds;
    rehearsal.rto_seconds += seen.boot.seconds;
    rehearsal.boot = Some(seen.boot);
}

/// Whether the result has a finding that only another boot drill can clear.
pub fn has_failed_to_boot(rehearsal: &Rehearsal) -> bool {
    let mut checks = rehearsal.findings.iter().map(|finding| finding.check.as_str());
    checks.any(|check| check == BOOT || rehearsal.boot.is_some() && probe::is_its_check(check))
}
