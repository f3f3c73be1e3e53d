//! In a large repository, a machine without a cache downloads only what it needs, and gets the same results.

#[path = "../../benches/fill/generate.rs"]
pub mod generate;

use std::fs;
use std::process::Command;
use std::sync::LazyLock;

use engine::base::ids::ChunkKind;
use engine::base::time::Clock as _;
use engine::index::segment::decode_segment;
use engine::pack::reader::pack_key;
use engine::repo::open::Repository;
use engine::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName};
use engine::repo::snapshot::choose::{self, SnapshotList};
use engine::repo::snapshot::session::WriteSession;
use engine::sys::clock::SystemClock;
use generate::{Shape, fill};

use crate::cold_storage::fake::Fake;
use crate::fleet::scale::open;
use crate::object_faults::objects_below;
use crate::program::{Run, Sandbox, finish};
use crate::rng::Dice;
use crate::soak;
use crate::world::{World, noise};

/// Enough for a lookup table, for a note of the newest snapshots, and for segments that are not worth fetching.
const SHAPE: Shape = Shape { hosts: 3, nights: 70, chunks: 700 };

pub fn ok(world: &World, line: &str) -> Run {
    let run = world.run(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(run.status, Some(0), "{line}: {run:?}");
    run
}

pub fn pruned(shape: Shape) -> World {
    let world = World::new();
    fill(&world.path(""), shape).unwrap();
    // The tiny packs stand for large ones, so they must not be joined.
    assert!(!ok(&world, "prune --no-regroup").stderr.contains("warning"));
    world
}

/// A copy of one repository of `SHAPE`, which takes seconds to fill.
fn usual() -> World {
    static ARCHIVE: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let (world, words) = (pruned(SHAPE), ["-c", "--format=posix", "repo", "identity"]);
        Command::new("tar").args(words).current_dir(world.path("")).output().unwrap().stdout
    });
    let world = World { sandbox: Sandbox::new() };
    fs::write(world.path("usual.tar"), &*ARCHIVE).unwrap();
    assert!(
        Command::new("tar")
            .args(["-xf", "usual.tar"])
            .current_dir(world.path(""))
            .status()
            .unwrap()
            .success()
    );
    world
}

fn repository(world: &World) -> Repository {
    open(&world.path("repo"), &world.path("identity"))
}

pub fn as_new_machine(world: &World) {
    for dir in ["cache", "state", "out"] {
        let _ = fs::remove_dir_all(world.path(dir));
    }
}

/// Copies the repository into `fake`.
pub fn upload(world: &World, fake: &Fake) {
    fake.list_in_pages_of(1000);
    objects_below(&world.path("repo"))
        .iter()
        .for_each(|(key, body)| fake.put_behind(&format!("pre/fix/{key}"), body));
}

/// A command for the copy in `fake`.
pub fn in_bucket(world: &World, fake: &Fake, line: &str) -> Command {
    let mut command = world.command(&line.split(' ').collect::<Vec<_>>());
    command.env("LIFEBOAT_REPO", format!("s3://{}", fake.url())).env("AWS_EC2_METADATA_DISABLED", "true");
    command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
    command
}

/// Runs a command on the copy in `fake`, and returns its requests too.
pub fn remotely(world: &World, fake: &Fake, line: &str) -> (Run, Vec<String>) {
    let (before, run) = (fake.log().len(), finish(in_bucket(world, fake, line)));
    assert_eq!(run.status, Some(0), "{line}: {run:?}");
    (run, fake.log().split_off(before))
}

pub fn reads(log: &[String], folder: &str) -> usize {
    log.iter().filter(|line| line.starts_with(&format!("GET pre/fix/{folder}/"))).count()
}

fn assert_host_is_restored(world: &World, why: &str) {
    as_new_machine(world);
    assert_eq!(ok(world, "cat latest@host1/files:/data/000/00000/two").stdout, "ok", "{why}");
    as_new_machine(world);
    ok(world, "restore latest@host1/files --target out");
    for night in 0..SHAPE.nights {
        let file = world.path(format!("out/data/{:03}/{night:05}/file", night / 32));
        assert!(fs::read(file).unwrap() == SHAPE.contents(1, night), "{why}: night {night}");
    }
}

