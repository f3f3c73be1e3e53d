//! Input written for an earlier release keeps its meaning, and values that are taken literally are reported.

use std::fs;

use crate::program::{Run, Sandbox, finish};
use crate::world::World;

#[track_caller]
fn expect_success(run: Run) -> Run {
    assert_eq!(run.status, Some(0), "{run:?}");
    run
}

fn with_files(files: &[(&str, &str)]) -> World {
    let world = World::new();
    for (name, text) in files {
        fs::create_dir_all(world.path(name).parent().unwrap()).unwrap();
        fs::write(world.path(name), text).unwrap();
    }
    world
}

#[test]
fn a_passphrase_opens_what_the_first_release_sealed_with_the_same_bytes() {
    let sandbox = Sandbox::new();
    let with_variable = |command: &str, repo: &str, value: &str| {
        let mut command = sandbox.command(&[command, "--repo", repo]);
        command.env("LIFEBOAT_PASSPHRASE", value);
        finish(command)
    };
    // Only the first byte order mark is dropped, so the second becomes part of the passphrase.
    expect_success(with_variable("init", "./marked", "\u{feff}\u{feff}horse"));
    fs::write(sandbox.path("pass"), "\u{feff}horse\r\n").unwrap();
    for source in ["--passphrase-file=pass", "--passphrase-command=cat pass"] {
        expect_success(sandbox.run(&["snapshots", "--repo", "./marked", source]));
    }
    expect_success(with_variable("snapshots", "./marked", "\u{feff}horse"));
    assert_eq!(with_variable("snapshots", "./marked", "horse").status, Some(12));
    // A line keeps all but one CR, and a variable kept them all.
    expect_success(with_variable("init", "./whole", "horse\r\r"));
    expect_success(with_variable("snapshots", "./whole", "horse\r"));
}

#[test]
fn an_indented_pattern_excludes_the_literal_name_and_reports_what_else_it_excludes() {
    let world = with_files(&[
        ("src/ lead", ""),
        ("src/lead", ""),
        ("src/ #note", ""),
        ("src/ meant", ""),
        ("src/meant", ""),
        ("list", " lead\n #note\n # C:\\\n\\ meant\n"),
        ("c.toml", "[job.j]\nsources = 'src'\nexclude_files = 'list'\n"),
    ]);
    let checked = expect_success(world.run(&["config", "check", "--config", "c.toml"])).stdout;
    let of_job = expect_success(world.run(&["backup", "j", "--config", "c.toml"])).stderr;
    let first = expect_success(world.run(&["ls", "-R", "latest"])).stdout;
    fs::rename(world.path("list"), world.path("src/.lifeboatignore")).unwrap();
    let of_ignore_file = expect_success(world.run(&["backup", "src"])).stderr;
    for said in [checked, of_job, of_ignore_file] {
        assert!(said.contains("` lead`") && said.contains("also excludes"), "{said}");
        assert_eq!(said.matches("the pattern `").count(), 1, "{said}");
    }
    for listing in [first, expect_success(world.run(&["ls", "-R", "latest"])).stdout] {
        let found = ["lead", "note", "meant"].map(|name| listing.matches(name).count());
        assert_eq!(found, [0, 0, 1], "{listing}");
    }
}

#[test]
fn an_ambiguous_retention_blocks_only_forgetting_by_it() {
    let text = "[job.j]\nsources = 'src'\nretention.keep_within = '6m'\n\
                [job.k]\nsources = 'src'\nretention.keep_within = '1h30m'\n";
    let world = with_files(&[("src/a", "x"), ("c.toml", text)]);
    let run = |words: &[&str]| world.run(&[words, &["--config", "c.toml"]].concat());
    assert!(expect_success(run(&["backup", "--all"])).stderr.contains("6mo for months"));
    assert!(expect_success(run(&["config", "check"])).stdout.contains("6mo for months"));
    expect_success(run(&["restore", "latest", "--target", "out"]));
    expect_success(run(&["forget", "k"]));
    expect_success(run(&["forget", "j", "--keep-last", "1"]));
    for words in [&["forget", "j"][..], &["forget"], &["forget", "--keep-within", "6m"]] {
        let run = run(words);
        assert!(run.status == Some(2) && run.stderr.contains("`mo` for months"), "{run:?}");
    }
}

#[test]
fn a_repository_in_a_directory_that_looks_like_an_address_stays_in_use() {
    let world = with_files(&[("c.toml", "[repository.r]\nurl = 'disk:1'\n")]);
    let list = || world.run(&["snapshots", "--repo", "r", "--config", "c.toml"]);
    assert_eq!(list().status, Some(2));
    fs::rename(world.path("repo"), world.path("disk:1")).unwrap();
    expect_success(list());
}

#[test]
fn schedules_have_only_absolute_paths() {
    let text = "[repository.r]\nurl = 'repo'\n[job.j]\nsources = 'src'\nschedule = 'hourly'\n";
    let world = with_files(&[("src/a", "x"), ("c.toml", text)]);
    let top = world.path("src").canonicalize().unwrap().parent().unwrap().to_owned();
    for with in ["cron", "systemd"] {
        let line =
            format!("schedule print --with {with} --config c.toml --state-dir st --cache-dir src/../ca");
        let printed = expect_success(world.run(&line.split(' ').collect::<Vec<_>>())).stdout;
        for name in ["st", "ca"] {
            assert!(printed.contains(top.join(name).to_str().unwrap()), "{printed}");
        }
        assert!(!printed.contains("/../") && !printed.contains("DIR=st"), "{printed}");
    }
}

#[test]
fn a_value_that_is_taken_literally_is_reported_with_the_cause() {
    let world = with_files(&[("src/a.log", "x"), ("list", "zz\n*\0.\0l\0o\0g\0\r\0\n\0")]);
    for (words, cause) in [
        (&["backup", "src", "--exclude-file", "list"][..], "UTF-16 is appended"),
        (&["backup", "src", "--exclude", "~nobodyx/.ssh"], "the user named after"),
        (&["restore", "latest", "--target", "~nobodyx/o"], "there is no user nobodyx"),
        (&["snapshots", "--repo", " ~/r"], "the space before"),
    ] {
        let run = world.run(words);
        assert!(run.stderr.contains(cause), "{run:?}");
    }
    assert_eq!(expect_success(world.run(&["backup", "src", "--exclude", "~snapshot/"])).stderr, "");
}
