//! A rule table that gives each difference a severity and explains its effect on a restore.

use ChangeSeverity::{Critical, Info, Major, Minor};

use crate::diff::keys::is_below;
use crate::diff::{ChangeSeverity, StateChangeKind};

/// A rule: the path prefix it covers, an optional kind of change, the severity and the explanation.
type SeverityRule = (&'static str, Option<StateChangeKind>, ChangeSeverity, &'static str);

const ADDED: Option<StateChangeKind> = Some(StateChangeKind::Added);
const REMOVED: Option<StateChangeKind> = Some(StateChangeKind::Removed);

/// The first matching rule applies, so specific rules come before general ones.
const RULES: &[SeverityRule] = &[
    // Storage.
    ("storage.devices.name", None, Info, "The same device, under another kernel name."),
    (
        "storage.devices.kind.state",
        None,
        Major,
        "The array's state differs; a rebuild creates the complete array.",
    ),
    ("storage.devices.kind.members", None, Major, "A rebuild needs a device for each member of the array."),
    ("storage.devices.kind.by_path", None, Info, "The same disk, on another port."),
    ("storage.devices.kind.attributes", None, Minor, "Partition or volume attributes are set as captured."),
    ("storage.devices.kind.has_grub", None, Critical, "A rebuild installs the boot loader as captured."),
    ("storage.devices.kind", None, Critical, "The device or its layout differs: map it in the plan."),
    ("storage.devices.size_bytes", None, Critical, "The captured contents must fit on the target."),
    ("storage.devices.parents", None, Critical, "A rebuild creates the captured stack of devices."),
    ("storage.devices.content.label", None, Minor, "Mounts by label depend on it."),
    ("storage.devices.content.free_bytes", None, Info, "Free space in LVM changes routinely."),
    ("storage.devices.content.inodes", None, Minor, "mkfs uses the captured number of inodes."),
    ("storage.devices.content.size_bytes", None, Major, "The captured files must fit in the file system."),
    (
        "storage.devices.content.slots",
        None,
        Major,
        "Different passphrases or keys unlock the LUKS container.",
    ),
    ("storage.devices.content.tokens", None, Major, "A different TPM or server unlocks the LUKS container."),
    (
        "storage.devices.content.header_file",
        None,
        Info,
        "The LUKS header was saved in only one of the captures.",
    ),
    ("storage.devices.content.options", None, Minor, "mkfs uses the captured settings."),
    ("storage.devices.content.features", None, Minor, "mkfs uses the captured features."),
    ("storage.devices.content.subvolumes", None, Major, "Subvolumes are created as captured."),
    ("storage.devices.content", None, Critical, "A rebuild replaces these contents with the captured ones."),
    ("storage.devices", REMOVED, Critical, "The device is missing: a rebuild needs a replacement."),
    ("storage.devices", ADDED, Major, "The device is new: a rebuild does not change it."),
    ("storage.volume_groups.free_bytes", None, Info, "Free space in LVM changes routinely."),
    ("storage.volume_groups", None, Critical, "The volume group is recreated as captured, with its volumes."),
    ("storage.mounts.propagation", None, Info, "Set at boot."),
    ("storage.mounts", None, Minor, "After a restore, fstab and services decide what is mounted."),
    ("storage.fstab", None, Critical, "fstab is restored; an entry without a device stops the boot."),
    ("storage.crypttab", None, Critical, "crypttab is restored; its devices must exist to boot."),
    ("storage.swaps", None, Minor, "After a restore, fstab determines the swap devices."),
    // Boot.
    ("boot.firmware", None, Critical, "BIOS and UEFI need different boot loaders and partitions."),
    ("boot.secure_boot", None, Major, "Secure Boot only allows signed boot loaders and kernels."),
    ("boot.efi.current", None, Info, "The EFI entry used for the last boot."),
    ("boot.efi.next", None, Minor, "The EFI entry for the next boot only."),
    ("boot.efi", None, Major, "Boot entries are stored in the firmware; a rebuild recreates them."),
    ("boot.loaders.version", None, Minor, "The restored system reinstalls the boot loader."),
    ("boot.loaders", None, Critical, "The boot loader is installed as captured."),
    ("boot.running_kernel", None, Info, "The running kernel differs; the newest installed kernel will boot."),
    ("boot.command_line", None, Minor, "The boot loader's configuration sets the kernel command line."),
    ("boot.kernels", REMOVED, Major, "This kernel is no longer installed; a restore reinstalls it."),
    ("boot.kernels", None, Minor, "A restore reinstalls the captured kernels."),
    ("boot", None, Major, "The machine boots as captured."),
    // Packages.
    ("packages.installed.version", None, Minor, "The captured version is installed if still available."),
    (
        "packages.installed.is_manual",
        None,
        Info,
        "The manual or automatic install mark is restored as captured.",
    ),
    ("packages.installed.origin", None, Info, "The package came from a different repository."),
    ("packages.installed.is_held", None, Minor, "The package is held at its version on one side only."),
    ("packages.installed", REMOVED, Major, "The package is no longer installed; a restore reinstalls it."),
    ("packages.installed", ADDED, Minor, "The package is new; it will be missing after a full restore."),
    ("packages.installed", None, Major, "The package's installation status differs."),
    ("packages.repositories", None, Major, "The captured package repositories are restored."),
    ("packages.keys", None, Major, "The keys that verify packages differ; the captured ones are restored."),
    ("packages", None, Major, "A plan cannot install packages from a different package manager."),
    // Services.
    ("services.units.is_active", None, Info, "The service was running on one side only."),
    ("services.units.preset", None, Info, "The distribution's default for the unit differs."),
    ("services.failed", None, Minor, "Services had failed on one side."),
    ("services.timers", None, Minor, "Timers are defined by their unit files."),
    ("services.units", ADDED, Minor, "The unit is not in the captured state."),
    ("services.units", None, Major, "The unit is enabled, disabled or masked as captured."),
    ("services.local_files", None, Major, "Local unit files are restored as captured."),
    ("services", None, Major, "Services start differently."),
    ("schedules", None, Major, "Scheduled jobs run as captured after a restore."),
    // Accounts.
    ("accounts.users.uid", None, Critical, "The UID differs: files would get a different owner."),
    ("accounts.groups.gid", None, Critical, "The GID differs: files would get a different group."),
    ("accounts.users.gid", None, Major, "The primary group differs."),
    ("accounts.users.ageing.changed_day", None, Info, "The password was changed; the old one is restored."),
    ("accounts.users.password_hash", None, Major, "The password differs; the captured one is restored."),
    ("accounts.users.password", None, Major, "One of the accounts has no usable password."),
    ("accounts.users.ageing", None, Minor, "Password ageing differs."),
    ("accounts.users.gecos", None, Info, "A description."),
    ("accounts.users", ADDED, Major, "The user is newer than the captured state: a restore removes it."),
    ("accounts", None, Major, "Users and groups are restored as captured."),
    // Settings.
    ("settings.modules.loaded", None, Info, "The module was loaded on one side only."),
    (
        "settings.sysctl.running",
        None,
        Minor,
        "The kernel ran with a value that differs from its configuration files.",
    ),
    ("settings.selinux", None, Major, "The SELinux mode is restored as captured; relabelling may be needed."),
    ("settings.apparmor", None, Major, "AppArmor confinement differs."),
    ("settings", None, Minor, "The setting is restored as captured."),
    // Network.
    ("network.interfaces.state", None, Info, "The interface was up on one side only."),
    (
        "network.interfaces.mac",
        None,
        Major,
        "The MAC address differs: names and leases that depend on it change.",
    ),
    (
        "network.interfaces.permanent_mac",
        None,
        Major,
        "Different hardware: interface names and DHCP leases may change.",
    ),
    ("network.interfaces.addresses.is_dynamic", None, Minor, "The address was leased on one side only."),
    ("network.interfaces.addresses.scope", None, Info, "The kernel assigns the address scope."),
    ("network.interfaces.driver", None, Minor, "The driver differs; the initial RAM disk may need it."),
    (
        "network.interfaces.bus",
        None,
        Minor,
        "The bus address differs: predictable interface names depend on it.",
    ),
    ("network.interfaces", None, Major, "The network must be reachable with the captured configuration."),
    ("network.firewall.managers", None, Major, "Another program manages the firewall."),
    ("network.firewall", None, Major, "The firewall rules are restored as captured."),
    ("network.routes.protocol", None, Info, "The program that added the route differs."),
    ("network.routes", None, Minor, "Routes come from the configuration and from DHCP leases."),
    ("network.hosts", None, Minor, "Entries in /etc/hosts are restored as captured."),
    ("network.dns", None, Minor, "Name resolution is restored as captured."),
    ("network", None, Major, "The network is set up as captured."),
    // Containers.
    ("containers.engines.containers.is_running", None, Minor, "The container was running on one side only."),
    ("containers.engines.containers.image_id", None, Minor, "The captured image can be pulled by digest."),
    ("containers.engines.version", None, Info, "The version of the engine differs."),
    ("containers.engines.images", None, Minor, "Images are pulled by digest, or must be rebuilt."),
    ("containers.engines.volumes", None, Major, "The volume's data must be included in the restore."),
    ("containers", None, Major, "Containers are recreated as captured."),
    // Host.
    (
        "host.machine_id",
        None,
        Major,
        "Journals, leases and licences depend on the machine id; it is restored.",
    ),
    ("host.name", None, Major, "After a restore, the machine has its captured name."),
    ("host.architecture", None, Critical, "Programs of one architecture do not run on another."),
    ("host.os.title", None, Info, "A title."),
    ("host.os", None, Major, "The release of the operating system differs: a plan needs the same one."),
    ("host.hardware.memory_bytes", None, Minor, "The amount of memory differs."),
    ("host.hardware", None, Minor, "Different hardware: check drivers, names and licences."),
    ("host", None, Minor, "This is a different machine."),
    // Files kept beside the document.
    (
        "files",
        None,
        Info,
        "A captured file or command output differs; see `lifeboat cat` or `lifeboat diff`.",
    ),
];

