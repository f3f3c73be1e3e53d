//! Tests of locks on the fake server: renewals and audits.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::ChunkKind;
use crate::base::monitor::{Interrupt, NullMonitor};
use crate::base::time::Timestamp;
use crate::maintain::check::fixture::{Fixture, Spec, noise};
use crate::maintain::lock::audit::{self, AuditOptions, LockStatus, RecordLockCounts, StoreAudit};
use crate::maintain::lock::cache::LockCache;
use crate::maintain::lock::chosen::ChosenSnapshots;
use crate::maintain::lock::extend::{self, ExtendPlan};
use crate::maintain::lock::references::PackReferences;
use crate::maintain::lock::versions::{self, HiddenObjects};
use crate::maintain::lock::{LockContext, LockStore, load_index, scope};
use crate::pack::reader::pack_name;
use crate::repo::snapshot;
use crate::repo::status::compute;
use crate::repo::status::retained::RetainedSet;
use crate::repo::validity::epoch_store;
use crate::store::client::Client;
use crate::store::contract::key;
use crate::store::key::ObjectKey;
use crate::store::s3::S3Store;
use crate::store::s3::tests::fake::Fake;
use crate::store::vault::{LockMode, LockPolicy, ObjectRetention};

const DAY: i64 = 86_400;
const QUESTION: AuditOptions = AuditOptions {
    expiry_window: Duration::from_secs(86_400),
    keep_evidence: Duration::from_secs(100 * 86_400),
    retained: None,
};
/// Ten days, renewed when four are left.
const LOCK: &str = "&lock=governance&lock-for=10d";

fn snapshot_name(host: &str, number: u8) -> String {
    snapshot::snapshot_key(host, &snapshot::id_of(host, [number; 12]))
}

fn place(store: S3Store) -> LockStore {
    let store = store.with_renew_below(Duration::from_secs(4 * 86_400));
    LockStore { name: None, client: Client::new(Arc::new(store)).unwrap() }
}

fn put(place: &LockStore, name: &str) {
    place.client.create(&key(name), Bytes::from_static(b"body")).unwrap();
}

fn until(place: &LockStore, name: &str) -> Option<Timestamp> {
    let vault = place.vault().unwrap();
    Some(place.client.block_on(vault.retention(&key(name), None)).unwrap()?.until)
}

fn in_days(fake: &Fake, days: i64) -> Option<Timestamp> {
    Some(Timestamp { seconds: fake.now() + days * DAY, nanos: 0 })
}

/// Nobody watches, and nobody interrupts.
pub fn context() -> LockContext<'static> {
    static INTERRUPT: LazyLock<Interrupt> = LazyLock::new(Interrupt::default);
    LockContext { monitor: &NullMonitor, interrupt: &INTERRUPT }
}

/// Plans and renews; returns the plan.
fn renew(fake: &Fake, place: &LockStore, keys: &[ObjectKey], ledger: &mut LockCache) -> ExtendPlan {
    let policy = place.policy().unwrap();
    let plan = extend::plan(place, &policy, keys, ledger, fake.time(), &context()).unwrap();
    let done = extend::execute(place, &plan, ledger, &context()).unwrap();
    assert_eq!(done.renewed, plan.renewals.len() as u64, "{done:?}");
    plan
}

#[test]
fn a_lock_is_renewed_once_in_a_while_and_not_every_night() {
    let fake = Fake::locking();
    let place = place(fake.store(LOCK));
    let keys: Vec<ObjectKey> = (0..5).map(|n| key(&format!("packs/00/{n}"))).collect();
    keys.iter().for_each(|key| put(&place, key.as_str()));
    let mut ledger = LockCache::default();
    let begun = fake.log().len();
    let mut renewed_at = Vec::new();
    for night in 0..15 {
        let plan = renew(&fake, &place, &keys, &mut ledger);
        assert_eq!(plan.object_count, 5);
        if !plan.renewals.is_empty() {
            assert_eq!(plan.renewals.len(), 5);
            renewed_at.push(night);
        }
        for key in &keys {
            assert!(until(&place, key.as_str()) > in_days(&fake, 4), "night {night}");
        }
        fake.pass(DAY);
    }
    assert_eq!(renewed_at, [6, 12], "ten days, renewed when four are left");
    let puts = fake.log()[begun..].iter().filter(|line| line.starts_with("PUT")).count();
    assert_eq!(puts, 10, "one request for each object and renewal");
}

