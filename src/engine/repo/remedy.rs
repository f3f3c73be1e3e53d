//! What to do next about a finding, as a type: `check`, `repair`, the refusals of `prune`, `status`, notifications and
//! JSON all take their advice from here, so that their advice is never circular.
//!
//! `lifeboat repair` performs every repair that loses no data. The other remedies need another machine, or a
//! decision that only a person can make; each is one command that can be typed as it stands.

use serde::{Deserialize, Serialize};

use crate::base::ids::SnapshotId;
use crate::store::kind::ObjectKind;
use crate::text::escape::shell;

/// Maximum number of snapshots or objects in one command; the next run names the rest.
const NAMED_MAX: usize = 20;
/// The backup command shown to users. The one in JSON output omits the job or paths, which a script adds.
const BACKUP_ALL: &str = "lifeboat backup --all";

/// The variants are in the order in which to apply them: whatever can still save data comes first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "RemedyCommand")]
pub enum Remedy {
    /// Copy what replicas lack; `replica` is one that is offline or empty, and may have what seems to be lost.
    Sync {
        replica: Option<String>,
    },
    /// Replace an epoch record or list of which no copy is intact. Nothing else can be checked until then.
    RestartEpochs,
    /// Make void snapshots valid again, whose data is all there.
    Undelete {
        snapshots: Vec<SnapshotId>,
    },
    Repair,
    /// Run the check again, and read the packs.
    ReadData,
    /// Back up again the data that is still in the sources.
    Backup,
    /// Accept that the store shows an older state than this machine has seen.
    TrustStore {
        fingerprint: String,
    },
    /// Restore a key slot that is missing, although nobody removed it.
    RestoreSlot {
        slot: String,
    },
    /// Create a key slot for a repository that has none.
    AddKey,
    /// Remove a key slot that can never work again.
    ReplaceKey {
        slot: String,
    },
    /// End the protection of a damaged snapshot, so that it can be replaced or forgotten.
    Release {
        snapshot: SnapshotId,
    },
    /// Replace damaged snapshots with what is left of them.
    GiveUpData,
    /// Abandon snapshots of which nothing can be saved.
    Forget {
        snapshots: Vec<SnapshotId>,
    },
    /// Accept the loss of objects that nothing can replace.
    Accept {
        objects: Vec<String>,
    },
    /// Delete the snapshots that a key has signed after its removal.
    DeleteRevoked,
    /// No command helps, and none is needed.
    None,
}

/// A remedy in the form used in JSON output and run records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemedyCommand {
    pub action: String,
    /// The program and its arguments, without the choice of a repository; empty if there is nothing to do.
    pub command: Vec<String>,
    pub needs_decision: bool,
}

impl RemedyCommand {
    /// The command for a shell, for the repository `repo` if one is given.
    fn command_line(&self, repo: Option<&str>) -> String {
        let repo_args = repo.into_iter().flat_map(|repo| ["--repo", repo]);
        self.command.iter().map(String::as_str).chain(repo_args).map(shell).collect::<Vec<_>>().join(" ")
    }

    /// The command to show where there is no room for an explanation. A command that needs a decision must not be run
    /// blindly, so this returns `lifeboat repair` instead, which prints and explains that command.
    pub fn safe_command_line(&self, repo: Option<&str>) -> String {
        if *self == Remedy::Backup.into() {
            return format!("{BACKUP_ALL}; {}", RemedyCommand::from(Remedy::Repair).command_line(repo));
        }
        let is_harmless = !self.needs_decision && !self.command.is_empty();
        if is_harmless {
            self.command_line(repo)
        } else {
            RemedyCommand::from(Remedy::Repair).command_line(repo)
        }
    }
}

impl From<Remedy> for RemedyCommand {
    fn from(remedy: Remedy) -> Self {
        let needs_decision = remedy.needs_decision();
        let (action, words, names): (&str, &[&str], Vec<String>) = match remedy {
            Remedy::Sync { replica } => ("sync", &["replica", "sync"], replica.into_iter().collect()),
            Remedy::RestartEpochs => ("restart-epochs", &["repair", "--epochs"], Vec::new()),
            Remedy::Undelete { snapshots } => {
                ("undelete", &["undelete"], snapshots.iter().map(SnapshotId::to_string).collect())
            }
            Remedy::Repair => ("repair", &["repair"], Vec::new()),
            Remedy::ReadData => ("read-data", &["check", "--read-data"], Vec::new()),
            Remedy::Backup => ("backup", &["backup"], Vec::new()),
            Remedy::TrustStore { fingerprint } => ("trust-store", &["key", "trust"], vec![fingerprint]),
            Remedy::RestoreSlot { slot } => ("restore-slot", &["repair", "--slot"], vec![slot]),
            Remedy::AddKey => ("add-key", &["key", "add", "--role", "restorer"], Vec::new()),
            Remedy::ReplaceKey { slot } => ("replace-key", &["key", "remove", "--not-stolen"], vec![slot]),
            Remedy::Release { snapshot } => {
                ("release", &["protect", "--release"], vec![snapshot.to_string()])
            }
            Remedy::GiveUpData => ("give-up-data", &["repair", "--snapshots"], Vec::new()),
            Remedy::Forget { snapshots } => {
                ("forget", &["forget"], snapshots.iter().map(SnapshotId::to_string).collect())
            }
            Remedy::Accept { objects } => {
                let options = objects.into_iter().flat_map(|object| ["--accept".to_owned(), object]);
                ("accept", &["check"], options.collect())
            }
            Remedy::DeleteRevoked => ("delete-revoked", &["prune", "--delete-revoked"], Vec::new()),
            Remedy::None => return Self { action: "none".into(), command: Vec::new(), needs_decision },
        };
        let words = ["lifeboat"].iter().chain(words).map(|word| (*word).to_owned());
        Self { action: action.into(), command: words.chain(names).collect(), needs_decision }
    }
}

