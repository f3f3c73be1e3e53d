//! A plan never overwrites a disk that it must not touch: a matrix on loop devices.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::plan_runs::{has_script, on_a_terminal};
use crate::program::Run;
use crate::world::World;

const MIB: u64 = 1 << 20;

/// A disk of the captured machine, as a plan file names it, and its size.
struct Captured {
    from: String,
    size: u64,
}

/// A world whose snapshot includes the system state. Reports a skip and returns `None` if this machine cannot capture
/// it.
fn world() -> Option<(World, Captured)> {
    let skip = |why: &str| {
        crate::skip::skip(why);
        None
    };
    if !crate::skip::has_loop_devices() {
        return None;
    }
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/a"), "contents").unwrap();
    let run = world.run(&["backup", "source", "--system"]);
    assert!(matches!(run.status, Some(0 | 3)), "{run:?}");
    let run = world.run(&["cat", "latest:/.lifeboat/system/system.json"]);
    let state: Value = serde_json::from_str(&run.stdout).unwrap();
    let devices = state["storage"]["devices"].as_array().cloned().unwrap_or_default();
    let disk = devices.iter().find(|device| device["kind"]["type"] == "disk" && !device["content"].is_null());
    let Some(disk) = disk else { return skip("this machine tells of no disk") };
    let from = match (disk["kind"]["serial"].as_str(), disk["kind"]["wwn"].as_str()) {
        (Some(serial), _) => format!("serial:{serial}"),
        (None, Some(wwn)) => format!("wwn:{wwn}"),
        (None, None) => format!("path:{}", disk["name"].as_str().unwrap()),
    };
    Some((world, Captured { from, size: disk["size_bytes"].as_u64().unwrap() }))
}

/// A loop device on a file of `size` bytes, detached when dropped.
struct Loop {
    device: String,
    file: PathBuf,
}

impl Loop {
    fn new(world: &World, name: &str, size: u64) -> Self {
        let file = world.path(name);
        fs::File::create(&file).unwrap().set_len(size).unwrap();
        let output = Command::new("losetup").args(["--find", "--show"]).arg(&file).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Self { device: String::from_utf8(output.stdout).unwrap().trim().to_owned(), file }
    }

    /// The first bytes of the disk, which every file system and partition table modifies.
    fn first_bytes(&self) -> Vec<u8> {
        use std::io::Read as _;
        let mut bytes = Vec::new();
        fs::File::open(&self.file).unwrap().take(4 * MIB).read_to_end(&mut bytes).unwrap();
        bytes
    }
}

impl Drop for Loop {
    fn drop(&mut self) {
        let _ = Command::new("losetup").args(["--detach", &self.device]).status();
    }
}

fn sh(script: &str) {
    let status = Command::new("/bin/sh").args(["-ec", script]).status().unwrap();
    assert!(status.success(), "{script}");
}

