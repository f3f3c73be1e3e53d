//! Collects the user's answers from options or prompts, and generates the configuration.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use config::KEY_FILE;
use config::retention::RetentionSettings;
use config::{self, SETUP_HEADER};
use context::Context;
use context::exit::Failure;
use context::join_file::JoinFile;
use context::secrets::OtherKeys;
use engine::base::role::Role;
use engine::store::directory_of;
use engine::store::location;
use engine::store::scheme::Scheme;
use engine::sys::file::absolute;
use support::schedule::postpone::is_laptop;

use crate::inventory::Inventory;
use crate::inventory::coverage::JobScopes;
use crate::setup::action::LocalKeyFile;
use crate::setup::change::{ConfigChange, stores};
use crate::setup::document::ConfigDocument;
use crate::setup::join::{self, KeyPermissions};
use crate::setup::prompt::{NOBODY, SetupPrompter, reachable_addresses, split_addresses};
use crate::setup::propose::{FILES_JOB, JobProposal, JobProposer};
use crate::setup::recipients::{Recipient, RecipientEditor};
use crate::setup::restic::ResticMigration;
use crate::setup::rules::quoted;
use crate::setup::values::{
    NEVER, check_schedule, checked_sources, rpo_for, source_on_same_device, split_paths,
};
use crate::setup::{SetupOptions, in_container, rules, whole_machine};
use crate::status::inventory::job_scopes;

/// The answer that stands for the whole machine.
const WHOLE_MACHINE_ANSWER: &str = "machine";
const DEFAULT_SCHEDULE: &str = "daily 02:17";
const REPOSITORY: &str = "main";

pub(crate) struct SetupAnswers {
    /// The path of the configuration to write.
    pub path: PathBuf,
    pub url: String,
    pub key: LocalKeyFile,
    pub permissions: KeyPermissions,
    /// More lines for `[repository.main]`, from the join file.
    join_lines: String,
    pub sources: Vec<PathBuf>,

    /// More lines for the job: its excludes.
    rule_lines: String,
    pub recipients: Vec<Recipient>,
    /// The addresses of the mirrors.
    pub mirrors: Vec<String>,
    swap_within: Option<String>,
    schedule: String,
    is_laptop: bool,
    /// The lines for retention and schedule, which every job gets.
    policy_lines: String,
    /// The database servers and projects that are saved too.
    pub proposal: JobProposal,
}

