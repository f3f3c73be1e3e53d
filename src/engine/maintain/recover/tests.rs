//! Tests of recoveries and sweeps on the fake server. Whole attacks are played through the program.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::ChunkKind;
use crate::base::monitor::SharedMonitor;
use crate::maintain::check::fixture::{Fixture, Spec, noise};
use crate::maintain::lock::LockStore;
use crate::maintain::lock::tests::context;
use crate::maintain::lock::versions::HiddenObjects;
use crate::maintain::recover::apply::RecoverStats;
use crate::maintain::recover::history::{ObjectChange, VersionHistory};
use crate::maintain::recover::plan::RecoverPlan;
use crate::maintain::recover::survey::{SurveyError, VersionSurvey, ViewOpener};
use crate::maintain::recover::sweep::{self, SweepAges, SweepPlan};
use crate::maintain::recover::{RecoverError, RecoverOptions};
use crate::repo::config::Config;
use crate::repo::open::{LocalPaths, OpenError, Repository};
use crate::repo::status::compute;
use crate::repo::status::permit::{DeleteMarkerPermit, RevokedPolicy};
use crate::store::client::Client;
use crate::store::contract::key;
use crate::store::error::StoreError;
use crate::store::memory::MemoryStore;
use crate::store::s3::S3Store;
use crate::store::s3::tests::fake::Fake;
use crate::store::vault::{LockMode, ObjectRetention};

const LOCK: &str = "&lock=governance&lock-for=10d";
const DAY: i64 = 86_400;
const AGES: SweepAges =
    SweepAges { hidden: Duration::from_secs(30 * 86_400), evidence: Duration::from_secs(100 * 86_400) };

fn place(store: S3Store) -> LockStore {
    LockStore { name: None, client: Client::new(Arc::new(store)).unwrap() }
}

/// A bucket with one snapshot.
struct Bucket {
    fixture: Fixture,
    fake: Fake,
    owner: LockStore,
    local: tempfile::TempDir,
}

impl ViewOpener for Bucket {
    type Error = RecoverError;

    fn open(&self, client: Client) -> Result<Repository, RecoverError> {
        let dir = tempfile::tempdir_in(self.local.path()).unwrap().keep();
        let paths = LocalPaths {
            cache: dir.join("cache"),
            state: dir.join("state"),
            monitor: SharedMonitor::default(),
        };
        let config = Config::load(&client).map_err(OpenError::from)?;
        Ok(Repository::from_parts(client, config, self.fixture.keyring.clone(), None, paths)?)
    }

    fn kind_of(error: &RecoverError) -> ErrorKind {
        error.kind()
    }
}

impl Bucket {
    fn new(fake: Fake) -> Self {
        let mut fixture = Fixture::new();
        fixture.backup("one", &Spec::default().file("dir/a", &noise(1, 50_000)));
        fake.list_in_pages_of(7);
        let owner = place(fake.store(LOCK));
        fixture.keys("").iter().for_each(|key| owner.client.create(key, fixture.get(key)).unwrap());
        fake.pass(10);
        Self { fixture, fake, owner, local: tempfile::tempdir().unwrap() }
    }

    fn put(&self, name: &str, body: &'static str) {
        self.owner.client.put(&key(name), Bytes::from_static(body.as_bytes())).unwrap();
    }

    fn survey(&self, place: &LockStore) -> VersionSurvey {
        let history = VersionHistory::read(vec![place.clone()], None).unwrap();
        VersionSurvey::run(history, &RecoverOptions::default(), self, &context()).unwrap().0
    }

    fn plan(&self, place: &LockStore) -> RecoverPlan {
        RecoverPlan::build(self.survey(place), &RecoverOptions::default(), self.fake.time(), &context())
            .unwrap()
    }

    fn recover(&self, place: &LockStore) -> RecoverStats {
        let done = self.plan(place).apply(0, &context()).unwrap();
        assert!(done.failures.is_empty() && self.plan(place).is_empty(), "{done:?}");
        self.assert_is_whole(&self.owner.client);
        done
    }

    fn assert_is_whole(&self, client: &Client) {
        for key in self.fixture.keys("") {
            assert_eq!(client.get(&key).unwrap(), self.fixture.get(&key), "{key}");
        }
    }

    /// Deletes or overwrites every object, and does both to every third. Returns how many have only markers.
    fn attack(&self) -> u64 {
        let (thief, keys) = (place(self.fake.store_of_writer("")).client, self.fixture.keys(""));
        for (number, key) in keys.iter().enumerate() {
            if number % 3 > 0 {
                thief.put(key, Bytes::from_static(b"ransom note")).unwrap();
            }
            if number % 3 != 1 {
                thief.delete(key).unwrap();
            }
        }
        self.fake.pass(10);
        keys.len().div_ceil(3) as u64
    }

