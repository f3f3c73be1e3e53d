//! The pipelines of `ci init`, and the options that they use. `tests/pipelines/run` runs them in real runners;
//! `schedule.rs` validates those of all five systems.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use serde_json::Value;

use crate::program::{Run, Sandbox, finish};
use crate::skip::{are_there, can_confine, tool};
use crate::world::{World, noise};

const SCRIPT: &str = include_str!("../../src/cli/commands/ci/drill.sh");

fn play(case: &str, tools: &[&str], programs: &[&str]) {
    let has_tools =
        || ["MINIO"].iter().chain(tools).all(|name| tool(&format!("LIFEBOAT_TEST_{name}"), name).is_some());
    if can_confine() && are_there(&["ip", "python3"]) && are_there(programs) && has_tools() {
        let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/pipelines/run"));
        script.arg(case).env("LB", env!("CARGO_BIN_EXE_lifeboat"));
        let run = finish(script);
        assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
    }
}

#[test]
#[ignore = "system"]
fn requests_use_path_style_only_on_a_server_without_bucket_host_names() {
    play("addressing", &[], &[]);
}

#[test]
#[ignore = "system"]
fn the_gitlab_pipeline_installs_four_engines_and_is_red_without_namespaces_or_on_stale_data() {
    play(
        "gitlab",
        &["RUNNER", "GITLAB_CI_LOCAL"],
        &["faketime", "initdb", "mariadbd", "redis-server", "sqlite3"],
    );
}

#[test]
#[ignore = "system"]
fn the_github_workflow_installs_a_newer_postgres_and_is_red_without_root_the_key_or_the_program() {
    play("github", &["RUNNER", "ACT", "POSTGRES_18"], &[]);
}

