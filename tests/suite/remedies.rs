//! After any damage, following the suggested remedies repairs the repository, and loses nothing that could be kept.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use engine::crypto::x25519::Identity;
use serde_json::Value;

use crate::program::{NoSidecars, Run, finish};
use crate::world::{World, assert_same, files_below, noise};

#[derive(Clone, Copy, Debug, PartialEq)]
enum RemedyFault {
    Deleted,
    Halved,
    Flipped,
    /// The object and its redundant copy are both overwritten.
    BothRotten,
    SpareRotten,
}

/// A repository with history: a host with a writer key, a rotation, a prune, a protection and a configuration.
struct UsedRepository {
    world: World,
    /// The snapshots, oldest first, each with the seed of its file `changes`.
    snapshots: Vec<(String, u64)>,
    /// One object of each kind.
    objects: BTreeMap<&'static str, PathBuf>,
}

fn ok(run: Run) -> Run {
    assert_eq!(run.status, Some(0), "{run:?}");
    run
}

fn document(run: &Run) -> Value {
    serde_json::from_str(run.stdout.lines().last().unwrap_or_default()).unwrap_or_else(|_| panic!("{run:?}"))
}

/// Gives the host `web` a new key.
fn enrol(world: &World) {
    let identity = Identity::generate();
    fs::write(world.path("writer"), identity.to_secret_text().expose()).unwrap();
    let recipient = identity.to_recipient().to_string();
    ok(world.run(&["key", "add", "--role", "writer", "--host", "web", "--recipient", &recipient]));
}

/// Backs up on the host `web`.
fn back_up(world: &World) -> Run {
    let mut command = world.command(&["backup", "source", "--host", "web", "--json"]);
    command.env("LIFEBOAT_IDENTITY_FILE", world.path("writer"));
    command.env("LIFEBOAT_CACHE_DIR", world.path("cache/web"));
    finish(command)
}

fn used() -> UsedRepository {
    let world = World::new();
    enrol(&world);
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/stays"), noise(3000, 99)).unwrap();
    fs::write(world.path("lifeboat.toml"), "[notify]\n").unwrap();
    let (mut snapshots, mut objects) = (Vec::new(), BTreeMap::new());
    for seed in 0..5 {
        fs::write(world.path("source/changes"), noise(3000, seed)).unwrap();
        let before = world.objects("");
        let id = document(&ok(back_up(&world)))["snapshot"].as_str().unwrap().to_owned();
        let new = |folder: &str, is_of_trees: bool| {
            let mut new = world.objects(folder).into_iter().filter(|path| !before.contains(path));
            new.find(|path| path.parent().unwrap().to_str().unwrap().contains("packs/0") == is_of_trees)
                .unwrap()
        };
        match seed {
            0 => objects.extend([("shared data", new("packs", false))]),
            1 => objects.extend([("recorded snapshot", new("snapshots", false))]),
            2 => objects.extend([("protected data", new("packs", false))]),
            3 => objects.extend([
                ("old data", new("packs", false)),
                ("old trees", new("packs", true)),
                ("snapshot", new("snapshots", false)),
            ]),
            _ => objects.extend([
                ("new data", new("packs", false)),
                ("new trees", new("packs", true)),
                ("newest snapshot", new("snapshots", false)),
                ("segment", new("index", false)),
            ]),
        }
        snapshots.push((id.clone(), seed));
        if seed == 2 {
            ok(world.run(&["forget", &snapshots.remove(0).0, "--prune"]));
            ok(world.run(&["protect", &id]));
            ok(world.run(&["key", "rotate"]));
        }
    }
    ok(world.run(&["config", "publish", "--config", "lifeboat.toml"]));
    ok(world.run(&["key", "export", "--output", "export"]));
    ok(world.run(&["check", "--read-data"]));
    let last = |folder: &str, is_it: &dyn Fn(&str) -> bool| {
        let name = |path: &PathBuf| path.file_name().unwrap().to_str().unwrap().to_owned();
        let is_it = |path: &PathBuf| !name(path).ends_with(".spare") && is_it(&name(path));
        world.objects(folder).into_iter().rfind(is_it).unwrap()
    };
    let of_web = |end: &'static str| move |name: &str| name.starts_with("writer") && name.ends_with(end);
    objects.extend([
        ("config", world.path("repo/config")),
        ("slot", last("keys", &of_web(".age"))),
        ("certificate", last("keys", &of_web(".json"))),
        (
            "renewal",
            last("keys", &|name| of_web("")(name) && !name.ends_with(".age") && !name.ends_with(".json")),
        ),
        ("generations", last("keys/generations", &|_| true)),
        ("epoch", last("epochs", &|name| name.len() == 8)),
        ("old epoch", world.path("repo/epochs/00000001")),
        ("list", last("epochs", &|name| name.len() > 8)),
        ("decision", last("decisions", &|_| true)),
        ("notes of a check", last("evidence", &|_| true)),
        ("published file", last("runbooks", &|_| true)),
    ]);
    UsedRepository { world, snapshots, objects }
}

