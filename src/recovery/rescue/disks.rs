//! Rebuilds a lost host on new disks, with all its jobs, for `rescue --to-disk` and for drills that boot.
//!
//! The file systems are mounted only while the plan runs, and its last steps change some files. So each file is read
//! back by the step that restores it. An interrupted rebuild continues its plan, whose journal knows the disks.

pub mod mapping;
pub mod run;

use std::collections::BTreeSet;
use std::path::Path;

use database::sqlite::torn_files;
use engine::repo::layout::host_for_key;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::KIND_SYSTEM;
use engine::restore::options::literal_pattern;
use engine::sys::process;
use machine::coverage::Fate;
use machine::model::SystemState;
use machine::model::storage::content::Content;
use machine::model::storage::{Device, DeviceKind, Disk};
use machine::rebuild::bare_metal::{NEVER_RESTORED, captured_disk, identity_of};
use machine::rebuild::mounts::binds;

use crate::plan::artefact::Plan;
use crate::plan::build::filling::scope_of;
use crate::plan::build::machine_plan::state_of;
use crate::plan::disks;
use crate::plan::file::model::{
    Component, DiskFile, DiskName, InterfaceFile, OnFailure, PlanFile, TargetKind, Words,
};
use crate::plan::forecast::Lost;
use crate::plan::init::databases::{is_loaded_in_rebuild, torn_in_rebuild};
use crate::rescue::context::{Context, root_of};
use crate::rescue::error::RescueError;
use crate::rescue::host::{Host, suffix};
use crate::rescue::jobs::Job;
use crate::rescue::judge::age;
use crate::rescue::older;
use crate::rescue::record::{Rehearsal, Verdict};
use crate::rescue::whole::{Components, has_data};

/// The name of the check that the machine can start, and of the component that prepares it for that.
pub const BOOT: &str = "boot";
/// The name of the check that the new machine has what the old one used.
pub const HARDWARE: &str = "hardware";

/// A host that has a full system backup.
pub struct Original<'a> {
    pub name: &'a str,
    pub jobs: &'a [Job<'a>],
    /// The newest snapshot with `/` and the system's state.
    pub snapshot: &'a Snapshot,
    pub state: SystemState,
    /// The disks that carry a file system which that snapshot has not excluded.
    needed: BTreeSet<String>,
}

/// Whether a machine can be rebuilt from `snapshot`.
pub fn has_machine(snapshot: &Snapshot) -> bool {
    snapshot.source_paths().iter().any(|source| source == Path::new("/"))
        && snapshot.attachments.iter().any(|one| one.kind == KIND_SYSTEM && one.fault.is_none())
}

