//! Every kind of damage to every kind of object is detected, and no command restores wrong data.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::program::{NoSidecars, Run, finish};
use crate::soak;
use crate::world::{World, assert_same, make_sample, noise, tree};

/// A way to damage an object.
#[derive(Clone, Copy, Debug)]
enum Damage {
    Deleted,
    Emptied,
    Halved,
    CutByOne,
    Flipped(usize),
    Replaced,
    Swapped,
    Extended,
}

const DAMAGES: [Damage; 10] = [
    Damage::Deleted,
    Damage::Emptied,
    Damage::Halved,
    Damage::CutByOne,
    Damage::Flipped(0),
    Damage::Flipped(50),
    Damage::Flipped(99),
    Damage::Replaced,
    Damage::Swapped,
    Damage::Extended,
];

fn apply(damage: Damage, object: &Path, other: &Path) {
    let mut bytes = fs::read(object).unwrap();
    match damage {
        Damage::Deleted => return fs::remove_file(object).unwrap(),
        Damage::Emptied => bytes.clear(),
        Damage::Halved => bytes.truncate(bytes.len() / 2),
        Damage::CutByOne => bytes.truncate(bytes.len() - 1),
        Damage::Flipped(percent) => {
            let at = (bytes.len() * percent / 100).min(bytes.len() - 1);
            bytes[at] ^= 1;
        }
        Damage::Replaced => bytes = noise(bytes.len(), 77),
        Damage::Swapped => bytes = fs::read(other).unwrap(),
        Damage::Extended => bytes.extend_from_slice(b"more"),
    }
    fs::write(object, bytes).unwrap();
}

