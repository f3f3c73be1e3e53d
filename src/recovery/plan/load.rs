//! The single executor for the actions that load, replace and compare databases.
//!
//! `database restore`, plans, rescues, drills and runbooks all pass their actions here, so the same loads are
//! refused everywhere. Callers differ only in when they pass an action, and in its `CommandEnvironment`.

mod replay;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufReader, Read};
use std::path::Path;

use database::cluster::recover::{RecoveredCluster, RecoveryContext, recover};
use database::error::LoadError;
use database::load::may_replace_without_consent;
use database::mysql;
use database::origin::LiveServer;
use database::postgres::{needed_roles, parallel_load};
use database::sqlite::integrity;
use engine::base::check::CheckResult;
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::monitor::MonitorEvent;
use engine::browse::browse_context::BrowseContext;
use engine::browse::path::SnapPath;
use engine::browse::pipe::with_contents;
use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::repo::snapshot::{Snapshot, listing};
use engine::repo::wal::authors;
use engine::repo::wal::stream::with_stream;
use engine::restore::guard::RestoreGuards;
use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, CommandOutput, KillReason, OutputReader};
use engine::sys::error::SysError;
use engine::text::escape::shell;
use machine::action::checksums::{ChecksumComparison, DataFormat, DatabaseChecksums};
use machine::action::dump_filter::DumpFilter;
use machine::action::recovery::ClusterRecovery;
use machine::action::task::{FailureCause, REMARK_PREFIX};
use machine::action::{ActionOperation, CommandLine, DoneCheck, PlanAction, StdinSource, StdoutHandling};

use crate::plan::command_env::{CommandEnvironment, JobEnvironment};
use crate::plan::error::StepError;
use crate::plan::safeguards::Safeguards;

/// The size of a pipe, so that one read empties it.
const READ_BYTES: usize = 64 << 10;

impl StepError {
    pub(crate) fn from_load(error: LoadError) -> Self {
        if error.kind == ErrorKind::Interrupted {
            StepError::Interrupted
        } else {
            StepError::Failed { why: error.message, needs_operator: false, cause: error.cause }
        }
    }
}

/// The result of executing an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadOutcome {
    Done,
    /// Completed by an earlier attempt.
    AlreadyDone,
    /// Completed with these errors, which the action tolerates.
    DoneWithErrors(String),
    /// A log was replayed, but for this reason the result may not be the target.
    FellShort(String),
    /// A base backup was recovered.
    Recovered(Box<RecoveredCluster>),
}

/// Executes actions that were made from the dumps of one snapshot.
pub struct DumpLoader<'a> {
    browse_context: BrowseContext<'a>,
    snapshot: &'a Snapshot,
    safeguards: &'a Safeguards,
    is_trusted: OnceCell<bool>,
    /// Warnings already printed, since several steps may emit the same one.
    printed_warnings: RefCell<BTreeSet<String>>,
    /// What the commands of the present action have printed as `StdoutHandling::Accounts`.
    accounts: RefCell<String>,
    /// What they have found out as `StdoutHandling::Server`.
    is_own_server: Cell<bool>,
}

impl<'a> DumpLoader<'a> {
    pub fn new(
        browse_context: BrowseContext<'a>,
        snapshot: &'a Snapshot,
        safeguards: &'a Safeguards,
    ) -> Self {
        let (printed_warnings, accounts, is_own_server) = Default::default();
        Self {
            browse_context,
            snapshot,
            safeguards,
            is_trusted: OnceCell::new(),
            printed_warnings,
            accounts,
            is_own_server,
        }
    }

