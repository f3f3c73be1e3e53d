//! Generates a commented, ready-to-use plan file for a snapshot.

pub mod databases;

use crate::plan::file::model::TargetKind;
use crate::plan::file::schema::SCHEMA;
use crate::repo::snapshot::Snapshot;
use crate::system::model::SystemState;
use crate::system::model::storage::{Device, DeviceKind, Disk};
use crate::system::rebuild::bare_metal::NEVER_RESTORED;

/// Files that belong to the running machine or its packages, and must not be overwritten.
pub const CONVERGE_KEEPS: &[&str] = &[
    "/.lifeboat",
    "/dev/*",
    "/proc/*",
    "/sys/*",
    "/run/*",
    "/tmp/*",
    "/boot",
    "/usr/*",
    "!/usr/local",
    "/bin",
    "/lib",
    "/lib32",
    "/lib64",
    "/libx32",
    "/sbin",
    "/var/lib/dpkg",
    "/var/lib/apt",
    "/var/lib/rpm",
    "/var/cache",
    "/etc/fstab",
    "/etc/crypttab",
    "/etc/passwd",
    "/etc/passwd-",
    "/etc/group",
    "/etc/group-",
    "/etc/shadow",
    "/etc/shadow-",
    "/etc/gshadow",
    "/etc/gshadow-",
    "/etc/machine-id",
    "/etc/hostname",
    "lost+found",
];

/// The snapshot and target for which a plan file is written.
pub struct Context<'a> {
    pub name: &'a str,
    /// The snapshot's name in the plan file.
    pub named: &'a str,
    pub snapshot: &'a Snapshot,
    pub kind: TargetKind,
    /// The captured state of the machine, if the snapshot has one.
    pub state: Option<&'a SystemState>,
}

pub fn write(context: &Context<'_>) -> String {
    [
        head(context),
        target(context),
        machine(context),
        files(context),
        databases::write(context),
        EXAMPLE.to_owned(),
    ]
    .concat()
}

const EXAMPLE: &str = r#"# [component.app]
# kind = "command"
# needs = ["files"]
# run = ["systemctl", "start", "app"]
# repeat = true        # it does no harm to run it twice
#
# [[component.app.verify]]
# kind = "http"
# url = "http://127.0.0.1:8080/health"
# within = "1m"
"#;

fn head(context: &Context<'_>) -> String {
    let Context { name, named, snapshot, .. } = context;
    format!(
        r#"# A restore plan, made from snapshot {id} of {host}.
# Every key is described in lifeboat-plan-file(5). Change what does not fit, then:
#   lifeboat plan build THIS-FILE      resolve it, and see how long it will take
#   lifeboat plan apply PLAN --dry-run see every command
#   lifeboat plan apply PLAN           do it

schema = {SCHEMA:?}
name = {name:?}
snapshot = {named:?}      # a prefix of an id pins one for good
# rto = "4h"         # how long the whole may take
# rpo = "1d"         # how old the snapshot may be
# parallel = 2       # steps at once
# protect = ["serial:S3Z9NX0M"]   # disks that are never written to

"#,
        id = snapshot.id.short(),
        host = snapshot.host,
    )
}

fn target(context: &Context<'_>) -> String {
    match context.kind {
        TargetKind::Sandbox => format!(
            r#"[target]
kind = "sandbox"    # a separate place without network access, removed at the end
root = "/var/tmp/lifeboat-{name}"
# image = "/var/tmp/lifeboat-{name}.img"   # in a file system of its own
# size = "20G"
# keep = true        # keep it at the end

"#,
            name = context.name
        ),
        TargetKind::RunningSystem => r#"[target]
kind = "running-system" # onto the running system
# root = "/mnt/new" # or onto the system below this directory

"#
        .to_owned(),
        TargetKind::BareMetal => r#"[target]
kind = "bare-metal" # onto empty disks, from a rescue system
root = "/mnt/lifeboat"

"#
        .to_owned(),
    }
}

/// The components that rebuild the machine itself, if its state is known.
fn machine(context: &Context<'_>) -> String {
    let Some(state) = context.state else { return String::new() };
    if context.kind == TargetKind::BareMetal {
        disks(state)
            + &component("disks", None, "partitions, arrays, LUKS, LVM")
            + &component("file-systems", Some("disks"), "with their UUIDs, mounted below the root")
            + &component(
                "boot",
                Some("files"),
                "what differs on this hardware, initial RAM disk, boot loader",
            )
    } else {
        // Users come first, or packages would create the missing ones with arbitrary ids.
        component("users", None, "users and groups, with their numbers where those are free")
            + &component("packages", Some("users"), "repositories, packages, marks")
            + &component("services", Some("files"), "units enabled, disabled and masked as they were")
    }
}

