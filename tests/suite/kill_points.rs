//! Kills the program at a chosen write, so that the kill point does not depend on the machine's speed.

use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;

use crate::servers::succeed;

/// `tests/support/crash.c`, compiled.
pub struct Killer(tempfile::TempDir);

impl Killer {
    pub fn new() -> Self {
        let (dir, mut cc) = (tempfile::tempdir().unwrap(), Command::new("cc"));
        cc.args([
            "-shared",
            "-fPIC",
            "-Wall",
            concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/crash.c"),
            "-o",
        ]);
        cc.arg(dir.path().join("crash.so"));
        succeed(cc);
        Self(dir)
    }

    /// Makes `command` die at write number `at` to the files that match `pattern`.
    pub fn arm(&self, command: &mut Command, pattern: &str, at: usize) {
        command
            .env("LD_PRELOAD", self.0.path().join("crash.so"))
            .env("CRASH_PATH", pattern)
            .env("CRASH_AT", at.to_string());
    }

    /// Runs `command` with that kill point. Returns false if it makes fewer writes, in which case it must succeed.
    pub fn kills(&self, mut command: Command, pattern: &str, at: usize) -> bool {
        self.arm(&mut command, pattern, at);
        let output = command.output().unwrap();
        assert!(output.status.success() || output.status.signal() == Some(9), "{output:?}");
        !output.status.success()
    }
}
