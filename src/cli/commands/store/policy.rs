//! `lifeboat store policy`: the rights that each role needs in a bucket, as an IAM policy.
//!
//! `repo::keys::rights` has the table. No role may overwrite an object (`s3:if-none-match`).
//!
//! With Object Lock, a writer can also set and renew retention, but only in the configured mode and up to the
//! configured duration (a thief could otherwise fill the bucket and lock it for a hundred years). No role
//! gets `s3:BypassGovernanceRetention` or may change the bucket's settings. Only the maintainer can delete
//! versions; the maintainer and the restorer can read them, to view and recover past states.

use serde_json::{Value, json};

use crate::app::context::Context;
use crate::app::exit::{CommandResult, Failure, Outcome};
use crate::base::role::Role;
use crate::cli::commands::store::PolicyArgs;
use crate::repo::keys::rights;
use crate::store::kind::ObjectKind;
use crate::store::place;
use crate::store::rights::{Act, Grant};
use crate::store::s3::options::S3Options;
use crate::store::vault::LockPolicy;

pub fn run(args: &PolicyArgs, context: &Context) -> CommandResult {
    let parsed = match (&args.bucket, &args.url) {
        (Some(bucket), _) => {
            Some(S3Options::parse(&format!("{bucket}/{}", args.prefix.as_deref().unwrap_or_default())))
        }
        (None, Some(url)) => place::bucket(url),
        (None, None) => place::bucket(&context.repository(None)?.url),
    };
    let parsed = parsed.ok_or_else(|| {
        Failure::usage("a policy is for an S3 bucket")
            .hint("name one with --bucket, or a URL s3://BUCKET/PREFIX")
    })?;
    let options = parsed.map_err(Failure::usage)?;
    let place = Place { partition: &args.partition, bucket: &options.bucket, prefix: &options.prefix };
    let host = args.host.as_deref().unwrap_or_default();
    let policy = policy(args.role, host, &place, options.lock);
    if context.output.json {
        context.output.document(&policy)?;
    } else {
        context.output.text(&format!("{policy:#}\n"))?;
    }
    Ok(Outcome::Done)
}

/// The location of the objects.
struct Place<'a> {
    partition: &'a str,
    bucket: &'a str,
    /// Empty, or ending in `/`.
    prefix: &'a str,
}

fn policy(role: Role, host: &str, place: &Place<'_>, lock: Option<LockPolicy>) -> Value {
    let arn = format!("arn:{}:s3:::{}", place.partition, place.bucket);
    let maker = Maker { arn, prefix: place.prefix };
    let mut statements = vec![maker.list("List", "s3:ListBucket")];
    statements.extend(rights::grants(role, host).iter().map(|grant| maker.statement(grant)));
    if let Some(lock) = lock {
        statements.push(maker.on_locked("SeeLocks", "s3:GetObjectRetention"));
        statements.push(maker.lock("Lock", lock));
        let bucket = ["s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration"];
        let arn = &maker.arn;
        let see = json!({ "Sid": "SeeBucket", "Effect": "Allow", "Action": bucket, "Resource": [arn] });
        statements.push(see);
        statements.push(maker.forbid());
    }
    json!({ "Version": "2012-10-17", "Statement": statements })
}

struct Maker<'a> {
    arn: String,
    prefix: &'a str,
}

