//! The kinds of problems: the one list that `status` and all monitors share.
//!
//! Monitors report each problem of `status`, whatever its kind. A line here defines a kind's label in JSON and metrics,
//! and an alert of its own in Prometheus.

use serde::{Serialize, Serializer};

macro_rules! kinds {
    ($($kind:ident $word:literal $says:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $(#[doc = $says] $kind,)*
        }

        impl Kind {
            pub const ALL: &'static [Kind] = &[$(Kind::$kind,)*];

            /// The kind's label in JSON and metrics, the name of its alert, and what it means.
            pub fn names(self) -> (&'static str, &'static str, &'static str) {
                match self {
                    $(Kind::$kind => ($word, stringify!($kind), $says),)*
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
    DiskFailing "disk-failing" "Objects have needed mending, so their disk may be failing",
    DiskDue "disk-due" "One of the disks that take turns has to be connected",
    PruneFailed "prune-failed" "The last prune has failed",
    DrillOverdue "drill-overdue" "A drill is overdue",
    DrillFailed "drill-failed" "The last drill has failed",
    RecoverySlow "recovery-slow" "The last recovery took too long",
    Replicas "replicas" "Replicas are down, behind or too few",
    Locks "locks" "Objects are not locked for long enough",
    TaskOverdue "task-overdue" "An expected task is overdue",
    ViewStale "view-stale" "The view of the other hosts is out of date",
    ScheduleInactive "schedule-inactive" "An installed task will not start",
    ScheduleOutdated "schedule-outdated" "Tasks are not installed as configured",
    NotificationsFail "notifications" "Messages cannot be delivered",
    KitOutdated "kit" "The kit is out of date, or does not work",
    RunUnfinished "unfinished" "A restore or a runbook was left unfinished",
    Other "other" "Something needs attention",
}

impl Kind {
    /// The kind of a missed objective for a task, named as in events.
    pub fn of_missed(task: &str) -> Self {
        match task {
            "backup" => Kind::BackupOverdue,
            "check" => Kind::CheckOverdue,
            "drill" => Kind::DrillOverdue,
            "recovery" => Kind::RecoverySlow,
            "replica" | "replica-sync" => Kind::Replicas,
            "lock-audit" | "lock-extend" => Kind::Locks,
            "wal" => Kind::LogArchive,
            "refresh" => Kind::ViewStale,
            _ => Kind::TaskOverdue,
        }
    }

    /// The kind of a task's failure.
    pub fn of_failed(task: &str) -> Self {
        match task {
            "backup" => Kind::BackupFailed,
            "check" => Kind::CheckFailed,
            "prune" => Kind::PruneFailed,
            "drill" | "boot" => Kind::DrillFailed,
            "lock-audit" | "lock-extend" => Kind::Locks,
            "replica" | "replica-sync" => Kind::Replicas,
            _ => Kind::Other,
        }
    }

    /// What resolves such a problem, as a clause that follows "until".
    pub fn ends(self) -> &'static str {
        match self {
            Kind::BackupOverdue | Kind::BackupFailed => "a backup succeeds",
            Kind::MassChange => "somebody acknowledges it",
            Kind::LogArchive => "the WAL is whole and up to date",
            Kind::CheckOverdue | Kind::CheckFailed => "a check passes",
            Kind::DiskFailing => "the objects are repaired, and somebody acknowledges it",
            Kind::DrillOverdue | Kind::DrillFailed | Kind::RecoverySlow => "a drill passes in time",
            Kind::DiskDue => "that is done, or `lifeboat disk remove` gives the disk up",
            Kind::Replicas => "the replicas have everything",
            Kind::Locks => "the locks are renewed",
            Kind::ViewStale => "the repository answers",
            Kind::ScheduleInactive | Kind::ScheduleOutdated => "the schedule is installed",
            Kind::NotificationsFail => "messages are delivered",
            Kind::KitOutdated => "a new kit is made",
            Kind::PruneFailed | Kind::TaskOverdue | Kind::RunUnfinished | Kind::Other => {
                "its command succeeds"
            }
        }
    }

    pub fn word(self) -> &'static str {
        self.names().0
    }

    /// Whether the subject of such a problem may be a job.
    pub fn is_of_job(self) -> bool {
        let of_backups = [Kind::BackupOverdue, Kind::BackupFailed, Kind::MassChange, Kind::LogArchive];
        let of_drills = [Kind::DrillOverdue, Kind::DrillFailed, Kind::RecoverySlow];
        of_backups.contains(&self) || of_drills.contains(&self)
    }
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.word())
    }
}