impl Remedy {
    pub fn accept(object: impl Into<String>) -> Self {
        Remedy::Accept { objects: vec![object.into()] }
    }

    pub fn forget(snapshot: SnapshotId) -> Self {
        Remedy::Forget { snapshots: vec![snapshot] }
    }

    /// The one remedy of `remedies` to apply first. Remedies that differ only in their objects are merged.
    pub fn most_urgent(remedies: impl IntoIterator<Item = Remedy>) -> Self {
        let mut remedies: Vec<Remedy> = remedies.into_iter().collect();
        remedies.sort();
        remedies.dedup();
        let join = |mut first: Remedy, next: Remedy| {
            match (&mut first, next) {
                (Remedy::Forget { snapshots }, Remedy::Forget { snapshots: more })
                | (Remedy::Undelete { snapshots }, Remedy::Undelete { snapshots: more }) => {
                    snapshots.extend(more)
                }
                (Remedy::Accept { objects }, Remedy::Accept { objects: more }) => objects.extend(more),
                _ => {}
            }
            first
        };
        remedies.into_iter().take(NAMED_MAX).reduce(join).unwrap_or(Remedy::None)
    }

    /// True if the remedy discards data or grants trust, so that scripts must not apply it automatically.
    pub fn needs_decision(&self) -> bool {
        !matches!(
            self,
            Remedy::Sync { .. } | Remedy::Repair | Remedy::ReadData | Remedy::Backup | Remedy::None
        )
    }

    /// One sentence with the command, for the repository `repo` if one is given. Empty for `None`.
    pub fn advice(&self, repo: Option<&str>) -> String {
        let command = format!("`{}`", RemedyCommand::from(self.clone()).command_line(repo));
        match self {
            Remedy::Sync { replica: None } => {
                format!("run {command}, which copies missing objects to the replicas")
            }
            Remedy::Sync { replica: Some(name) } => format!(
                "reconnect replica {name}, which may have the missing objects, and run {command}; if it is \
                 permanently lost, remove it from the configuration"
            ),
            Remedy::RestartEpochs => {
                format!("restore `epochs/` from another copy, or run {command}; read its help first")
            }
            Remedy::Repair => {
                format!(
                    "run {command}, which makes every repair that loses no data, and lists any further steps"
                )
            }
            Remedy::Undelete { .. } => format!("all its data is still stored; run {command}"),
            Remedy::ReadData => format!("run {command}"),
            Remedy::Backup => {
                format!(
                    "run `{BACKUP_ALL}` or your usual backup on the affected hosts, to store again the data that is \
                     still in their sources; then repair again"
                )
            }
            Remedy::TrustStore { .. } => format!(
                "find out who restored an older state of the repository; if that was intended, run {command}"
            ),
            Remedy::RestoreSlot { slot } => format!(
                "if the slot was lost, {command} restores it; if it was deleted on purpose, or `lifeboat \
                 key add` has replaced it, confirm that with `{}`",
                RemedyCommand::from(Remedy::accept(format!("{}{slot}.age", ObjectKind::Slot.prefix())))
                    .command_line(repo)
            ),
            Remedy::AddKey => {
                format!("with the exported key as --identity, {command} creates a new key slot")
            }
            Remedy::ReplaceKey { .. } => format!(
                "restore the object from another copy, or give its owner a new slot with `lifeboat key \
                 add`, and run {command}"
            ),
            Remedy::Release { .. } => format!(
                "restore the lost data from another copy, or end the snapshot's protection with {command}"
            ),
            Remedy::GiveUpData => format!(
                "restore the lost data from another copy, or abandon it with {command}, which keeps the \
                 rest of each snapshot"
            ),
            Remedy::Forget { .. } => {
                format!("restore the lost data from another copy, or abandon the snapshot with {command}")
            }
            Remedy::Accept { .. } => format!(
                "find out what happened to the object, and restore it from another copy; or accept the loss \
                 with {command}"
            ),
            Remedy::DeleteRevoked => {
                format!("keep the snapshots that you trust with `lifeboat undelete`, then run {command}")
            }
            Remedy::None => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Remedy, RemedyCommand};
    use crate::base::ids::SnapshotId;

    #[test]
    fn what_can_save_data_comes_before_what_gives_it_up() {
        let forget = Remedy::forget(SnapshotId([1; 16]));
        let mut left = vec![Remedy::None, Remedy::accept("a"), forget, Remedy::GiveUpData, Remedy::Backup];
        left.push(Remedy::Repair);
        while let Some(mildest) = left.last().cloned() {
            assert_eq!(Remedy::most_urgent(left.clone()), mildest);
            left.pop();
        }
    }

    #[test]
    fn like_remedies_become_one_command_that_a_shell_takes() {
        let one = Remedy::most_urgent(["b c", "a", "a"].map(Remedy::accept));
        assert!(one.needs_decision());
        assert_eq!(RemedyCommand::from(one.clone()).safe_command_line(None), "lifeboat repair");
        let line = RemedyCommand::from(one).command_line(Some("my disk"));
        assert_eq!(line, "lifeboat check --accept a --accept 'b c' --repo 'my disk'");
    }
}