/// The severity and meaning of a change at `schema_path`, a path without bracketed keys.
pub(crate) fn classify(
    schema_path: &str,
    kind: StateChangeKind,
    old: Option<&str>,
    new: Option<&str>,
) -> (ChangeSeverity, &'static str) {
    // A larger device does no harm.
    let sizes = ["size_bytes", "content.size_bytes", "content.last_sector", "content.inodes"];
    if schema_path.strip_prefix("storage.devices.").is_some_and(|field| sizes.contains(&field))
        && let (Some(Ok(old)), Some(Ok(new))) = (old.map(str::parse::<u64>), new.map(str::parse::<u64>))
        && new > old
    {
        return (Minor, "Expected on a larger disk: the captured contents fit.");
    }
    let applies =
        |rule: &&SeverityRule| is_below(schema_path, rule.0) && rule.1.is_none_or(|wanted| wanted == kind);
    let rule = RULES.iter().find(applies);
    rule.map_or((Minor, "The value is restored as captured."), |rule| (rule.2, rule.3))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_rule_hides_behind_one_that_stands_before_it() {
        for (index, rule) in RULES.iter().enumerate() {
            for before in &RULES[..index] {
                let hides = is_below(rule.0, before.0) && (before.1.is_none() || before.1 == rule.1);
                assert!(!hides, "{} can never be reached past {}", rule.0, before.0);
            }
        }
    }

    #[test]
    fn a_longer_disk_is_harmless_and_a_shorter_one_is_not() {
        let judged = |old, new| {
            classify("storage.devices.size_bytes", StateChangeKind::Changed, Some(old), Some(new)).0
        };
        assert_eq!((judged("10", "20"), judged("20", "10")), (Minor, Critical));
    }
}
