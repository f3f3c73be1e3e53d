//! Copying snapshots between repositories and rewriting old snapshots, through the CLI.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

use engine::crypto::x25519::Identity;
use serde_json::Value;

use crate::cache::with_mount;
use crate::program::{NoSidecars, Run, finish};
use crate::world::{World, assert_same, files_below, make_sample, noise, wait_for};

/// A second repository, with its own key.
struct Other<'w> {
    world: &'w World,
    place: PathBuf,
}

impl<'w> Other<'w> {
    fn new(world: &'w World, name: &str, like: bool) -> Self {
        let place = world.path(name);
        static KEY: LazyLock<Identity> = LazyLock::new(Identity::generate);
        fs::write(world.path("other-key"), KEY.to_secret_text().expose()).unwrap();
        let recipient = KEY.to_recipient().to_string();
        let other = Self { world, place };
        let mut words = vec!["init", "--recipient", &recipient];
        if like {
            words.extend(["--like", world.path("repo").to_str().unwrap().to_owned().leak()]);
            words.extend(["--other-identity", world.path("identity").to_str().unwrap().to_owned().leak()]);
        }
        let run = other.run(&words);
        assert_eq!(run.status, Some(0), "{run:?}");
        other
    }

    /// Runs the program with this repository as the main one.
    fn run(&self, words: &[&str]) -> Run {
        let mut command = self.world.command(words);
        command.env("LIFEBOAT_IDENTITY_FILE", self.world.path("other-key")).env("LIFEBOAT_REPO", &self.place);
        finish(command)
    }

    fn json(&self, words: &[&str]) -> Value {
        let run = self.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        serde_json::from_str(&run.stdout).unwrap()
    }

    /// Copies from the world's repository into this one.
    fn copy(&self, words: &[&str]) -> Run {
        let (to, key) = (self.place.to_str().unwrap(), self.world.path("other-key"));
        let own = ["copy", "--to", to, "--other-identity", key.to_str().unwrap()];
        self.world.run(&[&own, words].concat())
    }

    fn copied(&self, words: &[&str]) -> Vec<Value> {
        let run = self.copy(&[words, &["--json"]].concat());
        assert_eq!(run.status, Some(0), "{run:?}");
        let document: Value = serde_json::from_str(&run.stdout).unwrap();
        document["snapshots"].as_array().unwrap().clone()
    }

    fn assert_intact(&self) {
        let check = self.run(&["check", "--read-data"]);
        assert_eq!(check.status, Some(0), "{check:?}");
    }
}

fn results(rows: &[Value]) -> Vec<&str> {
    rows.iter().map(|row| row["result"].as_str().unwrap()).collect()
}

fn bytes_below(place: &Path) -> u64 {
    files_below(place).iter().map(|path| fs::metadata(path).unwrap().len()).sum()
}