impl<'a> Original<'a> {
    pub fn find(context: &Context<'_>, name: &'a str, jobs: &'a [Job<'a>]) -> Result<Self, RescueError> {
        let parts = jobs.iter().flat_map(|job| &job.parts);
        let snapshot = parts.filter(|part| has_machine(part)).max_by_key(|part| part.time);
        let state = snapshot.map(|snapshot| state_of(context.indexed, context.interrupt, snapshot));
        let Some((snapshot, state)) = snapshot.zip(state.transpose()?.flatten()) else {
            return Err(RescueError::Unfit(format!(
                "{name} cannot be rebuilt on a disk: no job of it saves / with the system's state; install a \
                 system, and use `lifeboat rescue --target /` there"
            )));
        };
        let (storage, mut needed) = (&state.storage, BTreeSet::new());
        let fates = scope_of(context.indexed, snapshot)?.fates(storage);
        for mount in storage.mounts.iter().filter(|mount| fates.get(&mount.target) != Some(&Fate::Excluded)) {
            needed.extend(mount.device.iter().flat_map(|key| storage.disks_below(key)));
        }
        Ok(Self { name, jobs, snapshot, state, needed })
    }

    /// The initial recovery state of the host, before `plan` has run.
    pub fn host(&self, context: &Context<'_>, target: &str, plan: Option<Plan>) -> Host {
        let begun = |job: &Job<'_>| {
            let rehearsal = job.begun();
            Rehearsal {
                target: target.to_owned(),
                rpo_seconds: age(&rehearsal, context.clock.now()),
                ..rehearsal
            }
        };
        Host { plan, ..Host::without_plan(self.name, self.jobs.iter().map(begun).collect()) }
    }

    /// The result of the job that contains the system backup.
    pub fn own<'h>(&self, jobs: &'h mut [Rehearsal]) -> Option<&'h mut Rehearsal> {
        jobs.iter_mut().find(|job| job.uses(self.snapshot.id))
    }

    /// Plans the rebuild on `disks`, which are mounted at `root` for it. The script `last` runs in the new system.
    pub fn prepare(
        &self,
        context: &Context<'_>,
        (disks, cards, root): (&[DiskFile], &[InterfaceFile], &Path),
        last: Option<&str>,
    ) -> Result<Host, RescueError> {
        self.admit(disks)?;
        let target = disks.iter().map(|disk| disk.to.written()).collect::<Vec<_>>().join(", ");
        let mut file =
            PlanFile::new(format!("rescue-{}", host_for_key(self.name)), TargetKind::BareMetal, None);
        (file.target.root, file.target.room, file.disk) =
            (Some(root_of(root)?), Some("fit".into()), disks.into());
        file.interface = cards.into();
        if let Some(script) = last {
            let run = Some(Words(["sh", "-c", "eval \"$SCRIPT\""].map(str::to_owned).into()));
            let environment = [("SCRIPT".into(), script.into())].into();
            file.component.insert(
                "probe".into(),
                Component {
                    run,
                    environment,
                    inside: true,
                    repeat: true,
                    ..Component::new("command", [BOOT])
                },
            );
        }
        let mut host = self.host(context, &target, None);
        host.plan = context.plan_possible(self.compose(file.clone(), &[], &[]), &mut host.jobs)?;
        let lost = host.plan.iter().flat_map(|plan| plan.forecast.lost.clone()).collect::<Vec<Lost>>();
        if !lost.is_empty() {
            host = self.host(context, &target, None);
            let older = older::parts(context, self.jobs, &lost, &mut host.jobs)?;
            host.plan = context.plan_possible(self.compose(file, &older, &lost), &mut host.jobs)?;
        }
        if let Some(plan) = &host.plan {
            let programs = plan.forecast.uninstalled.clone();
            if !programs.is_empty() {
                return Err(RescueError::Uninstalled { programs });
            }
            let holds = context.safeguards.protected.in_use();
            for disk in &plan.content.target.disks {
                disks::examine(&plan.content, disk, &holds, None, false)?;
            }
        }
        Ok(host)
    }

    /// Refuses what would fail, or harm this machine, only after the disks were overwritten.
    fn admit(&self, disks: &[DiskFile]) -> Result<(), RescueError> {
        let was = self.state.host.architecture.as_str();
        let is_foreign = match was {
            "x86_64" => !cfg!(target_arch = "x86_64"),
            "aarch64" => !cfg!(target_arch = "aarch64"),
            _ => false,
        };
        let why = match self.twins(disks).as_slice() {
            _ if !process::is_root() => "that needs root".to_owned(),
            _ if is_foreign => format!("its programs need a rescue system for {was}"),
            [] => return Ok(()),
            twins => format!(
                "{} cannot exist twice, and this machine has that too; use another machine, or stop it (umount, vgchange -an, \
                 cryptsetup close, mdadm --stop)",
                twins.join(" and ")
            ),
        };
        Err(RescueError::Unfit(format!("{} cannot be rebuilt here: {why}", self.name)))
    }

    /// Active devices whose name or UUID would collide with those of the rebuilt machine, as when running on the
    /// original host.
    fn twins(&self, disks: &[DiskFile]) -> Vec<String> {
        let (storage, mut twins) = (&self.state.storage, Vec::new());
        let replaced = disks.iter().filter_map(|disk| match &disk.from {
            DiskName::Device(identity) => Some(&captured_disk(storage, identity).ok()?.key),
            DiskName::Image(_) => None,
        });
        let replaced: Vec<&String> = replaced.collect();
        let is_rebuilt =
            |device: &&Device| storage.disks_below(&device.key).iter().any(|disk| replaced.contains(&disk));
        for device in storage.devices.iter().filter(is_rebuilt) {
            let (what, sign) = match (&device.kind, &device.content) {
                (DeviceKind::Volume(volume), _) => {
                    (format!("the volume group {}", volume.group), format!("/dev/{}", volume.group))
                }
                (DeviceKind::Opened(opened), _) => {
                    (format!("the LUKS container {}", opened.name), device.name.clone())
                }
                (DeviceKind::Raid(_), _) => {
                    let node = Path::new(&device.name).canonicalize().unwrap_or_default();
                    let name = node.file_name().unwrap_or_default().to_string_lossy();
                    (format!("the array {}", device.name), format!("/sys/block/{name}/md/rd0"))
                }
                (_, Some(Content::FileSystem(fs))) if fs.fs_type == "btrfs" => {
                    let uuid = fs.uuid.as_deref().unwrap_or("-");
                    (format!("the btrfs file system {uuid}"), format!("/sys/fs/btrfs/{uuid}"))
                }
                _ => continue,
            };
            if Path::new(&sign).exists() && !twins.contains(&what) {
                twins.push(what);
            }
        }
        twins
    }

    /// Adds the disks, the files of one snapshot after the other, the databases and the boot loader to `file`. `lost`
    /// paths come from `older` snapshots.
    fn compose(&self, mut file: PlanFile, older: &[Snapshot], lost: &[Lost]) -> PlanFile {
        let mut parts: Vec<(bool, &Snapshot)> = older.iter().map(|part| (false, part)).collect();
        for job in self.jobs {
            parts.extend(
                job.parts.iter().filter(|part| has_data(part)).map(|part| (part.id == job.newest.id, part)),
            );
        }
        parts.sort_by_key(|(_, part)| part.time);
        file.snapshot = Some(self.snapshot.id.to_string());
        let torn: Vec<String> = parts.iter().flat_map(|(_, part)| torn_in_rebuild(part)).collect();
        let (mut before, mut loads) = ("file-systems".to_owned(), Vec::new());
        for (number, (is_newest, part)) in parts.into_iter().enumerate() {
            let Components { files, dumps } = Components::of(part, &suffix(number, part, is_newest));
            if let Some((name, mut files)) = files {
                let gaps = lost.iter().chain(self.jobs.iter().flat_map(|job| &job.gaps));
                let gaps = gaps.filter(|(id, _)| *id == part.id).map(|(_, path)| literal_pattern(path));
                let never = NEVER_RESTORED.iter().map(|pattern| (*pattern).to_owned());
                files.exclude = never
                    .chain(self.under_both_names([torn.clone(), torn_files(part)].concat()))
                    .chain(gaps)
                    .collect();
                (files.read_back, files.needs) = (true, vec![std::mem::replace(&mut before, name.clone())]);
                file.component.insert(name, files);
            }
            loads.extend(dumps.into_iter().filter(|(.., dump)| is_loaded_in_rebuild(dump)));
        }
        for (name, load, _) in loads {
            let (needs, method) = (vec![before.clone()], Some("replace".into()));
            file.component
                .insert(name, Component { needs, method, on_failure: Some(OnFailure::Continue), ..load });
        }
        for kind in ["disks", "file-systems", BOOT] {
            file.component.insert(kind.into(), Component::new(kind, None::<String>));
        }
        file
    }

    /// Adds to `patterns` those for the same files at the source of a bind mount, as for a database that was moved to another disk.
    fn under_both_names(&self, mut patterns: Vec<String>) -> Vec<String> {
        for bind in binds(&self.state.storage) {
            let [source, target] = [bind.source, bind.target].map(|path| literal_pattern(path) + "/");
            let below =
                patterns.iter().filter(|pattern| pattern.trim_start_matches('!').starts_with(&target));
            patterns.extend(Vec::from_iter(below.map(|pattern| pattern.replacen(&target, &source, 1))));
        }
        patterns
    }

    /// Reports what the rebuilt machine will lack even if its plan succeeds.
    fn note_limits(&self, plan: &Plan, jobs: &mut [Rehearsal]) {
        let Some(own) = self.own(jobs) else { return };
        own.not_compared.push("owners, modes and times: the contents of each file were read back".into());
        let (mut warnings, hardware) = (plan.forecast.warnings.clone(), &plan.forecast.hardware);
        warnings.retain(|warning| !hardware.lacks.contains(warning));
        hardware.lacks.iter().for_each(|lack| own.find(Verdict::Partial, HARDWARE, self.name, lack));
        if !self
            .state
            .boot
            .loaders
            .iter()
            .any(|loader| ["grub", "systemd-boot"].contains(&loader.name.as_str()))
        {
            warnings.retain(|warning| !warning.contains("boot loader"));
            own.find(
                Verdict::Partial,
                BOOT,
                "boot loader",
                "none was installed: install one before restarting",
            );
        }
        let is_left = |(device, disk): &(&Device, &Disk)| {
            let mut new = plan.content.target.disks.iter();
            self.needed.contains(&device.key)
                && !hardware.kept_disks.contains(&device.key)
                && !new.any(|new| new.takes_place_of.names(&identity_of(device, disk)))
        };
        if plan.forecast.missing > 0 {
            own.find(Verdict::Partial, "disks", self.name, std::mem::take(&mut warnings).join("; "));
        }
        for (old, _) in mapping::own(&self.state).into_iter().filter(is_left) {
            let why =
                "no disk replaces it, so its files are in the file system above, or its array lacks a member";
            own.find(Verdict::Partial, HARDWARE, &old.name, why);
        }
        own.not_compared.extend(warnings);
    }
}
