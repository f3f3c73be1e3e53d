//! `forget`, undelete and `prune` through the CLI, including pruning while backups run.

use std::fs;
use std::io::Write as _;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use engine::base::secret::SecretText;
use engine::crypto::x25519::Identity;

use crate::cold_storage::fake::{Conditions, Fake};
use crate::program::NoSidecars;
use crate::world::{World, assert_same, files_below, noise, wait_for};

/// Changes `source`, backs it up, and returns the snapshot's id.
fn back_up(world: &World, number: u64) -> String {
    let source = world.path("source");
    fs::create_dir_all(&source).unwrap();
    fs::write(source.join("changes"), noise(200_000, number)).unwrap();
    fs::write(source.join("stays"), noise(100_000, 0)).unwrap();
    world.json(&["backup", "source", "--json"])["snapshot"].as_str().unwrap().to_owned()
}

fn repository_bytes(world: &World) -> u64 {
    let reserve = world.path("repo/tmp");
    let objects = files_below(&world.path("repo")).into_iter().filter(|path| !path.starts_with(&reserve));
    objects.map(|path| fs::metadata(path).unwrap().len()).sum()
}

fn ids(world: &World) -> Vec<String> {
    let listed = world.json(&["snapshots", "--json"]);
    listed["snapshots"].as_array().unwrap().iter().map(|one| one["id"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn forgotten_snapshots_are_hidden_can_be_undeleted_and_free_their_space() {
    let world = World::new();
    let all: Vec<String> = (1..=4).map(|number| back_up(&world, number)).collect();
    let before = repository_bytes(&world);
    let planned = world.json(&["forget", "--keep-last", "2", "--dry-run", "--json"]);
    assert_eq!((planned["forgotten"].as_u64(), ids(&world).len()), (Some(2), 4));
    let run = world.run(&["forget", "--keep-last", "2"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stdout.contains("one of the last 2") && run.stdout.contains("no rule keeps it"), "{run:?}");
    assert_eq!(ids(&world), all[2..]);
    assert_eq!(world.run(&["ls", &all[0]]).status, Some(2), "a forgotten snapshot is not found");
    assert_eq!(world.run(&["undelete", &all[0][..8]]).status, Some(0));
    let left = [&all[0], &all[2], &all[3]].map(String::clone);
    assert_eq!(ids(&world), left);
    let foreseen = world.json(&["prune", "--dry-run", "--json"]);
    let freed = world.json(&["prune", "--json"]);
    assert_eq!(freed["ending"], "done", "{freed}");
    assert_eq!(freed["bytes_freed"], foreseen["bytes_freed"]);
    assert!(freed["bytes_freed"].as_u64().unwrap() > 200_000, "{freed}");
    assert!(repository_bytes(&world) < before - 190_000);
    assert_eq!(world.run(&["undelete", &all[1][..8]]).status, Some(2), "its data is gone");
    assert_eq!(ids(&world), left);
    let check = world.run(&["check", "--read-data"]);
    assert_eq!(check.status, Some(0), "{check:?}");
    let restored = world.restore(&world.path("source"), "out", &[]);
    assert_eq!(restored.status, Some(0), "{restored:?}");
    assert_same(&world.path("source"), &world.path("out"));
    // The next backup still finds what it needs, and check still knows what should be there.
    back_up(&world, 5);
    assert_eq!(world.run(&["check"]).status, Some(0));
    let lost = world.objects("snapshots").into_iter().find(|path| path.ends_with(&all[0])).unwrap();
    fs::remove_file(lost).unwrap();
    let check = world.run(&["check"]);
    assert!(check.status == Some(4) && check.stdout.contains(&all[0]), "{check:?}");
}

#[test]
fn the_machine_that_made_a_snapshot_is_not_alarmed_when_it_was_forgotten_and_pruned() {
    let world = World::new();
    back_up(&world, 1);
    let last = back_up(&world, 2);
    assert_eq!(world.run(&["forget", &last[..8]]).status, Some(0));
    assert_eq!(world.run(&["prune"]).status, Some(0));
    assert!(world.objects("snapshots").iter().all(|path| !path.ends_with(&last)), "it is gone");
    for round in 0..2 {
        for command in ["snapshots", "check"] {
            let run = world.run(&[command]);
            assert!(run.status == Some(0) && !run.stderr.contains("has lost"), "{round}: {run:?}");
        }
        // The next backup records its own snapshot in addition to the deleted one.
        back_up(&world, 3);
    }
}

#[test]
fn machines_that_share_a_host_name_forget_and_prune_without_an_alarm() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let source = world.path("source");
    fs::create_dir(&source).unwrap();
    let run = |machine: &str, words: &[&str]| {
        let mut command = world.command(words);
        command.env("LIFEBOAT_STATE_DIR", world.path(machine));
        let run = crate::program::finish(command);
        assert_eq!(run.status, Some(0), "{machine} {words:?} {run:?}");
        assert!(!run.stdout.contains("warning"), "{machine} {words:?} {run:?}");
    };
    let back_up = |machine: &str| {
        fs::write(source.join("file"), noise(1000, machine.len() as u64)).unwrap();
        run(machine, &["backup", "source"]);
    };
    ["one", "other", "other", "other"].into_iter().for_each(back_up);
    let all = ids(&world);
    run("other", &[&["forget", "--force"][..], &all.iter().map(String::as_str).collect::<Vec<_>>()].concat());
    run("other", &["prune"]);
    ["other", "one", "other", "one"].into_iter().for_each(back_up);
    run("one", &["check"]);
    run("other", &["check"]);
    // A later loss of a snapshot is still detected, even by a machine that never saw it.
    let second = world.objects("snapshots").into_iter().find(|path| path.ends_with(&ids(&world)[1])).unwrap();
    fs::remove_file(second).unwrap();
    let check = world.run(&["check"]);
    assert!(check.status == Some(4) && check.stdout.contains("the preceding snapshot of host"), "{check:?}");
}

#[test]
fn machines_that_share_a_host_name_stay_apart_when_forgetting_and_in_a_rescue() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    let run = |machine: &str, words: &[&str]| {
        fs::create_dir_all(world.path(machine)).unwrap();
        fs::write(world.path(machine).join("machine"), format!("the machine {machine}")).unwrap();
        let mut command = world.command(words);
        command.env("LIFEBOAT_STATE_DIR", world.path(machine));
        let run = crate::program::finish(command);
        assert_eq!(run.status, Some(0), "{machine} {words:?} {run:?}");
        run.stdout
    };
    for day in 20..28 {
        for machine in ["one", "two"] {
            // The second machine has been off since then.
            if machine == "one" || day > 23 {
                fs::write(world.path("source/file"), machine).unwrap();
                run(machine, &["backup", "source", "--host", "web", "--time", &format!("{day} days ago")]);
            }
        }
    }
    for machine in ["one", "two"] {
        fs::write(world.path("source/file"), machine).unwrap();
        run(machine, &["backup", "source", "--host", "web", "--time", "16 days ago"]);
    }
    fs::write(world.path("source/file"), "one").unwrap();
    run("one", &["backup", "source", "--host", "web"]);
    // The first run deletes the evidence that the two machines made snapshots alternately.
    (0..3).for_each(|_| drop(run("one", &["forget", "--keep-last", "2", "--force", "--host", "web"])));
    assert_eq!(ids(&world).len(), 4);
    run("one", &["rescue", "web", "--target", world.path("back").to_str().unwrap()]);
    let mut found: Vec<String> = Vec::new();
    for entry in fs::read_dir(world.path("back")).unwrap() {
        let file = entry.unwrap().path().join(world.path("source/file").strip_prefix("/").unwrap());
        found.push(fs::read_to_string(file).unwrap());
    }
    found.sort();
    assert_eq!(found, ["one", "two"]);
}

#[test]
fn a_second_machine_with_the_host_name_displaces_nothing_until_the_first_is_inactive_for_two_weeks() {
    for (days, left) in [("20 days ago", 1), ("3 days ago", 2)] {
        let world = World::new();
        fs::create_dir(world.path("source")).unwrap();
        let run = |machine: &str, words: &[&str]| {
            fs::create_dir_all(world.path(machine)).unwrap();
            fs::write(world.path(machine).join("machine"), format!("the machine {machine}")).unwrap();
            let mut command = world.command(words);
            command.env("LIFEBOAT_STATE_DIR", world.path(machine));
            let run = crate::program::finish(command);
            assert_eq!(run.status, Some(0), "{machine} {words:?} {run:?}");
        };
        run("first", &["backup", "source", "--time", days]);
        run("second", &["backup", "source"]);
        run("second", &["forget", "--keep-last", "1"]);
        assert_eq!(ids(&world).len(), 2, "the first may only be switched off");
        run("second", &["forget", "--keep-last", "1", "--force"]);
        assert_eq!(ids(&world).len(), left, "{days}");
    }
}

#[test]
fn a_protected_snapshot_stays_until_it_is_released() {
    let world = World::new();
    let all: Vec<String> = (1..=3).map(|number| back_up(&world, number)).collect();
    assert_eq!(world.run(&["protect", &all[0][..8]]).status, Some(0));
    assert_eq!(world.run(&["forget", &all[0][..8]]).status, Some(2));
    assert_eq!(world.run(&["forget", "--keep-last", "1"]).status, Some(0));
    assert_eq!(ids(&world), [all[0].clone(), all[2].clone()]);
    assert_eq!(world.run(&["protect", &all[0][..8], "--release"]).status, Some(0));
    assert_eq!(world.run(&["forget", "--keep-last", "1"]).status, Some(0));
    assert_eq!(ids(&world), [all[2].clone()]);
}

#[test]
fn a_job_is_forgotten_according_to_its_configured_policy() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    let config = world.path("lifeboat.toml");
    let text = format!(
        "[repository.main]\nurl = {:?}\n[job.home]\nrepository = 'main'\nsources = [{:?}]\n\
         [job.home.retention]\nkeep_last = 1\nkeep_daily = '30d'\ntime_zone = 'UTC'\n",
        world.path("repo"),
        world.path("source"),
    );
    fs::write(&config, text).unwrap();
    let run = |words: &[&str]| {
        let mut command = world.command(words);
        command.env_remove("LIFEBOAT_REPO").env("LIFEBOAT_CONFIG", &config);
        crate::program::finish(command)
    };
    for time in ["2024-03-01 10:00", "2024-03-02 10:00", "2024-03-02 11:00", "2024-03-03 10:00"] {
        let run = run(&["backup", "home", "--time", time]);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
    // All are older than the interval, so the newest three stay.
    let forgotten = run(&["forget", "home"]);
    assert_eq!(forgotten.status, Some(0), "{forgotten:?}");
    assert!(forgotten.stdout.contains("1 snapshot forgotten"), "{forgotten:?}");
    let nothing = run(&["forget", "home", "--keep-last", "0"]);
    assert!(nothing.status == Some(2) && nothing.stderr.contains("keeps nothing"), "{nothing:?}");
}

#[test]
fn an_interrupted_backup_does_not_block_others_for_long() {
    let world = World::new();
    back_up(&world, 1);
    let session = world.path("repo/sessions");
    fs::create_dir_all(&session).unwrap();
    let mut child =
        world.command(&["backup", "--command", "slow", "--", "sh", "-c", "echo begun; sleep 600"]);
    let mut child = child.spawn().unwrap();
    while files_below(&session).is_empty() {
        thread::yield_now();
    }
    world.run(&["forget", "latest"]);
    assert_eq!(world.json(&["prune", "--json"])["ending"], "waits");
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(world.json(&["prune", "--json"])["ending"], "done", "its process was on this machine");
    assert!(files_below(&session).is_empty());
    let run = world.run(&["backup", "--command", "slow", "--", "echo", "done"]);
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn backup_forget_and_prune_run_concurrently() {
    let world = World::new();
    let rounds: u64 = std::env::var("LIFEBOAT_TEST_LIFE_ROUNDS").map_or(4, |text| text.parse().unwrap());
    let is_over = AtomicBool::new(false);
    let host = |name: &str| {
        let source = world.path(name);
        fs::create_dir_all(&source).unwrap();
        for round in 0..rounds {
            // Some of the data is shared with other hosts, and some recurs.
            fs::write(source.join("shared"), noise(50_000, round % 3)).unwrap();
            fs::write(source.join("own"), [name.as_bytes(), &noise(50_000, round)].concat()).unwrap();
            let run = world.run(&["backup", name, "--host", name]);
            assert_eq!(run.status, Some(0), "{run:?}");
        }
    };
    let hosts = ["one", "two", "three"];
    let forget = || {
        let hosts = hosts.map(|name| format!("--host={name}"));
        world.run(
            &[&["forget", "--keep-last", "1", "--force"][..], &hosts.each_ref().map(String::as_str)].concat(),
        )
    };
    thread::scope(|scope| {
        let backups: Vec<_> = hosts.iter().map(|name| scope.spawn(|| host(name))).collect();
        scope.spawn(|| {
            // Before that, `prune` cannot tell a first backup from lost snapshots, and refuses.
            wait_for("a snapshot of each host", Duration::from_secs(120), || forget().status == Some(0));
            while !is_over.load(Ordering::Acquire) {
                let run = forget();
                assert_eq!(run.status, Some(0), "{run:?}");
                // Prune does not wait, so that backups are overtaken and have to start over.
                let run = world.run(&["prune", "--grace-period", "0s"]);
                assert_eq!(run.status, Some(0), "{run:?}");
            }
        });
        let ended: Vec<_> = backups.into_iter().map(|backup| backup.join()).collect();
        is_over.store(true, Ordering::Release);
        ended.into_iter().for_each(|ended| ended.unwrap());
    });
    for name in hosts {
        let out = format!("{name}-restored");
        let target = world.path(&out);
        let source = format!("latest@{name}:{}", world.path(name).display());
        let run = world.run(&["restore", &source, "--target", target.to_str().unwrap()]);
        assert_eq!(run.status, Some(0), "{run:?}");
        assert_same(&world.path(name), Path::new(&target));
    }
    forget();
    assert_eq!(world.json(&["prune", "--grace-period", "0s", "--json"])["ending"], "done");
    let check = world.run(&["check", "--read-data"]);
    assert_eq!(check.status, Some(0), "{check:?}");
    assert_eq!(world.objects("snapshots").len(), hosts.len());
}

#[test]
fn a_lost_or_damaged_index_is_rebuilt_from_the_packs() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    back_up(&world, 1);
    back_up(&world, 2);
    let segments = world.objects("index");
    fs::remove_file(&segments[0]).unwrap();
    fs::write(&segments[1], "damaged").unwrap();
    assert_eq!(world.run(&["check"]).status, Some(4));
    let planned = world.json(&["repair", "--dry-run", "--json"]);
    let done = world.json(&["repair", "--json"]);
    assert_eq!(planned["packs_indexed"], done["packs_indexed"]);
    assert!(done["packs_indexed"].as_u64() > Some(0) && done["segments_replaced"] == 1, "{done}");
    let check = world.run(&["check", "--read-data"]);
    assert_eq!(check.status, Some(0), "{check:?}");
    assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn repacking_frees_unused_data_between_used_data() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(&source).unwrap();
    for number in 0..40 {
        fs::write(source.join(format!("file-{number:02}")), noise(100_000, number)).unwrap();
    }
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    for number in (0..40).filter(|number| number % 4 != 0) {
        fs::remove_file(source.join(format!("file-{number:02}"))).unwrap();
    }
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    assert_eq!(world.run(&["forget", "--keep-last", "1", "--force"]).status, Some(0));
    // The pack contains both used and unused data.
    let whole = world.json(&["prune", "--json"]);
    assert!(whole["bytes_unused"].as_u64().unwrap() > 2_500_000, "{whole}");
    let repacked = world.json(&["prune", "--max-unused", "5%", "--json"]);
    assert!(repacked["bytes_freed"].as_u64().unwrap() > 3_500_000, "{repacked}");
    assert!(repository_bytes(&world) < 1_200_000);
    let check = world.run(&["check", "--read-data"]);
    assert_eq!(check.status, Some(0), "{check:?}");
    assert_eq!(world.restore(&source, "out", &[]).status, Some(0));
    assert_same(&source, &world.path("out"));
}

#[test]
fn new_snapshots_are_the_newest_after_the_repository_has_moved_or_the_machine_was_rolled_back() {
    for has_moved in [true, false] {
        let world = World::new();
        back_up(&world, 1);
        let copied = Command::new("cp").arg("-a").args([world.path("state"), world.path("then")]).status();
        assert!(copied.unwrap().success());
        (2..6).for_each(|number| drop(back_up(&world, number)));
        assert_eq!(world.run(&["forget", "--keep-last", "1", "--prune"]).status, Some(0));
        let repo = if has_moved { "./moved" } else { "./repo" };
        fs::rename(world.path("repo"), world.path(repo)).unwrap();
        if !has_moved {
            fs::remove_dir_all(world.path("state")).unwrap();
            fs::rename(world.path("then"), world.path("state")).unwrap();
        }
        fs::write(world.path("source/new"), "new").unwrap();
        let status = |words: &[&str]| world.run(&[words, &["--repo", repo]].concat()).status;
        assert_eq!(status(&["backup", "source"]), Some(0));
        if !has_moved {
            // Only the machine's next backup shows that it is not a clone.
            assert_eq!(status(&["forget", "--keep-last", "1"]), Some(3));
            assert_eq!(status(&["backup", "source"]), Some(0));
        }
        assert_eq!(status(&["forget", "--keep-last", "1"]), Some(0));
        let file = format!("latest:{}", world.path("source/new").display());
        assert_eq!(world.run(&["cat", &file, "--repo", repo]).stdout, "new", "moved: {has_moved}");
    }
}

#[test]
fn a_long_backup_that_is_forgotten_while_prune_waits_leaves_no_gap() {
    let world = World::new();
    let first = back_up(&world, 1);
    back_up(&world, 2);
    let mut slow = world.command(&["backup", "--stdin", "--json"]);
    let mut slow = slow.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    // Write more than a pipe buffers, so the backup has started when the write returns.
    slow.stdin.as_mut().unwrap().write_all(&noise(4 << 20, 9)).unwrap();
    assert_eq!(world.run(&["forget", &first]).status, Some(0));
    assert_eq!(world.json(&["prune", "--json"])["ending"], "waits");
    back_up(&world, 3);
    let slow: serde_json::Value = serde_json::from_slice(&slow.wait_with_output().unwrap().stdout).unwrap();
    back_up(&world, 4);
    for words in [&["forget", slow["snapshot"].as_str().unwrap()][..], &["prune"], &["check"], &["prune"]] {
        let run = world.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    }
}

#[test]
fn a_new_machine_notices_that_all_snapshots_are_gone() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    assert_eq!(world.run(&["check"]).status, Some(0));
    back_up(&world, 1);
    ["repo/snapshots", "state"].iter().for_each(|name| fs::remove_dir_all(world.path(name)).unwrap());
    let run = world.run(&["check"]);
    assert!(run.status == Some(4) && run.stdout.contains("damage; nothing can be restored"), "{run:?}");
    let run = world.run(&["check", "--accept", "snapshots/"]);
    assert!(run.status == Some(0) && run.stdout.contains("2 accepted findings remain"), "{run:?}");
}

#[test]
fn a_snapshot_that_was_unavailable_while_its_key_was_removed_waits_for_a_decision() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    back_up(&world, 1);
    let identity = engine::crypto::x25519::Identity::generate();
    fs::write(world.path("web"), identity.to_secret_text().expose()).unwrap();
    let recipient = identity.to_recipient().to_string();
    world.json(&["key", "add", "--role", "writer", "--host", "web", "--recipient", &recipient, "--json"]);
    let mut backup = world.command(&["backup", "source", "--host", "web"]);
    backup.env("LIFEBOAT_IDENTITY_FILE", world.path("web")).env("LIFEBOAT_STATE_DIR", world.path("its"));
    assert_eq!(crate::program::finish(backup).status, Some(0));
    let all = ids(&world);
    fs::rename(world.path("repo/snapshots/web"), world.path("away")).unwrap();
    assert_eq!(world.run(&["key", "remove", "web"]).status, Some(0));
    fs::rename(world.path("away"), world.path("repo/snapshots/web")).unwrap();
    assert_eq!((world.run(&["prune"]).status, ids(&world).len()), (Some(13), 1));
    for words in [&["undelete", &all[1]][..], &["forget", &all[0], "--prune"], &["check", "--read-data"]] {
        assert_eq!(world.run(words).status, Some(0), "{words:?}");
    }
    assert_eq!(ids(&world), all[1..]);
}

