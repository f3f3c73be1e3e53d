//! Snapshots for tests.

use engine::base::ids::SnapshotId;
use engine::base::time::Timestamp;
use engine::repo::snapshot::Snapshot;

const DAY: i64 = 86_400;
/// 2026-12-31.
pub const NOW: Timestamp = Timestamp { seconds: 1_798_675_200, nanos: 0 };

/// A snapshot begun this many days after `NOW`; its id repeats the number.
pub fn snapshot(number: u8, host: &str, job: Option<&str>, days: i64) -> Snapshot {
    let time = Timestamp { seconds: NOW.seconds + days * DAY, nanos: 0 };
    Snapshot {
        sequence: u64::from(number),
        job: job.map(Into::into),
        sources: vec!["/srv".into()],
        tags: if number.is_multiple_of(2) { vec!["even".into()] } else { vec![] },
        tool: "test".into(),
        ..Snapshot::empty(SnapshotId([number; 16]), host, time)
    }
}
