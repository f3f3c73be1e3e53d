//! `lifeboat store probe`: whether a repository would be safe in a store.

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::store;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::location;
use engine::store::probe::{self, PropertyResult, StoreProperty};
use engine::store::s3::S3Store;
use engine::store::s3::features::{FeatureSupport, S3Features};
use engine::store::scheme::Scheme;
use engine::store::ssh::ServerCapabilities;
use engine::text::table::TextTable;
use engine::text::{escape, format};
use serde::Serialize;

use crate::cli::commands::store::ProbeArgs;

/// The findings about a store.
#[derive(Debug)]
struct StoreProbeReport {
    location: String,
    findings: Vec<PropertyResult>,
    /// The optional features of an S3 server.
    features: Option<S3Features>,
    /// What is known of a remote of rclone.
    remote: Option<ServerCapabilities>,
    /// True if the address asks for locks.
    needs_locks: bool,
}

impl StoreProbeReport {
    /// Whether a repository is safe in this store.
    fn is_safe(&self) -> bool {
        let is_broken = |features: &S3Features| {
            features.object_lock == FeatureSupport::Yes && features.undeletes == FeatureSupport::No
        };
        self.findings.iter().all(|finding| finding.failure.is_none() || !finding.property.is_required())
            && !self.features.as_ref().is_some_and(is_broken)
            && if self.needs_locks {
                self.lock_support() == Some(FeatureSupport::Yes)
            } else {
                self.lock_support() != Some(FeatureSupport::No)
            }
    }

    /// Whether locks are enforced and can be renewed; `None` if the store has none.
    fn lock_support(&self) -> Option<FeatureSupport> {
        Some(self.features.as_ref()?.retention.as_ref()?.honoured)
    }

    /// Whether the store lets exactly one of several racing creates win.
    fn has_exclusive_create(&self) -> bool {
        let fails_exclusive_create =
            |one: &PropertyResult| one.property == StoreProperty::ExclusiveCreate && one.failure.is_some();
        !self.findings.iter().any(fails_exclusive_create)
    }
}

pub(crate) fn run(args: &ProbeArgs, context: &Context) -> CommandResult {
    let url = match &args.url {
        Some(url) => url.clone(),
        None => context.repository(None)?.url,
    };
    let report = probe_store(&url, context)?;
    if context.output.json {
        context.output.document(&document(&report))?;
    } else {
        show(&report, context)?;
    }
    Ok(if report.is_safe() { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Failed) })
}

fn probe_store(url: &str, context: &Context) -> Result<StoreProbeReport, Failure> {
    let to_failure = |error: StoreError| {
        match (Failure::from(&error).context("testing the store"), error) {
        (failure, StoreError::Denied { .. }) => {
            failure.hint("a writer's permissions are not enough for this test; `lifeboat setup` tests a writer's permissions")
        }
        (failure, _) => failure,
    }
    };
    let store_options = context.store_options(None);
    let client = store::open(url, false, &store_options).and_then(Client::new).map_err(to_failure)?;
    let findings = probe::probe(&client).map_err(to_failure)?;
    let remote = client.store().server_capabilities().filter(|_| Scheme::of(url) == Scheme::Rclone);
    let mut report = StoreProbeReport {
        location: client.location(),
        findings,
        features: None,
        remote,
        needs_locks: false,
    };
    if let Some(Ok(options)) = location::bucket(url) {
        report.needs_locks = options.lock.is_some();
        let test_key = probe::unused_key(&client).map_err(to_failure)?;
        let features =
            client.block_on(S3Store::new(store_options.apply_to(options), false).probe_features(&test_key));
        let deleted = probe::remove(&client, &test_key);
        report.features = Some(features.map_err(to_failure)?);
        deleted.map_err(to_failure)?;
    }
    Ok(report)
}

fn document(report: &StoreProbeReport) -> impl Serialize {
    let to_bool = |support: FeatureSupport| match support {
        FeatureSupport::Yes => Some(true),
        FeatureSupport::No => Some(false),
        FeatureSupport::Unknown => None,
    };
    let feature_flag =
        |feature: fn(&S3Features) -> FeatureSupport| to_bool(report.features.as_ref().map(feature)?);
    let trial = report.features.as_ref().and_then(|features| features.retention.as_ref());
    let default = report.features.as_ref().and_then(|features| features.default_retention);
    let properties = report.findings.iter().map(|finding| {
        object! {
            name: finding.property.as_str(),
            holds: finding.failure.is_none(),
            fault: finding.failure,
        }
    });
    let protocol = if report.has_exclusive_create() { "conditional-writes" } else { "single-writer" };
    object! {
        schema: "lifeboat.store-probe/1",
        location: &report.location,
        sound: report.is_safe(),
        exclusive_create: report.has_exclusive_create(),
        protocol: report.is_safe().then_some(protocol),
        properties: properties.collect::<Vec<_>>(),
        checksums: feature_flag(|features| features.checksums)
            .or(report.remote.as_ref().map(|remote| remote.verifies_checksums)),
        versioning: feature_flag(|features| features.versioning),
        batch_deletes: feature_flag(|features| features.batch_deletes),
        undeletes: feature_flag(|features| features.undeletes),
        object_lock: feature_flag(|features| features.object_lock).or(report.remote.as_ref().map(|_| false)),
        write_only_hosts: report.remote.as_ref().map(|_| false),
        default_retention: default.map(|(mode, days)| object! { mode: mode.as_str(), days }),
        retention: trial.map(|trial| object! {
            honoured: to_bool(trial.honoured),
            fault: trial.failure.as_deref(),
            can_bypass: trial.can_bypass,
            left: trial.leftover.as_ref().map(ToString::to_string),
        }),
    }
}