fn redundant_copy_of(object: &Path) -> PathBuf {
    if object.ends_with("config") {
        return object.with_file_name("keys/config.spare");
    }
    format!("{}.spare", object.display()).into()
}

/// Returns the files that it damaged and left in place, or `None` if this fault does not apply to the object.
fn apply(harm: RemedyFault, object: &Path) -> Option<Vec<PathBuf>> {
    let (mut bytes, spare) = (fs::read(object).unwrap(), redundant_copy_of(object));
    let (middle, rot) = (bytes.len() / 2, noise(bytes.len() + 100, 7));
    let damaged = match harm {
        RemedyFault::Deleted => return fs::remove_file(object).ok().map(|()| Vec::new()),
        RemedyFault::BothRotten | RemedyFault::SpareRotten if !spare.exists() => return None,
        RemedyFault::Halved => vec![(object.to_owned(), bytes[..middle].to_vec())],
        RemedyFault::Flipped => {
            bytes[middle] ^= 4;
            vec![(object.to_owned(), bytes)]
        }
        RemedyFault::BothRotten => vec![(object.to_owned(), rot.clone()), (spare, rot)],
        RemedyFault::SpareRotten => vec![(spare, rot)],
    };
    damaged.iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap());
    Some(damaged.into_iter().map(|(path, _)| path).collect())
}

/// Follows typed remedies until backup, check and prune exit with status 0. Returns the actions taken.
fn follow_remedies(world: &World, cell: &str) -> Vec<String> {
    let run = |words: &[&str]| world.run(&[words, &["--json", "--identity", "export"]].concat());
    let (mut taken, mut next) = (Vec::<String>::new(), Value::Null);
    while taken.len() < 10 {
        if next["command"].as_array().is_none_or(Vec::is_empty) {
            let round: [&dyn Fn() -> Run; 3] =
                [&|| run(&["check", "--read-data"]), &|| run(&["prune"]), &|| back_up(world)];
            let Some(failed) = round.iter().map(|step| step()).find(|run| run.status != Some(0)) else {
                return taken;
            };
            next = document(&failed)["remedy"].clone();
            // A check that has repaired what it found leaves nothing to do.
            let is_mended = next["action"] == "none" && !taken.contains(&"none".into());
            assert!(is_mended || next["command"][0] == "lifeboat", "{cell}: after {taken:?}: {failed:?}");
        }
        let action = next["action"].as_str().unwrap().to_owned();
        let words: Vec<&str> = next["command"].as_array().unwrap().iter().flat_map(Value::as_str).collect();
        if action == "replace-key" {
            enrol(world);
        }
        next = match &*action {
            "none" => Value::Null,
            "backup" => document(&back_up(world))["remedy"].clone(),
            _ => document(&run(&words[1..]))["remedy"].clone(),
        };
        taken.push(action);
    }
    panic!("{cell}: the remedies go in a circle: {taken:?}");
}

/// The seeds of the snapshots whose file `changes` can no longer be read.
fn lost(used: &UsedRepository) -> BTreeSet<u64> {
    let path = used.world.path("source/changes");
    let listed = used.world.json(&["snapshots", "--json"]);
    let ids = listed["snapshots"].as_array().unwrap().iter().map(|one| one["id"].as_str().unwrap());
    let read =
        |id| used.world.command(&["cat", &format!("{id}:{}", path.display())]).output().unwrap().stdout;
    let found: Vec<Vec<u8>> = ids.map(read).collect();
    used.snapshots.iter().map(|(_, seed)| *seed).filter(|seed| !found.contains(&noise(3000, *seed))).collect()
}

