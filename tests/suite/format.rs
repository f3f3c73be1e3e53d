//! A repository can be read without lifeboat, and old repositories stay readable.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::plan_runs::on_a_terminal;
use crate::program::finish;
use crate::world::{World, assert_same, make_sample};

pub fn fixtures() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures"))
}

pub fn has_tools() -> bool {
    crate::skip::are_there(&["python3", "age", "zstd"])
}

pub fn recover(repo: &Path, identity: &Path, target: &Path) {
    let mut command = Command::new("python3");
    command.arg("-B").arg(fixtures().join("restore.py")).args([repo, identity]).arg("latest").arg(target);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "system"]
fn stock_age_zstd_and_python_restore_a_whole_snapshot() {
    if !has_tools() {
        return;
    }
    let world = World::new();
    let source = world.path("source");
    make_sample(&source);
    let sparse = fs::File::create(source.join("sparse")).unwrap();
    sparse.set_len(3 << 20).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&sparse, b"end", (3 << 20) - 3).unwrap();
    drop(sparse);
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    // A repository with history: one newer snapshot is pruned, and one is forgotten.
    for words in ["backup identity", "forget latest --prune", "backup identity", "forget latest"] {
        assert_eq!(world.run(&words.split(' ').collect::<Vec<_>>()).status, Some(0), "{words}");
    }
    fs::write(&world.objects("decisions")[0], "damaged").unwrap();
    // File managers have left their own files in it too.
    for object in world.objects("") {
        fs::write(object.with_file_name("Thumbs.db"), "litter").unwrap();
        fs::create_dir_all(object.with_file_name("@eaDir")).unwrap();
    }
    let out = world.path("out");
    recover(&world.path("repo"), &world.path("identity"), &out);
    assert_same(&source, &out.join(source.strip_prefix("/").unwrap()));
    // An exported key opens it too. A path that is too long for the target does not affect other files.
    let export = world.path("export");
    assert_eq!(world.run(&["key", "export", "--output", export.to_str().unwrap()]).status, Some(0));
    let name = "n".repeat(250);
    let deep = (0..14).fold(source.join("deep"), |path, _| path.join(&name));
    fs::create_dir_all(&deep).unwrap();
    fs::write(deep.join("file"), "deep").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let far = (0..3).fold(world.path("far"), |path, _| path.join(&name));
    let mut command = Command::new("python3");
    command.arg("-B").arg(fixtures().join("restore.py")).args([&world.path("repo"), &export]);
    let output = command.arg("latest").arg(&far).output().unwrap();
    let told = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.code() == Some(1) && told.contains("not restored: File name too long"), "{told}");
    assert!(!told.contains("Traceback"), "{told}");
    fs::remove_dir_all(source.join("deep")).unwrap();
    let back = far.join(source.strip_prefix("/").unwrap());
    for name in ["dir/text", "dir/large"] {
        assert_eq!(fs::read(back.join(name)).unwrap(), fs::read(source.join(name)).unwrap(), "{name}");
    }
}

