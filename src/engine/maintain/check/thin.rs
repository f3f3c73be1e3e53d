//! Finds snapshots and packs held by fewer replicas than the write quorum. They are still readable, but may
//! not survive the loss of another replica.

use std::collections::BTreeSet;

use crate::base::error_kind::chain;
use crate::maintain::check::Context;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::Findings;
use crate::maintain::replicas::minority;
use crate::repo::remedy::Remedy;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;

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
    match minority::judge(repository, &thin, context.interrupt) {
        // List again, because a backup may still have been writing these objects.
        Ok(ruling) => ruling.needed.intersection(&thin_objects(client)?).for_each(|key| {
            let code = match key.split('/').next() {
                Some("packs") => "pack-thin",
                Some("wal") => "wal-thin",
                _ => "snapshot-thin",
            };
            findings.damage(code, key, "too few replicas have it", Remedy::Sync { replica: None });
        }),
        Err(error) => findings.unchecked(format!("objects on too few replicas: {}", chain(&error))),
    }
    Ok(())
}

fn thin_objects(client: &Client) -> Result<BTreeSet<String>, StoreError> {
    let keys = |listed: Vec<ObjectMeta>| -> BTreeSet<String> {
        listed.iter().map(|meta| meta.key.to_string()).filter(|key| minority::holds_data(key)).collect()
    };
    Ok(&keys(client.list("")?) - &keys(client.list_stored("")?))
}
