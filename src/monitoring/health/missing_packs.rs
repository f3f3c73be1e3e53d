//! This machine's record of the packs that backups have found missing.
//!
//! A backup stores again what its sources still have, and succeeds. Only a check can tell whether earlier snapshots have
//! lost data, so the loss is a problem until one has run.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use engine::backup::report::MissingPacks;
use engine::base::ids::PackName;
use engine::base::time::Timestamp;
use engine::sys::error::SysResult;
use engine::sys::file::{read_json, read_json_files, remove_if_present, write_json};
use engine::text::escape::shell;
use engine::text::format;
use serde::{Deserialize, Serialize};

use crate::health::kind::ProblemKind;
use crate::health::record::TaskHistory;
use crate::health::report::HealthProblem;
use crate::notify::event::EventOutcome;

const DIRECTORY: &str = "missing-packs";
const FILE_MAX_BYTES: u64 = 256 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingPackLog {
    /// The repository's title.
    pub repository: String,
    /// Its address, and its disk if disks are rotated.
    pub place: String,
    packs: BTreeSet<PackName>,
    /// When the last of them was first missed.
    noticed: Timestamp,
}

impl MissingPackLog {
    /// Adds what a backup has `found` in the repository at `place`.
    pub fn update(
        state_dir: &Path,
        (repository, place): (String, String),
        found: &MissingPacks,
        now: Timestamp,
    ) -> SysResult<()> {
        let path = path(state_dir, &place);
        let mut log = Self { repository, place, ..read_json(&path, FILE_MAX_BYTES).unwrap_or_default() };
        log.add(found, now);
        if log.packs.is_empty() { remove_if_present(&path).map(drop) } else { write_json(&path, &log) }
    }

    /// All records. Damaged files are skipped.
    pub fn list(state_dir: &Path) -> Vec<Self> {
        read_json_files(&state_dir.join(DIRECTORY), FILE_MAX_BYTES)
    }

    fn add(&mut self, found: &MissingPacks, now: Timestamp) {
        let is_new = found.packs.iter().any(|pack| !self.packs.contains(pack));
        // After the clock was set back, no check would ever be later.
        self.noticed = if is_new { now } else { self.noticed.min(now) };
        if found.is_complete {
            self.packs.clear();
        }
        self.packs.extend(&found.packs);
    }

    /// `None` once one of the repository's `checks` has passed, and while they report damage themselves.
    pub(crate) fn problem(&self, checks: Option<&TaskHistory>, is_write_only: bool) -> Option<HealthProblem> {
        let has_damage =
            checks.and_then(|it| it.last.as_ref()).is_some_and(|it| it.outcome == EventOutcome::Damage);
        if has_damage || checks.and_then(|it| it.ok).is_some_and(|began| began >= self.noticed) {
            return None;
        }
        let count = format::pluralize(self.packs.len() as u64, "pack", "packs");
        let text = format!("a backup has found {count} missing, so earlier snapshots may have lost data");
        let suffix = if is_write_only { "  # on the maintenance host" } else { "" };
        let command = format!("lifeboat check --repo {}{suffix}", shell(&self.repository));
        Some(HealthProblem {
            // A writer cannot check, and does not learn of the checks of other hosts.
            occasion: is_write_only.then(|| format!("{} {:?}", self.place, self.noticed)),
            ..HealthProblem::new(&self.repository, text, command).of_kind(ProblemKind::PacksMissing)
        })
    }
}

fn path(state_dir: &Path, place: &str) -> PathBuf {
    state_dir.join(DIRECTORY).join(format!("{}.json", &blake3::hash(place.as_bytes()).to_hex()[..16]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::record::tests::{attempt, time};

    fn found(packs: &[u8], is_complete: bool) -> MissingPacks {
        MissingPacks { packs: packs.iter().map(|name| PackName([*name; 16])).collect(), is_complete }
    }

    #[test]
    fn only_a_further_pack_is_a_new_loss_and_only_a_whole_listing_ends_one() {
        let mut log = MissingPackLog::default();
        for (now, packs, is_complete, expected) in [
            (10, &[1, 2][..], true, (2, 10)),
            (20, &[1, 2], true, (2, 10)),
            (30, &[], false, (2, 10)),
            (40, &[3], false, (3, 40)),
            (35, &[3], true, (1, 35)),
            (60, &[], true, (0, 35)),
        ] {
            log.add(&found(packs, is_complete), time(now));
            assert_eq!((log.packs.len(), log.noticed.seconds), expected, "at {now}");
        }
    }

    #[test]
    fn a_check_that_began_earlier_or_could_not_run_settles_nothing() {
        let mut log = MissingPackLog::default();
        log.add(&found(&[1], true), time(100));
        for is_write_only in [false, true] {
            assert_eq!(log.problem(None, is_write_only).unwrap().ack_command().is_some(), is_write_only);
        }
        for (began, outcome, is_open) in [
            (90, EventOutcome::Ok, true),
            (110, EventOutcome::Failed, true),
            (110, EventOutcome::Damage, false),
            (110, EventOutcome::Ok, false),
        ] {
            let mut checks = TaskHistory::new("check", "main", time(0));
            checks.add(attempt(began, outcome));
            assert_eq!(log.problem(Some(&checks), false).is_some(), is_open, "{began} {outcome:?}");
        }
    }
}