fn plan_file(world: &World, captured: &Captured, to: &str, more: &str) -> String {
    let (from, root) = (&captured.from, world.path("mnt"));
    let text = format!(
        "schema = \"lifeboat.plan-file/1\"\nname = \"machine\"\n{more}\n[target]\nkind = \"bare-metal\"\n\
         root = {root:?}\n[[disk]]\nfrom = {from:?}\nto = {to:?}\n#WIPE\n\
         [component.disks]\nkind = \"disks\"\n\
         [component.fs]\nkind = \"file-systems\"\n"
    );
    let path = world.path("machine.toml");
    fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

fn built(world: &World, file: &str) -> Result<String, Run> {
    let run = world.run(&["plan", "build", file, "--json"]);
    match run.status {
        Some(0) => {
            let plan: Value = serde_json::from_str(&run.stdout).unwrap();
            Ok(plan["id"].as_str().unwrap().to_owned())
        }
        _ => Err(run),
    }
}

/// Asserts that the run exited with `status` and printed `says`, and that the disk is unchanged.
fn assert_refused(run: &Run, status: i32, says: &str, disk: &Loop, before: &[u8]) {
    assert_eq!(run.status, Some(status), "{says}: {run:?}");
    assert!(run.stderr.contains(says), "{says}: {run:?}");
    assert!(disk.first_bytes() == before, "{says}: the disk was written to");
}

#[test]
#[ignore = "system"]
fn a_wrong_busy_protected_or_unconfirmed_disk_is_not_touched() {
    let Some((world, captured)) = world() else { return };
    let disk = Loop::new(&world, "disk", captured.size + (64 << 20));
    let to = disk.device.clone();
    let empty = disk.first_bytes();
    let apply = |id: &str, confirm: &str| world.run(&["plan", "apply", id, "--confirm", confirm]);

    let run = built(&world, &plan_file(&world, &captured, "serial:NO-SUCH-DISK", "")).unwrap_err();
    assert_refused(&run, 1, "no disk on this machine has this identity", &disk, &empty);
    let protect = format!("protect = [{to:?}]");
    let run = built(&world, &plan_file(&world, &captured, &to, &protect)).unwrap_err();
    assert_refused(&run, 2, "protect", &disk, &empty);

    let file = plan_file(&world, &captured, &to, "");
    let id = built(&world, &file).unwrap();
    let mut command = world.command(&["plan", "apply", &id]);
    command.stdin(std::process::Stdio::null());
    let run = crate::program::finish(command);
    assert_refused(&run, 13, "was not confirmed", &disk, &empty);
    let run = apply(&id, "/dev/loop99");
    assert_refused(&run, 13, "was not confirmed", &disk, &empty);
    if has_script() {
        // At a terminal, only the disk's name is accepted, and three wrong answers abort the run.
        let typed = ["yes", "/dev/sda", ""];
        let run = on_a_terminal(&world.command(&["plan", "apply", &id]), "Type its name", &typed);
        assert_eq!(run.status, Some(13), "{run:?}");
        assert_eq!(run.stdout.matches(&format!("Type its name ({to})")).count(), 3, "{run:?}");
        assert!(run.stdout.contains("the name does not match") && disk.first_bytes() == empty, "{run:?}");
    }

    sh(&format!("mkfs.ext4 -q {to}"));
    let filled = disk.first_bytes();
    let run = apply(&id, &to);
    assert_refused(&run, 1, "it contains ext4 data", &disk, &filled);

    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace("#WIPE", "wipe = true")).unwrap();
    let id = built(&world, &file).unwrap();
    let at = world.path("mounted");
    fs::create_dir(&at).unwrap();
    sh(&format!("mount -o ro {to} {}", at.display()));
    let run = apply(&id, &to);
    let rebuilt = built(&world, &file).unwrap_err();
    let shown = world.run(&["plan", "show", &id]);
    sh(&format!("umount {}", at.display()));
    assert_refused(&run, 1, "mounted at", &disk, &filled);
    assert_refused(&rebuilt, 1, "mounted at", &disk, &filled);
    assert!(shown.status == Some(0) && shown.stderr.contains("cannot be applied now"), "{shown:?}");
    let shown = world.run(&["plan", "show", &id]);
    assert!(!shown.stderr.contains("cannot be applied"), "{shown:?}");

    // The sandboxes of other tests may hold a copy of the mount until they exit.
    sh(&format!("timeout 60 sh -c 'until mkswap {to} >/dev/null 2>&1; do sleep 0.1; done'; swapon {to}"));
    let swap = disk.first_bytes();
    let run = apply(&id, &to);
    sh(&format!("swapoff {to}"));
    assert_refused(&run, 1, "swap on", &disk, &swap);

    let run = if has_script() {
        on_a_terminal(&world.command(&["plan", "apply", &id]), "Type its name", &["no", &to])
    } else {
        apply(&id, &to)
    };
    assert_eq!(run.status, Some(0), "at last it may: {run:?}");
    assert!(disk.first_bytes() != swap);
}

#[test]
#[ignore = "system"]
fn a_disk_that_was_swapped_or_has_shrunk_is_not_touched() {
    let Some((world, captured)) = world() else { return };
    let disk = Loop::new(&world, "disk", captured.size + (64 << 20));
    let to = disk.device.clone();
    let id = built(&world, &plan_file(&world, &captured, &to, "")).unwrap();
    sh(&format!("losetup --detach {to}"));
    let other = world.path("other");
    fs::File::create(&other).unwrap().set_len(captured.size / 2).unwrap();
    sh(&format!("losetup {to} {}", other.display()));
    let swapped = Loop { device: to.clone(), file: other };
    std::mem::forget(disk);
    let before = swapped.first_bytes();
    let run = world.run(&["plan", "apply", &id, "--confirm", &to]);
    assert_refused(&run, 1, "is out of date", &swapped, &before);
    let run = world.run(&["plan", "apply", &id, "--confirm", &to, "--accept-changes"]);
    assert_refused(&run, 1, "when the plan was built", &swapped, &before);
}

