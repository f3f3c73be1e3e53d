//! The damage matrix: every kind of object with every kind of damage, and the expected findings.

use std::sync::{Arc, Mutex};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::ChunkKind;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::maintain::check::fixture::{Fixture, SILENT, Spec, noise};
use crate::maintain::check::report::{CheckFinding, CheckReport, CheckSeverity, NO_LOSS};
use crate::maintain::check::{CheckContext, CheckOptions, ReadData, check};
use crate::repo::objects::spare;
use crate::repo::read::IndexedRepository;
use crate::repo::read::damage::{self, DamageSavedTo, KnownDamage};
use crate::repo::snapshot::session::WriteSession;
use crate::repo::tree::EntryKind;
use crate::store::client::Client;
use crate::store::faulty::{Fault, FaultPlan, FaultyStore};
use crate::store::key::ObjectKey;

fn spec(seed: u64) -> Spec {
    let mut spec = Spec::default()
        .file("etc/hosts", b"127.0.0.1 localhost\n")
        .file("srv/big", &noise(seed, 123_457))
        .node(b"srv/sparse", EntryKind::File, &noise(seed + 100, 30_000), |e| e.holes = vec![(0, 8192)]);
    // Enough trees for several packs.
    for n in 0..150 {
        spec = spec.file(&format!("many/{n}/{}", "x".repeat(200)), &noise(seed * 1000 + n, 300));
    }
    spec
}

fn repository() -> Fixture {
    let mut fixture = Fixture::new();
    for (host, seed) in [("one", 1), ("two", 2), ("one", 3), ("one", 4)] {
        fixture.backup(host, &spec(seed));
    }
    let slot = age_file();
    let names = ["restorer-owner-0123abcd", "writer-host-00112233"];
    for name in names {
        let key = ObjectKey::new(format!("keys/{name}.age")).unwrap();
        spare::create(&fixture.client, &key, slot.clone().into()).unwrap();
    }
    fixture
}

fn age_file() -> Vec<u8> {
    let identity = crate::crypto::x25519::Identity::generate();
    crate::crypto::sealed::seal(&identity.to_recipient(), b"a slot").unwrap()
}

fn context<'a>(
    repository: &'a IndexedRepository,
    monitor: &'a dyn Monitor,
    interrupt: &'a Interrupt,
) -> CheckContext<'a> {
    CheckContext {
        repository,
        monitor,
        interrupt,
        threads: 1,
        now: Timestamp::default(),
        is_historical: false,
    }
}

/// A check while the store refuses every request for keys that begin with `prefix`.
fn run_denied(mut fixture: Fixture, prefix: &str) -> CheckReport {
    let denied = FaultPlan::new(1).from(0, Fault::Deny).under(prefix);
    let store = FaultyStore::new(Arc::new(fixture.store.clone()), denied);
    fixture.client = Client::new(Arc::new(store)).unwrap();
    run(&fixture, ReadData::None)
}

fn run_as(fixture: &Fixture, role: Role, read_data: ReadData) -> CheckReport {
    let repository = fixture.open_as(role);
    let now = Timestamp { seconds: 1_700_000_100, nanos: 0 };
    let context = CheckContext { threads: 3, now, ..context(&repository, &SILENT, &fixture.interrupt) };
    check(&context, &CheckOptions { read_data, ..CheckOptions::default() }).unwrap()
}

