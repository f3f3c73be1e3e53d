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
use crate::maintain::check::Context;
use crate::maintain::check::reindex::publish;
use crate::maintain::check::report::Findings;
use crate::pack::directory::Directory;
use crate::text::format;

/// Collects and publishes the packs that a check has verified.
#[derive(Debug)]
pub struct VerifiedList {
    /// Packs that some hosts do not rely on yet.
    wanted: HashSet<PackName>,
    signed: Mutex<Signed>,
}

#[derive(Debug, Default)]
struct Signed {
    /// Packs that have not been published yet.
    rows: SegmentRows,
    packs: u64,
    /// The error that stopped publishing, if any.
    failure: Option<String>,
}

impl VerifiedList {
    pub fn new(context: &Context<'_>) -> Self {
        let is_able = context.repository.repository().keyring().role() == Role::Restorer;
        let wanted =
            if is_able && !context.is_past { context.repository.index().unshared() } else { HashSet::new() };
        Self { wanted, signed: Mutex::default() }
    }

    /// Adds a pack whose chunks have all been verified against their ids.
    pub fn add(&self, context: &Context<'_>, pack: &PackRow, directory: &Directory) {
        if !self.wanted.contains(&pack.name) {
            return;
        }
        let mut signed = self.signed.lock().unwrap_or_else(PoisonError::into_inner);
        signed.rows.add_pack(PackRow { kind: directory.kind, ..*pack }, directory);
        signed.packs += 1;
        if signed.rows.chunks.len() >= limits::SEGMENT_TARGET_CHUNKS {
            signed.publish(context);
        }
    }

    /// Publishes the remaining packs, and reports what was published.
    pub fn finish(self, context: &Context<'_>, findings: &mut Findings) {
        let mut signed = self.signed.into_inner().unwrap_or_else(PoisonError::into_inner);
        signed.publish(context);
        let count = format::counted(signed.packs, "pack", "packs");
        match &signed.failure {
            _ if signed.packs == 0 => {}
            None => {
                findings.remark(format!("{count} verified and now available to all hosts for deduplication"))
            }
            Some(why) => {
                findings.remark(format!(
                    "{count} verified, but the result cannot be published to other hosts: {why}"
                ));
            }
        }
    }
}

impl Signed {
    fn publish(&mut self, context: &Context<'_>) {
        let mut rows = std::mem::take(&mut self.rows);
        if self.failure.is_none()
            && !rows.packs.is_empty()
            && let Err(error) = publish(context, &mut rows)
        {
            self.failure = Some(error.to_string());
        }
    }
}
