//! Applies the owner policy, once for every owner in the snapshot, and to the accounts in ACLs alike.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::repo::tree::TreeEntry;
use crate::repo::tree::lookup::look_up;
use crate::restore::error::RestoreError;
use crate::restore::options::{OwnerMode, OwnerPolicy};
use crate::restore::plan::items::EntryOwner;
use crate::restore::source::{RestoreSource, SnapshotToRestore};
use crate::sys::meta::acl::{self, AclAccount, AclNames};
use crate::sys::meta::owners::OwnerCache;
use crate::sys::process;
use crate::text::escape;

/// The numbers of people, by the defaults of login.defs(5).
pub const REGULAR_UIDS: std::ops::RangeInclusive<u32> = 1000..=60_000;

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

/// The accounts of ACLs that have another id on this machine; `None` for those whose entries are left out.
#[derive(Debug, Default)]
pub(crate) struct AclMapping(BTreeMap<AclAccount, Option<u32>>);

impl AclMapping {
    /// The extended attributes `pairs` for this machine; `None` if they need no change.
    pub(crate) fn apply(&self, pairs: &[(Vec<u8>, Vec<u8>)]) -> Option<Vec<(Vec<u8>, Vec<u8>)>> {
        let is_affected =
            !self.0.is_empty() && acl::accounts(pairs).iter().any(|one| self.0.contains_key(one));
        let new_id = |account @ (AclAccount::User(id) | AclAccount::Group(id))| {
            self.0.get(&account).copied().unwrap_or(Some(id))
        };
        is_affected.then(|| acl::map_accounts(pairs, new_id))
    }
}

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
        if self.restores_owners() {
            return mode12 & 0o6000 == 0 || self.displacement(owner).is_none();
        }
        (mode12 & 0o4000 == 0 || process::uid_and_gid().0 == owner.uid)
            && (mode12 & 0o2000 == 0 || process::uid_and_gid().1 == owner.gid)
    }

    /// The local uid and gid for files of `owner`. A name that is missing here keeps its number, unless another account
    /// has that: then root takes its place.
    pub fn resolve(&self, owner: &EntryOwner) -> ResolvedOwner {
        if !self.restores_owners() {
            return (None, None);
        }
        let [uid, gid] = accounts_of(owner).map(|(account, name)| {
            let (AclAccount::User(number) | AclAccount::Group(number)) = account;
            let fallback = || if self.other_holder(account, name).is_some() { 0 } else { number };
            self.local_id(account, name).unwrap_or_else(fallback)
        });
        (Some(uid), Some(gid))
    }

    /// Why root takes the place of the user or group of `owner`, if it does.
    pub(crate) fn displacement(&self, owner: &EntryOwner) -> Option<String> {
        let mut accounts = accounts_of(owner).into_iter().filter(|_| self.restores_owners());
        accounts.find_map(|(account, name)| self.describe_conflict(account, name, "its files belong to root"))
    }

    /// Says that this machine lacks `name`, and what follows from that, if another account has its number.
    fn describe_conflict(&self, account: AclAccount, name: Option<&str>, effect: &str) -> Option<String> {
        let (other, name) = (self.other_holder(account, name)?, escape::text(name?));
        let kind = if matches!(account, AclAccount::User(_)) { "user" } else { "group" };
        Some(format!(
            "there is no {kind} {name} here, and {other} has its number, so {effect}; create it or use --map-{kind}, and \
             restore again"
        ))
    }

    /// True if `entry` cannot get its group, and gets this user's instead, which is not a private one of the user's name.
    pub(crate) fn passes_to_shared_group(&self, entry: &TreeEntry) -> bool {
        if self.can_chown || self.policy.mode == OwnerMode::None {
            return false;
        }
        let (uid, gid) = process::uid_and_gid();
        self.local_id(AclAccount::Group(entry.gid), entry.group.as_deref()).unwrap_or(entry.gid) != gid
            && self.names.group_name(gid).is_some_and(|group| Some(group) != self.names.user_name(uid))
    }

    /// The id that the policy or the `name` gives to `account`; `None` if only its number is left to go by.
    fn local_id(&self, account: AclAccount, name: Option<&str>) -> Option<u32> {
        let (table, number) = match account {
            AclAccount::User(uid) => (&self.policy.users, uid),
            AclAccount::Group(gid) => (&self.policy.groups, gid),
        };
        let look_up = |name: &str| match account {
            AclAccount::User(_) => self.names.uid_of(name),
            AclAccount::Group(_) => self.names.gid_of(name),
        };
        let by_name = name.filter(|_| self.policy.mode != OwnerMode::Numeric);
        mapped_id(table, number, name, &look_up).or_else(|| look_up(by_name?))
    }

    /// Who has the number of `account` here, if this machine lacks its `name`.
    fn other_holder(&self, account: AclAccount, name: Option<&str>) -> Option<Arc<str>> {
        let OwnerPolicy { mode, users, groups, is_other_system } = &self.policy;
        if name.is_none()
            || *mode == OwnerMode::Numeric && !is_other_system
            || self.local_id(account, name).is_some()
        {
            return None;
        }
        let listed = |table: &[(String, String)], number| {
            table.iter().find(|(_, id)| id.parse() == Ok(number)).map(|(name, _)| name.as_str().into())
        };
        match account {
            AclAccount::User(uid) if *is_other_system => listed(users, uid),
            AclAccount::Group(gid) if *is_other_system => listed(groups, gid),
            AclAccount::User(uid) => self.names.user_name(uid),
            AclAccount::Group(gid) => self.names.group_name(gid),
        }
    }

    /// ACLs are mapped without root too, because any owner may set them. An entry never passes to another account that
    /// merely has the same number.
    pub(crate) fn acl_mapping(&self, names: &AclNames) -> AclMapping {
        let change = |(account, name): &(AclAccount, Option<String>)| {
            let (AclAccount::User(old_id) | AclAccount::Group(old_id)) = *account;
            match self.local_id(*account, name.as_deref()) {
                Some(id) => (id != old_id).then_some((*account, Some(id))),
                None => self.other_holder(*account, name.as_deref()).map(|_| (*account, None)),
            }
        };
        AclMapping(names.iter().filter_map(change).collect())
    }

    /// Whether `actual` are the extended attributes that a restore gives to `entry`.
    pub fn has_restored_xattrs(&self, entry: &TreeEntry, actual: &[(Vec<u8>, Vec<u8>)]) -> bool {
        if entry.acl_names.is_empty() && self.policy.mode != OwnerMode::Numeric && entry.xattrs != actual {
            // The restore may have learnt names from other entries, which this one alone cannot confirm.
            let without_accounts = |pairs| acl::map_accounts(pairs, |_| None);
            return !acl::accounts(&entry.xattrs).is_empty()
                && without_accounts(&entry.xattrs) == without_accounts(actual);
        }
        self.acl_mapping(&entry.acl_names).apply(&entry.xattrs).as_ref().unwrap_or(&entry.xattrs) == actual
    }

    /// A warning for each account whose ACL entries are left out, and for each owner without a name that has one here.
    pub(crate) fn warnings(&self, owners: &[EntryOwner], acl_names: &AclNames) -> BTreeSet<String> {
        let of_acls = acl_names.iter().filter_map(|(account, name)| {
            self.describe_conflict(*account, name.as_deref(), "its ACL entries are left out")
        });
        of_acls.chain(self.nameless_warnings(owners)).collect()
    }

    /// A warning for each number of a deleted account that a person has here. An import may have no names at all.
    fn nameless_warnings(&self, owners: &[EntryOwner]) -> Vec<String> {
        let is_by_name = self.restores_owners()
            && self.policy.mode != OwnerMode::Numeric
            && owners.iter().any(|owner| owner.user.is_some());
        let nameless = owners.iter().filter(|owner| is_by_name && owner.user.is_none());
        let uids = nameless.map(|owner| owner.uid).filter(|uid| REGULAR_UIDS.contains(uid));
        let warning = |uid: u32| {
            let holder =
                self.names.user_name(uid).filter(|_| self.local_id(AclAccount::User(uid), None).is_none())?;
            Some(format!(
                "the files of the number {uid}, which had no account, now belong to {holder}; see --map-user"
            ))
        };
        uids.filter_map(warning).collect()
    }

    /// Resolves all `owners`, in order.
    pub(crate) fn resolve_all(&self, owners: &[EntryOwner]) -> Arc<[ResolvedOwner]> {
        owners.iter().map(|owner| self.resolve(owner)).collect()
    }
}

