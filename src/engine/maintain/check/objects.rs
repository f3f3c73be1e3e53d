//! Checks the objects in the store: whether all exist, have the right size, and belong there.

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::{PackName, SegmentName, SnapshotId};
use crate::base::limits;
use crate::index::rows::PackRow;
use crate::index::segment::segment_name;
use crate::maintain::check::damage::DamageMap;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::races::listing_digest;
use crate::maintain::check::reindex::reindex;
use crate::maintain::check::report::{FindingCollector, NO_LOSS};
use crate::maintain::check::{CheckContext, spares};
use crate::maintain::sidecars::{SidecarSizes, inventory};
use crate::pack::reader::{pack_key, pack_name};
use crate::repo::hosts::notes;
use crate::repo::keys::slots::companions::is_companion;
use crate::repo::keys::slots::name::SlotName;
use crate::repo::objects::copies::{has_replicas, verified_directory};
use crate::repo::objects::{record, spare};
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::session::{SESSION_CONTEXT, SessionRecord, parse_session_key};
use crate::repo::validity::epoch;
use crate::repo::validity::epoch_store::{self, EpochError, EpochState, read_state};
use crate::repo::validity::visible::Visibility;
use crate::repo::{legacy, snapshot};
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::text::format;

/// Sessions older than this are mentioned in the report.
const STALE_SESSION_SECONDS: i64 = 7 * 24 * 3600;
/// Maximum number of unknown objects listed by name; the rest are only counted.
const UNKNOWN_LISTED_MAX: u64 = 100;

#[derive(Debug, Default)]
pub(crate) struct ObjectListing {
    /// Size of each pack.
    pub packs: HashMap<PackName, u64>,
    pub segments: Vec<(SegmentName, u64)>,
    pub sidecars: BTreeMap<ObjectKey, SidecarSizes>,
    /// See [`listing_digest`].
    pub digest: [u8; 32],
    /// The state of garbage collection.
    pub gc_state: EpochState,
    /// True if that state is lost, so it is unknown which snapshots are valid.
    pub is_epoch_lost: bool,
}

/// Lists all objects, and checks those that are not packs, segments or snapshots.
pub(crate) fn check_objects(
    context: &CheckContext<'_>,
    findings: &mut FindingCollector,
) -> Result<ObjectListing, CheckError> {
    let client = context.repository.repository().client();
    let mut listing = ObjectListing::default();
    let mut unknown_count = 0;
    let listed = client.list("")?;
    listing.sidecars = inventory(&listed);
    listing.digest = listing_digest(&listed);
    for meta in &listed {
        context.check_interrupt()?;
        let key = meta.key.as_str();
        if let Some(name) = pack_name(key) {
            listing.packs.insert(name, meta.size);
        } else if let Some(name) = segment_name(key) {
            listing.segments.push((name, meta.size));
        } else if let Some(name) =
            key.strip_prefix(ObjectKind::Slot.prefix()).and_then(|name| name.strip_suffix(".age"))
        {
            check_slot(meta, name, findings);
        } else if let Some(id) = parse_session_key(key).map(|(_, id)| id).or(legacy::session_id(key)) {
            check_session(context, meta, id, findings)?;
        } else if !is_valid_key(key) {
            unknown_count += 1;
            if unknown_count <= UNKNOWN_LISTED_MAX {
                let message = "this is not a valid name for a repository object";
                findings.add_warning(
                    "unknown-object",
                    key,
                    message,
                    "this object is ignored; find out who stored it",
                );
            }
        }
    }
    if unknown_count > UNKNOWN_LISTED_MAX {
        findings.add_remark(format!(
            "{unknown_count} objects have unknown names; the first {UNKNOWN_LISTED_MAX} are listed"
        ));
    }
    spares::check_spares(context, &listed, findings)?;
    if findings.counts.slots == 0 {
        let message = "there is no key slot: nobody can open the repository";
        findings.add_damage("no-slot", ObjectKind::Slot.prefix(), message, Remedy::AddKey);
    }
    check_epoch(context, &mut listing, findings);
    findings.counts.packs = listing.packs.len() as u64;
    findings.counts.segments = listing.segments.len() as u64;
    Ok(listing)
}

/// Repairs packs that most replicas have with a wrong length, if one has an intact copy. Returns true if it
/// repaired any: the index that was loaded counts them as lost.
pub(crate) fn repair_wrong_size_packs(context: &CheckContext<'_>) -> Result<bool, CheckError> {
    let (client, keyring) =
        (context.repository.repository().client(), context.repository.repository().keyring());
    if !has_replicas(client) {
        return Ok(false);
    }
    let listed = client.list(ObjectKind::Pack.prefix())?;
    let stored: HashMap<_, _> = listed.iter().map(|meta| (pack_name(meta.key.as_str()), meta)).collect();
    let try_repair = |row: &&PackRow| {
        let Some(meta) = stored.get(&Some(row.name)).filter(|meta| meta.size != row.sealed_len) else {
            return false;
        };
        let is_good = |body: &Bytes| matches!(verified_directory(keyring, row, &meta.key, body), Ok(Some(_)));
        client.read_repair(&meta.key, limits::PACK_MAX_BYTES, &is_good).is_some()
    };
    Ok(context.repository.index().packs().iter().filter(try_repair).count() > 0)
}

