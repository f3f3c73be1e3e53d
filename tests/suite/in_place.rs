//! A restore asks before it overwrites contents that no snapshot has. No terminal means no.

use std::fs;
use std::os::unix::fs::symlink;
use std::time::SystemTime;

use crate::plan::traced;
use crate::plan_runs::on_a_terminal;
use crate::program::finish;
use crate::skip::{are_there, has_root, has_script};
use crate::sources::among_mounts;
use crate::world::World;

const PROMPT: &str = "[y/N]";

fn write_old(world: &World, name: &str, contents: &str) {
    fs::write(world.path(name), contents).unwrap();
    fs::File::open(world.path(name)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
}

fn read(world: &World, name: &str) -> String {
    fs::read_to_string(world.path(name)).unwrap()
}

fn place(world: &World, snapshot: &str, name: &str) -> String {
    format!("{snapshot}:{}", world.path(name).display())
}

fn saved() -> World {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for name in ["source/edited", "source/lost"] {
        write_old(&world, name, "saved");
    }
    world.json(&["backup", "source", "--json"]);
    world
}

#[test]
#[ignore = "system"]
fn a_terminal_user_is_prompted_before_unsaved_contents_are_overwritten() {
    if !has_script() {
        return;
    }
    let world = saved();
    let source = format!("latest:{}", world.path("source").display());
    for (options, answer, status, is_asked, edited) in [
        ("--in-place", "", 13, true, "newer"),
        ("--target source", "no", 13, true, "newer"),
        ("--in-place", "y", 0, true, "saved"),
        ("--in-place --yes", "", 0, false, "saved"),
        ("--in-place --json", "", 13, false, "newer"),
        ("--in-place --overwrite never", "", 0, false, "newer"),
        ("--in-place --include lost", "", 0, false, "newer"),
    ] {
        fs::write(world.path("source/edited"), "newer").unwrap();
        let _ = fs::remove_file(world.path("source/lost"));
        let words: Vec<&str> = ["restore", &source].into_iter().chain(options.split(' ')).collect();
        let run = on_a_terminal(&world.command(&words), PROMPT, &[answer]);
        assert_eq!((run.status, run.stdout.contains(PROMPT)), (Some(status), is_asked), "{options}: {run:?}");
        assert!(!is_asked || run.stdout.contains("source/edited"), "{run:?}");
        assert_eq!(fs::read_to_string(world.path("source/edited")).unwrap(), edited, "{options}");
        assert_eq!(world.path("source/lost").exists(), status == 0, "{options}");
    }
}

#[test]
#[ignore = "system"]
fn with_piped_output_an_interactive_command_prompts_and_a_script_does_not() {
    if !has_script() {
        return;
    }
    let world = saved();
    let program = world.command(&["restore", "latest", "--in-place"]);
    fs::write(world.path("source/edited"), "newer").unwrap();
    for (options, is_asked) in [("-ic", true), ("-c", false)] {
        let mut shell = std::process::Command::new("sh");
        shell
            .args([options, r#""$@" 2>&1 | tee log"#, "sh"])
            .arg(program.get_program())
            .args(program.get_args());
        shell
            .envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))))
            .current_dir(world.path(""));
        let run = on_a_terminal(&shell, PROMPT, &["n"]);
        assert_eq!(
            (read(&world, "source/edited").as_str(), run.stdout.contains(PROMPT)),
            ("newer", is_asked),
            "{run:?}"
        );
    }
}

#[test]
fn without_a_terminal_nothing_is_changed_and_the_printed_command_goes_ahead() {
    let world = saved();
    let (folder, file) = (place(&world, "latest", "source"), place(&world, "latest", "source/edited"));
    fs::create_dir(world.path("desk")).unwrap();
    for (words, victim) in [
        (&["latest", "--in-place"][..], "source/edited"),
        (&[&folder, "--target", "source", "--delete"], "source/edited"),
        (&[&folder, "--target", "desk", "--verify"], "desk/edited"),
        (&[&file, "--to-file", "desk/notes"], "desk/notes"),
    ] {
        // Neither size nor time shows the change.
        write_old(&world, victim, "today");
        let _ = fs::remove_file(world.path("source/lost"));
        let run = world.run(&[&["restore"], words].concat());
        assert!(run.status == Some(13) && run.stderr.contains(victim), "{words:?} {run:?}");
        assert!(read(&world, victim) == "today" && !world.path("source/lost").exists(), "{words:?}");
        let error: serde_json::Value =
            serde_json::from_str(&world.run(&[&["restore", "--json"], words].concat()).stdout).unwrap();
        assert_eq!(error["unsaved"]["count"], 1, "{error}");
        let printed: Vec<&str> = run.stderr.split('`').nth(1).unwrap().split(' ').skip(1).collect();
        assert_eq!(printed, [&["restore"], words, &["--yes"]].concat());
        assert_eq!((world.run(&printed).status, read(&world, victim).as_str()), (Some(0), "saved"));
    }
}

