//! What a terminal shows during a backup, and what stays on it afterwards.

use std::fs;

use crate::plan_runs::on_a_terminal;
use crate::skip::has_script;
use crate::world::{World, noise};

/// The lines left on a terminal that was sent `shown`. Emulates only what the progress line uses: carriage return, and
/// erase to end of line.
fn screen(shown: &str) -> Vec<String> {
    let render = |sent: &str| {
        let (mut line, mut column) = (Vec::new(), 0);
        for c in sent.replace("\x1b[K", "\0").chars() {
            match c {
                '\r' => column = 0,
                '\0' => line.truncate(column),
                c => {
                    line.resize(line.len().max(column + 1), ' ');
                    line[column] = c;
                    column += 1;
                }
            }
        }
        String::from_iter(line)
    };
    shown.split('\n').map(render).filter(|line| !line.is_empty()).collect()
}

/// Runs the program on a terminal; returns what was sent to it.
fn shown(world: &World, words: &[&str], status: i32) -> String {
    let mut command = world.command(words);
    command.env("TERM", "xterm").env("NO_COLOR", "1");
    let run = on_a_terminal(&command, "", &[]);
    assert_eq!(run.status, Some(status), "{run:?}");
    run.stdout
}

#[test]
#[ignore = "system"]
fn a_backup_shows_upload_progress_and_leaves_only_its_result() {
    if !has_script() {
        return;
    }
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), noise(3 << 20, 1)).unwrap();
    let shown = shown(&world, &["backup", "source", "missing", "--limit-upload", "1M"], 3);
    assert!(shown.contains(" uploading  ") && shown.contains("%  "), "{shown:?}");
    let lines = screen(&shown);
    assert!(lines[0].starts_with("warning: "), "{lines:#?}");
    assert!(
        lines.iter().all(|line| !line.contains("backing up") && !line.contains("uploading")),
        "{lines:#?}"
    );
}

#[test]
#[ignore = "system"]
fn results_and_notes_reach_a_terminal_as_they_reach_a_pipe() {
    if !has_script() {
        return;
    }
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "a line\n".repeat(300_000) + "and no line feed").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let words = ["cat", &format!("latest:{}", world.path("source/file").display())];
    let piped = world.run(&words);
    let expected: Vec<&str> = piped.stderr.lines().chain(piped.stdout.lines()).collect();
    assert!(screen(&shown(&world, &words, 0)) == expected);
}