fn component(name: &str, needs: Option<&str>, what: &str) -> String {
    let needs = needs.map(|needs| format!("needs = [{needs:?}]\n")).unwrap_or_default();
    format!("[component.{name}]     # {what}\nkind = {name:?}\n{needs}\n")
}

fn disks(state: &SystemState) -> String {
    let mut text = String::from(
        "# Which disk here replaces which; `lsblk -o NAME,SIZE,SERIAL,WWN` lists them. Only an empty\n\
         # one is taken, unless `wipe = true`. A disk that is left out is not restored.\n",
    );
    for device in &state.storage.devices {
        let DeviceKind::Disk(disk) = &device.kind else { continue };
        let (name, node) = (disk_name(device, disk), &device.name);
        text += &if is_own(state, &device.key) {
            let model = disk.model.as_deref().unwrap_or("disk").trim();
            format!(
                r#"[[disk]]
from = {name:?}
# it was {node}: {model:?}, {size} bytes
to = {name:?}
# or to = "image:/FILE" with size = "20G"

"#,
                size = device.size_bytes
            )
        } else {
            format!("# {name} ({node}) was attached too, but fstab names nothing on it: it is left out\n\n")
        };
    }
    text
}

/// Whether the disk belongs to the machine: it is in fstab, or mounted at a permanent location.
fn is_own(state: &SystemState, disk: &str) -> bool {
    let storage = &state.storage;
    let passing = ["/run/", "/mnt", "/media"];
    let lasting = |target: &str| !passing.iter().any(|place| target.starts_with(place));
    let mounted = storage.mounts.iter().filter(|mount| lasting(&mount.target)).map(|mount| &mount.device);
    let named = storage.fstab.iter().map(|entry| &entry.device).chain(mounted).flatten();
    named.into_iter().any(|key| storage.disks_below(key).iter().any(|below| below == disk))
}

fn disk_name(device: &Device, disk: &Disk) -> String {
    match (&disk.wwn, &disk.serial) {
        (Some(wwn), _) => format!("wwn:{}", wwn.trim()),
        (None, Some(serial)) => format!("serial:{}", serial.trim()),
        (None, None) => format!("path:{}", device.name),
    }
}

fn files(context: &Context<'_>) -> String {
    if databases::are_all(context) {
        return String::new();
    }
    let sources: Vec<&String> =
        context.snapshot.sources.iter().filter(|path| path.starts_with('/')).collect();
    let paths = if sources.is_empty() { r#"["/"]"#.to_owned() } else { format!("{sources:?}") };
    let is_known = context.state.is_some();
    let torn = databases::torn(context.snapshot);
    let rest = match context.kind {
        TargetKind::BareMetal => format!(
            r#"{needs}exclude = {exclude:?}   # created by the kernel{torn}
owners = "numeric"   # as a whole machine needs it
"#,
            needs = if is_known { "needs = [\"file-systems\"]\n" } else { "" },
            exclude =
                NEVER_RESTORED.iter().copied().chain(torn.iter().map(String::as_str)).collect::<Vec<_>>(),
            torn = if torn.is_empty() { "" } else { "; databases, which have dumps" },
        ),
        TargetKind::RunningSystem if is_known || !context.snapshot.attachments.is_empty() => {
            let keeps = if is_known { CONVERGE_KEEPS } else { &["/.lifeboat"] };
            let exclude: Vec<&str> = keeps.iter().copied().chain(torn.iter().map(String::as_str)).collect();
            let needs = if is_known { "needs = [\"packages\"]\n" } else { "" };
            format!("{needs}exclude = {exclude:?}\n")
        }
        _ => "# exclude = [\"*.tmp\"]\n".to_owned(),
    };
    let verify = if context.kind == TargetKind::BareMetal {
        "read_back = true     # every file is compared with the snapshot"
    } else {
        "\n[[component.files.verify]]\nkind = \"checksum\"   # read back, and compared with the snapshot"
    };
    format!("[component.files]\nkind = \"files\"\npaths = {paths}\n{rest}{verify}\n\n")
}