#[test]
#[ignore = "system"]
fn restoring_one_file_costs_the_same_in_a_repository_four_times_the_size() {
    let larger = soak::is_whole().then(|| pruned(Shape { hosts: 12, ..SHAPE }));
    for world in [usual()].into_iter().chain(larger) {
        let fake = Fake::new();
        fs::write(world.path("new"), "since the prune").unwrap();
        for host in ["host1", "host2", "host0"] {
            ok(&world, &format!("backup new --host {host}"));
        }
        upload(&world, &fake);
        let old = world
            .objects("snapshots/host1")
            .into_iter()
            .min_by_key(|file| file.metadata().unwrap().modified().unwrap());
        let id = old.unwrap().file_name().unwrap().to_str().unwrap()[..8].to_owned();
        for name in ["latest@host1/files", &id] {
            as_new_machine(&world);
            let (_, log) =
                remotely(&world, &fake, &format!("restore {name}:/data/000/00000/two --target out"));
            assert_eq!(fs::read(world.path("out/two")).unwrap(), b"ok");
            assert!(
                reads(&log, "index") <= 1 && reads(&log, "snapshots") <= 2 && log.len() <= 50,
                "{log:#?}"
            );
        }
        as_new_machine(&world);
        let (run, log) =
            remotely(&world, &fake, &format!("cat latest@host1:{}", world.path("new").display()));
        assert_eq!((run.stdout.as_str(), reads(&log, "index")), ("since the prune", 1));
        for line in [
            "restore latest@host2/files --target out",
            "rescue host2/files --target out",
            "drill host2/files",
        ] {
            as_new_machine(&world);
            let (_, log) = remotely(&world, &fake, line);
            assert!(reads(&log, "index") <= 4 && reads(&log, "snapshots") < 160, "{line}: {log:#?}");
        }
    }
}

#[test]
fn a_damaged_stale_or_missing_lookup_table_only_costs_time() {
    let world = usual();
    let stale = objects_below(&world.path("repo/lookup"));
    assert_eq!(stale.len(), 3);
    for (name, body) in soak::sample(&stale, 3) {
        let file = world.path("repo/lookup").join(name);
        for harmed in soak::sample([body[..body.len() / 2].to_vec(), noise(body.len(), 1)], 2) {
            fs::write(&file, harmed).unwrap();
            assert_host_is_restored(&world, name);
        }
        fs::write(file, body).unwrap();
    }
    ok(&world, "prune --no-regroup");
    assert!(objects_below(&world.path("repo/lookup")) == stale);

    // An earlier release moves chunks, and leaves the table as it is.
    ok(&world, "forget --host host1 --keep-last 1");
    ok(&world, "prune --max-unused 0%");
    assert!(objects_below(&world.path("repo/lookup")).keys().all(|name| !stale.contains_key(name)));
    assert!(!ok(&world, "check").stdout.contains("lookup"));
    world.objects("lookup").iter().for_each(|file| fs::remove_file(file).unwrap());
    assert_host_is_restored(&world, "no table");
    stale.iter().for_each(|(name, body)| fs::write(world.path("repo/lookup").join(name), body).unwrap());
    assert_host_is_restored(&world, "a stale table");
}

#[test]
fn a_lost_pack_is_detected_before_anything_is_written_and_a_new_copy_is_found() {
    let world = usual();
    let (indexed, contents) = (repository(&world).load_index().unwrap(), SHAPE.contents(1, 40));
    let pack =
        indexed.locate(ChunkKind::Data, &indexed.id_of(ChunkKind::Data, &contents[..16])).unwrap().pack;
    for above in ["repo", "repo/parity"] {
        fs::remove_file(world.path(above).join(pack_key(&pack))).unwrap();
    }
    for name in ["latest@host1", "latest@host1:/data/001/00040"] {
        as_new_machine(&world);
        let planned = world.run(&["restore", name, "--target", "out", "--dry-run"]);
        assert!(planned.status == Some(4) && planned.stdout.contains("is lost: no pack"), "{planned:?}");
    }
    assert_eq!(world.run(&["rescue", "host1", "--target", "out", "--dry-run"]).status, Some(4));

    fs::create_dir(world.path("parts")).unwrap();
    contents
        .chunks(16)
        .enumerate()
        .for_each(|(at, chunk)| fs::write(world.path(format!("parts/{at}")), chunk).unwrap());
    ok(&world, "backup parts --host other");
    assert_host_is_restored(&world, "stored again");
}

