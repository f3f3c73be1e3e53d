//! What the user should do with the old store after a move. People delete it on this advice.

use engine::text::{escape, format};

pub(crate) struct MoveOutcome {
    /// Whether the old store may go, and why.
    pub advice: String,
    /// False if the new store may lack a part of the history, or may be the old one.
    pub is_complete: bool,
}

impl MoveOutcome {
    pub(super) fn new(advice: &str, is_complete: bool) -> Self {
        Self { advice: escape::text(advice).into_owned(), is_complete }
    }
}

/// Whether deleting the old store would delete the new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Overlap {
    Same,
    Inside,
    /// The addresses name different places on one machine or service.
    Apart,
    /// Nothing shows an overlap. But a second name of a host or a remote, or a server's cache, could hide one.
    NotEvident,
    /// The new store had the repository already, and the comparison of the two has failed.
    NotChecked,
}

pub(super) struct FinishedMove<'a> {
    pub old: &'a str,
    pub new: &'a str,
    pub overlap: Overlap,
    /// How many snapshots were read back; `None` if the key cannot read.
    pub snapshots: Option<u64>,
    /// Why the new store may lack a part of the history.
    pub gaps: Vec<String>,
    /// True if only the new store is on this machine's own disk.
    pub is_weaker: bool,
    pub waiting_hosts: Vec<String>,
    /// True if the old store has a note of the move.
    pub is_announced: bool,
}

impl FinishedMove<'_> {
    pub(super) fn outcome(&self) -> MoveOutcome {
        let Self { old, new, overlap, .. } = *self;
        let is_complete = self.gaps.is_empty() && !self.is_weaker && overlap != Overlap::NotChecked;
        let advice = match overlap {
            Overlap::Same => format!(
                "{new} and {old} are the same store: delete nothing. Other hosts and old copies of the kit still use {old}."
            ),
            Overlap::Apart => self.verdict(),
            Overlap::Inside => {
                format!("{} Never delete {old} as a whole: {new} lies inside it.", self.verdict())
            }
            Overlap::NotEvident | Overlap::NotChecked => format!(
                "{} Before you delete it, make sure that {new} is not another name for it, or for a folder in it.",
                self.verdict()
            ),
        };
        MoveOutcome::new(&advice, is_complete)
    }

    fn verdict(&self) -> String {
        let (Self { old, new, .. }, gaps) = (self, self.gaps.join("; "));
        let Some(snapshots) = self.snapshots else {
            let result = if gaps.is_empty() {
                format!("has every object of {old}")
            } else {
                format!("may lack snapshots: {gaps}")
            };
            return format!(
                "{new} {result}. This machine's key cannot read the data: keep {old} until `lifeboat check --read-data` has passed on the machine that maintains the repository."
            );
        };
        let verdict = match self.overlap {
            _ if !gaps.is_empty() => format!("It may lack others: {gaps}. Keep {old}."),
            _ if self.is_weaker => format!(
                "Keep {old}: {new} is on this machine's own disk. If its disk was not mounted, move back first."
            ),
            _ if !self.waiting_hosts.is_empty() => format!(
                "Keep {old} until these hosts have run the same command, for which `prune` waits: {}.",
                self.waiting_hosts.join(", ")
            ),
            Overlap::Same | Overlap::Inside => format!("{old} is no longer used."),
            Overlap::NotChecked => format!("Keep {old}: whether it is the same store could not be checked."),
            Overlap::Apart | Overlap::NotEvident if self.is_announced => {
                format!("{old} is no longer used, and may go.")
            }
            Overlap::Apart | Overlap::NotEvident => format!(
                "{old} is no longer used, and may go; until then, old copies of the kit would restore from it."
            ),
        };
        let count = format::pluralize(snapshots, "snapshot", "snapshots");
        format!("{new} has {count}, and all their data was read back from it. {verdict}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_advice_warns_of_an_overlap_that_is_not_ruled_out() {
        for (overlap, warning, may_go) in [
            (Overlap::Same, "delete nothing", false),
            (Overlap::Inside, "lies inside it", false),
            (Overlap::NotChecked, "another name", false),
            (Overlap::NotEvident, "another name", true),
            (Overlap::Apart, "", true),
        ] {
            for (snapshots, hosts) in [(Some(1), vec![]), (Some(1), vec!["web2".to_owned()]), (None, vec![])]
            {
                let is_last_step = snapshots.is_some() && hosts.is_empty();
                let finished = FinishedMove {
                    old: "OLD",
                    new: "NEW",
                    overlap,
                    snapshots,
                    gaps: Vec::new(),
                    is_weaker: false,
                    waiting_hosts: hosts,
                    is_announced: true,
                };
                let MoveOutcome { advice, is_complete } = finished.outcome();
                assert!(advice.contains(warning), "{advice}");
                assert_eq!(advice.contains("may go"), may_go && is_last_step, "{advice}");
                assert_eq!(is_complete, overlap != Overlap::NotChecked, "{advice}");
            }
        }
    }
}
