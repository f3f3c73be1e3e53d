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

use crate::kit::connection::SSH_KEYS_FILE;
use crate::kit::sealing::SECRETS_FILE;
use crate::kit::{CREDENTIALS_FILE, KIT_DIR, KitArchive, KitManifest, MANIFEST_FILE, REMOTES_FILE, SITE_DIR};

const GUIDE_SCRIPT_PARTS: [&str; 4] = [
    ". /site\n",
    include_str!("bootable/network.sh"),
    include_str!("bootable/store.sh"),
    include_str!("bootable/guide.sh"),
];
/// The programs that only some layouts need.
const OPTIONAL_TOOLS: [&str; 7] =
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
    /// Why the image is out of date, if it is. `kit_created` is the time of the newest kit.
    pub(crate) fn outdated_reason(
        &self,
        kit_created: Option<Timestamp>,
        interrupt: &Interrupt,
    ) -> Option<&'static str> {
        let has_address_changed = || {
            let current_addresses = fixed_addresses(interrupt);
            !current_addresses.is_empty()
                && self.address.as_ref().is_none_or(|then| !current_addresses.contains(then))
        };
        if kit_created != Some(self.made) {
            Some("the bootable image is older than the kit")
        } else if self.releases != version_summary() {
            Some("the bootable image is from an earlier release of the system, its kernel or Lifeboat")
        } else if !needed_tools(interrupt).is_subset(&self.tools) {
            Some("the bootable image lacks a program that this machine's disks now need")
        } else {
            has_address_changed().then_some("the bootable image does not have this machine's network address")
        }
    }
}

/// The OS, kernel and Lifeboat versions. OS and kernel patch levels are ignored, because the image can still rebuild
/// the machine.
fn version_summary() -> String {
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
    tools.retain(|tool| OPTIONAL_TOOLS.contains(&tool.as_str()));
    tools
}

fn to_failure(error: BootImageError) -> Failure {
    Failure::from_error(error.kind(), &error)
}

/// An image that is about to be written.
pub(crate) struct KitImage {
    pub path: PathBuf,
    builder: RescueSystemBuilder,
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
        Ok(Self { path, builder: RescueSystemBuilder::find(&programs).map_err(to_failure)? })
    }

    pub(crate) fn write(
        &self,
        kit: &KitArchive,
        rclone: Option<&Path>,
        context: &Context,
    ) -> Result<BootImageRecord, Failure> {
        // The image needs a few hundred megabytes, and /tmp may be in memory.
        let scratch_path = context
            .environment
            .path("TMPDIR")
            .is_none()
            .then(|| format!("/var/tmp/lifeboat-medium-{}", std::process::id()).into());
        let (scratch, interrupt) =
            (ScratchDir::create(scratch_path, "medium", context)?, context.interrupt()?);
        context.output.note(&format!(
            "building a rescue system with the kernel {}",
            escape::text(&self.builder.kernel_release)
        ));
        self.builder.build(&scratch.path, rclone, interrupt).map_err(to_failure)?;
        let image_path = scratch.path.join("image");
        for limitation in
            boot_image::write_image(&scratch.path, &overlay(kit, interrupt), &image_path, interrupt)
                .map_err(to_failure)?
        {
            context.output.warning(&limitation);
        }
        create_private_dir(RESCUE_SYSTEM_DIR.as_ref())?;
        let boot_files =
            [KERNEL, INITRD].map(|name| (scratch.path.join(name), Path::new(RESCUE_SYSTEM_DIR).join(name)));
        for (from, to) in [(image_path, self.path.clone())].into_iter().chain(boot_files) {
            atomic_write_with(&to, |file| std::io::copy(&mut File::open(from)?, file).map(drop))?;
        }
        let tools = OPTIONAL_TOOLS
            .into_iter()
            .filter(|tool| find_program(tool).is_some())
            .map(str::to_owned)
            .collect();
        Ok(BootImageRecord {
            made: kit.manifest.made,
            tools,
            releases: version_summary(),
            address: fixed_addresses(interrupt).into_iter().next(),
        })
    }
}

fn overlay(kit: &KitArchive, interrupt: &Interrupt) -> InitrdOverlay {
    let mut overlay = InitrdOverlay::default();
    overlay.add_file("task", include_str!("bootable/task.sh"));
    overlay.add_file("guide", GUIDE_SCRIPT_PARTS.concat());
    overlay.add_file("site", site_script(&kit.manifest, interrupt));
    overlay.directory(&format!("root/{KIT_DIR}"));
    if kit.has_site {
        overlay.directory(&format!("root/{KIT_DIR}/{SITE_DIR}"));
    }
    let manifest = serde_json::to_vec(&kit.manifest).ok();
    for (name, contents) in [
        (MANIFEST_FILE, &manifest),
        (CREDENTIALS_FILE, &kit.credentials),
        (SSH_KEYS_FILE, &kit.ssh_keys),
        (REMOTES_FILE, &kit.rclone_remotes),
        (SECRETS_FILE, &kit.secrets),
    ] {
        contents.iter().for_each(|contents| overlay.add_file(&format!("root/{KIT_DIR}/{name}"), contents));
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
    let path_below = |top: &Path| {
        quoted(&top.join(directory.strip_prefix(&mount.mount_point).unwrap_or(&directory)).to_string_lossy())
    };
    match mount.fs_type.as_str() {
        "nfs" | "nfs4" => format!("on_share nfs {} {}", quoted(&mount.source), path_below(&mount.root)),
        "cifs" | "smb3" => format!("on_share cifs {} {}", quoted(&mount.source), path_below("/".as_ref())),
        _ => format!("on_disk {} {}", quoted(&mount.source), path_below(&mount.root)),
    }
}