    /// Refuses an action that must not run. Every action passes this check; callers also run it in advance, so that a
    /// refusal comes before the first change.
    pub fn authorize(&self, action: &PlanAction) -> Result<(), LoadError> {
        let id = self.snapshot.id.short();
        let trust = self.safeguards.trust(self.browse_context.repository, self.snapshot);
        // The snapshot chooses the program, account and paths, and database clients obey commands in a dump.
        if !*self.is_trusted.get_or_init(|| !trust.withheld().is_due_to_removed_key()) {
            return Err(LoadError::usage(format!(
                "the repository no longer has the key that signed snapshot {id}, and loading a dump executes \
                 commands from the snapshot's author; pass --trusted to load it anyway"
            )));
        }
        if let Some(dump) =
            self.snapshot.attachments.iter().find(|dump| may_replace_without_consent(action, dump))
        {
            let name = shell(&dump.name);
            return Err(LoadError::usage(format!(
                "{name} is loaded by a custom command, into a database that may contain data; to allow \
                 that, add --replace to `lifeboat database restore`, or `method = \"replace\"` to \
                 a plan"
            )));
        }
        let Some(path) = &action.writes else { return Ok(()) };
        let checked = self.safeguards.protected.check_file(Path::new(path));
        checked.map_err(|refusal| LoadError::usage(format!("{refusal}; {}", refusal.remedy())))
    }

    /// Whether the action's check shows that an earlier attempt has done it.
    pub(crate) fn is_done(
        &self,
        action: &PlanAction,
        environment: &dyn CommandEnvironment,
    ) -> Result<bool, LoadError> {
        self.authorize(action)?;
        let Some(check) = &action.check else { return Ok(false) };
        self.is_met(check, &self.with_job_credentials(action, environment))
    }

    /// The generation marker of the live data that the action would overwrite; `None` if the action cannot query one.
    pub(crate) fn generation(
        &self,
        action: &PlanAction,
        environment: &dyn CommandEnvironment,
    ) -> Result<Option<String>, LoadError> {
        self.authorize(action)?;
        let command = action.overwrites.as_ref().and_then(|overwrite| overwrite.generation.as_ref());
        let query =
            |command| self.run_checked(command, &self.with_job_credentials(action, environment), None);
        Ok(command.map(query).transpose()?.map(|finished| finished.text().trim().to_owned()))
    }

    /// Runs the action's commands until one fails in a way that is not accepted, unless the action is done.
    pub fn execute(
        &self,
        action: &PlanAction,
        environment: &dyn CommandEnvironment,
    ) -> Result<LoadOutcome, LoadError> {
        self.authorize(action)?;
        let environment = &self.with_job_credentials(action, environment);
        let alternative = match &action.other_way {
            // The query must succeed, or this step might use a different method than the previous one.
            Some(alternative)
                if alternative.question.is_met(&self.run_checked(
                    alternative.question.command(),
                    environment,
                    None,
                )?) =>
            {
                Some(alternative)
            }
            _ => None,
        };
        let check = alternative.map_or(&action.check, |alternative| &alternative.check);
        if check.as_ref().map_or(Ok(false), |check| self.is_met(check, environment))? {
            return Ok(LoadOutcome::AlreadyDone);
        }
        match &action.operation {
            ActionOperation::Run { commands } => self.run_all(
                action,
                alternative.map_or(commands, |alternative| &alternative.commands),
                environment,
            ),
            ActionOperation::Recover(recovery) => match &recovery.snapshot {
                Some(id) => {
                    let repository = self.browse_context.repository.repository();
                    let earlier_snapshot = listing::find(repository.client(), repository.keyring(), id);
                    let earlier_snapshot =
                        earlier_snapshot.map_err(|error| LoadError::failed(chain(&error)))?;
                    let loader = DumpLoader::new(self.browse_context, &earlier_snapshot, self.safeguards);
                    loader.authorize(action).and_then(|()| loader.recover(recovery, environment))
                }
                None => self.recover(recovery, environment),
            },
            ActionOperation::Replay(replay) => self.replay(replay, action.accepts_errors, environment),
            _ => Err(LoadError::failed("a step that loads a database must be a command")),
        }
    }

    /// Undoes a volatile action, also after an interrupt. Plans do that by themselves.
    pub fn release(
        &self,
        action: &PlanAction,
        environment: &dyn CommandEnvironment,
    ) -> Result<(), LoadError> {
        let _deferral = self.browse_context.interrupt.defer();
        action.release.iter().try_for_each(|command| self.run_checked(command, environment, None).map(drop))
    }

