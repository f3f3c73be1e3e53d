//! Inspects the target machine of a rebuild: its network interfaces, other disks, firmware and tools.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::disk;
use machine::capture;
use machine::parse::lsblk::parse_blkid;
use machine::programs::PATH;
use machine::rebuild::hardware::{TargetInterface, TargetMachine};
use machine::rebuild::network::IpSettings;
use machine::rebuild::survivors::DeviceSignature;

/// Generous, because a failing disk responds slowly.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

/// The family of processors that `uname -m` or Rust calls `architecture`.
fn processor_family(architecture: &str) -> &str {
    match architecture {
        "x86_64" | "x86" | "i386" | "i486" | "i586" | "i686" => "x86",
        _ if architecture == "aarch64" || architecture.starts_with("arm") => "arm",
        _ if architecture.starts_with("ppc") || architecture.starts_with("powerpc") => "powerpc",
        _ => architecture,
    }
}

/// Whether the kernel runs programs for the foreign `architecture` through QEMU.
pub(crate) fn is_emulated(architecture: &str) -> bool {
    let name = if architecture.starts_with("arm") { "arm" } else { architecture };
    fs::read_to_string(format!("/proc/sys/fs/binfmt_misc/qemu-{name}"))
        .is_ok_and(|text| text.starts_with("enabled"))
}

/// `nodes` are the device nodes of the disks to overwrite; empty if all targets are images. `architecture` is that of
/// the machine which is rebuilt.
pub(crate) fn detect_hardware(
    nodes: BTreeMap<String, String>,
    architecture: &str,
    interrupt: &Interrupt,
) -> TargetMachine {
    let help = [("xfs", "mkfs.xfs 2>&1"), ("btrfs", "{ mkfs.btrfs -O list-all; mkfs.btrfs --help; } 2>&1")];
    let mkfs_help = help.map(|(kind, script)| (kind.to_owned(), output(Invocation::shell(script)))).into();
    let is_foreign = !architecture.is_empty()
        && processor_family(architecture) != processor_family(std::env::consts::ARCH);
    if nodes.is_empty() {
        return TargetMachine { mkfs_help, is_foreign, ..TargetMachine::default() };
    }
    let (overwritten, contents) =
        signatures().into_iter().partition(|one| nodes.values().any(|node| *node == one.disk));
    TargetMachine {
        nodes,
        interfaces: if is_foreign { Vec::new() } else { network_interfaces(interrupt) },
        is_foreign,
        signatures: contents,
        overwritten_signatures: overwritten,
        has_secure_boot: capture::current_boot(interrupt).secure_boot == Some(true),
        mkfs_help,
    }
}

fn output(invocation: Invocation) -> String {
    invocation
        .with_env("PATH", PATH)
        .with_timeout(COMMAND_TIMEOUT)
        .run(ChildInput::Nothing, None)
        .map(|finished| finished.text())
        .unwrap_or_default()
}

/// The signatures found on all disks and partitions.
pub fn signatures() -> Vec<DeviceSignature> {
    let mut signatures = Vec::new();
    for disk in disk::disks().unwrap_or_default() {
        let nodes = [&disk.name].into_iter().chain(&disk.partitions).map(|name| format!("/dev/{name}"));
        let args = ["-c", "/dev/null", "-o", "export"].map(str::to_owned).into_iter().chain(nodes);
        let devices = parse_blkid(&output(Invocation::new("blkid", args))).into_values();
        signatures.extend(devices.filter_map(|mut tags| {
            Some(DeviceSignature {
                disk: disk.path.clone(),
                serial: disk.serial.clone(),
                uuid: tags.remove("UUID")?,
            })
        }));
    }
    signatures
}

/// The network interfaces in slot order. USB interfaces come last, because a server's management controller appears as
/// one with an active link.
pub fn network_interfaces(interrupt: &Interrupt) -> Vec<TargetInterface> {
    let network = capture::network_summary(interrupt);
    let interface = |dir: &Path| {
        let read = |name: &str| fs::read_to_string(dir.join(name)).ok().map(|text| text.trim().to_owned());
        let file_name = |path: &Path| Some(path.file_name()?.to_str()?.to_owned());
        let device =
            dir.join("device").canonicalize().ok().filter(|_| read("type").as_deref() == Some("1"))?;
        let interface = TargetInterface {
            name: file_name(dir)?,
            mac: read("bonding_slave/perm_hwaddr").or_else(|| read("address"))?,
            driver: device.join("driver").read_link().ok().and_then(|path| file_name(&path)),
            has_link: read("carrier").map(|state| state == "1"),
            subnets: network.subnets(&file_name(dir)?),
            settings: IpSettings::above(&network, &file_name(dir)?),
        };
        Some(((device.to_string_lossy().contains("/usb"), device, interface.name.clone()), interface))
    };
    let mut interfaces: Vec<_> = fs::read_dir("/sys/class/net")
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| interface(&entry.path()))
        .collect();
    interfaces.sort_by(|(one, _), (other, _)| one.cmp(other));
    interfaces.into_iter().map(|(_, interface)| interface).collect()
}
