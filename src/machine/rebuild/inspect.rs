//! Checks that a rebuilt machine can boot: every device and file that fstab, crypttab and the boot loader name must be
//! on the new disks.
//!
//! The rescue system has devices of its own, so a name counts only if it refers to one of the new devices.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use engine::sys::file::read_bounded;
use serde::{Deserialize, Serialize};

use crate::parse::mounts::{parse_crypttab, parse_fstab};
use crate::rebuild::expectations::RebuildExpectations;

const FILE_MAX_BYTES: u64 = 4 << 20;
/// For each tag: its name in `blkid -p -o export`, its name in fstab, and its directory in /dev/disk.
const TAGS: [(&str, &str, &str); 4] = [
    ("UUID", "UUID", "by-uuid"),
    ("LABEL", "LABEL", "by-label"),
    ("PART_ENTRY_UUID", "PARTUUID", "by-partuuid"),
    ("PART_ENTRY_NAME", "PARTLABEL", "by-partlabel"),
];
/// Devices that exist without a disk.
const DISKLESS_DEVICES: [&str; 6] =
    ["/dev/zram", "/dev/root", "/dev/shm", "/dev/cdrom", "/dev/sr", "/dev/fuse"];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootInspection {
    pub root: String,
    /// The nodes of the new devices in the rescue system; may contain target disk placeholders.
    pub nodes: Vec<String>,
    /// The paths that arrays, volumes and containers have on any hardware.
    pub paths: Vec<String>,
    /// GRUB's configuration file, if the machine boots with GRUB.
    pub grub: Option<String>,
    /// Where the EFI system partition is mounted, if the machine boots with UEFI.
    pub efi: Option<String>,
    /// The kernels that had an initial RAM disk, each with its path.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kernels: Vec<(String, String)>,
    /// False if no boot loader was installed, in which case only fstab and crypttab are checked.
    pub has_loader: bool,
    #[serde(default, skip_serializing_if = "RebuildExpectations::is_empty")]
    pub likeness: RebuildExpectations,
}

struct BootInspector<'a> {
    inspection: &'a BootInspection,
    device_names: BTreeSet<String>,
    problems: Vec<String>,
}

impl BootInspection {
    /// Lists the problems that would prevent booting. `probed` is the output of `blkid -p -o export` for the new devices.
    pub fn find_problems(&self, probed: &str) -> Vec<String> {
        let tag = |line: &str| {
            let (key, value) = line.split_once('=')?;
            let (_, name, _) = TAGS.iter().find(|(own, ..)| *own == key)?;
            Some(canonical_name(&format!("{name}={}", value.replace('\\', ""))))
        };
        let survivors = self.likeness.survivors.iter().map(|name| canonical_name(name));
        let names =
            probed.lines().filter_map(tag).chain(self.paths.iter().cloned()).chain(survivors).collect();
        let mut inspector = BootInspector { inspection: self, device_names: names, problems: Vec::new() };
        inspector.check_tables();
        if self.has_loader {
            inspector.check_loader();
        }
        inspector.problems
    }
}

/// Normalises the different ways to name a device by UUID or label.
fn canonical_name(name: &str) -> String {
    for (_, tag, directory) in TAGS {
        let linked = name.strip_prefix(&format!("/dev/disk/{directory}/")).map(|it| it.replace("\\x20", " "));
        if let Some(value) = linked.as_deref().or(name.strip_prefix(&format!("{tag}="))) {
            let value = value.trim_matches(['"', '\'']);
            return format!(
                "{tag}={}",
                if tag.ends_with("UUID") { value.to_lowercase() } else { value.into() }
            );
        }
    }
    name.to_owned()
}

