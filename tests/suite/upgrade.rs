//! What people wrote for a release keeps its meaning, and what is taken as it stands is named.

use std::fs;

use crate::program::{Run, Sandbox, finish};
use crate::world::World;

#[track_caller]
fn done(run: Run) -> Run {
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
    // Only the first mark is dropped, so this seals with the second.
    done(with_variable("init", "./marked", "\u{feff}\u{feff}horse"));
    fs::write(sandbox.path("pass"), "\u{feff}horse\r\n").unwrap();
    for source in ["--passphrase-file=pass", "--passphrase-command=cat pass"] {
        done(sandbox.run(&["snapshots", "--repo", "./marked", source]));
    }
    done(with_variable("snapshots", "./marked", "\u{feff}horse"));
    assert_eq!(with_variable("snapshots", "./marked", "horse").status, Some(12));
    // A line keeps all but one CR, and a variable kept them all.
    done(with_variable("init", "./whole", "horse\r\r"));
    done(with_variable("snapshots", "./whole", "horse\r"));
}

#[test]
fn an_indented_line_leaves_out_what_it_says_and_names_what_else() {
    let world = with_files(&[
        ("src/ lead", ""),
        ("src/lead", ""),
        ("src/ #note", ""),
        ("src/ meant", ""),
        ("src/meant", ""),
        ("list", " lead\n #note\n # C:\\\n\\ meant\n"),
        ("c.toml", "[job.j]\nsources = 'src'\nexclude_files = 'list'\n"),
    ]);
    let checked = done(world.run(&["config", "check", "--config", "c.toml"])).stdout;
    let of_job = done(world.run(&["backup", "j", "--config", "c.toml"])).stderr;
    let first = done(world.run(&["ls", "-R", "latest"])).stdout;
    fs::rename(world.path("list"), world.path("src/.lifeboatignore")).unwrap();
    let of_ignore_file = done(world.run(&["backup", "src"])).stderr;
    for said in [checked, of_job, of_ignore_file] {
        assert!(said.contains("` lead`") && said.contains("also excludes"), "{said}");
        assert_eq!(said.matches("the pattern `").count(), 1, "{said}");
    }
    for listing in [first, done(world.run(&["ls", "-R", "latest"])).stdout] {
        let found = ["lead", "note", "meant"].map(|name| listing.matches(name).count());
        assert_eq!(found, [0, 0, 1], "{listing}");
    }
}

#[test]
fn an_unclear_retention_stops_only_forgetting_by_it() {
    let text = "[job.j]\nsources = 'src'\nretention.keep_within = '6m'\n\
                [job.k]\nsources = 'src'\nretention.keep_within = '1h30m'\n";
    let world = with_files(&[("src/a", "x"), ("c.toml", text)]);
    let run = |words: &[&str]| world.run(&[words, &["--config", "c.toml"]].concat());
    assert!(done(run(&["backup", "--all"])).stderr.contains("6mo for months"));
    assert!(done(run(&["config", "check"])).stdout.contains("6mo for months"));
    done(run(&["restore", "latest", "--target", "out"]));
    done(run(&["forget", "k"]));
    done(run(&["forget", "j", "--keep-last", "1"]));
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
    done(list());
}

#[test]
fn schedules_have_only_absolute_paths() {
    let text = "[repository.r]\nurl = 'repo'\n[job.j]\nsources = 'src'\nschedule = 'hourly'\n";
    let world = with_files(&[("src/a", "x"), ("c.toml", text)]);
    let top = world.path("src").canonicalize().unwrap().parent().unwrap().to_owned();
    for with in ["cron", "systemd"] {
        let line =
            format!("schedule print --with {with} --config c.toml --state-dir st --cache-dir src/../ca");
        let printed = done(world.run(&line.split(' ').collect::<Vec<_>>())).stdout;
        for name in ["st", "ca"] {
            assert!(printed.contains(top.join(name).to_str().unwrap()), "{printed}");
        }
        assert!(!printed.contains("/../") && !printed.contains("DIR=st"), "{printed}");
    }
}

#[test]
fn what_is_taken_as_it_stands_is_named_with_the_cause() {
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
    assert_eq!(done(world.run(&["backup", "src", "--exclude", "~snapshot/"])).stderr, "");
}
