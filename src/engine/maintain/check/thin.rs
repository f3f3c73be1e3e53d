//! Finds needed objects that are held by fewer replicas than the write quorum. They are still readable, but may
//! not survive the loss of another replica.

use std::collections::BTreeSet;

use crate::base::error_kind::chain;
use crate::maintain::check::Context;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::Findings;
use crate::maintain::needs;
use crate::repo::census::kept::Need;
use crate::repo::remedy::Remedy;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;

pub fn check_thin(context: &Context<'_>, findings: &mut Findings) -> Result<(), CheckError> {
    let repository = context.repository.repository();
    let client = repository.client();
    // Skip the check while a replica is unreachable: it may hold the missing copies.
    if context.is_past || client.store().replicas().is_none() || !client.away().is_empty() {
        return Ok(());
    }
    let thin = thin_objects(client)?;
    if thin.is_empty() {
        return Ok(());
    }
    match needs::judge_now(repository, &thin, context.interrupt) {
        // List again, because a backup may still have been writing these objects.
        Ok(ruling) => ruling.with(Need::Needed).intersection(&thin_objects(client)?).for_each(|key| {
            let (what, remedy) = ("too few replicas have it", Remedy::Sync { replica: None });
            match code(ObjectKind::of(key)) {
                Some(code) => findings.damage(code, key, what, remedy),
                None => findings.warning("record-thin", key, what, &remedy.advice(None)),
            };
        }),
        Err(error) => findings.not_checked_optional("objects on too few replicas", chain(&error)),
    }
    Ok(())
}

/// The code of the damage; `None` if every snapshot can be restored without the object.
fn code(kind: ObjectKind) -> Option<&'static str> {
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

fn thin_objects(client: &Client) -> Result<BTreeSet<String>, StoreError> {
    let keys = |listed: Vec<ObjectMeta>| -> BTreeSet<String> {
        listed.iter().map(|meta| meta.key.to_string()).filter(|key| needs::may_matter(key)).collect()
    };
    Ok(&keys(client.list("")?) - &keys(client.list_stored("")?))
}