/// A repository whose largest pack holds the files of `source`, followed by 3 MB that are no longer needed.
fn world_with_wasteful_pack(contents: impl Fn(u64) -> Vec<u8>, level: &str) -> World {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(&source).unwrap();
    (1..4).for_each(|number| fs::write(source.join(number.to_string()), contents(number)).unwrap());
    fs::write(source.join("waste"), noise(3_000_000, 9)).unwrap();
    world.json(&["backup", "source", "--compression", level, "--json"]);
    fs::remove_file(source.join("waste")).unwrap();
    world.json(&["backup", "source", "--json"]);
    world.json(&["forget", "--keep-last", "1", "--force", "--json"]);
    world
}

#[test]
fn repacking_keeps_the_compression_of_blocks_that_are_needed_whole() {
    let words: Vec<Vec<u8>> = (0..256).map(|seed| noise(5 + seed as usize % 9, seed + 100)).collect();
    let world = world_with_wasteful_pack(
        |seed| noise(500_000, seed).iter().flat_map(|at| words[usize::from(*at)].clone()).collect(),
        "16",
    );
    let needed = repository_bytes(&world) - 3_000_000;
    assert_ne!(world.json(&["prune", "--max-unused", "0%", "--json"])["packs_repacked"], 0);
    assert!(repository_bytes(&world) < needed * 108 / 100, "{} for {needed}", repository_bytes(&world));
    assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn a_damaged_pack_is_neither_copied_nor_deleted_by_repacking() {
    let world = world_with_wasteful_pack(|seed| noise(5_000_000, seed), "3");
    let packs = files_below(&world.path("repo/packs"));
    let pack = packs.iter().max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    let intact = fs::read(pack).unwrap();
    let mut damaged = intact.clone();
    damaged.iter_mut().skip(9_000_000).step_by(1_000_000).for_each(|byte| *byte ^= 1);
    fs::write(pack, damaged).unwrap();
    assert_eq!(world.run(&["prune", "--max-unused", "0%"]).status, Some(4));
    assert!(packs.iter().all(|pack| pack.exists()));
    fs::write(pack, intact).unwrap();
    world.json(&["prune", "--max-unused", "0%", "--json"]);
    assert!(repository_bytes(&world) < 16_000_000, "the packs of the failed run are gone too");
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
}

#[test]
#[ignore = "system"]
fn a_machine_prunes_only_once_at_a_time_on_a_store_without_conditional_writes() {
    let (world, fake) = (World::new(), Fake::new());
    fake.treat_conditions(Conditions::Ignored);
    let run = |words: &[&str]| {
        let mut command = world.command(words);
        command
            .args(["--repo", &format!("s3://{}", fake.url())])
            .env("LIFEBOAT_PASSPHRASE", "a long enough passphrase");
        command.env_remove("LIFEBOAT_IDENTITY_FILE").env("LIFEBOAT_STATE_DIR", world.path("its"));
        command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
        crate::program::finish(command).status
    };
    assert_eq!([run(&["init"]), run(&["backup", "identity"]), run(&["prune"])], [Some(0); 3]);
    let mut names = fs::read_dir(world.path("its")).unwrap().map(|entry| entry.unwrap().file_name());
    let name = format!("lifeboat-epochs-{}", names.find(|name| name.len() == 32).unwrap().display());
    let _held = UnixListener::bind_addr(&SocketAddr::from_abstract_name(name).unwrap()).unwrap();
    assert_eq!([run(&["prune"]), run(&["prune", "--dry-run"])], [Some(11), Some(0)]);
}

#[test]
fn the_intact_one_of_two_copies_is_never_deleted() {
    let world = World::new();
    back_up(&world, 1);
    // Two backups that do not see each other's data.
    let first: Vec<_> = [world.objects("packs"), world.objects("index")]
        .concat()
        .into_iter()
        .map(|path| (fs::read(&path).unwrap(), path))
        .collect();
    first.iter().for_each(|(_, path)| fs::remove_file(path).unwrap());
    world.run(&["backup", "source"]);
    first.iter().for_each(|(bytes, path)| fs::write(path, bytes).unwrap());
    let mut twins = world.objects("packs");
    twins.retain(|path| fs::metadata(path).unwrap().len() > 300_000);
    twins.sort();
    assert_eq!(twins.len(), 2);
    // The pack with the lower name is preferred.
    let mut bytes = fs::read(&twins[0]).unwrap();
    bytes[1000..200_000].fill(0);
    fs::write(&twins[0], bytes).unwrap();
    assert_eq!((world.run(&["prune"]).status, twins[1].exists()), (Some(4), true));
    world.run(&["check", "--read-data"]);
    assert_eq!((world.run(&["prune"]).status, twins[0].exists()), (Some(0), false));
    assert_eq!(world.restore(&world.path("source"), "out", &[]).status, Some(0));
    assert_same(&world.path("source"), &world.path("out"));
}

#[test]
fn prune_and_its_dry_run_report_by_how_much_the_repository_shrinks() {
    let world = world_with_wasteful_pack(|seed| noise(1_000_000, seed), "3");
    let before = repository_bytes(&world);
    let reports = [&["--dry-run"][..], &[]]
        .map(|more| world.json(&[&["prune", "--max-unused", "0%", "--json"], more].concat()));
    for report in reports {
        let net = report["bytes_freed"].as_u64().unwrap() - report["bytes_written"].as_u64().unwrap();
        assert!(net.abs_diff(before - repository_bytes(&world)) < 100_000, "{report}");
    }
}

/// Three snapshots. Only the first has `old`; the first two have the first part of `long`. Returns their ids,
/// and the pack with that data.
fn with_a_pack_to_lose() -> (World, Vec<String>, std::path::PathBuf) {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(source.join("dir")).unwrap();
    let mut ids = Vec::new();
    let mut back_up =
        || ids.push(world.json(&["backup", "source", "--json"])["snapshot"].as_str().unwrap().into());
    fs::write(source.join("dir/old"), noise(300_000, 1)).unwrap();
    fs::write(source.join("long"), noise(600_000, 2)).unwrap();
    back_up();
    let pack =
        world.objects("packs").into_iter().max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    fs::remove_file(source.join("dir/old")).unwrap();
    fs::write(source.join("dir/new"), noise(100_000, 3)).unwrap();
    fs::write(source.join("long"), [noise(600_000, 2), noise(600_000, 4)].concat()).unwrap();
    back_up();
    fs::remove_file(source.join("long")).unwrap();
    back_up();
    (world, ids, pack)
}

#[test]
fn repair_gives_up_lost_data_only_on_request_and_restores_still_report_it() {
    for is_deleted in [true, false] {
        let (world, before, pack) = with_a_pack_to_lose();
        if is_deleted {
            fs::remove_file(&pack).unwrap();
            let prune = world.run(&["prune"]);
            assert!(prune.status == Some(4) && prune.stderr.contains("repair --snapshots"), "{prune:?}");
        } else {
            fs::write(&pack, vec![0; fs::metadata(&pack).unwrap().len() as usize]).unwrap();
        }
        assert_eq!(
            (world.run(&["check", "--read-data"]).status, world.run(&["repair"]).status),
            (Some(4), Some(4))
        );
        let plan = world.run(&["repair", "--snapshots", "--dry-run"]);
        let named = ["dir/old: its contents are lost", "long: parts of it are lost"];
        assert!(plan.status == Some(4) && named.iter().all(|line| plan.stdout.contains(line)), "{plan:?}");
        assert_eq!(ids(&world), before);
        assert_eq!(world.run(&["repair", "--snapshots"]).status, Some(4));
        let after = ids(&world);
        assert!(after.len() == 3 && after[2] == before[2] && !before.contains(&after[0]), "{after:?}");
        for words in ["repair --snapshots", "prune --max-unused 0%", "check --read-data", "repair"] {
            let run = world.run(&words.split(' ').collect::<Vec<_>>());
            assert_eq!(run.status, Some(0), "{words} {run:?}");
        }
        assert_eq!((ids(&world), pack.exists()), (after.clone(), false));
        let from = format!("{}:{}", after[1], world.path("source").display());
        let restore = world.run(&["restore", &from, "--target", "out"]);
        assert!(restore.status == Some(3) && restore.stderr.contains("long"), "{restore:?}");
        let long = fs::read(world.path("out/long")).unwrap();
        assert!(long[..300_000] == [0; 300_000] && long[600_000..] == noise(600_000, 4));
        assert!(fs::read(world.path("out/dir/new")).unwrap() == noise(100_000, 3));
    }
}

#[test]
fn repair_leaves_protected_snapshots_alone_and_a_copy_restores_what_it_gave_up() {
    let (world, before, pack) = with_a_pack_to_lose();
    let (repo, other) = (world.path("repo").display().to_string(), world.path("other").display().to_string());
    let status = |words: &[&str]| world.run(words).status;
    let identity = fs::read_to_string(world.path("identity")).unwrap();
    let recipient =
        Identity::parse(&SecretText::new(identity.trim().to_owned())).unwrap().to_recipient().to_string();
    assert_eq!(status(&["init", "--repo", &other, "--like", &repo, "--recipient", &recipient]), Some(0));
    assert_eq!((status(&["copy", "--to", &other]), status(&["protect", &before[0]])), (Some(0), Some(0)));
    fs::remove_file(pack).unwrap();
    let run = world.run(&["repair", "--snapshots"]);
    assert!(run.status == Some(4) && run.stdout.contains("is not replaced: it is protected"), "{run:?}");
    assert!(ids(&world).contains(&before[0]) && !ids(&world).contains(&before[1]));
    let run = world.run(&["copy", "--repo", &other, "--to", &repo]);
    assert_eq!((run.status, ids(&world).len()), (Some(0), 3), "{run:?}");
    for (at, id) in ids(&world).iter().enumerate() {
        assert_eq!(status(&["restore", id, "--target", &format!("out{at}")]), Some(0), "{at}");
    }
}

#[test]
fn nothing_is_forgotten_of_a_job_that_is_overdue_by_its_schedule() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    let text = format!(
        "[job.app]\nsources = [{:?}]\nschedule = \"mon,thu 02:00\"\nretention = {{ keep_last = 1 }}\n",
        world.path("source")
    );
    fs::write(world.path("lifeboat.toml"), text).unwrap();
    let run = |words: &[&str]| world.json(&[words, &["--config", "lifeboat.toml", "--json"]].concat());
    fs::write(world.path("source/file"), "text").unwrap();
    run(&["backup", "app", "--time", "9 days ago"]);
    let simulated = run(&["forget", "app", "--keep-within", "26d", "--simulate", "1y"]);
    let left = simulated["groups"][0]["simulated"].as_array().unwrap().len();
    assert!((7..=8).contains(&left), "two a week, even without a second snapshot: {left}");
    run(&["backup", "app", "--time", "5 days ago"]);
    for words in [&["forget", "app"][..], &["forget", "--keep-last", "1"]] {
        assert_eq!(run(words)["groups"][0]["snapshots"][0]["why"], "the job is overdue");
    }
    run(&["backup", "app"]);
    assert_eq!(run(&["forget", "app"])["forgotten"], 2);
    back_up(&world, 1);
    assert!(world.run(&["forget", "--keep-last", "1"]).stderr.contains("grouped by host and sources"));
}

