//! `[job.NAME.freeze]` and `[job.NAME.snapshot]`: settings and schema for keeping a job's files unchanged
//! during a backup.

use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use support::keys;
use support::schema::keys::SchemaValue;
use support::schema::values::list;
use support::schema::{TableVariant, ValueKind, field, required, variant};

keys! {
    /// `[job.NAME.freeze]`.
    pub struct FreezeSettings {
        /// Commands for `sh -c` that freeze the writers, run in order; if one fails, nothing is backed up.
        freeze: Vec<String>,
        /// Commands for `sh -c` that thaw the writers. They run once the snapshot is created or, without a snapshot, once
        /// the files are read. They also run at the deadline or if lifeboat is killed, and may run when
        /// nothing was frozen.
        thaw: Vec<String> [required],
        /// The maximum duration of a freeze (default: 60s).
        deadline: Option<Duration>,
    }
}

/// `[job.NAME.snapshot]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SnapshotSettings {
    pub kind: String,
    /// Space for changes during the backup.
    pub size: Option<String>,
    /// The directory to take a snapshot of.
    pub of: Option<PathBuf>,
    #[serde(deserialize_with = "list")]
    pub create: Vec<String>,
    pub path: Option<PathBuf>,
    #[serde(deserialize_with = "list")]
    pub remove: Vec<String>,
}

impl SchemaValue for SnapshotSettings {
    const KIND: ValueKind =
        ValueKind::Table(&[required("kind", ValueKind::Variant(KINDS), "The kind of snapshot.")]);
}

const KINDS: &[TableVariant] = &[
    variant("btrfs", "A subvolume.", &[]),
    variant(
        "lvm",
        "A logical volume.",
        &[&[field(
            "size",
            ValueKind::Text,
            "Space for changes while the backup runs, such as \"5G\" (default: \"10%ORIGIN\").",
        )]],
    ),
    variant("zfs", "A dataset.", &[]),
    variant(
        "command",
        "Any other kind of snapshot, using custom commands.",
        &[&[
            required("of", ValueKind::Path, "The directory, or the block device, to take a snapshot of."),
            required("create", ValueKind::Texts, "Commands for `sh -c` that create the snapshot."),
            required("path", ValueKind::Path, "The path of the snapshot of `of`."),
            required(
                "remove",
                ValueKind::Texts,
                "Commands for `sh -c` that remove the snapshot; they also run if an earlier run was killed.",
            ),
        ]],
    ),
];
