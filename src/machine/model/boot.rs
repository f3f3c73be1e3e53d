//! How the machine boots: firmware, boot loader, kernels, initial RAM disks.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BootConfig {
    pub firmware: Firmware,
    /// Word size of the UEFI firmware: 32 or 64.
    pub firmware_bits: Option<u32>,
    /// True if Secure Boot is enabled; `None` if unknown.
    pub secure_boot: Option<bool>,
    /// Installed boot loaders, the active one first.
    pub loaders: Vec<BootLoader>,
    pub efi: Option<EfiBoot>,
    /// The running release, as reported by `uname -r`; `None` for an offline system.
    pub running_kernel: Option<String>,
    pub command_line: Option<String>,
    pub kernels: Vec<InstalledKernel>,
    pub initramfs: Option<Initramfs>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Firmware {
    /// A PC BIOS, or UEFI in legacy compatibility mode.
    Bios,
    Uefi,
    DeviceTree,
    /// Unknown, as in a container or a chroot.
    #[default]
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BootLoader {
    /// `grub`, `systemd-boot`, `extlinux`, `refind`, `zipl`, `uboot`.
    pub name: String,
    /// `i386-pc` or `x86_64-efi` for GRUB, otherwise `bios` or `efi`. Each platform has its own entry.
    pub platform: String,
    pub version: Option<String>,
    /// The configuration file, such as `/boot/grub/grub.cfg`.
    pub configuration: Option<String>,
    /// Keys of the disks whose first sector holds this loader.
    pub disks: Vec<String>,
    /// Where the EFI system partition is mounted, such as `/boot/efi`.
    pub efi_directory: Option<String>,
    /// The loader's programs on the EFI system partition, such as `/EFI/debian/shimx64.efi`.
    pub efi_programs: Vec<String>,
    /// Names and values from `/etc/default/grub` or `loader.conf`, in file order.
    pub settings: Vec<(String, String)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EfiBoot {
    /// The entry that was booted, such as `0001`.
    pub current: Option<String>,
    /// The entry for the next boot only.
    pub next: Option<String>,
    /// The entries that the firmware tries, in order.
    pub order: Vec<String>,
    pub timeout_seconds: Option<u32>,
    pub entries: Vec<EfiEntry>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EfiEntry {
    /// Four hexadecimal digits.
    pub number: String,
    pub label: String,
    pub is_active: bool,
    /// The entry's target, as `efibootmgr` prints it.
    pub device_path: String,
    /// UUID (lower case) of the partition that contains the program.
    pub partition: Option<String>,
    /// The program's path on that partition, with the firmware's `\` separators.
    pub loader: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct InstalledKernel {
    /// The kernel release, such as `6.1.0-18-amd64`.
    pub release: String,
    /// The kernel image, such as `/boot/vmlinuz-6.1.0-18-amd64`.
    pub image: Option<String>,
    pub initramfs: Option<String>,
    pub has_modules: bool,
}

/// The program that builds initial RAM disks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Initramfs {
    /// `initramfs-tools`, `dracut`, `mkinitcpio`, `booster`.
    pub tool: String,
    pub version: Option<String>,
}
