//! Configured jobs: which ones run, their hooks, and how failures are reported.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use crate::program::{Run, finish};
use crate::world::{World, wait_for};

/// A world with `text` as its configuration, and something to back up.
fn world(text: &str) -> World {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "contents").unwrap();
    fs::write(world.path("lifeboat.toml"), text).unwrap();
    world
}

fn command(world: &World, words: &[&str]) -> std::process::Command {
    let mut command = world.command(words);
    command.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml"));
    command
}

fn run(world: &World, words: &[&str]) -> Run {
    finish(command(world, words))
}

/// The lines that the hooks have logged since the last call.
fn log(world: &World) -> String {
    let text = fs::read_to_string(world.path("log")).unwrap_or_default();
    let _ = fs::remove_file(world.path("log"));
    text
}

/// Hooks that log each time they run.
const HOOKS: &str = "before = 'echo before >> log'\n\
    after = ['echo after $LIFEBOAT_STATUS >> log; exit 1', 'echo again >> log']\n\
    on_failure = 'echo \"failed $LIFEBOAT_JOB: $LIFEBOAT_ERROR\" >> log'\n";

#[test]
fn every_failure_is_reported_and_the_before_hook_is_undone() {
    let hooks = HOOKS.replace("; exit 1", "");
    for (name, sources, before, variable, said) in [
        ("source", "/no/such/source", "true", ("X", "x"), "/no/such/source"),
        ("before", "source", "echo half >> log; exit 3", ("X", "x"), "exited with status 3"),
        ("repository", "source", "true", ("LIFEBOAT_REPO", "/no/such/repository"), "/no/such/repository"),
        ("key", "source", "true", ("LIFEBOAT_IDENTITY_FILE", "/no/such/key"), "/no/such/key"),
    ] {
        let hooks =
            hooks.replace("'echo before >> log'", &format!("['echo before >> log', '{before}', 'echo on']"));
        let world = world(&format!("[job.{name}]\nsources = '{sources}'\n[job.{name}.hooks]\n{hooks}"));
        let run = finish({
            let mut command = command(&world, &["backup", name]);
            command.env(variable.0, variable.1);
            command
        });
        let status = run.status.unwrap();
        assert_ne!(status, 0, "{run:?}");
        let log = log(&world).replace("half\n", "");
        let expected = format!("before\nafter {status}\nagain\nfailed {name}: ");
        assert!(log.starts_with(&expected) && log.contains(said), "{name}: {log}\n{run:?}");
    }
}

#[test]
fn a_failed_after_hook_is_a_failure_and_the_next_hook_still_runs() {
    let world = world(&format!("[job.app]\nsources = 'source'\n[job.app.hooks]\n{HOOKS}"));
    let run = run(&world, &["backup", "app"]);
    assert!(run.status == Some(1) && run.stderr.contains("the backup itself is valid"), "{run:?}");
    let log = log(&world);
    assert!(log.starts_with("before\nafter 0\nagain\nfailed app: the hook `after`"), "{log}");
    assert_eq!(world.objects("snapshots").len(), 1);
}

#[test]
fn a_job_that_is_already_running_is_reported_and_none_of_its_hooks_runs_again() {
    let hooks = "before = 'echo before >> log; while ! test -e go; do sleep 0.05; done'\n\
        on_failure = 'echo bad >> log'";
    let world = world(&format!("[job.app]\nsources = 'source'\n[job.app.hooks]\n{hooks}"));
    let first = command(&world, &["backup", "app"]).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("the hook", Duration::from_secs(30), || world.path("log").exists());
    let second = run(&world, &["backup", "app"]);
    let told = format!("lifeboat: job app is already running (process {})\n", first.id());
    assert_eq!((second.status, second.stderr), (Some(11), told));
    fs::write(world.path("go"), "").unwrap();
    assert!(first.wait_with_output().unwrap().status.success());
    assert_eq!(log(&world), "before\n");
}