#[test]
fn a_plan_asks_the_store_for_exactly_the_packs_that_it_needs() {
    let (world, fake) = (usual(), Fake::new());
    upload(&world, &fake);
    as_new_machine(&world);
    let (run, log) = remotely(
        &world,
        &fake,
        "restore latest@host1:/data/000 --exclude 0000* --exclude 0001* --target out --dry-run --json",
    );
    let plan: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    let asked = log.iter().filter(|line| line.starts_with("HEAD pre/fix/packs/")).count();
    let is_listed = fake.listed_pages().iter().any(|prefix| prefix.starts_with("pre/fix/packs/"));
    assert_eq!((plan["counts"]["packs"].as_u64(), asked, is_listed), (Some(12), 12, false));
}

#[test]
fn growth_requests_no_data_pack() {
    let (world, fake) = (usual(), Fake::new());
    upload(&world, &fake);
    let line = "growth latest@host1 --json";
    let expected = ok(&world, line).stdout;
    as_new_machine(&world);
    for cache in ["cold", "warm"] {
        let (run, log) = remotely(&world, &fake, line);
        assert_eq!(run.stdout, expected, "{cache}");
        let asked = log.iter().filter(|line| line.starts_with("HEAD pre/fix/packs/")).count();
        assert_eq!((asked, reads(&log, "lookup")), (0, 0), "{cache}");
    }
}

#[test]
fn a_search_locates_all_roots_first_so_that_they_are_fetched_together() {
    let (world, fake) = (usual(), Fake::new());
    fs::remove_dir_all(world.path("repo/lookup")).unwrap();
    upload(&world, &fake);
    let line = "find two --snapshot latest@host0 --snapshot latest@host1 --snapshot latest@host2";
    let (run, log) = remotely(&world, &fake, line);
    assert_eq!(run.stdout.lines().count(), 3, "{run:?}");
    let first = log.iter().position(|line| line.starts_with("GET pre/fix/packs/")).unwrap();
    assert_eq!((reads(&log[..first], "index"), reads(&log[first..], "index")), (3, 0), "{log:#?}");
}

#[test]
fn a_segment_with_false_lengths_does_not_hide_the_correct_one() {
    let world = usual();
    let repository = repository(&world);
    let (client, keyring) = (repository.client(), repository.keyring());
    let session = WriteSession::begin(client, keyring, "host1", SystemClock.now()).unwrap();
    for file in world.objects("index") {
        let mut rows = decode_segment(keyring.index_identities(), &fs::read(file).unwrap()).unwrap().rows;
        rows.chunks.iter_mut().filter(|chunk| chunk.len <= 16).step_by(50).for_each(|chunk| chunk.len -= 1);
        session.publish(keyring, &mut rows).unwrap();
    }
    session.abandon();
    fs::remove_dir_all(world.path("repo/lookup")).unwrap();
    assert_host_is_restored(&world, "lies");
}

#[test]
fn a_name_resolves_the_same_whether_all_records_are_read_or_few() {
    let (world, mut dice) = (pruned(Shape { nights: 80, chunks: 1, ..SHAPE }), Dice::new(44));
    let repository = repository(&world);
    let (client, keyring, mut spared) = (repository.client(), repository.keyring(), 0);
    let steps = 40 / soak::stride(3);
    for step in 0..steps {
        let host = format!("host{}", dice.roll(3));
        let line = match dice.roll(8) {
            0 | 1 => "prune".to_owned(),
            2 => format!("forget latest@{host}"),
            3 => format!("backup identity --host {host} --time 2020-01-0{}", 1 + dice.roll(9)),
            4 => format!("backup identity --host {host} --tag red"),
            5 => format!("backup identity --host {host} --state-dir twin"),
            _ => format!("backup identity --host {host}"),
        };
        fs::create_dir_all(world.path("twin")).unwrap();
        fs::write(world.path("twin/machine"), "another machine").unwrap();
        ok(&world, &line);
        let (all, now) = (SnapshotList::read(client, keyring).unwrap(), SystemClock.now());
        let id = all.snapshots[dice.roll(all.snapshots.len() as u64) as usize].id.short();
        for name in ["latest", "latest@HOST", "latest@HOST/files", "latest@HOST~2", &id] {
            let name: SnapshotName = name.replace("HOST", &host).parse().unwrap();
            let filter = SnapshotFilter {
                tags: Vec::from_iter((dice.roll(4) == 0).then(|| "red".into())),
                ..SnapshotFilter::default()
            };
            let told = |chosen: Result<choose::ChosenSnapshot, _>| {
                format!("{:?}", chosen.map(|one| (one.snapshot.id, one.note, one.warning)))
            };
            assert_eq!(
                told(choose::choose(client, keyring, &name, &filter, now)),
                told(all.choose(&name, &filter, now)),
                "step {step}: {name}"
            );
        }
        spared += usize::from(
            SnapshotList::read_selected(client, keyring, now, |_| Vec::new()).unwrap().is_partial,
        );
    }
    assert!(spared >= steps / 4, "{spared}");
}

