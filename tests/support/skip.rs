//! Skips a test whose tool or privilege is missing, and says at the end of the run how many were skipped.
//!
//! Rust's test harness knows no skipping at run time: such a test counts as passed, and what it prints is hidden.
//! The summary therefore goes straight to standard error, when the process ends. All three test binaries use this file.

use std::collections::BTreeMap;
use std::ffi::c_int;
use std::fmt::Display;
use std::io::Write as _;
use std::sync::{Mutex, Once};

/// The reason for each test that was skipped.
static SKIPPED: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

unsafe extern "C" {
    safe fn atexit(function: extern "C" fn()) -> c_int;
}

/// Whether a missing tool is a failure, as in CI.
pub fn is_all_required() -> bool {
    std::env::var_os("LIFEBOAT_TEST_REQUIRE_ALL").is_some_and(|value| value != "0" && !value.is_empty())
}

/// Notes that the running test, or a part of it, is skipped because of `why`; the caller returns.
#[track_caller]
pub fn skip(why: impl Display) {
    assert!(!is_all_required(), "{why}, and LIFEBOAT_TEST_REQUIRE_ALL is set");
    static SUMMARY: Once = Once::new();
    SUMMARY.call_once(|| assert_eq!(atexit(print_summary), 0));
    let test = std::thread::current().name().unwrap_or("a test").to_owned();
    SKIPPED.lock().unwrap().insert(test, why.to_string());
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