/// Damages one object of each of `kinds` in every way. Only the snapshots with the given seeds may be lost.
fn assert_remedies_work(kinds: &[(&str, &[u64])]) {
    let used = used();
    let world = &used.world;
    let copy = |from: &str, to: &str| {
        for name in ["repo", "state", "cache", "writer"] {
            let to = world.path(format!("{name}{to}"));
            let _ = fs::remove_dir_all(&to);
            let from = world.path(format!("{name}{from}"));
            assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
        }
    };
    fs::remove_dir_all(world.path("repo/tmp")).unwrap();
    copy("", ".good");
    let harms = [
        RemedyFault::Deleted,
        RemedyFault::Halved,
        RemedyFault::Flipped,
        RemedyFault::BothRotten,
        RemedyFault::SpareRotten,
    ];
    for ((kind, may_lose), harm) in
        crate::soak::sample(kinds.iter().flat_map(|kind| harms.map(|harm| (kind, harm))), 4)
    {
        let cell = format!("{kind} {harm:?}");
        copy(".good", "");
        let Some(damaged) = apply(harm, &used.objects[kind]) else { continue };
        let bodies: Vec<Vec<u8>> = damaged.iter().map(|path| fs::read(path).unwrap()).collect();
        let taken = follow_remedies(world, &cell);
        let lost = lost(&used);
        assert!(lost.iter().all(|seed| may_lose.contains(seed)), "{cell}: {taken:?} lost {lost:?}");
        // Only `prune` and `key remove` delete data.
        if !kind.contains("data") && may_lose.is_empty() && !taken.contains(&"replace-key".into()) {
            let kept: Vec<Vec<u8>> = world.objects("").iter().map(|path| fs::read(path).unwrap()).collect();
            let is_spent = *kind == "list" && harm == RemedyFault::BothRotten;
            assert!(
                is_spent || bodies.iter().all(|body| kept.contains(body)),
                "{cell}: {taken:?} destroyed it"
            );
        }
        if harm != RemedyFault::BothRotten
            && redundant_copy_of(&used.objects[kind]).exists()
            && cell != "slot Deleted"
        {
            assert_eq!(taken, ["repair"], "{cell}");
        }
    }
}

#[test]
fn the_remedies_resolve_damaged_packs() {
    let _bare = NoSidecars::begin();
    assert_remedies_work(&[
        ("shared data", &[]),
        ("protected data", &[2]),
        ("old data", &[3]),
        ("new data", &[]),
        ("old trees", &[3]),
        ("new trees", &[4]),
    ]);
}

#[test]
fn the_remedies_resolve_damaged_records() {
    let _bare = NoSidecars::begin();
    assert_remedies_work(&[
        ("recorded snapshot", &[1]),
        ("snapshot", &[3]),
        ("newest snapshot", &[4]),
        ("segment", &[]),
        ("notes of a check", &[]),
        ("published file", &[]),
    ]);
}

#[test]
fn the_remedies_resolve_a_damaged_protected_record() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    fs::write(world.path("data/a"), "a").unwrap();
    ok(world.run(&["backup", "data"]));
    ok(world.run(&["protect", "latest"]));
    let record = world.objects("snapshots").remove(0);
    ok(world.run(&["backup", "data"]));
    fs::write(&record, "junk").unwrap();
    let refused = world.run(&["forget", record.file_name().unwrap().to_str().unwrap()]);
    assert!(refused.status == Some(2) && refused.stderr.contains("is protected"), "{refused:?}");
    for (command, action) in [("prune", "release"), ("check", "forget")] {
        let remedy = document(&world.run(&[command, "--json"]))["remedy"].clone();
        assert_eq!(remedy["action"], action, "{remedy}");
        let words = remedy["command"].as_array().unwrap().iter().skip(1).map(|word| word.as_str().unwrap());
        ok(world.run(&words.collect::<Vec<_>>()));
    }
    ok(world.run(&["prune"]));
    ok(world.run(&["check", "--read-data"]));
}

#[test]
fn the_remedies_resolve_damage_to_objects_with_a_redundant_copy() {
    let kinds =
        ["config", "slot", "certificate", "renewal", "generations", "epoch", "old epoch", "list", "decision"];
    assert_remedies_work(&kinds.map(|kind| (kind, &[][..])));
}

