//! Local records of the kits that this machine has made, and whether they still work.
//!
//! `key passwd`, `key remove` and `kit test` update the records, and `status` reads nothing else, so all of them agree.
//! `status` tracks only the newest kit of each repository, because older ones are revoked deliberately.

use std::path::PathBuf;

use context::exit::Failure;
use context::published::SiteFiles;
use context::{Context, RepositoryChoice};
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::time::Timestamp;
use engine::repo::keys::slots::list_slots;
use engine::repo::keys::slots::name::SlotName;
use engine::store::client::Client;
use engine::store::location;
use engine::store::rclone::RcloneStore;
use engine::sys::file::{atomic_write, read_json};
use engine::text::escape;
use monitoring::health::kind::ProblemKind;
use monitoring::health::report::HealthProblem;
use serde::{Deserialize, Serialize};

use crate::kit::access;
use crate::kit::bootable::BootImageRecord;
use crate::kit::connection::StoreConnection;
use crate::kit::rclone::RENEWAL_NOTICE;
use crate::kit::sealing::SecretsRecord;
use crate::kit::site::SiteKey;
use crate::kit::{FILE_MAX_BYTES, KitArchive, KitManifest};

/// State files: the record of the last kit, which earlier releases also read, and the list of earlier kits.
const LAST_KIT_FILE: &str = "kit";
const EARLIER_KITS_FILE: &str = "kits";
const EARLIER_KITS_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct KitRecord {
    pub archive: PathBuf,
    /// The repository's name in the configuration, or its address if it has none.
    pub repository: String,
    pub location: String,
    /// A hash of the configuration and the files beside it.
    pub digest: Option<String>,
    /// The slot that opens the kit now; a passphrase change updates this, but not the archive's manifest.
    pub slot: String,
    /// True if `slot` was missing from the repository when last checked.
    pub has_lost_key: bool,
    /// The time in the kit's manifest, by which a copy of the archive is recognised.
    #[serde(default)]
    pub made: Option<Timestamp>,
    /// As [`KitArchive::is_passphrase_bound`]; `None` in records from earlier releases.
    #[serde(default)]
    pub is_bound: Option<bool>,
    /// True if the last `kit test` could not open the repository for a reason other than a wrong passphrase.
    #[serde(default)]
    pub has_failed: bool,
    /// True if the last `kit test` has opened the repository, but could not read a file of each job.
    #[serde(default)]
    pub lacks_files: bool,
    #[serde(default)]
    pub access: Option<AccessKeyRecord>,
    /// The last bootable image of this kit, or of one that it has replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<BootImageRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets: Option<SecretsRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site_key: Option<SiteKey>,
    /// The SSH servers as the kit knows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub connections: Vec<StoreConnection>,
    /// True if it was renewed without its passphrase, and so lacks a login that this machine uses.
    #[serde(default)]
    pub lacks_login: bool,
    /// A store that the kit does not open, although this machine does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub closed_store: Option<String>,
    /// When the first of its tokens expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login_expires: Option<Timestamp>,
}

/// Begins the reason of a store's failed check if its data is at fault, which a new kit would not cure.
pub(super) const OPENS_BUT: &str = "the kit opens it, but";

/// The access keys in a kit. A kit may have dedicated keys, so keys count as retired only if this machine once used
/// them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct AccessKeyRecord {
    /// A hash of their ids.
    pub ids: String,
    pub were_used: bool,
    pub are_given_up: bool,
}

/// A hash of the ids of the long-term access keys with which this process opens `choice`; `None` if there are none.
pub(crate) fn access_key_ids_hash(choice: &RepositoryChoice, client: &Client) -> Option<String> {
    let keys = choice.urls().filter_map(|url| {
        location::parse(url).ok()?.access_key(&choice.store_options, client).ok()??.credentials_text
    });
    let mut ids: String = keys.filter_map(|key| key.expose().lines().next().map(str::to_owned)).collect();
    // A remote has no id, so all its settings count.
    for (_, address) in choice.rclone_addresses() {
        let store = RcloneStore::new(address, &choice.store_options.rclone, false);
        ids += &client.block_on(store.settings()).ok()?.login_identity();
    }
    (!ids.is_empty()).then(|| blake3::hash(ids.as_bytes()).to_hex().to_string())
}