#[test]
fn a_pack_of_the_wrong_length_or_without_an_index_loses_only_its_unreadable_data() {
    let _bare = NoSidecars::begin();
    for harm in ["extended", "cut", "flipped and unindexed"] {
        let (world, before, pack) = with_a_pack_to_lose();
        let mut bytes = fs::read(&pack).unwrap();
        match harm {
            "extended" => bytes.push(b'\n'),
            "cut" => bytes.truncate(bytes.len() - 150_000),
            _ => {
                bytes[700_000] ^= 1;
                world.objects("index").iter().for_each(|segment| fs::remove_file(segment).unwrap());
                fs::remove_dir_all(world.path("cache")).unwrap();
            }
        }
        fs::write(&pack, bytes).unwrap();
        let restore = |id: &str, target: &str| {
            world.run(&["restore", &format!("{id}:{}", world.path("source").display()), "--target", target])
        };
        let (run, is_whole) = (restore(&before[0], "before"), harm == "extended");
        assert_eq!(run.status == Some(0), is_whole, "{harm}: {run:?}");
        let run = world.run(&["repair"]);
        assert_eq!(run.status, Some(if is_whole { 0 } else { 4 }), "{harm}: {run:?}");
        world.run(&["repair", "--snapshots"]);
        assert_eq!(ids(&world) == before, is_whole, "{harm}");
        for words in ["prune --max-unused 0%", "check --read-data"] {
            let run = world.run(&words.split(' ').collect::<Vec<_>>());
            assert_eq!(run.status, Some(0), "{harm}: {words} {run:?}");
        }
        restore(&ids(&world)[0], "after");
        let intact = |name: &str, wanted: Vec<u8>| {
            let found = fs::read(world.path("after").join(name)).unwrap();
            found.iter().zip(wanted).filter(|(found, wanted)| *found == wanted).count()
        };
        let bytes = intact("dir/old", noise(300_000, 1)) + intact("long", noise(600_000, 2));
        assert!(bytes >= if is_whole { 900_000 } else { 400_000 }, "{harm}: {bytes}");
    }
}

