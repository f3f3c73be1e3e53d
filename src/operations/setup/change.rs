//! Changes an existing configuration: the options become edits, which are shown, written and then tried.
//!
//! Options only add, unless they say "remove", so a provisioning tool can repeat its command. A recipient that does not get
//! its test message undoes the change. What else remains to be tried is recorded, so that the next run continues with it.

mod jobs;
pub(crate) mod menu;
pub(crate) mod stores;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use config::model::{JobSettings, Settings};
use context::Context;
use context::exit::Failure;
use engine::sys::file::{atomic_write, read_json, remove_if_present, write_json};
use engine::text::escape;
use serde::{Deserialize, Serialize};

use crate::setup::SetupOptions;
use crate::setup::document::ConfigDocument;
use crate::setup::prompt::{NOBODY, SetupPrompter, split_addresses};
use crate::setup::propose::FILES_JOB;
use crate::setup::recipients::{self, Recipient, RecipientEditor, SecretFile};

const PENDING_FILE: &str = "setup-pending";
const FILE_MAX_BYTES: u64 = 1 << 20;

/// What remains to be done after the configuration has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PendingSteps {
    /// The jobs to back up.
    pub jobs: BTreeSet<String>,
    /// The mirrors to fill, each after its repository's name.
    pub mirrors: BTreeSet<(String, String)>,
    /// True if a store was added or has moved, so that the kit may need another login.
    pub has_new_store: bool,
    /// What to say about the old store of a move, once the kit and the schedule know the new one.
    pub old_store_advice: Option<String>,
}

impl PendingSteps {
    pub(crate) fn read(context: &Context) -> Self {
        context
            .state_dir()
            .ok()
            .and_then(|state| read_json(&state.join(PENDING_FILE), FILE_MAX_BYTES))
            .unwrap_or_default()
    }

    pub(crate) fn update(context: &Context, change: impl FnOnce(&mut Self)) -> Result<(), Failure> {
        let (mut pending, path) = (Self::read(context), context.state_dir()?.join(PENDING_FILE));
        change(&mut pending);
        Ok(if pending == Self::default() {
            remove_if_present(&path).map(drop)
        } else {
            write_json(&path, &pending)
        }?)
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.jobs.extend(other.jobs.iter().cloned());
        self.mirrors.extend(other.mirrors.iter().cloned());
        self.has_new_store |= other.has_new_store;
    }
}

/// A new text for the configuration at `path`, with what goes with it.
#[derive(Clone, Default)]
pub(crate) struct ConfigChange {
    pub path: PathBuf,
    pub old_text: String,
    pub text: String,
    pub secret_files: Vec<SecretFile>,
    pub unused_files: Vec<PathBuf>,
    pub added_recipients: Vec<Recipient>,
    /// The recipients that get a test message.
    pub untested: Vec<String>,
    pub pending: PendingSteps,
    /// The repository that moves first, and its new address.
    pub destination: Option<(String, String)>,
    /// The repository whose first store is new and empty, at the old address.
    pub emptied_repository: Option<String>,
    /// True if a new store could not be compared with the others, and so may be one of them.
    pub has_unchecked_store: bool,
}

/// What the edits of one change share.
struct ChangePlanner<'a> {
    request: &'a SetupOptions,
    context: &'a Context,
    settings: &'a Settings,
    document: ConfigDocument,
    change: ConfigChange,
}

impl ConfigChange {
    /// What `request` changes in the configuration at `path`, which `context` has. It may be nothing.
    pub(crate) fn plan(request: &SetupOptions, path: &Path, context: &Context) -> Result<Self, Failure> {
        let old_text = config::read(path)?;
        let (document, settings) = (ConfigDocument::parse(&old_text)?, context.settings()?);
        let unedited = document.text();
        let change = Self { path: path.to_owned(), old_text, ..Self::default() };
        let mut planner = ChangePlanner { request, context, settings, document, change };
        planner.refuse_unsupported()?;
        planner.edit_jobs()?;
        planner.edit_stores()?;
        planner.edit_recipients()?;
        let (text, mut change) = (planner.document.text(), planner.change);
        change.text = if text == unedited { change.old_text.clone() } else { text };
        if let Err(config::SettingsError::Invalid { diagnostics, .. }) =
            config::parse(&change.text, path, &context.environment)
        {
            let why = diagnostics.first().map(|one| one.message.as_str()).unwrap_or_default();
            return Err(Failure::usage(format!(
                "after that change, {} would be invalid: {why}",
                escape::path(path)
            ))
            .hint("nothing was changed"));
        }
        Ok(change)
    }