#[test]
fn contents_that_a_snapshot_has_raise_no_question() {
    let world = saved();
    let link = world.path("source/link");
    for version in ["second", "third one", "the fourth"] {
        fs::write(world.path("source/edited"), version).unwrap();
        let _ = fs::remove_file(&link);
        symlink(version, &link).unwrap();
        world.json(&["backup", "source", "--json"]);
    }
    let restore = |name: &str, words: &[&str]| {
        world.run(&[&["restore", &place(&world, name, "source")], words].concat()).status
    };
    for (name, version) in [("latest~1", "third one"), ("latest~2", "second"), ("latest", "the fourth")] {
        assert_eq!(
            (restore(name, &["--in-place"]), read(&world, "source/edited")),
            (Some(0), version.into())
        );
        assert_eq!(
            (restore(name, &["-t", "standby"]), read(&world, "standby/edited")),
            (Some(0), version.into())
        );
        assert_eq!(restore(name, &["-t", "standby", "--verify"]), Some(0));
    }
    fs::write(world.path("standby/edited"), "").unwrap();
    assert_eq!(restore("latest", &["-t", "standby"]), Some(0), "an empty file has no contents");
    fs::remove_file(&link).unwrap();
    symlink("elsewhere", &link).unwrap();
    assert_eq!(restore("latest", &["--in-place"]), Some(13));
    // Its chunks are still stored, but only until the next prune.
    world.json(&["forget", "latest", "--json"]);
    assert_eq!(restore("latest", &["-t", "standby"]), Some(13));
}

#[test]
fn a_plan_asks_for_work_that_has_appeared_since_it_was_built() {
    for (key, status, contents) in [("", 13, "today"), ("overwrite = 'if-changed'", 0, "saved")] {
        let world = saved();
        let (root, from) = (world.path("site"), world.path("source"));
        fs::create_dir(&root).unwrap();
        let plan = format!(
            "schema = 'lifeboat.plan-file/1'\nname = 'site'\n[target]\nkind = 'running-system'\nroot = {root:?}\n\
             [component.files]\nkind = 'files'\nfrom = {from:?}\n{key}"
        );
        fs::write(world.path("plan.toml"), plan).unwrap();
        let built = world.json(&["plan", "build", "plan.toml", "--json"]);
        fs::write(root.join("edited"), "today").unwrap();
        let run = world.run(&["plan", "apply", built["id"].as_str().unwrap()]);
        assert_eq!((run.status, read(&world, "site/edited").as_str()), (Some(status), contents), "{run:?}");
        assert!(status == 0 || run.stderr.contains("site/edited") && !root.join("lost").exists(), "{run:?}");
    }
}

#[test]
#[ignore = "system"]
fn a_rotted_file_that_is_named_singly_is_repaired_without_a_question() {
    let script = r#"truncate -s 16M disk; mkfs.ext4 -q disk; mkdir m; mount -o loop disk m
        for how in "latest:$PWD/m/file" "latest --include file"; do
            echo "intact $how" > m/file; sleep 0.1; $LB backup m; umount m
            for at in $(grep -abo intact disk | cut -d: -f1); do printf rotten | dd of=disk bs=1 conv=notrunc seek=$at; done
            mount -o loop disk m; grep rotten m/file
            $LB restore $how --in-place; grep intact m/file
        done"#;
    if has_root()
        && are_there(&["mkfs.ext4"])
        && let Some(run) = among_mounts(&World::new(), script)
    {
        assert_eq!(run.status, Some(0), "{run:?}");
    }
}

#[test]
#[ignore = "system"]
fn other_processes_are_inspected_only_if_a_database_could_be_corrupted() {
    if !are_there(&["strace"]) {
        return;
    }
    let world = saved();
    // Whether the restore reads the name of this process, and its open files.
    let looks = |place: &str| {
        let run = finish(traced(&world, &["restore", "latest", place, "--yes"], &["-e", "trace=%file"]));
        assert_eq!(run.status, Some(0), "{run:?}");
        ["comm", "fd"].map(|name| run.stderr.contains(&format!("/proc/{}/{name}", std::process::id())))
    };
    assert_eq!(looks("--target=new"), [false, false]);
    fs::write(world.path("source/edited"), "newer").unwrap();
    assert_eq!(looks("--in-place"), [true, false]);
    fs::write(world.path("source/edited"), "SQLite format 3\0").unwrap();
    assert_eq!(looks("--in-place"), [true, true]);
}
