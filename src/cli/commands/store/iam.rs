//! Translates a role's permissions (`repo::keys::permissions`) into IAM policy statements, using only conditions that the
//! server enforces.
//!
//! With Object Lock, a role can set and renew retention, but only in the configured mode and up to the configured
//! duration: an attacker could otherwise fill the bucket and lock it for a hundred years. No role may bypass a lock or
//! change the bucket's settings. Only the maintainer can delete versions.
//!
//! Amazon limits the length of a policy, so a role with access to most object kinds gets a wildcard and explicit
//! denials for the rest.

use engine::base::role::Role;
use engine::repo::keys::permissions;
use engine::store::kind::ObjectKind;
use engine::store::permissions::{ObjectAction, ObjectGrant};
use engine::store::s3::vendor::S3Vendor;
use engine::store::vault::LockMode;
use serde_json::{Value, json};

/// The locks that a role may set: the mode (`None` for any) and the maximum number of days.
pub(crate) type LockLimits = (Option<LockMode>, u64);

pub(crate) struct BucketPolicyBuilder<'a> {
    pub vendor: S3Vendor,
    pub arn: String,
    /// Empty, or ending in `/`.
    pub prefix: &'a str,
    pub locks: Option<LockLimits>,
}

fn s3_actions(action: ObjectAction) -> &'static [&'static str] {
    match action {
        ObjectAction::ListVersions => &["s3:ListBucketVersions"],
        ObjectAction::Create => &["s3:PutObject"],
        ObjectAction::Read => &["s3:GetObject"],
        ObjectAction::ReadVersions => &["s3:GetObject", "s3:GetObjectVersion"],
        ObjectAction::Delete => &["s3:DeleteObject"],
        ObjectAction::DeleteVersions => &["s3:DeleteObjectVersion"],
        ObjectAction::WarmUp => &["s3:RestoreObject"],
    }
}

/// The key patterns of the object kinds that `prune` must never delete and for which `grants` do not allow `action`.
fn denied_patterns(grants: &[ObjectGrant], action: ObjectAction) -> Vec<String> {
    let permanent_kinds = [ObjectKind::Config, ObjectKind::Slot, ObjectKind::Runbook, ObjectKind::Evidence];
    let is_granted = |kind: &ObjectKind| {
        grants
            .iter()
            .filter(|grant| grant.action == action)
            .flat_map(|grant| &grant.key_patterns)
            .any(|key| key.starts_with(kind.prefix()))
    };
    permanent_kinds.into_iter().filter(|kind| !is_granted(kind)).map(ObjectKind::pattern).collect()
}