impl BootInspector<'_> {
    fn in_root(&self, path: &str) -> PathBuf {
        Path::new(&self.inspection.root).join(path.trim_start_matches('/'))
    }

    fn exists(&self, path: &str) -> bool {
        self.in_root(path).symlink_metadata().is_ok()
    }

    fn text(&self, path: &str) -> String {
        String::from_utf8_lossy(&read_bounded(&self.in_root(path), FILE_MAX_BYTES).unwrap_or_default()).into()
    }

    fn files_in(&self, directory: &str, suffix: &str) -> Vec<String> {
        let entries = self.in_root(directory).read_dir().into_iter().flatten().flatten();
        let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
        names
            .filter(|name| name.to_lowercase().ends_with(suffix))
            .map(|name| format!("{directory}/{name}"))
            .collect()
    }

    fn expect_device(&mut self, file: &str, name: &str) {
        let canonical = canonical_name(name);
        let is_device = canonical.starts_with("/dev/")
            || TAGS.iter().any(|(_, tag, _)| canonical.starts_with(&format!("{tag}=")));
        let is_diskless = DISKLESS_DEVICES.iter().any(|start| name.starts_with(start));
        if is_device && !is_diskless && !name.contains('$') && !self.device_names.contains(&canonical) {
            self.problems.push(format!("{file} refers to {name}, which is not on the new disks"));
        }
    }

    fn check_tables(&mut self) {
        let is_optional = |options: &[String]| {
            options.iter().any(|one| ["noauto", "nofail", "_netdev", "bind"].contains(&one.as_str()))
        };
        for entry in parse_crypttab(&self.text("/etc/crypttab")) {
            if !is_optional(&entry.options) {
                self.expect_device("/etc/crypttab", &entry.source);
            }
            self.device_names.insert(format!("/dev/mapper/{}", entry.name));
        }
        for entry in parse_fstab(&self.text("/etc/fstab")).iter().filter(|one| !is_optional(&one.options)) {
            self.expect_device("/etc/fstab", &entry.source);
        }
    }

    fn check_loader(&mut self) {
        let efi = self.inspection.efi.as_deref();
        if let Some(efi) = efi.filter(|efi| self.files_in(&format!("{efi}/EFI/BOOT"), ".efi").is_empty()) {
            self.problems.push(format!("{efi}/EFI/BOOT contains no EFI program for the firmware to boot"));
        }
        let boot_dirs = || ["/boot"].into_iter().chain(efi);
        let entries =
            boot_dirs().flat_map(|place| self.files_in(&format!("{place}/loader/entries"), ".conf"));
        let files: Vec<String> = self.inspection.grub.iter().cloned().chain(entries).collect();
        let has_unified_kernel =
            boot_dirs().any(|place| !self.files_in(&format!("{place}/EFI/Linux"), ".efi").is_empty());
        if !files.iter().any(|file| self.check_first_entry(file)) && !has_unified_kernel {
            self.problems.push("the boot loader has no entry that boots a kernel".into());
        }
        for (kernel, initramfs) in &self.inspection.kernels {
            if self.exists(kernel) && !self.exists(initramfs) {
                self.problems.push(format!("{kernel} lacks its initial RAM disk {initramfs}"));
            }
        }
        if !["/sbin/init", "/usr/sbin/init", "/usr/lib/systemd/systemd"].iter().any(|init| self.exists(init))
        {
            self.problems.push("/sbin/init is missing".into());
        }
    }

    /// Checks `file` up to the end of its first entry; later entries may boot other systems. False if it has no entry.
    fn check_first_entry(&mut self, file: &str) -> bool {
        let mut has_kernel = false;
        for line in self.text(file).lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            match words[..] {
                ["}"] if has_kernel => break,
                ["search", .., uuid] if words.contains(&"--fs-uuid") => {
                    self.expect_device(file, &format!("UUID={uuid}"))
                }
                ["linux" | "linux16" | "linuxefi", kernel, ..] => {
                    has_kernel = true;
                    self.expect_file(file, kernel);
                }
                ["initrd" | "initrd16" | "initrdefi", ref all @ ..] => {
                    all.iter().for_each(|one| self.expect_file(file, one))
                }
                _ => {}
            }
            if words.first().is_some_and(|first| first.starts_with("linux") || *first == "options") {
                words
                    .iter()
                    .filter_map(|word| word.strip_prefix("root="))
                    .for_each(|root| self.expect_device(file, root));
            }
        }
        self.problems.dedup();
        has_kernel
    }

    /// `path` is relative to the root of a file system, which may be /boot, or a parent of the mounted subvolume.
    fn expect_file(&mut self, file: &str, path: &str) {
        let suffixes = || path.match_indices('/').map(|(at, _)| &path[at..]);
        let roots = ["", "/boot"].into_iter().chain(self.inspection.efi.as_deref());
        let is_present = roots
            .flat_map(|place| suffixes().map(move |end| format!("{place}{end}")))
            .any(|it| self.exists(&it));
        if !is_present && !path.contains('$') {
            self.problems.push(format!("{file} refers to {path}, which is missing"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRUB: &str = "search --no-floppy --fs-uuid --set=root AB-12\nmenuentry 'Debian' {\n\
        linux /@/boot/vmlinuz-6 root=/dev/mapper/vg-root ro\ninitrd /@/boot/initrd-6\n}\n\
        menuentry 'Another' {\nlinux /other root=/dev/sdz1\n}";

    /// The faults of a sound machine in which `old` is replaced by `new`, in names and contents.
    fn faults(old: &str, new: &str) -> Vec<String> {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in [
            (
                "etc/fstab",
                "/dev/mapper/vg-root / ext4\nLABEL=my\\040data /a xfs\n/dev/mapper/safe /b xfs\n\
                /dev/sdb1 /usb auto noauto\nnas:/c /c nfs\n/dev/disk/by-uuid/AB-12 /boot/efi vfat",
            ),
            ("etc/crypttab", "safe PARTUUID=77-01 none"),
            ("boot/grub/grub.cfg", GRUB),
            ("boot/vmlinuz-6", ""),
            ("boot/initrd-6", ""),
            ("boot/ramdisk", ""),
            ("boot/efi/EFI/BOOT/BOOTX64.EFI", ""),
            ("sbin/init", ""),
        ] {
            let path = root.path().join(if path == old { new } else { path });
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text.replace(old, new)).unwrap();
        }
        let inspection = BootInspection {
            root: root.path().display().to_string(),
            paths: vec!["/dev/mapper/vg-root".into()],
            grub: Some("/boot/grub/grub.cfg".into()),
            efi: Some("/boot/efi".into()),
            kernels: vec![("/boot/vmlinuz-6".into(), "/boot/ramdisk".into())],
            has_loader: true,
            ..BootInspection::default()
        };
        inspection.find_problems("DEVNAME=/dev/loop0p1\nUUID=AB-12\nLABEL=my\\ data\nPART_ENTRY_UUID=77-01")
    }

    #[test]
    fn whatever_the_boot_needs_and_lacks_is_named() {
        assert_eq!(faults("nothing", "at all"), [""; 0]);
        for (old, new, fault) in [
            ("root=/dev/mapper/vg-root", "root=/dev/loop0p1", "grub.cfg refers to /dev/loop0p1"),
            ("=root AB-12", "=root CD-34", "grub.cfg refers to UUID=CD-34"),
            ("noauto", "defaults", "fstab refers to /dev/sdb1"),
            ("77-01", "77-02", "crypttab refers to PARTUUID=77-02"),
            ("@/boot/initrd-6", "initrd-5", "refers to /initrd-5, which is missing"),
            ("boot/grub/grub.cfg", "elsewhere", "no entry"),
            ("boot/efi/EFI/BOOT/BOOTX64.EFI", "elsewhere", "no EFI program for the firmware"),
            ("boot/ramdisk", "elsewhere", "lacks its initial RAM disk"),
            ("sbin/init", "elsewhere", "/sbin/init is missing"),
        ] {
            let found = faults(old, new);
            assert!(found.len() == 1 && found[0].contains(fault), "{new}: {found:?}");
        }
    }
}
