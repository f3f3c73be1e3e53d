//! The one table of what each role needs in a store. `store policy` prints it as an IAM policy, and
//! `serve` enforces it.
//!
//! The layout makes least privilege possible. A writer can create packs, segments, and its own host's
//! snapshots, sessions and statements, but never overwrite an object. It can delete only its own sessions.

use crate::base::role::Role;
use crate::repo::early::BARRIER_KEY;
use crate::repo::layout::host_for_key;
use crate::store::rights::{Act, Grant};

/// A grant's name, its act, and its keys, in which `HOST` stands for the name of a writer's host.
type Row = (&'static str, Act, &'static [&'static str]);

#[rustfmt::skip]
const WRITER: &[Row] = &[
    ("Read", Act::Read, &[
        "config",
        "keys/config.spare",
        "keys/generations/*",
        "keys/writer-HOST-*",
        "index/*",
        "snapshots/HOST/*",
        "epochs/*",
        "evidence/checks/damage/*",
        // Sealed like packs. A writer copies them between replicas, and reads the histories of timelines.
        "wal/*",
    ]),
    ("Add", Act::Create, &[
        "packs/*",
        "index/*",
        "snapshots/HOST/*",
        "sessions/HOST/*",
        "hosts/HOST/*",
        "wal/*",
    ]),
    ("EndSessions", Act::Delete, &["sessions/HOST/*"]),
];

#[rustfmt::skip]
const MAINTAINER: &[Row] = &[
    ("LookBack", Act::ListVersions, &["*"]),
    ("Read", Act::ReadVersions, &["*"]),
    ("Add", Act::Create, &[
        "packs/*",
        "index/*",
        "snapshots/*",
        "sessions/*",
        "epochs/*",
        "decisions/*",
        "hosts/*",
        "evidence/*",
        "probe/*",
        "aside/*",
        "wal/*",
        BARRIER_KEY,
    ]),
    ("Collect", Act::Delete, &[
        "packs/*",
        "index/*",
        "snapshots/*",
        "sessions/*",
        "epochs/*",
        "decisions/*",
        "hosts/*",
        "probe/*",
        "wal/*",
    ]),
    ("Sweep", Act::DeleteVersions, &["*"]),
];

const RESTORER: &[Row] = &[
    ("LookBack", Act::ListVersions, &["*"]),
    ("Read", Act::ReadVersions, &["*"]),
    // Only needed if packs are in an archive class.
    ("WarmUp", Act::WarmUp, &["packs/*"]),
    ("AddKeys", Act::Create, &["config", "keys/*", "evidence/*", "runbooks/*"]),
    ("MarkHosts", Act::Create, &["hosts/*"]),
    ("KeepAside", Act::Create, &["aside/*"]),
    ("RemoveKeys", Act::Delete, &["keys/*", "aside/keys/*"]),
    // Needed to record that a removed key's signatures are invalid, and to republish verified packs.
    ("Vouch", Act::Create, &["epochs/*", "index/*", "sessions/*"]),
    ("EndSessions", Act::Delete, &["sessions/*"]),
    ("MergeVerifiedLists", Act::Delete, &["evidence/checks/verified/*"]),
];

/// The rights of `role`; `host` matters only for a writer.
pub fn grants(role: Role, host: &str) -> Vec<Grant> {
    let rows = match role {
        Role::Writer => WRITER,
        Role::Maintainer => MAINTAINER,
        Role::Restorer => RESTORER,
    };
    let host = host_for_key(host);
    let grant = |&(name, act, keys): &Row| {
        let keys = keys.iter().map(|key| key.replace("HOST", &host)).collect();
        Grant { name, act, keys }
    };
    rows.iter().map(grant).collect()
}