fn is_valid_key(key: &str) -> bool {
    match ObjectKind::of(key) {
        // Those with valid names have been counted.
        ObjectKind::Pack | ObjectKind::Segment | ObjectKind::Session => false,
        ObjectKind::Snapshot => snapshot::parse_key(key).is_some(),
        ObjectKind::HostNote => notes::parse_key(key).is_some(),
        ObjectKind::Slot => is_companion(key) || spare::original_of(key).is_some(),
        ObjectKind::Barrier | ObjectKind::EarlyClaim => legacy::is_legacy_object(key),
        ObjectKind::Config
        | ObjectKind::Generation
        | ObjectKind::Epoch
        | ObjectKind::Decision
        | ObjectKind::Evidence
        | ObjectKind::Runbook
        | ObjectKind::Log
        | ObjectKind::Aside
        | ObjectKind::Lookup
        | ObjectKind::Parity => true,
        ObjectKind::Probe | ObjectKind::Foreign => false,
    }
}

/// Counts a key slot and checks its name. `check_spares` checks its contents.
fn check_slot(meta: &ObjectMeta, name: &str, findings: &mut FindingCollector) {
    findings.counts.slots += 1;
    if SlotName::parse(name).is_none() {
        let advice = "create a new slot for its owner with `lifeboat key add`, then remove this one";
        findings.add_warning("slot-name", meta.key.as_str(), "lifeboat does not create such names", advice);
    }
}

fn check_session(
    context: &CheckContext<'_>,
    meta: &ObjectMeta,
    id: SnapshotId,
    findings: &mut FindingCollector,
) -> Result<(), CheckError> {
    let key = meta.key.as_str();
    let repository = context.repository.repository();
    let body = match repository.client().get_bounded(&meta.key, limits::RECORD_MAX_BYTES) {
        Ok(body) => body,
        // The session has ended since the listing.
        Err(StoreError::NotFound { .. }) => return Ok(()),
        Err(error) if error.kind() == ErrorKind::Damage => {
            findings.add_unneeded_damage("session-damaged", key, error.to_string());
            return Ok(());
        }
        Err(error) if error.is_denied_or_cold() => {
            findings.add_unchecked_optional("a session", chain(&error));
            return Ok(());
        }
        Err(error) => return Err(error.into()),
    };
    findings.counts.sessions += 1;
    let keyring = repository.keyring();
    let decoded = record::decode::<SessionRecord>(keyring, SESSION_CONTEXT, &body);
    let problem = match decoded {
        Err(error) => Some(error.to_string()),
        Ok((record, _)) if id != record.id => Some("it is the record of another session".to_owned()),
        Ok((record, _)) => {
            let age_seconds = context.now.seconds.saturating_sub(record.started.seconds);
            if age_seconds > STALE_SESSION_SECONDS && record.failed.is_none() {
                findings.add_remark(format!(
                    "{key}: host {} started a backup {} days ago that has not finished; if none is running \
                     there, it was interrupted, and prune will remove this record",
                    record.host,
                    age_seconds / 86_400
                ));
            }
            None
        }
    };
    if let Some(problem) = problem {
        let id = findings.add_unneeded_damage("session-damaged", key, problem);
        findings.explain(id, NO_LOSS);
    }
    Ok(())
}

fn check_epoch(context: &CheckContext<'_>, listing: &mut ObjectListing, findings: &mut FindingCollector) {
    let repository = context.repository.repository();
    let known = if context.is_historical { 0 } else { epoch_store::highest_seen(&repository.history_dir()) };
    let reject_rollback = |state: EpochState| match state.epoch.number {
        found if found < known => Err(EpochError::RolledBack { highest_seen: known, found }),
        _ => Ok(state),
    };
    let (client, keyring) = (repository.client(), repository.keyring());
    let read = Visibility::read_gc_state(client, keyring).and_then(|_| read_state(client, keyring));
    match read.and_then(reject_rollback) {
        Ok(standing) => {
            findings.counts.condemned_packs = standing.excluded.len() as u64;
            listing.gc_state = standing;
        }
        Err(error @ EpochError::RolledBack { .. }) => {
            let remedy = Remedy::TrustStore { fingerprint: repository.config().fingerprint().to_string() };
            findings.add_damage("epoch-damaged", epoch::PREFIX, error.to_string(), remedy);
        }
        Err(error) if error.is_loss() => {
            listing.is_epoch_lost = true;
            findings.add_damage("epoch-damaged", epoch::PREFIX, error.to_string(), Remedy::RestartEpochs);
        }
        Err(error) => findings.add_unchecked(epoch::PREFIX, chain(&error)),
    }
}