impl SetupAnswers {
    /// Asks for everything that is not given as an option; with --yes, uses the defaults.
    pub(crate) fn ask(
        request: &SetupOptions,
        invitation: Option<&JoinFile>,
        restic: Option<&ResticMigration>,
        (path, inventory): (&Path, &Inventory),
        context: &Context,
    ) -> Result<Self, Failure> {
        let prompter = SetupPrompter { uses_defaults: request.yes, context };
        let has_explicit_sources = request.whole_machine || !request.sources.is_empty();
        let imported = restic
            .map(|restic| restic.selection(has_explicit_sources, context))
            .transpose()?
            .unwrap_or_default();
        let (mut excludes, retention) = (
            rules::validate_excludes(&request.excludes, context)?,
            rules::retention_line(&request.retention)?,
        );
        // Repeating a pattern would undo the exceptions that follow it.
        excludes.exclude.retain(|pattern| pattern.starts_with('!') || !imported.excludes.contains(pattern));
        excludes.exclude.splice(..0, imported.excludes);
        let sources = match request.sources.as_slice() {
            _ if request.whole_machine => None,
            [] if restic.is_some() => Some(imported.sources),
            [] => {
                let choices_hint = if context.environment.is_root {
                    ": paths, or `machine` for the whole machine"
                } else {
                    ""
                };
                prompter.ask(
                    None,
                    &format!("What to back up{choices_hint}"),
                    &default_sources(context),
                    |typed| {
                        if typed == WHOLE_MACHINE_ANSWER {
                            return Ok(None);
                        }
                        let (as_one_path, parts) =
                            (checked_sources(&[typed.into()], context), split_paths(typed));
                        if as_one_path.is_ok() || parts.is_empty() {
                            as_one_path
                        } else {
                            checked_sources(&parts, context)
                        }
                        .map(Some)
                    },
                )?
            }
            named => Some(checked_sources(named, context)?),
        };
        let url = match invitation {
            Some(invitation) => context.global.repo.clone().or(Some(invitation.url.clone())),
            None => context.repository(None).ok().map(|choice| choice.url),
        };
        let question = &format!("Where to back up to: {}", location::ADDRESS_FORMS);
        let default_url = restic.and_then(ResticMigration::sibling_location).unwrap_or_default();
        let check_store = |typed: &str, is_inspected: bool| {
            let url = stores::configured_address(typed, context)?;
            if is_inspected {
                stores::inspect(&url, &context.other_repository(&url, &OtherKeys::default())?, context)?;
            }
            Ok(url)
        };
        let is_asked = url.is_none() && !request.yes;
        let url =
            prompter.ask(url.as_deref(), question, &default_url, |typed| check_store(typed, is_asked))?;
        let mirrors = request
            .mirror
            .iter()
            .map(|typed| check_store(typed, true))
            .collect::<Result<Vec<_>, Failure>>()?;
        let has_state = whole_machine::saves_state(sources.is_none(), inventory, context);
        let sources = sources.map_or_else(
            || whole_machine::whole_machine_sources(&url, inventory, &mut excludes, context),
            Ok,
        )?;
        if restic.is_none() {
            whole_machine::exclude_caches(&sources, inventory, &mut excludes);
        }
        let question = "Who is notified of failures: mail addresses, URLs (ntfy, Uptime Kuma, Healthchecks, a webhook), or nobody";
        let given = Some(request.notify.join(" "))
            .filter(|all| !all.is_empty())
            .or(invitation.map(|_| NOBODY.into()));
        let parse = if given.is_some() { split_addresses } else { reachable_addresses };
        let recipients =
            prompter.recipients(&prompter.ask(given.as_deref(), question, NOBODY, parse)?, request, false)?;
        let schedule = prompter.ask(request.schedule.as_deref(), "When", DEFAULT_SCHEDULE, |typed| {
            if typed != NEVER {
                check_schedule(typed)?;
            }
            Ok(typed.to_owned())
        })?;
        let global = &context.global;
        let variable = |name| context.environment.path(name);
        let explicit_key = match (global.identity.first().cloned(), global.passphrase_file.clone()) {
            (None, None) => (variable("LIFEBOAT_IDENTITY_FILE"), variable("LIFEBOAT_PASSPHRASE_FILE")),
            options => options,
        };
        let key = match explicit_key {
            _ if invitation.is_some_and(|one| one.identity().is_some()) => {
                LocalKeyFile::Identity(join::key_file(path))
            }
            (Some(file), _) => LocalKeyFile::Identity(absolute(file)),
            (None, Some(file)) => LocalKeyFile::Passphrase(absolute(file)),
            (None, None) => LocalKeyFile::Identity(absolute(path.with_file_name(KEY_FILE))),
        };
        in_container::ensure_lasting(
            [path, key.path()].into_iter().chain(directory_of(&url).as_deref()),
            context,
        )?;
        let mut permissions = match invitation {
            Some(invitation) => join::check_invitation(invitation, &url, &key, context)?,
            None => join::permissions(&url, &key, context)?,
        };
        permissions.host = permissions.host.take().or_else(|| in_container::host_to_configure(context));
        let system = if has_state { "system = true\n" } else { "" };
        let rule_lines = format!("{system}{}exclude_covered = true\n", rules::exclude_lines(&excludes));
        let mut policy_lines = String::new();
        if permissions.role >= Role::Maintainer {
            policy_lines += &retention;
        } else if request.retention != RetentionSettings::default() {
            return Err(Failure::usage("a writer's key cannot forget snapshots").hint(
                "set the retention on the machine that maintains the repository; see lifeboat-fleet(7)",
            ));
        }
        let join_lines = invitation.map(JoinFile::settings_toml).unwrap_or_default();
        if schedule != NEVER {
            policy_lines += &format!("schedule = {}\n", quoted(&schedule));
        }
        let is_laptop = request.laptop || is_laptop();
        let (path, proposal) = (path.to_owned(), JobProposal::default());
        let mut answers = Self {
            path,
            url,
            key,
            permissions,
            join_lines,
            sources,
            rule_lines,
            recipients,
            mirrors,
            swap_within: request.swap_within.clone(),
            schedule,
            is_laptop,
            policy_lines,
            proposal,
        };
        let (jobs, policy_lines) = (&answers.jobs(context)?, answers.policy_lines.clone());
        let (databases, declined) = (Some(Vec::new()), BTreeSet::new());
        answers.proposal =
            JobProposer { request, inventory, jobs, databases, policy_lines, declined, context }.propose()?;
        if request.point_in_time.is_some() && answers.proposal.archiving_jobs.is_empty() {
            return Err(Failure::usage(
                "--point-in-time needs a server of PostgreSQL, MySQL or MariaDB on this machine that accepts a login",
            )
            .hint(
                "start it, and run this as root; for a remote one, or PostgreSQL in a container, see `lifeboat man point-in-time`",
            ));
        }
        Ok(answers)
    }