/// Three snapshots of a changing tree.
fn history(world: &World) {
    make_sample(&world.path("source"));
    for number in 0..3 {
        fs::write(world.path("source/changes"), noise(300_000, 50 + number)).unwrap();
        let run = world.run(&["backup", "source", "--tag", &format!("t{number}"), "--host", "web1"]);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
}

fn restore_from(other: &Other<'_>, snapshot: &str, name: &str) -> PathBuf {
    let (source, target) = (other.world.path("source"), other.world.path(name));
    let place = format!("{snapshot}:{}", source.display());
    let run = other.run(&["restore", &place, "--target", target.to_str().unwrap()]);
    assert_eq!(run.status, Some(0), "{run:?}");
    target
}

#[test]
fn copies_keep_everything_but_their_ids_and_are_not_duplicated_in_either_direction() {
    let world = World::new();
    history(&world);
    for like in [false, true] {
        let other = Other::new(&world, if like { "alike" } else { "apart" }, like);
        let planned = other.copied(&["--dry-run"]);
        assert_eq!(results(&planned), ["planned"; 3]);
        assert_eq!(results(&other.copied(&["latest~1"])), ["copied"]);
        assert_eq!(results(&other.copied(&[])), ["copied", "present", "copied"]);
        assert_eq!(results(&other.copied(&[])), ["present"; 3]);
        let (old, new) = (world.json(&["snapshots", "--json"]), other.json(&["snapshots", "--json"]));
        for (old, new) in
            old["snapshots"].as_array().unwrap().iter().zip(new["snapshots"].as_array().unwrap())
        {
            for field in ["host", "time", "finished", "tags", "sources", "faults"] {
                assert_eq!(old[field], new[field], "{field}");
            }
            assert_eq!(new["origin"]["snapshot"], old["id"]);
        }
        assert_same(
            &world.path("source"),
            &restore_from(&other, "latest", if like { "out-1" } else { "out-2" }),
        );
        other.assert_intact();
        // The copy is hardly larger than the source, although each file is in several snapshots.
        let (first, second) = (bytes_below(&world.path("repo")), bytes_below(&other.place));
        assert!(second < first + first / 10, "{second} after {first}");
        let back =
            ["copy", "--to", world.path("repo").to_str().unwrap().to_owned().leak(), "--other-identity"];
        let identity = world.path("identity");
        let back = other.json(&[&back[..], &[identity.to_str().unwrap(), "--json"]].concat());
        assert_eq!(results(back["snapshots"].as_array().unwrap()), ["present"; 3]);
    }
    assert_eq!(world.run(&["check"]).status, Some(0));
}

#[test]
fn retagged_snapshots_are_recognized_as_already_copied() {
    let world = World::new();
    history(&world);
    let other = Other::new(&world, "other", false);
    assert_eq!(results(&other.copied(&[])), ["copied"; 3]);
    for tag in ["one", "two"] {
        assert_eq!(world.run(&["rewrite", "--all", "--tag", tag]).status, Some(0));
        assert_eq!(results(&other.copied(&[])), ["present"; 3], "{tag}");
    }
    // A snapshot without some of its files is not the same, and does not displace the copy either.
    assert_eq!(world.run(&["rewrite", "latest@web1", "--exclude", "changes"]).status, Some(0));
    assert_eq!(results(&other.copied(&[])), ["present", "present", "earlier"]);
}

#[test]
fn damaged_data_is_reported_and_the_rest_is_copied() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    make_sample(&world.path("source"));
    fs::write(world.path("source/huge"), noise(9 << 20, 77)).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let is_data =
        |path: &&PathBuf| !path.parent().unwrap().file_name().unwrap().to_str().unwrap().starts_with('0');
    let packs = world.objects("packs");
    let pack = packs.iter().find(is_data).unwrap();
    let mut bytes = fs::read(pack).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(pack, bytes).unwrap();
    for like in [false, true] {
        let other = Other::new(&world, if like { "alike" } else { "apart" }, like);
        let run = other.copy(&[]);
        assert!(run.status == Some(4) && run.stdout.contains("incomplete in the copy"), "{run:?}");
        other.assert_intact();
        let listed = other.run(&["snapshots"]);
        assert!(listed.stdout.contains("(partial)"), "{listed:?}");
        let target = world.path("out");
        let _ = fs::remove_dir_all(&target);
        let restored = other.run(&["restore", "latest", "--target", target.to_str().unwrap()]);
        assert!(restored.status == Some(3) && restored.stderr.contains("zeros replace"), "{restored:?}");
        let out = target.join(world.path("source").strip_prefix("/").unwrap());
        let (whole, got) =
            (fs::read(world.path("source/huge")).unwrap(), fs::read(out.join("huge")).unwrap());
        assert_eq!(whole.len(), got.len());
        let same = whole.iter().zip(&got).filter(|(one, other)| one == other).count();
        assert!(same > whole.len() / 2, "{same} of {} bytes are left", whole.len());
        assert_eq!(fs::read(out.join("dir/text")).unwrap(), fs::read(world.path("source/dir/text")).unwrap());
        let again = other.copy(&["--json"]);
        assert!(again.status == Some(4) && again.stdout.contains("\"result\":\"incomplete\""), "{again:?}");
    }
    // The next backup stores the damaged data again. Complete copies then replace the incomplete ones.
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    for name in ["alike", "apart"] {
        let other = Other { world: &world, place: world.path(name) };
        assert_eq!(results(&other.copied(&[])), ["copied"; 2]);
        assert_eq!(results(&other.copied(&[])), ["present"; 2]);
        let listed = other.json(&["snapshots", "--json"]);
        let listed = listed["snapshots"].as_array().unwrap();
        assert!(listed.len() == 2 && listed.iter().all(|one| one["faults"] == 0), "{listed:?}");
        let out = restore_from(&other, "latest~1", &format!("from-{name}"));
        assert_same(&world.path("source"), &out);
    }
}

