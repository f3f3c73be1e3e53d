//! Captures disks and everything on them, as a tree.
//!
//! Reading (here and in `devices` and `contents`) is separate from building (`build`, which is pure), so any
//! configuration can be tested without a matching machine.

mod build;
mod contents;
mod devices;
mod facts;
mod keys;

use facts::StorageFacts;

use crate::capture::probe::SystemProbe;
use crate::model::storage::StorageLayout;
use crate::parse::{lsblk, mounts};

pub(crate) fn collect(probe: &mut SystemProbe) -> StorageLayout {
    collect_with_probed(probe, "")
}

/// `probed` is blkid output that overrides cached values.
pub(crate) fn collect_with_probed(probe: &mut SystemProbe, probed: &str) -> StorageLayout {
    let mut facts = StorageFacts::default();
    if let Some(file) = probe.capture_file("/etc/fstab") {
        facts.fstab = mounts::parse_fstab(&file);
    }
    if let Some(file) = probe.capture_file("/etc/crypttab") {
        facts.crypttab = mounts::parse_crypttab(&file);
    }
    for file in ["/etc/mdadm/mdadm.conf", "/etc/mdadm.conf", "/etc/lvm/lvm.conf", "/etc/multipath.conf"] {
        probe.capture_file(file);
    }
    if probe.is_live() {
        read_kernel(probe, &mut facts);
        facts.apply_probed(lsblk::parse_blkid(probed));
        devices::read(probe, &mut facts);
        facts.resolve_links(|node| probe.read_link(node));
        contents::read(probe, &mut facts);
    }
    build::build(facts)
}

/// Devices and mounts without the details of their contents, which take many programs to read.
pub(crate) fn collect_summary(probe: &mut SystemProbe) -> StorageLayout {
    let fstab = probe.capture_file("/etc/fstab").map(|file| mounts::parse_fstab(&file)).unwrap_or_default();
    let mut facts = StorageFacts { fstab, ..StorageFacts::default() };
    read_kernel(probe, &mut facts);
    facts.resolve_links(|node| probe.read_link(node));
    build::build(facts)
}

fn read_kernel(probe: &mut SystemProbe, facts: &mut StorageFacts) {
    // lsblk only shows recent changes after udev has processed them.
    probe.run("udevadm.txt", "udevadm", &["settle", "--timeout=10"]);
    // Request all columns: their names differ between versions, and an unknown name is an error.
    let output = probe.run_allowing("lsblk.json", "lsblk", &["-J", "-b", "-O"], &[32, 64]);
    match output.as_deref().map(lsblk::parse) {
        Some(Some(blocks)) => facts.blocks = blocks,
        Some(None) => probe.warn("lsblk did not print a list of devices"),
        None => probe.warn("lsblk did not list the block devices: disks are not captured"),
    }
    // blkid exits with 2 if no device has recognisable contents.
    if let Some(output) = probe.run_allowing("blkid.txt", "blkid", &["-o", "export"], &[2]) {
        facts.blkid = lsblk::parse_blkid(&output);
    }
    let columns = "TARGET,SOURCE,FSTYPE,OPTIONS,FSROOT,PROPAGATION";
    let findmnt_output = probe.run("findmnt.json", "findmnt", &["-J", "-o", columns]);
    facts.mounts = match findmnt_output.as_deref().and_then(mounts::parse_findmnt) {
        Some(found) => found,
        None => probe
            .capture_file("/proc/self/mountinfo")
            .map(|file| mounts::parse_mountinfo(&file))
            .unwrap_or_default(),
    };
    facts.swaps = probe.peek("/proc/swaps").map(|file| mounts::parse_swaps(&file)).unwrap_or_default();
    // Local only, since an unreachable server would block. df exits with 1 if any query fails.
    let columns = "--output=size,used,itotal,iused,target";
    if let Some(output) = probe.run_allowing("df.txt", "df", &["-l", "-B1", columns], &[1]) {
        facts.usage = mounts::parse_df(&output);
    }
}