#[test]
fn a_replaced_snapshot_returns_if_its_data_does() {
    for command in ["prune", "repair"] {
        let (world, before, pack) = with_a_pack_to_lose();
        fs::rename(&pack, world.path("away")).unwrap();
        let racing =
            [(); 2].map(|()| world.command(&["repair", "--snapshots"]).stdout(Stdio::null()).spawn());
        racing.into_iter().for_each(|child| drop(child.unwrap().wait()));
        world.run(&["repair"]);
        assert!(ids(&world).len() == 3 && ids(&world) != before);
        fs::rename(world.path("away"), &pack).unwrap();
        let run = world.run(&[command]);
        assert!(run.status == Some(0) && run.stderr.contains("available again"), "{run:?}");
        assert_eq!((world.run(&["prune"]).status, ids(&world)), (Some(0), before.clone()));
        assert_eq!(world.run(&["restore", &before[0], "--target", "out"]).status, Some(0));
    }
}

#[test]
fn a_replaced_snapshot_returns_beside_a_protected_replacement_and_in_a_resumed_prune() {
    let (world, before, pack) = with_a_pack_to_lose();
    // A backup that waits for its input makes `prune` stop after it has marked packs for deletion.
    let mut command = world.command(&["backup", "--stdin", "--stdin-name", "slow"]);
    let mut slow = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let has_begun = || world.path("repo/sessions").exists() && !world.objects("sessions").is_empty();
    wait_for("the backup to begin", Duration::from_secs(60), has_begun);
    assert_eq!(world.run(&["forget", &before[2]]).status, Some(0));
    assert_eq!(world.json(&["prune", "--json"])["ending"], "waits");
    slow.kill().unwrap();
    slow.wait().unwrap();
    fs::rename(&pack, world.path("away")).unwrap();
    world.run(&["repair", "--snapshots"]);
    assert_eq!(world.run(&["protect", &ids(&world)[0]]).status, Some(0));
    fs::rename(world.path("away"), &pack).unwrap();
    let run = world.run(&["prune", "--grace-period", "0s"]);
    assert!(run.status == Some(0) && before[..2].iter().all(|id| ids(&world).contains(id)), "{run:?}");
    assert_eq!(world.run(&["restore", &before[0], "--target", "out"]).status, Some(0));
}

