//! A drill that boots: the host is rebuilt into sparse images as `rescue --to-disk` would, and started in QEMU.
//!
//! The copy has no network card and no disk but its images, so it can reach neither a repository nor a person.
//! `probe` adds a unit to it that reports from inside. Saved disks are started as they are (`saved`).

mod probe;
mod qemu;
pub mod saved;
mod watch;

use std::path::Path;
use std::time::Duration;

use crate::base::error_kind::chain;
use crate::base::hex;
use crate::base::monitor::Event;
use crate::base::secret::SecretText;
use crate::crypto::derive::random_bytes;
use crate::drill::boot::qemu::{Bus, Hardware};
use crate::drill::boot::watch::Seen;
use crate::drill::error::DrillError;
use crate::plan::apply::context::Operator;
use crate::plan::apply::ending::Ending;
use crate::plan::artefact::Step;
use crate::plan::disks::Candidate;
use crate::plan::file::model::{DiskFile, DiskName};
use crate::rescue::context::{Context, root_of};
use crate::rescue::disks::run::{End, execute};
use crate::rescue::disks::{BOOT, Original, mapping};
use crate::rescue::error::RescueError;
use crate::rescue::record::{Rehearsal, Verdict};
use crate::sys::file::create_private_dir;
use crate::system::capture::contribute::BootWishes;
use crate::system::model::boot::Firmware;
use crate::system::model::storage::DeviceKind;
use crate::system::model::storage::content::Content;
use crate::system::rebuild::bare_metal::identity_of;

/// What the user has said about the virtual machine.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    pub memory_bytes: Option<u64>,
    /// How long the machine may take to come up.
    pub time: Option<Duration>,
}

/// Stands in for the user: the images are the drill's own, and a container that is made anew takes any passphrase.
struct Deputy<'a> {
    user: &'a dyn Operator,
    passphrases: Vec<(String, SecretText)>,
}

impl<'a> Deputy<'a> {
    /// Asks the user only for containers whose header was saved.
    fn new(user: &'a dyn Operator, original: &Original<'_>) -> Self {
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
        Self { user, passphrases }
    }
}

impl Operator for Deputy<'_> {
    fn begun(&self, step: &Step, attempt: u32) {
        self.user.begun(step, attempt);
    }

    fn ended(&self, step: &Step, ending: &Ending, seconds: f64) {
        self.user.ended(step, ending, seconds);
    }

    fn note(&self, text: &str) {
        self.user.note(text);
    }

    fn confirm(&self, disk: &Candidate) -> bool {
        disk.is_image
    }

    fn confirm_system(&self, _: &str, _: &[String]) -> bool {
        false
    }

    fn secret(&self, name: &str) -> Option<SecretText> {
        let (_, passphrase) = self.passphrases.iter().find(|(own, _)| own == name)?;
        Some(SecretText::new(passphrase.expose().to_owned()))
    }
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
    let deputy = Deputy::new(context.operator, original);
    let context = &Context { operator: &deputy, ..*context };
    let probe = [probe::component(&wishes.checks)];
    let mut host =
        original.prepare(context, (&disks, &place.join("root")), &probe, hardware.uninstalled())?;
    if let Some(space) = host.plan.iter().flat_map(|plan| &plan.forecast.space).find(|space| !space.fits) {
        return Err(DrillError::Room { name: original.name.to_owned(), space: space.clone() });
    }
    let end = match execute(context, original, &mut host, &[]) {
        Err(error) if !context.interrupt.is_set() => End::Waiting(chain(&error)),
        end => end?,
    };
    let Some(own) = original.own(&mut host.jobs) else { return Ok(host.jobs) };
    match end {
        End::Failed(why) => own.find(Verdict::Damage, BOOT, "rebuild", why),
        End::Waiting(why) => own.find(Verdict::Partial, BOOT, "rebuild", why),
        End::Built => {
            context.monitor.event(Event::Stage("booting"));
            let passphrases: Vec<&SecretText> = deputy.passphrases.iter().map(|(_, one)| one).collect();
            let has_probe = original.state.services.manager.as_deref() == Some("systemd");
            let seen = watch::boot(&hardware, place, (has_probe, &passphrases), limits, context.interrupt)?;
            let told = seen.told.clone();
            note(seen, own);
            probe::judge(told.as_ref(), &original.state, wishes, own);
        }
    }
    Ok(host.jobs)
}

/// An image in `place` for each disk of `original`, and a machine like it around them.
fn hardware(
    original: &Original<'_>,
    limits: &Limits,
    place: &str,
) -> Result<(Vec<DiskFile>, Hardware), RescueError> {
    let state = &original.state;
    if state.host.architecture != "x86_64" {
        let (name, architecture) = (original.name, &state.host.architecture);
        return Err(RescueError::Unfit(format!("{name} is {architecture}, and only x86_64 can be booted")));
    }
    let (mut files, mut disks) = (Vec::new(), Vec::new());
    for (device, disk) in mapping::own(state) {
        let image = format!("{place}/disk{}.img", disks.len());
        let bus = match device.name.trim_start_matches("/dev/") {
            name if name.starts_with("nvme") => Bus::Nvme,
            name if name.starts_with("sd") => Bus::Sata,
            _ => Bus::Virtio,
        };
        disks.push((image.clone().into(), bus));
        let from = DiskName::Device(identity_of(device, disk));
        files.push(DiskFile { from, to: DiskName::Image(image), size: None, wipe: false });
    }
    let is_uefi = match state.boot.firmware {
        Firmware::Unknown => {
            state.boot.loaders.first().is_some_and(|loader| loader.platform.ends_with("efi"))
        }
        firmware => firmware == Firmware::Uefi,
    };
    let memory_bytes =
        limits.memory_bytes.unwrap_or_else(|| qemu::memory_for(state.host.hardware.memory_bytes));
    Ok((files, Hardware { disks, is_uefi, memory_bytes }))
}

/// Adds what was seen from outside to `rehearsal`.
fn note(seen: Seen, rehearsal: &mut Rehearsal) {
    rehearsal.check(BOOT);
    if let Some(why) = seen.failure {
        rehearsal.find(Verdict::Damage, BOOT, "the machine has not come up", why);
    }
    rehearsal.not_compared.push("whatever needs a network: the machine was started without one".into());
    rehearsal.machine_seconds += seen.boot.seconds;
    rehearsal.rto_seconds += seen.boot.seconds;
    rehearsal.boot = Some(seen.boot);
}