#[test]
fn a_killed_copy_is_resumed() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for number in 0..4 {
        fs::write(world.path(format!("source/{number}")), noise(1 << 20, number)).unwrap();
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    }
    let (other, killer) = (Other::new(&world, "apart", false), crate::kill_points::Killer::new());
    // These are the sidecar writes. A pack appears only after its parity is written, and two packs race.
    let has_packs = || !files_below(&other.place.join("packs")).is_empty();
    for at in (2..).take_while(|at| *at <= 4 || !has_packs()) {
        let (to, key) = (other.place.to_str().unwrap(), world.path("other-key"));
        let words = ["copy", "--to", to, "--other-identity", key.to_str().unwrap()];
        assert!(killer.kills(world.command(&words), "*/tmp/apart/*", at));
    }
    assert_eq!(other.copy(&[]).status, Some(0));
    assert_same(&world.path("source"), &restore_from(&other, "latest", "out"));
    other.assert_intact();
}

#[test]
#[ignore = "system"]
fn a_copy_onto_a_full_disk_fails_and_resumes_once_there_is_space() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/small"), "small").unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    fs::write(world.path("source/large"), noise(60 << 20, 3)).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    let place = world.path("disk");
    let is_mounted = with_mount(&place, "size=40m", || {
        let other = Other::new(&world, "disk/repo", false);
        let full = other.copy(&[]);
        assert!(full.status == Some(1) && full.stdout.contains("1 snapshot copied"), "{full:?}");
        let grown = Command::new("mount").args(["-o", "remount,size=200m"]).arg(&place).status();
        assert!(grown.unwrap().success());
        assert_eq!(results(&other.copied(&[])), ["present", "copied"]);
        assert_same(&world.path("source"), &restore_from(&other, "latest", "out"));
        other.assert_intact();
    });
    if !is_mounted {
        crate::skip::skip("a tmpfs cannot be mounted");
    }
}

#[test]
fn the_other_repository_is_opened_with_its_own_key_and_usage_errors_are_explained() {
    let world = World::new();
    history(&world);
    let other = Other::new(&world, "apart", false);
    let to = other.place.to_str().unwrap();
    fs::write(world.path("other-passphrase"), "hush\n").unwrap();
    other.json(&["key", "add", "--role", "restorer", "--new-passphrase-file", "other-passphrase", "--json"]);
    world.json(&["copy", "--to", to, "--other-passphrase-file", "other-passphrase", "--dry-run", "--json"]);
    let refused = world.run(&["copy", "--to", to]);
    assert!(refused.status == Some(12) && refused.stderr.contains("--other-passphrase-file"), "{refused:?}");
    let missing = world.run(&["copy", "--to", world.path("nothing").to_str().unwrap()]);
    assert!(missing.status == Some(10) && missing.stderr.contains("lifeboat init --repo"), "{missing:?}");
    let itself = world.run(&["copy", "--to", world.path("repo").to_str().unwrap()]);
    assert!(itself.status == Some(2) && itself.stderr.contains("the source repository"), "{itself:?}");
    // A configured repository uses its own configured keys.
    let config = format!(
        "[repository.first]\nurl = {:?}\nidentity_file = {:?}\n[repository.second]\nurl = {to:?}\n\
         passphrase_file = {:?}\n",
        world.path("repo"),
        world.path("identity"),
        world.path("other-passphrase"),
    );
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let mut command = world.command(&["copy", "--repo", "first", "--to", "second"]);
    command.env_remove("LIFEBOAT_IDENTITY_FILE").env("LIFEBOAT_CONFIG", world.path("lifeboat.toml"));
    let run = finish(command);
    assert!(run.status == Some(0) && run.stdout.contains("3 snapshots copied"), "{run:?}");
}

#[test]
fn only_newer_snapshots_are_copied_to_a_repository_with_shorter_retention() {
    let world = World::new();
    history(&world);
    let other = Other::new(&world, "alike", true);
    other.copied(&[]);
    assert_eq!(other.run(&["forget", "--keep-last", "1", "--host", "web1"]).status, Some(0));
    assert_eq!(results(&other.copied(&[])), ["forgotten", "forgotten", "present"]);
    assert_eq!(other.run(&["prune"]).status, Some(0));
    assert_eq!(results(&other.copied(&["--only-newer", "--dry-run"])), ["present"]);
    world.run(&["backup", "source", "--host", "web1"]);
    assert_eq!(results(&other.copied(&["--only-newer"])), ["present", "copied"]);
}