    /// Whether no file changes.
    pub(crate) fn is_empty(&self) -> bool {
        self.text == self.old_text && self.secret_files.is_empty()
    }

    /// Writes the files. Unless `try_out` succeeds then, they get their old contents back.
    pub(crate) fn apply(
        &self,
        context: &Context,
        try_out: impl Fn() -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if config::read(&self.path)? != self.old_text {
            return Err(Failure::usage(format!("{} has been edited meanwhile", escape::path(&self.path))));
        }
        let old_secrets =
            Vec::from_iter(self.secret_files.iter().map(|(file, _)| (file, std::fs::read(file).ok())));
        let old_pending = PendingSteps::read(context);
        PendingSteps::update(context, |pending| pending.merge(&self.pending))?;
        self.secret_files.iter().try_for_each(|(file, secret)| atomic_write(file, secret.as_bytes()))?;
        self.write(&self.text)?;
        if let Err(failure) = try_out() {
            self.write(&self.old_text)?;
            for (file, old) in old_secrets {
                old.map_or_else(|| remove_if_present(file).map(drop), |secret| atomic_write(file, &secret))?;
            }
            PendingSteps::update(context, |pending| *pending = old_pending)?;
            return Err(failure.add_hint("the configuration is as it was"));
        }
        Ok(self.unused_files.iter().try_for_each(|file| remove_if_present(file).map(drop))?)
    }

    /// Replaces the file itself, if the configuration is a link to it, and keeps its owner and its mode.
    fn write(&self, text: &str) -> Result<(), Failure> {
        use std::os::unix::fs::MetadataExt as _;
        let path = self.path.canonicalize().unwrap_or_else(|_| self.path.clone());
        let old = path.metadata().ok();
        Ok(engine::sys::file::atomic_write_with(&path, |file| {
            if let Some(old) = &old {
                // Only root can give a file away, and for anybody else it is the right owner.
                let _ = std::os::unix::fs::fchown(&*file, Some(old.uid()), Some(old.gid()));
                file.set_permissions(old.permissions())?;
            }
            std::io::Write::write_all(file, text.as_bytes())
        })?)
    }
}

impl<'a> ChangePlanner<'a> {
    /// The job that has the folders: the one named, the one that `setup` has made, or the only one.
    fn job(&self) -> Result<(&'a str, &'a JobSettings), Failure> {
        let jobs = &self.settings.job;
        let found = match &self.request.job {
            Some(name) => jobs.get_key_value(name),
            None => jobs.get_key_value(FILES_JOB).or(jobs.iter().next().filter(|_| jobs.len() == 1)),
        };
        found.map(|(name, job)| (name.as_str(), job)).ok_or_else(|| {
            let names = Vec::from_iter(jobs.keys().map(String::as_str)).join(", ");
            Failure::usage("setup cannot tell which job to change").hint(if jobs.is_empty() {
                format!("add a [job.{FILES_JOB}] to {}", escape::path(&self.change.path))
            } else {
                format!("choose one with --job: {names}")
            })
        })
    }

