//! Names and paths are quoted correctly in text that other programs parse. Those programs are the oracle.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
use std::process::Command;

use engine::sys::quote;
use engine::text::escape;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use pulldown_cmark::{Event, Options, Parser};
use support::schedule::calendar::CalendarSchedule;
use support::schedule::files::{
    Installation, ScheduledTask, Scheduler, TaskPrivileges, configuration_of, program_of,
};
use support::schedule::quote::cron_word;

use crate::skip::are_there;
use crate::world::World;

const PRINTABLE: &str = r#"([ -~ü]|['"\\%$]|\{program\}|\{lines\}){0,10}"#;
const ANY: &str = r#"([\x01-\x7fü\u{202e}]|['"\\%$\n]|\{program\}|\{lines\}){0,10}"#;

/// The same `count` values at every run. One process reads them all, so they are not shrunk.
fn samples<S: Strategy>(count: usize, strategy: S) -> Vec<S::Value> {
    let mut runner = TestRunner::deterministic();
    (0..count).map(|_| strategy.new_tree(&mut runner).unwrap().current()).collect()
}

/// The words that `shell` parses from `quoted`.
fn read_by(shell: &str, quoted: impl Iterator<Item = String>) -> Vec<Vec<u8>> {
    let script = format!("printf '%s\\0' {}", quoted.collect::<Vec<_>>().join(" "));
    let output = Command::new(shell).args(["-c", &script]).output().unwrap().stdout;
    output[..output.len() - 1].split(|byte| *byte == 0).map(<[u8]>::to_vec).collect()
}

fn bytes(words: &[String]) -> Vec<Vec<u8>> {
    words.iter().map(|word| word.clone().into_bytes()).collect()
}

#[test]
#[ignore = "system"]
fn the_shell_reads_a_quoted_word_as_it_was() {
    let (any, printable) = (samples(500, ANY), samples(500, PRINTABLE));
    assert_eq!(read_by("sh", any.iter().map(|word| quote::for_script(word))), bytes(&any));
    assert_eq!(read_by("sh", printable.iter().map(quote::for_display)), bytes(&printable));
    if are_there(&["bash"]) {
        let words = [bytes(&any), samples(500, prop::collection::vec(1..=255u8, 0..8))].concat();
        let printed: Vec<String> =
            words.iter().map(|word| quote::for_display(OsStr::from_bytes(word))).collect();
        assert!(printed.iter().all(|word| escape::text(word) == **word));
        assert_eq!(read_by("bash", printed.into_iter()), words);
    }
}

#[test]
fn a_word_passes_through_cron_and_the_shell() {
    // As Debian's cron does it: a backslash escapes `%` and itself, and a bare `%` ends the command.
    let cron = |line: String| {
        let parts = line.split("\\\\").map(|part| {
            assert!(!part.replace("\\%", "").contains('%'), "{line}");
            part.replace("\\%", "%")
        });
        parts.collect::<Vec<_>>().join("\\")
    };
    let words = samples(500, PRINTABLE);
    assert_eq!(read_by("sh", words.iter().map(|word| cron(cron_word(word)))), bytes(&words));
}

fn files(scheduler: Scheduler, number: usize, job: &str, path: &str) -> Option<Vec<(String, String)>> {
    let path = PathBuf::from(path);
    let task = ScheduledTask {
        resume_script: None,
        name: format!("t{number}"),
        arguments: vec!["backup".into(), job.into()],
        repository: "r".into(),
        when: "hourly".into(),
        calendar: CalendarSchedule::parse("hourly").unwrap(),
        privileges: TaskPrivileges::Files(vec![path.clone()]),
    };
    let installation = Installation {
        program: path.clone(),
        variables: vec![("LIFEBOAT_CONFIG", path.clone())],
        credentials: Vec::new(),
        state_dir: path.clone(),
        cache_dir: path,
        writes_foreign_dirs: false,
        is_root: true,
    };
    task.files(scheduler, &installation).ok()
}

#[test]
fn names_add_no_line_to_units_and_cron_files_and_paths_are_read_back() {
    for scheduler in [Scheduler::Systemd, Scheduler::Cron] {
        let count =
            |files: &[(String, String)]| files.iter().map(|(_, text)| text.lines().count()).sum::<usize>();
        let plain = count(&files(scheduler, 0, "a", "/a").unwrap());
        for (job, name) in samples(300, (ANY, PRINTABLE)) {
            let path = format!("/{name}x");
            let written = files(scheduler, 0, &job, &path).unwrap();
            let text = &written[0].1;
            assert_eq!(count(&written), plain, "{text}");
            let expected = Some(PathBuf::from(path));
            assert_eq!((program_of(text), configuration_of(text)), (expected.clone(), expected), "{text}");
        }
        assert!(files(scheduler, 0, "a", "/a\nb").is_none());
    }
}

#[test]
#[ignore = "system"]
fn systemd_reads_names_and_paths_as_they_were() {
    if !are_there(&["systemd-analyze"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new("systemd-analyze");
    command.args(["verify", "--man=no"]).env("SYSTEMD_LOG_LEVEL", "debug");
    let mut expected = Vec::new();
    for (number, (job, name)) in samples(40, (ANY, PRINTABLE)).into_iter().enumerate() {
        let path = format!("/x{}x", name.replace('/', ""));
        let (file, text) = files(Scheduler::Systemd, number, &job, &path).unwrap().remove(0);
        fs::write(directory.path().join(&file), text).unwrap();
        command.arg(directory.path().join(file));
        expected
            .extend([format!("Environment: LIFEBOAT_CONFIG={path}\n"), format!("ReadWritePaths: -{path}\n")]);
    }
    let dump = String::from_utf8_lossy(&command.output().unwrap().stdout).into_owned();
    for line in expected {
        assert!(dump.contains(&line), "{line}");
    }
    assert_eq!(dump.matches("Wants: network-online.target").count(), 40);
}

#[test]
fn a_name_in_a_chat_message_is_not_markup() {
    for name in samples(1000, r"[a-c *_~`<>|#()!:\\\[\]]{0,12}") {
        let text = format!("backup {name} failed");
        let quoted = escape::chat(&text);
        let shown = Parser::new_ext(&quoted, Options::ENABLE_STRIKETHROUGH).filter_map(|event| match event {
            Event::Text(text) => Some(text.to_string()),
            _ => None,
        });
        assert_eq!(shown.collect::<String>(), text, "{quoted}");
    }
    assert_eq!(escape::chat("my_job: https://a/b_c-_d"), "my_job: https://a/b_c-_d");
}

#[test]
fn a_name_cannot_break_the_nagios_output_line() {
    let world = World::new();
    fs::write(world.path("c.toml"), "[repository.r]\nurl = 'repo'\n[job.\"a|b\\nc='\"]\nsources = 'c.toml'")
        .unwrap();
    let run = |words: &[&str]| {
        let mut command = world.command(&[words, &["--config", "c.toml"]].concat());
        command.env_remove("LIFEBOAT_REPO");
        crate::program::finish(command).stdout
    };
    run(&["backup", "--all"]);
    let line = run(&["monitor", "nagios"]);
    assert_eq!((line.lines().count(), line.matches('|').count()), (1, 1), "{line}");
    assert!(line.contains("| 'a_b\\nc__ age'="), "{line}");
}