/// A repository with two snapshots, and two objects of each kind.
fn base() -> (World, Vec<(&'static str, PathBuf, PathBuf)>) {
    let world = World::new();
    make_sample(&world.path("source"));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    fs::write(world.path("source/later"), noise(200_000, 5)).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let mut packs = world.objects("packs");
    packs.sort_by_key(|path| std::cmp::Reverse(fs::metadata(path).unwrap().len()));
    assert_eq!(packs.len(), 4, "a pack of data and one of trees for each snapshot");
    let relative = |path: &PathBuf| path.strip_prefix(world.path("repo")).unwrap().to_owned();
    let pair = |prefix: &str| {
        let found = world.objects(prefix);
        (relative(&found[0]), relative(found.last().unwrap()))
    };
    let mut kinds = vec![
        ("data pack", relative(&packs[0]), relative(&packs[1])),
        ("tree pack", relative(&packs[2]), relative(&packs[3])),
    ];
    let (one, other) = pair("index");
    kinds.push(("segment", one, other));
    let slots: Vec<PathBuf> = world
        .objects("keys")
        .into_iter()
        .filter(|path| path.extension().is_some_and(|end| end == "age"))
        .collect();
    kinds.push(("key slot", relative(&slots[0]), relative(&slots[0])));
    let (one, other) = pair("snapshots");
    kinds.push(("snapshot", one.clone(), other.clone()));
    kinds.push(("the other snapshot", other, one));
    kinds.push(("config", "config".into(), kinds[3].1.clone()));
    (world, kinds)
}

/// Checks for output and behaviour that no run may ever have.
fn check_invariants(run: &Run, cell: &str) {
    assert!(!run.stderr.contains("internal error"), "{cell}: {run:?}");
    assert!(matches!(run.status, Some(0 | 1 | 2 | 3 | 4 | 10 | 12)), "{cell}: {run:?}");
    let silent = run.stderr.is_empty() && run.stdout.is_empty();
    assert!(run.status == Some(0) || !silent, "{cell}: {run:?}");
}

/// A restore is either correct or reports that it is not, and it never leaves a wrong file.
fn check_restore(world: &World, cell: &str, snapshot: &str, want: &Path) {
    let source = format!("{snapshot}:{}", world.path("source").display());
    let out = world.path("out");
    let _ = fs::remove_dir_all(&out);
    let run = world.run(&["restore", &source, "--target", out.to_str().unwrap()]);
    check_invariants(&run, cell);
    if run.status == Some(0) {
        return assert_same(want, &out);
    }
    if out.exists() {
        let right = tree(want);
        for (path, facts) in tree(&out) {
            let content = |facts: &str| facts.splitn(4, ' ').nth(3).map(str::to_owned);
            let expected = right.get(&path).unwrap_or_else(|| panic!("{cell}: {path:?} was made up"));
            let is_file = content(expected).is_some_and(|text| text.len() > 64);
            let hash = |facts: &str| content(facts).map(|text| text[..64].to_owned());
            assert!(!is_file || hash(expected) == hash(&facts), "{cell}: {path:?} has wrong contents");
        }
    }
}

fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

#[test]
fn every_damage_to_every_kind_of_object_is_found_and_nothing_wrong_is_restored() {
    let (world, kinds) = base();
    let repo = world.path("repo");
    let pristine = world.path("pristine");
    let (state, pristine_state) = (world.path("state"), world.path("pristine-state"));
    copy(&repo, &pristine);
    copy(&state, &pristine_state);
    let cells =
        kinds.iter().flat_map(|kind| DAMAGES.map(|damage| [(kind, damage, true), (kind, damage, false)]));
    for ((kind, object, other), damage, is_cold) in soak::sample(cells.flatten(), 7) {
        let is_alone = matches!(*kind, "key slot");
        if is_alone && matches!(damage, Damage::Swapped) {
            continue;
        }
        let cell = format!("{kind} {damage:?} {}", if is_cold { "cold" } else { "warm" });
        copy(&pristine, &repo);
        copy(&pristine_state, &state);
        apply(damage, &repo.join(object), &pristine.join(other));
        if is_cold {
            let _ = fs::remove_dir_all(world.path("cache"));
        }
        let run = world.run(&["check", "--read-data"]);
        check_invariants(&run, &cell);
        assert_ne!(run.status, Some(0), "{cell}: nothing was found: {run:?}");
        check_invariants(&world.run(&["snapshots"]), &cell);
        // Reporting a missing newest snapshot is up to `check`. For a restore, `latest` is then another snapshot.
        if !(kind.ends_with("snapshot") && matches!(damage, Damage::Deleted)) {
            check_restore(&world, &cell, "latest", &world.path("source"));
        }
        let run = world.run(&["backup", "source", "--json"]);
        check_invariants(&run, &cell);
        if run.status == Some(0) {
            let report: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
            let id = report["snapshot"].as_str().unwrap().to_owned();
            check_restore(&world, &format!("{cell}, backed up anew"), &id, &world.path("source"));
        }
    }
}

/// A repository with some history and an exported key, and the names of its small objects, one of each kind.
fn with_history() -> (World, Vec<String>) {
    let world = World::new();
    make_sample(&world.path("source"));
    let ok = |words: &[&str]| {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    };
    for number in 0..2 {
        fs::write(world.path("source/later"), noise(200_000, number)).unwrap();
        ok(&["backup", "source"]);
    }
    for words in [
        &["forget", "latest~1"][..],
        &["prune"],
        &["key", "rotate"],
        &["protect", "latest"],
        &["key", "export", "--output", "export"],
    ] {
        ok(words);
    }
    let mut kinds = std::collections::BTreeMap::new();
    let root = world.path("repo");
    for path in world.objects("") {
        let name = path.strip_prefix(&root).unwrap().to_str().unwrap().to_owned();
        let (folder, leaf) = name.rsplit_once('/').unwrap_or(("", &name));
        let end = leaf.rsplit_once('.').map_or("", |(_, end)| if end.len() == 8 { "keys" } else { end });
        let is_large = ["packs", "index", "snapshots", "evidence", "parity", "tmp"]
            .iter()
            .any(|one| folder.starts_with(one));
        if !is_large && end != "spare" {
            kinds.insert((folder.to_owned(), end.to_owned(), folder == "epochs" && leaf.contains('-')), name);
        }
    }
    (world, kinds.into_values().collect())
}

#[test]
fn critical_objects_are_stored_twice_and_recreated() {
    let (world, objects) = with_history();
    assert_eq!(objects.len(), 8, "{objects:?}");
    let places = ["repo", "state", "cache"].map(|name| world.path(name));
    places.iter().for_each(|place| copy(place, &place.with_extension("good")));
    let damages = [
        Damage::Deleted,
        Damage::Emptied,
        Damage::Halved,
        Damage::Flipped(50),
        Damage::Swapped,
        Damage::Replaced,
    ];
    for (number, object) in objects.iter().enumerate() {
        for round in soak::sample(number..number + 3, 3).map(|round| round % 3) {
            // Each object gets half of the kinds of damage, and each kind of damage is tried with every check.
            let damage = damages[(number + 2 * round) % damages.len()];
            let (is_cold, is_exported) = (round == 1, (number + round) % 2 == 0);
            let cell = format!("{object} {damage:?}, cold cache: {is_cold}, exported key: {is_exported}");
            places.iter().for_each(|place| copy(&place.with_extension("good"), place));
            apply(damage, &world.path("repo").join(object), &world.path("repo.good/epochs/00000001"));
            if is_cold {
                fs::remove_dir_all(world.path("cache")).unwrap();
            }
            let run = |words: &[&str]| {
                let mut command = world.command(words);
                if is_exported {
                    command.env("LIFEBOAT_IDENTITY_FILE", world.path("export"));
                }
                crate::program::finish(command)
            };
            let found = run(&["check"]);
            assert_eq!(found.status, Some(4), "{cell}: {found:?}");
            assert!(found.stdout.contains(&format!("mendable {object}: ")), "{cell}: {found:?}");
            assert!(found.stdout.contains("lifeboat repair"), "{cell}: {found:?}");
            check_restore(&world, &cell, "latest", &world.path("source"));
            assert!(world.path("out").exists(), "{cell}: nothing was restored");
            let repaired = run(&["repair"]);
            assert_eq!(repaired.status, Some(0), "{cell}: {repaired:?}");
            assert!(repaired.stdout.contains(&format!("{object} rewritten")), "{cell}: {repaired:?}");
            let well = run(&["check"]);
            assert_eq!(well.status, Some(0), "{cell}: {well:?}");
            assert!(!well.stdout.contains("warning"), "{cell}: {well:?}");
        }
    }
}

#[test]
fn a_deliberately_deleted_object_is_not_restored_from_its_redundant_copy() {
    let (world, _) = with_history();
    let ok = |words: &[&str]| {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        run
    };
    fs::write(world.path("passphrase"), "hush\n").unwrap();
    let passphrase = world.path("passphrase");
    let passphrase = passphrase.to_str().unwrap();
    ok(&["key", "add", "--role", "restorer", "--label", "gone", "--new-passphrase-file", passphrase]);
    let opens = || {
        let mut command = world.command(&["snapshots"]);
        command.env_remove("LIFEBOAT_IDENTITY_FILE").env("LIFEBOAT_PASSPHRASE_FILE", passphrase);
        command.env("LIFEBOAT_STATE_DIR", world.path("theirs"));
        crate::program::finish(command).status == Some(0)
    };
    assert!(opens());
    let mut lists: Vec<(PathBuf, Vec<u8>)> =
        world.objects("epochs").into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect();
    lists.retain(|(path, _)| path.file_name().unwrap().len() > 30 && path.extension().is_some());
    // Another prune makes the previous prune's lists garbage. A slot is also deleted by hand.
    fs::write(world.path("source/later"), "again").unwrap();
    ok(&["backup", "source"]);
    ok(&["forget", "latest"]);
    ok(&["prune"]);
    assert!(!lists.is_empty() && lists.iter().all(|(path, _)| !path.exists()));
    lists.iter().for_each(|(path, body)| fs::write(path, body).unwrap());
    let slot = world.objects("keys").into_iter().find(|path| path.to_str().unwrap().contains("-gone-"));
    let slot = slot.unwrap().to_str().unwrap().split(".age").next().unwrap().to_owned() + ".age";
    fs::remove_file(&slot).unwrap();
    assert!(!opens(), "a removed key");
    let check = world.run(&["check"]);
    assert!(check.status == Some(4) && check.stdout.contains("this key slot was deleted"), "{check:?}");
    assert_eq!(world.run(&["repair"]).status, Some(4), "only a person knows whether it was lost");
    assert!(!Path::new(&slot).exists() && Path::new(&format!("{slot}.spare")).exists());
    assert!(lists.iter().all(|(path, _)| !path.exists()));
    ok(&["check", "--accept", &slot[slot.rfind("keys/").unwrap()..]]);
    ok(&["repair"]);
    assert!(!opens() && !ok(&["check"]).stdout.contains("warning"));
}

#[test]
fn a_removed_key_changes_nothing_if_its_slot_reappears() {
    let (world, _) = with_history();
    let passphrase = world.path("passphrase").to_str().unwrap().to_owned();
    fs::write(&passphrase, "hush\n").unwrap();
    let add = ["key", "add", "--role", "restorer", "--label", "gone", "--new-passphrase-file", &passphrase];
    assert_eq!(world.run(&add).status, Some(0));
    let slots: Vec<(PathBuf, Vec<u8>)> =
        world.objects("keys").into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect();
    assert_eq!(world.run(&["key", "remove", "gone"]).status, Some(0));
    // A replica that was offline reintroduces the slot.
    slots.iter().for_each(|(path, body)| fs::write(path, body).unwrap());
    for words in [&["forget", "latest"][..], &["protect", "latest"], &["undelete"], &["prune"], &add] {
        let mut command = world.command(words);
        command.env_remove("LIFEBOAT_IDENTITY_FILE").env("LIFEBOAT_PASSPHRASE_FILE", &passphrase);
        command.env("LIFEBOAT_STATE_DIR", world.path("theirs"));
        let run = crate::program::finish(command);
        assert!(run.status == Some(12) && run.stderr.contains("this key was removed"), "{words:?} {run:?}");
    }
}

#[test]
fn a_missing_published_configuration_and_a_snapshot_without_its_root_are_reported() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    make_sample(&world.path("source"));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let config = world.path("lifeboat.toml");
    fs::write(&config, "[notify]\n").unwrap();
    let published = world.run(&["config", "publish", "--config", config.to_str().unwrap()]);
    assert_eq!(published.status, Some(0), "{published:?}");
    assert_eq!(world.run(&["check"]).status, Some(0));
    let file = world.objects("runbooks").remove(0);
    let body = fs::read(&file).unwrap();
    fs::remove_file(&file).unwrap();
    let check = world.run(&["check"]);
    assert!(check.status == Some(4) && check.stdout.contains("but it is now missing"), "{check:?}");
    assert!(check.stdout.contains("no file has lost data"), "{check:?}");
    fs::write(&file, body).unwrap();
    assert_eq!(world.run(&["check"]).status, Some(0));
    let mut packs = world.objects("packs");
    packs.sort_by_key(|path| fs::metadata(path).unwrap().len());
    fs::remove_file(&packs[0]).unwrap();
    let check = world.run(&["check"]);
    assert!(check.status == Some(4) && check.stdout.contains("1 whole snapshot is lost"), "{check:?}");
}

