//! Finds needed objects that are held by fewer replicas than the write quorum. They are still readable, but may
//! not survive the loss of another replica.

use std::collections::BTreeSet;

use crate::base::error_kind::chain;
use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::FindingCollector;
use crate::maintain::needs;
use crate::repo::remedy::Remedy;
use crate::repo::status::retained::ObjectNeed;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;

pub(crate) fn check_replication(
    context: &CheckContext<'_>,
    findings: &mut FindingCollector,
) -> Result<(), CheckError> {
    let repository = context.repository.repository();
    let client = repository.client();
    // Skip the check while a replica is unreachable: it may hold the missing copies.
    if context.is_historical
        || client.store().replicas().is_none()
        || !client.unreachable_replicas().is_empty()
    {
        return Ok(());
    }
    let under_replicated = under_replicated_objects(client)?;
    if under_replicated.is_empty() {
        return Ok(());
    }
    match needs::classify_now(repository, &under_replicated, context.interrupt) {
        // List again, because a backup may still have been writing these objects.
        Ok(classified) => classified
            .keys_with(ObjectNeed::Needed)
            .intersection(&under_replicated_objects(client)?)
            .for_each(|key| {
                let (message, remedy) = ("too few replicas have it", Remedy::Sync { replica: None });
                match finding_code(ObjectKind::of(key)) {
                    Some(code) => findings.add_damage(code, key, message, remedy),
                    None => findings.add_warning("record-thin", key, message, &remedy.advice(None)),
                };
            }),
        Err(error) => findings.add_unchecked_optional("objects on too few replicas", chain(&error)),
    }
    Ok(())
}

/// The code of the damage; `None` if every snapshot can be restored without the object.
fn finding_code(kind: ObjectKind) -> Option<&'static str> {
    match kind {
        ObjectKind::Pack => Some("pack-thin"),
        ObjectKind::Log => Some("wal-thin"),
        ObjectKind::Snapshot | ObjectKind::Generation => Some("snapshot-thin"),
        ObjectKind::Config
        | ObjectKind::Slot
        | ObjectKind::Segment
        | ObjectKind::Session
        | ObjectKind::Epoch
        | ObjectKind::Decision
        | ObjectKind::HostNote
        | ObjectKind::Evidence
        | ObjectKind::Runbook
        | ObjectKind::Probe
        | ObjectKind::Aside
        | ObjectKind::Lookup
        | ObjectKind::Parity
        | ObjectKind::Barrier
        | ObjectKind::EarlyClaim
        | ObjectKind::Foreign => None,
    }
}

fn under_replicated_objects(client: &Client) -> Result<BTreeSet<String>, StoreError> {
    let keys = |listed: Vec<ObjectMeta>| -> BTreeSet<String> {
        listed.iter().map(|meta| meta.key.to_string()).filter(|key| needs::may_be_needed(key)).collect()
    };
    Ok(&keys(client.list("")?) - &keys(client.list_stored("")?))
}
