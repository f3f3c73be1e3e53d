//! Keys and roles: a role can do only what the keys in its slot allow, and a wrong key opens nothing.

use std::fs;
use std::path::Path;
use std::process::Command;

use engine::crypto::x25519::Identity;

use crate::plan_runs::{has_script, on_a_terminal};
use crate::program::{Run, finish};
use crate::world::{World, assert_same, make_sample, noise};

/// Creates an identity file in the sandbox, and returns its public key.
pub fn identity(world: &World, name: &str) -> String {
    let identity = Identity::generate();
    fs::write(world.path(name), identity.to_secret_text().expose()).unwrap();
    identity.to_recipient().to_string()
}

pub fn as_holder(world: &World, name: &str, words: &[&str]) -> Run {
    let mut command = world.command(words);
    command.env("LIFEBOAT_IDENTITY_FILE", world.path(name));
    command.env("LIFEBOAT_STATE_DIR", world.path(format!("state-{name}")));
    command.env("LIFEBOAT_CACHE_DIR", world.path(format!("cache-{name}")));
    finish(command)
}

pub fn add(world: &World, role: &str, recipient: &str, more: &[&str]) {
    let mut words = vec!["key", "add", "--role", role, "--recipient", recipient];
    words.extend(more);
    let run = world.run(&words);
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn a_writer_backs_up_incrementally_and_can_read_nothing_old() {
    let world = World::new();
    make_sample(&world.path("source"));
    std::thread::sleep(std::time::Duration::from_millis(120));
    let public = identity(&world, "writer");
    add(&world, "writer", &public, &["--host", "web1"]);
    for _ in 0..2 {
        let run = as_holder(&world, "writer", &["backup", "source", "--host", "web1", "--json"]);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
    let run = as_holder(&world, "writer", &["backup", "source", "--host", "web1", "--json"]);
    let report: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert_eq!(report["read_bytes"], 0, "{report}");
    assert!(report["new_bytes"].as_u64().unwrap() < 10_000, "{report}");
    for words in [
        &["snapshots"][..],
        &["ls", "latest"],
        &["cat", "latest:/x"],
        &["restore", "latest", "--target", "out"],
        &["key", "add", "--role", "writer", "--host", "x", "--recipient", &public],
    ] {
        let run = as_holder(&world, "writer", words);
        assert_eq!(run.status, Some(12), "{words:?} {run:?}");
        assert!(run.stderr.contains("maintainer") || run.stderr.contains("restorer"), "{words:?} {run:?}");
    }
    let run = as_holder(&world, "writer", &["backup", "source", "--host", "other"]);
    assert_eq!(run.status, Some(12), "{run:?}");
    assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn a_maintainer_sees_names_and_no_contents() {
    let world = World::new();
    make_sample(&world.path("source"));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let public = identity(&world, "maintainer");
    add(&world, "maintainer", &public, &[]);
    assert_eq!(as_holder(&world, "maintainer", &["ls", "latest"]).status, Some(0));
    assert_eq!(as_holder(&world, "maintainer", &["check"]).status, Some(0));
    let file = format!("latest:{}", world.path("source/dir/text").display());
    let run = as_holder(&world, "maintainer", &["cat", &file]);
    assert_eq!(run.status, Some(12), "{run:?}");
    assert!(run.stderr.contains("restorer"), "{run:?}");
}

#[test]
fn the_wrong_key_and_the_wrong_passphrase_open_nothing_and_say_so() {
    let world = World::new();
    identity(&world, "stranger");
    let run = as_holder(&world, "stranger", &["snapshots"]);
    assert_eq!(run.status, Some(12), "{run:?}");
    fs::write(world.path("good"), "correct horse").unwrap();
    fs::write(world.path("bad"), "battery staple").unwrap();
    let good = world.path("good");
    let words = ["key", "add", "--role", "restorer", "--new-passphrase-file", good.to_str().unwrap()];
    assert_eq!(world.run(&words).status, Some(0));
    let with = |file: &str| {
        let mut command = world.command(&["snapshots"]);
        command.env_remove("LIFEBOAT_IDENTITY_FILE").env("LIFEBOAT_PASSPHRASE_FILE", world.path(file));
        finish(command)
    };
    assert_eq!(with("good").status, Some(0));
    let run = with("bad");
    assert_eq!(run.status, Some(12), "{run:?}");
    assert!(run.stderr.contains("passphrase") && !run.stderr.contains("staple"), "{run:?}");
    let mut command = world.command(&["snapshots"]);
    command.env_remove("LIFEBOAT_IDENTITY_FILE");
    assert_eq!(finish(command).status, Some(12));
}

#[test]
#[ignore = "system"]
fn ssh_keys_and_plugins_open_slots() {
    let world = World::new();
    for kind in ["ed25519", "rsa"] {
        let file = world.path(kind);
        if !crate::skip::are_there(&["ssh-keygen"]) {
            continue;
        }
        let made = Command::new("ssh-keygen").args(["-q", "-N", "", "-t", kind, "-f"]).arg(&file).status();
        assert!(made.unwrap().success());
        let public = world.path(format!("{kind}.pub"));
        add(&world, "restorer", public.to_str().unwrap(), &["--label", kind]);
        let run = as_holder(&world, kind, &["snapshots"]);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
    let support = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support");
    let made = Command::new(support.join("age-plugin-lbtest")).arg("--generate").output();
    let Some(made) = made.ok().filter(|made| made.status.success()) else {
        return crate::skip::skip("the test plugin needs python3");
    };
    let text = String::from_utf8(made.stdout).unwrap();
    let find = |start: &str| {
        let mut words = text.split_whitespace();
        words.find(|word| word.starts_with(start)).unwrap_or_else(|| panic!("{start} in {text}")).to_owned()
    };
    fs::write(world.path("plugin"), find("AGE-PLUGIN-")).unwrap();
    let path = format!("{}:/usr/bin:/bin", support.display());
    let mut command =
        world.command(&["key", "add", "--role", "restorer", "--recipient", &find("age1lbtest1")]);
    command.env("PATH", &path);
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
    let mut command = world.command(&["snapshots"]);
    command.env("PATH", &path).env("LIFEBOAT_IDENTITY_FILE", world.path("plugin"));
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn an_exported_key_opens_the_repository_when_every_slot_is_lost() {
    let world = World::new();
    make_sample(&world.path("source"));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let run = world.run(&["key", "export", "--output", "exported"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    // The exported key is not encrypted, and the guide must say so.
    assert!(fs::read_to_string(world.path("exported")).unwrap().contains("KEEP IT SECRET"));
    let guide = world.run(&["man", "keys"]).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(guide.contains("It is not encrypted"), "{guide}");
    for slot in world.objects("keys") {
        fs::remove_file(slot).unwrap();
    }
    let source = format!("latest:{}", world.path("source").display());
    let run = as_holder(&world, "exported", &["restore", &source, "--target", "out"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn a_different_repository_at_a_known_address_is_refused() {
    let world = World::new();
    assert_eq!(world.run(&["snapshots"]).status, Some(0));
    let public = identity(&world, "other");
    fs::remove_dir_all(world.path("repo")).unwrap();
    let mut command = world.command(&["init", "--recipient", &public]);
    command.env("LIFEBOAT_STATE_DIR", world.path("elsewhere"));
    assert_eq!(finish(command).status, Some(0));
    let mut command = world.command(&["snapshots"]);
    command.env("LIFEBOAT_IDENTITY_FILE", world.path("other"));
    let run = finish(command);
    assert_eq!(run.status, Some(12), "{run:?}");
    assert!(run.stderr.contains("fingerprint"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_typed_passphrase_may_be_retyped_and_hides_no_rollback() {
    if !has_script() {
        return;
    }
    let world = World::new();
    let typed = |words: &[&str], prompt: &str, answers: &[&str]| {
        let mut command = world.command(words);
        command.env("LIFEBOAT_REPO", world.path("typed")).env("LIFEBOAT_IDENTITY_FILE", "");
        on_a_terminal(&command, prompt, answers)
    };
    let made = typed(&["init"], ": ", &["right", "rihgt", "right", "right"]);
    assert!(made.status == Some(0) && made.stdout.contains("The passphrases do not match"), "{made:?}");
    let opened = typed(&["snapshots"], "Passphrase for", &["wrong", "right"]);
    assert!(opened.status == Some(0) && opened.stdout.contains("try again"), "{opened:?}");
    let refused = typed(&["snapshots"], "Passphrase for", &["a", "b", "c"]);
    assert_eq!(refused.status, Some(12), "{refused:?}");
    assert_eq!(typed(&["backup", "identity"], "Passphrase for", &["right"]).status, Some(0));
    let files = crate::world::files_below(&world.path("typed"));
    for file in files.iter().filter(|file| file.to_string_lossy().contains("snapshots")) {
        std::fs::remove_file(file).unwrap();
    }
    let listed = typed(&["snapshots"], "Passphrase for", &["right"]);
    assert!(listed.status == Some(4) && listed.stdout.contains("has lost"), "{listed:?}");
}

/// The bytes that a backup of `source` by the holder of `name` adds, before compression.
fn new_bytes(world: &World, name: &str) -> u64 {
    let run = as_holder(world, name, &["backup", "source", "--host", name, "--json"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let report: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    report["new_bytes"].as_u64().unwrap()
}

#[test]
fn hosts_share_data_within_a_group_and_with_everybody_once_it_was_verified() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/data"), noise(900_000, 1)).unwrap();
    for (name, more) in [
        ("one", &["--host", "one", "--group", "web"][..]),
        ("two", &["--host", "two", "--group", "web"]),
        ("db", &["--host", "db"]),
        ("late", &["--host", "late"]),
    ] {
        let public = identity(&world, name);
        add(&world, "writer", &public, more);
    }
    assert!(new_bytes(&world, "one") > 900_000);
    assert!(new_bytes(&world, "two") < 10_000, "it relies on its group");
    assert!(new_bytes(&world, "db") > 900_000, "it relies on nobody");
    let check = world.run(&["check", "--read-data"]);
    assert!(check.status == Some(0) && check.stdout.contains("available to all hosts"), "{check:?}");
    assert!(new_bytes(&world, "late") < 10_000, "a restorer has read it");
    // The next prune merges duplicate records about the same packs.
    assert_eq!(world.run(&["forget", "latest@db"]).status, Some(0));
    assert_eq!(world.json(&["prune", "--json"])["ending"], "done");
    assert!(new_bytes(&world, "late") < 10_000);
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
}

#[test]
fn after_a_rotation_the_old_keys_read_old_data_but_no_new_data() {
    let world = World::new();
    make_sample(&world.path("source"));
    let before = world.json(&["backup", "source", "--json"])["snapshot"].as_str().unwrap().to_owned();
    let public = identity(&world, "writer");
    add(&world, "writer", &public, &["--host", "web1"]);
    fs::write(world.path("passphrase"), "correct horse").unwrap();
    let file = world.path("passphrase");
    let words = ["key", "add", "--role", "restorer", "--new-passphrase-file", file.to_str().unwrap()];
    assert_eq!(world.run(&words).status, Some(0));
    // The attacker has all the keys of a restorer.
    assert_eq!(world.run(&["key", "export", "--output", "stolen"]).status, Some(0));
    for generation in 2..4 {
        let rotated = world.json(&["key", "rotate", "--json"]);
        assert_eq!(
            (rotated["generation"].as_u64(), rotated["slots"].as_array().unwrap().len()),
            (Some(generation), 3)
        );
        fs::write(world.path("source/dir/text"), format!("a secret of generation {generation}")).unwrap();
        let run = as_holder(&world, "writer", &["backup", "source", "--host", "web1", "--tag", "after"]);
        assert!(run.status == Some(0) && !run.stderr.contains("warning"), "{run:?}");
    }
    let source = world.path("source");
    let restored = world.restore(&source, "out", &["--host", "web1"]);
    assert_eq!(restored.status, Some(0), "{restored:?}");
    assert_same(&source, &world.path("out"));
    let mut command = world.command(&["snapshots"]);
    command.env_remove("LIFEBOAT_IDENTITY_FILE").env("LIFEBOAT_PASSPHRASE_FILE", &file);
    assert!(finish(command).stdout.contains("after"), "a passphrase opens what comes too");
    let old = as_holder(&world, "stolen", &["cat", &format!("{before}:{}/dir/text", source.display())]);
    assert_eq!(old.status, Some(0), "{old:?}");
    let new = as_holder(&world, "stolen", &["snapshots", "--json"]);
    let listed: serde_json::Value = serde_json::from_str(&new.stdout).unwrap();
    assert_eq!(listed["snapshots"].as_array().unwrap().len(), 1, "{new:?}");
    assert_eq!(listed["damaged"].as_array().unwrap().len(), 2, "{new:?}");
    let refused = as_holder(&world, "stolen", &["backup", "source"]);
    assert!(
        refused.status == Some(12) && refused.stderr.contains("older than the newest keys"),
        "{refused:?}"
    );
    // A new export opens everything, even without any slot. So do standard tools.
    assert_eq!(world.run(&["key", "export", "--output", "anew"]).status, Some(0));
    assert!(as_holder(&world, "anew", &["snapshots"]).stdout.contains("after"));
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
}

#[test]
fn data_stored_by_a_removed_key_is_reused_only_if_the_key_was_not_stolen() {
    for (more, is_relied_on) in [(&["--not-stolen"][..], true), (&[], false)] {
        let world = World::new();
        fs::create_dir(world.path("source")).unwrap();
        fs::write(world.path("source/data"), noise(900_000, 1)).unwrap();
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
        let list = world.json(&["key", "list", "--json"]);
        let old = list["slots"][0]["name"].as_str().unwrap();
        let public = identity(&world, "new");
        add(&world, "restorer", &public, &["--label", "new"]);
        let removed = as_holder(&world, "new", &[&["key", "remove", old][..], more].concat());
        assert_eq!(removed.status, Some(0), "{removed:?}");
        assert_eq!(world.run(&["snapshots"]).status, Some(12));
        assert_eq!(new_bytes(&world, "new") < 10_000, is_relied_on, "{more:?}");
    }
}

#[test]
fn a_key_exported_after_a_rotation_opens_and_repairs_a_repository_without_any_slot() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "kept").unwrap();
    assert_eq!(world.run(&["key", "rotate"]).status, Some(0));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    assert_eq!(world.run(&["key", "export", "--output", "anew"]).status, Some(0));
    fs::remove_dir_all(world.path("repo/keys")).unwrap();
    let run = as_holder(&world, "anew", &["restore", "latest", "--target", "out"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let file = world.path("out").join(world.path("source/file").strip_prefix("/").unwrap());
    assert_eq!(fs::read_to_string(file).unwrap(), "kept");
    let run = as_holder(&world, "anew", &["repair"]);
    assert!(world.path("repo/keys/generations/00000002").exists(), "{run:?}");
    // New data is encrypted to the newest keys.
    let run = as_holder(&world, "anew", &["backup", "source"]);
    assert_eq!(run.status, Some(0), "{run:?}");
}
