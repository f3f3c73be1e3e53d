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

const USE_TRUSTED_HINT: &str =
    "`--trusted` allows both, which is the default unless the snapshot's key was removed";
const NO_EFFECT_HINT: &str = "it never had an effect";
const USE_TIMEOUT_HINT: &str = "`timeout` sets all three timeouts";
const AUTODETECTED_HINT: &str = "it has no effect: `init` detects whether the store supports conditional writes, and \
                      backups are safe without them";

/// Every deprecated name, with its replacement.
pub const DEPRECATED: &[(SettingScope, &str, &str)] = &[
    (SettingScope::CommandLine, "setup --tell", "the option is now called `--notify`"),
    (SettingScope::CommandLine, "setup --tell-as", "the option is now called `--notify-as`"),
    (SettingScope::CommandLine, "check --mend", "the option is now called `--repair`"),
    (SettingScope::CommandLine, "prune --patience", "the option is now called `--grace-period`"),
    (SettingScope::CommandLine, "rescue --card", "the option is now called `--interface`"),
    (SettingScope::CommandLine, "init --allow-unsafe-store", AUTODETECTED_HINT),
    (SettingScope::CommandLine, "store policy --time-based", AUTODETECTED_HINT),
    (SettingScope::CommandLine, "restore --allow-devices", USE_TRUSTED_HINT),
    (SettingScope::CommandLine, "restore --allow-setuid", USE_TRUSTED_HINT),
    (SettingScope::CommandLine, "plan init --target converge", "the target is now called `running-system`"),
    (SettingScope::PlanFile, "target.kind = converge", "the target is now called `running-system`"),
    (SettingScope::PlanFile, "component(packages).method", NO_EFFECT_HINT),
    (SettingScope::PlanFile, "component(users).method", NO_EFFECT_HINT),
    (SettingScope::PlanFile, "component(services).method", NO_EFFECT_HINT),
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
    (SettingScope::Bucket, "connect_timeout", USE_TIMEOUT_HINT),
    (SettingScope::Bucket, "first_byte_timeout", USE_TIMEOUT_HINT),
    (SettingScope::Bucket, "stall_timeout", USE_TIMEOUT_HINT),
    (SettingScope::Bucket, "lock_renew", "without it, a lock is renewed when half of `lock_for` is left"),
    (SettingScope::Bucket, "conditional", AUTODETECTED_HINT),
    (SettingScope::Bucket, "settle", AUTODETECTED_HINT),
];

/// A deprecated key that a configuration uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DeprecatedKey {
    pub key: String,
    pub instead: &'static str,
}

/// The deprecated keys in `settings`.
pub fn deprecated_keys(settings: &Settings) -> Vec<DeprecatedKey> {
    let mut used_keys = Vec::new();
    let mut record_key = |scope: SettingScope, table: &str, name: &str| {
        let entry = DEPRECATED.iter().find(|(at, former, _)| (*at, *former) == (scope, name));
        used_keys
            .extend(entry.map(|(.., instead)| DeprecatedKey { key: format!("{table}.{name}"), instead }));
    };
    for (name, repository) in &settings.repository {
        let table = format!("repository.{name}");
        let keys =
            [("check_every", repository.check_every), ("replica_sync_every", repository.replica_sync_every)];
        for (key, _) in keys.iter().filter(|(_, value)| value.is_some()) {
            record_key(SettingScope::Repository, &table, key);
        }
        // The table `s3` has become part of the first URL.
        let primary_url = (format!("{table}.s3"), &repository.url);
        let replica_urls =
            repository.replica.iter().map(|one| (format!("{table}.replica.{}.url", one.name), &one.url));
        for (table, url) in std::iter::once(primary_url).chain(replica_urls) {
            for (option, _) in location::bucket_options(url) {
                record_key(SettingScope::Bucket, &table, &option.replace('-', "_"));
            }
        }
    }
    for (name, _) in settings.job.iter().filter(|(_, job)| job.expect_every.is_some()) {
        record_key(SettingScope::Job, &format!("job.{name}"), "expect_every");
    }
    if !settings.notify.expect.is_empty() {
        record_key(SettingScope::Notify, "notify", "expect");
    }
    used_keys
}

/// The recurring tasks that deprecated keys configure.
pub fn expected_tasks(settings: &Settings) -> Vec<ExpectedTask> {
    let expected_task = |kind: &str, name: &str, every: Option<Duration>| {
        Some(ExpectedTask { kind: kind.to_owned(), name: name.to_owned(), interval: every? })
    };
    let repository_tasks = settings.repository.iter().flat_map(|(name, repository)| {
        [
            expected_task("check", name, repository.check_every),
            expected_task("replica-sync", name, repository.replica_sync_every),
        ]
    });
    let notify_tasks =
        settings.notify.expect.iter().map(|task| expected_task(&task.kind, &task.name, Some(task.every)));
    repository_tasks.chain(notify_tasks).flatten().collect()
}