#[test]
fn a_config_with_no_copy_left_is_recreated_from_the_exported_key() {
    let (world, _) = with_history();
    fs::remove_file(world.path("repo/config")).unwrap();
    fs::remove_file(world.path("repo/keys/config.spare")).unwrap();
    let run = world.run(&["snapshots"]);
    assert!(run.status == Some(4) && run.stderr.contains("lifeboat repair --identity FILE"), "{run:?}");
    let run = world.run(&["repair", "--identity", world.path("export").to_str().unwrap()]);
    assert_eq!(run.status, Some(0), "{run:?}");
    for words in [&["check"][..], &["backup", "source"], &["prune"]] {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    }
}

#[test]
fn an_unreadable_decision_is_given_up_without_losing_a_snapshot() {
    let (world, _) = with_history();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    assert_eq!(world.run(&["forget", "latest"]).status, Some(0));
    for path in world.objects("decisions") {
        fs::write(path, "nothing").unwrap();
    }
    let run = world.run(&["prune"]);
    assert!(run.status == Some(4) && run.stderr.contains("`lifeboat repair`"), "{run:?}");
    // One of them was a protection, about which a person has to decide.
    let run = world.run(&["repair"]);
    assert!(run.status == Some(4) && run.stdout.contains("its protection is gone"), "{run:?}");
    for words in [&["protect", "latest~1"][..], &["repair"], &["prune"]] {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    }
    assert_eq!(world.json(&["snapshots", "--json"])["snapshots"].as_array().unwrap().len(), 2);
}

