//! Reads packs: fetches, decrypts and decompresses every byte, and compares every chunk with its id.
//!
//! Several packs are read at a time, within a memory budget. The directory of each is compared with the
//! index.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;

use crate::base::budget;
use crate::base::check::{CheckRecord, CheckResult};
use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::base::monitor::MonitorEvent;
use crate::compress::Decompressor;
use crate::crypto::error::CryptoError;
use crate::crypto::sealed;
use crate::crypto::x25519::Identity;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::maintain::budget::MemoryPool;
use crate::maintain::check::attest::PackAttester;
use crate::maintain::check::damage::DamageMap;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::objects::ObjectListing;
use crate::maintain::check::races::RaceDetector;
use crate::maintain::check::report::FindingCollector;
use crate::maintain::check::rows::{self, IndexMismatch, RowChecksums};
use crate::maintain::check::{CheckContext, CheckOptions, ReadData, selection};
use crate::pack::directory::{PackBlock, PackDirectory, PackTrailer, TRAILER_BYTES};
use crate::pack::reader::pack_key;
use crate::repo::read::ReadError;
use crate::repo::read::damage::{WHOLE_OBJECT, part_of_block, part_of_chunk};
use crate::repo::read::verified::VerifiedPacks;
use crate::repo::remedy::Remedy;
use crate::store::archive::ArchiveStatus;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::refetch::with_refetch;
use crate::store::sidecar::file::Sidecar;
use crate::sys::parallel;
use crate::text::format;

/// Memory budget for packs, encrypted plus decrypted; a larger pack is read alone.
const BUDGET_BYTES: u64 = 512 << 20;

