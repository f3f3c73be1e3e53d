//! The configured objectives: how old data may get, how long a recovery may take, how often drills are due.

use std::time::Duration;

use serde::{Serialize, Serializer};
use support::keys;
use support::schema::ValueKind;

keys! {
    /// `[objectives]`, or the objectives of a job.
    #[derive(PartialEq, Eq, Serialize)]
    pub struct Objectives {
        /// Maximum age of the newest backup (recovery point objective), such as "26h" for nightly backups.
        rpo: Option<Duration> => #[serde(serialize_with = "seconds", rename(serialize = "rpo_seconds"))],
        /// Maximum duration of a recovery (recovery time objective); drills are measured against it.
        rto: Option<Duration> => #[serde(serialize_with = "seconds", rename(serialize = "rto_seconds"))],
        /// Maximum time between two successful drills.
        drill_every: Option<Duration>
            => #[serde(serialize_with = "seconds", rename(serialize = "drill_every_seconds"))],
        /// Maximum time between two checks of the repository.
        check_every: Option<Duration>
            => #[serde(serialize_with = "seconds", rename(serialize = "check_every_seconds"))],
        /// The time within which checks must read every pack: with --read-data, or with all parts of
        /// --read-data-subset n/m.
        verified_within: Option<Duration>
            => #[serde(serialize_with = "seconds", rename(serialize = "verified_within_seconds"))],
        /// Minimum number of stores with a complete copy of the repository.
        replicas: Option<u64> = ValueKind::Integer(1, 100),
        /// How long a finished WAL segment may wait to be archived (default: "15m").
        log_lag: Option<Duration>
            => #[serde(serialize_with = "seconds", rename(serialize = "log_lag_seconds"))],
        /// Minimum time remaining before any object lock expires.
        lock_cover: Option<Duration>
            => #[serde(serialize_with = "seconds", rename(serialize = "lock_cover_seconds"))],
    }
}

impl Objectives {
    /// Fills in missing values from `defaults`.
    pub fn or(&self, defaults: &Self) -> Self {
        Self {
            rpo: self.rpo.or(defaults.rpo),
            rto: self.rto.or(defaults.rto),
            drill_every: self.drill_every.or(defaults.drill_every),
            check_every: self.check_every.or(defaults.check_every),
            verified_within: self.verified_within.or(defaults.verified_within),
            replicas: self.replicas.or(defaults.replicas),
            log_lag: self.log_lag.or(defaults.log_lag),
            lock_cover: self.lock_cover.or(defaults.lock_cover),
        }
    }
}

fn seconds<S: Serializer>(duration: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
    duration.map(|duration| duration.as_secs()).serialize(serializer)
}
