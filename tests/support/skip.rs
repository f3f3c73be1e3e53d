//! Skips a test whose tool or privilege is missing, and says at the end of the run how many were skipped.
//!
//! Rust's test harness cannot skip at run time: such a test counts as passed, and what it prints is hidden.
//! The summary therefore goes straight to standard error, when the process ends.
//! A test may assume only a C compiler and what every Linux has: a shell, bash, coreutils, findutils, diffutils, grep,
//! sed and tar. For anything else it calls a probe here, which records the skip and returns false, and the test is
//! marked `#[ignore = "system"]`. CI allows no skip in either tier.

use std::collections::BTreeMap;
use std::ffi::c_int;
use std::fmt::Display;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, Once};

/// The reason for each test that was skipped.
static SKIPPED: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

unsafe extern "C" {
    safe fn atexit(function: extern "C" fn()) -> c_int;
}

/// Whether a missing tool is a failure, as in CI.
fn is_all_required() -> bool {
    std::env::var_os("LIFEBOAT_TEST_REQUIRE_ALL").is_some_and(|value| value != "0" && !value.is_empty())
}

/// Records that the running test, or a part of it, is skipped because of `why`. The caller must then return.
#[track_caller]
pub fn skip(why: impl Display) {
    assert!(!is_all_required(), "{why}, and LIFEBOAT_TEST_REQUIRE_ALL is set");
    static SUMMARY: Once = Once::new();
    SUMMARY.call_once(|| assert_eq!(atexit(print_summary), 0));
    // A thread that a test has started has no name.
    let file = std::panic::Location::caller().file();
    let test = std::thread::current().name().unwrap_or(file).to_owned();
    SKIPPED.lock().unwrap().insert(test, why.to_string());
}

/// Returns `holds`, and notes a skip if it is false.
#[track_caller]
fn need(holds: bool, why: impl Display) -> bool {
    if !holds {
        skip(why);
    }
    holds
}

/// Finds `program` in the usual directories, or in Debian's directory for PostgreSQL's servers.
pub fn find(program: &str) -> Option<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut places: Vec<PathBuf> = versions.map(|entry| entry.path().join("bin")).collect();
    places.sort_by(|one, other| other.cmp(one));
    places.extend(["/usr/bin", "/usr/sbin", "/bin", "/sbin", "/usr/local/bin"].map(PathBuf::from));
    places.into_iter().map(|place| place.join(program)).find(|path| path.is_file())
}

/// Whether all of `programs` are installed.
#[track_caller]
pub fn are_there(programs: &[&str]) -> bool {
    let missing: Vec<&str> = programs.iter().copied().filter(|program| find(program).is_none()).collect();
    need(missing.is_empty(), format!("not installed: {}", missing.join(", ")))
}

/// The program that `variable` points to, or else the one called `name` in PATH.
#[track_caller]
pub fn tool(variable: &str, name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let in_path = || std::env::split_paths(&path).map(|dir| dir.join(name)).find(|path| path.is_file());
    let found = std::env::var_os(variable).map(PathBuf::from).or_else(in_path);
    need(found.is_some(), format!("not installed: {name} (or name it in {variable})"));
    found
}

#[track_caller]
pub fn has_root() -> bool {
    need(rustix::process::geteuid().is_root(), "it takes root")
}

/// Whether `program` is installed, and succeeds with `words`.
#[track_caller]
fn works(program: &str, words: &[&str], why: &str) -> bool {
    let succeeds = |path| Command::new(path).args(words).output().is_ok_and(|done| done.status.success());
    are_there(&[program]) && need(find(program).is_some_and(succeeds), why)
}

/// Whether the test can mount in a namespace of its own, and act as other users there.
#[track_caller]
pub fn can_mount() -> bool {
    has_root()
        && are_there(&["mount", "setpriv"])
        && works("unshare", &["--mount", "true"], "mount namespaces are not allowed here")
}

/// Whether commands can be confined to a sandbox.
#[track_caller]
pub fn can_confine() -> bool {
    can_mount() && works("unshare", &["--net", "--pid", "--fork", "true"], "namespaces are not allowed here")
}

/// Whether the test can make and mount file systems in image files.
#[track_caller]
pub fn has_loop_devices() -> bool {
    can_mount() && are_there(&["mkfs.ext4"]) && works("losetup", &["--find"], "there are no loop devices")
}

/// Whether a program can be run on a terminal of its own.
#[track_caller]
pub fn has_script() -> bool {
    are_there(&["script"])
}

extern "C" fn print_summary() {
    let Ok(skipped) = SKIPPED.lock() else { return };
    let lines: String = skipped.iter().map(|(test, why)| format!("    {test}: {why}\n")).collect();
    let _ = writeln!(
        std::io::stderr(),
        "{} of these tests were skipped, wholly or in part:\n{lines}",
        skipped.len()
    );
}
