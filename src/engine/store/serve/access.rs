//! Decides which requests `lifeboat serve` carries out. Only a validated [`AuthorizedRequest`] reaches the directory.

use std::ops::Range;

use crate::base::role::Role;
use crate::store::key::{ObjectKey, check_prefix};
use crate::store::kind::ObjectKind;
use crate::store::permissions::{ObjectAction, ObjectGrant};
use crate::store::serve::wire::{ServeOp, ServeRequest};
use crate::store::sidecar;
use crate::store::ssh::error::RemoteError;

/// Maximum directory depth of an object that a writer adds. Folders are never removed, and no quota counts them.
const DEPTH_MAX: usize = 5;

/// What a login may do.
#[derive(Clone, Debug)]
pub struct AccessPolicy {
    /// `None` allows everything, which `init` and `repair` need.
    pub roles: Option<Vec<Role>>,
    /// What those roles may do.
    pub grants: Vec<ObjectGrant>,
    /// Maximum object size. Each object is buffered in memory until it is complete.
    pub object_max_bytes: u64,
}

/// A request that is valid and allowed.
#[derive(Debug, PartialEq, Eq)]
pub enum AuthorizedRequest {
    Create(ObjectKey),
    Put(ObjectKey),
    Get(ObjectKey, u64),
    Range(ObjectKey, Range<u64>),
    Stat(ObjectKey),
    List(String),
    Delete(ObjectKey),
}

impl AccessPolicy {
    pub(crate) fn allows(&self, action: ObjectAction, key: &str) -> bool {
        self.roles.is_none() || self.grants.iter().any(|grant| grant.allows(action, key))
    }

    pub fn authorize(&self, request: &ServeRequest) -> Result<AuthorizedRequest, RemoteError> {
        let invalid = |why: String| Err(RemoteError::Invalid { why });
        if request.bytes > 0 && !matches!(request.op, ServeOp::Create | ServeOp::Put) {
            return invalid("this request must not have a body".into());
        }
        if request.bytes > self.object_max_bytes {
            let max = self.object_max_bytes;
            return invalid(format!(
                "the server rejects objects larger than {max} bytes; see its --object-max option"
            ));
        }
        let key = || ObjectKey::new(request.key.as_str()).map_err(RemoteError::from);
        let authorized_key = |action: ObjectAction| {
            key().and_then(
                |key| if self.allows(action, key.as_str()) { Ok(key) } else { Err(self.denied_error()) },
            )
        };
        Ok(match request.op {
            ServeOp::Create => {
                AuthorizedRequest::Create(self.check_key_layout(authorized_key(ObjectAction::Create)?)?)
            }
            ServeOp::Put if self.roles.is_none() => AuthorizedRequest::Put(key()?),
            ServeOp::Put => return Err(self.denied_error()),
            ServeOp::Get => AuthorizedRequest::Get(authorized_key(ObjectAction::Read)?, request.end),
            ServeOp::Range => {
                AuthorizedRequest::Range(authorized_key(ObjectAction::Read)?, request.start..request.end)
            }
            // This reveals no more than a listing, which every role may request.
            ServeOp::Stat => AuthorizedRequest::Stat(key()?),
            ServeOp::List => {
                check_prefix(&request.key).map(|()| AuthorizedRequest::List(request.key.clone()))?
            }
            ServeOp::Delete => AuthorizedRequest::Delete(authorized_key(ObjectAction::Delete)?),
            ServeOp::Unknown => {
                return invalid(
                    "the server does not support this request; update Lifeboat on the server".into(),
                );
            }
        })
    }

    fn denied_error(&self) -> RemoteError {
        let roles: Vec<&str> = self.roles.iter().flatten().map(|role| role.as_str()).collect();
        RemoteError::Denied { why: format!("this key has the permissions of a {}", roles.join(" and a ")) }
    }

    /// Rejects a writer's keys that would be harmless in a bucket: in a directory, a file named `packs/ab` would keep
    /// every host from making that folder, and nothing would ever list or remove a file with a junk name such as
    /// `.DS_Store`.
    fn check_key_layout(&self, key: ObjectKey) -> Result<ObjectKey, RemoteError> {
        let object = sidecar::object_of(&key).unwrap_or_else(|| key.clone());
        let names: Vec<&str> = object.as_str().split('/').collect();
        let is_valid_layout = match object.kind() {
            ObjectKind::Segment => names.len() == 2,
            ObjectKind::Pack => names.len() == 3 && names[1].len() == 2,
            ObjectKind::Snapshot | ObjectKind::Session | ObjectKind::HostNote => names.len() == 3,
            ObjectKind::Log => names.len() == 4 || names[1..] == ["probe"],
            // A writer may create none of these.
            ObjectKind::Config
            | ObjectKind::Generation
            | ObjectKind::Slot
            | ObjectKind::Epoch
            | ObjectKind::Decision
            | ObjectKind::Evidence
            | ObjectKind::Runbook
            | ObjectKind::Probe
            | ObjectKind::Aside
            | ObjectKind::Lookup
            | ObjectKind::Parity
            | ObjectKind::Barrier
            | ObjectKind::EarlyClaim
            | ObjectKind::Foreign => names.len() <= DEPTH_MAX + 1,
        };
        let is_writer =
            self.roles.as_ref().is_some_and(|roles| roles.iter().all(|role| *role == Role::Writer));
        if is_writer && (!is_valid_layout || key.is_junk()) {
            return Err(RemoteError::Denied { why: "this name is not valid in a repository".into() });
        }
        Ok(key)
    }
}