#[test]
#[ignore = "system"]
fn files_that_root_writes_into_a_users_repository_belong_to_the_user() {
    let world = World::new();
    make_sample(&world.path("source"));
    if !crate::skip::has_root() {
        return;
    }
    let root = world.path("repo");
    fs::remove_dir_all(root.join("tmp")).unwrap();
    for path in [root.clone(), root.join("keys")] {
        chown(path, Some(1234), Some(5678)).unwrap();
    }
    let known = world.objects("");
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let all = |ids: (u32, u32), modes: (u32, u32)| {
        for path in world.objects("").into_iter().filter(|path| !known.contains(path)) {
            let (file, folder) =
                (fs::metadata(&path).unwrap(), fs::metadata(path.parent().unwrap()).unwrap());
            for (found, mode) in [(file, modes.0), (folder, modes.1)] {
                assert_eq!((found.uid(), found.gid()), ids, "{path:?}");
                assert_eq!(found.mode() & 0o7777, mode, "{path:?}");
            }
        }
    };
    all((1234, 5678), (0o600, 0o700));
    // A group-writable directory is shared with that group.
    for name in ["packs", "index", "snapshots", "tmp", "sessions", "parity"] {
        fs::remove_dir_all(root.join(name)).unwrap();
    }
    fs::set_permissions(&root, fs::Permissions::from_mode(0o770)).unwrap();
    let run = world.run(&["backup", "source"]);
    assert_eq!(run.status, Some(4), "the snapshot is gone: {run:?}");
    all((1234, 5678), (0o660, 0o2770));
}

