//! Republishes packs that were read completely and found intact.
//!
//! A host relies on packs published by its own key, its group or a restorer. So when a restorer has verified packs from
//! other keys, it attests to them by publishing them under its own key, and all hosts can then deduplicate against
//! them. If every key already relies on all others, nothing is published.

use std::collections::HashSet;
use std::sync::{Mutex, PoisonError};

use crate::base::ids::PackName;
use crate::base::limits;
use crate::base::role::Role;
use crate::index::rows::PackRow;
use crate::index::segment::SegmentRows;
use crate::maintain::check::CheckContext;
use crate::maintain::check::reindex::publish;
use crate::maintain::check::report::FindingCollector;
use crate::pack::directory::PackDirectory;
use crate::text::format;

/// Collects and publishes the packs that a check has verified.
#[derive(Debug)]
pub(crate) struct PackAttester {
    /// Packs that some hosts do not rely on yet.
    unattested_packs: HashSet<PackName>,
    pending: Mutex<PendingAttestations>,
}

#[derive(Debug, Default)]
struct PendingAttestations {
    /// Packs that have not been published yet.
    rows: SegmentRows,
    pack_count: u64,
    /// The error that stopped publishing, if any.
    failure: Option<String>,
}

impl PackAttester {
    pub(crate) fn new(context: &CheckContext<'_>) -> Self {
        let can_attest = context.repository.repository().keyring().role() == Role::Restorer;
        let wanted = if can_attest && !context.is_historical {
            context.repository.index().unshared_packs()
        } else {
            HashSet::new()
        };
        Self { unattested_packs: wanted, pending: Mutex::default() }
    }

    /// Adds a pack whose chunks have all been verified against their ids.
    pub(crate) fn add(&self, context: &CheckContext<'_>, pack: &PackRow, directory: &PackDirectory) {
        if !self.unattested_packs.contains(&pack.name) {
            return;
        }
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        pending.rows.add_pack(PackRow { kind: directory.kind, ..*pack }, directory);
        pending.pack_count += 1;
        if pending.rows.chunks.len() >= limits::SEGMENT_TARGET_CHUNKS {
            pending.publish(context);
        }
    }

    /// Publishes the remaining packs, and reports what was published.
    pub(crate) fn finish(self, context: &CheckContext<'_>, findings: &mut FindingCollector) {
        let mut pending = self.pending.into_inner().unwrap_or_else(PoisonError::into_inner);
        pending.publish(context);
        let count = format::pluralize(pending.pack_count, "pack", "packs");
        match &pending.failure {
            _ if pending.pack_count == 0 => {}
            None => findings
                .add_remark(format!("{count} verified and now available to all hosts for deduplication")),
            Some(why) => {
                findings.add_remark(format!(
                    "{count} verified, but the result cannot be published to other hosts: {why}"
                ));
            }
        }
    }
}

impl PendingAttestations {
    fn publish(&mut self, context: &CheckContext<'_>) {
        let mut rows = std::mem::take(&mut self.rows);
        if self.failure.is_none()
            && !rows.packs.is_empty()
            && let Err(error) = publish(context, &mut rows)
        {
            self.failure = Some(error.to_string());
        }
    }
}
