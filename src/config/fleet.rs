//! `[fleet.NAME]`: the maintenance that this machine performs for other hosts of a repository.

use monitoring::health::objectives::Objectives;
use support::keys;
use support::schema::ValueKind;

use crate::retention::RetentionSettings;
use crate::values::parse_host;

pub(crate) const HOSTS: ValueKind = ValueKind::CheckedList("a list of host names, or \"*\"", |text| {
    if text == "*" { Ok(()) } else { parse_host(text).map(drop) }
});

keys! {
    /// `[fleet.NAME]`.
    pub struct FleetSettings {
        /// The repository that the hosts back up to (default: the default repository).
        repository: Option<String> = ValueKind::Name(&["repository"]),
        /// The hosts that this table covers (default: all others).
        hosts: Vec<String> = HOSTS,
        /// The jobs of those hosts that this table covers (default: all, including backups without a job).
        jobs: Vec<String>,
        /// Which of their snapshots to keep.
        retention: RetentionSettings,
        /// How often this machine drills these jobs and checks the repository; other objectives come from
        /// [objectives]. `rpo` and `rto` apply only to hosts that have not reported their own.
        objectives: Objectives,
    }
}