#[test]
fn a_missing_pack_is_stored_again_by_the_next_backup() {
    let (world, kinds) = base();
    for (_, object, _) in &kinds[..2] {
        fs::remove_file(world.path("repo").join(object)).unwrap();
    }
    let run = world.run(&["backup", "source"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stderr.contains("missing"), "{run:?}");
    let run = world.restore(&world.path("source"), "out", &[]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn a_location_that_is_not_a_repository_is_recognized() {
    let world = World::new();
    fs::create_dir(world.path("plain")).unwrap();
    fs::write(world.path("file"), "x").unwrap();
    for (place, statuses) in [("plain", &[10][..]), ("nowhere", &[10]), ("file", &[1, 2, 10])] {
        let run = world.run(&["snapshots", "--repo", world.path(place).to_str().unwrap()]);
        assert!(statuses.contains(&run.status.unwrap()), "{place}: {run:?}");
        assert!(run.stderr.contains(place), "{run:?}");
    }
    assert_eq!(world.run(&["init", "--recipient", "age1x"]).status, Some(2));
}

#[test]
#[ignore = "system"]
fn a_full_disk_is_reported_and_loses_nothing() {
    let world = World::new();
    let disk = world.path("disk");
    fs::create_dir(&disk).unwrap();
    let mount = |options: &str| {
        Command::new("mount").args(["-t", "tmpfs", "-o", options, "none"]).arg(&disk).status()
    };
    if !mount("size=12m").is_ok_and(|status| status.success()) {
        crate::skip::skip("a tmpfs cannot be mounted");
        return;
    }
    let repo = disk.join("repo").to_str().unwrap().to_owned();
    let identity = fs::read_to_string(world.path("identity")).unwrap();
    let identity = engine::crypto::x25519::Identity::parse(&engine::base::secret::SecretText::new(
        identity.trim().to_owned(),
    ))
    .unwrap();
    let recipient = identity.to_recipient().to_string();
    assert_eq!(world.run(&["init", "--repo", &repo, "--recipient", &recipient]).status, Some(0));
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/small"), "x").unwrap();
    assert_eq!(world.run(&["backup", "source", "--repo", &repo]).status, Some(0));
    fs::write(world.path("source/large"), noise(60 << 20, 8)).unwrap();
    let run = world.run(&["backup", "source", "--repo", &repo]);
    let larger = mount("remount,size=200m");
    let again = world.run(&["backup", "source", "--repo", &repo]);
    let check = world.run(&["check", "--read-data", "--repo", &repo]);
    let listed = world.run(&["snapshots", "--json", "--repo", &repo]);
    let unmounted = Command::new("umount").arg(&disk).status();
    assert!(larger.unwrap().success() && unmounted.unwrap().success());
    assert_eq!(run.status, Some(1), "{run:?}");
    assert!(run.stderr.contains("space"), "{run:?}");
    assert_eq!((again.status, check.status), (Some(0), Some(0)), "{again:?} {check:?}");
    let listed: serde_json::Value = serde_json::from_str(&listed.stdout).unwrap();
    assert_eq!(listed["snapshots"].as_array().unwrap().len(), 2);
}

#[test]
fn a_few_damaged_bytes_do_not_affect_files_stored_before_them() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for number in 0..300 {
        let text: String = (0..200).map(|line| format!("{number} {}\n", line * number)).collect();
        fs::write(world.path("source").join(format!("{number:03}")), text).unwrap();
    }
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let largest = world.objects("packs").into_iter().max_by_key(|path| fs::metadata(path).unwrap().len());
    let largest = largest.unwrap();
    let mut bytes = fs::read(&largest).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle..middle + 8].iter_mut().for_each(|byte| *byte ^= 0x55);
    fs::write(&largest, bytes).unwrap();
    let run = world.restore(&world.path("source"), "restored", &["--json"]);
    assert_eq!(run.status, Some(4), "{run:?}");
    let told: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    let lost: Vec<&str> =
        told["failed"].as_array().unwrap().iter().map(|one| one["path"].as_str().unwrap()).collect();
    assert!(!lost.is_empty() && lost.len() < 200, "{} lost", lost.len());
    for number in 0..300 {
        let name = format!("{number:03}");
        let restored = fs::read(world.path("restored").join(&name)).ok();
        let is_lost = lost.contains(&format!("/{name}").as_str());
        assert_eq!(restored, (!is_lost).then(|| fs::read(world.path("source").join(&name)).unwrap()));
    }
    let saved =
        (0..300).map(|number| format!("{number:03}")).find(|name| !lost.contains(&&*format!("/{name}")));
    let place = format!("latest:{}", world.path("source").join(saved.unwrap()).display());
    assert_eq!(world.run(&["cat", &place]).status, Some(0));
}

#[test]
fn data_that_a_restore_finds_damaged_is_stored_again_by_the_next_backup() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), noise(3_000_000, 9)).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let largest = world.objects("packs").into_iter().max_by_key(|path| fs::metadata(path).unwrap().len());
    apply(Damage::Flipped(50), &largest.unwrap(), Path::new(""));
    let run = world.restore(&world.path("source"), "damaged", &[]);
    assert_eq!(run.status, Some(4), "{run:?}");
    assert!(run.stderr.contains("lifeboat check --read-data"), "{run:?}");
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let run = world.restore(&world.path("source"), "restored", &[]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_same(&world.path("source"), &world.path("restored"));
}

