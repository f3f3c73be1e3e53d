//! Snapshots for tests.

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::snapshot::{RootChunks, SCHEMA, Snapshot, Statistics};

const DAY: i64 = 86_400;
/// 2026-12-31.
pub const NOW: Timestamp = Timestamp { seconds: 1_798_675_200, nanos: 0 };

/// A snapshot begun this many days after `NOW`; its id repeats the number.
pub fn snapshot(number: u8, host: &str, job: Option<&str>, days: i64) -> Snapshot {
    let time = Timestamp { seconds: NOW.seconds + days * DAY, nanos: 0 };
    Snapshot {
        schema: SCHEMA.into(),
        id: SnapshotId([number; 16]),
        host: host.into(),
        sequence: u64::from(number),
        previous: None,
        time,
        finished: time,
        job: job.map(Into::into),
        sources: vec!["/srv".into()],
        missing: Vec::new(),
        tags: if number.is_multiple_of(2) { vec!["even".into()] } else { vec![] },
        user: None,
        root: RootChunks::default(),
        parent: None,
        segments: 0,
        last_segment: None,
        epoch: 0,
        faults: 0,
        statistics: Statistics::default(),
        attachments: vec![],
        tool: "test".into(),
        signer: None,
        origin: None,
        imported: None,
        replaces: None,
        is_untrusted: false,
        follows_loss: false,
        machine: None,
        twin: None,
        renamed_to: None,
        dating: Default::default(),
    }
}
