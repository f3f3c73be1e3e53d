//! Which of several buckets gets the reads, under each read policy.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use bytes::Bytes;

use super::fake::{Fake, Fault};
use super::{key, patient};
use crate::store::Store;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::replicas::spec::{ReadPolicy, ReplicaSetOptions, ReplicaSpec, ReplicaTimeouts};
use crate::store::replicas::{OpenedReplica, ReplicatedStore};

/// Buckets with these weights that all have the same objects.
struct Buckets {
    fakes: Vec<Fake>,
    client: Client,
    keys: Vec<ObjectKey>,
}

impl Buckets {
    fn new(read_policy: ReadPolicy, weights: &[u32]) -> Self {
        let fakes: Vec<Fake> = weights.iter().map(|_| Fake::new()).collect();
        let open = |(at, fake): (usize, &Fake)| {
            let spec =
                ReplicaSpec { weight: weights[at], ..ReplicaSpec::new(format!("r{at}"), format!("/{at}")) };
            OpenedReplica { spec, store: Ok(Arc::new(patient(fake)) as Arc<dyn Store>) }
        };
        // No read is late enough to be sent to a second bucket.
        let timing = ReplicaTimeouts { read_timeout: Duration::from_secs(600), ..ReplicaTimeouts::default() };
        let options = ReplicaSetOptions {
            read_policy,
            write_quorum: Some(weights.len()),
            timeouts: timing,
            awaits_all: false,
        };
        let set = ReplicatedStore::new(fakes.iter().enumerate().map(open).collect(), options, None).unwrap();
        let client = Client::new(Arc::new(set)).unwrap();
        let keys: Vec<ObjectKey> = (0..12).map(|n| key(&format!("packs/ff/{n}"))).collect();
        keys.iter().for_each(|key| client.create(key, Bytes::from("contents")).unwrap());
        Self { fakes, client, keys }
    }

    /// Reads every object twice: too few reads for any to be sent to a second bucket.
    fn read_all(&self) {
        for key in self.keys.iter().flat_map(|key| [key, key]) {
            assert_eq!(self.client.get(key).unwrap(), "contents");
        }
    }

    /// For each bucket, how many reads it got of objects whose name ends so.
    fn reads(&self, end: &str) -> Vec<usize> {
        let is_read =
            |line: &&String| line.starts_with("GET ") && line.contains("packs/") && line.ends_with(end);
        self.fakes.iter().map(|fake| fake.log().iter().filter(is_read).count()).collect()
    }
}

#[test]
fn round_robin_gives_each_bucket_its_share() {
    let buckets = Buckets::new(ReadPolicy::RoundRobin, &[1, 3, 0, 2]);
    buckets.read_all();
    assert_eq!(buckets.reads(""), [4, 12, 0, 8]);
}

#[test]
fn hash_reads_an_object_from_one_bucket_always() {
    let buckets = Buckets::new(ReadPolicy::Hash, &[1, 1, 1]);
    buckets.read_all();
    for key in &buckets.keys {
        let mut reads = buckets.reads(key.as_str());
        reads.sort_unstable();
        assert_eq!(reads, [0, 0, 2], "{key}");
    }
    assert!(buckets.reads("").iter().all(|reads| *reads > 0));
}

#[test]
fn least_connections_leaves_a_busy_bucket_alone() {
    let buckets = Buckets::new(ReadPolicy::LeastConnections, &[1, 1, 1]);
    buckets.fakes[0].fail([Fault::Silence]);
    let (client, key) = (buckets.client.clone(), buckets.keys[0].clone());
    // This read hangs at the first bucket, and is not waited for.
    thread::spawn(move || client.get(&key));
    while buckets.reads("") == [0, 0, 0] {
        thread::sleep(Duration::from_millis(5));
    }
    buckets.keys[..6].iter().for_each(|key| drop(buckets.client.get(key).unwrap()));
    assert_eq!(buckets.reads(""), [1, 3, 3]);
}