impl BucketPolicyBuilder<'_> {
    pub(crate) fn statements(&self, role: Role, host: &str) -> Vec<Value> {
        let (grants, all_keys) = (permissions::grants(role, host), ["*".to_owned()]);
        let mut statements = vec![self.list(role)];
        if role == Role::Writer {
            statements.extend(
                grants
                    .iter()
                    .map(|grant| self.allow(grant.name, s3_actions(grant.action), &grant.key_patterns)),
            );
        } else {
            let other_grants = grants
                .iter()
                .filter(|grant| !matches!(grant.action, ObjectAction::Create | ObjectAction::ListVersions));
            let mut other_actions: Vec<&str> =
                other_grants.flat_map(|grant| s3_actions(grant.action)).copied().collect();
            other_actions.dedup();
            statements.extend([
                self.allow("Add", s3_actions(ObjectAction::Create), &all_keys),
                self.allow("Use", &other_actions, &all_keys),
            ]);
            for (name, action) in [("NeverAdd", ObjectAction::Create), ("NeverDelete", ObjectAction::Delete)]
            {
                // On MinIO, denying deletes would also stop `lock sweep` from deleting the versions of removed keys.
                let keys = if (self.vendor, action) == (S3Vendor::Minio, ObjectAction::Delete) {
                    Vec::new()
                } else {
                    denied_patterns(&grants, action)
                };
                statements.extend(
                    (!keys.is_empty())
                        .then(|| self.object_statement(name, "Deny", s3_actions(action), &keys)),
                );
            }
        }
        // On MinIO, permission to delete objects implies permission to delete their versions.
        if self.vendor == S3Vendor::Minio
            && grants.iter().all(|grant| grant.action != ObjectAction::DeleteVersions)
        {
            statements.push(self.object_statement(
                "NeverDestroy",
                "Deny",
                s3_actions(ObjectAction::DeleteVersions),
                &all_keys,
            ));
        }
        let mut read_actions = vec!["s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration"];
        if let Some(locks) = self.locks {
            let unlock_actions = [
                "s3:BypassGovernanceRetention",
                "s3:PutBucketVersioning",
                "s3:PutBucketObjectLockConfiguration",
                "s3:PutLifecycleConfiguration",
            ];
            statements.extend([
                self.lock_statement(locks),
                self.bucket_statement("NeverUnlock", "Deny", &unlock_actions),
            ]);
            read_actions.push("s3:GetObjectRetention");
        }
        statements.extend(
            (self.locks.is_some() || role > Role::Writer)
                .then(|| self.bucket_statement("See", "Allow", &read_actions)),
        );
        statements
    }

    fn list(&self, role: Role) -> Value {
        let versions = if role == Role::Writer { &[] } else { s3_actions(ObjectAction::ListVersions) };
        let actions = [&["s3:ListBucket"], versions].concat();
        let mut statement =
            json!({ "Sid": "List", "Effect": "Allow", "Action": actions, "Resource": [self.arn] });
        if !self.prefix.is_empty() {
            // Without `IfExists`, servers other than MinIO report a missing object as access denied.
            let condition_operator =
                if self.vendor == S3Vendor::Minio { "StringLike" } else { "StringLikeIfExists" };
            statement["Condition"] =
                json!({ condition_operator: { "s3:prefix": [format!("{}*", self.prefix)] } });
        }
        statement
    }

    pub(crate) fn object_statement(
        &self,
        name: &str,
        effect: &str,
        actions: &[&str],
        keys: &[String],
    ) -> Value {
        let resources: Vec<String> =
            keys.iter().map(|key| format!("{}/{}{key}", self.arn, self.prefix)).collect();
        json!({ "Sid": name, "Effect": effect, "Action": actions, "Resource": resources })
    }

    fn bucket_statement(&self, name: &str, effect: &str, actions: &[&str]) -> Value {
        json!({ "Sid": name, "Effect": effect, "Action": actions, "Resource": [self.arn, format!("{}/{}*", self.arn, self.prefix)] })
    }

    /// An Allow statement. Where the server supports it, writes must be conditional, so they cannot overwrite.
    fn allow(&self, name: &str, allowed: &[&str], keys: &[String]) -> Value {
        let mut statement = self.object_statement(name, "Allow", allowed, keys);
        if allowed == s3_actions(ObjectAction::Create) && self.vendor == S3Vendor::Amazon {
            statement["Condition"] = json!({ "Null": { "s3:if-none-match": "false" } });
        }
        statement
    }

    fn lock_statement(&self, (mode, days): LockLimits) -> Value {
        let mut statement = self.allow("Lock", &["s3:PutObjectRetention"], &["*".into()]);
        if let Some(mode) = mode.filter(|_| self.vendor != S3Vendor::Ceph) {
            statement["Condition"]["StringEquals"] =
                json!({ "s3:object-lock-mode": mode.as_str().to_uppercase() });
        }
        // Ceph ignores this, and MinIO would refuse every upload. One day is for clock skew.
        if self.vendor == S3Vendor::Amazon {
            statement["Condition"]["NumericLessThanEquals"] =
                json!({ "s3:object-lock-remaining-retention-days": (days + 1).to_string() });
        }
        statement
    }
}

#[cfg(test)]
mod tests {
    use engine::base::role::Role;
    use engine::store::s3::vendor::S3Vendor;
    use engine::store::vault::LockMode;
    use serde_json::Value;

    use super::BucketPolicyBuilder;