#[test]
fn an_offline_store_is_not_mistaken_for_damage_or_a_missing_repository() {
    let world = World::new();
    make_sample(&world.path("source"));
    let at = |name: &str| world.path(name).display().to_string();
    let replica = |name| format!("[[repository.main.replica]]\nname = \"{name}\"\nurl = \"{}\"\n", at(name));
    let config =
        format!("[repository.main]\nurl = \"{}\"\n{}{}", at("one"), replica("two"), replica("three"));
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let run = |words: &[&str]| {
        let mut command = world.command(words);
        command.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml")).env_remove("LIFEBOAT_REPO");
        crate::program::finish(command)
    };
    let identity = fs::read_to_string(world.path("identity")).unwrap();
    let identity = engine::base::secret::SecretText::new(identity.trim().to_owned());
    let recipient = engine::crypto::x25519::Identity::parse(&identity).unwrap().to_recipient().to_string();
    let made = run(&["init", "--recipient", &recipient]);
    assert!(made.status == Some(0) && made.stdout.contains("backup PATH --repo main\n"), "{made:?}");
    assert_eq!(run(&["backup", "source", "--repo", "main"]).status, Some(0));
    for name in ["two", "three"] {
        fs::rename(world.path(name), world.path(format!("{name}.away"))).unwrap();
    }
    let pruned = run(&["prune"]);
    assert!(pruned.status != Some(0) && !pruned.stderr.contains("lifeboat forget"), "{pruned:?}");
    assert!(pruned.stderr.contains("two"), "{pruned:?}");
    // When a repository's disk is not mounted, an empty directory remains.
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    fs::rename(world.path("repo"), world.path("disk")).unwrap();
    fs::create_dir(world.path("repo")).unwrap();
    let gone = world.run(&["snapshots"]);
    assert!(gone.status == Some(10) && gone.stderr.contains("is its disk mounted?"), "{gone:?}");
}

