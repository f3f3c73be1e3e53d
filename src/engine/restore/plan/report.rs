//! Writes a plan as JSON, entry by entry, so that a large one needs no second copy in memory.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use serde::ser::{SerializeMap as _, SerializeSeq as _};
use serde::{Serialize, Serializer};

use crate::repo::tree::EntryKind;
use crate::restore::cold::ColdCounts;
use crate::restore::plan::items::EntryAction;
use crate::restore::plan::{RestorePlan, SCHEMA};
use crate::restore::summary::EntryFailure;

impl Serialize for RestorePlan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("schema", SCHEMA)?;
        map.serialize_entry("snapshot", &self.snapshot)?;
        map.serialize_entry("target", &self.target.to_string_lossy())?;
        map.serialize_entry("resumes", &self.resumes)?;
        map.serialize_entry("counts", self.counts())?;
        map.serialize_entry("unmatched", self.unmatched_includes())?;
        map.serialize_entry("incomplete_count", &self.incomplete.count)?;
        map.serialize_entry("incomplete", &self.incomplete.named)?;
        map.serialize_entry("warnings", self.warnings())?;
        map.serialize_entry("packs", &PacksJson(self))?;
        map.serialize_entry("cold", &ColdCounts::of(self.cold_packs()))?;
        map.serialize_entry("cold_packs", self.cold_packs())?;
        map.serialize_entry("entries", &PlanEntriesJson(self))?;
        map.end()
    }
}

impl RestorePlan {
    /// The whole path of an entry that the plan names, for messages.
    pub fn full_path_of(&self, entry: &EntryFailure) -> String {
        entry.full_path(&self.target)
    }

    /// Calls `visit` for every entry that is not up to date, with its path, the planned action, and the reason if it is
    /// not restored.
    pub fn for_each_change(&self, mut visit: impl FnMut(&[u8], EntryAction, Option<&str>)) {
        for number in 0..self.items.len() {
            let action = self.items.get(number).action;
            if action != EntryAction::Unchanged {
                let reason = self.items.extra(number).and_then(|extra| extra.reason.as_deref());
                visit(&self.items.path(number), action, reason);
            }
        }
        for deletion in &self.deletions {
            visit(&deletion.path(&self.items), EntryAction::Delete, None);
        }
    }
}

#[derive(Serialize)]
struct PlanEntryJson<'a> {
    /// The path below the target, if it is valid UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<&'a str>,
    /// The path in base64, if it is not valid UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    path64: Option<String>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    kind: Option<EntryKind>,
    action: EntryAction,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
}

struct PlanEntriesJson<'a>(&'a RestorePlan);

impl Serialize for PlanEntriesJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let plan = self.0;
        let mut list = serializer.serialize_seq(None)?;
        for number in 0..plan.items.len() {
            let item = plan.items.get(number);
            if item.is_ancestor && item.action == EntryAction::Unchanged {
                continue;
            }
            let path = plan.items.path(number);
            list.serialize_element(&PlanEntryJson {
                kind: Some(item.kind),
                action: item.action,
                size: (item.kind == EntryKind::File).then_some(item.size),
                reason: plan.items.extra(number).and_then(|extra| extra.reason.as_deref()),
                ..entry_json(&path)
            })?;
        }
        for deletion in &plan.deletions {
            list.serialize_element(&entry_json(&deletion.path(&plan.items)))?;
        }
        list.end()
    }
}

fn entry_json(path: &[u8]) -> PlanEntryJson<'_> {
    let text = std::str::from_utf8(path).ok();
    let path_base64 = text.is_none().then(|| BASE64.encode(path));
    PlanEntryJson {
        path: text,
        path64: path_base64,
        kind: None,
        action: EntryAction::Delete,
        size: None,
        reason: None,
    }
}

/// The packs of a plan, with the ranges read from each.
struct PacksJson<'a>(&'a RestorePlan);

#[derive(Serialize)]
struct PackJson {
    pack: crate::base::ids::PackName,
    /// Offsets and lengths in the pack's plaintext.
    ranges: Vec<(u64, u64)>,
}

impl Serialize for PacksJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let plan = self.0;
        let mut list = serializer.serialize_seq(None)?;
        for spans in plan.schedule.spans.chunk_by(|one, two| one.pack == two.pack) {
            let ranges = spans
                .iter()
                .map(|span| (span.plain_range.start, span.plain_range.end - span.plain_range.start));
            let pack = plan.packs[spans[0].pack as usize].name;
            list.serialize_element(&PackJson { pack, ranges: ranges.collect() })?;
        }
        list.end()
    }
}