#[test]
#[ignore = "system"]
fn the_script_restores_with_the_passphrase_of_a_kit() {
    if !has_tools() {
        return;
    }
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "kept").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    fs::write(world.path("phrase"), "of the kit").unwrap();
    let phrase = world.path("phrase");
    let kit = ["kit", "create", "--output", "kit.tar", "--new-passphrase-file", phrase.to_str().unwrap()];
    assert_eq!(world.run(&kit).status, Some(0));
    let mut script = Command::new("python3");
    script.arg("-B").arg(fixtures().join("restore.py")).arg(world.path("repo")).args(["-", "latest"]);
    let out = world.path("out");
    script.arg(&out).env("PATH", std::env::var_os("PATH").unwrap()).current_dir(world.path("."));
    let run = on_a_terminal(&script, "Enter passphrase: ", &["of the kit"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let file = out.join(world.path("source/file").strip_prefix("/").unwrap());
    assert_eq!(fs::read_to_string(file).unwrap(), "kept");
}

#[test]
#[ignore = "system"]
fn the_golden_repository_of_format_version_1_is_still_read() {
    let world = World::new();
    let golden = world.path("golden");
    let copied = Command::new("cp").arg("-r").arg(fixtures().join("golden-v1")).arg(&golden).status();
    assert!(copied.unwrap().success());
    let (repo, identity) = (golden.join("repository"), golden.join("identity.txt"));
    let run = |words: &[&str]| {
        let mut command = world.command(words);
        command.env("LIFEBOAT_REPO", &repo).env("LIFEBOAT_IDENTITY_FILE", &identity);
        finish(command)
    };
    let check = run(&["check", "--read-data"]);
    assert_eq!(check.status, Some(0), "{check:?}");
    let out = world.path("out");
    let restored = run(&["restore", "latest", "--target", out.to_str().unwrap(), "--no-owner"]);
    assert_eq!(restored.status, Some(0), "{restored:?}");
    if has_tools() {
        let other = world.path("by-hand");
        recover(&repo, &identity, &other);
        let contents = |root: &Path| -> Vec<_> {
            let files = crate::world::files_below(root);
            files
                .iter()
                // Reading a FIFO would wait for a writer.
                .filter(|path| fs::symlink_metadata(path).unwrap().is_file())
                .map(|path| (path.strip_prefix(root).unwrap().to_owned(), fs::read(path).unwrap()))
                .collect()
        };
        assert!(!contents(&out).is_empty());
        assert_eq!(contents(&out), contents(&other));
    }
}

#[test]
#[ignore = "system"]
fn the_script_restores_a_protected_snapshot_that_another_machine_forgot() {
    if !has_tools() {
        return;
    }
    let world = World::new();
    world.json(&["backup", "identity", "--json"]);
    world.json(&["protect", "latest", "--json"]);
    let hidden: Vec<_> =
        world.objects("decisions").into_iter().map(|path| (fs::read(&path).unwrap(), path)).collect();
    ["repo/decisions", "repo/epochs", "state"]
        .iter()
        .for_each(|name| fs::remove_dir_all(world.path(name)).unwrap());
    world.json(&["forget", "latest", "--json"]);
    hidden.iter().for_each(|(bytes, path)| fs::write(path, bytes).unwrap());
    recover(&world.path("repo"), &world.path("identity"), &world.path("out"));
}

/// Each rule needs only some of the participants to fail, which keeps the number of states small.
#[test]
#[ignore = "system"]
fn the_model_of_the_protocol_holds_and_fails_without_any_of_its_rules() {
    if !has_tools() {
        return;
    }
    let verdict = |options: &str| {
        let mut command = Command::new("python3");
        command.arg("-B").arg(fixtures().join("collector_model.py")).args(options.split(' '));
        String::from_utf8(command.output().unwrap().stdout).unwrap().lines().last().unwrap().to_owned()
    };
    for (options, rules) in [
        (
            "--writers 1 --collectors 1 --cycles 1 --revoke",
            "exclude floor remark settled ledger patience closing",
        ),
        ("--writers 1 --collectors 2 --cycles 1", "numbers"),
        ("--disks 2 --steps 6", "standing endangered data deleted"),
    ] {
        assert!(verdict(options).starts_with("holds in all"), "{options}");
        for rule in rules.split(' ') {
            assert!(verdict(&format!("{options} --without {rule}")).starts_with("BROKEN"), "{rule}");
        }
    }
}

#[test]
#[ignore = "system"]
fn the_script_needs_no_sidecars_and_falls_back_on_redundant_copies() {
    if !has_tools() {
        return;
    }
    for lost in [&["parity/"][..], &["snapshots/", "packs/0"]] {
        let world = World::new();
        let source = world.path("source");
        make_sample(&source);
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
        for object in world.objects("") {
            if lost.iter().any(|start| object.to_str().unwrap().contains(&format!("/repo/{start}"))) {
                fs::remove_file(object).unwrap();
            }
        }
        recover(&world.path("repo"), &world.path("identity"), &world.path("out"));
        assert_same(&source, &world.path("out").join(source.strip_prefix("/").unwrap()));
    }
}

#[test]
#[ignore = "system"]
fn with_bad_sectors_the_script_loses_only_the_rest_of_the_affected_pack() {
    if !has_tools() {
        return;
    }
    let (world, contents) = (World::new(), |number| crate::world::noise(40_000, number));
    std::fs::create_dir(world.path("source")).unwrap();
    (1..=100)
        .for_each(|number| std::fs::write(world.path(format!("source/{number}")), contents(number)).unwrap());
    world.json(&["backup", "source", "--json"]);
    let pack = world.objects("packs").into_iter().max_by_key(|pack| pack.metadata().unwrap().len());
    let slot =
        world.objects("keys").into_iter().find(|slot| slot.extension().is_some_and(|end| end == "age"));
    for path in [pack.unwrap(), slot.unwrap()] {
        let mut bytes = std::fs::read(&path).unwrap();
        let at = bytes.len() * 8 / 10;
        bytes[at] ^= 1;
        std::fs::write(path, bytes).unwrap();
    }
    let mut script = Command::new("python3");
    script
        .arg("-B")
        .arg(fixtures().join("restore.py"))
        .args(["repo", "identity", "latest", "out"])
        .current_dir(world.path(""));
    let run = crate::program::finish(script);
    let restored = world.path("out").join(world.path("source").strip_prefix("/").unwrap());
    let lost = Vec::from_iter(
        (1..=100)
            .filter(|number| std::fs::read(restored.join(number.to_string())).unwrap() != contents(*number)),
    );
    assert!(run.status == Some(1) && (1..=30).contains(&lost.len()), "{lost:?} {run:?}");
    assert!(lost.iter().all(|number| run.stderr.contains(&format!("source/{number}: "))), "{run:?}");
}