/// Moves the objects below `snapshots/` whose names end with `id` to `to`; all of them for an empty `id`.
fn lose_snapshots(world: &World, id: &str, to: &str) {
    let host = fs::read_dir(world.path("repo/snapshots")).unwrap().next().unwrap().unwrap().path();
    fs::create_dir(world.path(to)).unwrap();
    for entry in fs::read_dir(&host).unwrap().map(Result::unwrap) {
        if entry.file_name().to_str().unwrap().ends_with(id) {
            fs::rename(entry.path(), world.path(to).join(entry.file_name())).unwrap();
        }
    }
}

#[test]
fn nothing_is_pruned_while_the_record_of_a_snapshot_is_lost() {
    let _bare = NoSidecars::begin();
    for (is_pruned_before, all) in [(false, false), (true, false), (false, true), (true, true)] {
        let world = World::new();
        fs::create_dir(world.path("source")).unwrap();
        for number in 0..4 {
            fs::write(world.path("source/file"), noise(100_000, number)).unwrap();
            assert_eq!(world.run(&["backup", "source"]).status, Some(0));
        }
        if is_pruned_before {
            assert_eq!(world.run(&["forget", "latest~3"]).status, Some(0));
            assert_eq!(world.run(&["prune"]).status, Some(0));
        }
        let listed = world.run(&["snapshots", "--json"]).stdout;
        let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
        let middle = listed["snapshots"][1]["id"].as_str().unwrap();
        lose_snapshots(&world, if all { "" } else { middle }, "lost");
        // A machine that has never seen the repository.
        let elsewhere = |words: &[&str]| {
            let mut command = world.command(words);
            command.env("LIFEBOAT_STATE_DIR", world.path("new/state"));
            command.env("LIFEBOAT_CACHE_DIR", world.path("new/cache"));
            finish(command)
        };
        let run = elsewhere(&["prune"]);
        assert_eq!(run.status, Some(4), "{is_pruned_before} {all} {run:?}");
        let host = fs::read_dir(world.path("repo/snapshots")).unwrap().next().unwrap().unwrap().path();
        for entry in fs::read_dir(world.path("lost")).unwrap().map(Result::unwrap) {
            fs::rename(entry.path(), host.join(entry.file_name())).unwrap();
        }
        for snapshot in listed["snapshots"].as_array().unwrap() {
            let id = snapshot["id"].as_str().unwrap();
            let run = world.run(&["restore", id, "--target", &format!("out-{id}")]);
            assert_eq!(run.status, Some(0), "{run:?}");
        }
        assert_eq!(elsewhere(&["prune"]).status, Some(0));
    }
}

#[test]
#[ignore = "system"]
fn backups_on_a_full_disk_leave_room_to_prune_after_a_forget() {
    let world = World::new();
    let (repo, disk) = (world.path("repo"), world.path("disk"));
    fs::rename(&repo, &disk).unwrap();
    fs::create_dir(&repo).unwrap();
    if !Command::new("mount")
        .args(["-t", "tmpfs", "-o", "size=5m", "none"])
        .arg(&repo)
        .output()
        .is_ok_and(|done| done.status.success())
    {
        return crate::skip::skip("a tmpfs cannot be mounted");
    }
    Command::new("cp").arg("-aT").args([&disk, &repo]).status().unwrap();
    fs::create_dir(world.path("source")).unwrap();
    let mut seed = 0;
    let mut fill = || {
        for bytes in [1_500_000, 200_000, 20_000, 10] {
            let mut back_up = || {
                seed += 1;
                fs::write(world.path("source/file"), noise(bytes, seed)).unwrap();
                world.run(&["backup", "source"]).status == Some(0)
            };
            while back_up() {}
        }
    };
    fill();
    let forget = world.run(&["forget", "--keep-last", "1", "--force", "--max-forget", "100%"]);
    fill();
    let prune = world.run(&["prune", "--delete-only", "--grace-period", "0s"]);
    assert!(Command::new("umount").arg(&repo).status().unwrap().success());
    assert_eq!((forget.status, prune.status), (Some(0), Some(0)), "{forget:?} {prune:?}");
}
