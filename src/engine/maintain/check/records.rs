//! Checks the records kept for operators: the runbooks and configurations needed to start a recovery and, on
//! request, the evidence of runs and drills.

use std::collections::BTreeSet;
use std::path::Path;

use crate::base::error_kind::{ErrorKind, chain};
use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::FindingCollector;
use crate::repo::hosts::notes;
use crate::repo::objects::evidence::{self, EVIDENCE_PREFIX, EvidenceError, RUNBOOKS_PREFIX};
use crate::repo::objects::seen_published;
use crate::repo::remedy::Remedy;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::sys::parallel;

/// Number of concurrent reads: on a remote store each record costs a round trip.
const CONCURRENT_READS: usize = 16;
/// Records that checks leave for later checks. The next check can recreate them.
const NOTES_PREFIX: &str = "checks/";

/// Reads and verifies all runbooks and, if `reads_evidence`, every other record.
pub(crate) fn check_records(
    context: &CheckContext<'_>,
    reads_evidence: bool,
    findings: &mut FindingCollector,
) -> Result<(), CheckError> {
    let repository = context.repository.repository();
    let (client, keyring) = (repository.client(), repository.keyring());
    let mut keys: Vec<ObjectKey> = Vec::new();
    for prefix in [RUNBOOKS_PREFIX, EVIDENCE_PREFIX].into_iter().take(1 + usize::from(reads_evidence)) {
        keys.extend(client.list(prefix)?.into_iter().map(|meta| meta.key));
    }
    if !context.is_historical {
        let published = keys.iter().map(ObjectKey::as_str).filter(|key| key.starts_with(RUNBOOKS_PREFIX));
        check_previously_seen(&repository.history_dir(), &published.collect(), findings);
    }
    let errors = parallel::map(CONCURRENT_READS, &keys, |key| {
        if context.interrupt.is_set() {
            return Err(CheckError::Interrupted);
        }
        Ok(evidence::get::<serde_json::Value>(client, keyring, key).err())
    });
    for (key, error) in keys.iter().zip(errors) {
        let Some(error) = error? else { continue };
        let message = chain(&error);
        let is_damage = match error {
            EvidenceError::Store { source, .. } => match *source {
                StoreError::Denied { .. } | StoreError::Cold { .. } => {
                    findings.add_unchecked_optional("the record of a run or drill", message);
                    continue;
                }
                error if error.affects_one_object() => true,
                error => return Err(error.into()),
            },
            // A key without the required role, or a record deleted since the listing, is not damage.
            error => error.kind() == ErrorKind::Damage,
        };
        if is_damage
            && key
                .as_str()
                .strip_prefix(ObjectKind::Evidence.prefix())
                .is_some_and(|rest| rest.starts_with(NOTES_PREFIX))
        {
            findings.add_unneeded_damage("record-damaged", key.as_str(), message);
        } else if is_damage {
            findings.add_damage("record-damaged", key.as_str(), message, Remedy::accept(key.as_str()));
        }
    }
    if reads_evidence { check_host_notes(context, findings) } else { Ok(()) }
}

/// Warns about invalid host notes. No data depends on them.
fn check_host_notes(context: &CheckContext<'_>, findings: &mut FindingCollector) -> Result<(), CheckError> {
    let repository = context.repository.repository();
    let keys = notes::list(repository.client(), None)?;
    match notes::read(repository.client(), repository.keyring(), &keys) {
        Ok(read) => {
            let advice = "the note is ignored, and `lifeboat prune` deletes it; check `lifeboat host list`";
            for (key, message) in read.invalid {
                findings.add_warning("host-note-invalid", key.as_str(), message, advice);
            }
        }
        Err(error) => findings.add_unchecked_optional("host notes", chain(&error)),
    }
    Ok(())
}

/// Reports records that this machine has seen in the repository before, and that are missing now.
fn check_previously_seen(history_dir: &Path, published: &BTreeSet<&str>, findings: &mut FindingCollector) {
    for key in seen_published::load(history_dir).iter().filter(|key| !published.contains(key.as_str())) {
        findings.add_damage(
            "record-missing",
            key.as_str(),
            "this machine saw the record earlier, but it is now missing",
            Remedy::accept(key),
        );
    }
    // Best effort: at worst, a later loss of these records goes unnoticed.
    let _ = seen_published::remember(history_dir, published.iter().map(|key| (*key).to_owned()));
}
