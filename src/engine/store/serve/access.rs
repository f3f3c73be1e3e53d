//! Decides which requests `lifeboat serve` carries out. Only a validated [`Job`] reaches the directory.

use std::ops::Range;

use crate::base::role::Role;
use crate::store::key::{Key, check_prefix};
use crate::store::kind::ObjectKind;
use crate::store::rights::{Act, Grant};
use crate::store::serve::wire::{Op, Request};
use crate::store::side;
use crate::store::ssh::fault::Fault;

/// Maximum directory depth of an object that a writer adds. Folders are never removed, and no quota counts them.
const DEPTH_MAX: usize = 5;

/// What a login may do.
#[derive(Clone, Debug)]
pub struct Access {
    /// `None` allows everything, which `init` and `repair` need.
    pub roles: Option<Vec<Role>>,
    /// What those roles may do.
    pub grants: Vec<Grant>,
    /// An object is held in memory until it is whole.
    pub object_max_bytes: u64,
}

/// A request that is valid and allowed.
#[derive(Debug, PartialEq, Eq)]
pub enum Job {
    Create(Key),
    Put(Key),
    Get(Key, u64),
    Range(Key, Range<u64>),
    Stat(Key),
    List(String),
    Delete(Key),
}

impl Access {
    pub fn allows(&self, act: Act, key: &str) -> bool {
        self.roles.is_none() || self.grants.iter().any(|grant| grant.allows(act, key))
    }

    pub fn admit(&self, request: &Request) -> Result<Job, Fault> {
        let invalid = |why: String| Err(Fault::Invalid { why });
        if request.bytes > 0 && !matches!(request.op, Op::Create | Op::Put) {
            return invalid("this request takes no body".into());
        }
        if request.bytes > self.object_max_bytes {
            let max = self.object_max_bytes;
            return invalid(format!(
                "the server takes no object of more than {max} bytes; see its --object-max"
            ));
        }
        let key = || Key::new(request.key.as_str()).map_err(Fault::from);
        let key_to = |act: Act| {
            key().and_then(|key| if self.allows(act, key.as_str()) { Ok(key) } else { Err(self.denial()) })
        };
        Ok(match request.op {
            Op::Create => Job::Create(self.well_placed(key_to(Act::Create)?)?),
            Op::Put if self.roles.is_none() => Job::Put(key()?),
            Op::Put => return Err(self.denial()),
            Op::Get => Job::Get(key_to(Act::Read)?, request.end),
            Op::Range => Job::Range(key_to(Act::Read)?, request.start..request.end),
            // This reveals no more than a listing, which every role may request.
            Op::Stat => Job::Stat(key()?),
            Op::List => check_prefix(&request.key).map(|()| Job::List(request.key.clone()))?,
            Op::Delete => Job::Delete(key_to(Act::Delete)?),
            Op::Unknown => {
                return invalid("the server does not know this request; update its Lifeboat".into());
            }
        })
    }

    fn denial(&self) -> Fault {
        let roles: Vec<&str> = self.roles.iter().flatten().map(|role| role.as_str()).collect();
        Fault::Denied { why: format!("this key has the rights of a {}", roles.join(" and a ")) }
    }

    /// Rejects a writer's keys that would be harmless in a bucket: in a directory, a file named `packs/ab` would keep
    /// every host from making that folder, and nothing would ever list or remove a file with a junk name such as
    /// `.DS_Store`.
    fn well_placed(&self, key: Key) -> Result<Key, Fault> {
        let object = side::object_of(&key).unwrap_or_else(|| key.clone());
        let names: Vec<&str> = object.as_str().split('/').collect();
        let fits = match object.kind() {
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
        if is_writer && (!fits || key.is_litter()) {
            return Err(Fault::Denied { why: "a repository has no such name".into() });
        }
        Ok(key)
    }
}