fn accounts_of(owner: &EntryOwner) -> [(AclAccount, Option<&str>); 2] {
    [
        (AclAccount::User(owner.uid), owner.user.as_deref()),
        (AclAccount::Group(owner.gid), owner.group.as_deref()),
    ]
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
        let policy = OwnerPolicy { mode, users, ..OwnerPolicy::default() };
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

    /// The ACL of a folder that `user`, with the id `uid`, may read, as `resolver` restores it.
    fn restored_acl(resolver: &OwnerResolver, uid: u32, user: Option<&str>) -> String {
        let text = format!("user::rwx,user:{uid}:r-x,group::---,mask::r-x,other::---");
        let pairs = vec![(acl::DEFAULT_ACL.to_vec(), acl::parse(&text, &OwnerCache::new()).unwrap())];
        let mapping = resolver.acl_mapping(&vec![(AclAccount::User(uid), user.map(Into::into))]);
        let text = acl::to_text(&mapping.apply(&pairs).unwrap_or(pairs)[0].1).unwrap();
        text.lines().filter(|line| line.starts_with("user:") && !line.starts_with("user::")).collect()
    }

    #[test]
    fn an_acl_entry_goes_where_an_owner_would_but_never_to_a_stranger() {
        for (mode, table, (uid, user), expected) in [
            (OwnerMode::ByName, &[][..], (41001, Some("root")), "user:0:r-x"),
            (OwnerMode::None, &[], (41001, Some("root")), "user:0:r-x"),
            (OwnerMode::Numeric, &[], (41001, Some("root")), "user:41001:r-x"),
            (OwnerMode::ByName, &[("anna", "77")], (0, Some("anna")), "user:77:r-x"),
            (OwnerMode::ByName, &[("41001", "77")], (41001, None), "user:77:r-x"),
            (OwnerMode::ByName, &[], (41001, Some("nobody here")), "user:41001:r-x"),
            (OwnerMode::ByName, &[], (0, Some("nobody here")), ""),
        ] {
            assert_eq!(restored_acl(&resolver(mode, table), uid, user), expected, "{mode:?} {uid} {user:?}");
        }
        let names = vec![(AclAccount::User(0), Some("nobody here".to_owned()))];
        let warnings = resolver(OwnerMode::ByName, &[]).warnings(&[], &names);
        assert!(warnings.len() == 1 && warnings.iter().all(|text| text.contains("root")), "{warnings:?}");
    }

    #[test]
    fn a_missing_owner_never_passes_to_the_account_with_its_number() {
        let (by_name, missing) = (resolver(OwnerMode::ByName, &[]), owner(1, Some("nobody here")));
        let holder = by_name.names.user_name(1).unwrap();
        assert_eq!(by_name.resolve(&missing).0, Some(0));
        assert!(by_name.displacement(&missing).unwrap().contains(&*holder));
        assert!(!by_name.keeps_setid(&missing, 0o4755));
        assert_eq!(resolver(OwnerMode::Numeric, &[]).resolve(&missing).0, Some(1));
        assert_eq!(resolver(OwnerMode::ByName, &[("nobody here", "1")]).resolve(&missing).0, Some(1));
    }

    #[test]
    fn below_another_root_its_own_accounts_hold_the_numbers() {
        let mut resolver = resolver(OwnerMode::Numeric, &[("bob", "41001")]);
        resolver.policy.is_other_system = true;
        let owners = [(41001, "anna"), (41002, "bob"), (1, "carl")].map(|(uid, name)| owner(uid, Some(name)));
        assert_eq!(owners.each_ref().map(|one| resolver.resolve(one).0), [0, 41001, 1].map(Some));
        assert!(resolver.displacement(&owners[0]).unwrap().contains("bob"));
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
