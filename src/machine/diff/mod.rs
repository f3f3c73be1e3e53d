//! Compares two captured states: the differences, their severity, and their meaning for a restore.
//!
//! States are compared as trees of values, so new fields of the model are included automatically; the few
//! exceptions are listed ([`keys::is_ignored`]). Items of lists are matched by the field that identifies them
//! (a device's key, a user's name), so that their order only counts where it has a meaning. If a part could
//! not be captured on one side, the difference is reported as unknown, not as removed.

mod flatten;
mod keys;
mod severity;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::diff::flatten::{FlatItem, flatten};
use crate::model::storage::content::DeviceContent;
use crate::model::storage::{DeviceKind, PhysicalDisk, StorageDevice};
use crate::model::{CollectorOutcome, ModelError, SystemState};

const SCHEMA: &str = "lifeboat.system-diff/1";

/// The kind of a change from the first state to the second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum StateChangeKind {
    /// Present only in the second state.
    Added,
    /// Present only in the first state.
    Removed,
    Changed,
    /// Could not be captured on one side.
    Unknown,
}

impl StateChangeKind {
    pub fn as_str(self) -> &'static str {
        match self {
            StateChangeKind::Added => "added",
            StateChangeKind::Removed => "removed",
            StateChangeKind::Changed => "changed",
            StateChangeKind::Unknown => "unknown",
        }
    }
}

/// The importance of a difference for a restore, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeSeverity {
    /// The value changes by itself, or is regenerated anyway.
    Info,
    /// The machine works, but slightly differently.
    Minor,
    /// A service or connection is missing or works differently.
    Major,
    /// The machine may not boot, or a rebuild needs other disks or another plan.
    Critical,
}

impl ChangeSeverity {
    pub const ALL: [ChangeSeverity; 4] =
        [ChangeSeverity::Info, ChangeSeverity::Minor, ChangeSeverity::Major, ChangeSeverity::Critical];