    /// What the new configuration saves.
    pub(crate) fn jobs(&self, context: &Context) -> Result<JobScopes, Failure> {
        Ok(job_scopes(
            &config::parse(&self.configuration()?.text, &self.path, &context.environment)?,
            context,
        ))
    }

    /// A source on the same file system as the repository, if there is one.
    pub(crate) fn source_beside_repository(&self) -> Option<&PathBuf> {
        source_on_same_device(&self.url, self.sources.iter())
    }

    /// A sentence about the schedule and its alarm.
    pub(crate) fn schedule_summary(&self) -> Option<String> {
        let laptop_note = if self.is_laptop { ", as suits a laptop" } else { "" };
        let rpo = rpo_for(&self.schedule, self.is_laptop)?;
        Some(format!("Backups run {}, and are overdue after {rpo}{laptop_note}.", self.schedule))
    }

    pub(crate) fn is_scheduled(&self) -> bool {
        self.schedule != NEVER
    }

    /// The configuration, as a change of an empty one.
    pub(crate) fn configuration(&self) -> Result<ConfigChange, Failure> {
        let mut document = ConfigDocument::parse(&self.base_text())?;
        let mut change = ConfigChange {
            path: self.path.clone(),
            added_recipients: self.recipients.clone(),
            ..ConfigChange::default()
        };
        let mut names = Vec::new();
        for url in &self.mirrors {
            names.push(stores::add_mirror(&mut document, REPOSITORY, url, &names));
        }
        change.pending.mirrors = names.into_iter().map(|name| (REPOSITORY.to_owned(), name)).collect();
        if let Some(limit) = &self.swap_within {
            document.set(&["repository", REPOSITORY], "swap_within", limit);
        }
        let mut editor = RecipientEditor {
            document: &mut document,
            path: &self.path,
            job: FILES_JOB,
            secret_files: &mut change.secret_files,
        };
        change.untested = self.recipients.iter().map(|one| editor.add(one)).collect::<Result<_, _>>()?;
        Ok(ConfigChange { text: document.text(), ..change })
    }

    /// The text of lifeboat.toml, without recipients and mirrors.
    fn base_text(&self) -> String {
        let path = |path: &PathBuf| quoted(&path.to_string_lossy());
        let sources: Vec<String> = self.sources.iter().map(path).collect();
        let host =
            self.permissions.host.as_ref().map(|host| format!("[defaults]\nhost = {}\n\n", quoted(host)));
        // Only what the key can do is configured.
        let if_allowed =
            |role: Role, line: &'static str| if self.permissions.role >= role { line } else { "" };
        let mut text = format!(
            "{SETUP_HEADER}; `lifeboat man lifeboat.toml` explains every key.\n\
             {}[repository.{REPOSITORY}]\nurl = {}\n{} = {}\n{}\n[job.files]\nsources = [{}]\n{}",
            host.unwrap_or_default(),
            quoted(&self.url),
            match self.key {
                LocalKeyFile::Identity(_) => "identity_file",
                LocalKeyFile::Passphrase(_) => "passphrase_file",
            },
            path(self.key.path()),
            self.join_lines,
            sources.join(", "),
            self.rule_lines.clone() + &self.policy_lines,
        );
        text.push_str(&self.proposal.text);
        let rpo = rpo_for(&self.schedule, self.is_laptop)
            .map(|rpo| format!("rpo = \"{rpo}\"\n"))
            .unwrap_or_default();
        // Only reading finds a bad sector while parity can still repair it. A bucket charges for that.
        let verify_line = if Scheme::of(&self.url).is_bucket() { "" } else { "verified_within = \"90d\"\n" };
        let check_line = if self.is_laptop { "check_every = \"30d\"\n" } else { "check_every = \"7d\"\n" };
        let checks =
            if_allowed(Role::Maintainer, check_line).to_owned() + if_allowed(Role::Restorer, verify_line);
        // Writing to a string cannot fail.
        let _ = write!(
            text,
            "\n[objectives]\n{rpo}{checks}{}",
            if_allowed(Role::Restorer, "drill_every = \"90d\"\n")
        );
        text
    }
}

fn default_sources(context: &Context) -> String {
    let home = context.environment.path("HOME").map(|home| home.to_string_lossy().into_owned());
    if context.environment.is_root { WHOLE_MACHINE_ANSWER.into() } else { home.unwrap_or_default() }
}