/// Records whether this machine still uses the access keys of its kits for `choice`.
pub(crate) fn check_access_keys(context: &Context, choice: &RepositoryChoice, client: &Client) {
    let location = client.location();
    if KitRecord::read_all(context)
        .iter()
        .any(|record| record.location == location && record.access.is_some())
        && let Some(ids) = access_key_ids_hash(choice, client)
    {
        update(context, |record| {
            if let Some(access) = record.access.as_mut().filter(|_| record.location == location) {
                access.were_used |= access.ids == ids;
                access.are_given_up = access.were_used && access.ids != ids;
            }
        });
    }
}

/// Records whether an SSH server of `choice` has got another address, account or host key than its kits have.
pub(crate) fn check_connections(context: &Context, choice: &RepositoryChoice) {
    let title = choice.title();
    update(context, |record| {
        let in_use = |known: &&StoreConnection| {
            record.repository == title && choice.urls().any(|url| url == known.url)
        };
        let changed =
            record.connections.iter().filter(in_use).find(|known| access::has_changed(known, choice));
        if let Some(known) = changed {
            record.closed_store = Some(location::without_options(&known.url).to_owned());
        }
    });
}

fn load<T: serde::de::DeserializeOwned>(name: &str, context: &Context) -> Option<T> {
    read_json(&context.state_dir().ok()?.join(name), FILE_MAX_BYTES)
}

/// Writes the records, which must be sorted oldest first.
fn store(records: &[KitRecord], context: &Context) -> Result<(), Failure> {
    let Some((last, earlier)) = records.split_last() else { return Ok(()) };
    let state = context.state_dir()?;
    // These types can always be serialised.
    if !earlier.is_empty() || state.join(EARLIER_KITS_FILE).exists() {
        let kept = &earlier[earlier.len().saturating_sub(EARLIER_KITS_MAX)..];
        atomic_write(&state.join(EARLIER_KITS_FILE), &serde_json::to_vec(kept).unwrap_or_default())?;
    }
    Ok(atomic_write(&state.join(LAST_KIT_FILE), &serde_json::to_vec(last).unwrap_or_default())?)
}

/// Applies `change` to each record, and saves them if any changed.
fn update(context: &Context, change: impl FnMut(&mut KitRecord)) {
    let before = KitRecord::read_all(context);
    let mut records = before.clone();
    records.iter_mut().for_each(change);
    if records != before
        && let Err(failure) = store(&records, context)
    {
        context.output.warning(&format!("{}; `status` may be wrong about the kit", failure.message()));
    }
}

impl KitRecord {
    /// The record of the last kit.
    pub(crate) fn read(context: &Context) -> Option<Self> {
        load(LAST_KIT_FILE, context)
    }

    /// The records of all kits, oldest first.
    fn read_all(context: &Context) -> Vec<Self> {
        let mut records: Vec<Self> = load(EARLIER_KITS_FILE, context).unwrap_or_default();
        if let Some(last) = Self::read(context) {
            records.retain(|one| one.archive != last.archive);
            records.push(last);
        }
        records
    }

    /// The record of the kit with this manifest, if this machine has made it.
    pub(crate) fn for_manifest(manifest: &KitManifest, context: &Context) -> Option<Self> {
        let matches_manifest = |one: &Self| match one.made {
            Some(made) => made == manifest.made,
            None => {
                matches!(KitArchive::read(&one.archive), Ok(Some(kit)) if kit.manifest.made == manifest.made)
            }
        };
        Self::read_all(context).into_iter().rfind(matches_manifest)
    }

    /// Saves the record of a kit that was just made.
    pub(crate) fn save(&self, context: &Context) -> Result<(), Failure> {
        let mut records = Self::read_all(context);
        records.retain(|one| one.archive != self.archive);
        records.push(self.clone());
        store(&records, context)
    }

    /// Records that the kit has opened the repository, with `slot` if that is known.
    pub(crate) fn record_success(&self, slot: Option<&str>, has_missing_files: bool, context: &Context) {
        self.amend(context, |record| {
            record.slot = slot.unwrap_or(&self.slot).to_owned();
            (record.has_lost_key, record.has_failed, record.lacks_files) = (false, false, has_missing_files);
            record.access.take_if(|access| access.are_given_up);
        });
    }

