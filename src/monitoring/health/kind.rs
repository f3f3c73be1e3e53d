//! The kinds of problems: the one list that `status` and all monitors share.
//!
//! Monitors report each problem of `status`, whatever its kind. A line here defines a kind's label in JSON and metrics,
//! and an alert of its own in Prometheus.

use serde::{Serialize, Serializer};

macro_rules! kinds {
    ($($kind:ident $word:literal $says:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum ProblemKind {
            $(#[doc = $says] $kind,)*
        }

        impl ProblemKind {
            pub const ALL: &'static [ProblemKind] = &[$(ProblemKind::$kind,)*];

            /// The kind's label in JSON and metrics, the name of its alert, and what it means.
            pub fn names(self) -> (&'static str, &'static str, &'static str) {
                match self {
                    $(ProblemKind::$kind => ($word, stringify!($kind), $says),)*
                }
            }
        }
    };
}

kinds! {
    BackupOverdue "backup-overdue" "A backup is overdue",
    BackupFailed "backup-failed" "The last backup has failed, or is incomplete",
    MassChange "mass-change" "Contents were encrypted, overwritten or deleted",
    LogArchive "wal" "The WAL of a database is behind, or has a gap",
    CheckOverdue "check-overdue" "A check is overdue",
    CheckFailed "check-failed" "The last check has failed, or has found damage",
    PacksMissing "packs-missing" "A backup has found packs missing from the repository",
    DiskFailing "disk-failing" "Objects have needed repair, so their disk may be failing",
    DiskDue "disk-due" "One of the rotating disks needs to be connected",
    PruneFailed "prune-failed" "The last prune has failed",
    DrillOverdue "drill-overdue" "A drill is overdue",
    DrillFailed "drill-failed" "The last drill has failed",
    RecoverySlow "recovery-slow" "The last recovery took too long",
    Replicas "replicas" "Replicas are down, behind or too few",
    Locks "locks" "Objects are not locked for long enough",
    TaskOverdue "task-overdue" "An expected task is overdue",
    ViewStale "view-stale" "The status of the other hosts is out of date",
    ScheduleInactive "schedule-inactive" "An installed task will not start",
    ScheduleOutdated "schedule-outdated" "Tasks are not installed as configured",
    NotificationsFail "notifications" "Messages cannot be delivered",
    KitOutdated "kit" "The kit is out of date, or does not work",
    RunUnfinished "unfinished" "A restore or a runbook was left unfinished",
    Other "other" "Something needs attention",
}

impl ProblemKind {
    /// The kind of a missed objective for a task, named as in events.
    pub(crate) fn of_missed(task: &str) -> Self {
        match task {
            "backup" => ProblemKind::BackupOverdue,
            "check" => ProblemKind::CheckOverdue,
            "drill" => ProblemKind::DrillOverdue,
            "recovery" => ProblemKind::RecoverySlow,
            "replica" | "replica-sync" => ProblemKind::Replicas,
            "lock-audit" | "lock-extend" => ProblemKind::Locks,
            "wal" => ProblemKind::LogArchive,
            "refresh" => ProblemKind::ViewStale,
            _ => ProblemKind::TaskOverdue,
        }
    }

    /// The kind of a task's failure.
    pub(crate) fn of_failed(task: &str) -> Self {
        match task {
            "backup" => ProblemKind::BackupFailed,
            "check" => ProblemKind::CheckFailed,
            "prune" => ProblemKind::PruneFailed,
            "drill" | "boot" => ProblemKind::DrillFailed,
            "lock-audit" | "lock-extend" => ProblemKind::Locks,
            "replica" | "replica-sync" => ProblemKind::Replicas,
            _ => ProblemKind::Other,
        }
    }

    /// What resolves such a problem, as a clause that follows "until".
    pub(crate) fn resolved_when(self) -> &'static str {
        match self {
            ProblemKind::BackupOverdue | ProblemKind::BackupFailed => "a backup succeeds",
            ProblemKind::MassChange => "somebody acknowledges it",
            ProblemKind::LogArchive => "the WAL is complete and up to date",
            ProblemKind::CheckOverdue | ProblemKind::CheckFailed | ProblemKind::PacksMissing => {
                "a check passes"
            }
            ProblemKind::DiskFailing => "the objects are repaired, and somebody acknowledges it",
            ProblemKind::DrillOverdue | ProblemKind::DrillFailed | ProblemKind::RecoverySlow => {
                "a drill passes in time"
            }
            ProblemKind::DiskDue => "that is done, or `lifeboat disk remove` removes the disk",
            ProblemKind::Replicas => "the replicas are complete",
            ProblemKind::Locks => "the locks are renewed",
            ProblemKind::ViewStale => "the repository responds",
            ProblemKind::ScheduleInactive | ProblemKind::ScheduleOutdated => "the schedule is installed",
            ProblemKind::NotificationsFail => "messages are delivered",
            ProblemKind::KitOutdated => "a new kit is created",
            ProblemKind::PruneFailed
            | ProblemKind::TaskOverdue
            | ProblemKind::RunUnfinished
            | ProblemKind::Other => "its command succeeds",
        }
    }

    pub fn as_str(self) -> &'static str {
        self.names().0
    }

    /// Whether the subject of such a problem may be a job.
    pub(crate) fn is_for_job(self) -> bool {
        let backup_kinds = [
            ProblemKind::BackupOverdue,
            ProblemKind::BackupFailed,
            ProblemKind::MassChange,
            ProblemKind::LogArchive,
        ];
        let drill_kinds = [ProblemKind::DrillOverdue, ProblemKind::DrillFailed, ProblemKind::RecoverySlow];
        backup_kinds.contains(&self) || drill_kinds.contains(&self)
    }
}

impl Serialize for ProblemKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}