    fn plan_sweep(&self) -> SweepPlan {
        let survey = self.survey(&self.owner);
        let opened = (&survey, survey.opened.as_ref().unwrap());
        sweep::plan(opened, AGES, self.fake.time(), &context()).unwrap().remove(0)
    }

    /// The versions and markers that went, and the versions that are locked.
    fn sweep(&self, plan: &SweepPlan) -> (u64, u64, u64) {
        let clearance = compute::current(self.fixture.open().repository())
            .unwrap()
            .prune_permit(RevokedPolicy::Keep)
            .unwrap();
        let swept = plan.execute(&self.owner, &clearance, &context()).unwrap();
        assert!(swept.failures.is_empty(), "{swept:?}");
        (swept.versions, swept.markers, swept.locked)
    }
}

#[test]
fn what_a_thief_has_deleted_overwritten_and_planted_is_undone_and_what_was_added_stays() {
    let bucket = Bucket::new(Fake::locking());
    let (deleted, all) = (bucket.attack(), bucket.fixture.keys("").len() as u64);
    bucket.put("index/0123456789abcdef0123456789abcdef", "junk");
    bucket.put("packs/22/22222222222222222222222222222222", "of a backup that is running");
    let done = bucket.recover(&bucket.owner);
    assert_eq!((done.undeleted, done.rewritten, done.hidden), (deleted, all - deleted, 1));
    assert_eq!(bucket.owner.client.list("").unwrap().len() as u64, all + 1);
}

#[test]
fn contents_are_told_apart_where_every_upload_gets_another_etag() {
    let fake = Fake::locking();
    fake.bucket(|bucket| bucket.uses_kms = true);
    let bucket = Bucket::new(fake);
    let pack = bucket.fixture.packs_of(ChunkKind::Data).remove(0);
    let overwritten =
        || HiddenObjects::of(&bucket.owner, bucket.fake.time(), None).unwrap().overwritten.len();
    bucket.owner.client.put(&pack, noise(2, bucket.fixture.get(&pack).len()).into()).unwrap();
    assert_eq!(overwritten(), 1);
    assert_eq!((bucket.recover(&bucket.owner).rewritten, overwritten()), (1, 0));
}

#[test]
fn whoever_may_not_delete_markers_writes_again_what_they_hide() {
    let bucket = Bucket::new(Fake::locking());
    bucket.attack();
    let done = bucket.recover(&place(bucket.fake.store_of_writer(LOCK)));
    assert_eq!((done.undeleted, done.rewritten), (0, bucket.fixture.keys("").len() as u64));
}

#[test]
fn what_is_as_it_was_is_left_alone_whatever_happened_in_between() {
    let bucket = Bucket::new(Fake::locking());
    bucket.owner.client.delete(&key("config")).unwrap();
    bucket.owner.client.create(&key("config"), bucket.fixture.get(&key("config"))).unwrap();
    assert!(bucket.plan(&bucket.owner).is_empty());
}

#[test]
fn the_result_is_copied_without_what_is_foreign_and_a_copy_goes_on() {
    let bucket = Bucket::new(Fake::locking());
    ["photos/cat", "notes"].iter().for_each(|name| bucket.put(name, "somebody else's"));
    bucket.owner.client.delete(&key("notes")).unwrap();
    bucket.attack();
    let (plan, target) = (bucket.plan(&bucket.owner), Client::new(Arc::new(MemoryStore::new())).unwrap());
    assert!(
        plan.steps(0)
            .all(|(stack, change)| change != ObjectChange::Planted && stack.key().as_str() != "notes")
    );
    let (pack, all) =
        (bucket.fixture.packs_of(ChunkKind::Data).remove(0), bucket.fixture.keys("").len() as u64);
    target.create(&pack, Bytes::from_static(b"another")).unwrap();
    let copied = plan.copy(&target, &context()).unwrap();
    assert!(copied.objects == all - 1 && copied.failures[0].why.contains("already exists"), "{copied:?}");
    target.delete(&pack).unwrap();
    let copied = plan.copy(&target, &context()).unwrap();
    assert_eq!((copied.objects, copied.existing, target.list("").unwrap().len() as u64), (1, all - 1, all));
    bucket.assert_is_whole(&target);
}

