//! Queries about backups: a file's versions, repository growth, source lists, and the space that `prune` would free.

use std::fs;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::program::finish;
use crate::world::{World, assert_same, files_below, noise, wait_for};

fn back_up(world: &World, more: &[&str]) -> Value {
    world.json(&[&["backup", "--json"], more].concat())
}

/// Backs up until the files are old enough for their timestamps to be trusted.
fn settle(world: &World, more: &[&str]) {
    wait_for("a backup that reads nothing", Duration::from_secs(120), || {
        back_up(world, more)["read_bytes"] == 0
    });
}

#[test]
fn history_has_each_change_of_contents_and_its_commands_restore_them() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/other"), "other").unwrap();
    let (file, mut ids) = (world.path("source/it's a file"), Vec::new());
    for state in [None, Some("one"), Some("one"), Some("two"), None, None, Some("one")] {
        // Rewriting the same contents changes only the timestamp.
        let _ = state.map_or_else(|| fs::remove_file(&file), |text| fs::write(&file, text));
        ids.push(back_up(&world, &["source"])["snapshot"].clone());
        back_up(&world, &["source/other"]);
    }
    let found = world.json(&["history", "source/../source/it's a file", "--json"]);
    let versions = found["versions"].as_array().unwrap();
    let rows: Vec<Value> =
        versions.iter().map(|one| json!([one["change"], one["snapshot"], one["snapshots"]])).collect();
    let expected =
        json!([["new", ids[1], 2], ["changed", ids[3], 1], ["gone", ids[4], 1], ["new", ids[6], 1]]);
    assert_eq!(Value::from(rows), expected);
    for (version, text) in [(&versions[0], "one"), (&versions[1], "two")] {
        let (ours, typed) = (world.command(&[]), version["restore"].as_str().unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", &typed.replacen("lifeboat", "\"$0\"", 1)]).arg(ours.get_program());
        shell
            .envs(ours.get_envs().filter_map(|(name, value)| Some((name, value?))))
            .current_dir(world.path(""));
        assert_eq!(finish(shell).status, Some(0), "{typed}");
        let target = world.path(typed.rsplit(' ').next().unwrap());
        assert_eq!(fs::read_to_string(target.join("it's a file")).unwrap(), text);
    }
    let shown = world.run(&["history", file.to_str().unwrap()]).stdout;
    assert!(shown.contains(versions[1]["restore"].as_str().unwrap()), "{shown}");
    assert_eq!(world.run(&["history", "source/never"]).status, Some(2));
}

#[test]
fn growth_counts_new_data_once_and_shows_its_location() {
    let world = World::new();
    let write = |name: &str, bytes: usize, seed| {
        fs::create_dir_all(world.path(name).parent().unwrap()).unwrap();
        fs::write(world.path(name), noise(bytes, seed)).unwrap();
    };
    write("source/old/file", 500_000, 1);
    back_up(&world, &["source", "--time", "2026-01-01"]);
    write("source/logs/a/one", 30_000, 2);
    write("source/logs/b/two", 20_000, 3);
    write("source/mail/copy", 500_000, 1);
    back_up(&world, &["source", "--time", "2026-01-02"]);
    write("source/mail/new", 7_000, 4);
    back_up(&world, &["source", "--time", "2026-01-03"]);
    let top = world.path("source").to_str().unwrap().to_owned();
    let rows = |more: &[&str]| -> Value {
        let found = world.json(&[&["growth", "--json"], more].concat());
        let row = |one: &Value| json!([one["path"].as_str().unwrap().strip_prefix(&top), one["added_bytes"]]);
        found["directories"].as_array().unwrap().iter().map(row).collect()
    };
    assert_eq!(rows(&[]), json!([["/mail", 7_000]]));
    assert_eq!(rows(&["latest~1"]), json!([["/logs", 50_000], ["/logs/a", 30_000], ["/logs/b", 20_000]]));
    let period = rows(&["--since", "2026-01-02", "--below", &top, "--depth", "1"]);
    assert_eq!(period, json!([["", 57_000], ["/logs", 50_000], ["/mail", 7_000]]));
    let all = world.json(&["growth", "--since", "2025-01-01", "--json"]);
    assert_eq!(all["added_bytes"], world.json(&["stats", "--json"])["unique_bytes"]);
}