#[test]
fn a_lost_directory_is_never_treated_as_empty() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let source = world.path("source");
    for name in ["lost/a.conf", "kept/b.conf"] {
        fs::create_dir_all(source.join(name).parent().unwrap()).unwrap();
        fs::write(source.join(name), name).unwrap();
    }
    let first = world.json(&["backup", "source", "--json"])["snapshot"].as_str().unwrap().to_owned();
    let trees = world.objects("packs").into_iter().find(|path| path.to_str().unwrap().contains("packs/0"));
    fs::write(source.join("kept/c.conf"), "new").unwrap();
    world.json(&["backup", "source", "--json"]);
    assert_eq!(world.run(&["forget", &first]).status, Some(0));
    fs::remove_file(trees.unwrap()).unwrap();
    let run = world.run(&["repair", "--snapshots"]);
    assert!(run.stdout.contains("source/lost: everything in it is lost"), "{run:?}");
    let lost = format!("latest:{}/lost", source.display());
    let restore = ["restore", "latest", "--include", "*.conf", "--target", "out"];
    for (words, status) in [(&restore[..], 3), (&["ls", &lost], 4), (&["find", "a.conf"], 4)] {
        let run = world.run(words);
        assert!(run.status == Some(status) && run.stderr.contains("source/lost"), "{words:?} {run:?}");
    }
}