/// Compares the packs in the index with those in the store. A pack that can be reconstructed from its sidecar is
/// treated as stored from here on.
pub(crate) fn check_packs(
    context: &CheckContext<'_>,
    listing: &mut ObjectListing,
    findings: &mut FindingCollector,
    damage: &mut DamageMap,
) -> Result<(), CheckError> {
    let index = context.repository.index();
    let undescribed = index.undescribed_packs();
    let EpochState { epoch, excluded } = &listing.gc_state;
    // Garbage collection removes packs from the segments, but this machine's cache may still have them.
    let is_collected = |name| excluded.contains(name) || (epoch.settled > 0 && undescribed.contains(name));
    let (packs, mut repairable) = (index.packs(), HashMap::new());
    // A segment that describes a pack wrongly does no harm if another one is right.
    let has_expected_size = |pack: &PackRow| listing.packs.get(&pack.name) == Some(&pack.sealed_len);
    for same_name_rows in
        packs.chunk_by(|one, next| one.name == next.name).filter(|same| !same.iter().any(has_expected_size))
    {
        let pack = &same_name_rows[0];
        let (code, message) = match listing.packs.get(&pack.name) {
            Some(size) => ("pack-size", describe_wrong_size(context, pack, *size)),
            None if is_collected(&pack.name) => continue,
            None => ("pack-missing", "it is not in the store".to_owned()),
        };
        let key = ObjectKey::new(pack_key(&pack.name))?;
        context.check_interrupt()?;
        if listing.sidecars.get(&key).is_some_and(|sizes| sizes.sidecar.is_some())
            && context.repository.can_repair(pack)
        {
            context.repository.repository().client().repair_tracker().record_lost(&key);
            repairable.insert(pack.name, pack.sealed_len);
            continue;
        }
        let id = findings.add_damage(code, pack_key(&pack.name), message, Remedy::Repair);
        damage.add_pack(pack.name, id);
    }
    index.readmit(&repairable.keys().copied().collect());
    listing.packs.extend(repairable);
    Ok(())
}

/// Describes a pack that is listed with the wrong `size`. Anything but a regular file is listed as empty.
fn describe_wrong_size(context: &CheckContext<'_>, pack: &PackRow, size: u64) -> String {
    let stat = || context.repository.repository().client().stat(&ObjectKey::new(pack_key(&pack.name))?);
    match (size == 0).then(stat) {
        Some(Err(StoreError::Refused { why, .. })) => why.to_owned(),
        _ => format!("it has {size} bytes and should have {}", pack.sealed_len),
    }
}

/// Reports packs that no segment describes: as damage if they are in `used`, otherwise as a warning.
/// Re-indexes the used packs if `may_reindex`. Returns true if snapshots need any of the reported packs.
pub(crate) fn check_unindexed_packs(
    context: &CheckContext<'_>,
    listing: &ObjectListing,
    described: &HashSet<PackName>,
    used_packs: Option<&HashSet<PackName>>,
    may_reindex: bool,
    findings: &mut FindingCollector,
) -> Result<bool, CheckError> {
    let mut unindexed: Vec<PackName> =
        listing.packs.keys().filter(|name| !described.contains(*name)).copied().collect();
    unindexed.sort_unstable();
    let is_used = |name: &PackName| used_packs.is_some_and(|used| used.contains(name));
    let (needed, mut unused): (Vec<PackName>, Vec<PackName>) = unindexed.into_iter().partition(is_used);
    // Skip packs that garbage collection is already going to delete.
    unused.retain(|name| !listing.gc_state.excluded.contains(name));
    // Name the packs in the text, because a finding's `paths` are reserved for lost files.
    let names = |packs: &[PackName]| packs.iter().take(5).map(pack_key).collect::<Vec<_>>().join(", ");
    if !needed.is_empty() {
        let count = format::pluralize(
            needed.len() as u64,
            "pack that snapshots need is",
            "packs that snapshots need are",
        );
        let message = format!("{count} not in the index");
        let reindexed = if may_reindex { reindex(context, &needed)? } else { 0 };
        let remedy = if reindexed == needed.len() { Remedy::None } else { Remedy::Repair };
        let id = findings.add_damage("pack-unindexed", ObjectKind::Pack.prefix(), message, remedy);
        let text = match reindexed {
            reindexed if may_reindex && reindexed < needed.len() => {
                format!("{} of them could not be verified", needed.len() - reindexed)
            }
            0 => "nothing is lost, but restores must search the packs themselves, which takes longer"
                .to_owned(),
            reindexed => format!("{reindexed} of them were verified and are in the index again"),
        };
        findings.explain(id, format!("{text}: {}", names(&needed)));
        findings.add_parts(id, needed.iter().map(pack_key));
    }
    if !unused.is_empty() {
        let count = format::pluralize(unused.len() as u64, "pack is", "packs are");
        let message = format!("{count} not in the index");
        let id = findings.add_warning("pack-unindexed", ObjectKind::Pack.prefix(), message, UNINDEXED_ADVICE);
        let text = if used_packs.is_some() { "no snapshot needs them: " } else { "" };
        findings.explain(id, format!("{text}{}", names(&unused)));
        findings.add_parts(id, unused.iter().map(pack_key));
    }
    Ok(!needed.is_empty())
}

const UNINDEXED_ADVICE: &str = "this is normal while a backup runs or after one was interrupted";