#[test]
fn a_source_list_selects_the_same_files_however_it_is_saved() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for name in ["a", "#b", " c ", "source/d*", "source/line\nfeed", "unlisted"] {
        fs::write(world.path(name), name).unwrap();
    }
    let text = "# a comment\na\n\n#b\n c \n  ~/source/d*  \n";
    let wide: Vec<u8> = text.replace('\n', "\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let lines = [" c ", "#b", "a", "source/d*"];
    for (list, names) in [
        (text.as_bytes().to_vec(), &lines[..]),
        ([b"\xff\xfe", &wide[..]].concat(), &lines[..]),
        (wide, &lines[..]),
        (b"a\0source/line\nfeed\0".to_vec(), &["a", "source/line\\nfeed"][..]),
    ] {
        fs::write(world.path("list"), list).unwrap();
        let mut command = world.command(&["backup", "--files-from", "-"]);
        command.stdin(fs::File::open(world.path("list")).unwrap());
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{run:?}");
        let expected: Vec<_> = names.iter().map(|name| world.path(name)).collect();
        assert_eq!(
            world.json(&["snapshots", "latest", "--json"])["snapshots"][0]["sources"],
            json!(expected)
        );
    }
    for (list, status) in [("a\ngone\n", 3), ("# nothing\n", 2)] {
        fs::write(world.path("list"), list).unwrap();
        assert_eq!(world.run(&["backup", "unlisted", "--files-from", "list"]).status, Some(status), "{list}");
    }
}

#[test]
fn changing_sources_store_only_new_data_and_fill_neither_screen_nor_disk() {
    for words in [&["--files-from", "list"][..], &["listed", "--config", "job.toml"]] {
        let world = World::new();
        fs::create_dir(world.path("source")).unwrap();
        fs::write(world.path("job.toml"), "[job.listed]\nfiles_from = 'list'\n").unwrap();
        let mut list = String::new();
        let mut add = |number: u64| {
            fs::write(world.path(format!("source/file {number}")), noise(100, number)).unwrap();
            list.push_str(&format!("source/file {number}\n"));
            fs::write(world.path("list"), &list).unwrap();
        };
        (0..300).for_each(&mut add);
        for number in 300..302 {
            settle(&world, words);
            add(number);
            let report = back_up(&world, words);
            assert_eq!((&report["read_bytes"], &report["files_unmodified"]), (&json!(100), &json!(number)));
        }
        let is_catalogue = |file: &&std::path::PathBuf| file.extension().is_some_and(|end| end == "cat");
        assert_eq!(files_below(&world.path("state")).iter().filter(is_catalogue).count(), 1);
        for command in [&["snapshots"][..], &["forget", "--keep-last", "1", "-n"], &["ls", "latest"]] {
            let run = world.run(command);
            assert!(run.stdout.lines().chain(run.stderr.lines()).all(|line| line.len() < 250), "{run:?}");
        }
        assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
        assert_same(&world.path("source"), &world.path("out"));
        let rescued = world.run(&["rescue", "--target", "new", "--dry-run"]);
        assert!(rescued.status == Some(0) && rescued.stdout.len() < 3000, "{rescued:?}");
        fs::write(world.path("source/file 7"), "changed").unwrap();
        let changes = world.run(&["diff", "latest", "live:"]).stdout;
        assert!(
            changes.contains("source/file 7") && changes.matches("source/file").count() == 1,
            "{changes}"
        );
    }
}

#[test]
fn a_dry_run_of_forget_and_prune_changes_nothing_and_predicts_the_space_freed() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for number in 0..3 {
        fs::write(world.path("source/file"), noise(300_000, number)).unwrap();
        back_up(&world, &["source"]);
    }
    let pruned = |more: &[&str]| {
        let run = world.run(&[&["forget", "--keep-last", "1", "--prune", "--json"], more].concat());
        assert_eq!(run.status, Some(0), "{run:?}");
        let report: Value = serde_json::from_str(run.stdout.lines().last().unwrap()).unwrap();
        ["snapshots_deleted", "packs_deleted", "bytes_freed"].map(|field| report[field].as_u64().unwrap())
    };
    let before = world.objects("");
    let foreseen = pruned(&["--dry-run"]);
    assert_eq!(world.objects(""), before);
    assert!(foreseen[0] == 2 && foreseen[2] > 600_000, "{foreseen:?}");
    assert_eq!(pruned(&[]), foreseen);
}