#[test]
fn a_pack_lost_with_the_index_is_reported_by_repair_and_found_again_by_prune() {
    let (world, before, pack) = with_a_pack_to_lose();
    let keeper = Identity::generate();
    fs::write(world.path("keeper"), keeper.to_secret_text().expose()).unwrap();
    let recipient = keeper.to_recipient().to_string();
    let added = world.run(&["key", "add", "--role", "maintainer", "--recipient", &recipient]);
    assert_eq!(added.status, Some(0), "{added:?}");
    fs::rename(&pack, world.path("away")).unwrap();
    world.objects("index").iter().for_each(|segment| fs::remove_file(segment).unwrap());
    fs::remove_dir_all(world.path("cache")).unwrap();
    let run = world.run(&["repair"]);
    assert!(run.status == Some(4) && run.stderr.contains("2 snapshots have lost data"), "{run:?}");
    world.run(&["repair", "--snapshots"]);
    fs::rename(world.path("away"), &pack).unwrap();
    let run = world.run(&["prune", "--identity", "keeper"]);
    assert!(run.status == Some(12) && pack.exists(), "{run:?}");
    assert_eq!((world.run(&["prune"]).status, ids(&world)), (Some(0), before.clone()));
    assert_eq!(world.run(&["restore", &before[0], "--target", "out"]).status, Some(0));
}

/// Runs the program on another machine.
fn elsewhere(world: &World, words: &[&str]) -> crate::program::Run {
    let mut command = world.command(words);
    command.env("LIFEBOAT_STATE_DIR", world.path("elsewhere"));
    crate::program::finish(command)
}

/// Accepts the loss of `record` on another machine. Its segments show that it is missing, which blocks pruning until
/// then.
fn give_up_elsewhere(world: &World, record: &std::path::Path) {
    assert_eq!(elsewhere(world, &["prune"]).status, Some(4));
    let key = record.strip_prefix(world.path("repo")).unwrap().to_str().unwrap();
    assert_eq!(elsewhere(world, &["check", "--accept", key]).status, Some(0));
}

#[test]
fn a_prune_elsewhere_does_not_hide_from_a_host_that_its_newest_snapshot_is_lost() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let all: Vec<String> = (1..=3).map(|number| back_up(&world, number)).collect();
    let lost = world.objects("snapshots").into_iter().find(|path| path.ends_with(&all[2])).unwrap();
    fs::rename(&lost, world.path("away")).unwrap();
    give_up_elsewhere(&world, &lost);
    assert_eq!(elsewhere(&world, &["forget", &all[0], "--prune"]).status, Some(0));
    let is_alarmed = || {
        let check = world.run(&["check"]);
        check.status == Some(4) && check.stdout.contains(&all[2])
    };
    assert!(is_alarmed());
    let backup = world.run(&["backup", "source", "--json"]);
    let backup: serde_json::Value = serde_json::from_str(&backup.stdout).unwrap();
    assert_eq!(elsewhere(&world, &["forget", &all[1], "--prune"]).status, Some(4), "the gap shows the loss");
    let next = lost.with_file_name(backup["snapshot"].as_str().unwrap());
    let gap = next.strip_prefix(world.path("repo")).unwrap().to_str().unwrap();
    assert_eq!(elsewhere(&world, &["check", "--accept", gap]).status, Some(0));
    assert_eq!(elsewhere(&world, &["prune"]).status, Some(0));
    assert!(is_alarmed(), "later snapshots and collections do not end the alarm");
    fs::rename(world.path("away"), &lost).unwrap();
    assert!(world.run(&["snapshots"]).stderr.contains(&all[2]), "it came back too late");
    let key = lost.strip_prefix(world.path("repo")).unwrap().to_str().unwrap();
    assert_eq!(world.run(&["check", "--accept", key]).status, Some(0));
    assert_eq!(world.run(&["check"]).status, Some(0));
}