    /// Records the results of a test for each store. One that was not checked stays as it was.
    pub(crate) fn record_stores(&self, checks: &[CheckRecord], context: &Context) {
        let failed = checks.iter().find(|check| {
            matches!(check.result, CheckResult::Failed { .. }) && !check.to_string().contains(OPENS_BUT)
        });
        if failed.is_some() || !checks.iter().any(CheckRecord::prevents_success) {
            self.amend(context, |record| {
                (record.closed_store, record.lacks_login) =
                    (failed.map(|check| check.subject.clone()), record.lacks_login && failed.is_some())
            });
        }
    }

    pub(crate) fn record_failure(&self, context: &Context) {
        self.amend(context, |record| record.has_failed = true);
    }

    fn amend(&self, context: &Context, change: impl Fn(&mut Self)) {
        update(context, |record| {
            if record.archive == self.archive {
                change(record);
            }
        });
    }

    /// Why the kit is out of date, if it is.
    pub(crate) fn outdated_reason(&self, context: &Context) -> Option<String> {
        let closed = self.closed_store.as_ref().map(|store| {
            format!("the kit does not open {store}, whose address, login or host key has changed")
        });
        closed.or_else(|| self.general_reason(context).map(str::to_owned))
    }

    fn general_reason(&self, context: &Context) -> Option<&'static str> {
        if self.has_lost_key {
            return Some("the kit's key no longer opens the repository");
        }
        if self.lacks_login {
            return Some("the kit lacks the login of a store; renew it with --kit-passphrase-file");
        }
        if self.needs_new_token(context) {
            return Some("the kit's token expires within two weeks, or has expired");
        }
        if self.has_failed {
            return Some("the kit did not open the repository in its last test");
        }
        if self.access.as_ref().is_some_and(|access| access.are_given_up) {
            return Some(
                "the kit has an access key that this machine no longer uses; run `lifeboat kit test` to check whether it still works",
            );
        }
        if self.secrets.as_ref().is_some_and(SecretsRecord::has_changed_file) {
            return Some("a secret has changed since it was sealed into the kit");
        }
        self.is_outdated(context)
            .then_some("the configuration, runbooks, plans or host name changed after the kit was created")
    }

    fn needs_new_token(&self, context: &Context) -> bool {
        self.login_expires.is_some_and(|time| time < context.clock.now().plus(RENEWAL_NOTICE))
    }

    /// Whether the configuration, the runbooks or the plans have changed since the kit was made.
    pub(crate) fn is_outdated(&self, context: &Context) -> bool {
        let path = config::locate(context.global.config.as_deref(), &context.environment);
        let files = path.and_then(|path| SiteFiles::read(&path, context).ok());
        files.is_some_and(|files| self.digest != Some(files.digest(&self.repository)))
    }

    /// The command that recreates the kit.
    pub(crate) fn renewal_command(&self, context: &Context) -> String {
        let bootable = if self.image.is_some() { " --bootable" } else { "" };
        let has_old_key = self.access.as_ref().is_some_and(|access| access.are_given_up);
        let passphrase =
            if self.lacks_login || self.has_failed || has_old_key || self.needs_new_token(context) {
                " --kit-passphrase-file FILE"
            } else {
                ""
            };
        let command = format!(
            "lifeboat kit create{bootable}{passphrase} --output {}",
            escape::shell(&self.archive.to_string_lossy())
        );
        if context.settings().is_ok_and(|settings| settings.repository.len() > 1) {
            return format!("{command} --repo {}", escape::shell(&self.repository));
        }
        command
    }

    fn is_passphrase_bound(&self) -> bool {
        let read = || Some(KitArchive::read(&self.archive).ok()??.is_passphrase_bound());
        self.is_bound.or_else(read).unwrap_or(true)
    }
}

/// The newest kit of each repository.
fn newest_per_repository(context: &Context) -> Vec<KitRecord> {
    let mut newest: Vec<KitRecord> = Vec::new();
    for record in KitRecord::read_all(context).into_iter().rev() {
        let is_configured =
            context.settings().is_ok_and(|all| all.repository.contains_key(&record.repository));
        let is_other =
            |one: &KitRecord| one.location != record.location && one.repository != record.repository;
        if newest.is_empty() || is_configured && newest.iter().all(is_other) {
            newest.push(record);
        }
    }
    newest
}

