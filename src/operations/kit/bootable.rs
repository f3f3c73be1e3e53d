//! A bootable kit: this machine's boot image, with the kit and an interactive guide to the rebuild.
//!
//! USB drives get left in servers and drawers, so the image has no unencrypted secret. It also omits the configuration,
//! which is in the repository.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};

use context::Context;
use context::exit::Failure;
use context::scratch::ScratchDir;
use engine::base::monitor::Interrupt;
use engine::base::time::Timestamp;
use engine::store::directory_of;
use engine::sys::file::{atomic_write_with, create_private_dir};
use engine::sys::mounts::MountTable;
use engine::sys::quote::for_script as quoted;
use engine::text::escape;
use machine::capture::{network_summary, storage_summary};
use machine::model::storage::content::DeviceContent;
use machine::parse::names::parse_os_release;
use machine::programs::find_program;
use recovery::boot_image::overlay::InitrdOverlay;
use recovery::boot_image::{self, BootImageError, INITRD, KERNEL, RESCUE_SYSTEM_DIR, RescueSystemBuilder};
use serde::{Deserialize, Serialize};

use crate::kit::connection::SSH_KEYS;
use crate::kit::{CREDENTIALS, FOLDER, KitArchive, KitManifest, MANIFEST, SITE};

const GUIDE: [&str; 4] = [
    ". /site\n",
    include_str!("bootable/network.sh"),
    include_str!("bootable/store.sh"),
    include_str!("bootable/guide.sh"),
];
/// The programs that only some layouts need.
const TOOLS: [&str; 7] =
    ["cryptsetup", "lvcreate", "mdadm", "mkfs.btrfs", "mkfs.ext4", "mkfs.vfat", "mkfs.xfs"];

/// What an image was made from.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct BootImageRecord {
    /// The time of the kit in it.
    made: Timestamp,
    tools: BTreeSet<String>,
    releases: String,
    address: Option<String>,
}

impl BootImageRecord {
    /// Why the image is out of date, if it is. `made` is the time of the newest kit.
    pub(crate) fn outdated_reason(
        &self,
        made: Option<Timestamp>,
        interrupt: &Interrupt,
    ) -> Option<&'static str> {
        let has_moved = || {
            let now = fixed_addresses(interrupt);
            !now.is_empty() && self.address.as_ref().is_none_or(|then| !now.contains(then))
        };
        if made != Some(self.made) {
            Some("the bootable image is older than the kit")
        } else if self.releases != releases() {
            Some("the bootable image is from an earlier release of the system, its kernel or Lifeboat")
        } else if !needed_tools(interrupt).is_subset(&self.tools) {
            Some("the bootable image lacks a program that this machine's disks now need")
        } else {
            has_moved().then_some("the bootable image does not have this machine's network address")
        }
    }
}

/// The OS, kernel and Lifeboat versions. OS and kernel patch levels are ignored, because the image can still rebuild
/// the machine.
fn releases() -> String {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let kernel = Vec::from_iter(read("/proc/sys/kernel/osrelease").split('.').take(2)).join(".");
    let system = parse_os_release(&read("/etc/os-release"));
    format!(
        "{} {}, {kernel}, {}",
        system.id,
        system.version.unwrap_or_default().split('.').next().unwrap_or_default(),
        env!("CARGO_PKG_VERSION")
    )
}

fn fixed_addresses(interrupt: &Interrupt) -> Vec<String> {
    let network = network_summary(interrupt);
    network
        .uplink()
        .iter()
        .flat_map(|one| &one.addresses)
        .filter(|one| one.is_static())
        .map(|one| one.with_prefix())
        .collect()
}

/// The programs needed to create the file systems in fstab and the devices below them.
fn needed_tools(interrupt: &Interrupt) -> BTreeSet<String> {
    let storage = storage_summary(interrupt);
    let root = storage.mounts.iter().filter(|mount| mount.target == "/").map(|mount| &mount.device);
    let mut keys: BTreeSet<&String> =
        storage.fstab.iter().map(|entry| &entry.device).chain(root).flatten().collect();
    let mut tools = BTreeSet::new();
    for device in storage.devices.iter().rev() {
        if keys.contains(&device.key) {
            keys.extend(&device.parents);
            tools.insert(match &device.content {
                Some(DeviceContent::FileSystem(fs)) => format!("mkfs.{}", fs.fs_type),
                Some(DeviceContent::Luks(_)) => "cryptsetup".into(),
                Some(DeviceContent::PhysicalVolume(_)) => "lvcreate".into(),
                Some(DeviceContent::RaidMember { .. }) => "mdadm".into(),
                _ => continue,
            });
        }
    }
    tools.retain(|tool| TOOLS.contains(&tool.as_str()));
    tools
}

fn failure(error: BootImageError) -> Failure {
    Failure::of(error.kind(), &error)
}

/// An image that is about to be written.
pub(crate) struct KitImage {
    pub path: PathBuf,
    maker: RescueSystemBuilder,
}