#[test]
#[ignore = "system"]
fn the_disk_that_contains_the_repository_is_not_touched() {
    let Some((world, captured)) = world() else { return };
    let disk = Loop::new(&world, "disk", captured.size + (64 << 20));
    let to = disk.device.clone();
    let (old, new) = (world.path("repo"), world.path("moved"));
    fs::create_dir(&new).unwrap();
    let file = plan_file(&world, &captured, &to, "");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace("#WIPE", "wipe = true")).unwrap();
    let id = built(&world, &file).unwrap();
    sh(&format!(
        "mkfs.ext4 -q {to}; mount {to} {}; cp -a {}/. {}",
        new.display(),
        old.display(),
        new.display()
    ));
    let runs = [&["plan", "apply", &id, "--confirm", &to][..], &["plan", "build", &file]].map(|words| {
        let mut command = world.command(words);
        command.env("LIFEBOAT_REPO", &new);
        crate::program::finish(command)
    });
    sh(&format!("umount {}", new.display()));
    for run in runs {
        assert_eq!(run.status, Some(1), "{run:?}");
        assert!(run.stderr.contains("it contains") && run.stderr.contains("moved"), "{run:?}");
    }
}

/// Runs the program with a private udev database that reports these serial numbers.
fn with_serials(world: &World, serials: &[(&Loop, &str)], words: &[&str]) -> Run {
    let mut script = String::from("mount -t tmpfs none /run; mkdir -p /run/udev/data; ");
    for (disk, serial) in serials {
        let minor = disk.device.strip_prefix("/dev/loop").unwrap();
        script.push_str(&format!("echo E:ID_SERIAL_SHORT={serial} > /run/udev/data/b7:{minor}; "));
    }
    script.push_str("exec \"$@\"");
    let plain = world.command(words);
    let mut command = Command::new("unshare");
    command.args(["--mount", "--", "/bin/sh", "-ec", &script, "sh"]);
    command.arg(plain.get_program()).args(plain.get_args()).env_clear();
    command.current_dir(plain.get_current_dir().unwrap());
    for (name, value) in plain.get_envs() {
        command.env(name, value.unwrap());
    }
    crate::program::finish(command)
}

#[test]
#[ignore = "system"]
fn a_disk_is_found_by_its_serial_number_and_a_duplicate_number_matches_no_disk() {
    let Some((world, captured)) = world() else { return };
    let (one, other) =
        (Loop::new(&world, "one", captured.size + MIB), Loop::new(&world, "other", captured.size + MIB));
    let file = plan_file(&world, &captured, "serial:TWIN-7", "");
    let build =
        |serials: &[(&Loop, &str)]| with_serials(&world, serials, &["plan", "build", &file, "--json"]);
    let twins = build(&[(&one, "TWIN-7"), (&other, "TWIN-7")]);
    assert_eq!(twins.status, Some(1), "{twins:?}");
    assert!(twins.stderr.contains("all have this identity, so it is ambiguous"), "{twins:?}");
    assert!(twins.stderr.contains(&one.device) && twins.stderr.contains(&other.device), "{twins:?}");

    let built = build(&[(&one, "TWIN-7"), (&other, "OTHER-8")]);
    assert_eq!(built.status, Some(0), "{built:?}");
    let plan: Value = serde_json::from_str(&built.stdout).unwrap();
    let id = plan["id"].as_str().unwrap();
    let empty = one.first_bytes();
    let apply = |serials: &[(&Loop, &str)], confirm: &str| {
        with_serials(&world, serials, &["plan", "apply", id, "--confirm", confirm])
    };
    // A second disk with the same serial number has appeared since.
    let run = apply(&[(&one, "TWIN-7"), (&other, "TWIN-7")], "serial:TWIN-7");
    assert_eq!(run.status, Some(1), "{run:?}");
    assert!(run.stderr.contains("it is ambiguous"), "{run:?}");
    assert!(one.first_bytes() == empty && other.first_bytes() == empty);
    // The disks were swapped: the old device node no longer confirms the disk, and the serial number finds it at the
    // other.
    let swapped = [(&one, "OTHER-8"), (&other, "TWIN-7")];
    let run = apply(&swapped, &one.device);
    assert_eq!(run.status, Some(13), "{run:?}");
    assert!(one.first_bytes() == empty && other.first_bytes() == empty);
    let run = apply(&swapped, "serial:TWIN-7");
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(one.first_bytes() == empty, "the disk at the old node was written to");
    assert!(other.first_bytes() != empty);
}

#[test]
#[ignore = "system"]
fn a_disk_that_is_too_small_is_refused_before_anything_is_planned_on_it() {
    let Some((world, captured)) = world() else { return };
    let disk = Loop::new(&world, "small", captured.size / 2);
    let empty = disk.first_bytes();
    let run = built(&world, &plan_file(&world, &captured, &disk.device, "")).unwrap_err();
    assert_refused(&run, 2, "is too small", &disk, &empty);
}