    fn locked(name: &str, prefix: &'static str) -> BucketPolicyBuilder<'static> {
        BucketPolicyBuilder {
            vendor: S3Vendor::Amazon,
            arn: format!("arn:aws:s3:::{name}"),
            prefix,
            locks: Some((Some(LockMode::Governance), 30)),
        }
    }

    fn all_statements(role: Role) -> Vec<Value> {
        locked("b", "p/").statements(role, "web1")
    }

    #[test]
    fn the_longest_names_leave_room_in_a_managed_policy() {
        for role in [Role::Writer, Role::Maintainer, Role::Restorer] {
            let statements =
                locked(&"b".repeat(63), "backups/production/servers/").statements(role, &"h".repeat(64));
            assert!(Value::from(statements).to_string().len() < 6144 * 9 / 10, "{role:?}");
        }
    }

    #[test]
    fn a_maintainer_touches_no_key_and_a_restorer_backs_up_and_forgets() {
        for key in
            ["config", "keys/a.age", "runbooks/r/00000001"].map(|key| format!("arn:aws:s3:::b/p/{key}"))
        {
            assert!(
                !allows(Role::Maintainer, "s3:PutObject", &key)
                    && !allows(Role::Maintainer, "s3:DeleteObject", &key),
                "{key}"
            );
        }
        for key in ["packs/00/1", "snapshots/h/1", "decisions/1"].map(|key| format!("arn:aws:s3:::b/p/{key}"))
        {
            assert!(
                allows(Role::Restorer, "s3:PutObject", &key)
                    && allows(Role::Restorer, "s3:DeleteObject", &key),
                "{key}"
            );
        }
    }

    fn statements(role: Role) -> Vec<Value> {
        all_statements(role).into_iter().filter(|statement| statement["Effect"] == "Allow").collect()
    }

    #[test]
    fn nobody_bypasses_a_lock_and_a_writer_locks_in_one_mode_for_as_long_as_is_meant() {
        for role in [Role::Writer, Role::Maintainer, Role::Restorer] {
            let denied: Vec<Value> =
                all_statements(role).into_iter().filter(|statement| statement["Effect"] == "Deny").collect();
            assert!(Value::from(denied).to_string().contains("s3:BypassGovernanceRetention"));
            assert!(!allows(role, "s3:BypassGovernanceRetention", "arn:aws:s3:::b/p/packs/00/1"));
            assert!(allows(role, "s3:PutObjectRetention", "arn:aws:s3:::b/p/packs/00/1"));
            let lock = statements(role).into_iter().find(|statement| statement["Sid"] == "Lock").unwrap();
            assert_eq!(lock["Condition"]["StringEquals"]["s3:object-lock-mode"], "GOVERNANCE");
            let days = &lock["Condition"]["NumericLessThanEquals"]["s3:object-lock-remaining-retention-days"];
            assert_eq!(days, "31");
        }
        let version = "arn:aws:s3:::b/p/packs/00/1";
        for (role, reads, deletes) in
            [(Role::Writer, false, false), (Role::Maintainer, true, true), (Role::Restorer, true, false)]
        {
            assert_eq!(allows(role, "s3:GetObjectVersion", version), reads, "{role:?}");
            assert_eq!(allows(role, "s3:DeleteObjectVersion", version), deletes, "{role:?}");
        }
        let text = Value::from(
            BucketPolicyBuilder { locks: None, ..locked("b", "") }.statements(Role::Writer, "web1"),
        )
        .to_string();
        assert!(!text.contains("Retention"), "nothing of locks where nothing is locked: {text}");
    }

    /// True if a statement allows `action` on objects that match `key`.
    fn allows(role: Role, action: &str, key: &str) -> bool {
        let holds = |statement: &Value| {
            let actions = statement["Action"].as_array().unwrap();
            let resources = statement["Resource"].as_array().unwrap();
            let matches = |pattern: &str| match pattern.strip_suffix('*') {
                Some(start) => key.starts_with(start),
                None => key == pattern,
            };
            actions.iter().any(|one| one == action)
                && resources.iter().any(|one| matches(one.as_str().unwrap()))
        };
        statements(role).iter().any(holds)
            && !all_statements(role).iter().any(|one| one["Effect"] == "Deny" && holds(one))
    }

    #[test]
    fn a_writer_deletes_sessions_alone_and_replaces_nothing() {
        let writer = Role::Writer;
        assert!(allows(writer, "s3:DeleteObject", "arn:aws:s3:::b/p/sessions/web1/1"));
        assert!(!allows(writer, "s3:DeleteObject", "arn:aws:s3:::b/p/sessions/db1/1"));
        for kept in ["config", "keys/a.age", "packs/00/1", "index/1", "snapshots/h/1", "epochs/00000001"] {
            let key = format!("arn:aws:s3:::b/p/{kept}");
            assert!(!allows(writer, "s3:DeleteObject", &key), "{kept}");
        }
        for statement in statements(writer) {
            if statement["Action"].as_array().unwrap().iter().any(|action| action == "s3:PutObject") {
                assert_eq!(statement["Condition"]["Null"]["s3:if-none-match"], "false", "{statement}");
            }
        }
        let others = ["snapshots/db1/1", "sessions/db1/1", "evidence/claims/r/00000001"];
        for closed in ["config", "keys/a.age", "epochs/00000001", "decisions/1"].into_iter().chain(others) {
            assert!(!allows(writer, "s3:PutObject", &format!("arn:aws:s3:::b/p/{closed}")), "{closed}");
        }
        assert!(allows(writer, "s3:GetObject", "arn:aws:s3:::b/p/keys/writer-web1-01234567.age"));
        for hidden in ["packs/00/1", "keys/restorer-owner-01234567.age", "snapshots/db1/1"] {
            assert!(!allows(writer, "s3:GetObject", &format!("arn:aws:s3:::b/p/{hidden}")), "{hidden}");
        }
    }

    #[test]
    fn only_a_restorer_has_packs_warmed_up() {
        let pack = "arn:aws:s3:::b/p/packs/10/1";
        assert!(allows(Role::Restorer, "s3:RestoreObject", pack));
        for role in [Role::Writer, Role::Maintainer] {
            assert!(!allows(role, "s3:RestoreObject", pack));
        }
    }

    #[test]
    fn no_role_reaches_beyond_its_prefix() {
        for role in [Role::Writer, Role::Maintainer, Role::Restorer] {
            for statement in statements(role) {
                let resources = statement["Resource"].as_array().unwrap();
                for resource in resources.iter().map(|resource| resource.as_str().unwrap()) {
                    let lists = statement["Condition"]["StringLikeIfExists"]["s3:prefix"][0] == "p/*";
                    // The bucket's own settings have no prefix.
                    let looks = statement["Sid"] == "See";
                    assert!(resource.starts_with("arn:aws:s3:::b/p/") || lists || looks, "{statement}");
                }
            }
        }
    }
}