impl KitImage {
    /// Checks the preconditions, before a key slot is created for the kit.
    pub(crate) fn prepare(archive: &Path, context: &Context) -> Result<Self, Failure> {
        let path = archive.with_extension("iso");
        if path.exists() && !boot_image::is_image(&path) {
            return Err(Failure::usage(format!(
                "{} exists, and is not a kit's boot image",
                escape::path(&path)
            ))
            .hint("move it away, or give the kit another name; nothing was changed"));
        }
        let mut programs = Vec::from_iter(needed_tools(context.interrupt()?));
        programs.push("xorriso".into());
        programs.extend(Path::new("/sys/firmware/efi").exists().then(|| "mformat".into()));
        Ok(Self { path, maker: RescueSystemBuilder::find(&programs).map_err(failure)? })
    }

    pub(crate) fn write(&self, kit: &KitArchive, context: &Context) -> Result<BootImageRecord, Failure> {
        // The image needs a few hundred megabytes, and /tmp may be in memory.
        let place = context
            .environment
            .path("TMPDIR")
            .is_none()
            .then(|| format!("/var/tmp/lifeboat-medium-{}", std::process::id()).into());
        let (scratch, interrupt) = (ScratchDir::create(place, "medium", context)?, context.interrupt()?);
        context
            .output
            .note(&format!("building a rescue system with the kernel {}", escape::text(&self.maker.release)));
        self.maker.build(&scratch.path, interrupt).map_err(failure)?;
        let made = scratch.path.join("image");
        for limit in boot_image::write_image(&scratch.path, &overlay(kit, interrupt), &made, interrupt)
            .map_err(failure)?
        {
            context.output.warning(&limit);
        }
        create_private_dir(RESCUE_SYSTEM_DIR.as_ref())?;
        let kept =
            [KERNEL, INITRD].map(|name| (scratch.path.join(name), Path::new(RESCUE_SYSTEM_DIR).join(name)));
        for (from, to) in [(made, self.path.clone())].into_iter().chain(kept) {
            atomic_write_with(&to, |file| std::io::copy(&mut File::open(from)?, file).map(drop))?;
        }
        let tools =
            TOOLS.into_iter().filter(|tool| find_program(tool).is_some()).map(str::to_owned).collect();
        Ok(BootImageRecord {
            made: kit.manifest.made,
            tools,
            releases: releases(),
            address: fixed_addresses(interrupt).into_iter().next(),
        })
    }
}

fn overlay(kit: &KitArchive, interrupt: &Interrupt) -> InitrdOverlay {
    let mut overlay = InitrdOverlay::default();
    overlay.file("task", include_str!("bootable/task.sh"));
    overlay.file("guide", GUIDE.concat());
    overlay.file("site", site_script(&kit.manifest, interrupt));
    overlay.directory(&format!("root/{FOLDER}"));
    if kit.has_site {
        overlay.directory(&format!("root/{FOLDER}/{SITE}"));
    }
    let manifest = serde_json::to_vec(&kit.manifest).ok();
    for (name, contents) in
        [(MANIFEST, &manifest), (CREDENTIALS, &kit.credentials), (SSH_KEYS, &kit.ssh_keys)]
    {
        contents.iter().for_each(|contents| overlay.file(&format!("root/{FOLDER}/{name}"), contents));
    }
    overlay
}

/// Shell definitions for the boot scripts: this machine's network settings, and how to reach each store.
fn site_script(manifest: &KitManifest, interrupt: &Interrupt) -> String {
    let network = network_summary(interrupt);
    let layers = network.uplink().map(|uplink| network.stack_of(uplink)).unwrap_or_default();
    let setting = |kind: &str, name: &str| {
        layers.iter().find(|one| one.kind.as_deref() == Some(kind))?.settings.get(name).cloned()
    };
    let gateways = network.uplink().into_iter().flat_map(|uplink| network.gateways(uplink)).cloned();
    let is_leased = network
        .uplink()
        .iter()
        .flat_map(|one| &one.addresses)
        .any(|one| one.family == "inet" && one.is_dynamic);
    let variables = [
        ("host", manifest.host.clone()),
        ("made", manifest.made.seconds.to_string()),
        ("addresses", if is_leased { String::new() } else { fixed_addresses(interrupt).join(" ") }),
        ("gateways", Vec::from_iter(gateways).join(" ")),
        ("vlan", setting("vlan", "id").unwrap_or_default()),
        ("bond", setting("bond", "mode").unwrap_or_default()),
    ];
    let calls = Vec::from_iter(manifest.urls.iter().map(|url| locate_call(url))).join(" || ");
    variables.map(|(name, value)| format!("{name}={}\n", quoted(&value))).concat()
        + &format!("find_repository() {{ {calls}; }}\n")
}

/// The call to the function in store.sh that locates the store at `url`.
fn locate_call(url: &str) -> String {
    let Some(directory) = directory_of(url) else { return format!("at_address {}", quoted(url)) };
    let (directory, mounts) =
        (directory.canonicalize().unwrap_or(directory), MountTable::read().unwrap_or_default());
    let Some(mount) = mounts.containing(&directory) else { return format!("on_disk '' {}", quoted(url)) };
    let below = |top: &Path| {
        quoted(&top.join(directory.strip_prefix(&mount.point).unwrap_or(&directory)).to_string_lossy())
    };
    match mount.kind.as_str() {
        "nfs" | "nfs4" => format!("on_share nfs {} {}", quoted(&mount.source), below(&mount.root)),
        "cifs" | "smb3" => format!("on_share cifs {} {}", quoted(&mount.source), below("/".as_ref())),
        _ => format!("on_disk {} {}", quoted(&mount.source), below(&mount.root)),
    }
}