    pub fn as_str(self) -> &'static str {
        match self {
            ChangeSeverity::Info => "info",
            ChangeSeverity::Minor => "minor",
            ChangeSeverity::Major => "major",
            ChangeSeverity::Critical => "critical",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StateChange {
    /// The part of the state, such as `packages`.
    pub section: String,
    /// The path, such as `packages.installed[nginx:amd64].version`.
    pub path: String,
    pub change: StateChangeKind,
    pub severity: ChangeSeverity,
    /// The old value, shortened; `None` if it was added.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old: Option<String>,
    /// The new value, shortened; `None` if it was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new: Option<String>,
    /// The consequence of restoring the first state.
    pub meaning: &'static str,
}

/// All differences, with a count for each severity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StateDiff {
    pub schema: &'static str,
    pub old: String,
    pub new: String,
    /// Sorted by descending severity, then by path.
    pub changes: Vec<StateChange>,
    /// The number of changes of each severity; always has all four keys.
    pub counts: BTreeMap<&'static str, usize>,
}

impl StateDiff {
    pub fn update_counts(&mut self) {
        self.counts = ChangeSeverity::ALL.iter().map(|severity| (severity.as_str(), 0)).collect();
        for change in &self.changes {
            *self.counts.entry(change.severity.as_str()).or_default() += 1;
        }
    }
}

/// Compares two states. `names` holds the titles of the old and the new state.
pub fn diff(old: &SystemState, new: &SystemState, names: (&str, &str)) -> Result<StateDiff, ModelError> {
    let are_both_live = old.root == "/" && new.root == "/" || old.root.is_empty() || new.root.is_empty();
    let mut changes = Vec::new();
    let unknown = unknown_sections(old, new, names, &mut changes);
    let new = &with_old_disks(old, new.clone(), &mut changes);
    let (old_items, new_items) = (flatten(&old.to_value()?), flatten(&new.to_value()?));
    let paths: BTreeSet<&String> = old_items.keys().chain(new_items.keys()).collect();
    let mut covered_prefix: Option<String> = None;
    for path in paths {
        let section = section_of(path);
        // The contents of an added or removed item are reported with the item.
        let is_covered = covered_prefix.as_ref().is_some_and(|whole| path.starts_with(whole.as_str()));
        let schema_path = keys::without_keys(path);
        let is_live_only = !are_both_live && keys::needs_running_system(&schema_path);
        // Skip raw program output: its parsed form is already in the document.
        let is_output = path.starts_with("files[outputs/");
        if is_covered
            || is_output
            || unknown.contains(section)
            || is_live_only
            || keys::is_ignored(&schema_path)
        {
            continue;
        }
        let (before, after) = (old_items.get(path), new_items.get(path));
        if before == after || is_redacted(before) || is_redacted(after) {
            continue;
        }
        if matches!(
            (before, after),
            (Some(FlatItem::ListItem(_)), None) | (None, Some(FlatItem::ListItem(_)))
        ) {
            covered_prefix = Some(path.clone());
        } else if matches!(before, Some(FlatItem::ListItem(_))) {
            // The item exists on both sides, so its fields are compared separately.
            continue;
        }
        changes.push(change(path, before, after));
    }
    if !are_both_live {
        changes.push(StateChange {
            section: "host".to_owned(),
            path: "root".to_owned(),
            change: StateChangeKind::Unknown,
            severity: ChangeSeverity::Info,
            old: Some(old.root.clone()),
            new: Some(new.root.clone()),
            meaning: "One state is from a directory: disks, the kernel's network and running services are not \
                      compared.",
        });
    }
    changes.sort_by(|left, right| (right.severity, &left.path).cmp(&(left.severity, &right.path)));
    let mut state_diff = StateDiff {
        schema: SCHEMA,
        old: names.0.to_owned(),
        new: names.1.to_owned(),
        changes,
        counts: BTreeMap::new(),
    };
    state_diff.update_counts();
    Ok(state_diff)
}

/// Reports each disk in `new` that has the partition table of a disk found only in `old`, as happens after a
/// rebuild. The replacement is given the old disk's identity, so that their contents are compared.
fn with_old_disks(old: &SystemState, mut new: SystemState, changes: &mut Vec<StateChange>) -> SystemState {
    let table = |device: &StorageDevice| match &device.content {
        Some(DeviceContent::PartitionTable(table)) => table.uuid.clone(),
        _ => None,
    };
    let is_missing_from =
        |state: &SystemState, key: &str| state.storage.devices.iter().all(|one| one.key != key);
    for old_device in &old.storage.devices {
        let is_lost = table(old_device).is_some() && is_missing_from(&new, &old_device.key);
        let replaces = |one: &&mut StorageDevice| {
            is_lost && table(one) == table(old_device) && is_missing_from(old, &one.key)
        };
        let Some(replacement) = new.storage.devices.iter_mut().find(replaces) else { continue };
        let (DeviceKind::Disk(old_disk), DeviceKind::Disk(new_disk)) =
            (&old_device.kind, &mut replacement.kind)
        else {
            continue;
        };
        *new_disk = PhysicalDisk {
            has_grub: new_disk.has_grub,
            logical_sector_bytes: new_disk.logical_sector_bytes,
            ..old_disk.clone()
        };
        let key = std::mem::replace(&mut replacement.key, old_device.key.clone());
        let parents = new.storage.devices.iter_mut().flat_map(|one| &mut one.parents);
        let names = parents.chain(new.boot.loaders.iter_mut().flat_map(|one| &mut one.disks));
        names.filter(|name| **name == key).for_each(|name| name.clone_from(&old_device.key));
        changes.push(StateChange {
            section: "storage".to_owned(),
            path: format!("storage.devices[{}]", old_device.key),
            change: StateChangeKind::Changed,
            severity: ChangeSeverity::Info,
            old: Some(old_device.key.clone()),
            new: Some(key),
            meaning: "Expected after a rebuild: another disk has this partition table.",
        });
    }
    new
}

fn section_of(path: &str) -> &str {
    path.split(['.', '[']).next().unwrap_or(path)
}

/// True if the value was redacted, and so cannot be compared.
fn is_redacted(item: Option<&FlatItem>) -> bool {
    matches!(item, Some(FlatItem::Sensitive(None)))
}

/// Sections that are missing on one side because their collector failed.
fn unknown_sections(
    old: &SystemState,
    new: &SystemState,
    names: (&str, &str),
    changes: &mut Vec<StateChange>,
) -> BTreeSet<String> {
    let mut unknown = BTreeSet::new();
    for (state, name) in [(old, names.0), (new, names.1)] {
        for report in &state.collectors {
            if !matches!(report.outcome, CollectorOutcome::Failed | CollectorOutcome::TimedOut) {
                continue;
            }
            if unknown.insert(report.name.clone()) {
                changes.push(StateChange {
                    section: report.name.clone(),
                    path: report.name.clone(),
                    change: StateChangeKind::Unknown,
                    severity: ChangeSeverity::Major,
                    old: None,
                    new: Some(format!("{name}: {}", report.warnings.first().map_or("", String::as_str))),
                    meaning: "This section was not captured on one side, so it is not compared.",
                });
            }
        }
    }
    unknown
}

fn change(path: &str, before: Option<&FlatItem>, after: Option<&FlatItem>) -> StateChange {
    let kind = match (before, after) {
        (None, _) => StateChangeKind::Added,
        (_, None) => StateChangeKind::Removed,
        _ => StateChangeKind::Changed,
    };
    let (old, new) = (before.map(FlatItem::to_display_string), after.map(FlatItem::to_display_string));
    // An added or removed field is a change of the item that it belongs to.
    let is_item = [before, after].iter().any(|side| matches!(side, Some(FlatItem::ListItem(_))));
    let kind = if is_item || !path.contains(['[', '.']) { kind } else { StateChangeKind::Changed };
    let schema_path = keys::without_keys(path);
    let (severity, meaning) = severity::classify(&schema_path, kind, old.as_deref(), new.as_deref());
    StateChange {
        section: section_of(path).to_owned(),
        path: path.to_owned(),
        change: kind,
        severity,
        old,
        new,
        meaning,
    }
}