/// The problems that `status` shows for kits that are out of date.
pub(crate) fn problems(context: &Context) -> Vec<HealthProblem> {
    let problem = |record: &KitRecord| {
        let image_reason = || {
            record.image.as_ref()?.outdated_reason(record.made, context.interrupt_flag()).map(str::to_owned)
        };
        // Unreadable files are not fixed by renewing the kit, so suggest another test for those.
        let (text, command) = match record.outdated_reason(context).or_else(image_reason) {
            Some(text) => (text, record.renewal_command(context)),
            None if record.lacks_files => (
                "the kit could not read a file of each job in its last test".into(),
                format!("lifeboat kit test {}", escape::shell(&record.archive.to_string_lossy())),
            ),
            None => return None,
        };
        Some(HealthProblem::new("kit", text, command).of_kind(ProblemKind::KitOutdated))
    };
    newest_per_repository(context).iter().filter_map(problem).collect()
}

/// Records whether the repository still has the slots of its kits.
pub fn check_key_slots(context: &Context, client: &Client) {
    let location = client.location();
    if KitRecord::read_all(context).iter().any(|record| record.location == location)
        && let Ok(slots) = list_slots(client)
    {
        update(context, |record| {
            if record.location == location {
                record.has_lost_key = !slots.iter().any(|slot| slot.name == record.slot);
            }
        });
    }
}

/// A kit that a change of keys has affected.
#[derive(Debug, Serialize)]
pub struct AffectedKit {
    /// `None` if another machine has made the kit.
    pub archive: Option<PathBuf>,
    /// False if the kit opens with the new passphrase.
    pub is_spoiled: bool,
    pub text: String,
}

/// The kits whose key slot was `slot`.
fn kits_with_slot(slot: &str, context: &Context) -> Vec<KitRecord> {
    KitRecord::read_all(context).into_iter().filter(|record| record.slot == slot).collect()
}

fn invalidate(record: &KitRecord, why: &str, context: &Context) -> AffectedKit {
    record.amend(context, |record| record.has_lost_key = true);
    let (path, command) = (escape::path(&record.archive), record.renewal_command(context));
    let text = format!("the kit {path} and its copies no longer work{why}; recreate it: {command}");
    AffectedKit { archive: Some(record.archive.clone()), is_spoiled: true, text }
}

/// The kit of another machine, if the slot was made for one.
fn foreign_kit(slot: &str, consequence: &str) -> Option<AffectedKit> {
    SlotName::parse(slot).filter(|name| name.label == "kit")?;
    let text =
        format!("{} was the key of a kit created on another machine: {consequence}", escape::text(slot));
    Some(AffectedKit { archive: None, is_spoiled: true, text })
}

/// Records that `slot` was removed, and returns the kits that it opened.
pub fn record_slot_removal(slot: &str, context: &Context) -> Vec<AffectedKit> {
    match kits_with_slot(slot, context).as_slice() {
        [] => Vec::from_iter(foreign_kit(slot, "that kit no longer works")),
        records => records.iter().map(|record| invalidate(record, "", context)).collect(),
    }
}

/// Records that the slot `new` has replaced `old` with another passphrase, and returns the kits of `old`.
pub fn record_passphrase_change(old: &str, new: &str, context: &Context) -> Vec<AffectedKit> {
    let affected = |record: &KitRecord| {
        if record.is_passphrase_bound() {
            return invalidate(record, ", because it depends on the old passphrase", context);
        }
        record.amend(context, |record| (record.slot, record.has_lost_key) = (new.to_owned(), false));
        let text =
            format!("the kit {} now opens with the new passphrase only", escape::path(&record.archive));
        AffectedKit { archive: Some(record.archive.clone()), is_spoiled: false, text }
    };
    match kits_with_slot(old, context).as_slice() {
        [] => Vec::from_iter(foreign_kit(old, "run `lifeboat kit test` there")),
        records => records.iter().map(affected).collect(),
    }
}
