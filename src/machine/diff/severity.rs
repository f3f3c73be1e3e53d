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
    ("storage.devices.kind.state", None, Major, "The array's state differs; a rebuild creates it complete."),
    ("storage.devices.kind.members", None, Major, "A rebuild needs a device for each member of the array."),
    ("storage.devices.kind.by_path", None, Info, "The same disk, on another port."),
    ("storage.devices.kind.attributes", None, Minor, "Partition or volume attributes are set as captured."),
    ("storage.devices.kind.has_grub", None, Critical, "A rebuild installs the boot loader as captured."),
    ("storage.devices.kind", None, Critical, "Another device, or another layout: map it in the plan."),
    ("storage.devices.size_bytes", None, Critical, "The captured contents must fit on the target."),
    ("storage.devices.parents", None, Critical, "A rebuild creates the captured stack of devices."),
    ("storage.devices.content.label", None, Minor, "Mounts by label depend on it."),
    ("storage.devices.content.free_bytes", None, Info, "Free space in LVM changes routinely."),
    ("storage.devices.content.inodes", None, Minor, "mkfs is given the captured number of inodes."),
    ("storage.devices.content.size_bytes", None, Major, "The captured files must fit in the file system."),
    ("storage.devices.content.slots", None, Major, "Other passphrases or keys open the container."),
    ("storage.devices.content.tokens", None, Major, "Another TPM or server unlocks the container."),
    ("storage.devices.content.header_file", None, Info, "The header was kept in one of the captures only."),
    ("storage.devices.content.options", None, Minor, "mkfs is given the captured settings."),
    ("storage.devices.content.features", None, Minor, "mkfs is given the captured features."),
    ("storage.devices.content.subvolumes", None, Major, "Subvolumes are created as captured."),
    ("storage.devices.content", None, Critical, "A rebuild replaces these contents with the captured ones."),
    ("storage.devices", REMOVED, Critical, "The device is missing: a rebuild needs another instead."),
    ("storage.devices", ADDED, Major, "The device is new: a rebuild leaves it alone."),
    ("storage.volume_groups.free_bytes", None, Info, "Free space in LVM changes routinely."),
    ("storage.volume_groups", None, Critical, "The volume group is made as captured, with its volumes."),
    ("storage.mounts.propagation", None, Info, "Set at boot."),
    ("storage.mounts", None, Minor, "After a restore, fstab and services decide what is mounted."),
    ("storage.fstab", None, Critical, "fstab is restored; an entry without a device stops the boot."),
    ("storage.crypttab", None, Critical, "crypttab is restored; its devices must exist to boot."),
    ("storage.swaps", None, Minor, "Swap follows from fstab after a restore."),
    // Boot.
    ("boot.firmware", None, Critical, "BIOS and UEFI need different boot loaders and partitions."),
    ("boot.secure_boot", None, Major, "With secure boot only signed loaders and kernels start."),
    ("boot.efi.current", None, Info, "The entry that was started last."),
    ("boot.efi.next", None, Minor, "The entry that is started once, at the next boot."),
    ("boot.efi", None, Major, "Boot entries are stored in the firmware; a rebuild creates them again."),
    ("boot.loaders.version", None, Minor, "The boot loader is installed again by the restored system."),
    ("boot.loaders", None, Critical, "The boot loader is installed as captured."),
    ("boot.running_kernel", None, Info, "The kernel that ran; the newest installed one starts."),
    ("boot.command_line", None, Minor, "The boot loader's configuration decides how the kernel starts."),
    ("boot.kernels", REMOVED, Major, "This kernel is no longer installed; a restore brings it back."),
    ("boot.kernels", None, Minor, "A restore brings the captured kernels back."),
    ("boot", None, Major, "The machine starts as captured."),
    // Packages.
    ("packages.installed.version", None, Minor, "The captured version is installed if still available."),
    (
        "packages.installed.is_manual",
        None,
        Info,
        "Whether it was installed by request; restored as captured.",
    ),
    ("packages.installed.origin", None, Info, "It came from another repository."),
    ("packages.installed.is_held", None, Minor, "The package is held at its version on one side only."),
    ("packages.installed", REMOVED, Major, "The package is no longer installed; a restore brings it back."),
    ("packages.installed", ADDED, Minor, "Missing from the captured state, and after a full restore."),
    ("packages.installed", None, Major, "The package is in another state."),
    ("packages.repositories", None, Major, "Packages come from the captured repositories again."),
    ("packages.keys", None, Major, "The keys that verify packages differ; the captured ones are restored."),
    ("packages", None, Major, "Packages of another package manager cannot be installed by a plan."),
    // Services.
    ("services.units.is_active", None, Info, "The service was running on one side only."),
    ("services.units.preset", None, Info, "The distribution's own default."),
    ("services.failed", None, Minor, "Services had failed on one side."),
    ("services.timers", None, Minor, "Timers follow from their unit files."),
    ("services.units", ADDED, Minor, "The captured state does not know this unit."),
    ("services.units", None, Major, "The unit is switched on, off or masked as captured."),
    ("services.local_files", None, Major, "Unit files of this machine are restored as captured."),
    ("services", None, Major, "Services start differently."),
    ("schedules", None, Major, "Scheduled work runs as captured after a restore."),
    // Accounts.
    ("accounts.users.uid", None, Critical, "Files store the owner's number: they would get another owner."),
    ("accounts.groups.gid", None, Critical, "Files store the group's number: they would get another group."),
    ("accounts.users.gid", None, Major, "The primary group differs."),
    ("accounts.users.ageing.changed_day", None, Info, "The password was changed; the old one is restored."),
    ("accounts.users.password_hash", None, Major, "The password differs; the captured one is restored."),
    ("accounts.users.password", None, Major, "One of the accounts has no usable password."),
    ("accounts.users.ageing", None, Minor, "Password ageing differs."),
    ("accounts.users.gecos", None, Info, "A description."),
    ("accounts.users", ADDED, Major, "The user is newer than the captured state: a restore removes it."),
    ("accounts", None, Major, "Who may log in, and as what, is restored as captured."),
    // Settings.
    ("settings.modules.loaded", None, Info, "The module was loaded on one side only."),
    (
        "settings.sysctl.running",
        None,
        Minor,
        "The kernel ran with a value that differs from its configuration files.",
    ),
    ("settings.selinux", None, Major, "SELinux' mode is restored as captured; new labels may be needed."),
    ("settings.apparmor", None, Major, "Confinement of programs differs."),
    ("settings", None, Minor, "It is set as captured after a restore."),
    // Network.
    ("network.interfaces.state", None, Info, "The interface was up on one side only."),
    ("network.interfaces.mac", None, Major, "Other hardware: names and leases that depend on it change."),
    ("network.interfaces.permanent_mac", None, Major, "Other hardware: names and leases may change."),
    ("network.interfaces.addresses.is_dynamic", None, Minor, "The address was leased on one side only."),
    ("network.interfaces.addresses.scope", None, Info, "A property that the kernel gives the address."),
    ("network.interfaces.driver", None, Minor, "The driver differs; the initial RAM disk may need it."),
    ("network.interfaces.bus", None, Minor, "It is on another port: predictable names depend on the port."),
    ("network.interfaces", None, Major, "The network must be reachable by the captured configuration."),
    ("network.firewall.managers", None, Major, "Another program manages the firewall."),
    ("network.firewall", None, Major, "The firewall lets through what it did when captured."),
    ("network.routes.protocol", None, Info, "The program that made the route."),
    ("network.routes", None, Minor, "Routes follow from configuration and leases."),
    ("network.hosts", None, Minor, "Entries in /etc/hosts are restored as captured."),
    ("network.dns", None, Minor, "Name resolution is restored as captured."),
    ("network", None, Major, "The network is set up as captured."),
    // Containers.
    ("containers.engines.containers.is_running", None, Minor, "The container was running on one side only."),
    ("containers.engines.containers.image_id", None, Minor, "The captured image can be pulled by digest."),
    ("containers.engines.version", None, Info, "The version of the engine differs."),
    ("containers.engines.images", None, Minor, "Images are pulled by digest, or must be built again."),
    ("containers.engines.volumes", None, Major, "The volume's data must be among what is restored."),
    ("containers", None, Major, "Containers are made again as captured."),
    // Host.
    ("host.machine_id", None, Major, "Journals, leases and licences depend on it; it is restored."),
    ("host.name", None, Major, "After a restore, the machine has its captured name."),
    ("host.architecture", None, Critical, "Programs of one architecture do not run on another."),
    ("host.os.title", None, Info, "A title."),
    ("host.os", None, Major, "The release of the operating system differs: a plan needs the same one."),
    ("host.hardware.memory_bytes", None, Minor, "The amount of memory differs."),
    ("host.hardware", None, Minor, "Other hardware: check drivers, names and licences."),
    ("host", None, Minor, "It is another machine."),
    // Files kept beside the document.
    ("files", None, Info, "A kept file or output differs; see `lifeboat cat` or `lifeboat diff`."),
];

/// The severity and meaning of a change at `plain`, a path without bracketed keys.
pub(crate) fn classify(
    plain: &str,
    kind: StateChangeKind,
    old: Option<&str>,
    new: Option<&str>,
) -> (ChangeSeverity, &'static str) {
    // A larger device does no harm.
    let sizes = ["size_bytes", "content.size_bytes", "content.last_sector", "content.inodes"];
    if plain.strip_prefix("storage.devices.").is_some_and(|field| sizes.contains(&field))
        && let (Some(Ok(old)), Some(Ok(new))) = (old.map(str::parse::<u64>), new.map(str::parse::<u64>))
        && new > old
    {
        return (Minor, "Expected on a larger disk: what was captured fits.");
    }
    let fits = |rule: &&SeverityRule| is_below(plain, rule.0) && rule.1.is_none_or(|wanted| wanted == kind);
    let rule = RULES.iter().find(fits);
    rule.map_or((Minor, "It is restored as captured."), |rule| (rule.2, rule.3))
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