fn show(report: &StoreProbeReport, context: &Context) -> CommandResult {
    let mut table = TextTable::from_header("PROPERTY  RESULT  WHAT…");
    for finding in &report.findings {
        let result = match finding.failure {
            None => "holds",
            Some(_) if finding.property.is_required() => "BROKEN",
            Some(_) => "no",
        };
        let what = finding.failure.unwrap_or_else(|| meaning(finding.property));
        table.add_row([finding.property.as_str(), result, what]);
    }
    if let Some(features) = &report.features {
        for (name, support, what) in [
            ("checksums", features.checksums, "uploads are checked against their checksums"),
            ("batch-deletes", features.batch_deletes, "many objects can be deleted with one request"),
            ("versioning", features.versioning, "deleted and replaced objects are kept as versions"),
            ("undeletes", features.undeletes, "versions can be listed, read, restored and destroyed"),
            ("object-lock", features.object_lock, "objects can be locked against deletion"),
        ] {
            let result = match support {
                FeatureSupport::Yes => "yes",
                FeatureSupport::No => "no",
                FeatureSupport::Unknown => "unknown",
            };
            table.add_row([name, result, what]);
        }
        show_retention(features, &mut table);
    }
    if let Some(remote) = &report.remote {
        table.add_row(if remote.verifies_checksums {
            ["checksums", "yes", "uploads are checked against their checksums, so parity is off by default"]
        } else {
            ["checksums", "no", "only the size of an upload is checked, so parity is on by default"]
        });
        table.add_row(["write-only-hosts", "no", "a host that can back up can also delete every backup"]);
        table.add_row(["object-lock", "no", "rclone cannot lock objects, nor bring back deleted ones"]);
    }
    context.output.table(&table)?;
    if let Some(key) =
        report.features.as_ref().and_then(|features| features.retention.as_ref()?.leftover.as_ref())
    {
        context.output.note(&format!(
            "lifeboat: a locked version of {key} (19 bytes) stays until its lock expires, in a minute"
        ));
    }
    let verdict = if report.needs_locks && report.lock_support() != Some(FeatureSupport::Yes) {
        "locks have NOT been shown to work there"
    } else if !report.is_safe() {
        "a repository is NOT safe there"
    } else if report.has_exclusive_create() {
        "a repository is safe there"
    } else {
        "a repository is safe there, but concurrent writers can overwrite each other: only one host at a \
         time may prune or run a runbook"
    };
    context.output.text(&format!("{}: {verdict}\n", escape::text(&report.location)))
}

/// Adds rows for the bucket's default retention and for the result of briefly locking a test object.
fn show_retention(features: &S3Features, table: &mut TextTable) {
    if let Some((mode, days)) = features.default_retention {
        let what = format!(
            "every new object is locked for {} in {} mode",
            format::pluralize(days.into(), "day", "days"),
            mode.as_str()
        );
        table.add_row(["default-retention", "yes", &what]);
    }
    let Some(trial) = &features.retention else { return };
    let (result, what) = match (trial.honoured, &trial.failure) {
        (FeatureSupport::Yes, _) => {
            ("yes", "a lock was renewed, and its object could be neither deleted nor unlocked".to_owned())
        }
        (FeatureSupport::No, fault) => ("BROKEN", fault.clone().unwrap_or_default()),
        (FeatureSupport::Unknown, fault) => ("unknown", fault.clone().unwrap_or_default()),
    };
    table.add_row(["retention", result, &what]);
    if trial.can_bypass && trial.honoured == FeatureSupport::Yes {
        let what = "these credentials can delete what is locked in governance mode, and so can anybody who \
                    steals them";
        table.add_row(["bypass", "yes", what]);
    }
}

fn meaning(property: StoreProperty) -> &'static str {
    match property {
        StoreProperty::ExclusiveCreate => "creating an existing object is refused",
        StoreProperty::ReadAfterWrite => "new objects can be read and listed at once",
        StoreProperty::Ranges => "ranged reads return exactly the requested bytes",
        StoreProperty::Deletes => "deleted objects disappear at once",
    }
}
