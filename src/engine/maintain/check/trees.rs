//! Checks trees: reads each distinct tree once, looks up every chunk in it, and adds the affected snapshots
//! and paths to the earlier findings.

use std::collections::{HashMap, HashSet};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::base::monitor::MonitorEvent;
use crate::index::rows::ChunkLocation;
use crate::maintain::check::CheckContext;
use crate::maintain::check::damage::{DamageMap, LostChunks};
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::{FindingCollector, FindingId};
use crate::pack::reader::pack_key;
use crate::repo::read::ReadError;
use crate::repo::read::damage::{part_of_block, part_of_chunk};
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::{Snapshot, snapshot_key};
use crate::repo::tree::lookup::show;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::store::kind::ObjectKind;

/// Maximum findings remembered per tree.
const CAUSES_MAX: usize = 64;

type TreeKey = [u8; 16];

/// A directory being walked.
struct DirFrame {
    entries: std::vec::IntoIter<TreeEntry>,
    path_len: usize,
    key: TreeKey,
    causes: Vec<FindingId>,
}

struct TreeChecker<'a, 'f> {
    context: &'a CheckContext<'a>,
    findings: &'f mut FindingCollector,
    lost: LostChunks,
    damage: &'f mut DamageMap,
    seen_trees: HashSet<TreeKey>,
    /// Damaged trees, with their findings.
    damaged_trees: HashMap<TreeKey, Vec<FindingId>>,
    /// Trees that cannot be read, with the finding.
    lost_trees: HashMap<TreeKey, FindingId>,
    missing_chunk_finding: Option<FindingId>,
    pack_findings: HashMap<PackName, FindingId>,
    /// Packs that snapshots need.
    used_packs: HashSet<PackName>,
    last_used_pack: Option<PackName>,
    /// Why a chunk could not be looked up.
    failure: Option<ReadError>,
    snapshot_id: String,
}

/// Walks the trees of all `snapshots`; returns the packs that they need.
pub(crate) fn check_trees(
    context: &CheckContext<'_>,
    snapshots: &[Snapshot],
    damage: &mut DamageMap,
    findings: &mut FindingCollector,
) -> Result<HashSet<PackName>, CheckError> {
    if !damage.is_empty() {
        // A pack that is not in the index may have an intact copy.
        context.repository.index_unindexed_packs().map_err(CheckError::Read)?;
    }
    let accepted = findings.accepted(context.repository.damage());
    let lost = damage.lost_chunks(context, &accepted)?;
    let mut checker = TreeChecker {
        context,
        findings,
        lost,
        damage,
        seen_trees: HashSet::new(),
        damaged_trees: HashMap::new(),
        lost_trees: HashMap::new(),
        missing_chunk_finding: None,
        pack_findings: HashMap::new(),
        used_packs: HashSet::new(),
        last_used_pack: None,
        failure: None,
        snapshot_id: String::new(),
    };
    let files = snapshots.len() as u64;
    context.monitor.event(MonitorEvent::Total { files, bytes: 0 });
    for snapshot in snapshots {
        context.monitor.event(MonitorEvent::CurrentItem(&snapshot.id.short()));
        checker.snapshot_id = snapshot.id.to_string();
        checker.check_snapshot(snapshot)?;
        context.monitor.event(MonitorEvent::Advance { files: 1, bytes: 0 });
    }
    checker.failure.map_or(Ok(checker.used_packs), |error| Err(CheckError::Read(error)))
}

