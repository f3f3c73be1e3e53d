//! The conditions under which tests run, set before the harness starts. A variable that is set already stays.

use std::env;

use rustix::fs::{StatVfsMountFlags, XattrFlags, fsetxattr, statvfs};

/// Lifeboat makes every object durable, which takes most of a test's time on a disk.
const MEMORY: &str = "/dev/shm";
const ROOM_BYTES: u64 = 3 << 30;

#[used]
#[unsafe(link_section = ".init_array")]
static PREPARE: extern "C" fn() = prepare;

extern "C" fn prepare() {
    // Many tests wait for another process or for a timeout.
    let threads = std::thread::available_parallelism().map_or(1, usize::from) + 2;
    set("RUST_TEST_THREADS", &threads.to_string());
    set("PROPTEST_RNG_SEED", &crate::campaign::seed().to_string());
    set("AWS_EC2_METADATA_DISABLED", "true");
    // The sandboxes and containers of system tests have another /dev.
    if !env::args_os().any(|word| word == "--ignored" || word == "--include-ignored") && is_memory_fit() {
        set("TMPDIR", MEMORY);
    }
}

fn set(name: &str, value: &str) {
    if env::var_os(name).is_none() {
        // SAFETY: this runs before `main`, so there is no other thread.
        unsafe { env::set_var(name, value) };
    }
}

/// In a container it is small and runs no programs; before Linux 6.6 it has no extended attributes.
fn is_memory_fit() -> bool {
    let has_attributes = |file| fsetxattr(file, "user.test", b"", XattrFlags::empty()).is_ok();
    statvfs(MEMORY).is_ok_and(|it| {
        it.f_bavail * it.f_frsize >= ROOM_BYTES && !it.f_flag.contains(StatVfsMountFlags::NOEXEC)
    }) && tempfile::tempfile_in(MEMORY).is_ok_and(has_attributes)
}