#[derive(Clone)]
enum PackFault {
    /// The pack is in cold storage and cannot be read. This is not damage.
    Cold,
    Whole(&'static str, String),
    /// Part of the pack is damaged; the lost blocks are recorded separately.
    Partial(&'static str, String),
    Block(u32, String),
    Chunk(ChunkId),
    /// The index disagrees with the pack.
    Index(IndexMismatch),
    /// The pack does not match its sidecar. The sidecar check finds out why.
    SidecarMismatch,
}

struct PackResult {
    pack: PackName,
    byte_count: u64,
    chunk_count: u64,
    faults: Vec<PackFault>,
    has_vanished: bool,
    /// The pack's own directory, if it can be read.
    directory: Option<PackDirectory>,
}

/// The results that a check keeps when it starts over.
#[derive(Default)]
pub(crate) struct CheckProgress {
    /// Packs that were read, with their numbers of chunks and their faults. There may be no time left to find
    /// the faults again.
    read_packs: HashMap<PackName, (u64, Vec<PackFault>)>,
    /// Packs that were listed, but gone when read.
    pub vanished: BTreeSet<PackName>,
    pub races: RaceDetector,
}

impl CheckProgress {
    fn earlier_result(&self, pack: &PackRow) -> PackResult {
        let (chunks, faults) = self.read_packs.get(&pack.name).cloned().unwrap_or_default();
        PackResult { chunk_count: chunks, faults, ..PackResult::new(pack) }
    }

    fn record(&mut self, result: &PackResult) {
        if result.has_vanished {
            self.vanished.insert(result.pack);
        } else {
            self.read_packs.insert(result.pack, (result.chunk_count, result.faults.clone()));
        }
    }
}

/// The subject of the check that reads packs.
const PACKS_SUBJECT: &str = "contents of packs";

const FALSE_INDEX_ADVICE: &str = "reads work around the wrong entries; if a key was stolen, remove it with `lifeboat key \
    remove`; the next `lifeboat prune` after this check cleans the index";

/// Reads the packs selected by `options` and `verified`; returns the intact ones.
pub(crate) fn read_packs(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    listing: &ObjectListing,
    findings: &mut FindingCollector,
    damage: &mut DamageMap,
    verified: &VerifiedPacks,
    progress: &mut CheckProgress,
) -> Result<VerifiedPacks, CheckError> {
    if options.read_data == ReadData::None {
        return Ok(VerifiedPacks::default());
    }
    context.monitor.event(MonitorEvent::Stage("reading packs"));
    let mut chosen = selection::choose_packs(context, options, listing, verified);
    chosen.retain(|pack| damage.pack_finding(&pack.name).is_none());
    if options.read_data == ReadData::Damaged {
        let unopenable =
            if options.checks_pack_headers { unopenable_packs(context, &chosen)? } else { BTreeSet::new() };
        let known_damaged = &context.repository.damage().packs;
        chosen.retain(|pack| known_damaged.contains_key(&pack.name) || unopenable.contains(&pack.name));
        if chosen.is_empty() {
            return Ok(VerifiedPacks::default());
        }
    }
    let (attester, selected_count) = (PackAttester::new(context), chosen.len());
    for (kind, subject) in [(ChunkKind::Data, "contents of files"), (ChunkKind::Meta, "packs of trees")] {
        if let Err(error) = context.repository.identities(kind) {
            findings.add_unchecked(subject, chain(&error));
            chosen.retain(|pack| pack.kind != kind);
        }
    }
    skip_cold(context, options, &mut chosen, findings)?;
    let names: Vec<PackName> = chosen.iter().map(|pack| pack.name).collect();
    let bytes = chosen.iter().map(|pack| pack.sealed_len).fold(0, u64::saturating_add);
    context.monitor.event(MonitorEvent::Total { files: chosen.len() as u64, bytes });
    let checksums = rows::index_checksums(context);
    let mut intact_packs = VerifiedPacks::default();
    for pack in chosen.extract_if(.., |pack| progress.read_packs.contains_key(&pack.name)) {
        let read = progress.earlier_result(&pack);
        if read.is_intact() {
            intact_packs.add(pack.name, context.now);
        }
        report_pack(context, read, findings, damage);
    }
    let results = Mutex::new((findings, damage, progress, intact_packs, Ok(())));
    let budget = MemoryPool::new(BUDGET_BYTES.min(budget::MemoryBudget::current().limit_bytes() / 2));
    parallel::for_each(
        context.threads,
        chosen.len(),
        1,
        || (),
        |(), at| {
            if options.deadline.is_some_and(|until| Instant::now() >= until) {
                return false;
            }
            let pack = &chosen[at];
            let result = context.check_interrupt().and_then(|()| {
                let _reservation = budget.reserve(pack.sealed_len.saturating_mul(2));
                read_pack(context, pack, listing, &checksums)
            });
            let intact_directory = result.as_ref().ok().and_then(PackResult::intact_directory);
            if let Some(directory) = intact_directory {
                attester.add(context, pack, directory);
            }
            let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
            let (findings, damage, progress, intact_packs, outcome) = &mut *results;
            if intact_directory.is_some() {
                intact_packs.add(pack.name, context.now);
            }
            match result.inspect(|read| progress.record(read)) {
                Ok(read) => report_pack(context, read, findings, damage),
                Err(error) => *outcome = Err(error),
            }
            outcome.is_ok()
        },
    );
    let (findings, .., intact_packs, outcome) = results.into_inner().unwrap_or_else(PoisonError::into_inner);
    attester.finish(context, findings);
    outcome?;
    let intact = names.iter().filter(|name| intact_packs.get(name).is_some()).count();
    record_result(options, PackCounts { selected: selected_count, readable: names.len(), intact }, findings);
    Ok(intact_packs)
}

/// Pack counts for one pass.
struct PackCounts {
    selected: usize,
    /// Those that this key can open, and that are not in cold storage.
    readable: usize,
    intact: usize,
}

/// Records the overall result of reading packs. Unreadable packs are recorded separately.
fn record_result(
    options: &CheckOptions,
    PackCounts { selected, readable, intact }: PackCounts,
    findings: &mut FindingCollector,
) {
    let read_count = findings.counts.packs_read as usize;
    let result = match read_count.saturating_sub(intact) {
        _ if selected == 0 => {
            findings.add_remark(match options.read_data {
                _ if options.max_age.is_some() => "no pack is due to be read".into(),
                ReadData::Subset { part: n, part_count: m } => format!("part {n}/{m} has no pack to read"),
                _ => "there is no pack to read".into(),
            });
            CheckResult::Passed
        }
        _ if readable == 0 => return,
        _ if read_count == 0 => {
            CheckResult::not_checked("time ran out before the first pack was read; increase --max-time")
        }
        0 => CheckResult::Passed,
        count => CheckResult::failed(format!("{count} of the {read_count} packs read are not intact")),
    };
    findings.record_check(CheckRecord::required(PACKS_SUBJECT, result));
}

/// The `packs` with a damaged header or directory, such as a pack that was overwritten. Skips packs that are in cold
/// storage or that this key cannot open.
fn unopenable_packs(context: &CheckContext<'_>, packs: &[PackRow]) -> Result<BTreeSet<PackName>, CheckError> {
    let repository = context.repository;
    context.monitor.event(MonitorEvent::Total { files: packs.len() as u64, bytes: 0 });
    let damaged =
        parallel::try_map(repository.repository().client().concurrency(packs.len()), packs, |pack| {
            context.check_interrupt()?;
            context.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
            match repository.pack_directory(pack).map(drop) {
                Ok(())
                | Err(ReadError::Key(_) | ReadError::Fetch { source: StoreError::Cold { .. }, .. }) => {
                    Ok(None)
                }
                Err(error) if error.kind() == ErrorKind::Damage => Ok(Some(pack.name)),
                Err(error) => Err(CheckError::Read(error)),
            }
        })?;
    Ok(damaged.into_iter().flatten().collect())
}

impl PackResult {
    fn new(pack: &PackRow) -> Self {
        let (pack, bytes) = (pack.name, pack.sealed_len);
        Self {
            pack,
            byte_count: bytes,
            chunk_count: 0,
            faults: Vec::new(),
            has_vanished: false,
            directory: None,
        }
    }

    fn intact_directory(&self) -> Option<&PackDirectory> {
        self.directory.as_ref().filter(|_| self.is_intact())
    }

    /// True if every chunk of the pack is intact, even if the index disagrees.
    fn is_intact(&self) -> bool {
        self.faults.iter().all(|fault| matches!(fault, PackFault::Index(_) | PackFault::SidecarMismatch))
    }
}

/// Reports packs that an earlier check found damaged and this one has not read.
pub(crate) fn report_known_damage(
    context: &CheckContext<'_>,
    listing: &ObjectListing,
    findings: &mut FindingCollector,
    damage: &mut DamageMap,
) {
    for (pack, bad) in &context.repository.damage().packs {
        if damage.has_read(pack) || damage.pack_finding(pack).is_some() || !listing.packs.contains_key(pack) {
            continue;
        }
        let message = "it was found damaged earlier, and was not read this time";
        let id = findings.add_damage("pack-damaged", pack_key(pack), message, Remedy::Repair);
        findings.add_parts(id, bad.parts());
        damage.add_known(*pack, bad, id);
    }
}

/// Skips and reports packs in cold storage, which need a paid retrieval before they can be read.
fn skip_cold(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    chosen: &mut Vec<PackRow>,
    findings: &mut FindingCollector,
) -> Result<(), CheckError> {
    let names: Vec<PackName> = chosen.iter().map(|pack| pack.name).collect();
    let archive_statuses = context.repository.archive_status(&names)?;
    let mut is_warm = archive_statuses.iter().map(|warmth| *warmth == ArchiveStatus::Warm);
    let count_before = chosen.len();
    let mut bytes = 0u64;
    chosen.retain(|pack| {
        let keep = is_warm.next().unwrap_or(true);
        bytes = bytes.saturating_add(if keep { 0 } else { pack.sealed_len });
        keep
    });
    if chosen.len() < count_before {
        let reason = "they exist and have the right size, but their contents can only be read after \
            `lifeboat restore --warm-up`";
        findings.record_check(CheckRecord {
            subject: format!("{} packs ({bytes} bytes) in cold storage", count_before - chosen.len()),
            result: CheckResult::not_checked(reason),
            is_required: options.requires_all_selected(),
        });
    }
    Ok(())
}

fn report_pack(
    context: &CheckContext<'_>,
    result: PackResult,
    findings: &mut FindingCollector,
    damage: &mut DamageMap,
) {
    findings.counts.packs_read += 1;
    findings.counts.pack_bytes_read += result.byte_count;
    findings.counts.chunks_read += result.chunk_count;
    context.monitor.event(MonitorEvent::Advance { files: 1, bytes: result.byte_count });
    let key = pack_key(&result.pack);
    let mut chunk_finding = None;
    if !result.faults.iter().any(|fault| matches!(fault, PackFault::Cold)) {
        damage.mark_read(result.pack);
    }
    if result
        .faults
        .iter()
        .any(|fault| !matches!(fault, PackFault::Cold | PackFault::Index(_) | PackFault::SidecarMismatch))
    {
        damage.mark_damaged(result.pack);
    }
    let damaged_block_name = |fault: &PackFault| match fault {
        PackFault::Block(offset, _) => Some(part_of_block(*offset)),
        _ => None,
    };
    let blocks: BTreeSet<String> = result.faults.iter().filter_map(damaged_block_name).collect();
    for fault in result.faults {
        match fault {
            PackFault::SidecarMismatch => findings.pending_sidecar_checks.extend(ObjectKey::new(&key)),
            PackFault::Cold => findings.add_unchecked(&key, "it was moved to cold storage"),
            PackFault::Whole(code, what) => {
                let id = findings.add_damage(code, key.clone(), what, Remedy::Repair);
                findings.add_parts(id, [WHOLE_OBJECT.to_owned()]);
                damage.add_pack(result.pack, id);
            }
            PackFault::Partial(code, what) => {
                let id = findings.add_damage(code, key.clone(), what, Remedy::Repair);
                findings.add_parts(id, blocks.iter().cloned());
            }
            PackFault::Block(offset, what) => {
                let what = format!("its block at {offset} is damaged: {what}");
                let id = findings.add_damage("block-damaged", key.clone(), what, Remedy::Repair);
                findings.add_parts(id, [part_of_block(offset)]);
                damage.add_block(result.pack, offset, id);
            }
            PackFault::Chunk(chunk) => {
                let id = *chunk_finding.get_or_insert_with(|| {
                    let what = "it has chunks that do not match their ids";
                    findings.add_damage("chunk-mismatch", key.clone(), what, Remedy::Repair)
                });
                findings.add_parts(id, [part_of_chunk(&chunk)]);
                damage.add_chunk(result.pack, chunk, id);
            }
            PackFault::Index(IndexMismatch { missing_count: missing, spurious: invented }) => {
                let (missing, spurious_count) = (missing as u64, invented.len() as u64);
                let id = if missing > 0 {
                    let what = format!(
                        "the index lacks {} of this pack",
                        format::pluralize(missing, "chunk", "chunks")
                    );
                    // This check has published the pack again, so the next one finds all its chunks.
                    findings.add_damage("index-differs", key.clone(), what, Remedy::ReadData)
                } else {
                    let what = format!(
                        "the index lists {} that this pack lacks, or stores at another position",
                        format::pluralize(spurious_count, "chunk", "chunks")
                    );
                    findings.add_warning("index-lies", key.clone(), what, FALSE_INDEX_ADVICE)
                };
                invented.into_iter().for_each(|chunk| damage.add_chunk(result.pack, chunk, id));
            }
        }
    }
}

enum PackOpenError {
    Store(StoreError),
    Damaged(CryptoError),
}

fn read_pack(
    context: &CheckContext<'_>,
    pack: &PackRow,
    listing: &ObjectListing,
    checksums: &RowChecksums,
) -> Result<PackResult, CheckError> {
    let mut result = PackResult::new(pack);
    let key = pack_key(&pack.name);
    context.monitor.event(MonitorEvent::CurrentItem(&key));
    let whole_pack_fault = |code, what: String| PackFault::Whole(code, what);
    let identities = match context.repository.identities(pack.kind) {
        Ok(identities) => identities,
        Err(error) => return Err(CheckError::Read(error.into())),
    };
    let object_key = ObjectKey::new(key)?;
    let has_sidecar = listing.sidecars.get(&object_key).is_some_and(|sizes| sizes.sidecar.is_some());
    let opened = open_pack(context, pack, (&object_key, identities), has_sidecar, &mut result);
    let plain = match opened {
        Err(PackOpenError::Store(error)) if error.is_unreadable() => {
            result.faults.push(whole_pack_fault(
                "pack-damaged",
                format!("the disk cannot read all of it: {}", chain(&error)),
            ));
            find_damaged_blocks(context, pack, &mut result);
            return Ok(result);
        }
        Ok(plain) => plain,
        Err(PackOpenError::Store(error)) if error.kind() == ErrorKind::Damage => {
            result.has_vanished = matches!(error, StoreError::NotFound { .. });
            result.faults.push(whole_pack_fault("pack-missing", error.to_string()));
            return Ok(result);
        }
        // The pack was moved to cold storage since the last query.
        Err(PackOpenError::Store(StoreError::Cold { .. })) => {
            result.byte_count = 0;
            result.faults.push(PackFault::Cold);
            return Ok(result);
        }
        Err(PackOpenError::Store(error)) => return Err(error.into()),
        Err(PackOpenError::Damaged(error)) => {
            result
                .faults
                .push(whole_pack_fault("pack-damaged", format!("it does not decrypt: {}", chain(&error))));
            // Blocks before and after the damaged part may still be intact.
            find_damaged_blocks(context, pack, &mut result);
            return Ok(result);
        }
    };
    match directory_of(&plain) {
        Ok(directory) if directory.kind != pack.kind => {
            result.faults.push(whole_pack_fault("pack-swapped", "it has the wrong kind of chunks".into()));
        }
        Ok(directory) => {
            if let Some(difference) = rows::compare(context, &pack.name, &directory, checksums) {
                result.faults.push(PackFault::Index(difference));
            }
            check_blocks(context, &directory, &plain, &mut result)?;
            result.directory = Some(directory);
        }
        Err(what) => result.faults.push(whole_pack_fault("pack-damaged", what)),
    }
    Ok(result)
}

/// The plaintext of a pack: as stored, from another replica, or reconstructed from its sidecar.
fn open_pack(
    context: &CheckContext<'_>,
    pack: &PackRow,
    (key, identities): (&ObjectKey, &[Identity]),
    has_sidecar: bool,
    result: &mut PackResult,
) -> Result<Vec<u8>, PackOpenError> {
    let client = context.repository.repository().client();
    let open = |object: Bytes| sealed::open_owned(identities, object.into()).map_err(PackOpenError::Damaged);
    let reconstruct = || open(context.repository.fetch_repaired(pack)?).ok();
    let matches_sidecar = |object: &Bytes| {
        let sidecar = client.get_sidecar(key, pack.sealed_len).ok().flatten();
        sidecar.as_ref().and_then(Sidecar::parse).is_some_and(|sidecar| sidecar.matches_object(object))
    };
    let opened = with_refetch(
        |error| matches!(error, PackOpenError::Damaged(_)),
        || {
            let object = client.get_bounded(key, limits::PACK_MAX_BYTES).map_err(PackOpenError::Store)?;
            result.faults.extend(
                (has_sidecar && result.faults.is_empty() && !matches_sidecar(&object))
                    .then_some(PackFault::SidecarMismatch),
            );
            open(object)
        },
    );
    match opened {
        Err(PackOpenError::Store(error))
            if error.kind() != ErrorKind::Damage
                || error.is_not_found() && !client.repair_tracker().is_lost(key) =>
        {
            Err(PackOpenError::Store(error))
        }
        Err(error @ PackOpenError::Store(_)) => reconstruct().ok_or(error),
        Err(error) => repair_from_replicas(context, pack, key, identities).or_else(reconstruct).ok_or(error),
        Ok(plain) => Ok(plain),
    }
}

/// Heals a damaged pack from an intact replica. Returns the plaintext only if every bad copy was replaced,
/// since otherwise damage remains. The replacement has already been reported.
fn repair_from_replicas(
    context: &CheckContext<'_>,
    pack: &PackRow,
    key: &ObjectKey,
    identities: &[Identity],
) -> Option<Vec<u8>> {
    let open_if_intact = |body: &Bytes| {
        let plain = sealed::open(identities, body).ok().filter(|_| body.len() as u64 == pack.sealed_len)?;
        directory_of(&plain).is_ok().then_some(plain)
    };
    let client = context.repository.repository().client();
    let repaired = client.repair_copies(key, pack.sealed_len, &|body| open_if_intact(body).is_some())?;
    open_if_intact(&repaired.body).filter(|_| repaired.is_on_all_replicas)
}

/// Reads the directory in a pack's plaintext.
fn directory_of(plain: &[u8]) -> Result<PackDirectory, String> {
    let Some((_, trailer)) = plain.split_last_chunk::<TRAILER_BYTES>() else {
        return Err("it is too short for a pack".into());
    };
    let trailer = PackTrailer::decode(trailer, plain.len() as u64).map_err(|error| error.to_string())?;
    let start = usize::try_from(trailer.directory_offset).map_err(|error| error.to_string())?;
    // `PackTrailer::decode` has checked that this lies within the plaintext.
    let frame = &plain[start..start + trailer.directory_len as usize];
    PackDirectory::decode(frame, trailer.directory_offset).map_err(|error| error.to_string())
}

fn check_blocks(
    context: &CheckContext<'_>,
    directory: &PackDirectory,
    plain: &[u8],
    result: &mut PackResult,
) -> Result<(), CheckError> {
    let mut decompressor = new_decompressor()?;
    let mut raw = Vec::new();
    for block in &directory.blocks {
        context.check_interrupt()?;
        let start = block.offset as usize;
        // `PackDirectory::decode` has checked that the blocks fill the pack up to the directory.
        let frame = &plain[start..start + block.frame_len as usize];
        match decompressor.decompress_into(frame, block.raw_len as usize, &mut raw) {
            Ok(()) => check_chunks(context, directory.kind, block, &raw, result),
            Err(error) => result.faults.push(PackFault::Block(block.offset, chain(&error))),
        }
    }
    Ok(())
}

fn new_decompressor() -> Result<Decompressor, CheckError> {
    Decompressor::new().map_err(|error| CheckError::Read(ReadError::Setup(error)))
}

fn check_chunks(
    context: &CheckContext<'_>,
    kind: ChunkKind,
    block: &PackBlock,
    raw: &[u8],
    result: &mut PackResult,
) {
    let mut start = 0;
    for (id, len) in &block.chunks {
        let end = start + *len as usize;
        if !context.repository.verify(kind, id, &raw[start..end]) {
            result.faults.push(PackFault::Chunk(*id));
        }
        result.chunk_count += 1;
        start = end;
    }
}

/// Finds the intact blocks of a damaged pack, so that not everything in it counts as lost.
fn find_damaged_blocks(context: &CheckContext<'_>, pack: &PackRow, result: &mut PackResult) {
    let repository = context.repository;
    let mut damaged_blocks: Vec<(u32, String)> = Vec::new();
    for location in block_locations(context, pack) {
        if let Err(error) = repository.read_block(&location) {
            damaged_blocks.push((location.block_offset, chain(&error)));
        }
    }
    let Some(PackFault::Whole(code, what)) = result.faults.pop() else { return };
    // The pack is reported in any case: the damage may be in the padding or the directory.
    result.faults.push(PackFault::Partial(
        code,
        format!("{what} ({} of its blocks are damaged)", damaged_blocks.len()),
    ));
    result.faults.extend(damaged_blocks.into_iter().map(|(offset, what)| PackFault::Block(offset, what)));
}

/// The blocks of a pack from its own directory, or from the index if the directory is damaged.
fn block_locations(context: &CheckContext<'_>, pack: &PackRow) -> Vec<ChunkLocation> {
    let repository = context.repository;
    let mut locations: HashMap<u32, ChunkLocation> = HashMap::new();
    match repository.pack_directory(pack) {
        Ok(directory) => locations.extend(directory.blocks.iter().map(|block| {
            let location = ChunkLocation {
                pack: pack.name,
                kind: pack.kind,
                pack_len: pack.sealed_len,
                block_offset: block.offset,
                frame_len: block.frame_len,
                raw_len: block.raw_len,
                offset: 0,
                len: block.raw_len,
            };
            (block.offset, location)
        })),
        Err(_) => repository.index().for_each(|_, location| {
            if location.pack == pack.name {
                locations.entry(location.block_offset).or_insert(*location);
            }
        }),
    }
    let mut locations: Vec<ChunkLocation> = locations.into_values().collect();
    locations.sort_by_key(|location| location.block_offset);
    locations
}