    fn is_met(&self, check: &DoneCheck, environment: &dyn CommandEnvironment) -> Result<bool, LoadError> {
        Ok(check.is_met(&self.run(check.command(), environment, None)?))
    }

    fn with_job_credentials<'s>(
        &'s self,
        action: &PlanAction,
        inner: &'s dyn CommandEnvironment,
    ) -> JobEnvironment<'s> {
        let name = action.dump.as_ref().filter(|_| action.connects_as_job).map(|dump| &dump.name);
        let dump = self
            .snapshot
            .attachments
            .iter()
            .find(|dump| dump.kind == KIND_DATABASE && Some(&dump.name) == name);
        JobEnvironment { inner, dump, passwords: &*self.safeguards.passwords }
    }

    fn run_all(
        &self,
        action: &PlanAction,
        commands: &[CommandLine],
        environment: &dyn CommandEnvironment,
    ) -> Result<LoadOutcome, LoadError> {
        let (mut tolerated_errors, mut comparison) = (Vec::new(), None::<ChecksumComparison>);
        let mut tolerate = |result: Result<(), LoadError>| match result {
            Err(error) if action.accepts_errors && error.cause.is_some_and(FailureCause::is_acceptable) => {
                tolerated_errors.push(error.message);
                Ok(())
            }
            other => other,
        };
        let mut commands = commands.iter();
        self.accounts.take();
        self.is_own_server.set(false);
        while let Some(command) = commands.next() {
            match (command.stdout, &mut comparison) {
                (StdoutHandling::Ignored, _) => {
                    tolerate(self.run_checked(command, environment, None).map(drop))?
                }
                (StdoutHandling::Accounts, _) => {
                    let names = self.run_checked(command, environment, None)?.text();
                    self.accounts.borrow_mut().extend([names.as_str(), "\n"]);
                }
                (StdoutHandling::Server, _) => {
                    let live: LiveServer =
                        serde_json::from_str(&self.run_checked(command, environment, None)?.text()).map_err(
                            |error| LoadError::failed(format!("cannot tell which server this is: {error}")),
                        )?;
                    self.is_own_server
                        .set(action.origin.as_ref().is_some_and(|origin| live.is_origin(origin)));
                }
                (StdoutHandling::UncheckedSqlite, _) => {
                    let output = self.run_checked(command, environment, None);
                    tolerate(output.and_then(|printed| self.check_sqlite(command, &printed.text())))?;
                }
                (StdoutHandling::Dumped(format), slot) => {
                    let dumped = self.checksum_output(command, format, environment)?;
                    *slot = Some(ChecksumComparison::new(dumped, &action.recorded));
                }
                (StdoutHandling::Loaded(format), Some(checksums)) if checksums.has_unmatched() => {
                    match self.checksum_output(command, format, environment) {
                        Ok(contents) => checksums.add_pass(&contents),
                        Err(error) => {
                            tolerate(Err(error))?;
                            comparison = None;
                        }
                    }
                }
                (StdoutHandling::Loaded(_), _) => {}
                (StdoutHandling::Recorded(format), slot) => {
                    let sequences = self.checksum_output(command, format, environment)?.sequences;
                    *slot = Some(ChecksumComparison::new(
                        DatabaseChecksums { sequences, ..action.recorded.clone() },
                        &action.recorded,
                    ));
                }
                (StdoutHandling::SharedRows, _) => {
                    let shared = self.run_parallel(command, commands.next(), environment);
                    if !matches!(shared, Ok(Some(_))) {
                        commands.next();
                    }
                    tolerate(shared.map(drop))?;
                }
                (StdoutHandling::SharedQueries, open) => {
                    let loaded = self.run_parallel(command, commands.next(), environment)?;
                    if let Some((checksums, loaded)) =
                        open.as_mut().zip(loaded).filter(|(open, loaded)| open.is_met_by(loaded))
                    {
                        checksums.add_pass(&loaded);
                        break;
                    }
                }
            }
        }
        if let Some(comparison) = comparison {
            for table in comparison.unparsed_tables() {
                let text =
                    format!("the values in {table} are not compared: the dump stores them as SQL statements");
                self.browse_context.monitor.event(MonitorEvent::Warning(&text));
            }
            tolerate(comparison.finish().map_err(|(cause, why)| LoadError::failed(why).with_cause(cause)))?;
        }
        Ok(if tolerated_errors.is_empty() {
            LoadOutcome::Done
        } else {
            LoadOutcome::DoneWithErrors(tolerated_errors.join("\n"))
        })
    }

    /// Checks the file at the `path` that `command` has printed.
    fn check_sqlite(&self, command: &CommandLine, path: &str) -> Result<(), LoadError> {
        if path.is_empty() {
            return Ok(());
        }
        let path = [command.chroot.as_deref().unwrap_or_default(), path].concat();
        let (why, cause) = match integrity::check_copy(Path::new(&path), self.browse_context.interrupt) {
            CheckResult::Passed => return Ok(()),
            CheckResult::Failed { why } => {
                (format!("the copy is damaged: {why}"), FailureCause::StatementsFailed)
            }
            CheckResult::NotChecked { why } => (
                format!("the copy cannot be checked until sqlite3 is installed: {why}"),
                FailureCause::NotInstalled,
            ),
        };
        Err(LoadError::failed(why).with_cause(cause))
    }

    fn recover(
        &self,
        recovery: &ClusterRecovery,
        environment: &dyn CommandEnvironment,
    ) -> Result<LoadOutcome, LoadError> {
        let Self { browse_context, snapshot, safeguards, .. } = *self;
        let is_match = |dump: &&Attachment| dump.kind == KIND_DATABASE && dump.name == recovery.dump;
        let dump = snapshot.attachments.iter().find(is_match);
        let dump =
            dump.ok_or_else(|| LoadError::usage(format!("the snapshot has no dump {:?}", recovery.dump)))?;
        let trust = safeguards.trust(browse_context.repository, snapshot);
        let prepare = |command: &CommandLine| environment.prepare(command);
        let guards = RestoreGuards { protected: &safeguards.protected, trust, user_excludes: &[] };
        let trusts_removed_keys = safeguards.trusts_removed_keys;
        let supply = RecoveryContext {
            browse: browse_context,
            snapshot,
            dump,
            guards,
            trusts_removed_keys,
            prepare_command: &prepare,
        };
        Ok(LoadOutcome::Recovered(Box::new(recover(recovery, &supply)?)))
    }

    /// Distributes the output of `command` over parallel instances of `worker`, and returns their results. Returns
    /// `None` if there is no work or a worker fails; the following commands then do the work over one connection and
    /// report each error.
    fn run_parallel(
        &self,
        command: &CommandLine,
        worker: Option<&CommandLine>,
        environment: &dyn CommandEnvironment,
    ) -> Result<Option<DatabaseChecksums>, LoadError> {
        let worker = environment
            .prepare(worker.ok_or_else(|| {
                LoadError::failed("the step has no worker command for the parallel load")
            })?)?;
        let (mut result, interrupt) = (Ok(None), self.browse_context.interrupt);
        let mut reader = |text: &mut dyn Read| result = parallel_load::run_parallel(text, &worker, interrupt);
        self.run_checked(command, environment, Some(&mut reader))?;
        Ok(result.unwrap_or_else(|error| {
            self.browse_context.monitor.event(MonitorEvent::Warning(&format!(
                "retrying this step over a single connection: {error}"
            )));
            None
        }))
    }

    /// The checksums of the data that `command` prints.
    fn checksum_output(
        &self,
        command: &CommandLine,
        format: DataFormat,
        environment: &dyn CommandEnvironment,
    ) -> Result<DatabaseChecksums, LoadError> {
        let mut contents = Err(std::io::ErrorKind::UnexpectedEof.into());
        let mut reader = |text: &mut dyn Read| {
            contents = format.read(&mut BufReader::with_capacity(READ_BYTES, text));
        };
        self.run_checked(command, environment, Some(&mut reader))?;
        contents.map_err(|error| LoadError::failed(format!("the data cannot be compared: {error}")))
    }

    fn run_checked(
        &self,
        command: &CommandLine,
        environment: &dyn CommandEnvironment,
        reader: Option<OutputReader<'_>>,
    ) -> Result<CommandOutput, LoadError> {
        self.browse_context.monitor.event(MonitorEvent::Detail(&command.display()));
        let mut output = self.run(command, environment, reader)?;
        let (warnings, others): (Vec<&str>, Vec<&str>) =
            output.stderr_tail.trim().lines().partition(|line| line.starts_with(REMARK_PREFIX));
        for line in
            warnings.into_iter().filter(|line| self.printed_warnings.borrow_mut().insert((*line).to_owned()))
        {
            self.browse_context.monitor.event(MonitorEvent::Warning(&line[REMARK_PREFIX.len()..]));
        }
        output.stderr_tail = others.join("\n");
        if !command.is_accepted(&output) {
            let cause = match output.exit {
                ExitReason::Exited(status) if command.is_script() => FailureCause::from_status(status),
                _ => None,
            };
            return Err(LoadError::failed(command.failure_message(&output)).with_cause(cause));
        }
        output
            .stderr_tail
            .lines()
            .for_each(|line| self.browse_context.monitor.event(MonitorEvent::Detail(line)));
        Ok(output)
    }

    fn run(
        &self,
        command: &CommandLine,
        environment: &dyn CommandEnvironment,
        reader: Option<OutputReader<'_>>,
    ) -> Result<CommandOutput, LoadError> {
        let on_own_server = self.is_own_server.get().then(|| command.clone().with_env("IS_OWN_SERVER", "1"));
        let invocation = environment.prepare(on_own_server.as_ref().unwrap_or(command))?;
        let spawn_error = |error: SysError| {
            LoadError::failed(chain(&error))
                .with_cause(error.is_not_found().then_some(FailureCause::NotInstalled))
        };
        let run = |input: ChildInput<'_>| {
            invocation.run_into(input, Some(self.browse_context.interrupt), reader).map_err(spawn_error)
        };
        let accounts = self.accounts.borrow().clone();
        let run_filtered = |filter: &DumpFilter, contents: &mut (dyn Read + Send)| {
            mysql::dump_filter::run(filter, contents, &accounts, &invocation, self.browse_context.interrupt)
                .map_err(spawn_error)
        };
        let output = match &command.stdin {
            StdinSource::Nothing => run(ChildInput::Nothing),
            StdinSource::Text(text) => run(ChildInput::Bytes(text.as_bytes())),
            StdinSource::Secret(name) => {
                Err(LoadError::usage(format!("cannot prompt for the secret {name}")))
            }
            StdinSource::Log(stretch) => {
                let (repository, trusts_removed_keys) =
                    (self.browse_context.repository.repository(), self.safeguards.trusts_removed_keys);
                let feed = |log| {
                    with_stream(&log, stretch, self.browse_context.interrupt, |stream| {
                        run(ChildInput::Stream(stream))
                    })
                };
                authors::WalReader::open(repository, Some(self.snapshot), trusts_removed_keys)
                    .and_then(feed)?
            }
            StdinSource::File(path) => {
                let mut file =
                    File::open(path).map_err(|error| SysError::at("read", Path::new(path), error))?;
                match &command.through {
                    Some(filter) => run_filtered(filter, &mut file),
                    None => run(ChildInput::Stream(&mut file)),
                }
            }
            StdinSource::Entry(path) => {
                let path =
                    SnapPath::parse(path.as_bytes()).map_err(|error| LoadError::usage(chain(&error)))?;
                with_contents(&self.browse_context, self.snapshot, &path, |contents| match &command.through {
                    Some(DumpFilter::NeededRoles) => {
                        let roles = std::io::read_to_string(contents)
                            .map_err(|error| LoadError::failed(format!("cannot read the roles: {error}")))?;
                        run(ChildInput::Bytes(needed_roles::select(&roles, &accounts).as_bytes()))
                    }
                    Some(filter) => run_filtered(filter, contents),
                    None => run(ChildInput::Stream(contents)),
                })
            }
        }?;
        if output.kill_reason == Some(KillReason::Interrupted) {
            return Err(LoadError::new(ErrorKind::Interrupted, command.failure_message(&output)));
        }
        Ok(output)
    }
}