/// A backup of five files that do not compress, with one bit flipped at `percent` of their pack.
fn with_a_flipped_bit(percent: usize) -> World {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for seed in 0..5 {
        fs::write(world.path(format!("source/{seed}")), noise(20_000, seed)).unwrap();
    }
    ok(world.run(&["backup", "source"]));
    let pack = world.objects("packs").into_iter().max_by_key(|path| fs::metadata(path).unwrap().len());
    let pack = pack.unwrap();
    let mut bytes = fs::read(&pack).unwrap();
    let at = (bytes.len() - 1) * percent / 100;
    bytes[at] ^= 1;
    fs::write(pack, bytes).unwrap();
    world
}

#[test]
fn data_that_a_restore_can_salvage_is_not_lost_and_one_repair_stores_it_again() {
    let _bare = NoSidecars::begin();
    let world = with_a_flipped_bit(100);
    for words in [&["check", "--read-data", "--json"][..], &["check", "--json"]] {
        let check = world.run(words);
        let told = document(&check);
        assert!(check.status == Some(4) && told["lost_file_count"] == 0, "{check:?}");
        assert_eq!(told["remedy"]["action"], "repair");
    }
    for words in [&["repair", "--dry-run", "--json"][..], &["repair", "--json"]] {
        let told = document(&ok(world.run(words)));
        assert!(told["remedy"]["action"] == "none" && told["packs_lost"] == serde_json::json!([]), "{told}");
    }
    ok(world.run(&["check", "--read-data"]));
    ok(world.run(&["prune"]));
    assert_eq!(world.json(&["check", "--read-data", "--json"])["findings"], serde_json::json!([]));
    ok(world.restore(&world.path("source"), "out", &[]));
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn check_lists_the_files_that_a_restore_loses_and_a_replacement_is_the_last_step() {
    let _bare = NoSidecars::begin();
    let world = with_a_flipped_bit(50);
    let names = |list: &Value| -> Vec<String> {
        let name = |one: &Value| one["path"].as_str().unwrap().rsplit('/').next().unwrap().to_owned();
        list.as_array().unwrap().iter().map(name).collect()
    };
    let named = names(&document(&world.run(&["check", "--read-data", "--json"]))["lost_files"]);
    let failed = names(&document(&world.restore(&world.path("source"), "out", &["--json"]))["failed"]);
    assert!(named.len() == 1 && named == failed, "{named:?} {failed:?}");
    let told = document(&world.run(&["repair", "--snapshots", "--json"]));
    assert!(told["snapshots"][0]["new"].is_string() && told["remedy"]["action"] == "none", "{told}");
    ok(world.run(&["check", "--read-data"]));
}

#[test]
fn one_repair_heals_replicas_from_each_other() {
    let UsedRepository { world, objects, .. } = used();
    let replica =
        |name| format!("[[repository.main.replica]]\nname = \"{name}\"\nurl = {:?}\n", world.path(name));
    let config =
        format!("[repository.main]\nurl = {:?}\n{}{}", world.path("repo"), replica("b"), replica("c"));
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let run = |words: &[&str]| world.run(&[words, &["--config", "lifeboat.toml", "--repo", "main"]].concat());
    ok(run(&["replica", "sync", "b", "c"]));
    for kind in ["config", "certificate", "epoch", "decision", "segment", "snapshot", "old data"] {
        let key = objects[kind].strip_prefix(world.path("repo")).unwrap();
        let intact = fs::read(&objects[kind]).unwrap();
        for (harm, names) in [(RemedyFault::Deleted, &["repo"][..]), (RemedyFault::Halved, &["repo", "b"])] {
            names.iter().for_each(|name| drop(apply(harm, &world.path(name).join(key))));
            let repair = run(&["repair"]);
            assert_eq!(repair.status, Some(0), "{kind} {harm:?}: {repair:?}");
            let is_intact =
                |name: &str| fs::read(world.path(name).join(key)).is_ok_and(|body| body == intact);
            assert!(["repo", "b", "c"].into_iter().all(is_intact), "{kind} {harm:?}: {repair:?}");
        }
    }
    ok(run(&["replica", "status", "--deep"]));
}

#[test]
fn the_leftovers_of_forget_and_prune_are_not_reported() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for seed in 0..3 {
        fs::write(world.path(format!("source/{seed}")), noise(3000, seed)).unwrap();
        ok(world.run(&["backup", "source"]));
    }
    ok(world.run(&["forget", "--keep-last", "1", "--force", "--prune"]));
    let check = world.json(&["check", "--json"]);
    assert!(["findings", "remarks"].iter().all(|field| check[field] == serde_json::json!([])), "{check}");
}

