//! Stores signed copies of run records and journals in the repository, and checks local files against them.
//!
//! At the end of each session, the run's record and journal are stored as one object,
//! `evidence/plans/<run>/<session>`, signed by the restorer's key slot (`repo::objects::evidence`). The journal's
//! lines form a hash chain (`sys::journal`), and the record contains the last hash. Any changed, missing or
//! extra line is therefore detected, both locally and in the repository; only somebody with a restorer's key
//! can forge the history. If a foreign object already has a session's number, the next number is used.

use std::path::Path;

use engine::base::error_kind::chain;
use engine::base::hex;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::repo::objects::evidence::{
    self, EVIDENCE_PREFIX, EvidenceAudience, EvidenceError, NewEvidence, VerifiedEvidence,
};
use engine::repo::open::Repository;
use engine::store::key::ObjectKey;
use engine::sys::journal::{self, JournalContents};
use serde::{Deserialize, Serialize};

use crate::plan::apply::context::ApplyContext;
use crate::plan::apply::housekeeping;
use crate::plan::apply::log::RunHistory;
use crate::plan::apply::record::{self, RunRecord};
use crate::plan::error::PlanError;

/// The evidence kind under which plan runs are stored.
const KIND: &str = "plans";
/// Maximum object names to try when names are already taken.
const NAME_ATTEMPTS_MAX: u32 = 100;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunEvidence {
    /// The record of the run up to the end of this session.
    pub record: RunRecord,
    /// The lines of the run's journal, without line feeds.
    pub journal: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct RunVerification {
    pub run: String,
    /// Discrepancies, one per line; empty if the record matches its signed copy.
    pub faults: Vec<String>,
    /// Notes on invalidly signed objects found next to the copies. They do not count against the run.
    pub remarks: Vec<String>,
    pub lines: u64,
    /// The location of the signed copy, if any.
    pub evidence: Option<String>,
    pub signer: Option<String>,
    pub host: Option<String>,
    pub time: Option<Timestamp>,
}

/// The last signed copy of a run.
#[derive(Debug, Default)]
pub struct LatestEvidence {
    pub evidence: Option<VerifiedEvidence<RunEvidence>>,
    /// One message for each later object without a valid signature, starting with the object's key.
    pub ignored: Vec<String>,
}

/// The name of the object for session `session` of a run, counted from 1.
fn key_of(run: &str, session: u32) -> Result<ObjectKey, EvidenceError> {
    evidence::key(EVIDENCE_PREFIX, &[KIND, run, &format!("{session:08}")])
}

/// The directory of a run's signed copies.
fn run_prefix(run: &str) -> String {
    format!("{EVIDENCE_PREFIX}{KIND}/{run}/")
}

/// Signs and stores a record and its journal. Sets `record.evidence` to the location, even on failure.
///
/// Anybody who can write to the store may have taken the session's number. If so, the next is used.
pub(crate) fn put(
    context: &ApplyContext<'_>,
    record: &mut RunRecord,
    lines: &[u8],
) -> Result<(), EvidenceError> {
    let repository = context.indexed.repository();
    let keyring = repository.keyring();
    let host = keyring.host_or(context.host);
    // A journal is JSON, so it is UTF-8.
    let journal = String::from_utf8_lossy(lines).lines().map(str::to_owned).collect();
    let mut run_evidence = RunEvidence { record: record.clone(), journal };
    let time = context.clock.now();
    for number in (record.sessions..).take(NAME_ATTEMPTS_MAX as usize) {
        let key = key_of(&record.run, number)?;
        record.evidence = Some(key.to_string());
        run_evidence.record.evidence.clone_from(&record.evidence);
        let new_evidence =
            NewEvidence { key: &key, audience: EvidenceAudience::Maintainers, host: &host, time };
        match evidence::put(repository.client(), keyring, &new_evidence, &run_evidence) {
            Err(EvidenceError::AlreadyExists { .. }) if can_skip(repository, &key, record.sessions) => {}
            result => return result,
        }
    }
    let what = "cannot find an unused name for its signed copy".to_owned();
    Err(EvidenceError::Encode { key: run_prefix(&record.run), reason: what })
}

/// Whether the object at `key` can be skipped: it is untrusted, or from a displaced earlier session.
fn can_skip(repository: &Repository, key: &ObjectKey, sessions: u32) -> bool {
    match read_trusted(repository, key) {
        Ok(found) => found.record.body.record.sessions < sessions,
        Err(error) => error.is_invalid_object(),
    }
}

/// Reads a signed copy. The signer must be allowed to restore, as applying a plan requires.
fn read_trusted(
    repository: &Repository,
    key: &ObjectKey,
) -> Result<VerifiedEvidence<RunEvidence>, EvidenceError> {
    evidence::get_trusted(repository.client(), repository.keyring(), key, Role::Restorer)
}

/// The signed copy of a run's last session, if any.
pub fn latest_evidence(repository: &Repository, run: &str) -> Result<LatestEvidence, EvidenceError> {
    let keys = evidence::list(repository.client(), &run_prefix(run))?;
    let is_session_key = |key: &&ObjectKey| {
        let name = key.split().1;
        name.len() == 8 && name.bytes().all(|byte| byte.is_ascii_digit())
    };
    let mut last = LatestEvidence::default();
    for key in keys.iter().rev().filter(is_session_key) {
        match read_trusted(repository, key) {
            Ok(found) => {
                last.evidence = Some(found);
                break;
            }
            // An untrusted object must not hide what was signed.
            Err(error) if error.is_invalid_object() => last.ignored.push(error.to_string()),
            Err(error) => return Err(error),
        }
    }
    Ok(last)
}

/// Ids of the runs with evidence in the repository, oldest first.
pub fn runs(repository: &Repository) -> Result<Vec<String>, EvidenceError> {
    evidence::names(repository.client(), &format!("{EVIDENCE_PREFIX}{KIND}/"))
}

/// Verifies that the files of `run` are unchanged, both locally and in the repository.
pub fn verify(state_dir: &Path, repository: &Repository, run: &str) -> Result<RunVerification, PlanError> {
    let mut verification = RunVerification { run: run.to_owned(), ..RunVerification::default() };
    let path = record::path_of(state_dir, run);
    let local_record = path.exists().then(|| record::read_one(&path));
    if let Some(None) = local_record {
        verification.faults.push(format!("{} is no longer a valid run record", path.display()));
    }
    let local_record = local_record.flatten();
    let lines = local_record.as_ref().and_then(|local| verify_local(state_dir, local, &mut verification));
    let LatestEvidence { evidence: found, ignored } =
        latest_evidence(repository, run).map_err(PlanError::Evidence)?;
    match found {
        Some(found) => {
            let signed_journal = verify_signed(&found, &mut verification);
            if let Some(local) = local_record.filter(|own| *own != found.record.body.record) {
                let mismatch = describe_mismatch(&local, &found, &ignored, lines.as_deref(), &signed_journal);
                verification.faults.push(mismatch);
            }
        }
        None if local_record.is_none() && verification.faults.is_empty() => {
            return Err(PlanError::NoPlan {
                what: format!("there is no run {run} on this machine, and no signed copy in the repository"),
            });
        }
        None => verification.faults.push(match local_record.and_then(|own| own.evidence) {
            Some(key) => describe_missing(&key, &ignored),
            None => "the run was never signed, so this record cannot be verified".to_owned(),
        }),
    }
    verification.remarks = evidence::summarise_ignored(ignored, &run_prefix(run));
    Ok(verification)
}

/// Reports that a signed copy is missing, or what is wrong with it.
fn describe_missing(key: &str, ignored: &[String]) -> String {
    match ignored.iter().find(|what| what.starts_with(key)) {
        Some(what) => format!("its signed copy is not valid: {what}"),
        None => format!("its signed copy {key} is no longer in the repository"),
    }
}

/// Explains why the local record differs from the last signed copy, whose journal is `signed_journal`. A session that
/// went unsigned because the repository was unreachable is not described as tampering.
fn describe_mismatch(
    local: &RunRecord,
    evidence: &VerifiedEvidence<RunEvidence>,
    ignored: &[String],
    local_journal: Option<&[u8]>,
    signed_journal: &[u8],
) -> String {
    let (session, signed_session) = (local.sessions, evidence.record.body.record.sessions);
    let count = evidence.record.body.journal.len();
    match &local.evidence {
        Some(key) if session > signed_session => describe_missing(key, ignored),
        None if session > signed_session
            && local_journal.is_some_and(|lines| lines.starts_with(signed_journal)) =>
        {
            format!(
                "session {session} was never signed, so its actions cannot be verified; the copy signed after \
             session {signed_session} matches the local journal up to line {count}"
            )
        }
        None if session > signed_session => format!(
            "session {session} was never signed, and the local journal does not begin with the {count} lines \
             that were signed after session {signed_session}"
        ),
        _ => "the local record differs from the signed copy".to_owned(),
    }
}

/// Checks the local journal against the record `record`. Returns the lines that the record covers.
fn verify_local(state_dir: &Path, record: &RunRecord, verification: &mut RunVerification) -> Option<Vec<u8>> {
    let archived_path = record::path_of(state_dir, &record.run).with_extension("journal");
    let active_path = housekeeping::active_journal_path(state_dir, &record.plan);
    let (path, is_active) = if archived_path.exists() { (archived_path, false) } else { (active_path, true) };
    let bytes = match std::fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) => {
            verification.faults.push(format!("its journal {}: {error}", path.display()));
            return None;
        }
    };
    // The journal of an unfinished run may have more lines than when its record was written.
    let lines = if is_active { lines_up_to(&bytes, &record.journal) } else { &bytes };
    compare_journal(lines, &path.display().to_string(), (record, "here"), verification);
    Some(lines.to_vec())
}