#[test]
fn what_is_known_is_not_asked_for_and_what_others_renewed_is_learned() {
    let fake = Fake::locking();
    let (ours, theirs) = (place(fake.store(LOCK)), place(fake.store(LOCK)));
    put(&theirs, "packs/00/a");
    let keys = [key("packs/00/a")];
    let (mut ledger, mut other) = (LockCache::default(), LockCache::default());
    assert_eq!(renew(&fake, &ours, &keys, &mut ledger).queried_count, 1, "written by others");
    assert_eq!(renew(&fake, &theirs, &keys, &mut other).queried_count, 0, "written by itself");
    assert_eq!(renew(&fake, &ours, &keys, &mut ledger).queried_count, 0, "learned");
    fake.pass(7 * DAY);
    assert_eq!(renew(&fake, &theirs, &keys, &mut other).renewals.len(), 1);
    let plan = renew(&fake, &ours, &keys, &mut ledger);
    assert_eq!((plan.queried_count, plan.renewals.len()), (1, 0), "it was renewed already");
}

#[test]
fn renewing_takes_nothing_away_and_locks_what_had_no_lock() {
    let fake = Fake::locking();
    let free = place(fake.store(""));
    put(&free, "packs/00/free");
    let strict = place(fake.store("&lock=compliance&lock-for=30d"));
    put(&strict, "packs/00/strict");
    let ours = place(fake.store(LOCK));
    let keys = [key("packs/00/free"), key("packs/00/strict"), key("packs/00/missing")];
    let mut ledger = LockCache::default();
    let plan = renew(&fake, &ours, &keys, &mut ledger);
    assert_eq!(plan.renewals.len(), 1);
    assert_eq!(plan.failures.iter().map(|one| one.key.as_str()).collect::<Vec<_>>(), ["packs/00/missing"]);
    assert_eq!(until(&ours, "packs/00/free"), in_days(&fake, 10));
    fake.pass(28 * DAY);
    let plan = renew(&fake, &ours, &keys[1..2], &mut ledger);
    let expected = ObjectRetention { mode: LockMode::Compliance, until: in_days(&fake, 10).unwrap() };
    assert_eq!(plan.renewals[0].after, expected, "compliance stays compliance");
}

#[test]
fn a_policy_that_is_stricter_is_brought_to_what_is_there() {
    let fake = Fake::locking();
    let lax = place(fake.store(LOCK));
    put(&lax, "packs/00/a");
    let strict = place(fake.store("&lock=compliance&lock-for=10d"));
    let plan = renew(&fake, &strict, &[key("packs/00/a")], &mut LockCache::default());
    assert_eq!(plan.renewals[0].after.mode, LockMode::Compliance);
}

#[test]
fn what_every_snapshot_needs_is_found_by_listings() {
    let fake = Fake::locking();
    let place = place(fake.store(LOCK));
    for name in ["config", "keys/a.age", "index/1", &snapshot_name("h", 1), "gc/state"] {
        put(&place, name);
    }
    fake.pass(100 * DAY);
    put(&place, &snapshot_name("h", 2));
    put(&place, &snapshot_name("other", 3));
    fake.pass(50 * DAY);
    put(&place, &snapshot_name("h", 4));
    let names = |keys: Vec<ObjectKey>| keys.iter().map(ObjectKey::to_string).collect::<Vec<_>>();
    assert_eq!(names(scope::common_keys(&place).unwrap()), ["config", "keys/a.age", "index/1"]);
    let records =
        [("h", 1), ("h", 2), ("h", 4), ("other", 3)].map(|(host, number)| snapshot_name(host, number));
    assert_eq!(names(scope::all_snapshots(&place).unwrap()), records);
}

#[test]
fn a_policy_is_that_of_the_store() {
    let fake = Fake::new();
    let policy = place(fake.store(LOCK)).policy().unwrap();
    let day = Duration::from_secs(86_400);
    let expected = LockPolicy { mode: LockMode::Governance, duration: day * 10, renew_below: day * 4 };
    assert_eq!(policy, expected);
    assert_eq!(place(fake.store("")).policy(), None);
}

fn overwrite(place: &LockStore, key: &ObjectKey, body: &'static str) {
    place.client.put(key, Bytes::from_static(body.as_bytes())).unwrap();
}

fn one_backup() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.backup("one", &Spec::default().file("dir/a", &noise(1, 50_000)));
    fixture
}

/// A repository with one snapshot, and its copy on a server that locks.
fn locked_backup() -> (Fixture, Fake, LockStore) {
    let (fixture, fake) = (one_backup(), Fake::locking());
    let place = place(fake.store(LOCK));
    fixture.keys("").iter().for_each(|key| place.client.create(key, fixture.get(key)).unwrap());
    (fixture, fake, place)
}

