//! Evidence: signed records of runs and drills, kept in the repository so that they outlive the site.
//!
//! A record is created once and never replaced, so creation also settles a race between two hosts for a name
//! (see `Key::is_contested`). The host's signature covers the record's key, host and time, so a record cannot
//! be forged or renamed. Records are encrypted like everything else: for [`EvidenceAudience::Everyone`] if any host
//! may have to respond, or for [`EvidenceAudience::Maintainers`], which excludes backup hosts, if they contain names and
//! locations.
//!
//! Published runbooks are such records too, below [`RUNBOOKS_PREFIX`]. They make hosts run commands, so
//! readers use [`get_trusted`] to insist on a restorer's signature.
//!
//! This module does not interpret the bodies of records.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::error::CryptoError;
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::keyring::{KeyError, Keyring};
use crate::repo::objects::record::{self, RecordError};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::refetch::{VerifiedReadError, get_verified};

/// Records of runs and drills: `evidence/<kind>/<subject>/<name>`.
pub const EVIDENCE_PREFIX: &str = ObjectKind::Evidence.prefix();
/// Published runbooks: `runbooks/<name>/<version>`.
pub const RUNBOOKS_PREFIX: &str = ObjectKind::Runbook.prefix();
const SCHEMA: &str = "lifeboat.evidence/1";
const SIGN_CONTEXT: &str = "evidence";
/// Maximum invalid objects reported individually.
const REPORTED_MAX: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvidenceAudience {
    /// Every role: encrypted for the index recipient. For claims, approvals and acknowledgements.
    Everyone,
    /// Maintainers and restorers: encrypted for the meta recipient. For journals, reports and runbooks.
    Maintainers,
}

/// The signed part of a record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EvidenceRecord<T> {
    pub schema: String,
    /// The record's own object key.
    pub key: String,
    /// The host that wrote this record.
    pub host: String,
    pub time: Timestamp,
    pub body: T,
}

/// A record with a valid signature, and its signer.
#[derive(Clone, Debug)]
pub struct VerifiedEvidence<T> {
    pub record: EvidenceRecord<T>,
    /// The signer's certificate, with the label and role of the slot.
    pub signer: Certificate,
}

#[derive(Debug, thiserror::Error)]
pub enum EvidenceError {
    #[error("the evidence {key} cannot be {action}")]
    Store {
        /// The object, or the prefix that was searched.
        key: String,
        action: &'static str,
        source: Box<StoreError>,
    },
    #[error("{key} already exists, written by somebody else")]
    AlreadyExists { key: String },
    #[error("there is no {key} in the repository")]
    NotFound { key: String },
    /// The key slot lacks the required role, or is for another host.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The record is corrupt, altered or forged.
    #[error("{key} is not valid evidence: {what}")]
    Damaged { key: String, what: String },
    /// The signer's role does not allow this record.
    #[error(
        "{key} was signed by {label}, a {actual} key slot, and is ignored: only a {required} may sign it"
    )]
    Signer { key: String, label: String, actual: Role, required: Role },
    #[error("{key} cannot be written: {reason}")]
    Encode { key: String, reason: String },
}

impl EvidenceError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            EvidenceError::Store { source, .. } => source.kind(),
            EvidenceError::Key(error) => error.kind(),
            EvidenceError::Damaged { .. } => ErrorKind::Damage,
            EvidenceError::Signer { .. } => ErrorKind::Key,
            EvidenceError::AlreadyExists { .. } => ErrorKind::Busy,
            EvidenceError::NotFound { .. } => ErrorKind::Usage,
            EvidenceError::Encode { .. } => ErrorKind::Failed,
        }
    }

    /// True if the object itself is invalid. Callers report and skip it, so it cannot hide valid records.
    pub fn is_invalid_object(&self) -> bool {
        matches!(self, EvidenceError::Damaged { .. } | EvidenceError::Signer { .. })
    }

    fn store(key: &str, action: &'static str, source: StoreError) -> Self {
        Self::Store { key: key.to_owned(), action, source: Box::new(source) }
    }
}