fn run(fixture: &Fixture, read_data: ReadData) -> CheckReport {
    run_as(fixture, Role::Restorer, read_data)
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Harm {
    Cut,
    Emptied,
    FlipHeader,
    FlipMiddle,
    FlipEnd,
    Swapped,
    Deleted,
}

const ALL_HARM: [Harm; 7] = [
    Harm::Cut,
    Harm::Emptied,
    Harm::FlipHeader,
    Harm::FlipMiddle,
    Harm::FlipEnd,
    Harm::Swapped,
    Harm::Deleted,
];

fn harm(fixture: &Fixture, key: &ObjectKey, other: &ObjectKey, harm: Harm) {
    let mut body = fixture.get(key).to_vec();
    let len = body.len();
    match harm {
        Harm::Cut => body.truncate(len / 2),
        Harm::Emptied => body.clear(),
        Harm::FlipHeader => body[60] ^= 4,
        Harm::FlipMiddle => body[len / 2] ^= 4,
        Harm::FlipEnd => body[len - 1] ^= 4,
        Harm::Swapped => {
            let theirs = fixture.get(other);
            fixture.store.overwrite(other, body);
            body = theirs.to_vec();
        }
        Harm::Deleted => return fixture.client.delete(key).unwrap(),
    }
    fixture.store.overwrite(key, body);
}

fn findings(report: &CheckReport) -> String {
    report.findings.iter().map(|f| format!("{} {}: {}\n", f.code, f.object, f.what)).collect()
}

/// True if a finding names `key`, or if there is any finding and the object is missing.
fn names(report: &CheckReport, key: &ObjectKey) -> bool {
    report.findings.iter().any(|f| f.severity == CheckSeverity::Damage && f.object == key.as_str())
}

#[test]
fn a_sound_repository_has_no_findings() {
    let report = run(&repository(), ReadData::All);
    assert_eq!(findings(&report), "");
    assert_eq!((report.failure(), report.lost_file_count), (None, 0));
    assert!(report.unchecked().is_empty() && report.remarks.is_empty(), "{report:?}");
    let counts = report.counts;
    assert_eq!((counts.snapshots, counts.slots, counts.sessions), (4, 2, 0));
    assert_eq!((counts.packs_read, counts.segments), (counts.packs, 8));
    assert!(counts.chunks_read > 150 && counts.trees > 150 && counts.files > 600);
}

#[test]
fn every_damage_of_packs_is_found_by_reading_and_named_with_what_it_costs() {
    for kind in [ChunkKind::Data, ChunkKind::Meta] {
        for harm_kind in ALL_HARM {
            let fixture = repository();
            let packs = fixture.packs_of(kind);
            harm(&fixture, &packs[0], &packs[1], harm_kind);
            let report = run(&fixture, ReadData::All);
            let what = format!("{kind:?} {harm_kind:?}:\n{}", findings(&report));
            assert_eq!(report.failure(), Some(ErrorKind::Damage), "{what}");
            assert!(names(&report, &packs[0]), "{what}");
            if harm_kind != Harm::FlipEnd {
                // The other swapped pack may hold the trees above those of the first, and so bear the whole cost.
                let harmed = &packs[..if harm_kind == Harm::Swapped { 2 } else { 1 }];
                let about =
                    report.findings.iter().filter(|f| harmed.iter().any(|one| f.object == one.as_str()));
                let snapshots: u64 = about.clone().map(|f| f.consequence.snapshot_count).sum();
                let paths: u64 = about.map(|f| f.consequence.path_count).sum();
                assert!(snapshots > 0 && paths > 0, "{what}");
            }
            if harm_kind == Harm::Deleted && kind == ChunkKind::Data {
                assert!(report.lost_file_count > 0 && !report.lost_files.is_empty(), "{what}");
            }
        }
    }
}

#[test]
fn without_reading_missing_and_cut_packs_are_found() {
    for harm_kind in [Harm::Cut, Harm::Emptied, Harm::Deleted] {
        let fixture = repository();
        let packs = fixture.packs_of(ChunkKind::Data);
        harm(&fixture, &packs[0], &packs[1], harm_kind);
        let report = run(&fixture, ReadData::None);
        assert!(names(&report, &packs[0]), "{harm_kind:?}");
        assert!(report.lost_file_count > 0, "{harm_kind:?}");
    }
}

#[test]
fn every_damage_of_segments_is_found() {
    for harm_kind in ALL_HARM {
        let fixture = repository();
        let keys = fixture.keys("index/");
        harm(&fixture, &keys[0], &keys[1], harm_kind);
        let report = run(&fixture, ReadData::None);
        let what = format!("{harm_kind:?}:\n{}", findings(&report));
        if harm_kind == Harm::Swapped {
            // Names of segments are random and have no meaning, and all their contents exist.
            assert_eq!(report.failure(), None, "{what}");
            continue;
        }
        assert_eq!(report.failure(), Some(ErrorKind::Damage), "{what}");
        // A missing object is reported by its session's chain or by its snapshot.
        assert!(harm_kind == Harm::Deleted || names(&report, &keys[0]), "{what}");
        let found = report.findings.iter().find(|f| f.code == "pack-unindexed").unwrap();
        assert_eq!(found.severity, CheckSeverity::Damage, "{what}");
        assert_eq!(report.lost_file_count, 0, "{what}");
    }
}

#[test]
fn every_damage_of_snapshots_is_found() {
    for harm_kind in ALL_HARM {
        let mut fixture = Fixture::new();
        let first = fixture.backup("one", &spec(1));
        fixture.backup("one", &spec(2));
        let key = ObjectKey::new(format!("snapshots/one/{}", first.id)).unwrap();
        let other = fixture.keys("snapshots/").into_iter().find(|other| *other != key).unwrap();
        fixture
            .client
            .create(&ObjectKey::new("keys/writer-h-00112233.age").unwrap(), age_file().into())
            .unwrap();
        harm(&fixture, &key, &other, harm_kind);
        let report = run(&fixture, ReadData::None);
        let what = format!("{harm_kind:?}:\n{}", findings(&report));
        assert_eq!(report.failure(), Some(ErrorKind::Damage), "{what}");
        match harm_kind {
            Harm::Deleted => assert!(report.findings.iter().any(|f| f.code == "chain-gap"), "{what}"),
            _ => assert!(names(&report, &key), "{what}"),
        }
    }
}

#[test]
fn damage_of_config_sessions_and_slots_is_found() {
    for harm_kind in [Harm::Cut, Harm::Emptied, Harm::FlipHeader, Harm::FlipMiddle, Harm::Deleted] {
        let fixture = repository();
        let repository = fixture.open();
        let key = ObjectKey::new("config").unwrap();
        harm(&fixture, &key, &key, harm_kind);
        let context = context(&repository, &SILENT, &fixture.interrupt);
        let report = check(&context, &CheckOptions::default()).unwrap();
        assert!(names(&report, &key), "{harm_kind:?}\n{}", findings(&report));
    }
    let fixture = repository();
    let begin =
        || WriteSession::begin(&fixture.client, &fixture.keyring, "one", Timestamp::default()).unwrap();
    let _open = [begin(), begin()];
    assert_eq!(run(&fixture, ReadData::None).remarks.len(), 2, "both are stale");
    for harm_kind in [Harm::Swapped, Harm::Cut, Harm::FlipMiddle, Harm::Emptied] {
        let keys = fixture.keys("sessions/");
        harm(&fixture, &keys[0], &keys[1], harm_kind);
        let report = run(&fixture, ReadData::None);
        assert!(names(&report, &keys[0]), "{harm_kind:?}\n{}", findings(&report));
    }
    for harm_kind in [Harm::Emptied, Harm::Deleted] {
        let fixture = repository();
        let keys = fixture.keys("keys/");
        keys.iter().for_each(|key| harm(&fixture, key, key, harm_kind));
        let report = run(&fixture, ReadData::None);
        assert_eq!(report.failure(), Some(ErrorKind::Damage), "{harm_kind:?}");
    }
}

#[test]
fn forks_second_roots_and_lost_ends_of_chains_are_found() {
    let mut fixture = repository();
    fixture.forget_head("one");
    fixture.backup("one", &spec(1));
    let report = run(&fixture, ReadData::None);
    assert!(report.findings.iter().any(|f| f.code == "chain-roots"), "{}", findings(&report));
    // This happens after a machine was cloned or restored: worth a remark, but not a failure.
    assert_eq!(report.failure(), None, "{}", findings(&report));

    let mut fixture = repository();
    let last = fixture.backup("two", &spec(2));
    let key = ObjectKey::new(format!("snapshots/two/{}", last.id)).unwrap();
    let hash = blake3::hash(&fixture.get(&key)).to_hex().to_string();
    let state = fixture.open().repository().history_dir().join("chain");
    std::fs::create_dir_all(&state).unwrap();
    // In the format of `repo::snapshot::chain`: a line of JSON and its hash.
    let head = format!(r#"{{"id":"{}","sequence":2,"hash":"{hash}"}}"#, last.id);
    let mark = blake3::hash(head.as_bytes()).to_hex();
    std::fs::write(state.join("two.json"), format!("{head}\n{mark}")).unwrap();
    assert_eq!(run(&fixture, ReadData::None).failure(), None);
    fixture.client.delete(&key).unwrap();
    let report = run(&fixture, ReadData::None);
    assert!(names(&report, &key), "{}", findings(&report));
}

#[test]
fn a_snapshot_that_was_overwritten_with_text_is_damage_and_does_not_vanish() {
    let fixture = repository();
    let snapshot = fixture.keys("snapshots/").remove(0);
    fixture.client.put(&snapshot, bytes::Bytes::from_static(b"{\"fence\":1}\n")).unwrap();
    let report = run(&fixture, ReadData::None);
    assert!(names(&report, &snapshot), "{}", findings(&report));
    assert_eq!(report.failure(), Some(ErrorKind::Damage));
}

#[test]
fn strays_and_unknown_objects_are_no_damage() {
    let fixture = repository();
    let stray = ObjectKey::new("packs/00/00112233445566778899aabbccddeeff").unwrap();
    fixture.client.create(&stray, bytes::Bytes::from_static(b"x")).unwrap();
    fixture.client.create(&ObjectKey::new("lost+found/x").unwrap(), bytes::Bytes::from_static(b"x")).unwrap();
    let report = run(&fixture, ReadData::All);
    assert_eq!(report.failure(), None, "{}", findings(&report));
    let codes: Vec<&str> = report.findings.iter().map(|f| f.code).collect();
    assert_eq!(codes, ["unknown-object", "pack-unindexed"]);
    let stray_pack = &report.findings[1].consequence;
    assert!(stray_pack.text.contains(stray.as_str()) && stray_pack.paths.is_empty(), "{stray_pack:?}");
}

#[test]
fn what_is_said_of_the_losses_agrees_with_the_findings() {
    for kind in [ChunkKind::Meta, ChunkKind::Data] {
        for (nth, how) in [Harm::Deleted, Harm::FlipMiddle, Harm::Cut].into_iter().enumerate() {
            let fixture = repository();
            let packs = fixture.packs_of(kind);
            let pack = &packs[nth % packs.len()];
            harm(&fixture, pack, pack, how);
            let report = run(&fixture, ReadData::All);
            let seen = format!("{how:?} {pack}: {}\n{:#?}", report.describe_losses(), report.findings);
            let costs = |one: &&CheckFinding| one.consequence.snapshot_count + one.consequence.path_count > 0;
            assert!(report.findings.iter().any(|one| costs(&one)), "{seen}");
            let told = report.findings.iter().filter(|one| one.consequence.text == NO_LOSS);
            assert!(!told.into_iter().any(|one| costs(&one) || one.object == pack.as_str()), "{seen}");
            assert!(report.describe_losses() != "no file has lost data", "{seen}");
        }
    }
}

#[test]
fn each_role_checks_what_it_can_and_says_what_it_cannot() {
    let fixture = repository();
    let writer = run_as(&fixture, Role::Writer, ReadData::All);
    assert_eq!(
        (writer.failure(), writer.counts.trees, writer.counts.packs_read),
        (Some(ErrorKind::Key), 0, 0)
    );
    assert_eq!(writer.unchecked().len(), 3, "{:?}", writer.unchecked());
    assert_eq!(writer.counts.segments, 8);
    let maintainer = run_as(&fixture, Role::Maintainer, ReadData::All);
    assert_eq!(maintainer.unchecked().len(), 1, "{:?}", maintainer.unchecked());
    assert_eq!(maintainer.failure(), None, "{}", findings(&maintainer));
    assert!(maintainer.counts.trees > 100);
    assert_eq!(maintainer.counts.packs_read as usize, fixture.packs_of(ChunkKind::Meta).len());
    fixture.client.delete(&fixture.packs_of(ChunkKind::Data)[0]).unwrap();
    assert_eq!(run_as(&fixture, Role::Writer, ReadData::None).failure(), Some(ErrorKind::Damage));
    let maintainer = run_as(&fixture, Role::Maintainer, ReadData::None);
    assert!(maintainer.lost_file_count > 0);
}

#[test]
fn a_shared_tree_is_read_once_and_its_damage_told_of_every_snapshot() {
    let mut fixture = Fixture::new();
    let spec = spec(1);
    let ids: Vec<String> = (0..3).map(|_| fixture.backup("one", &spec).id.to_string()).collect();
    fixture.client.create(&ObjectKey::new("keys/writer-h-00112233.age").unwrap(), age_file().into()).unwrap();
    let packs = fixture.packs_of(ChunkKind::Data);
    fixture.client.delete(&packs[0]).unwrap();
    let report = run(&fixture, ReadData::None);
    let finding = report.findings.iter().find(|f| f.object == packs[0].as_str()).unwrap();
    assert_eq!(finding.consequence.snapshot_count, 3);
    assert!(ids.iter().all(|id| finding.consequence.snapshots.contains(id)));
    let once = finding.consequence.path_count;
    assert!(once > 0 && once < 150, "{once}");
}

#[test]
fn what_could_not_be_checked_is_told_with_the_reason() {
    let report = run_denied(repository(), "config");
    assert!(report.unchecked().len() == 1 && report.unchecked()[0].contains("no permission"), "{report:?}");
}

#[test]
fn a_snapshot_that_the_store_does_not_return_is_neither_damaged_nor_checked() {
    let fixture = repository();
    let key = fixture.keys("snapshots/").remove(0);
    let report = run_denied(fixture, key.as_str());
    assert_eq!((findings(&report).as_str(), report.failure()), ("", Some(ErrorKind::Failed)));
    assert!(report.unchecked().iter().any(|text| text.contains(key.as_str())), "{report:?}");
}

#[test]
fn a_runbook_that_the_store_does_not_return_is_not_passed_over() {
    let fixture = repository();
    fixture.client.create(&ObjectKey::new("runbooks/a/1").unwrap(), "x".into()).unwrap();
    let report = run_denied(fixture, "runbooks/a/1");
    assert!(report.unchecked().iter().any(|text| text.contains("runbooks/a/1")), "{report:?}");
}

#[test]
fn junk_objects_neither_hide_nor_block_the_damage_record() {
    let fixture = Fixture::new();
    for number in (1..40).chain(100..140) {
        let key = ObjectKey::new(format!("evidence/checks/damage/{number:08}")).unwrap();
        fixture.client.create(&key, "junk".into()).unwrap();
    }
    let (opened, before) = (fixture.open(), KnownDamage::default());
    let known = KnownDamage { accepted: [("a".into(), [].into())].into(), ..before.clone() };
    let kept = damage::save(opened.repository(), &before, &known, "one", Timestamp::default()).unwrap();
    assert!(matches!(kept, DamageSavedTo::Repository), "{kept:?}");
    assert_eq!(damage::load(opened.repository()), known);
}

#[test]
fn packs_that_replace_a_vanished_pack_are_read_and_no_pack_is_read_twice() {
    struct Pruner(Mutex<(Fixture, Vec<String>)>);
    impl Monitor for Pruner {
        fn event(&self, event: MonitorEvent<'_>) {
            let MonitorEvent::CurrentItem(key) = event else { return };
            let (fixture, read) = &mut *self.0.lock().unwrap();
            if key.starts_with("packs/") {
                if read.is_empty() {
                    fixture.backup("two", &spec(9));
                    fixture.client.delete(&ObjectKey::new(key).unwrap()).unwrap();
                }
                read.push(key.into());
            }
        }
    }
    let fixture = repository();
    let repository = &fixture.open();
    let (monitor, interrupt) = (&Pruner(Mutex::new((fixture, Vec::new()))), &Interrupt::default());
    let context = context(repository, monitor, interrupt);
    let report = check(&context, &CheckOptions { read_data: ReadData::All, ..Default::default() }).unwrap();
    let (fixture, read) = &*monitor.0.lock().unwrap();
    let stored = fixture.keys("packs/").len();
    assert_eq!((report.counts.packs_read, read.len()), (stored as u64, stored + 1));
    assert!(report.findings.iter().any(|finding| finding.code == "pack-missing"), "{report:?}");
}

#[test]
fn damage_is_not_forgotten_when_a_vanished_pack_makes_a_check_start_over() {
    /// Damages the first pack and deletes the second as they are read. The first then heals, so that only a
    /// check that remembers it reports it, as one must that has no time left to read it again.
    struct Pruner(Fixture, Mutex<Vec<(ObjectKey, bytes::Bytes)>>);
    impl Monitor for Pruner {
        fn event(&self, event: MonitorEvent<'_>) {
            let (MonitorEvent::CurrentItem(key), Pruner(fixture, read)) = (event, self) else { return };
            let Some(key) = ObjectKey::new(key).ok().filter(|_| key.starts_with("packs/")) else { return };
            let mut read = read.lock().unwrap();
            read.push((key.clone(), fixture.get(&key)));
            if read.len() == 1 {
                harm(fixture, &key, &key, Harm::FlipMiddle);
            } else if read.len() == 2 {
                fixture.store.overwrite(&read[0].0, read[0].1.clone());
                fixture.client.delete(&key).unwrap();
            }
        }
    }
    let fixture = repository();
    let repository = &fixture.open();
    let (monitor, interrupt) = (&Pruner(fixture, Mutex::default()), &Interrupt::default());
    let context = context(repository, monitor, interrupt);
    let report = check(&context, &CheckOptions { read_data: ReadData::All, ..Default::default() }).unwrap();
    assert!(names(&report, &monitor.1.lock().unwrap()[0].0), "{}", findings(&report));
}
