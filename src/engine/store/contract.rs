//! The contract of [`crate::store::Store`] as a test for every backend and wrapper; it panics on a breach.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier};
use std::thread;

use bytes::Bytes;

use crate::store::Store;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

const RACER_COUNT: usize = 8;
const ROUNDS: usize = 12;

/// Checks every observable clause of the contract. `new_store` returns a new, empty store each time.
pub fn check_contract(new_store: impl Fn() -> Arc<dyn Store>) {
    let new_client = || Client::new(new_store()).expect("creating a client for a new store");
    for check in [
        created_objects_are_readable,
        creating_never_replaces,
        missing_objects_are_not_found,
        ranges_are_exact,
        size_limits_are_enforced,
        putting_replaces,
        listings_are_complete_and_sorted,
        delete_is_idempotent,
        background_creates_arrive,
        one_racing_create_wins,
        readers_see_whole_objects,
        listings_include_stable_objects,
    ] {
        check(&new_client());
    }
}

pub(crate) fn key(name: &str) -> ObjectKey {
    ObjectKey::new(name).expect("a valid test key")
}

pub(crate) fn body(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

fn read(client: &Client, key: &ObjectKey) -> Bytes {
    client.get(key).unwrap_or_else(|error| panic!("{key} must be readable: {error}"))
}

fn created_objects_are_readable(client: &Client) {
    let large = Bytes::from((0..3_000_000u32).map(|n| (n % 251) as u8).collect::<Vec<_>>());
    for (name, body) in [("config", body("c")), ("packs/00/empty", Bytes::new()), ("packs/00/large", large)] {
        let key = key(name);
        client.create(&key, body.clone()).expect("creating a new object");
        assert!(read(client, &key) == body, "{name} must read as it was written");
        let meta = client.stat(&key).expect("an object just created has metadata");
        assert_eq!((meta.key, meta.size), (key, body.len() as u64), "metadata of {name}");
    }
}

fn creating_never_replaces(client: &Client) {
    let key = key("packs/ab/x");
    client.create(&key, body("first")).expect("creating a new object");
    let second_create = client.create(&key, body("second"));
    assert!(
        matches!(second_create, Err(StoreError::AlreadyExists { .. })),
        "a second create must return AlreadyExists: {second_create:?}"
    );
    let is_exclusive = client.has_exclusive_create(&key, &body("first"));
    let has_winner = is_exclusive.expect("trying a second create");
    assert!(
        has_winner || client.store().lacks_exclusive_create(),
        "racing creates must have one winner, or the store must report that it cannot guarantee one"
    );
    assert_eq!(read(client, &key), body("first"), "a refused write must change nothing");
}

fn missing_objects_are_not_found(client: &Client) {
    client.create(&key("packs/00/there"), body("x")).expect("creating a new object");
    // Avoid prefixes of existing keys: some servers (SeaweedFS 4.18) serve them as empty objects.
    for missing in ["config", "packs/00/missing", "packs/01/there"] {
        let missing = key(missing);
        for (what, error) in [
            ("get", client.get(&missing).err()),
            ("get_bounded", client.get_bounded(&missing, 10).err()),
            ("get_range", client.get_range(&missing, 0..1).err()),
            ("empty get_range", client.get_range(&missing, 0..0).err()),
            ("stat", client.stat(&missing).err()),
        ] {
            assert!(matches!(error, Some(StoreError::NotFound { .. })), "{what} of {missing}: {error:?}");
        }
    }
    assert!(client.list("index/").expect("an empty listing").is_empty(), "nothing is under index/");
}

fn ranges_are_exact(client: &Client) {
    let key = key("packs/00/r");
    client.create(&key, body("0123456789")).expect("creating a new object");
    for (range, expected) in [(0..10, "0123456789"), (3..7, "3456"), (9..10, "9"), (0..0, ""), (10..10, "")] {
        let got = client.get_range(&key, range.clone()).unwrap_or_else(|error| panic!("{range:?}: {error}"));
        assert_eq!(got, body(expected), "{range:?}");
    }
    for range in [0..11, 9..11, 10..11, 11..11, 11..12, 0..u64::MAX, u64::MAX - 1..u64::MAX] {
        let got = client.get_range(&key, range.clone());
        assert!(matches!(got, Err(StoreError::ShortRead { .. })), "{range:?}: {got:?}");
    }
}

fn size_limits_are_enforced(client: &Client) {
    let key = key("config");
    client.create(&key, body("0123456789")).expect("creating a new object");
    assert_eq!(
        client.get_bounded(&key, 10).expect("an object exactly at the size limit"),
        body("0123456789")
    );
    let got = client.get_bounded(&key, 9);
    assert!(matches!(got, Err(StoreError::TooLarge { size: 10, max: 9, .. })), "{got:?}");
}

fn putting_replaces(client: &Client) {
    let key = key("config");
    for text in ["first", "second, and longer", ""] {
        client.put(&key, body(text)).expect("overwriting any existing object");
        assert_eq!(read(client, &key), body(text), "the newest body is read");
        assert_eq!(client.stat(&key).expect("the written object exists").size, text.len() as u64);
    }
    assert_eq!(client.list("").expect("a listing").len(), 1, "exactly one object exists");
}

fn listings_are_complete_and_sorted(client: &Client) {
    // '-' and '.' sort before '/', digits and letters after it: folders and names must still sort together.
    let mut names =
        vec!["config", "a-b", "a/b", "a.b", "a/b0/c", "a0", "packs-x", "packs/ff/1", "packs/00/2"];
    for name in &names {
        client.create(&key(name), body(name)).expect("creating a new object");
    }
    names.sort_unstable();
    let listed = |prefix: &str| -> Vec<(String, u64)> {
        let list = client.list(prefix).expect("a listing");
        list.into_iter().map(|meta| (meta.key.to_string(), meta.size)).collect()
    };
    let expected = |prefix: &str| -> Vec<(String, u64)> {
        let under = names.iter().filter(|name| name.starts_with(prefix));
        under.map(|name| ((*name).to_owned(), name.len() as u64)).collect()
    };
    for prefix in ["", "packs/", "packs/00/", "a/", "none/", "config/"] {
        assert_eq!(listed(prefix), expected(prefix), "listing of {prefix:?}");
    }
    for (prefix, expected) in [("packs/", &["00", "ff"][..]), ("a/", &["b0"]), ("none/", &[])] {
        if let Some(folders) = client.list_folders(prefix) {
            assert_eq!(
                Vec::from_iter(folders.expect("a listing of folders")),
                expected,
                "folders of {prefix:?}"
            );
        }
    }
    for invalid_prefix in ["packs", "/", "../", "packs//", "packs/../"] {
        let list = client.list(invalid_prefix);
        assert!(
            matches!(list, Err(StoreError::InvalidKey { .. })),
            "{invalid_prefix:?} is not a valid prefix: {list:?}"
        );
    }
}

fn delete_is_idempotent(client: &Client) {
    let key = key("packs/00/d");
    client.delete(&key).expect("deleting an object that never existed");
    client.create(&key, body("1")).expect("creating a new object");
    client.delete(&key).expect("deleting");
    client.delete(&key).expect("deleting an already deleted object");
    assert!(client.get(&key).is_err_and(|error| error.is_not_found()), "a deleted object is not found");
    assert!(client.list("").expect("a listing").is_empty(), "a deleted object is not listed");
    client.create(&key, body("2")).expect("a deleted key is free again");
    assert_eq!(read(client, &key), body("2"));
    let [other, kept, missing] = ["index/d", "packs/00/e", "packs/01/d"].map(self::key);
    for key in [&other, &kept] {
        client.create(key, body("3")).expect("creating a new object");
    }
    client.delete_all(&[key, missing, other]).expect("deleting several");
    let remaining: Vec<ObjectKey> =
        client.list("").expect("a listing").into_iter().map(|meta| meta.key).collect();
    assert_eq!(remaining, [kept], "a batch deletes exactly its keys");
}

fn background_creates_arrive(client: &Client) {
    let begin = |n: usize| client.create_in_background(key(&format!("packs/bg/{n}")), body(&n.to_string()));
    let pending: Vec<_> = (0..RACER_COUNT).map(begin).collect();
    for create in pending {
        create.wait().expect("a create in the background");
    }
    assert_eq!(client.list("packs/bg/").expect("a listing").len(), RACER_COUNT);
    let second_create = begin(0).wait();
    assert!(matches!(second_create, Err(StoreError::AlreadyExists { .. })), "{second_create:?}");
}

/// Runs `racer` on many threads at once, and returns their results.
fn race<T: Send>(racer: impl Fn(usize) -> T + Sync) -> Vec<T> {
    let barrier = Barrier::new(RACER_COUNT);
    thread::scope(|scope| {
        let start = |n| {
            let (barrier, racer) = (&barrier, &racer);
            scope.spawn(move || {
                barrier.wait();
                racer(n)
            })
        };
        let threads: Vec<_> = (0..RACER_COUNT).map(start).collect();
        threads.into_iter().map(|one| one.join().expect("a racing thread")).collect()
    })
}

fn one_racing_create_wins(client: &Client) {
    for round in 0..ROUNDS {
        // A contested name in a new folder, so that creating the folder is part of the race.
        let key = key(&format!("runbooks/{round}/claim"));
        let results = race(|n| client.create(&key, body(&format!("{n}-{}", "x".repeat(10_000)))));
        let winners: Vec<usize> = (0..RACER_COUNT).filter(|n| results[*n].is_ok()).collect();
        assert_eq!(winners.len(), 1, "exactly one wins, in round {round}: {results:?}");
        for lost in results.iter().filter(|result| result.is_err()) {
            assert!(
                matches!(lost, Err(StoreError::AlreadyExists { .. })),
                "a loser gets AlreadyExists: {lost:?}"
            );
        }
        let got = read(client, &key);
        assert!(got.starts_with(winners[0].to_string().as_bytes()), "the winner's body stays");
    }
}

fn readers_see_whole_objects(client: &Client) {
    const LENGTH: usize = 300_000;
    let keys: Vec<ObjectKey> = (0..ROUNDS).map(|n| key(&format!("packs/w/{n}"))).collect();
    race(|n| {
        for (round, key) in keys.iter().enumerate() {
            if n == 0 {
                client.create(key, Bytes::from(vec![round as u8; LENGTH])).expect("creating a new object");
                continue;
            }
            loop {
                match client.get(key) {
                    Err(error) if error.is_not_found() => thread::yield_now(),
                    Err(error) => panic!("reading while it is created: {error}"),
                    Ok(got) => {
                        let is_complete = got.len() == LENGTH && got.iter().all(|byte| *byte == round as u8);
                        assert!(is_complete, "{key} was visible before it was complete");
                        assert_eq!(
                            client.stat(key).expect("the object just read exists").size,
                            LENGTH as u64
                        );
                        break;
                    }
                }
            }
        }
    });
}

fn listings_include_stable_objects(client: &Client) {
    let stable_keys: BTreeSet<ObjectKey> =
        (0..40).map(|n| key(&format!("packs/{}/stays-{n}", n % 4))).collect();
    for key in &stable_keys {
        client.create(key, body("x")).expect("creating a new object");
    }
    let is_done = AtomicBool::new(false);
    race(|n| {
        if n == 0 {
            for _ in 0..ROUNDS {
                let list = client.list("packs/").expect("listing during concurrent creates and deletes");
                let keys: Vec<ObjectKey> = list.into_iter().map(|meta| meta.key).collect();
                assert!(keys.is_sorted_by(|a, b| a < b), "a listing is sorted and contains each key once");
                let listed_count = keys.iter().filter(|key| stable_keys.contains(key)).count();
                assert_eq!(
                    listed_count,
                    stable_keys.len(),
                    "a listing contains every object that existed throughout"
                );
            }
            is_done.store(true, Ordering::Release);
        }
        for round in 0.. {
            if is_done.load(Ordering::Acquire) {
                break;
            }
            let key = key(&format!("packs/{}/goes-{n}", round % 5));
            client.create(&key, body("y")).expect("creating a new object");
            client.delete(&key).expect("deleting");
        }
    });
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use std::sync::Arc;

    use bytes::Bytes;

    use super::check_contract;
    use crate::store::error::StoreError;
    use crate::store::key::ObjectKey;
    use crate::store::memory::MemoryStore;
    use crate::store::{BlockingStore, ObjectMeta};

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Breach {
        CreateLooksFirstThenWrites,
        CreateReplaces,
        PutKeepsWhatStands,
        DeleteOfNothingFails,
        RangesStopAtTheEnd,
        BoundsAreIgnored,
        ListingLosesOne,
        ListingTakesAnyPrefix,
        BodiesLoseTheirEnd,
    }

    /// A store in memory that breaks one clause.
    #[derive(Clone, Debug)]
    struct Broken(MemoryStore, Breach);

    impl BlockingStore for Broken {
        fn blocking_location(&self) -> String {
            self.0.blocking_location()
        }

        fn blocking_create(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
            match self.1 {
                Breach::CreateLooksFirstThenWrites => {
                    if self.0.blocking_stat(key).is_ok() {
                        return self.0.blocking_create(key, body);
                    }
                    std::thread::yield_now();
                    self.0.overwrite(key, body.clone());
                    Ok(())
                }
                Breach::CreateReplaces => {
                    self.0.overwrite(key, body.clone());
                    Ok(())
                }
                Breach::BodiesLoseTheirEnd => {
                    self.0.blocking_create(key, &body.slice(..body.len().min(1 << 20)))
                }
                _ => self.0.blocking_create(key, body),
            }
        }

        fn blocking_put(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
            match self.0.blocking_create(key, body) {
                Err(StoreError::AlreadyExists { .. }) if self.1 == Breach::PutKeepsWhatStands => Ok(()),
                _ => self.0.blocking_put(key, body),
            }
        }

        fn blocking_get(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
            self.0.blocking_get(key, if self.1 == Breach::BoundsAreIgnored { u64::MAX } else { max_bytes })
        }

        fn blocking_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
            if self.1 != Breach::RangesStopAtTheEnd {
                return self.0.blocking_get_range(key, range);
            }
            let size = self.0.blocking_stat(key)?.size;
            self.0.blocking_get_range(key, range.start.min(size)..range.end.min(size))
        }

        fn blocking_stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
            self.0.blocking_stat(key)
        }

        fn blocking_list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
            if self.1 == Breach::ListingTakesAnyPrefix {
                return self.0.blocking_list("");
            }
            let mut list = self.0.blocking_list(prefix)?;
            if self.1 == Breach::ListingLosesOne {
                list.pop();
            }
            Ok(list)
        }

        fn blocking_delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
            if self.1 == Breach::DeleteOfNothingFails {
                self.0.blocking_stat(key)?;
            }
            self.0.blocking_delete(key)
        }
    }

    #[test]
    fn every_breach_is_found_out() {
        for breach in [
            Breach::CreateLooksFirstThenWrites,
            Breach::CreateReplaces,
            Breach::PutKeepsWhatStands,
            Breach::DeleteOfNothingFails,
            Breach::RangesStopAtTheEnd,
            Breach::BoundsAreIgnored,
            Breach::ListingLosesOne,
            Breach::ListingTakesAnyPrefix,
            Breach::BodiesLoseTheirEnd,
        ] {
            // A race needs its chance on a busy machine: it may be lost once, not twenty times.
            let found = (0..20).any(|_| {
                let check = || check_contract(|| Arc::new(Broken(MemoryStore::new(), breach)));
                catch_unwind(AssertUnwindSafe(check)).is_err()
            });
            assert!(found, "{breach:?} went unnoticed");
        }
    }
}