#[test]
#[ignore = "system"]
fn among_many_packs_a_backup_lists_those_that_it_relies_on_and_notices_their_loss() {
    let (world, fake) = (World::new(), Fake::new());
    fs::write(world.path("file"), noise(100_000, 1)).unwrap();
    ok(&world, "backup file");
    upload(&world, &fake);
    for number in 0..40_000 {
        fake.put_behind(&format!("pre/fix/packs/{0:02x}/{0:02x}{number:030x}", number % 256), b"");
    }
    assert!(remotely(&world, &fake, "backup file").1.len() > 40);
    let (_, log) = remotely(&world, &fake, "backup file");
    assert!(log.len() <= 30, "{log:#?}");

    let own = objects_below(&world.path("repo/packs")).into_keys().next_back().unwrap();
    fake.bucket(|bucket| bucket.delete(&format!("pre/fix/packs/{own}")));
    assert!(remotely(&world, &fake, "backup file").0.stderr.contains("1 pack is missing"));
    remotely(&world, &fake, &format!("restore latest:{} --target out", world.path("file").display()));
    assert!(fs::read(world.path("out/file")).unwrap() == noise(100_000, 1));
}

#[test]
fn skipping_a_missing_record_that_may_be_newer_is_damage_until_it_is_given_up() {
    for nights in [3, 80] {
        let world = pruned(Shape { nights, chunks: 1, ..SHAPE });
        let ids = [0, 1, 2, 3].map(|_| {
            world.json(&["backup", "identity", "--host", "host1", "--json"])["snapshot"]
                .as_str()
                .unwrap()
                .to_owned()
        });
        ok(&world, "prune");
        let lose = |id: &str| {
            for above in ["repo", "repo/parity"] {
                fs::remove_file(world.path(format!("{above}/snapshots/host1/{id}"))).unwrap();
            }
        };
        let anew = |line: &str| {
            as_new_machine(&world);
            let _ = fs::remove_dir_all(world.path("out"));
            world.run(&line.split(' ').collect::<Vec<_>>())
        };
        lose(&ids[0]);
        assert_eq!(anew("ls latest@host1").status, Some(0));
        lose(&ids[3]);
        for line in ["ls latest@host1", "ls latest", "rescue host1 --target out", "drill host1"] {
            let run = anew(line);
            assert!(run.status == Some(4) && run.stderr.contains(&ids[3][..8]), "{line}: {run:?}");
            assert!(line.starts_with("ls") || run.stdout.contains(&ids[3][..8]), "{line}: {run:?}");
        }
        for line in ["ls latest@host2", "rescue host2 --target out"] {
            assert_eq!(anew(line).status, Some(0), "{line}");
        }
        world.run(&["check", "--accept", &format!("snapshot {}", ids[3])]);
        assert_eq!(anew("ls latest@host1").status, Some(0));
    }
}

#[test]
#[ignore = "system"]
fn latest_is_the_last_snapshot_made_even_after_losing_both_state_and_clock() {
    if !crate::skip::are_there(&["faketime"]) {
        return;
    }
    for nights in [3, 80] {
        let script = r#"save() { rm -rf state cache; mkdir state; echo one > state/machine; echo $2 > file; faketime -f $2 $1 backup file --host slow; }
            is_last() { test "$($1 cat latest@slow:$PWD/file)" = -20d; }
            save $1 +0d; save $1 -10d; save $1 -20d; is_last $1
            $1 prune; is_last $1
            $1 forget --host slow --keep-last 1; is_last $1
            # Older records that come back have higher numbers, and are older all the same.
            for night in 1 2 3; do $1 backup file --host back; done; sleep 1
            mv repo/snapshots/back records; rm -r repo/parity/snapshots/back state; mkdir state
            echo one > state/machine; echo new > file; $1 backup file --host back; mv records/* repo/snapshots/back
            test "$($1 cat latest@back:$PWD/file)" = new"#;
        crate::restoring::in_namespace(&pruned(Shape { nights, chunks: 1, ..SHAPE }), script);
    }
}