impl TreeChecker<'_, '_> {
    fn check_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), CheckError> {
        let Some(root) = snapshot.root.decode() else {
            // `snapshot::decode` rejects such a record, but it is reported here as well.
            let key = snapshot_key(&snapshot.host, &snapshot.id);
            let finding =
                self.findings.add_damage("snapshot-damaged", key, "it has no root tree", Remedy::Repair);
            self.findings.add_lost_snapshot(finding, &self.snapshot_id);
            return Ok(());
        };
        let mut path = Vec::new();
        let mut stack: Vec<DirFrame> = Vec::new();
        let mut causes = Vec::new();
        self.enter(&root, &path, &mut stack, &mut causes)?;
        if let Some(finding) = self.lost_trees.get(&root.key(b"")) {
            self.findings.add_lost_snapshot(*finding, &self.snapshot_id);
        }
        while let Some(level) = stack.last_mut() {
            path.truncate(level.path_len);
            let Some(entry) = level.entries.next() else {
                if let Some(level) = stack.pop() {
                    let parent_causes = stack.last_mut().map_or(&mut causes, |level| &mut level.causes);
                    self.leave(level, parent_causes);
                }
                continue;
            };
            self.context.check_interrupt()?;
            path.push(b'/');
            path.extend_from_slice(&entry.name);
            match entry.kind {
                EntryKind::Dir => {
                    let mut causes = std::mem::take(&mut level.causes);
                    let depth = stack.len();
                    self.enter(&entry.chunks, &path, &mut stack, &mut causes)?;
                    stack[depth - 1].causes = causes;
                }
                EntryKind::File => {
                    let mut causes = std::mem::take(&mut level.causes);
                    self.check_file(&path, &entry, &mut causes)?;
                    level.causes = causes;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Enters the directory `list`, unless it was seen before; its findings are added to the parent's.
    fn enter(
        &mut self,
        list: &ChunkList,
        path: &[u8],
        stack: &mut Vec<DirFrame>,
        parent_causes: &mut Vec<FindingId>,
    ) -> Result<(), CheckError> {
        let key = list.key(b"");
        if !self.seen_trees.insert(key) {
            let known_causes = self.damaged_trees.get(&key).cloned().unwrap_or_default();
            known_causes.into_iter().for_each(|finding| self.record_affected(finding, parent_causes));
            return Ok(());
        }
        if stack.len() >= limits::TREE_DEPTH_MAX {
            return self.report_invalid_tree(key, path, "it is nested too deeply".into(), parent_causes);
        }
        match self.context.repository.read_tree(list) {
            Ok(entries) => {
                self.findings.counts.trees += 1;
                let ids = self.context.repository.resolve_chunk_list(list).map_err(CheckError::Read)?;
                for id in ids.iter().chain(&list.ids) {
                    self.locate(ChunkKind::Meta, id);
                }
                let entries = entries.into_iter();
                stack.push(DirFrame { entries, path_len: path.len(), key, causes: Vec::new() });
                Ok(())
            }
            Err(error) if error.kind() == ErrorKind::Damage => {
                let finding = match &error {
                    ReadError::Tree(_) | ReadError::Limit(_) => {
                        return self.report_invalid_tree(key, path, chain(&error), parent_causes);
                    }
                    error => self.finding_for_tree(list, error),
                };
                self.record_lost_tree(key, path, finding, parent_causes);
                Ok(())
            }
            Err(error) => Err(CheckError::Read(error)),
        }
    }

    fn report_invalid_tree(
        &mut self,
        key: TreeKey,
        path: &[u8],
        message: String,
        parent_causes: &mut Vec<FindingId>,
    ) -> Result<(), CheckError> {
        let object = format!("snapshot {} {}", self.snapshot_id, show(path));
        let finding = self.findings.add_damage("tree-damaged", object, message, Remedy::Repair);
        self.record_lost_tree(key, path, finding, parent_causes);
        Ok(())
    }

    fn record_lost_tree(
        &mut self,
        key: TreeKey,
        path: &[u8],
        finding: FindingId,
        parent_causes: &mut Vec<FindingId>,
    ) {
        self.findings.add_affected_path(finding, &format!("{}/", show(path).trim_end_matches('/')));
        self.findings.lost_directory_count += u64::from(!path.is_empty());
        self.lost_trees.insert(key, finding);
        self.damaged_trees.insert(key, vec![finding]);
        self.record_affected(finding, parent_causes);
    }

    fn leave(&mut self, frame: DirFrame, parent_causes: &mut Vec<FindingId>) {
        if frame.causes.is_empty() {
            return;
        }
        frame.causes.iter().for_each(|finding| push_cause(parent_causes, *finding));
        self.damaged_trees.insert(frame.key, frame.causes);
    }

    /// Records that `finding` affects the current snapshot, and adds it to the directory's `causes`.
    fn record_affected(&mut self, finding: FindingId, causes: &mut Vec<FindingId>) {
        self.findings.add_affected_snapshot(finding, &self.snapshot_id);
        push_cause(causes, finding);
    }

    fn check_file(
        &mut self,
        path: &[u8],
        entry: &TreeEntry,
        causes: &mut Vec<FindingId>,
    ) -> Result<(), CheckError> {
        self.findings.counts.files += 1;
        let mut bytes = 0u64;
        let mut is_len_unknown = false;
        let mut file_findings: Vec<FindingId> = Vec::new();
        let repository = self.context.repository;
        let result = repository.for_each_id(
            &entry.chunks,
            |error| error,
            |id| {
                self.findings.counts.chunks += 1;
                match self.locate(ChunkKind::Data, &id) {
                    Some(location) => bytes = bytes.saturating_add(u64::from(location.len)),
                    None => {
                        is_len_unknown = true;
                        let finding = self.lost.get(&id).unwrap_or_else(|| self.report_missing_chunk(&id));
                        push_cause(&mut file_findings, finding);
                    }
                }
                if let Some(finding) = self.lost.get(&id) {
                    push_cause(&mut file_findings, finding);
                }
                Ok(())
            },
        );
        if let Some(error) = self.failure.take() {
            return Err(CheckError::Read(error));
        }
        match result {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::Damage => {
                is_len_unknown = true;
                let finding = self.finding_for_tree(&entry.chunks, &error);
                push_cause(&mut file_findings, finding);
            }
            Err(error) => return Err(CheckError::Read(error)),
        }
        if !is_len_unknown && bytes != entry.content_bytes() {
            let object = format!("snapshot {} {}", self.snapshot_id, show(path));
            let message = format!("its chunks have {bytes} bytes instead of {}", entry.content_bytes());
            let finding = self.findings.add_damage("file-length", object, message, Remedy::Repair);
            push_cause(&mut file_findings, finding);
        }
        if let Some(first) = file_findings.first() {
            let display_path = show(path);
            self.findings.add_lost_file(&self.snapshot_id, &display_path, *first);
            for finding in file_findings {
                self.findings.add_affected_path(finding, &display_path);
                self.record_affected(finding, causes);
            }
        }
        Ok(())
    }

    /// The location of a chunk; marks its pack as needed.
    fn locate(&mut self, kind: ChunkKind, id: &ChunkId) -> Option<ChunkLocation> {
        if let Some(finding) = self.lost.salvage_finding(id) {
            self.findings.mark_needs_salvage(finding);
        }
        match self.context.repository.locate(kind, id) {
            Ok(location) => {
                // Most chunks are in the same pack as the one before.
                if self.last_used_pack != Some(location.pack) {
                    self.last_used_pack = Some(location.pack);
                    self.used_packs.insert(location.pack);
                }
                Some(location)
            }
            Err(ReadError::Missing { .. }) => None,
            Err(error) => {
                self.failure.get_or_insert(error);
                None
            }
        }
    }

    fn report_missing_chunk(&mut self, id: &ChunkId) -> FindingId {
        let findings = &mut *self.findings;
        let finding = *self.missing_chunk_finding.get_or_insert_with(|| {
            findings.add_damage(
                "chunk-missing",
                ObjectKind::Segment.prefix(),
                "snapshots need chunks that no pack has",
                Remedy::Repair,
            )
        });
        findings.add_parts(finding, [part_of_chunk(id)]);
        finding
    }

    /// The finding that explains why the tree or list in the meta chunks `list` cannot be read.
    fn finding_for_tree(&mut self, list: &ChunkList, error: &ReadError) -> FindingId {
        let known_finding = list.ids.iter().find_map(|id| self.lost.get(id));
        let pack = match error {
            ReadError::Fetch { pack, .. }
            | ReadError::Pack { pack, .. }
            | ReadError::Mismatch { pack, .. } => Some(*pack),
            _ => None,
        };
        if let Some(finding) = known_finding.or(pack.and_then(|pack| self.damage.pack_finding(&pack))) {
            return finding;
        }
        match (pack, error) {
            (Some(pack), _) => self.finding_for_pack(pack, list, error),
            (None, ReadError::Missing { id }) => self.report_missing_chunk(id),
            (None, error) => {
                let object = self.snapshot_id.clone();
                let finding = self.findings.add_damage("tree-damaged", object, chain(error), Remedy::Repair);
                self.findings.add_parts(finding, list.ids.iter().map(part_of_chunk));
                finding
            }
        }
    }

    /// Records that `list` cannot be read from `pack`, and returns the finding for that pack.
    fn finding_for_pack(&mut self, pack: PackName, list: &ChunkList, error: &ReadError) -> FindingId {
        let findings = &mut *self.findings;
        let finding = *self.pack_findings.entry(pack).or_insert_with(|| {
            findings.add_damage("pack-damaged", pack_key(&pack), chain(error), Remedy::Repair)
        });
        self.damage.mark_damaged(pack);
        for id in &list.ids {
            let location = self.context.repository.locate(ChunkKind::Meta, id);
            if let Some(location) = location.ok().filter(|location| location.pack == pack) {
                findings.add_parts(finding, [part_of_block(location.block_offset)]);
                self.damage.add_block(pack, location.block_offset, finding);
            }
        }
        finding
    }
}

fn push_cause(causes: &mut Vec<FindingId>, finding: FindingId) {
    if causes.len() < CAUSES_MAX && !causes.contains(&finding) {
        causes.push(finding);
    }
}
