//! Floor 11: what every operation works with. `context` has the settings, the clock and the `console`; the other
//! modules open repositories and choose snapshots by it. A `Failure` is an error with the next step to take.

pub mod browsing;
pub mod choosing;
pub mod console;
pub mod context;
pub mod deadline;
pub mod disks;
pub mod epochs;
pub mod exit;
#[cfg(test)]
pub mod fixture;
pub mod guarding;
pub mod hints;
pub mod host_key;
pub mod joining;
pub mod locks;
pub mod missing_jobs;
pub mod new_keys;
pub mod opening;
pub mod operator;
pub mod output;
pub mod passwords;
pub mod plan_file;
pub mod published;
pub mod replicas;
pub mod restic;
pub mod rotation;
pub mod scratch;
pub mod secrets;
pub mod stranger;
pub mod system_state;
pub mod versions;
pub mod wear;
