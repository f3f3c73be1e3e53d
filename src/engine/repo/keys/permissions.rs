//! The store permissions that each role needs. `store policy` prints it as an IAM policy, and `serve` enforces it.
//!
//! The layout makes least privilege possible. A writer can create packs, segments, and its own host's snapshots,
//! sessions and host reports, but never overwrite an object. It can delete only its own sessions.

use crate::base::role::Role;
use crate::base::role::Role::{Maintainer, Restorer, Writer};
use crate::repo::layout::host_for_key;
use crate::store::kind::ObjectKind;
use crate::store::permissions::{ObjectAction, ObjectGrant};
use crate::store::sidecar;

/// The grants of each role, in the order in which a policy has them.
#[rustfmt::skip]
const GRANTS: &[(Role, &str, ObjectAction)] = &[
    (Writer, "Read", ObjectAction::Read), (Writer, "Add", ObjectAction::Create), (Writer, "EndSessions", ObjectAction::Delete),
    (Maintainer, "LookBack", ObjectAction::ListVersions), (Maintainer, "Read", ObjectAction::ReadVersions),
    (Maintainer, "Add", ObjectAction::Create), (Maintainer, "Collect", ObjectAction::Delete),
    (Maintainer, "Sweep", ObjectAction::DeleteVersions),
    (Restorer, "LookBack", ObjectAction::ListVersions), (Restorer, "Read", ObjectAction::ReadVersions),
    (Restorer, "WarmUp", ObjectAction::WarmUp), (Restorer, "AddKeys", ObjectAction::Create),
    (Restorer, "MarkHosts", ObjectAction::Create), (Restorer, "KeepAside", ObjectAction::Create),
    (Restorer, "RemoveKeys", ObjectAction::Delete), (Restorer, "Vouch", ObjectAction::Create),
    (Restorer, "EndSessions", ObjectAction::Delete), (Restorer, "MergeVerifiedLists", ObjectAction::Delete),
];

/// A role, the name of its grant, and what follows the kind's prefix. `HOST` stands for a writer's host.
type GrantRule = (Role, &'static str, &'static str);

const ADD: GrantRule = (Maintainer, "Add", "*");
const COLLECT: GrantRule = (Maintainer, "Collect", "*");
/// Needed to record that a removed key's signatures are invalid, and to republish verified packs.
const VOUCH: GrantRule = (Restorer, "Vouch", "*");

/// The grant rules for objects of `kind`.
fn rules_for(kind: ObjectKind) -> &'static [GrantRule] {
    match kind {
        ObjectKind::Config => &[(Writer, "Read", ""), (Restorer, "AddKeys", "")],
        ObjectKind::Generation => &[(Writer, "Read", "*")],
        ObjectKind::Slot => &[
            (Writer, "Read", "config.spare"),
            (Writer, "Read", "writer-HOST-*"),
            (Restorer, "AddKeys", "*"),
            (Restorer, "RemoveKeys", "*"),
        ],
        // Warming up is only needed if packs are in an archive class.
        ObjectKind::Pack => &[(Writer, "Add", "*"), ADD, COLLECT, (Restorer, "WarmUp", "*")],
        ObjectKind::Segment => &[(Writer, "Read", "*"), (Writer, "Add", "*"), ADD, COLLECT, VOUCH],
        ObjectKind::Snapshot => &[(Writer, "Read", "HOST/*"), (Writer, "Add", "HOST/*"), ADD, COLLECT],
        ObjectKind::Session => &[
            (Writer, "Add", "HOST/*"),
            (Writer, "EndSessions", "HOST/*"),
            ADD,
            COLLECT,
            VOUCH,
            (Restorer, "EndSessions", "*"),
        ],
        ObjectKind::Epoch => &[(Writer, "Read", "*"), ADD, COLLECT, VOUCH],
        ObjectKind::Decision | ObjectKind::Probe | ObjectKind::Lookup => &[ADD, COLLECT],
        ObjectKind::HostNote => &[(Writer, "Add", "HOST/*"), ADD, COLLECT, (Restorer, "MarkHosts", "*")],
        ObjectKind::Evidence => &[
            (Writer, "Read", "checks/damage/*"),
            ADD,
            (Restorer, "AddKeys", "*"),
            (Restorer, "MergeVerifiedLists", "checks/verified/*"),
        ],
        ObjectKind::Runbook => &[(Restorer, "AddKeys", "*")],
        // Sealed like packs. A writer copies them between replicas, and reads the histories of timelines.
        ObjectKind::Log => &[(Writer, "Read", "*"), (Writer, "Add", "*"), ADD, COLLECT],
        ObjectKind::Aside => &[ADD, (Restorer, "KeepAside", "*"), (Restorer, "RemoveKeys", "keys/*")],
        ObjectKind::Barrier => &[(Maintainer, "Add", "state")],
        // A writer's permissions for sidecars are derived from those for the objects; see `grants`.
        ObjectKind::Parity => &[ADD, COLLECT, VOUCH],
        ObjectKind::EarlyClaim => &[],
        // Its prefix is empty, so these cover every kind.
        ObjectKind::Foreign => &[
            (Maintainer, "LookBack", "*"),
            (Maintainer, "Read", "*"),
            (Maintainer, "Sweep", "*"),
            (Restorer, "LookBack", "*"),
            (Restorer, "Read", "*"),
        ],
    }
}

/// The permissions of `role`; `host` matters only for a writer.
pub fn grants(role: Role, host: &str) -> Vec<ObjectGrant> {
    let host = host_for_key(host);
    let grant = |&(_, name, action): &(Role, &'static str, ObjectAction)| {
        let patterns_for_kind = |kind: &ObjectKind| {
            let rules = rules_for(*kind).iter().filter(move |rule| (rule.0, rule.1) == (role, name));
            let keys = rules.map(|(.., rest)| format!("{}{}", kind.prefix(), rest.replace("HOST", &host)));
            let sidecars = keys.clone().filter(|_| role == Writer && kind.properties().sidecar.is_some());
            keys.chain(sidecars.map(|key| format!("{}{key}", sidecar::PREFIX))).collect::<Vec<_>>()
        };
        ObjectGrant {
            name,
            action,
            key_patterns: ObjectKind::ALL.iter().flat_map(patterns_for_kind).collect(),
        }
    };
    GRANTS.iter().filter(|grant| grant.0 == role).map(grant).collect()
}
