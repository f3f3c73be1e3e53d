//! Sets up the test environment before the harness starts. Variables that are already set are left unchanged.

use std::env;

use rustix::fs::{StatVfsMountFlags, XattrFlags, fsetxattr, statvfs};

/// An in-memory directory for temporary files. Lifeboat syncs every object, which dominates a test's time on a disk.
const MEMORY: &str = "/dev/shm";
const MIN_FREE_BYTES: u64 = 3 << 30;

#[used]
#[unsafe(link_section = ".init_array")]
static PREPARE: extern "C" fn() = prepare;

extern "C" fn prepare() {
    // Many tests wait for another process or for a timeout.
    let threads = std::thread::available_parallelism().map_or(1, usize::from) + 2;
    set("RUST_TEST_THREADS", &threads.to_string());
    set("PROPTEST_RNG_SEED", &crate::soak::seed().to_string());
    set("AWS_EC2_METADATA_DISABLED", "true");
    // The sandboxes and containers of system tests have another /dev.
    if !env::args_os().any(|word| word == "--ignored" || word == "--include-ignored") && is_shm_usable() {
        set("TMPDIR", MEMORY);
    }
}

fn set(name: &str, value: &str) {
    if env::var_os(name).is_none() {
        // SAFETY: this runs before `main`, so there is no other thread.
        unsafe { env::set_var(name, value) };
    }
}

/// In a container, /dev/shm is small and mounted noexec. Before Linux 6.6 it has no extended attributes.
fn is_shm_usable() -> bool {
    let has_attributes = |file| fsetxattr(file, "user.test", b"", XattrFlags::empty()).is_ok();
    statvfs(MEMORY).is_ok_and(|it| {
        it.f_bavail * it.f_frsize >= MIN_FREE_BYTES && !it.f_flag.contains(StatVfsMountFlags::NOEXEC)
    }) && tempfile::tempfile_in(MEMORY).is_ok_and(has_attributes)
}