#[test]
fn a_lost_slot_keeps_its_last_copy_and_is_restored_with_the_keys_that_it_missed() {
    let UsedRepository { world, objects, .. } = used();
    fs::remove_file(&objects["slot"]).unwrap();
    ok(world.run(&["key", "rotate"]));
    let repair = world.run(&["repair", "--json"]);
    let remedy = &document(&repair)["remedy"];
    assert!(repair.status == Some(4) && remedy["needs_decision"] == true, "{repair:?}");
    assert!(
        redundant_copy_of(&objects["slot"]).exists() && back_up(&world).stderr.contains("`lifeboat key add`")
    );
    assert_eq!(world.run(&["repair", "--slot", "writer-nobody-00000000"]).status, Some(2));
    ok(world.run(&["repair", "--slot", remedy["command"][3].as_str().unwrap()]));
    ok(world.run(&["backup", "source"]));
    assert_eq!(ok(back_up(&world)).stderr, "");
}

#[test]
fn a_key_from_before_a_rotation_sees_no_false_damage() {
    let UsedRepository { world, .. } = used();
    ok(world.run(&["key", "rotate"]));
    fs::write(world.path("source/changes"), "for the new keys").unwrap();
    let id = document(&ok(back_up(&world)))["snapshot"].as_str().unwrap().to_owned();
    let before = world.objects("");
    for command in [
        "check",
        "repair",
        "prune",
        "snapshots",
        "snapshots ID",
        "forget ID",
        "forget latest",
        "check --accept snapshots/web/ID",
        "restore latest --target older",
        "restore ID --target newer",
    ] {
        let line = format!("{} --identity export", command.replace("ID", &id));
        let run = world.run(&line.split(' ').collect::<Vec<_>>());
        let said = format!("{}{}", run.stdout, run.stderr).to_lowercase();
        assert!(run.status == Some(12) && said.contains("the exported key is older"), "{line}: {run:?}");
        let wrong = ["damaged", "lifeboat forget", "slot the exported"];
        assert!(!wrong.iter().any(|words| said.contains(words)), "{line}: {run:?}");
    }
    assert_eq!(world.objects(""), before);
}

#[test]
fn files_left_by_file_managers_are_not_reported_and_block_nothing() {
    let UsedRepository { world, snapshots, .. } = used();
    let mut litter = Vec::new();
    for object in world.objects("") {
        let beside = format!("._{}", object.file_name().unwrap().display());
        let names = [".DS_Store", "Thumbs.db", "desktop.ini", "@eaDir/file@SynoEAStream", &beside];
        litter.extend(names.map(|name| object.with_file_name(name)));
    }
    for path in &litter {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "litter").unwrap();
    }
    ok(back_up(&world));
    for words in [&["forget", &snapshots[2].0, "--prune"][..], &["repair"], &["key", "rotate"]] {
        ok(world.run(words));
    }
    let check = world.json(&["check", "--read-data", "--json"]);
    assert_eq!(check["findings"], serde_json::json!([]), "{check}");
    assert!(litter.iter().all(|path| path.exists()) && files_below(&world.path("repo/aside")).is_empty());
}

#[test]
fn status_shows_the_remedy_until_the_problem_is_fixed() {
    let UsedRepository { world, objects, .. } = used();
    let config = format!("[repository.main]\nurl = {:?}\n", world.path("repo"));
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let run = |command: &str| world.run(&[command, "--config", "lifeboat.toml", "--repo", "main"]);
    apply(RemedyFault::Halved, &objects["segment"]);
    assert!(run("check").stdout.contains("Next: run `lifeboat repair --repo main`"));
    assert!(run("status").stdout.contains("lifeboat repair --repo main"), "{:?}", run("status"));
    assert!(ok(run("repair")).stdout.starts_with("to repair: index/"));
    let status = run("status");
    assert!(!status.stdout.contains("lifeboat repair") && !status.stdout.contains("amage"), "{status:?}");
}
