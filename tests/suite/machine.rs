//! A whole machine, end to end: installed, started, backed up from inside, lost, rebuilt by a plan onto an
//! empty and larger disk, started again, and looked at. All of it in QEMU; tests/support/machine does it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use crate::program::finish;

/// Each takes all of this machine.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Programs without which there is no such machine.
const TOOLS: &[&str] = &["debootstrap", "qemu-system-x86_64", "mkfs.ext4", "debugfs", "chroot"];

/// Whether `LIFEBOAT_TEST_MACHINE` is `what` or 1: what takes many minutes and a mirror of packages is done
/// only where it is asked for.
pub fn is_wanted(what: &str) -> bool {
    let wanted = std::env::var("LIFEBOAT_TEST_MACHINE").unwrap_or_default();
    if wanted != "1" && wanted != what {
        crate::skip::skip_optional(format!("it runs only with LIFEBOAT_TEST_MACHINE={what}"));
    }
    wanted == "1" || wanted == what
}

fn is_possible(how: &str) -> bool {
    if how == "uefi" && !Path::new("/usr/share/OVMF/OVMF_CODE_4M.fd").exists() {
        crate::skip::skip("there is no OVMF");
        return false;
    }
    crate::skip::are_there(TOOLS) && crate::skip::has_root()
}

/// Where installed systems are kept from one run to the next.
pub fn cache() -> PathBuf {
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cache");
    std::env::var_os("XDG_CACHE_HOME").map_or_else(home, PathBuf::from).join("lifeboat-ci/machine")
}

fn prove(how: &str) {
    if !is_wanted(how) || !is_possible(how) {
        return;
    }
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/machine");
    let run = |words: &[&Path]| {
        let mut command = Command::new(&script);
        command.args(words);
        finish(command)
    };
    let prepared = run(&[Path::new("prepare"), &cache()]);
    assert_eq!(prepared.status, Some(0), "{prepared:?}");
    let work = tempfile::tempdir().unwrap();
    let program = Path::new(env!("CARGO_BIN_EXE_lifeboat"));
    let words = [Path::new("prove"), &cache(), work.path(), program, Path::new(how)];
    let proved = run(&words);
    assert_eq!(proved.status, Some(0), "{}\n{}", proved.stdout, proved.stderr);
    let times = proved.stdout.lines().filter(|line| line.starts_with("TIME ") || line.starts_with("ACCEL"));
    times.for_each(|line| println!("{how}: {line}"));
    let own: &[&str] = match how {
        "uefi" => &["uefi", "boot-entry"],
        "layers" => &["layers"],
        _ => &[],
    };
    for what in [
        "host-name",
        "database-answers",
        "files",
        "identities",
        "users",
        "swap",
        "mounts",
        "units",
        "grown",
        "system-diff",
    ]
    .iter()
    .chain(own)
    {
        let line = format!("PROVED {what}");
        assert!(proved.stdout.lines().any(|said| said == line), "{what} does not hold:\n{}", proved.stdout);
    }
}

#[test]
fn a_lost_machine_comes_back_on_another_disk_and_starts_by_bios() {
    prove("bios");
}

#[test]
fn a_lost_machine_comes_back_on_another_disk_and_starts_by_uefi() {
    prove("uefi");
}

#[test]
fn arrays_and_volumes_come_back_with_it_on_other_hardware() {
    prove("layers");
}
