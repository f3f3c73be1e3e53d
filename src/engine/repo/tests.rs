//! Tests that two writers never create equal objects, even with the same data, key and time: a store may
//! tell several creators of equal bodies that they have won (see the contract of `store::Store`), which
//! would be wrong where only one may win.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::json;

use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::prompts::{KeyPrompts, NoPrompts};
use crate::crypto::recipients::SlotRecipient;
use crate::crypto::x25519::Identity;
use crate::index::segment::SegmentRows;
use crate::repo::config::{ChunkerSpec, Config};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::{NewSlot, create_slot};
use crate::repo::objects::evidence::{self, EVIDENCE_PREFIX, EvidenceAudience, NewEvidence, RUNBOOKS_PREFIX};
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::session::{SessionError, WriteSession};
use crate::repo::{init, snapshot};
use crate::store::BlockingStore as _;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::memory::MemoryStore;

const TIME: Timestamp = Timestamp { seconds: 7, nanos: 0 };

/// Repeats the same work in an empty store; every stored object must differ.
fn assert_never_equal(what: &str, work: impl Fn(&Client)) {
    let mut seen: HashSet<Bytes> = HashSet::new();
    let mut stored = 0;
    for _ in 0..2 {
        let memory = MemoryStore::new();
        work(&Client::new(Arc::new(memory.clone())).unwrap());
        for meta in memory.blocking_list("").unwrap() {
            stored += 1;
            let body = memory.blocking_get(&meta.key, u64::MAX).unwrap();
            assert!(seen.insert(body), "{what}: {} is what another writes there too", meta.key);
        }
    }
    assert!(stored >= 2, "{what}: nothing was stored");
}

fn keys() -> (Config, Keyring) {
    let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters: Default::default() };
    Keyring::create(chunker, "owner", TIME)
}

fn record(session: &WriteSession) -> Snapshot {
    let text = json!({
        "schema": "lifeboat.snapshot/1", "id": session.id(), "host": "web1", "sequence": 1, "previous": null,
        "time": TIME, "finished": TIME, "sources": ["/etc"], "root": { "chunks": [] }, "segments": 0,
        "last_segment": null, "epoch": 0, "faults": 0, "statistics": {}, "tool": "test",
    });
    serde_json::from_value(text).unwrap()
}

#[test]
fn sessions_segments_and_commits_are_one_writers_own() {
    let (_, owner) = keys();
    assert_never_equal("sessions and segments", |client| {
        let session = WriteSession::begin(client, &owner, "web1", TIME).unwrap();
        session.publish(&owner, &mut SegmentRows::default()).unwrap();
    });
    // Even in one session: a commit repeated after a crash creates a different object.
    let client = Client::new(Arc::new(MemoryStore::new())).unwrap();
    let session = WriteSession::begin(&client, &owner, "web1", TIME).unwrap();
    let record = record(&session);
    assert_ne!(snapshot::encode(&owner, &record).unwrap(), snapshot::encode(&owner, &record).unwrap());
}

#[test]
fn a_snapshot_never_replaces_another_object() {
    let (_, owner) = keys();
    let client = Client::new(Arc::new(MemoryStore::new())).unwrap();
    let session = WriteSession::begin(&client, &owner, "web1", TIME).unwrap();
    let record = record(&session);
    let key = snapshot::object_key("web1", &session.id()).unwrap();
    client.create(&key, snapshot::encode(&owner, &record).unwrap().into()).unwrap();
    assert!(matches!(session.commit(&owner, &record), Err(SessionError::IdInUse)));
}

#[test]
fn slots_and_configs_are_one_writers_own() {
    let prompts: Arc<dyn KeyPrompts> = Arc::new(NoPrompts);
    let recipient = SlotRecipient::parse(&Identity::generate().to_recipient().to_string()).unwrap();
    let (_, owner) = keys();
    let new = NewSlot { role: Role::Writer, label: "web1", host: "web1", group: None, created: TIME };
    assert_never_equal("slots", |client| {
        create_slot(client, &owner, &recipient, &new, &prompts).unwrap();
    });
    assert_never_equal("a new repository", |client| {
        init::create(None, client, std::slice::from_ref(&recipient), "owner", TIME, &prompts).unwrap();
    });
}

#[test]
fn of_two_claims_that_say_the_same_at_the_same_moment_one_is_refused() {
    let (_, owner) = keys();
    for (prefix, audience) in
        [(EVIDENCE_PREFIX, EvidenceAudience::Everyone), (RUNBOOKS_PREFIX, EvidenceAudience::Maintainers)]
    {
        let key: ObjectKey = evidence::key(prefix, &["claims", "site", "00000001"]).unwrap();
        let new = NewEvidence { key: &key, audience, host: "web1", time: TIME };
        let claim = |client: &Client| evidence::put(client, &owner, &new, &json!({ "run": "r-1" }));
        assert_never_equal("claims", |client| {
            claim(client).unwrap();
        });
        let client = Client::new(Arc::new(MemoryStore::new())).unwrap();
        claim(&client).unwrap();
        assert_eq!(claim(&client).unwrap_err().kind(), ErrorKind::Busy);
    }
}

#[test]
fn keys_beside_packs_are_not_taken_for_an_interrupted_init() {
    let client = Client::new(Arc::new(MemoryStore::new())).unwrap();
    for name in ["keys/old.age", "packs/00/old"] {
        client.create(&ObjectKey::new(name).unwrap(), Bytes::from("old")).unwrap();
    }
    let prompts: Arc<dyn KeyPrompts> = Arc::new(NoPrompts);
    let refused = init::create(None, &client, &[], "owner", TIME, &prompts).err().unwrap();
    assert!(refused.to_string().contains("packs/"), "{refused}");
}
