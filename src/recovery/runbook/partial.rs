//! Says what is missing after a step in which one of Lifeboat's own commands succeeded only in part.

use engine::base::error_kind::ErrorKind;
use engine::text::format::pluralize;
use serde_json::Value;

use crate::runbook::model::DAMAGED_TAG;

const BUILTIN_KINDS: [&str; 7] = ["recover", "backup", "restore", "rescue", "drill", "database", "plan"];
/// Maximum unrestored entries listed by name.
const NAMED_MAX: usize = 5;

/// Why a step that counts as done was not a full success.
pub(crate) struct PartialSuccess {
    pub kind: ErrorKind,
    pub why: String,
}

impl PartialSuccess {
    /// Classifies a step of `step_kind` whose command exited with `status` and printed `output`.
    pub(crate) fn of(step_kind: &str, status: Option<i64>, output: &Value) -> Option<Self> {
        let status = status.filter(|_| BUILTIN_KINDS.contains(&step_kind))?;
        let kind = ErrorKind::ALL.into_iter().find(|kind| i64::from(kind.exit_status()) == status);
        if kind != Some(ErrorKind::Partial) && has_restored_damaged_state(output) {
            let why = format!("it restored a snapshot that is tagged `{DAMAGED_TAG}`");
            return Some(Self { kind: ErrorKind::Partial, why });
        }
        let kind = kind?;
        let why = match (output["summary"].as_str(), kind, step_kind) {
            (Some(summary), _, _) => summary.to_owned(),
            (None, ErrorKind::Partial, "restore") => describe_unrestored(output),
            (None, ErrorKind::Partial, other) if other != "backup" => "a part of it was not done".to_owned(),
            _ => kind.description().to_owned(),
        };
        Some(Self { kind, why })
    }

    /// The reason, if some of the work was not done. A late or degraded step has completed its work.
    pub(crate) fn incomplete_reason(self) -> Option<String> {
        matches!(self.kind, ErrorKind::Partial | ErrorKind::Damage).then_some(self.why)
    }
}

/// A point-in-time recovery does not count: it ends at its target, whatever its snapshot is tagged.
fn has_restored_damaged_state(output: &Value) -> bool {
    let tags = output["snapshot_tags"].as_array();
    let is_tagged = tags.is_some_and(|tags| tags.iter().any(|tag| tag == DAMAGED_TAG));
    is_tagged && output["dry_run"] != true && !output["recovery"].is_object()
}

/// Describes what a `lifeboat.restore/1` result reports as not restored. For a long result, the journal keeps only the
/// counts.
fn describe_unrestored(restore: &Value) -> String {
    let list = |name: &str| restore[name].as_array().cloned().unwrap_or_default();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let target = text(&restore["target"]);
    let entries = [list("refusals"), list("incomplete")].concat();
    let listed = entries.iter().take(NAMED_MAX);
    let mut missing: Vec<String> = listed
        .map(|entry| {
            format!("{}{}: {}", target.trim_end_matches('/'), text(&entry["path"]), text(&entry["why"]))
        })
        .collect();
    let count: u64 =
        ["refused", "incomplete_count"].into_iter().filter_map(|name| restore[name].as_u64()).sum();
    if count > missing.len() as u64 {
        missing.push(format!("{} in all, missing or incomplete", pluralize(count, "entry", "entries")));
    }
    missing.extend(list("unmatched").iter().map(|pattern| format!("nothing matches {}", text(pattern))));
    if missing.is_empty() { "not everything was restored".to_owned() } else { missing.join("; ") }
}