#[test]
fn a_policy_keeps_an_intact_snapshot_beside_one_that_a_check_found_damaged() {
    let world = World::new();
    let (first, second) = (back_up(&world, 1), back_up(&world, 2));
    let before = world.objects("packs");
    let third = back_up(&world, 3);
    let new = world.objects("packs").into_iter().filter(|pack| !before.contains(pack));
    let pack = new.max_by_key(|pack| fs::metadata(pack).unwrap().len()).unwrap();
    fs::write(&pack, vec![0; fs::metadata(&pack).unwrap().len() as usize]).unwrap();
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(4));
    assert_eq!(elsewhere(&world, &["forget", "--keep-last", "1"]).status, Some(0));
    assert_eq!(ids(&world), [second, third], "{first} is forgotten");
}

#[test]
fn a_lost_epoch_record_stops_no_restore_and_repair_replaces_it() {
    for lost in ["epochs/00000004", "epochs/00000003-", "epochs/"] {
        let world = World::new();
        let all: Vec<String> = (1..=3).map(|number| back_up(&world, number)).collect();
        let pruned = back_up(&world, 4);
        assert_eq!(world.run(&["forget", &all[0], &pruned, "--prune"]).status, Some(0));
        let is_lost = |path: &&std::path::PathBuf| path.to_string_lossy().contains(lost);
        world.objects("epochs").iter().filter(is_lost).for_each(|path| fs::write(path, "rot").unwrap());
        let restored = world.restore(&world.path("source"), "out", &[]);
        assert!(restored.stderr.contains("`lifeboat repair`"), "{lost:?} {restored:?}");
        assert!(fs::read(world.path("out/changes")).unwrap() == noise(200_000, 3), "{lost:?}");
        assert!(!restored.stderr.contains("has lost"), "{lost:?} {restored:?}");
        assert_eq!(world.run(&["ls", &all[1]]).status, Some(4), "{lost:?}");
        assert!(world.run(&["repair"]).stderr.contains("`lifeboat repair --epochs`"), "{lost:?}");
        for words in
            [&["repair", "--epochs"][..], &["backup", "source"], &["prune"], &["check", "--read-data"]]
        {
            let run = world.run(words);
            assert_eq!(run.status, Some(0), "{lost:?} {run:?}");
        }
        assert_eq!(ids(&world)[..2], all[1..]);
    }
}

#[test]
fn the_redundant_copy_of_a_list_left_by_a_killed_prune_is_not_damage() {
    let world = World::new();
    let old = back_up(&world, 1);
    back_up(&world, 2);
    assert_eq!(world.run(&["forget", &old, "--prune"]).status, Some(0));
    let is_of_list = |path: &std::path::PathBuf| path.to_string_lossy().contains("epochs/00000003-");
    let lists: Vec<_> = world.objects("epochs").into_iter().filter(is_of_list).collect();
    // Back to the moment when the lists were being written.
    for path in world.objects("epochs") {
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if !(lists.contains(&path) && name.ends_with(".spare")) {
            fs::remove_file(path).unwrap();
        }
    }
    let check = elsewhere(&world, &["check"]);
    assert!(!lists.is_empty() && check.stdout.contains("1 snapshot,"), "{check:?}");
    assert!(!check.stdout.contains("epochs/"), "{check:?}");
}

#[test]
fn repair_exits_with_status_4_while_the_record_of_a_snapshot_is_lost() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let all: Vec<String> = (1..=3).map(|number| back_up(&world, number)).collect();
    let record =
        |id: &String| world.objects("snapshots").into_iter().find(|path| path.ends_with(id)).unwrap();
    fs::remove_file(record(&all[1])).unwrap();
    assert_eq!(world.run(&["repair"]).status, Some(4));
    fs::write(record(&all[0]), "rot").unwrap();
    assert!(world.run(&["forget", &all[0][..8]]).stderr.contains("specify its full id"));
}

#[test]
fn a_new_epoch_record_forgets_no_loss_and_follows_neither_a_rollback_nor_junk() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let all: Vec<String> = (1..=3).map(|number| back_up(&world, number)).collect();
    assert_eq!(world.run(&["forget", &all[0], "--prune"]).status, Some(0));
    let (epochs, aside) = (world.path("repo/epochs"), world.path("aside"));
    fs::rename(&epochs, &aside).unwrap();
    for (junk, why) in [("00000001", "older state"), ("99999997", "was not written by lifeboat")] {
        fs::create_dir(&epochs).unwrap();
        fs::write(epochs.join(junk), "junk").unwrap();
        let run = world.run(&["repair", "--epochs"]);
        assert!(run.status == Some(4) && run.stderr.contains(why), "{run:?}");
        fs::remove_dir_all(&epochs).unwrap();
    }
    fs::rename(&aside, &epochs).unwrap();
    ["00000004", "00000004.spare"].iter().for_each(|name| fs::write(epochs.join(name), "rot").unwrap());
    let newest = world.objects("snapshots").into_iter().find(|path| path.ends_with(&all[2])).unwrap();
    fs::remove_file(newest).unwrap();
    assert_eq!(elsewhere(&world, &["repair", "--epochs"]).status, Some(4));
    assert!(elsewhere(&world, &["check"]).stdout.contains(&all[2]));
    assert_eq!(elsewhere(&world, &["prune"]).status, Some(4));
}

#[test]
fn a_host_is_not_alarmed_when_its_unreadable_snapshot_was_forgotten_and_pruned() {
    let world = World::new();
    let all: Vec<String> = (1..=2).map(|number| back_up(&world, number)).collect();
    let newest = world.objects("snapshots").into_iter().find(|path| path.ends_with(&all[1])).unwrap();
    fs::write(&newest, "rot").unwrap();
    assert_eq!(elsewhere(&world, &["forget", &all[1], "--prune"]).status, Some(0));
    assert!(!newest.exists());
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
}

