//! Builds the package manager command that installs missing programs.

use std::collections::BTreeSet;

use machine::programs::find_program;

/// The package managers, and the start of their commands.
const MANAGERS: [(&str, &str); 4] = [
    ("apt-get", "apt-get update && apt-get install"),
    ("dnf", "dnf install"),
    ("pacman", "pacman -Sy"),
    ("apk", "apk add"),
];

/// The pseudo program name for QEMU's UEFI firmware.
pub(crate) const UEFI_FIRMWARE: &str = "OVMF";

/// The package with `program`, for each of `MANAGERS`.
fn packages(program: &str) -> Option<[&'static str; 4]> {
    Some(match program {
        "sfdisk" => ["fdisk", "util-linux", "util-linux", "sfdisk"],
        "mount" | "losetup" => ["mount", "util-linux", "util-linux", "util-linux"],
        "wipefs" | "partx" | "blkid" | "mkswap" | "findmnt" | "setpriv" => ["util-linux"; 4],
        "chroot" | "install" => ["coreutils"; 4],
        "mkfs.ext2" | "mkfs.ext3" | "mkfs.ext4" => ["e2fsprogs"; 4],
        "mkfs.xfs" => ["xfsprogs"; 4],
        "mkfs.btrfs" => ["btrfs-progs"; 4],
        "mkfs.vfat" => ["dosfstools"; 4],
        "cpio" => ["cpio"; 4],
        "xorriso" => ["xorriso", "xorriso", "libisoburn", "xorriso"],
        "mformat" => ["mtools"; 4],
        "ip" => ["iproute2", "iproute", "iproute2", "iproute2"],
        "dracut" => ["dracut-core", "dracut", "dracut", "dracut"],
        "mdadm" => ["mdadm"; 4],
        "cryptsetup" => ["cryptsetup-bin", "cryptsetup", "cryptsetup", "cryptsetup"],
        "pvcreate" | "pvresize" | "vgcreate" | "vgchange" | "vgcfgrestore" | "lvcreate" => ["lvm2"; 4],
        "qemu-system-x86_64" => ["qemu-system-x86", "qemu-kvm", "qemu-system-x86", "qemu-system-x86_64"],
        UEFI_FIRMWARE => ["ovmf", "edk2-ovmf", "edk2-ovmf", "ovmf"],
        _ => return None,
    })
}

/// The command that installs those of `programs` whose package is known. Without a known manager, it uses apt-get.
pub fn install_command(programs: &[String]) -> Option<String> {
    let manager = MANAGERS.iter().position(|(program, _)| find_program(program).is_some()).unwrap_or(0);
    let names: BTreeSet<&str> = programs.iter().filter_map(|one| Some(packages(one)?[manager])).collect();
    (!names.is_empty()).then(|| format!("{} {}", MANAGERS[manager].1, Vec::from_iter(names).join(" ")))
}
