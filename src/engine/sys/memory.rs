//! The memory of this machine and of this process.

use std::fs;
use std::path::Path;

/// Where control groups are mounted.
const CGROUP_ROOT: &str = "/sys/fs/cgroup";

/// The default memory limit: at most a quarter of the machine's memory, because other work runs too, and three quarters
/// of the cgroup limit, which also covers the page cache and child processes.
pub fn default_limit_bytes() -> u64 {
    let system = rustix::system::sysinfo();
    // The field's type differs between architectures.
    #[allow(clippy::unnecessary_cast)]
    let machine_bytes = (system.totalram as u64).saturating_mul(system.mem_unit.into());
    // In an LXC container only this file has the limit: the control group that sets it is not visible.
    let meminfo_bytes =
        fs::read_to_string("/proc/meminfo").ok().and_then(|text| field_bytes(&text, "MemTotal:"));
    let machine_bytes = machine_bytes.min(meminfo_bytes.filter(|bytes| *bytes > 0).unwrap_or(u64::MAX));
    let self_cgroups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    (machine_bytes / 4).min(cgroup_limit_bytes(Path::new(CGROUP_ROOT), &self_cgroups) / 4 * 3)
}

/// The lowest limit among the cgroups in `self_cgroups` (the contents of /proc/self/cgroup) and their ancestors.
fn cgroup_limit_bytes(cgroup_root: &Path, self_cgroups: &str) -> u64 {
    let mut lowest = u64::MAX;
    for (controllers, group) in
        self_cgroups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'))
    {
        let files: &[&str] = match controllers {
            "" => &["memory.max", "memory.high"],
            "memory" => &["memory.limit_in_bytes"],
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let read =
                |file: &&str| fs::read_to_string(cgroup_root.join(controllers).join(group).join(file)).ok();
            // Without a limit, the file says `max`.
            lowest = files.iter().filter_map(|file| read(file)?.trim().parse().ok()).fold(lowest, u64::min);
        }
    }
    lowest
}

/// Makes large allocations go back to the system when they are freed, at the price of faulting them in again.
/// glibc otherwise keeps them in a heap for each thread, which added 40 MB to a backup to a bucket.
pub fn release_large_allocations_on_free() {
    #[cfg(target_env = "gnu")]
    // SAFETY: both settings may be changed at any time, and only decide where memory comes from.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, 512 << 10);
        libc::mallopt(libc::M_TRIM_THRESHOLD, 2 << 20);
    }
}

/// The resident memory of this process, if the system reports it.
pub(crate) fn resident_bytes() -> Option<u64> {
    let pages: u64 = fs::read_to_string("/proc/self/statm").ok()?.split(' ').nth(1)?.parse().ok()?;
    pages.checked_mul(rustix::param::page_size() as u64)
}

/// The most resident memory that this process has had, if the system reports it.
pub fn peak_bytes() -> Option<u64> {
    field_bytes(&fs::read_to_string("/proc/self/status").ok()?, "VmHWM:")
}

/// The value of a line such as `MemTotal:  524288 kB`.
fn field_bytes(text: &str, name: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    value.strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_on_the_way_up_counts_in_both_versions_of_control_groups() {
        let mounted = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("a/memory.max", "500\n"),
            ("a/b/memory.max", "max\n"),
            ("a/b/memory.high", "700\n"),
            ("c/memory.high", "400\n"),
            ("memory/memory.limit_in_bytes", "900\n"),
            ("memory/a/memory.limit_in_bytes", "300\n"),
        ] {
            let path = mounted.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let lowest = |own| cgroup_limit_bytes(mounted.path(), own);
        assert_eq!([lowest("0::/a/b\n"), lowest("0::/c\n"), lowest("0::/\n")], [500, 400, u64::MAX]);
        assert_eq!(lowest("5:cpu:/c\n4:memory:/a/b\n0::/\n"), 300);
        // A container sees its own group at the top, whatever it is called outside.
        assert_eq!(lowest("4:memory:/docker/0123\n"), 900);
    }
}