    /// Refuses the options that differ from the configuration and cannot change it, instead of ignoring them.
    fn refuse_unsupported(&self) -> Result<(), Failure> {
        let (request, mut jobs) = (self.request, self.settings.job.values());
        let has_wal = jobs.clone().flat_map(|job| &job.database).any(|one| one.point_in_time.is_some());
        let is_nobody = request.notify.iter().any(|one| one == NOBODY);
        let hint = if request.whole_machine && !jobs.any(JobSettings::is_whole_machine) {
            "--whole-machine differs from that file: see `lifeboat man rebuild`, or omit --whole-machine"
        } else if request.point_in_time.is_some() && !has_wal {
            "--point-in-time differs from that file: see `lifeboat man point-in-time`, or omit --point-in-time"
        } else if self.context.global.repo.as_ref().is_some_and(|url| self.named_repository(url).is_none()) {
            "--repo differs from that file: --move-to moves the repository, and --mirror adds a second store"
        } else if is_nobody && request.remove_notify.is_empty() && !self.settings.channel.is_empty() {
            "--notify differs from that file: --remove-notify removes a recipient"
        } else {
            return Ok(());
        };
        Err(Failure::usage(format!(
            "{} already exists, and will not be changed",
            escape::path(&self.change.path)
        ))
        .hint(hint))
    }

    fn edit_recipients(&mut self) -> Result<(), Failure> {
        let (request, settings) = (self.request, self.settings);
        let (known, job) = (recipients::configured(settings), self.job().map_or(FILES_JOB, |(name, _)| name));
        let prompter = SetupPrompter { uses_defaults: request.yes, context: self.context };
        let ConfigChange { path, secret_files, unused_files, untested, added_recipients, pending, .. } =
            &mut self.change;
        let mut editor = RecipientEditor { document: &mut self.document, path, job, secret_files };
        let mut addresses = split_addresses(&request.notify.join(" "))?;
        // A new mail address takes over the server of one that it replaces.
        let kept_channel = editor.mail_channel().filter(|_| addresses.iter().any(|one| !one.contains("://")));
        for typed in &request.remove_notify {
            let Some(recipient) = known.iter().find(|one| one.is(typed)) else {
                let names = Vec::from_iter(known.iter().map(|one| format!("{} ({})", one.name, one.title)))
                    .join(", ");
                return Err(Failure::usage(format!("{typed} is no recipient"))
                    .hint(format!("the recipients are: {names}")));
            };
            unused_files.extend(editor.remove(&recipient.name, kept_channel.as_ref(), settings));
        }
        let mail_channel = editor.mail_channel();
        if let Some(channel) = mail_channel.as_ref().filter(|_| request.mail_server.is_some()) {
            let before = editor.document.text();
            editor.set_mail_server(channel, &prompter.mail_server(request)?, None);
            editor
                .secret_files
                .retain(|(file, secret)| std::fs::read(file).ok().as_deref() != Some(secret.as_bytes()));
            if before != editor.document.text() || !editor.secret_files.is_empty() {
                let users = settings.contact.iter().filter(|(name, one)| {
                    one.channels.contains(channel) && editor.document.get(&["contact", name]).is_some()
                });
                untested.extend(users.map(|(name, _)| name.clone()));
            }
        }
        let kept = Vec::from_iter(
            known.iter().filter(|one| !request.remove_notify.iter().any(|typed| one.is(typed))),
        );
        for one in &kept {
            if let Some(address) = addresses.iter().find(|address| one.has_other_login(address)) {
                editor.set_login(&one.name, address);
                untested.push(one.name.clone());
            }
        }
        addresses.retain(|address| !kept.iter().any(|one| one.is(address)));
        for recipient in prompter.recipients(&addresses, request, mail_channel.is_some())? {
            if let Some((file, name)) = recipients::lost_secret(&recipient, settings, editor.secret_files)
                .filter(|_| request.remove_notify.is_empty())
            {
                editor.secret_files.push(file);
                if let Recipient::Url { url, kind: "ntfy" } = &recipient {
                    editor.set_login(&name, url);
                }
                untested.push(name);
                continue;
            }
            untested.push(editor.add(&recipient)?);
            // A heartbeat monitor starts to count with its first ping.
            let has_heartbeat = !recipients::monitor_advice(std::slice::from_ref(&recipient), "").is_empty();
            pending.jobs.extend(has_heartbeat.then(|| job.to_owned()));
            added_recipients.push(recipient);
        }
        unused_files.retain(|file| secret_files.iter().all(|(written, _)| written != file));
        Ok(())
    }
}