/// The key, audience and author of a new record.
#[derive(Clone, Copy, Debug)]
pub struct NewEvidence<'a> {
    pub key: &'a ObjectKey,
    pub audience: EvidenceAudience,
    /// The writing host; the key slot must be allowed to sign as this host.
    pub host: &'a str,
    pub time: Timestamp,
}

/// Joins `segments` into a key below `prefix`, which is `EVIDENCE_PREFIX` or `RUNBOOKS_PREFIX`.
pub fn key(prefix: &str, segments: &[&str]) -> Result<ObjectKey, EvidenceError> {
    let text = format!("{prefix}{}", segments.join("/"));
    ObjectKey::new(text.clone()).map_err(|source| EvidenceError::store(&text, "named", source))
}

/// Creates a record if its key is free.
pub fn put<T: Serialize>(
    client: &Client,
    keyring: &Keyring,
    evidence: &NewEvidence<'_>,
    body: &T,
) -> Result<(), EvidenceError> {
    keyring.require_host(evidence.host)?;
    let name = evidence.key.as_str();
    let object = Bytes::from(encode(keyring, evidence, body)?);
    match client.create(evidence.key, object.clone()) {
        Ok(()) => Ok(()),
        Err(StoreError::AlreadyExists { .. }) => {
            // The existing object may be our own write, if the store's response was lost.
            let is_ours = match client.get_bounded(evidence.key, limits::RECORD_MAX_BYTES) {
                Ok(found) => found == object,
                Err(StoreError::TooLarge { .. }) => false,
                Err(source) => return Err(EvidenceError::store(name, "read", source)),
            };
            if is_ours { Ok(()) } else { Err(EvidenceError::AlreadyExists { key: name.to_owned() }) }
        }
        Err(source) => Err(EvidenceError::store(name, "written", source)),
    }
}

/// The object: a signed record, compressed, padded and encrypted.
fn encode<T: Serialize>(
    keyring: &Keyring,
    evidence: &NewEvidence<'_>,
    body: &T,
) -> Result<Vec<u8>, EvidenceError> {
    let name = evidence.key.as_str();
    let record = EvidenceRecord {
        schema: SCHEMA.into(),
        key: name.into(),
        host: evidence.host.into(),
        time: evidence.time,
        body,
    };
    let recipient = match evidence.audience {
        EvidenceAudience::Everyone => keyring.index_recipient(),
        EvidenceAudience::Maintainers => keyring.meta_recipient(),
    };
    let sealed = record::seal(keyring, SIGN_CONTEXT, &record, recipient, limits::RECORD_MAX_BYTES / 2);
    sealed.map_err(|error| EvidenceError::Encode { key: name.to_owned(), reason: error.to_string() })
}

/// The keys below `prefix`, such as `evidence/runs/`, in order.
pub fn list(client: &Client, prefix: &str) -> Result<Vec<ObjectKey>, EvidenceError> {
    let listed = client.list(prefix).map_err(|source| EvidenceError::store(prefix, "listed", source))?;
    let mut keys: Vec<ObjectKey> = listed.into_iter().map(|meta| meta.key).collect();
    keys.sort();
    Ok(keys)
}

/// The names directly below `prefix`, in order, such as the runs below `evidence/runs/`.
pub fn names(client: &Client, prefix: &str) -> Result<Vec<String>, EvidenceError> {
    let keys = list(client, prefix)?;
    let name = |key: &ObjectKey| Some(key.as_str().strip_prefix(prefix)?.split('/').next()?.to_owned());
    let mut names: Vec<String> = keys.iter().filter_map(name).collect();
    names.dedup();
    Ok(names)
}

/// Reads a record that must be signed by a key slot with at least the role `required`.
pub fn get_trusted<T: DeserializeOwned>(
    client: &Client,
    keyring: &Keyring,
    key: &ObjectKey,
    required: Role,
) -> Result<VerifiedEvidence<T>, EvidenceError> {
    let verified = get(client, keyring, key)?;
    require_signer(&verified, required)?;
    Ok(verified)
}