/// The lines up to and including the one with hash `head`, or all lines if there is no match.
fn lines_up_to<'b>(bytes: &'b [u8], head: &str) -> &'b [u8] {
    let end = format!("\"{head}\"}}\n");
    let found = bytes.windows(end.len()).position(|window| window == end.as_bytes());
    found.map_or(bytes, |at| &bytes[..at + end.len()])
}

/// Checks that the signed copy is consistent; returns the lines of its journal.
fn verify_signed(evidence: &VerifiedEvidence<RunEvidence>, verification: &mut RunVerification) -> Vec<u8> {
    let RunEvidence { record, journal } = &evidence.record.body;
    verification.evidence = Some(evidence.record.key.clone());
    verification.signer = Some(evidence.signer.label.clone());
    verification.host = Some(evidence.record.host.clone());
    verification.time = Some(evidence.record.time);
    let bytes = Vec::from_iter(journal.iter().flat_map(|line| line.bytes().chain(*b"\n")));
    compare_journal(&bytes, &evidence.record.key, (record, "in the repository"), verification);
    bytes
}

/// Verifies the journal `name` and compares it with the record stored alongside it.
fn compare_journal(
    lines: &[u8],
    name: &str,
    (record, location): (&RunRecord, &str),
    verification: &mut RunVerification,
) {
    match journal::verify(lines, name) {
        Ok(contents) => {
            verification.lines = contents.records.len() as u64;
            verification.faults.extend(compare(&contents, record, location));
        }
        Err(error) => verification.faults.push(chain(&error)),
    }
}

/// Lists the discrepancies between `record` and the journal's `contents`.
fn compare(contents: &JournalContents, record: &RunRecord, location: &str) -> Vec<String> {
    let mut discrepancies = Vec::new();
    if hex::encode(&contents.head) != record.journal {
        discrepancies.push(format!("the journal {location} does not end where its record says"));
    }
    let history = match RunHistory::read(&contents.records, &record.plan, Path::new(location)) {
        Ok(past) => past,
        Err(error) => return [discrepancies, vec![chain(&error)]].concat(),
    };
    if history.run != record.run {
        discrepancies.push(format!("the journal {location} belongs to the run {}", history.run));
    }
    for step in &record.steps {
        // A step may be done in the journal but not in the record: volatile steps are reset each session.
        let is_done = history.steps.get(&step.id).is_some_and(|step_history| step_history.done.is_some());
        if !is_done && step.is_done() {
            discrepancies.push(format!(
                "the record {location} says that {} was {}, and the journal does not",
                step.id, step.state
            ));
        }
    }
    discrepancies
}