#[test]
fn of_several_repositories_in_one_place_a_time_or_a_fingerprint_chooses() {
    let bucket = Bucket::new(Fake::locking());
    let (other, then) = (Fixture::new(), bucket.fake.time());
    bucket.fake.pass(10);
    other.keys("").iter().for_each(|key| bucket.owner.client.put(key, other.get(key)).unwrap());
    let survey = |request: RecoverOptions| {
        let history = VersionHistory::read(vec![bucket.owner.clone()], None).unwrap();
        VersionSurvey::run(history, &request, &bucket, &context()).map(|(survey, _)| survey.opened).map_err(
            |error| match error {
                SurveyError::Recover(error) => *error,
                SurveyError::Open(error) => error,
            },
        )
    };
    assert!(
        matches!(survey(RecoverOptions::default()), Err(RecoverError::MultipleRepositories { found, .. }) if found.len() == 2)
    );
    let pinned = Some(bucket.fixture.open().repository().config().fingerprint().to_string());
    for request in [
        RecoverOptions { as_of: Some(then), ..RecoverOptions::default() },
        RecoverOptions { pinned_fingerprint: pinned, ..RecoverOptions::default() },
    ] {
        assert_eq!(survey(request).unwrap().unwrap().id(), bucket.fixture.keyring.repository());
    }
}

#[test]
fn sizes_that_no_object_has_are_neither_read_nor_overflow() {
    let bucket = Bucket::new(Fake::locking());
    for name in ["probe/0", "probe/1", "probe/2"] {
        bucket.put(name, "body");
        bucket.fake.claim_size(&format!("pre/fix/{name}"), i64::MAX as u64);
        bucket.owner.client.delete(&key(name)).unwrap();
    }
    let history = VersionHistory::read(vec![bucket.owner.clone()], None).unwrap();
    let refused = history.read_version(&history.objects[&key("probe/0")][0], 1);
    assert!(matches!(refused, Err(StoreError::TooLarge { .. })), "{refused:?}");
    bucket.fake.pass(40 * DAY);
    let plan = bucket.plan_sweep();
    assert_eq!((plan.bytes, bucket.sweep(&plan)), (u64::MAX, (3, 3, 0)));
}

#[test]
fn a_sweep_takes_garbage_that_was_hidden_long_ago_and_is_free_and_nothing_comes_to_light() {
    let bucket = Bucket::new(Fake::locking());
    let (client, vault) = (&bucket.owner.client, bucket.owner.vault().unwrap());
    let [old, locked] = ["1", "2"].map(|digit| format!("packs/{0}{0}/{1}", digit, digit.repeat(32)));
    [&old, &locked, "sessions/old", "sessions/young"].iter().for_each(|name| bucket.put(name, "body"));
    let long = ObjectRetention { mode: LockMode::Governance, until: bucket.fake.time().plus(AGES.evidence) };
    client.block_on(vault.set_retention(&key(&locked), long)).unwrap();
    [&old, &locked, "sessions/old"].iter().for_each(|name| client.delete(&key(name)).unwrap());
    assert_eq!(bucket.sweep(&bucket.plan_sweep()), (0, 0, 0));
    bucket.fake.pass(31 * DAY);
    client.delete(&key("sessions/young")).unwrap();
    assert_eq!(bucket.sweep(&bucket.plan_sweep()), (2, 2, 1));
    bucket.fake.pass(31 * DAY);
    assert_eq!(bucket.sweep(&bucket.plan_sweep()), (1, 1, 1));
    assert_eq!(client.list("").unwrap().len(), bucket.fixture.keys("").len());
}

#[test]
fn a_sweep_keeps_what_is_needed_and_what_was_brought_back_since_its_plan() {
    let bucket = Bucket::new(Fake::locking());
    let (client, vault) = (&bucket.owner.client, bucket.owner.vault().unwrap());
    let [data, tree] = [ChunkKind::Data, ChunkKind::Meta].map(|kind| bucket.fixture.packs_of(kind).remove(0));
    let garbage = key("packs/11/11111111111111111111111111111111");
    [&garbage, &data].iter().for_each(|key| bucket.put(key.as_str(), "pay up"));
    [&garbage, &tree].iter().for_each(|key| client.delete(key).unwrap());
    bucket.fake.pass(40 * DAY);
    let plan = bucket.plan_sweep();
    assert_eq!(
        (plan.lost_objects().collect::<Vec<_>>(), plan.version_count, plan.kept_count),
        (vec![&tree, &data], 1, 2)
    );
    let marker = client.block_on(vault.versions(garbage.as_str())).unwrap().remove(0);
    client.block_on(vault.delete_version(&garbage, &marker.id)).unwrap();
    assert_eq!(bucket.sweep(&plan), (0, 0, 0));
    bucket.recover(&bucket.owner);
    bucket.fake.pass(31 * DAY);
    let plan = bucket.plan_sweep();
    assert_eq!((plan.lost_objects().count(), bucket.sweep(&plan)), (0, (2, 0, 0)));
    bucket.assert_is_whole(client);
}

#[test]
fn nothing_is_hidden_in_a_bucket_that_keeps_no_versions() {
    for (fake, keeps_versions) in [(Fake::locking(), true), (Fake::new(), false)] {
        assert_eq!(DeleteMarkerPermit::of(&place(fake.store("")).client).is_some(), keeps_versions);
    }
}
