//! `lifeboat store probe`: whether a repository would be safe in a store.

use context::Context;
use context::exit::{CommandResult, Failure, Outcome};
use engine::base::error_kind::ErrorKind;
use engine::store;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::place;
use engine::store::probe::{self, Finding, Property};
use engine::store::s3::S3Store;
use engine::store::s3::features::{Extra, Features};
use engine::text::table::Table;
use engine::text::{escape, format};
use serde::Serialize;

use crate::cli::commands::store::ProbeArgs;

/// The findings about a store.
#[derive(Debug)]
struct Probed {
    location: String,
    findings: Vec<Finding>,
    /// The optional features of an S3 server.
    features: Option<Features>,
    /// True if the address asks for locks.
    needs_locks: bool,
}

impl Probed {
    /// Whether a repository is safe in this store.
    fn is_sound(&self) -> bool {
        let is_broken =
            |features: &Features| features.object_lock == Extra::Yes && features.undeletes == Extra::No;
        self.findings.iter().all(|finding| finding.fault.is_none() || !finding.property.is_needed())
            && !self.features.as_ref().is_some_and(is_broken)
            && if self.needs_locks {
                self.locks() == Some(Extra::Yes)
            } else {
                self.locks() != Some(Extra::No)
            }
    }

    /// Whether locks are enforced and can be renewed; `None` if the store has none.
    fn locks(&self) -> Option<Extra> {
        Some(self.features.as_ref()?.retention.as_ref()?.honoured)
    }

    /// Whether the store lets exactly one of several racing creates win.
    fn is_exclusive(&self) -> bool {
        let lacks = |one: &Finding| one.property == Property::ExclusiveCreate && one.fault.is_some();
        !self.findings.iter().any(lacks)
    }
}

pub fn run(args: &ProbeArgs, context: &Context) -> CommandResult {
    let url = match &args.url {
        Some(url) => url.clone(),
        None => context.repository(None)?.url,
    };
    let probed = look(&url, context)?;
    if context.output.json {
        context.output.document(&document(&probed))?;
    } else {
        show(&probed, context)?;
    }
    Ok(if probed.is_sound() { Outcome::Done } else { Outcome::Told(ErrorKind::Failed) })
}

fn look(url: &str, context: &Context) -> Result<Probed, Failure> {
    let failed = |error: StoreError| match (Failure::from(&error).context("trying the store"), error) {
        (failure, StoreError::Denied { .. }) => {
            failure.hint("a writer's rights are too few for this; `lifeboat setup` tries those")
        }
        (failure, _) => failure,
    };
    let tuning = context.tuning(None);
    let client = store::open(url, false, &tuning).and_then(Client::new).map_err(failed)?;
    let findings = probe::probe(&client).map_err(failed)?;
    let mut probed = Probed { location: client.location(), findings, features: None, needs_locks: false };
    if let Some(Ok(options)) = place::bucket(url) {
        probed.needs_locks = options.lock.is_some();
        let spare = probe::spare_key(&client).map_err(failed)?;
        let features = client.finish(S3Store::new(tuning.complete(options), false).features(&spare));
        let deleted = probe::remove(&client, &spare);
        probed.features = Some(features.map_err(failed)?);
        deleted.map_err(failed)?;
    }
    Ok(probed)
}

fn document(probed: &Probed) -> impl Serialize {
    let truth = |extra: Extra| match extra {
        Extra::Yes => Some(true),
        Extra::No => Some(false),
        Extra::Unknown => None,
    };
    let known = |extra: fn(&Features) -> Extra| truth(probed.features.as_ref().map(extra)?);
    let trial = probed.features.as_ref().and_then(|features| features.retention.as_ref());
    let default = probed.features.as_ref().and_then(|features| features.default_retention);
    let properties = probed.findings.iter().map(|finding| {
        object! {
            name: finding.property.as_str(),
            holds: finding.fault.is_none(),
            fault: finding.fault,
        }
    });
    let protocol = if probed.is_exclusive() { "conditional-writes" } else { "single-writer" };
    object! {
        schema: "lifeboat.store-probe/1",
        location: &probed.location,
        sound: probed.is_sound(),
        exclusive_create: probed.is_exclusive(),
        protocol: probed.is_sound().then_some(protocol),
        properties: properties.collect::<Vec<_>>(),
        checksums: known(|features| features.checksums),
        versioning: known(|features| features.versioning),
        batch_deletes: known(|features| features.batch_deletes),
        undeletes: known(|features| features.undeletes),
        object_lock: known(|features| features.object_lock),
        default_retention: default.map(|(mode, days)| object! { mode: mode.as_str(), days }),
        retention: trial.map(|trial| object! {
            honoured: truth(trial.honoured),
            fault: trial.fault.as_deref(),
            can_bypass: trial.can_bypass,
            left: trial.left.as_ref().map(ToString::to_string),
        }),
    }
}

