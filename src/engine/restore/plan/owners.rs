//! Applies the owner policy, once for every owner in the snapshot.

use std::sync::Arc;

use crate::repo::tree::lookup::look_up;
use crate::restore::error::RestoreError;
use crate::restore::options::{OwnerMode, OwnerPolicy};
use crate::restore::plan::items::EntryOwner;
use crate::restore::source::{RestoreSource, SnapshotToRestore};
use crate::sys::meta::owners::OwnerCache;
use crate::sys::process;

/// Resolves owners on this machine. Without root privileges no owner is changed, and files belong to the
/// current user.
#[derive(Debug)]
pub struct OwnerResolver {
    policy: OwnerPolicy,
    names: OwnerCache,
    can_chown: bool,
}

/// User and group by number; `None` leaves the owner unchanged.
pub type ResolvedOwner = (Option<u32>, Option<u32>);

impl OwnerResolver {
    pub fn new(policy: &OwnerPolicy) -> Self {
        Self { policy: policy.clone(), names: OwnerCache::new(), can_chown: process::is_root() }
    }

    /// Fails if the policy maps to a user or group that this machine does not have.
    pub(crate) fn check(&self) -> Result<(), RestoreError> {
        let check = |what, table: &[(String, String)], look_up: &dyn Fn(&str) -> Option<u32>| {
            let unknown = table.iter().find(|(_, to)| to.parse::<u32>().is_err() && look_up(to).is_none());
            unknown.map_or(Ok(()), |(_, name)| {
                Err(RestoreError::UnknownOwner { kind: what, name: name.clone() })
            })
        };
        check("user", &self.policy.users, &|name| self.names.uid_of(name))?;
        check("group", &self.policy.groups, &|name| self.names.gid_of(name))
    }

    /// True if the policy maps files to another user or group, but this process cannot change owners.
    pub fn needs_root(&self) -> bool {
        let (uid, gid) = process::uid_and_gid();
        let is_own_user = |to: &str| to.parse().ok().or_else(|| self.names.uid_of(to)) == Some(uid);
        let is_own_group = |to: &str| to.parse().ok().or_else(|| self.names.gid_of(to)) == Some(gid);
        !self.can_chown
            && (self.policy.users.iter().any(|(_, to)| !is_own_user(to))
                || self.policy.groups.iter().any(|(_, to)| !is_own_group(to)))
    }

    /// True if owners are restored at all.
    pub fn restores_owners(&self) -> bool {
        self.can_chown && self.policy.mode != OwnerMode::None
    }

    /// True if a file of `owner` with this mode may keep its setuid and setgid bits: it must not run as a
    /// different user than before.
    pub(crate) fn keeps_setid(&self, owner: &EntryOwner, mode12: u32) -> bool {
        // Called for every entry, so the common case must avoid a system call.
        self.restores_owners()
            || ((mode12 & 0o4000 == 0 || process::uid_and_gid().0 == owner.uid)
                && (mode12 & 0o2000 == 0 || process::uid_and_gid().1 == owner.gid))
    }

    /// The local uid and gid for files of `owner`.
    pub fn resolve(&self, owner: &EntryOwner) -> ResolvedOwner {
        if !self.restores_owners() {
            return (None, None);
        }
        let by_name = self.policy.mode == OwnerMode::ByName;
        let user_of = |name: &str| self.names.uid_of(name);
        let group_of = |name: &str| self.names.gid_of(name);
        let uid = mapped_id(&self.policy.users, owner.uid, owner.user.as_deref(), &user_of)
            .or_else(|| owner.user.as_deref().filter(|_| by_name).and_then(user_of))
            .unwrap_or(owner.uid);
        let gid = mapped_id(&self.policy.groups, owner.gid, owner.group.as_deref(), &group_of)
            .or_else(|| owner.group.as_deref().filter(|_| by_name).and_then(group_of))
            .unwrap_or(owner.gid);
        (Some(uid), Some(gid))
    }

    /// Resolves all `owners`, in order.
    pub(crate) fn resolve_all(&self, owners: &[EntryOwner]) -> Arc<[ResolvedOwner]> {
        owners.iter().map(|owner| self.resolve(owner)).collect()
    }
}

/// Whether the directory `path` of the snapshot is an installed system with its own accounts, like `/` of a
/// whole machine. Restored below another root, its files get their owners by number only, because the running
/// system, often a rescue system, may use other numbers for the same names.
pub fn has_accounts(source: &dyn RestoreSource, origin: &SnapshotToRestore, path: Option<&[u8]>) -> bool {
    let accounts = [path.unwrap_or_default(), b"/etc/passwd"].concat();
    look_up(&origin.root, &accounts, |_, list| source.tree(list)).is_ok()
}

/// The owner that the table assigns; a name takes precedence over a number.
fn mapped_id(
    table: &[(String, String)],
    number: u32,
    name: Option<&str>,
    look_up: &dyn Fn(&str) -> Option<u32>,
) -> Option<u32> {
    let number_text = number.to_string();
    let row = table
        .iter()
        .find(|(from, _)| Some(from.as_str()) == name)
        .or_else(|| table.iter().find(|(from, _)| *from == number_text))?;
    row.1.parse().ok().or_else(|| look_up(&row.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner(uid: u32, user: Option<&str>) -> EntryOwner {
        EntryOwner { uid, gid: 7, user: user.map(Into::into), group: None }
    }

    fn resolver(mode: OwnerMode, users: &[(&str, &str)]) -> OwnerResolver {
        let users = users.iter().map(|(from, to)| ((*from).to_owned(), (*to).to_owned())).collect();
        let policy = OwnerPolicy { mode, users, groups: Vec::new() };
        OwnerResolver { policy, names: OwnerCache::new(), can_chown: true }
    }

    #[test]
    fn names_beat_numbers_unless_numbers_are_asked_for() {
        let stranger = owner(1234, Some("no such user here"));
        let root = owner(1234, Some("root"));
        assert_eq!(resolver(OwnerMode::ByName, &[]).resolve(&root).0, Some(0));
        assert_eq!(resolver(OwnerMode::ByName, &[]).resolve(&stranger).0, Some(1234));
        assert_eq!(resolver(OwnerMode::Numeric, &[]).resolve(&root).0, Some(1234));
        assert_eq!(resolver(OwnerMode::None, &[]).resolve(&root), (None, None));
    }

    #[test]
    fn a_table_goes_before_everything_and_takes_names_and_numbers_on_both_sides() {
        let resolver = resolver(OwnerMode::ByName, &[("1234", "root"), ("alice", "77")]);
        assert_eq!(resolver.resolve(&owner(1234, None)).0, Some(0));
        assert_eq!(resolver.resolve(&owner(1234, Some("alice"))).0, Some(77));
        assert_eq!(resolver.resolve(&owner(5, None)).0, Some(5));
    }

    #[test]
    fn only_mapping_to_another_user_needs_root() {
        let own = process::uid_and_gid().0;
        for (to, may_give, needs_root) in
            [(own, false, false), (own + 1, false, true), (own + 1, true, false)]
        {
            let resolver = OwnerResolver {
                can_chown: may_give,
                ..resolver(OwnerMode::ByName, &[("a", &to.to_string())])
            };
            assert_eq!(resolver.needs_root(), needs_root);
        }
    }

    #[test]
    fn who_is_not_root_gives_nothing_away() {
        let mut resolver = resolver(OwnerMode::ByName, &[]);
        resolver.can_chown = false;
        assert_eq!(resolver.resolve(&owner(0, Some("root"))), (None, None));
    }
}