#[test]
fn all_jobs_are_run_and_one_that_fails_stops_no_other() {
    let text = "[job.a]\nsources = '/no/such/source'\n\
        [job.b]\nsources = 'source'\nexclude_files = '/no/such/file'\n\
        [job.b.hooks]\non_failure = 'echo $LIFEBOAT_JOB >> log'\n\
        [job.c]\nsources = 'source'\nrepository = 'gone'\n[job.d]\nsources = 'source'\n\
        [repository.gone]\nurl = '/no/such/place'\n[repository.main]\nurl = 'repo'\n\
        [defaults]\nrepository = 'main'\n";
    let world = world(text);
    let mut all = command(&world, &["backup", "--all"]);
    all.env_remove("LIFEBOAT_REPO");
    let run = finish(all);
    assert!(run.status.is_some_and(|status| status != 0), "{run:?}");
    for (job, why) in [("a", "/no/such/source"), ("b", "/no/such/file"), ("c", "/no/such/place")] {
        let is_told = |line: &str| line.starts_with(&format!("lifeboat: job {job}: ")) && line.contains(why);
        assert!(run.stderr.lines().any(is_told), "{job}: {run:?}");
    }
    assert_eq!((world.objects("snapshots").len(), log(&world)), (1, "b\n".to_owned()));
}

#[test]
fn a_mistyped_job_is_never_treated_as_a_path() {
    let world = world("[job.home]\nsources = 'source'\n[job.database]\nsources = 'source'\n");
    fs::create_dir(world.path("hoem")).unwrap();
    for word in ["hoem", "missing"] {
        let run = run(&world, &["backup", word]);
        assert_eq!(run.status, Some(2), "{run:?}");
        assert!(run.stderr.starts_with(&format!("lifeboat: there is no job {word}\n")), "{run:?}");
        assert!(run.stderr.contains("the jobs are: database, home; write ./"), "{run:?}");
    }
    for (word, is_warned) in [("./source", false), ("source", true)] {
        let run = run(&world, &["backup", word]);
        assert_eq!((run.status, run.stderr.contains("treated as a path")), (Some(0), is_warned), "{run:?}");
    }
    assert_eq!(world.objects("snapshots").len(), 2);
}

#[test]
fn hooks_and_dumps_receive_no_secret_and_leave_no_core_dump() {
    let show = "{ env; echo core $(ulimit -c); }";
    let world = world(&format!("[job.app]\nsources = 'source'\n[job.app.hooks]\nbefore = '{show} > log'\n"));
    let secrets = ["LIFEBOAT_PASSPHRASE", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_ACCESS_KEY_ID"];
    let with_secrets = |words: &[&str]| {
        let mut command = command(&world, words);
        secrets.iter().for_each(|name| _ = command.env(name, "hush"));
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{run:?}");
    };
    with_secrets(&["backup", "app"]);
    with_secrets(&["backup", "--command", "env", "--", "sh", "-c", show]);
    for seen in [log(&world), run(&world, &["cat", "latest:/env"]).stdout] {
        assert!(
            seen.contains("LIFEBOAT_REPO=") && seen.contains("core 0\n") && !seen.contains("hush"),
            "{seen}"
        );
    }
}

#[test]
fn an_empty_dump_is_refused_unless_it_is_allowed() {
    let world = world(
        "[job.a]\nstream = { name = 'a', program = 'true' }\n\
         [job.b]\nstream = { name = 'b', program = 'true', allow_empty = true }\n",
    );
    for words in [&["backup", "--command", "x", "--", "true"][..], &["backup", "--stdin"], &["backup", "a"]] {
        let run = run(&world, words);
        assert!(run.status == Some(1) && run.stderr.contains("--allow-empty"), "{run:?}");
    }
    assert!(world.objects("snapshots").is_empty());
    assert_eq!(run(&world, &["backup", "b"]).status, Some(0));
    assert_eq!(run(&world, &["backup", "--stdin", "--allow-empty"]).status, Some(0));
}

#[test]
fn pruning_after_forgetting_a_job_needs_no_default_repository() {
    let world = world(
        "[repository.other]\nurl = 'other'\n[repository.own]\nurl = 'repo'\n\
         [job.files]\nsources = 'source'\nrepository = 'own'\n",
    );
    for words in [&["backup", "files"][..], &["forget", "files", "--keep-last", "1", "--prune"]] {
        let mut command = command(&world, words);
        command.env_remove("LIFEBOAT_REPO");
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
}
