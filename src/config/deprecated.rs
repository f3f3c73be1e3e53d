//! Deprecated commands, options and keys, and their replacements.
//!
//! All of them are still accepted, and keep their effect where it still applies. They are hidden from
//! the help and the manual. `config check` lists the ones that a configuration uses.

use std::time::Duration;

use engine::store::location;
use monitoring::health::inputs::ExpectedTask;
use serde::Serialize;

use crate::model::Settings;

/// Where a deprecated name appears.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingScope {
    CommandLine,
    PlanFile,
    Job,
    Repository,
    /// The table `s3` of a repository, or its URL.
    Bucket,
    Notify,
}

const TRUSTED: &str = "`--trusted` allows both, which is the default unless the snapshot's key was removed";
const UNUSED: &str = "it never had an effect";
const ONE_TIMEOUT: &str = "`timeout` sets all three timeouts";
const PROBED: &str = "it has no effect: `init` detects whether the store supports conditional writes, and \
                      backups are safe without them";

/// Every deprecated name, with its replacement.
pub const DEPRECATED: &[(SettingScope, &str, &str)] = &[
    (
        SettingScope::CommandLine,
        "replica add",
        "`replica sync NAME` populates a configured replica",
    ),
    (SettingScope::CommandLine, "replica heal", "`replica sync --deep` does the same"),
    (SettingScope::CommandLine, "replica verify", "`replica status` does the same"),
    (SettingScope::CommandLine, "setup --tell", "the option is now called `--notify`"),
    (SettingScope::CommandLine, "setup --tell-as", "the option is now called `--notify-as`"),
    (SettingScope::CommandLine, "check --mend", "the option is now called `--repair`"),
    (SettingScope::CommandLine, "prune --patience", "the option is now called `--grace-period`"),
    (SettingScope::CommandLine, "rescue --card", "the option is now called `--interface`"),
    (SettingScope::CommandLine, "init --allow-unsafe-store", PROBED),
    (SettingScope::CommandLine, "store policy --time-based", PROBED),
    (SettingScope::CommandLine, "restore --allow-devices", TRUSTED),
    (SettingScope::CommandLine, "restore --allow-setuid", TRUSTED),
    (SettingScope::CommandLine, "plan init --target converge", "the target is now called `running-system`"),
    (SettingScope::PlanFile, "target.kind = converge", "the target is now called `running-system`"),
    (SettingScope::PlanFile, "component(packages).method", UNUSED),
    (SettingScope::PlanFile, "component(users).method", UNUSED),
    (SettingScope::PlanFile, "component(services).method", UNUSED),
    (SettingScope::Job, "expect_every", "use the job's `objectives.rpo`"),
    (SettingScope::Repository, "check_every", "`check_every` in [objectives] does the same"),
    (
        SettingScope::Repository,
        "replica_sync_every",
        "`replicas` in [objectives] reports replicas that are behind",
    ),
    (
        SettingScope::Notify,
        "expect",
        "[objectives] has limits for backups, checks, drills, replicas and locks",
    ),
    (
        SettingScope::Bucket,
        "storage_class_packs",
        "`storage_class`, if set on its own, applies only to packs of file contents",
    ),
    (SettingScope::Bucket, "connect_timeout", ONE_TIMEOUT),
    (SettingScope::Bucket, "first_byte_timeout", ONE_TIMEOUT),
    (SettingScope::Bucket, "stall_timeout", ONE_TIMEOUT),
    (SettingScope::Bucket, "lock_renew", "without it, a lock is renewed when half of `lock_for` is left"),
    (SettingScope::Bucket, "conditional", PROBED),
    (SettingScope::Bucket, "settle", PROBED),
];

/// A deprecated key that a configuration uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DeprecatedKey {
    pub key: String,
    pub instead: &'static str,
}

/// The deprecated keys in `settings`.
pub fn deprecated_keys(settings: &Settings) -> Vec<DeprecatedKey> {
    let mut used = Vec::new();
    let mut note = |scope: SettingScope, table: &str, name: &str| {
        let found = DEPRECATED.iter().find(|(at, former, _)| (*at, *former) == (scope, name));
        used.extend(found.map(|(.., instead)| DeprecatedKey { key: format!("{table}.{name}"), instead }));
    };
    for (name, repository) in &settings.repository {
        let table = format!("repository.{name}");
        let keys =
            [("check_every", repository.check_every), ("replica_sync_every", repository.replica_sync_every)];
        for (key, _) in keys.iter().filter(|(_, value)| value.is_some()) {
            note(SettingScope::Repository, &table, key);
        }
        // The table `s3` has become part of the first URL.
        let first = (format!("{table}.s3"), &repository.url);
        let others =
            repository.replica.iter().map(|one| (format!("{table}.replica.{}.url", one.name), &one.url));
        for (table, url) in std::iter::once(first).chain(others) {
            for (option, _) in location::bucket_options(url) {
                note(SettingScope::Bucket, &table, &option.replace('-', "_"));
            }
        }
    }
    for (name, _) in settings.job.iter().filter(|(_, job)| job.expect_every.is_some()) {
        note(SettingScope::Job, &format!("job.{name}"), "expect_every");
    }
    if !settings.notify.expect.is_empty() {
        note(SettingScope::Notify, "notify", "expect");
    }
    used
}

/// The recurring tasks that deprecated keys configure.
pub fn expectations(settings: &Settings) -> Vec<ExpectedTask> {
    let one = |kind: &str, name: &str, every: Option<Duration>| {
        Some(ExpectedTask { kind: kind.to_owned(), name: name.to_owned(), every: every? })
    };
    let of_repositories = settings.repository.iter().flat_map(|(name, repository)| {
        [one("check", name, repository.check_every), one("replica-sync", name, repository.replica_sync_every)]
    });
    let others = settings.notify.expect.iter().map(|task| one(&task.kind, &task.name, Some(task.every)));
    of_repositories.chain(others).flatten().collect()
}