/// Reads and verifies a record; if it is damaged, tries another replica.
pub fn get<T: DeserializeOwned>(
    client: &Client,
    keyring: &Keyring,
    key: &ObjectKey,
) -> Result<VerifiedEvidence<T>, EvidenceError> {
    // An insufficient role is not damage, so it must not trigger a refetch.
    let decode = |object: &Bytes| match decode(keyring, key, object) {
        Err(error @ EvidenceError::Damaged { .. }) => Err(error),
        decoded => Ok(decoded),
    };
    match get_verified(client, key, limits::RECORD_MAX_BYTES, decode) {
        Ok(decoded) => decoded,
        Err(VerifiedReadError::Damaged(error)) => Err(error),
        Err(VerifiedReadError::Store(StoreError::NotFound { .. })) => {
            Err(EvidenceError::NotFound { key: key.to_string() })
        }
        // No valid record is that large, so report an invalid object rather than a store failure.
        Err(VerifiedReadError::Store(error @ StoreError::TooLarge { .. })) => {
            Err(EvidenceError::Damaged { key: key.to_string(), what: error.to_string() })
        }
        Err(VerifiedReadError::Store(error)) => Err(EvidenceError::store(key.as_str(), "read", error)),
    }
}

/// Checks that `object` is a record that an enrolled host wrote under `key`.
pub(crate) fn verify(keyring: &Keyring, key: &ObjectKey, object: &[u8]) -> Result<(), EvidenceError> {
    decode::<serde_json::Value>(keyring, key, object).map(drop)
}

/// Reduces the messages about invalid objects to a few plus a count: anyone could store thousands.
pub fn summarise_ignored(mut ignored: Vec<String>, location: &str) -> Vec<String> {
    if let Some(more) = ignored.len().checked_sub(REPORTED_MAX).filter(|more| *more > 1) {
        ignored.truncate(REPORTED_MAX);
        ignored.push(format!("{more} more objects below {location} are not valid either"));
    }
    ignored
}

/// Rejects a record whose signer's role is below `required`.
pub(crate) fn require_signer<T>(verified: &VerifiedEvidence<T>, required: Role) -> Result<(), EvidenceError> {
    let (key, label, actual) =
        (verified.record.key.clone(), verified.signer.label.clone(), verified.signer.role);
    if actual >= required { Ok(()) } else { Err(EvidenceError::Signer { key, label, actual, required }) }
}

