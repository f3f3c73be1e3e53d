//! The result of one recovery, real or rehearsed, as data: what was restored, compared, measured and found.

use serde::{Deserialize, Serialize};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;

/// The start of a list of excluded patterns in [`Rehearsal::not_compared`].
pub const MATCHES: &str = "what matches ";

/// One snapshot, or one plan, that was restored.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rehearsal {
    /// `HOST/JOB`, or the plan's name.
    pub name: String,
    pub job: Option<String>,
    pub snapshots: Vec<Tested>,
    /// Where the data was restored.
    pub target: String,
    /// True if only some files were restored, so the duration says nothing about a full recovery.
    pub is_sample: bool,
    /// BLAKE3 of the plan, without names of directories and snapshots; a changed plan needs a new drill.
    pub plan: String,
    /// Names of the checks that were made: `files`, `database NAME`, `recovery time`, …
    pub checks: Vec<String>,
    pub compared: Counts,
    /// Everything that was not compared, as sentences; never empty.
    pub not_compared: Vec<String>,
    /// Databases left untouched because they have been used since an earlier rescue restored them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_use: Vec<String>,
    /// Paths of the snapshots that a rescue did not restore, because the target's system keeps its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_restored: Vec<String>,
    /// The age of the newest data when the drill began.
    pub rpo_seconds: u64,
    pub rpo_wanted_seconds: Option<u64>,
    /// The duration of the recovery: the machine's time and the time spent waiting for people.
    pub rto_seconds: f64,
    pub rto_wanted_seconds: Option<u64>,
    pub machine_seconds: f64,
    pub waited_seconds: f64,
    /// The duration of the comparison, which is not part of a recovery.
    pub compare_seconds: f64,
    pub findings: Vec<Finding>,
    /// The number of findings that are not listed.
    pub more_findings: u64,
}

/// A snapshot that was restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tested {
    pub id: SnapshotId,
    pub host: String,
    pub time: Timestamp,
}

/// Amounts that were compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Regular files, read whole.
    pub files: u64,
    pub bytes: u64,
    /// All entries whose metadata was compared, including files.
    pub entries: u64,
    /// Databases that were loaded and match their dumps.
    pub databases: u64,
    /// Rows counted in the databases that were loaded into a server.
    #[serde(default)]
    pub rows: u64,
}

/// The result of a drill, or the severity of a finding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Everything that was compared is correct.
    #[default]
    Passed,
    /// The data is correct, but the recovery was too slow or the data too old.
    ObjectiveMissed,
    /// Something could not be restored or compared here.
    Partial,
    /// Something was not restored correctly.
    Damage,
}

impl Verdict {
    pub fn kind(self) -> Option<ErrorKind> {
        match self {
            Verdict::Passed => None,
            Verdict::ObjectiveMissed => Some(ErrorKind::Objective),
            Verdict::Partial => Some(ErrorKind::Partial),
            Verdict::Damage => Some(ErrorKind::Damage),
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            Verdict::Passed => "passed",
            Verdict::ObjectiveMissed => "objective missed",
            Verdict::Partial => "partial",
            Verdict::Damage => "damage",
        }
    }
}

/// A problem that needs someone's attention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub verdict: Verdict,
    pub check: String,
    /// The path, database or objective.
    pub what: String,
    pub why: String,
    pub owner: String,
    /// The deadline for resolving the finding.
    pub due: Timestamp,
}

impl Rehearsal {
    /// Adds a finding; `Drill::conclude` gives it an owner and a date.
    pub fn find(&mut self, verdict: Verdict, check: &str, what: impl Into<String>, why: impl Into<String>) {
        self.check(check);
        let (owner, due) = (String::new(), Timestamp::default());
        let (what, why) = (what.into(), why.into());
        self.findings.push(Finding { verdict, check: check.to_owned(), what, why, owner, due });
    }

    /// Records that the database `what` was skipped because it has been used since an earlier rescue.
    pub fn leave(&mut self, what: String) {
        self.not_compared
            .push(format!("{what}, which has been in use since an earlier rescue, and is left unchanged"));
        self.in_use.push(what);
    }

    pub fn check(&mut self, name: &str) {
        if !self.checks.iter().any(|known| known == name) {
            self.checks.push(name.to_owned());
        }
    }

    pub fn verdict(&self) -> Verdict {
        self.findings.iter().map(|finding| finding.verdict).max().unwrap_or_default()
    }

    /// The checks, each with its worst finding.
    pub fn judged(&self) -> impl Iterator<Item = (&str, Verdict)> {
        self.checks.iter().map(|check| {
            let own = self.findings.iter().filter(|finding| finding.check == *check);
            (check.as_str(), own.map(|finding| finding.verdict).max().unwrap_or_default())
        })
    }

    /// Compares the measured times with the objectives, and adds a finding if nothing was compared.
    pub fn judge(&mut self) {
        if let Some(wanted) = self.rpo_wanted_seconds {
            self.check("recovery point");
            if self.rpo_seconds > wanted {
                let why = format!("the data is {} s old; the limit is {wanted} s", self.rpo_seconds);
                self.find(Verdict::ObjectiveMissed, "recovery point", "RPO", why);
            }
        }
        if let Some(wanted) = self.rto_wanted_seconds.filter(|_| !self.is_sample) {
            self.check("recovery time");
            if self.rto_seconds > wanted as f64 {
                let why = format!("the recovery took {:.0} s; the limit is {wanted} s", self.rto_seconds);
                self.find(Verdict::ObjectiveMissed, "recovery time", "RTO", why);
            }
        }
        let Counts { files, databases, .. } = self.compared;
        let is_idle = files == 0 && databases == 0 && self.in_use.is_empty();
        if is_idle && self.verdict() < Verdict::Partial {
            let why = if self.is_sample {
                "nothing was compared: the sample has no files; use a larger one"
            } else {
                "nothing was compared: the snapshot has no files"
            };
            self.find(Verdict::Partial, "files", self.name.clone(), why);
        }
    }
}