#[test]
fn a_missing_protection_stops_prune_and_a_released_one_does_not() {
    let world = World::new();
    let all: Vec<String> = (1..=4).map(|number| back_up(&world, number)).collect();
    let status = |words: &[&str]| world.run(words).status;
    let rename = |from, to| fs::rename(world.path(from), world.path(to)).unwrap();
    assert_eq!(status(&["protect", &all[0]]), Some(0));
    rename("repo/decisions", "away");
    let check = world.run(&["check"]);
    assert!(check.status == Some(4) && check.stdout.contains("its protection is gone"), "{check:?}");
    assert_eq!(status(&["prune"]), Some(4));
    rename("away", "repo/decisions");
    assert_eq!(status(&["forget", &all[1], "--prune"]), Some(0));
    fs::remove_dir_all(world.path("state")).unwrap();
    fs::remove_dir_all(world.path("repo/decisions")).unwrap();
    assert_eq!(status(&["forget", "--keep-last", "1", "--prune"]), Some(4));
    let rewrite = world.run(&["rewrite", &all[0], "--exclude", "nothing"]);
    assert!(rewrite.stderr.contains("protected snapshots cannot be rewritten"), "{rewrite:?}");
    assert_eq!(status(&["protect", &all[0]]), Some(0));
    assert_eq!(status(&["check"]), Some(0));
    for words in [&["protect", "--release", &all[0]][..], &["prune"], &["prune"]] {
        assert_eq!(elsewhere(&world, words).status, Some(0));
    }
    assert_eq!(status(&["check"]), Some(0));
}

#[test]
fn a_machine_that_has_never_seen_a_protection_notices_that_it_is_gone() {
    let world = World::new();
    let all: Vec<String> = (1..=2).map(|number| back_up(&world, number)).collect();
    assert_eq!(world.run(&["protect", &all[0]]).status, Some(0));
    ["state", "cache", "repo/decisions"].iter().for_each(|dir| fs::remove_dir_all(world.path(dir)).unwrap());
    assert_eq!(world.run(&["forget", "--keep-last", "1", "--prune"]).status, Some(4));
    assert_eq!(ids(&world), all);
}

#[test]
fn an_undelete_is_not_mistaken_for_the_release_of_a_missing_protection() {
    let world = World::new();
    let all: Vec<String> = (1..=2).map(|number| back_up(&world, number)).collect();
    let status = |words: &[&str]| world.run(words).status;
    assert_eq!((status(&["forget", &all[0]]), status(&["undelete", &all[0]])), (Some(0), Some(0)));
    let before = world.objects("decisions");
    assert_eq!(status(&["protect", &all[0]]), Some(0));
    let protections = world.objects("decisions").into_iter().filter(|path| !before.contains(path));
    protections.for_each(|path| fs::remove_file(path).unwrap());
    assert_eq!(status(&["forget", "--keep-last", "1", "--prune"]), Some(4));
    assert_eq!(ids(&world), all);
}

#[test]
fn a_host_notices_a_snapshot_that_was_missing_during_a_prune_and_has_reappeared() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let all: Vec<String> = (1..=2).map(|number| back_up(&world, number)).collect();
    let newest = world.objects("snapshots").into_iter().find(|path| path.ends_with(&all[1])).unwrap();
    fs::rename(&newest, world.path("away")).unwrap();
    give_up_elsewhere(&world, &newest);
    assert_eq!(elsewhere(&world, &["prune"]).status, Some(0));
    fs::rename(world.path("away"), &newest).unwrap();
    let check = world.run(&["check"]);
    assert!(check.status == Some(4) && check.stdout.contains(&all[1]), "{check:?}");
    world.run(&["backup", "source"]);
    give_up_elsewhere(&world, &newest);
    assert_eq!(elsewhere(&world, &["prune"]).status, Some(0));
    let backup = world.run(&["backup", "source"]);
    assert!(backup.status == Some(4) && backup.stderr.contains(&all[1]), "{backup:?}");
}

#[test]
fn a_loss_that_a_host_has_noticed_stops_prune_everywhere_until_the_snapshot_is_back() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let old = back_up(&world, 1);
    back_up(&world, 2);
    // The lost snapshot is the only one since the last prune.
    assert_eq!(elsewhere(&world, &["forget", &old, "--prune"]).status, Some(0));
    let lost = back_up(&world, 3);
    let newest = world.objects("snapshots").into_iter().find(|path| path.ends_with(&lost)).unwrap();
    fs::rename(&newest, world.path("away")).unwrap();
    assert_eq!(world.run(&["backup", "source"]).status, Some(4));
    assert_eq!(["check", "prune"].map(|command| elsewhere(&world, &[command]).status), [Some(4); 2]);
    fs::rename(world.path("away"), &newest).unwrap();
    assert_eq!(["check", "prune"].map(|command| world.run(&[command]).status), [Some(0); 2]);
    assert_eq!(ids(&world).len(), 3);
}

#[test]
fn check_reports_missing_epoch_records() {
    let world = World::new();
    let old = back_up(&world, 1);
    back_up(&world, 2);
    assert_eq!(world.run(&["forget", &old, "--prune"]).status, Some(0));
    fs::remove_dir_all(world.path("repo/epochs")).unwrap();
    assert!(world.run(&["check"]).stdout.contains("has seen epoch 4"));
}

fn record_of(world: &World, id: &str) -> std::path::PathBuf {
    world.objects("snapshots").into_iter().find(|path| path.ends_with(id)).unwrap()
}

#[test]
fn any_machine_detects_the_loss_of_a_newest_snapshot_that_is_protected_or_was_seen_by_an_idle_prune() {
    let _bare = NoSidecars::begin();
    for words in [&["protect", "latest"][..], &["prune"]] {
        let world = World::new();
        let all: Vec<String> = (1..=2).map(|number| back_up(&world, number)).collect();
        assert_eq!(elsewhere(&world, words).status, Some(0));
        fs::remove_file(record_of(&world, &all[1])).unwrap();
        let check = elsewhere(&world, &["check"]);
        assert!(check.status == Some(4) && check.stdout.contains(&all[1]), "{words:?} {check:?}");
        assert_eq!(elsewhere(&world, &["prune"]).status, Some(4), "{words:?}");
    }
}

#[test]
fn an_accepted_gap_covers_neither_another_loss_nor_the_same_one_again() {
    let _bare = NoSidecars::begin();
    for comes_back in [false, true] {
        let world = World::new();
        let all: Vec<String> = (1..=4).map(|number| back_up(&world, number)).collect();
        let (lost, next) = (record_of(&world, &all[2]), record_of(&world, &all[3]));
        fs::rename(&lost, world.path("away")).unwrap();
        let gap = next.strip_prefix(world.path("repo")).unwrap().to_str().unwrap();
        assert_eq!(world.run(&["check", "--accept", gap]).status, Some(0));
        if comes_back {
            fs::rename(world.path("away"), &lost).unwrap();
            assert_eq!(world.run(&["check"]).status, Some(0));
        }
        fs::remove_file(if comes_back { lost } else { record_of(&world, &all[1]) }).unwrap();
        assert_eq!(world.run(&["prune"]).status, Some(4), "{comes_back}");
    }
}
