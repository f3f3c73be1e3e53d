//! The findings of a check, and the consequences of each.

mod repairable;

use std::collections::{BTreeSet, HashSet};

use serde::Serialize;

use crate::base::check::{CheckRecord, CheckResult};
use crate::base::error_kind::ErrorKind;
use crate::base::ids::{PackName, SnapshotId};
use crate::base::time::Timestamp;
use crate::pack::reader::pack_name;
use crate::repo::read::damage::KnownDamage;
use crate::repo::read::verified::VerifiedPacks;
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::Snapshot;
use crate::store::key::ObjectKey;
use crate::text::format;

const CHECK_SCHEMA: &str = "lifeboat.check/1";
/// Consequence text for a harmless finding. Covers only this finding: others may involve losses.
pub(crate) const NO_LOSS: &str = "this causes no data loss";
const SALVAGEABLE: &str = "the data that snapshots need is still readable, and should be stored again";
const UNPROVEN: &str = "too few replicas responded to determine whether anything is lost";
/// Maximum snapshots and paths listed per finding; the rest are only counted.
const LISTED_MAX: usize = 20;
/// Maximum lost files listed; the rest are only counted.
const LOST_FILES_MAX: usize = 1000;
/// Maximum findings kept; the rest are only counted.
const FINDINGS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CheckSeverity {
    Accepted,
    /// Worth knowing; nothing is lost.
    Warning,
    /// Data is missing or wrong.
    Damage,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Consequence {
    /// An explanation, if the lists are not enough.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// Ids of the first affected snapshots.
    pub snapshots: Vec<String>,
    pub snapshot_count: u64,
    /// The first paths with lost contents or unreadable directories.
    pub paths: Vec<String>,
    pub path_count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CheckFinding {
    pub severity: CheckSeverity,
    /// The kind of finding, for scripts: `pack-missing`, `segment-damaged`, …
    pub code: &'static str,
    /// The object's key, or a prefix if many are affected.
    pub object: String,
    pub what: String,
    pub consequence: Consequence,
    /// The remedy as text, or other advice if there is no remedy.
    pub advice: String,
    pub remedy: Remedy,
    /// True if the object can be reconstructed from parity or a redundant copy.
    pub is_mendable: bool,
    /// True if the object is damaged and nothing needs it, so `repair` quarantines it.
    #[serde(skip)]
    pub is_useless: bool,
    /// The damaged parts of the object, if `what` does not identify them. Accepting the finding covers only
    /// these parts, not later damage to the same object.
    #[serde(skip)]
    pub parts: BTreeSet<String>,
    /// Notes saved for later checks when the finding is accepted.
    #[serde(skip)]
    pub witnesses: BTreeSet<String>,
}

impl CheckFinding {
    fn set_remedy(&mut self, remedy: Remedy) {
        (self.advice, self.remedy) = (remedy.advice(None), remedy);
    }

    /// True if the finding is caused by a missing object.
    fn is_missing_object(&self) -> bool {
        self.code.ends_with("-missing")
            || ["chain-gap", "chain-head", "segment-chain", "snapshot-segments", "pack-unindexed"]
                .contains(&self.code)
            || ["no-slot", "no-snapshot", "slot-removed"].contains(&self.code)
    }

    /// The key under which an acceptance is stored. Codes that can describe the same pack damage share a key.
    fn acceptance_key(&self) -> String {
        let code = match self.code {
            "pack-swapped" | "block-damaged" | "chunk-mismatch" => "pack-damaged",
            code => code,
        };
        format!("{code} {}", self.object)
    }

    fn damaged_parts(&self) -> BTreeSet<String> {
        if self.parts.is_empty() { [self.what.clone()].into() } else { self.parts.clone() }
    }

    fn is_accepted(&self, known_damage: &KnownDamage) -> bool {
        if self.parts.is_empty() {
            known_damage.has_accepted_description(&self.acceptance_key(), &self.what)
        } else {
            known_damage.has_accepted(&self.acceptance_key(), &self.parts)
        }
    }
}

/// A file that cannot be restored completely.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LostFile {
    pub snapshot: String,
    /// The path, for display: invalid UTF-8 is replaced.
    pub path: String,
    pub why: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CheckCounts {
    pub slots: u64,
    pub segments: u64,
    pub packs: u64,
    pub condemned_packs: u64,
    pub sessions: u64,
    pub snapshots: u64,
    /// Distinct trees.
    pub trees: u64,
    pub files: u64,
    /// References to chunks.
    pub chunks: u64,
    pub packs_read: u64,
    pub pack_bytes_read: u64,
    pub chunks_read: u64,
    /// Objects without the parity or redundant copy that they should have.
    pub unprotected_objects: u64,
}

#[derive(Clone, Debug, Serialize)]
pub struct CheckReport {
    pub schema: &'static str,
    /// The problems, in the order in which they were found.
    pub findings: Vec<CheckFinding>,
    /// Number of damage findings, including unlisted ones.
    pub damage_count: u64,
    /// Of these, the ones that are repairable from parity or a redundant copy.
    pub mendable_count: u64,
    pub warning_count: u64,
    /// Remarks that may be of interest, although nothing is wrong.
    pub remarks: Vec<String>,
    /// The result of reading packs, and every other part that was not checked.
    pub checks: Vec<CheckRecord>,
    /// True if no snapshot was checked because the key's role cannot read snapshots.
    #[serde(skip)]
    pub lacks_key: bool,
    /// The kind of error, if the store refused to return some snapshot.
    #[serde(skip)]
    pub withheld: Option<ErrorKind>,
    pub counts: CheckCounts,
    /// The first thousand files with lost contents.
    pub lost_files: Vec<LostFile>,
    /// Number of files with lost contents; a file in several snapshots counts once.
    pub lost_file_count: u64,
    /// Directories whose list of files is lost, with everything below them.
    pub lost_directory_count: u64,
    /// Ids of snapshots that are completely lost.
    pub lost_snapshots: BTreeSet<String>,
    /// The known damage, to be recorded for later checks and backups.
    #[serde(skip)]
    pub known: KnownDamage,
    /// Pairs of a lost snapshot's key and its successor's. The chain gap before the successor is the same loss.
    #[serde(skip)]
    pub successors: Vec<(String, String)>,
    #[serde(flatten)]
    pub readings: PackVerification,
}

/// Packs that were read completely, in this run and in earlier ones.
#[derive(Clone, Debug, Default, Serialize)]
pub struct PackVerification {
    pub coverage: ReadCoverage,
    /// All verified packs, including those from this run.
    #[serde(skip)]
    pub verified: VerifiedPacks,
    /// Packs verified in this run, to be recorded for later runs.
    #[serde(skip)]
    pub fresh: VerifiedPacks,
}

impl CheckReport {
    /// Accepts the present damage of `object`; returns false if there is none.
    pub fn accept(&mut self, object: &str) -> bool {
        let mut has_match = false;
        let is_successor =
            |key: &String| self.successors.iter().any(|(lost, next)| lost == object && next == key);
        let remedy = Remedy::accept(object);
        let matches_object = |one: &&CheckFinding| {
            let is_below = object.ends_with('/') && one.object.starts_with(object);
            one.object == object
                || one.remedy == remedy
                || one.code == "chain-gap" && is_successor(&one.object)
                || one.code == "snapshot-unlisted" && is_below
        };
        for finding in self.findings.iter().filter(matches_object) {
            let parts = self.known.accepted.entry(finding.acceptance_key()).or_default();
            parts.extend(finding.damaged_parts());
            parts.extend(finding.witnesses.iter().cloned());
            has_match = true;
        }
        has_match
    }

    /// The snapshots whose predecessors are missing, unless that is accepted.
    pub fn chain_gaps(&self) -> Vec<String> {
        let is_gap = |one: &&CheckFinding| one.code == "chain-gap" && one.severity == CheckSeverity::Damage;
        self.findings.iter().filter(is_gap).map(|one| one.object.clone()).collect()
    }

    /// Marks the findings that somebody has accepted.
    pub fn mark_accepted(&mut self) {
        for finding in self.findings.iter_mut().filter(|finding| finding.is_accepted(&self.known)) {
            match finding.severity {
                CheckSeverity::Damage => {
                    self.damage_count -= 1;
                    self.mendable_count -= u64::from(finding.is_mendable);
                }
                CheckSeverity::Warning => self.warning_count -= 1,
                CheckSeverity::Accepted => {}
            }
            finding.severity = CheckSeverity::Accepted;
        }
    }

    /// The first remedy to apply for the findings that have not been accepted.
    pub fn remedy(&self) -> Remedy {
        let unaccepted = self.findings.iter().filter(|one| one.severity != CheckSeverity::Accepted);
        Remedy::most_urgent(unaccepted.map(|one| one.remedy.clone()))
    }

    /// True if all damage was found by reading pack contents, in this run or an earlier one.
    pub fn is_only_pack_damage(&self) -> bool {
        let is_known = |one: &CheckFinding| {
            pack_name(&one.object).is_some_and(|name| self.known.packs.contains_key(&name))
        };
        self.findings.iter().filter(|one| one.severity == CheckSeverity::Damage).all(is_known)
    }

    /// The extent of the damage, such as `1 whole snapshot is lost, 3 files have lost data`.
    pub fn describe_losses(&self) -> String {
        let parts = [
            (self.lost_snapshots.len() as u64, "whole snapshot is lost", "whole snapshots are lost"),
            (self.lost_directory_count, "whole directory is lost", "whole directories are lost"),
            (self.lost_file_count, "file has lost data", "files have lost data"),
        ];
        let lost = parts.iter().filter(|(count, ..)| *count > 0);
        let lost: Vec<String> = lost.map(|(count, one, many)| format::pluralize(*count, one, many)).collect();
        if self.findings.iter().any(|one| one.code == "no-snapshot") {
            return "nothing can be restored".into();
        }
        if lost.is_empty()
            && self.findings.iter().any(|one| ["parity-exceeded", "parity-differs"].contains(&one.code))
        {
            return "the extent of the loss is not known yet".into();
        }
        if lost.is_empty() { "no file has lost data".into() } else { lost.join(", ") }
    }

    /// The parts that were not checked, each with the reason.
    pub fn unchecked(&self) -> Vec<String> {
        let text =
            |check: &CheckRecord| format!("{}: {}", check.subject, check.result.reason().unwrap_or_default());
        self.checks.iter().filter(|check| check.is_not_checked()).map(text).collect()
    }

    /// True if a part that was asked for was not checked.
    pub fn is_partial(&self) -> bool {
        self.checks.iter().any(|check| check.is_not_checked() && check.is_required)
    }

    /// `Damage` if damage was found; otherwise why snapshots could not be checked, if some could not.
    pub fn failure(&self) -> Option<ErrorKind> {
        if self.damage_count > 0 {
            Some(ErrorKind::Damage)
        } else {
            self.lacks_key.then_some(ErrorKind::Key).or(self.withheld)
        }
    }
}

pub(crate) type FindingId = u32;

/// How much of the repository was read completely, and when.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ReadCoverage {
    /// Packs in use; in a sharded run, only this shard's packs.
    pub packs: u64,
    pub never_read: u64,
    /// Packs that were not read within the requested time.
    pub overdue: u64,
    /// When the least recently read pack was read; `None` if some pack was never read.
    pub oldest: Option<Timestamp>,
}

#[derive(Debug, Default)]
pub(crate) struct FindingCollector {
    findings: Vec<CheckFinding>,
    last_snapshot: Vec<Option<String>>,
    damage_count: u64,
    warning_count: u64,
    remarks: Vec<String>,
    checks: Vec<CheckRecord>,
    lost_files: Vec<LostFile>,
    lost_file_count: u64,
    pub lost_directory_count: u64,
    lost_snapshots: BTreeSet<String>,
    /// See [`CheckReport::successors`].
    pub successors: Vec<(String, String)>,
    /// Snapshots that any finding affects.
    affected_snapshots: BTreeSet<SnapshotId>,
    /// Findings about locations that hold the only readable copy of a needed chunk.
    salvaged: HashSet<FindingId>,
    /// Packs and WAL files that are still to be compared with their sidecars.
    pub pending_sidecar_checks: HashSet<ObjectKey>,
    /// Whether the key's role cannot read snapshots.
    pub lacks_key: bool,
    /// See [`CheckReport::withheld`].
    pub withheld: Option<ErrorKind>,
    pub counts: CheckCounts,
}

impl FindingCollector {
    pub(crate) fn add_damage(
        &mut self,
        code: &'static str,
        object: impl Into<String>,
        message: impl Into<String>,
        remedy: Remedy,
    ) -> FindingId {
        self.damage_count += 1;
        self.add(CheckSeverity::Damage, code, object.into(), message.into(), remedy.advice(None), remedy)
    }

    /// Reports a damaged object that nothing needs.
    pub(crate) fn add_unneeded_damage(
        &mut self,
        code: &'static str,
        object: &str,
        message: String,
    ) -> FindingId {
        let id = self.add_damage(code, object, message, Remedy::Repair);
        if let Some(finding) = self.findings.get_mut(id as usize).filter(|finding| finding.object == object) {
            finding.is_useless = true;
        }
        id
    }

    /// Reports something that is worth knowing, and needs no remedy.
    pub(crate) fn add_warning(
        &mut self,
        code: &'static str,
        object: impl Into<String>,
        message: impl Into<String>,
        advice: &str,
    ) -> FindingId {
        self.warning_count += 1;
        self.add(CheckSeverity::Warning, code, object.into(), message.into(), advice.into(), Remedy::None)
    }

    fn add(
        &mut self,
        severity: CheckSeverity,
        code: &'static str,
        object: String,
        what: String,
        advice: String,
        remedy: Remedy,
    ) -> FindingId {
        if self.findings.len() >= FINDINGS_MAX {
            // Past the limit, a finding is only counted; its consequences go to the last listed finding.
            return FINDINGS_MAX as u32 - 1;
        }
        let consequence = Consequence::default();
        let (parts, witnesses) = (BTreeSet::new(), BTreeSet::new());
        self.findings.push(CheckFinding {
            severity,
            code,
            object,
            what,
            consequence,
            advice,
            remedy,
            is_mendable: false,
            is_useless: false,
            parts,
            witnesses,
        });
        self.last_snapshot.push(None);
        self.findings.len() as u32 - 1
    }

    pub(crate) fn explain(&mut self, finding: FindingId, text: impl Into<String>) {
        if let Some(finding) = self.findings.get_mut(finding as usize) {
            finding.consequence.text = text.into();
        }
    }

    /// Records which parts of the object `finding` covers. Each part needs a unique name.
    pub(crate) fn add_parts(&mut self, finding: FindingId, parts: impl IntoIterator<Item = String>) {
        if let Some(finding) = self.findings.get_mut(finding as usize) {
            finding.parts.extend(parts);
        }
    }

    /// Adds notes to be saved if `finding` is accepted.
    pub(crate) fn add_witnesses(&mut self, finding: FindingId, witnesses: impl IntoIterator<Item = String>) {
        if let Some(finding) = self.findings.get_mut(finding as usize) {
            finding.witnesses.extend(witnesses);
        }
    }

    /// The findings that somebody has accepted.
    pub(crate) fn accepted(&self, known: &KnownDamage) -> HashSet<FindingId> {
        let accepted = self.findings.iter().enumerate().filter(|(_, finding)| finding.is_accepted(known));
        accepted.map(|(at, _)| at as FindingId).collect()
    }

    /// Records that `finding` affects `snapshot`. Finish each snapshot before the next, or it counts twice.
    pub(crate) fn add_affected_snapshot(&mut self, finding: FindingId, snapshot: &str) {
        let Some(last) = self.last_snapshot.get_mut(finding as usize) else { return };
        if last.as_deref() == Some(snapshot) {
            return;
        }
        *last = Some(snapshot.to_owned());
        self.affected_snapshots.extend(SnapshotId::parse(snapshot));
        let consequence = &mut self.findings[finding as usize].consequence;
        consequence.snapshot_count += 1;
        if consequence.snapshots.len() < LISTED_MAX {
            consequence.snapshots.push(snapshot.to_owned());
        }
    }

    /// Records which `snapshots` are damaged, and clears the acceptance for lost records that have reappeared.
    /// A stale acceptance would hide the next loss.
    pub(crate) fn update_known_damage(&self, known: &mut KnownDamage, snapshots: &[Snapshot]) {
        known.snapshots =
            snapshots.iter().map(|one| one.id).filter(|id| self.affected_snapshots.contains(id)).collect();
        let current_keys: HashSet<String> = self.findings.iter().map(CheckFinding::acceptance_key).collect();
        let is_snapshot_record_key = |key: &str| {
            ["snapshot-missing ", "snapshot-unlisted ", "chain-gap "].iter().any(|code| key.starts_with(code))
        };
        known.accepted.retain(|key, _| !is_snapshot_record_key(key) || current_keys.contains(key));
    }

    /// Records that `snapshot` is completely lost because of `finding`.
    pub(crate) fn add_lost_snapshot(&mut self, finding: FindingId, snapshot: &str) {
        self.add_affected_snapshot(finding, snapshot);
        self.explain(finding, "the snapshot cannot be restored");
        self.lost_snapshots.insert(snapshot.to_owned());
    }

    /// Records that the entry at `path` is wholly or partly lost because of `finding`.
    pub(crate) fn add_affected_path(&mut self, finding: FindingId, path: &str) {
        let Some(entry) = self.findings.get_mut(finding as usize) else { return };
        entry.consequence.path_count += 1;
        if entry.consequence.paths.len() < LISTED_MAX {
            entry.consequence.paths.push(path.to_owned());
        }
    }

    /// Records that a snapshot needs a chunk that can only be salvaged from the location of `finding`.
    pub(crate) fn mark_needs_salvage(&mut self, finding: FindingId) {
        self.salvaged.insert(finding);
    }

    /// Adds a file that cannot be restored completely.
    pub(crate) fn add_lost_file(&mut self, snapshot: &str, path: &str, finding: FindingId) {
        self.lost_file_count += 1;
        if self.lost_files.len() < LOST_FILES_MAX {
            let why = self
                .findings
                .get(finding as usize)
                .map_or_else(String::new, |finding| format!("{}: {}", finding.object, finding.what));
            self.lost_files.push(LostFile { snapshot: snapshot.into(), path: path.into(), why });
        }
    }

    pub(crate) fn add_remark(&mut self, text: String) {
        self.remarks.push(text);
    }

    pub(crate) fn record_check(&mut self, check: CheckRecord) {
        self.checks.push(check);
    }

    /// Adds a part that could not be checked, although it was asked for.
    pub(crate) fn add_unchecked(&mut self, subject: &str, reason: impl Into<String>) {
        self.record_check(CheckRecord::required(subject, CheckResult::not_checked(reason)));
    }

    /// Adds a part that could not be checked, and that no restore needs.
    pub(crate) fn add_unchecked_optional(&mut self, subject: &str, reason: impl Into<String>) {
        self.record_check(CheckRecord::optional(subject, CheckResult::not_checked(reason)));
    }

    pub(crate) fn damaged_objects(&self) -> impl Iterator<Item = String> {
        self.findings
            .iter()
            .filter(|finding| finding.severity == CheckSeverity::Damage)
            .map(|finding| finding.object.clone())
    }

    /// Downgrades harmless damage to warnings; call after checking all trees. Applies to missing or `known`
    /// damaged packs whose contents were stored again. Also applies to segments, unless the index lacks
    /// entries that snapshots need (`is_index_incomplete`).
    pub(crate) fn downgrade_harmless(
        &mut self,
        known: &KnownDamage,
        used_packs: &HashSet<PackName>,
        is_index_incomplete: bool,
    ) {
        let is_index_incomplete =
            is_index_incomplete || self.findings.iter().any(|finding| finding.code == "chunk-missing");
        let harmful = self.findings.iter().filter(|finding| finding.consequence.snapshot_count > 0);
        let harmful_objects: HashSet<String> = harmful.map(|finding| finding.object.clone()).collect();
        let salvaged = self.salvaged.iter().filter_map(|finding| self.findings.get(*finding as usize));
        let salvaged: HashSet<String> = salvaged.map(|finding| finding.object.clone()).collect();
        for finding in &mut self.findings {
            if salvaged.contains(&finding.object) && !harmful_objects.contains(&finding.object) {
                finding.consequence.text = SALVAGEABLE.into();
                continue;
            }
            let is_known = || pack_name(&finding.object).is_some_and(|name| known.packs.contains_key(&name));
            let may_downgrade = match finding.code {
                "pack-missing" => true,
                // Readers may cope with the wrong length, but `prune` does not.
                "pack-size" => pack_name(&finding.object).is_some_and(|name| !used_packs.contains(&name)),
                "pack-damaged" | "pack-swapped" | "block-damaged" | "chunk-mismatch" => is_known(),
                "segment-damaged" | "segment-chain" | "snapshot-segments" => !is_index_incomplete,
                _ => false,
            };
            let consequence = &mut finding.consequence;
            let affected_count = consequence.snapshot_count + consequence.path_count;
            if finding.severity == CheckSeverity::Damage && may_downgrade && affected_count == 0 {
                finding.severity = CheckSeverity::Warning;
                consequence.text =
                    if harmful_objects.contains(&finding.object) { "" } else { NO_LOSS }.into();
                // `prune` refuses a segment that it cannot read, even if nothing needs it.
                if !finding.is_useless {
                    finding.set_remedy(Remedy::None);
                }
                self.damage_count -= 1;
                self.warning_count += 1;
            }
        }
    }

    /// Adjusts the findings while `replica` is unreachable: it may have what the others lack, so no remedy discards
    /// anything until it is back. If `is_unsure`, too few replicas responded to report anything as missing.
    pub(crate) fn adjust_for_offline_replica(&mut self, replica: &str, is_unsure: bool) {
        for finding in self.findings.iter_mut().filter(|finding| finding.severity == CheckSeverity::Damage) {
            let is_unproven = is_unsure && finding.is_missing_object();
            if is_unproven || finding.remedy.needs_decision() {
                finding.set_remedy(Remedy::Sync { replica: Some(replica.into()) });
            }
            if is_unproven {
                finding.severity = CheckSeverity::Warning;
                finding.consequence = Consequence { text: UNPROVEN.into(), ..Consequence::default() };
                self.damage_count -= 1;
                self.warning_count += 1;
            }
        }
        if self.damage_count == 0 && is_unsure {
            (self.lost_file_count, self.lost_directory_count) = (0, 0);
            self.lost_files.clear();
            self.lost_snapshots.clear();
        }
    }

    /// The report; `known` is the damage known after this check.
    pub(crate) fn finish(self, known: KnownDamage, readings: PackVerification) -> CheckReport {
        CheckReport {
            schema: CHECK_SCHEMA,
            mendable_count: self.repairable_objects().count() as u64,
            findings: self.findings,
            damage_count: self.damage_count,
            warning_count: self.warning_count,
            remarks: self.remarks,
            checks: self.checks,
            lacks_key: self.lacks_key,
            withheld: self.withheld,
            counts: self.counts,
            lost_files: self.lost_files,
            lost_file_count: self.lost_file_count,
            lost_directory_count: self.lost_directory_count,
            lost_snapshots: self.lost_snapshots,
            known,
            successors: self.successors,
            readings,
        }
    }
}