fn decode<T: DeserializeOwned>(
    keyring: &Keyring,
    key: &ObjectKey,
    object: &[u8],
) -> Result<VerifiedEvidence<T>, EvidenceError> {
    let damaged = |reason: String| EvidenceError::Damaged { key: key.to_string(), what: reason };
    let open =
        |identities| record::unseal(keyring, SIGN_CONTEXT, object, identities, limits::RECORD_MAX_BYTES);
    let opened = match open(keyring.index_identities()) {
        Err(RecordError::Crypto(CryptoError::NoMatchingKey)) => {
            open(keyring.meta_identities("reading run records and runbooks")?)
        }
        opened => opened,
    };
    let (record, signer): (EvidenceRecord<T>, _) = opened.map_err(|error| damaged(chain(&error)))?;
    if record.schema != SCHEMA {
        return Err(damaged(format!("its schema is {:?}", record.schema)));
    }
    // A case-insensitive share lists a folder with the case in which it was created.
    if !record.key.eq_ignore_ascii_case(key.as_str()) {
        return Err(damaged(format!("it was written as {:?} and has another name now", record.key)));
    }
    if !signer.allows_host(&record.host) {
        return Err(damaged(format!(
            "it claims to be from host {:?}, but that host did not sign it",
            record.host
        )));
    }
    Ok(VerifiedEvidence { record, signer })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use serde_json::{Value, json};

    use super::{
        EVIDENCE_PREFIX, EvidenceAudience, EvidenceError, NewEvidence, RUNBOOKS_PREFIX, get, key, list, put,
        require_signer, summarise_ignored,
    };
    use crate::base::error_kind::ErrorKind;
    use crate::base::limits::RECORD_MAX_BYTES;
    use crate::base::role::Role;
    use crate::base::time::Timestamp;
    use crate::repo::config::{ChunkerSpec, Config};
    use crate::repo::keys::keyring::Keyring;
    use crate::repo::keys::slots::NewSlot;
    use crate::store::client::Client;
    use crate::store::key::ObjectKey;
    use crate::store::memory::MemoryStore;

    const TIME: Timestamp = Timestamp { seconds: 7, nanos: 0 };

    struct Fixture {
        memory: MemoryStore,
        client: Client,
        config: Config,
        owner: Keyring,
    }

    fn fixture() -> Fixture {
        let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters: Default::default() };
        let (config, owner) = Keyring::create(chunker, "owner", Timestamp::default());
        let memory = MemoryStore::new();
        let client = Client::new(Arc::new(memory.clone())).unwrap();
        Fixture { memory, client, config, owner }
    }

    impl Fixture {
        fn slot(&self, role: Role, host: &str) -> Keyring {
            let new = NewSlot { role, label: host, host, group: None, created: Timestamp::default() };
            let contents = self.owner.contents_for(&new).unwrap();
            Keyring::from_contents(contents, &self.config, host).unwrap()
        }

        fn put(
            &self,
            keyring: &Keyring,
            key: &ObjectKey,
            audience: EvidenceAudience,
        ) -> Result<(), EvidenceError> {
            let host = if keyring.host() == "*" { "any" } else { keyring.host() };
            put(&self.client, keyring, &NewEvidence { key, audience, host, time: TIME }, &json!({"a": 1}))
                .map(drop)
        }
    }

    fn run_key(name: &str) -> ObjectKey {
        key(EVIDENCE_PREFIX, &["runs", "r1", name]).unwrap()
    }

    #[test]
    fn a_record_comes_back_with_who_signed_it_and_is_listed() {
        let fixture = fixture();
        let writer = fixture.slot(Role::Writer, "web1");
        fixture.put(&writer, &run_key("claim-1"), EvidenceAudience::Everyone).unwrap();
        fixture.put(&fixture.owner, &run_key("journal-1"), EvidenceAudience::Maintainers).unwrap();
        let read = get::<Value>(&fixture.client, &fixture.owner, &run_key("claim-1")).unwrap();
        assert_eq!((read.record.body["a"].as_i64(), read.record.host.as_str()), (Some(1), "web1"));
        assert_eq!((read.signer.role, read.signer.label.as_str()), (Role::Writer, "web1"));
        let listed = list(&fixture.client, "evidence/runs/r1/").unwrap();
        assert_eq!(listed, [run_key("claim-1"), run_key("journal-1")]);
    }

    #[test]
    fn a_backup_host_reads_what_is_for_everyone_and_nothing_else() {
        let fixture = fixture();
        let writer = fixture.slot(Role::Writer, "web1");
        fixture.put(&fixture.owner, &run_key("a"), EvidenceAudience::Everyone).unwrap();
        fixture.put(&writer, &run_key("k"), EvidenceAudience::Maintainers).unwrap();
        get::<Value>(&fixture.client, &writer, &run_key("a")).unwrap();
        let error = get::<Value>(&fixture.client, &writer, &run_key("k")).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Key);
        assert!(error.to_string().contains("needs a maintainer slot"), "{error}");
        get::<Value>(&fixture.client, &fixture.slot(Role::Maintainer, "m"), &run_key("k")).unwrap();
    }

    #[test]
    fn a_name_is_had_once() {
        let fixture = fixture();
        fixture.put(&fixture.owner, &run_key("claim"), EvidenceAudience::Everyone).unwrap();
        let error = fixture.put(&fixture.owner, &run_key("claim"), EvidenceAudience::Everyone).unwrap_err();
        assert!(
            matches!(error, EvidenceError::AlreadyExists { .. }) && error.kind() == ErrorKind::Busy,
            "{error}"
        );
    }

    #[test]
    fn nobody_writes_in_anothers_name_and_missing_records_are_said_to_be() {
        let fixture = fixture();
        let writer = fixture.slot(Role::Writer, "web1");
        let key = run_key("x");
        let new = NewEvidence { key: &key, audience: EvidenceAudience::Everyone, host: "db1", time: TIME };
        assert_eq!(put(&fixture.client, &writer, &new, &1).unwrap_err().kind(), ErrorKind::Key);
        let error = get::<Value>(&fixture.client, &writer, &key).unwrap_err();
        assert!(matches!(error, EvidenceError::NotFound { .. }));
    }

    #[test]
    fn moved_altered_and_foreign_records_prove_nothing() {
        let (fixture, other) = (fixture(), fixture());
        for audience in [EvidenceAudience::Everyone, EvidenceAudience::Maintainers] {
            let at = run_key(if audience == EvidenceAudience::Everyone { "e" } else { "k" });
            fixture.put(&fixture.owner, &at, audience).unwrap();
            let object = fixture.client.get(&at).unwrap();
            let refuse = |at: &ObjectKey, object: Bytes, what: &str| {
                fixture.memory.overwrite(at, object);
                let error = get::<Value>(&fixture.client, &fixture.owner, at).expect_err(what);
                assert_eq!(error.kind(), ErrorKind::Damage, "{what}: {error}");
            };
            refuse(&run_key("elsewhere"), object.clone(), "moved");
            for index in (0..object.len()).step_by(37) {
                let mut flipped = object.to_vec();
                flipped[index] ^= 1;
                refuse(&at, flipped.into(), "altered");
            }
            other.put(&other.owner, &at, audience).unwrap();
            refuse(&at, other.client.get(&at).unwrap(), "of another repository");
        }
    }

    #[test]
    fn what_is_too_large_for_a_record_is_none_and_no_failure_of_the_store() {
        let fixture = fixture();
        let at = run_key("claim");
        fixture.memory.overwrite(&at, vec![0u8; RECORD_MAX_BYTES as usize + 1]);
        let error = get::<Value>(&fixture.client, &fixture.owner, &at).unwrap_err();
        assert!(matches!(error, EvidenceError::Damaged { .. }) && error.is_invalid_object(), "{error}");
        let error = fixture.put(&fixture.owner, &at, EvidenceAudience::Everyone).unwrap_err();
        assert!(matches!(error, EvidenceError::AlreadyExists { .. }), "{error}");
    }

    #[test]
    fn a_few_are_told_of_and_the_others_counted() {
        let ignored = |count: usize| summarise_ignored(vec!["x".to_owned(); count], "evidence/plans/");
        assert_eq!([ignored(0).len(), ignored(3).len(), ignored(4).len(), ignored(9999).len()], [0, 3, 4, 4]);
        assert_eq!(ignored(9999)[3], "9996 more objects below evidence/plans/ are not valid either");
    }

    #[test]
    fn a_runbook_from_a_backup_host_is_not_used() {
        let fixture = fixture();
        let at = key(RUNBOOKS_PREFIX, &["site", "00000001"]).unwrap();
        fixture.put(&fixture.slot(Role::Writer, "web1"), &at, EvidenceAudience::Maintainers).unwrap();
        let read = get::<Value>(&fixture.client, &fixture.owner, &at).unwrap();
        let error = require_signer(&read, Role::Restorer).unwrap_err();
        assert!(error.to_string().contains("only a restorer may"), "{error}");
        require_signer(&read, Role::Writer).unwrap();
        assert!(key(RUNBOOKS_PREFIX, &["../x"]).is_err());
    }
}