fn protected(fixture: &Fixture) -> ChosenSnapshots {
    let census = compute::current(fixture.open().repository()).unwrap();
    let kept = RetainedSet::of(&census, Timestamp { seconds: 1_700_000_100, nanos: 0 });
    ChosenSnapshots::of(&census, &kept, Duration::from_secs(30 * 86_400))
}

#[test]
fn a_tree_or_a_record_that_cannot_be_read_costs_nothing_else_its_lock() {
    let mut fixture = Fixture::new();
    let one = fixture.backup("one", &Spec::default().file("dir/a", &noise(1, 50_000)));
    let damaged = fixture.packs_of(ChunkKind::Meta);
    fixture.backup("two", &Spec::default().file("other/b", &noise(2, 50_000)));
    for key in &damaged {
        let len = fixture.get(key).len();
        fixture.client.delete(key).unwrap();
        fixture.client.create(key, vec![7; len].into()).unwrap();
    }
    let garbage = key(&snapshot_name("three", 7));
    fixture.client.create(&garbage, Bytes::from_static(b"garbage")).unwrap();
    let found = protected(&fixture);
    assert_eq!((found.snapshots.len(), found.damaged.len()), (2, 1));
    let repository = fixture.open();
    let references = PackReferences::of(&repository, found, &context()).unwrap();
    let (packs, troubles) = references.packs_to_lock(&repository).unwrap();
    let kept: Vec<ObjectKey> = scope::pack_keys(packs).unwrap();
    for key in [ChunkKind::Data, ChunkKind::Meta].iter().flat_map(|kind| fixture.packs_of(*kind)) {
        assert!(kept.contains(&key), "{key} loses its lock");
    }
    let told: Vec<&str> = troubles.iter().map(|failure| failure.key.as_str()).collect();
    assert_eq!(told, [garbage.to_string(), format!("snapshots/one/{}", one.id)]);
}

#[test]
fn what_is_whole_has_no_more_locked_than_it_needs() {
    let fixture = one_backup();
    let repository = fixture.open();
    let none = PackReferences::of(&repository, ChosenSnapshots::default(), &context()).unwrap();
    let (packs, troubles) = none.packs_to_lock(&repository).unwrap();
    assert!(packs.is_empty() && troubles.is_empty(), "{packs:?} {troubles:?}");
}

#[test]
fn an_audit_is_not_content_with_what_was_overwritten_nor_with_no_snapshot_at_all() {
    let (fixture, fake, place) = locked_backup();
    let audited = |references: &PackReferences| -> StoreAudit {
        audit::audit(&place, references, QUESTION, &mut LockCache::default(), fake.time(), &context())
            .unwrap()
    };
    let references = PackReferences::of(&fixture.open(), protected(&fixture), &context()).unwrap();
    let whole = audited(&references);
    assert!(whole.is_satisfied() && whole.snapshots.len() == 1, "{whole:?}");
    assert!(!audited(&PackReferences::default()).is_satisfied(), "nothing is protected");
    let pack = fixture.packs_of(ChunkKind::Data).remove(0);
    fake.pass(10);
    overwrite(&place, &pack, "pay up");
    let after = audited(&references);
    assert!(!after.is_satisfied() && after.snapshots[0].cover == LockStatus::Unreadable, "{after:?}");
    assert!(after.named.len() == 1 && after.named[0].is_overwritten, "{after:?}");
    let troubles =
        HiddenObjects::of(&place, fake.time(), None).unwrap().failures(std::slice::from_ref(&pack));
    assert_eq!(troubles[0].key, pack.to_string());
    // Overwritten with the original contents, it is as good as before.
    fake.pass(10);
    place.client.put(&pack, fixture.get(&pack)).unwrap();
    assert!(audited(&references).is_satisfied());
}

#[test]
fn that_all_snapshots_have_vanished_is_told_and_that_there_never_was_one_is_not() {
    let fake = Fake::locking();
    let place = place(fake.store(LOCK));
    put(&place, "config");
    assert_eq!(versions::check_vanished_snapshots(&place).unwrap(), None);
    let snapshot = &snapshot_name("h", 1);
    put(&place, snapshot);
    fake.pass(10);
    place.client.delete(&key(snapshot)).unwrap();
    let failure = versions::check_vanished_snapshots(&place).unwrap().unwrap();
    assert!(failure.why.contains("1 were deleted"), "{failure:?}");
}