#[test]
fn a_copy_of_a_whole_repository_is_not_mistaken_for_one_that_lost_snapshots() {
    let world = World::new();
    history(&world);
    let copy = world.path("copied-by-hand");
    assert!(Command::new("cp").arg("-a").args([&world.path("repo"), &copy]).status().unwrap().success());
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    assert_eq!(world.run(&["forget", "--keep-last", "1", "--host", "web1"]).status, Some(0));
    assert_eq!(world.run(&["prune"]).status, Some(0));
    let older = copy.to_str().unwrap();
    for words in [&["snapshots"][..], &["check"], &["backup", "source"]] {
        let run = world.run(&[words, &["--repo", older]].concat());
        assert!(run.status == Some(0) && !run.stderr.contains("warning"), "{words:?}: {run:?}");
    }
    // If the old copy replaces the newer repository, that raises an alarm.
    fs::rename(world.path("repo"), world.path("newer")).unwrap();
    fs::rename(&copy, world.path("repo")).unwrap();
    let run = world.run(&["snapshots"]);
    assert!(run.status == Some(4) && run.stderr.contains("has lost"), "{run:?}");
}

#[test]
fn files_removed_from_old_snapshots_are_deleted_by_the_next_prune() {
    let world = World::new();
    make_sample(&world.path("source"));
    fs::create_dir(world.path("source/keys")).unwrap();
    fs::write(world.path("source/keys/secret"), noise(400_000, 9)).unwrap();
    for tag in ["a", "b"] {
        fs::write(world.path("source/changes"), tag).unwrap();
        assert_eq!(world.run(&["backup", "source", "--tag", tag]).status, Some(0));
    }
    let before = world.json(&["snapshots", "--json"]);
    let typo = world.run(&["rewrite", "--all", "--exclude", "sekret"]);
    assert!(typo.status == Some(2) && typo.stderr.contains("nothing in these snapshots matches"), "{typo:?}");
    let planned = world.json(&["rewrite", "--all", "--exclude", "secret", "--dry-run", "--json"]);
    assert_eq!(planned["snapshots"][0]["count"], 1);
    assert_eq!(world.json(&["snapshots", "--json"]), before);
    let run = world.run(&["rewrite", "--all", "--exclude", "secret"]);
    assert!(run.status == Some(0) && run.stdout.contains("the next `lifeboat prune`"), "{run:?}");
    let after = world.json(&["snapshots", "--json"]);
    for (old, new) in
        before["snapshots"].as_array().unwrap().iter().zip(after["snapshots"].as_array().unwrap())
    {
        assert!(new["replaces"] == old["id"] && new["tags"] == old["tags"] && new["time"] == old["time"]);
    }
    let found = world.run(&["find", "secret"]);
    assert!(!found.stdout.contains("secret"), "{found:?}");
    // A restore with `--delete` leaves the file alone.
    let in_place = world.run(&["restore", "latest", "--in-place", "--delete"]);
    assert!(world.path("source/keys/secret").exists(), "{in_place:?}");
    let size = bytes_below(&world.path("repo/packs"));
    assert_eq!(world.json(&["prune", "--json"])["purge"]["outcome"], "done");
    let left = bytes_below(&world.path("repo/packs"));
    assert!(left + 390_000 < size, "{left} after {size}");
    assert_eq!(world.json(&["prune", "--max-unused", "0%", "--json"])["packs_repacked"], 0);
    assert_eq!(world.run(&["undelete", before["snapshots"][0]["id"].as_str().unwrap()]).status, Some(2));
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
    fs::remove_file(world.path("source/keys/secret")).unwrap();
    assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
    assert_eq!(
        fs::read(world.path("out/dir/large")).unwrap(),
        fs::read(world.path("source/dir/large")).unwrap()
    );
}