/// Runs the pipelines' script with a shell script in the place of the program. Returns the JUnit file too.
fn run_script(program: &str) -> (Run, String) {
    let world = Sandbox::new();
    // Like sudo-rs, it ignores -E.
    let sudo = r#"test "$1" = -n && exit
names=${1#--preserve-env=}; shift
exec env -i $(for name in $(echo "$names" | tr , ' '); do env | grep "^$name="; done) "$@""#;
    for (name, text) in
        [("sudo", sudo), ("curl", ""), ("sha256sum", "cat > /dev/null"), ("lifeboat", program)]
    {
        fs::write(world.path(name), format!("#!/bin/sh\n{text}\n")).unwrap();
        fs::set_permissions(world.path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let mut shell = Command::new("/bin/sh");
    shell.args(["-e", "-c", SCRIPT]).current_dir(world.path("")).env_clear();
    shell.env("HOME", world.path("")).env("TMPDIR", world.path("")).env("AWS_ENDPOINT_URL", "");
    shell.env("PATH", format!("{}:/usr/bin:/bin", world.path("").display()));
    shell.envs(
        ["URL", "SHA256", "REPO", "FINGERPRINT", "PASSPHRASE"].map(|name| (format!("LIFEBOAT_{name}"), "x")),
    );
    shell.env("AWS_SECRET_ACCESS_KEY", "x").env("AWS_REGION", "x");
    (finish(shell), fs::read_to_string(world.path("drill/drill.xml")).unwrap())
}

#[test]
fn a_pipeline_passes_its_keys_to_a_sudo_that_keeps_only_listed_variables() {
    let (run, _) = run_script("[ $1 != drill ] || env");
    let passed =
        ["LIFEBOAT_PASSPHRASE", "LIFEBOAT_REPO", "LIFEBOAT_STATE_DIR", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"];
    assert!(passed.iter().all(|name| run.stdout.contains(name)), "{run:?}");
    assert!(!run.stdout.contains("AWS_ENDPOINT_URL"), "{run:?}");
}

#[test]
fn the_junit_file_has_a_failure_whenever_the_drill_has_not_passed() {
    let passing_record =
        "echo record > drill/drill.json; [ \"$2\" != report ] || { echo '<testcase/>'; exit; }";
    for (drill, status, expected) in [
        ("printf 'a <b> & \\033c\\n'; kill -9 $$".to_owned(), 137, "a &lt;b&gt; &amp; c"),
        ("grep -o 'job was stopped' drill/drill.xml; exit 1".into(), 1, "job was stopped"),
        ("echo no record".into(), 1, "no record"),
        (format!("{passing_record}; echo a mount is left; exit 3"), 3, "a mount is left"),
        (passing_record.into(), 0, "<testcase/>"),
    ] {
        let (run, junit) = run_script(&format!("[ $1 = drill ] || exit 0\n{drill}"));
        assert_eq!((run.status, junit.contains("<failure")), (Some(status), status != 0), "{run:?} {junit}");
        assert!(junit.contains(expected), "{junit}");
    }
}

#[test]
fn the_default_rpo_applies_only_to_jobs_without_an_rpo_or_a_schedule() {
    let world = World::new();
    fs::create_dir_all(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "data").unwrap();
    let jobs = "[repository.main]\nurl = 'repo'\nidentity_file = 'identity'\n\
        [job.declared]\nsources = 'source'\nobjectives.rpo = '8d'\n\
        [job.manual]\nsources = 'source'\n\
        [job.weekly]\nsources = 'source'\nschedule = 'mon 02:17'\n";
    fs::write(world.path("host.toml"), jobs).unwrap();
    let on_host = |words: &[&str]| {
        let mut command = world.command(words);
        command.env_remove("LIFEBOAT_REPO").env("LIFEBOAT_CONFIG", world.path("host.toml"));
        command
    };
    for job in ["declared", "manual", "weekly"] {
        assert_eq!(finish(on_host(&["backup", job])).status, Some(0));
    }
    let hours = |command| {
        let run = finish(command);
        let record: Value = serde_json::from_str(&run.stdout).unwrap_or_else(|_| panic!("{run:?}"));
        let jobs = record["rehearsals"].as_array().unwrap().iter();
        Vec::from_iter(jobs.map(|job| job["rpo_wanted_seconds"].as_u64().map(|seconds| seconds / 3600)))
    };
    let words = ["drill", "--json", "--default-rpo", "48h"];
    assert_eq!(hours(on_host(&words)), [Some(192), Some(48), Some(170)]);
    assert_eq!(hours(world.command(&words)), [Some(192), Some(48), Some(170)]);
    assert_eq!(hours(world.command(&words[..2])), [Some(192), None, Some(170)]);
}

#[test]
fn a_drill_saves_only_its_own_record_and_logs_progress_only_on_request() {
    let world = World::new();
    fs::create_dir_all(world.path("source")).unwrap();
    // The restore must outlast the interval by far, although the limit lets a burst through.
    fs::write(world.path("source/file"), noise(400_000, 1)).unwrap();
    let run = |line: &str, interval: &str| {
        let mut command = world.command(&Vec::from_iter(line.split(' ')));
        command.env("LIFEBOAT_PROGRESS_INTERVAL", interval);
        finish(command)
    };
    assert_eq!(run("backup source", "").status, Some(0));
    let log = run("drill --save-record record --limit-download 100K", "1s").stderr;
    // A stage's first line has no size yet.
    assert!(log.contains(" comparing\n") && log.contains(" KiB"), "{log}");
    assert_eq!(run("drill verify record", "").status, Some(0));
    assert_eq!(run("drill nothing --save-record record", "").status, Some(2));
    assert!(!world.path("record").exists());
    for path in ["source", "missing/record"] {
        assert_eq!(run(&format!("drill --save-record {path}"), "").status, Some(2));
    }
    for (line, interval) in [("drill", ""), ("drill --quiet", "30s")] {
        assert!(!run(line, interval).stderr.contains("comparing"));
    }
    assert!(run("drill", "often").stderr.contains("LIFEBOAT_PROGRESS_INTERVAL is ignored"));
}
