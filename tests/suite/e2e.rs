//! Runs one of the end-to-end scenarios in `tests/e2e`. `benches/soak.sh` runs all of them.

use std::process::Command;

use crate::program::finish;
use crate::skip::{are_there, has_root, tool};

#[test]
#[ignore = "system"]
fn a_docker_host_is_set_up_lost_and_replaced_from_its_kit() {
    if !has_root() || !are_there(&["systemd-nspawn", "nsenter", "busybox", "curl", "sqlite3"]) {
        return;
    }
    let inputs = [("LIFEBOAT_TEST_E2E", "the scenarios' Debian"), ("LIFEBOAT_TEST_DOCKER", "compose")];
    if inputs.iter().any(|(name, what)| tool(name, what).is_none()) {
        return;
    }
    let mut scenario = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/run"));
    scenario.arg("docker").env("LB", env!("CARGO_BIN_EXE_lifeboat"));
    let run = finish(scenario);
    assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
}