#[test]
fn tags_change_and_protected_snapshots_are_refused() {
    let world = World::new();
    history(&world);
    let run = world.run(&["rewrite", "latest", "--tag", "keep", "--untag", "t2"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let listed = world.json(&["snapshots", "--json"]);
    let tags: Vec<&Value> = listed["snapshots"].as_array().unwrap().iter().map(|one| &one["tags"]).collect();
    assert_eq!(tags, [&serde_json::json!(["t0"]), &serde_json::json!(["t1"]), &serde_json::json!(["keep"])]);
    assert!(world.run(&["rewrite", "latest", "--tag", "keep"]).stderr.contains("nothing to change"));
    assert_eq!(world.run(&["protect", "latest"]).status, Some(0));
    let refused = world.run(&["rewrite", "latest", "--tag", "more"]);
    assert!(refused.status == Some(2) && refused.stderr.contains("--release"), "{refused:?}");
    assert_eq!(world.run(&["rewrite", "latest"]).status, Some(2), "it does not say what to change");
    assert_eq!(world.run(&["rewrite", "--tag", "x"]).status, Some(2), "it does not say which");
    let all = world.run(&["rewrite", "latest~1", "--exclude", "/"]);
    assert_ne!(all.status, Some(0), "{all:?}");
}

#[test]
fn a_copy_keeps_protection_and_resends_data_that_the_destination_lost() {
    let _bare = NoSidecars::begin();
    for like in [true, false] {
        let world = World::new();
        history(&world);
        assert_eq!(world.run(&["protect", "latest~2"]).status, Some(0));
        let other = Other::new(&world, "other", like);
        other.copied(&[]);
        fs::remove_dir_all(other.place.join("packs")).unwrap();
        // The copy's protection is lost too.
        fs::remove_dir_all(other.place.join("decisions")).unwrap();
        if like {
            fs::remove_dir_all(other.place.join("index")).unwrap();
        }
        assert_eq!(other.copy(&["latest"]).status, Some(4), "the older ones are still damaged");
        assert_eq!(results(&other.copied(&[])), ["present"; 3]);
        other.assert_intact();
        assert_eq!(other.json(&["forget", "--keep-last", "1", "--host", "web1", "--json"])["forgotten"], 1);
    }
}

#[test]
#[ignore = "system"]
fn wrong_clocks_mislead_neither_copies_nor_rewritten_snapshots_nor_a_protection() {
    if !crate::skip::are_there(&["faketime"]) {
        return;
    }
    let world = World::new();
    let run_at = |offset: &str, words: &[&str]| {
        let (plain, mut command) = (world.command(words), Command::new("faketime"));
        command.args(["-f", offset]).arg(plain.get_program()).args(words).current_dir(world.path("."));
        command.envs(plain.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.env("NO_FAKE_STAT", "1").env("DONT_FAKE_MONOTONIC", "1");
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{run:?}");
        run.stdout
    };
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/secret"), "").unwrap();
    for offset in ["+0d", "-400d"] {
        fs::write(world.path("source/file"), offset).unwrap();
        run_at(offset, &["backup", "source"]);
    }
    let cat = ["cat", &format!("latest:{}", world.path("source/file").display())];
    assert_eq!(world.run(&cat).stdout, "-400d");
    world.json(&["rewrite", "--all", "--exclude", "secret", "--json"]);
    let other = Other::new(&world, "other", true);
    other.copied(&[]);
    assert_eq!(other.json(&["forget", "--keep-last", "1", "--json"])["forgotten"], 1);
    assert_eq!([world.run(&cat).stdout, other.run(&cat).stdout], ["-400d"; 2]);
    world.json(&["protect", "latest~1", "--until", "2100-01-01", "--json"]);
    assert!(run_at("+30000d", &["forget", "--keep-last", "1"]).contains("nothing to forget"));
    world.json(&["protect", "latest~1", "--release", "--json"]);
    let soon = (chrono::Utc::now() + chrono::Days::new(30)).format("%F").to_string();
    world.json(&["protect", "latest~1", "--until", &soon, "--json"]);
    let forget = ["forget", "--keep-last", "1", "--dry-run"];
    assert!(run_at("+60d", &forget).contains("protected"));
    run_at("+59d", &["backup", "source"]);
    assert!(!run_at("+60d", &forget).contains("protected"));
}

#[test]
fn a_rewrite_lists_the_hard_links_that_keep_a_removed_file() {
    let world = World::new();
    fs::create_dir_all(world.path("source/private")).unwrap();
    fs::write(world.path("source/private/key"), "secret").unwrap();
    fs::hard_link(world.path("source/private/key"), world.path("source/alias")).unwrap();
    world.json(&["backup", "source", "--json"]);
    let both = world.run(&["rewrite", "--all", "-n", "-e", "private", "-e", "alias"]);
    assert!(!both.stderr.contains("hard link"), "{both:?}");
    let one = world.run(&["rewrite", "--all", "-e", "private"]);
    assert!(one.status == Some(3) && one.stderr.contains("source/alias is a hard link"), "{one:?}");
}

#[test]
fn a_rewrite_does_not_displace_the_copies_and_an_explicitly_selected_snapshot_is_not_skipped() {
    let world = World::new();
    history(&world);
    let other = Other::new(&world, "other", true);
    assert_eq!(results(&other.copied(&["latest"])), ["copied"]);
    assert_eq!(results(&other.copied(&["latest~1", "--only-newer"])), ["copied"]);
    assert_eq!(other.copy(&["--host", "typo"]).status, Some(2));
    other.copied(&[]);
    let before = other.json(&["snapshots", "--json"]);
    assert_eq!(world.run(&["rewrite", "--all", "--exclude", "large"]).status, Some(0));
    assert_eq!(results(&other.copied(&[])), ["earlier"; 3]);
    assert_eq!(world.run(&["rewrite", "--all", "--tag", "later"]).status, Some(0));
    assert_eq!(results(&other.copied(&[])), ["earlier"; 3]);
    assert_eq!(other.json(&["snapshots", "--json"]), before);
    assert_eq!(world.run(&["protect", "latest"]).status, Some(0));
    other.copied(&[]);
    assert!(other.run(&["forget", "latest@web1"]).stderr.contains("is protected"));
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    other.copied(&[]);
    assert_eq!(other.run(&["forget", "latest"]).status, Some(0));
    assert_eq!(other.copy(&["latest"]).status, Some(3));
}

#[test]
fn a_rewritten_snapshot_is_copied_unless_the_destination_has_the_same_backup() {
    let world = World::new();
    let other = Other::new(&world, "other", true);
    for name in ["one", "two"] {
        fs::create_dir(world.path(name)).unwrap();
        ["kept", "secret"].iter().for_each(|file| fs::write(world.path(name).join(file), name).unwrap());
    }
    let back_up = |name| world.json(&["backup", name, "--time", "2020-01-01", "--json"])["snapshot"].clone();
    back_up("one");
    other.copied(&[]);
    let second = back_up("two");
    assert_eq!(world.run(&["rewrite", second.as_str().unwrap(), "--exclude", "secret"]).status, Some(0));
    assert_eq!(results(&other.copied(&[])).iter().filter(|result| **result == "copied").count(), 1);
}

#[test]
fn copying_everything_exits_with_status_4_while_a_snapshot_is_lost() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    history(&world);
    let other = Other::new(&world, "other", true);
    let middle = world.json(&["snapshots", "--json"])["snapshots"][1]["id"].as_str().unwrap().to_owned();
    fs::remove_file(world.objects("snapshots").into_iter().find(|path| path.ends_with(&middle)).unwrap())
        .unwrap();
    let run = other.copy(&[]);
    assert!(run.status == Some(4) && run.stdout.contains("2 snapshots copied"), "{run:?}");
}

#[test]
fn a_snapshot_pruned_during_a_copy_is_skipped_and_not_reported_as_damage() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    let back_up = |number| {
        fs::write(world.path("source/file"), noise(600_000, number)).unwrap();
        world.json(&["backup", "source", "--json"])["snapshot"].as_str().unwrap().to_owned()
    };
    let all: Vec<String> = (0..3).map(back_up).collect();
    let other = Other::new(&world, "other", false);
    let words = "copy --to ./other --other-identity other-key --limit-download 200K --json";
    let mut command = world.command(&words.split(' ').collect::<Vec<_>>());
    let copy = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let signal = |name| {
        assert!(
            Command::new("sh")
                .args(["-c", &format!("kill -{name} {}", copy.id())])
                .status()
                .unwrap()
                .success()
        )
    };
    wait_for("the copy to begin", Duration::from_secs(60), || other.place.join("sessions").exists());
    signal("STOP");
    let pruned = world.run(&["forget", &all[0], &all[1], "--prune"]);
    signal("CONT");
    let ended = copy.wait_with_output().unwrap();
    assert!(pruned.status == Some(0) && ended.status.success(), "{pruned:?} {ended:?}");
    let document: Value = serde_json::from_slice(&ended.stdout).unwrap();
    assert_eq!(results(document["snapshots"].as_array().unwrap())[1..], ["pruned", "copied"]);
    other.assert_intact();
    assert_same(&world.path("source"), &restore_from(&other, "latest", "out"));
    assert_eq!(world.run(&["check"]).status, Some(0));
}