impl Maker<'_> {
    fn statement(&self, grant: &Grant) -> Value {
        let keys: Vec<&str> = grant.keys.iter().map(String::as_str).collect();
        let actions: &[&str] = match grant.act {
            Act::ListVersions => return self.list(grant.name, "s3:ListBucketVersions"),
            Act::Create => return self.create(grant.name, &keys),
            Act::Read => &["s3:GetObject"],
            Act::ReadVersions => &["s3:GetObject", "s3:GetObjectVersion"],
            Act::Delete => &["s3:DeleteObject"],
            Act::DeleteVersions => &["s3:DeleteObjectVersion"],
            Act::WarmUp => &["s3:RestoreObject"],
        };
        self.allow(grant.name, actions, &keys)
    }

    fn list(&self, sid: &str, action: &str) -> Value {
        let mut statement = json!({
            "Sid": sid,
            "Effect": "Allow",
            "Action": [action],
            "Resource": [self.arn],
        });
        if !self.prefix.is_empty() {
            let below = format!("{}*", self.prefix);
            // `IfExists`, because HEAD needs this right too; otherwise S3 reports a missing object as access
            // denied.
            statement["Condition"] = json!({ "StringLikeIfExists": { "s3:prefix": [below] } });
        }
        statement
    }

    fn allow(&self, sid: &str, actions: &[&str], keys: &[&str]) -> Value {
        let resources: Vec<String> =
            keys.iter().map(|key| format!("{}/{}{key}", self.arn, self.prefix)).collect();
        json!({ "Sid": sid, "Effect": "Allow", "Action": actions, "Resource": resources })
    }

    /// Allows `action` on the objects that are locked.
    fn on_locked(&self, sid: &str, action: &str) -> Value {
        let patterns: Vec<String> = ObjectKind::locked().map(ObjectKind::pattern).collect();
        self.allow(sid, &[action], &patterns.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Allows writes that do not overwrite anything.
    fn create(&self, sid: &str, keys: &[&str]) -> Value {
        let mut statement = self.allow(sid, &["s3:PutObject"], keys);
        statement["Condition"] = json!({ "Null": { "s3:if-none-match": "false" } });
        statement
    }

    /// Allows retention in the configured mode and for the configured time, plus a day for clock skew.
    fn lock(&self, sid: &str, lock: LockPolicy) -> Value {
        let days = lock.duration.as_secs().div_ceil(86_400) + 1;
        let mut statement = self.on_locked(sid, "s3:PutObjectRetention");
        statement["Condition"] = json!({
            "StringEquals": { "s3:object-lock-mode": lock.mode.as_str().to_uppercase() },
            "NumericLessThanEquals": { "s3:object-lock-remaining-retention-days": days.to_string() },
        });
        statement
    }

    /// Denies the rights that no role may have, overriding any other grant.
    fn forbid(&self) -> Value {
        let actions = [
            "s3:BypassGovernanceRetention",
            "s3:PutBucketVersioning",
            "s3:PutBucketObjectLockConfiguration",
            "s3:PutLifecycleConfiguration",
        ];
        let resources = [self.arn.clone(), format!("{}/{}*", self.arn, self.prefix)];
        json!({ "Sid": "NeverUnlock", "Effect": "Deny", "Action": actions, "Resource": resources })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::{Place, policy};
    use crate::base::role::Role;
    use crate::store::s3::options::S3Options;

    /// All statements for a role, with locks.
    fn all_statements(role: Role) -> Vec<Value> {
        let place = Place { partition: "aws", bucket: "b", prefix: "p/" };
        let lock = S3Options::parse("bucket/p?lock=governance&lock-for=30d").unwrap().lock;
        policy(role, "web1", &place, lock)["Statement"].as_array().unwrap().clone()
    }

    fn statements(role: Role) -> Vec<Value> {
        all_statements(role).into_iter().filter(|statement| statement["Effect"] == "Allow").collect()
    }

    #[test]
    fn nobody_bypasses_a_lock_and_a_writer_locks_in_one_mode_for_as_long_as_is_meant() {
        for role in [Role::Writer, Role::Maintainer, Role::Restorer] {
            let denied: Vec<Value> =
                all_statements(role).into_iter().filter(|statement| statement["Effect"] == "Deny").collect();
            assert!(denied[0]["Action"].to_string().contains("s3:BypassGovernanceRetention"));
            assert!(!allows(role, "s3:BypassGovernanceRetention", "arn:aws:s3:::b/p/packs/00/1"));
            assert!(allows(role, "s3:PutObjectRetention", "arn:aws:s3:::b/p/packs/00/1"));
            assert!(!allows(role, "s3:PutObjectRetention", "arn:aws:s3:::b/p/sessions/1"));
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
        let place = Place { partition: "aws", bucket: "b", prefix: "" };
        let text = policy(Role::Writer, "web1", &place, None).to_string();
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
                    let looks = statement["Sid"] == "SeeBucket";
                    assert!(resource.starts_with("arn:aws:s3:::b/p/") || lists || looks, "{statement}");
                }
            }
        }
    }
}