#[test]
#[ignore = "system"]
fn evidence_stays_locked_for_as_long_as_it_is_to_be_kept_and_an_audit_tells_when_it_does_not() {
    let (fixture, fake, place) = locked_backup();
    let references = PackReferences::of(&fixture.open(), protected(&fixture), &context()).unwrap();
    let audited = || {
        audit::audit(&place, &references, QUESTION, &mut LockCache::default(), fake.time(), &context())
            .unwrap()
    };
    let (drill, runbook) = ("evidence/runs/r-1/journal-00000000", "runbooks/site/00000001");
    put(&place, drill);
    put(&place, runbook);
    let mut ledger = LockCache::default();
    let step = testutils::soak::stride(3);
    for day in (0..120).step_by(step) {
        let mut keys = scope::record_keys(&place, QUESTION.keep_evidence, fake.time()).unwrap();
        keys.extend(fixture.keys(""));
        renew(&fake, &place, &keys, &mut ledger);
        let audit = audited();
        // Evidence beyond its period is no longer examined; runbooks have no limit.
        let objects = if day > 100 { 1 } else { 2 };
        assert_eq!(audit.records, RecordLockCounts { objects, ..RecordLockCounts::default() }, "day {day}");
        assert!(audit.is_satisfied() && audit.due == 0, "day {day}: {audit:?}");
        fake.pass(step as i64 * DAY);
    }
    assert_eq!(until(&place, drill).filter(|until| *until > fake.time()), None, "nobody renews it any more");
    assert!(until(&place, runbook) > in_days(&fake, 3));
    // An unlocked record is reported, even if every snapshot is covered.
    put(&place, "evidence/runs/r-2/journal-00000000");
    fake.pass(10 * DAY);
    renew(&fake, &place, &fixture.keys(""), &mut ledger);
    let audit = audited();
    assert_eq!(audit.records, RecordLockCounts { objects: 2, losing: 0, uncovered: 2 }, "{audit:?}");
    assert!(!audit.is_satisfied() && audit.due == 2, "{audit:?}");
    assert!(audit.snapshots.iter().all(|one| one.cover == LockStatus::Covered), "{audit:?}");
}

#[test]
fn evidence_and_runbooks_that_somebody_deleted_are_told() {
    let (fixture, fake, place) = locked_backup();
    let references = PackReferences::of(&fixture.open(), protected(&fixture), &context()).unwrap();
    let records = ["evidence/runs/r-1/journal-00000000", "runbooks/site/00000001"];
    records.iter().for_each(|name| put(&place, name));
    fake.pass(10);
    records.iter().for_each(|name| place.client.delete(&key(name)).unwrap());
    // All snapshots are covered, and the plain listing shows neither object.
    let audit =
        audit::audit(&place, &references, QUESTION, &mut LockCache::default(), fake.time(), &context())
            .unwrap();
    assert_eq!(audit.records, RecordLockCounts { objects: 2, losing: 0, uncovered: 2 }, "{audit:?}");
    assert!(
        !audit.is_satisfied() && audit.snapshots.iter().all(|one| one.cover == LockStatus::Covered),
        "{audit:?}"
    );
    let missing: Vec<&str> =
        audit.named.iter().filter(|one| one.is_missing).map(|one| one.key.as_str()).collect();
    assert_eq!(missing, records);
    let since = fake.time().minus(QUESTION.keep_evidence);
    let troubles = HiddenObjects::of(&place, since, None).unwrap().failures(&fixture.keys(""));
    assert_eq!(troubles.iter().map(|one| one.key.as_str()).collect::<Vec<_>>(), records);
    assert!(troubles[0].why.contains("was deleted"), "{troubles:?}");
}

#[test]
fn a_condemned_pack_is_not_renewed_unless_a_snapshot_needs_it_after_all() {
    let fixture = one_backup();
    let packs = fixture.packs_of(ChunkKind::Data);
    let condemned = pack_name(packs[0].as_str()).unwrap();
    let newest = epoch_store::newest(&fixture.client, &fixture.keyring).unwrap();
    let list = epoch_store::write_list(&fixture.client, newest.next_number, vec![condemned.0]).unwrap();
    let epoch = epoch_store::successor(&newest, "one", Timestamp::default()).condemn(list);
    assert!(epoch_store::write(&fixture.client, &fixture.keyring, &epoch).unwrap());
    let repository = load_index(fixture.open().repository().clone()).unwrap();
    let live = repository.index().live_packs();
    assert!(!live.contains(&condemned) && !live.is_empty(), "{live:?}");
    let references = PackReferences::of(&repository, protected(&fixture), &context()).unwrap();
    assert!(references.packs().contains(&condemned));
}