fn show(probed: &Probed, context: &Context) -> CommandResult {
    let mut table = Table::of("PROPERTY  RESULT  WHAT…");
    for finding in &probed.findings {
        let result = match finding.fault {
            None => "holds",
            Some(_) if finding.property.is_needed() => "BROKEN",
            Some(_) => "no",
        };
        let what = finding.fault.unwrap_or_else(|| meaning(finding.property));
        table.row([finding.property.as_str(), result, what]);
    }
    if let Some(features) = &probed.features {
        for (name, extra, what) in [
            ("checksums", features.checksums, "uploads are checked against their checksums"),
            ("batch-deletes", features.batch_deletes, "many objects can be deleted with one request"),
            ("versioning", features.versioning, "deleted and replaced objects are kept as versions"),
            ("undeletes", features.undeletes, "versions can be listed, read, brought back and destroyed"),
            ("object-lock", features.object_lock, "objects can be locked against deletion"),
        ] {
            let result = match extra {
                Extra::Yes => "yes",
                Extra::No => "no",
                Extra::Unknown => "unknown",
            };
            table.row([name, result, what]);
        }
        show_retention(features, &mut table);
    }
    context.output.table(&table)?;
    if let Some(key) =
        probed.features.as_ref().and_then(|features| features.retention.as_ref()?.left.as_ref())
    {
        context.output.note(&format!(
            "lifeboat: a locked version of {key} (19 bytes) stays until its lock ends, in a minute"
        ));
    }
    let verdict = if probed.needs_locks && probed.locks() != Some(Extra::Yes) {
        "locks have NOT been shown to work there"
    } else if !probed.is_sound() {
        "a repository is NOT safe there"
    } else if probed.is_exclusive() {
        "a repository is safe there"
    } else {
        "a repository is safe there, but concurrent writers can overwrite each other: only one host at a \
         time may collect garbage or run a runbook"
    };
    context.output.text(&format!("{}: {verdict}\n", escape::text(&probed.location)))
}

/// Adds rows for the bucket's default retention and for the result of briefly locking a test object.
fn show_retention(features: &Features, table: &mut Table) {
    if let Some((mode, days)) = features.default_retention {
        let what = format!(
            "every new object is locked for {} in {} mode",
            format::counted(days.into(), "day", "days"),
            mode.as_str()
        );
        table.row(["default-retention", "yes", &what]);
    }
    let Some(trial) = &features.retention else { return };
    let (result, what) = match (trial.honoured, &trial.fault) {
        (Extra::Yes, _) => {
            ("yes", "a lock was renewed, and its object could be neither deleted nor unlocked".to_owned())
        }
        (Extra::No, fault) => ("BROKEN", fault.clone().unwrap_or_default()),
        (Extra::Unknown, fault) => ("unknown", fault.clone().unwrap_or_default()),
    };
    table.row(["retention", result, &what]);
    if trial.can_bypass && trial.honoured == Extra::Yes {
        let what = "these credentials can delete what is locked in governance mode, and so can anybody who \
                    steals them";
        table.row(["bypass", "yes", what]);
    }
}

fn meaning(property: Property) -> &'static str {
    match property {
        Property::ExclusiveCreate => "creating an existing object is refused",
        Property::ReadAfterWrite => "new objects can be read and listed at once",
        Property::Ranges => "ranged reads give exactly the bytes asked for",
        Property::Deletes => "deleted objects disappear at once",
    }
}
