//! An in-place restore prompts before it overwrites newer files, but only in interactive use.

use std::fs;
use std::time::SystemTime;

use crate::plan::traced;
use crate::plan_runs::on_a_terminal;
use crate::program::finish;
use crate::skip::{are_there, has_script};
use crate::world::World;

const PROMPT: &str = "[y/N]";

fn saved() -> World {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for name in ["source/edited", "source/lost"] {
        fs::write(world.path(name), "saved").unwrap();
        fs::File::open(world.path(name)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    }
    world.json(&["backup", "source", "--json"]);
    world
}

#[test]
#[ignore = "system"]
fn a_terminal_user_is_prompted_before_newer_files_are_overwritten() {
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
        ("--in-place --json", "", 0, false, "saved"),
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
    for (options, edited) in [("-ic", "newer"), ("-c", "saved")] {
        let mut shell = std::process::Command::new("sh");
        shell
            .args([options, r#""$@" 2>&1 | tee log"#, "sh"])
            .arg(program.get_program())
            .args(program.get_args());
        shell
            .envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))))
            .current_dir(world.path(""));
        let run = on_a_terminal(&shell, PROMPT, &["n"]);
        assert_eq!(fs::read_to_string(world.path("source/edited")).unwrap(), edited, "{run:?}");
    }
}

#[test]
fn a_script_is_not_prompted() {
    let world = saved();
    fs::write(world.path("source/edited"), "newer").unwrap();
    assert_eq!(world.run(&["restore", "latest", "--in-place"]).status, Some(0));
    assert_eq!(fs::read_to_string(world.path("source/edited")).unwrap(), "saved");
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
        let run = finish(traced(&world, &["restore", "latest", place], &["-e", "trace=%file"]));
        assert_eq!(run.status, Some(0), "{run:?}");
        ["comm", "fd"].map(|name| run.stderr.contains(&format!("/proc/{}/{name}", std::process::id())))
    };
    assert_eq!(looks("--target=new"), [false, false]);
    fs::write(world.path("source/edited"), "newer").unwrap();
    assert_eq!(looks("--in-place"), [true, false]);
    fs::write(world.path("source/edited"), "SQLite format 3\0").unwrap();
    assert_eq!(looks("--in-place"), [true, true]);
}
