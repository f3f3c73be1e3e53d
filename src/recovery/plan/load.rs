//! The one executor of the actions that load, replace and compare databases.
//!
//! `database restore`, plans, rescues, drills and runbooks all pass their actions here, so the same loads are
//! refused everywhere. Callers differ only in when they pass an action, and in its `Surroundings`.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::io::{BufReader, Read};
use std::path::Path;

use database::cluster::recover::{Recovered, Supply, recover};
use database::error::LoadError;
use database::load::replaces_unasked;
use database::mysql;
use database::postgres::{needed_roles, sharing};
use database::sqlite::integrity;
use engine::base::check::CheckResult;
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::monitor::Event;
use engine::browse::path::SnapPath;
use engine::browse::pipe::with_contents;
use engine::browse::reading::Reading;
use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::repo::snapshot::{Snapshot, listing};
use engine::repo::wal::authors;
use engine::repo::wal::stream::with_stream;
use engine::restore::guard::Guards;
use engine::sys::child::Ending;
use engine::sys::command::{Cut, Finished, Input, Reader};
use engine::sys::error::SysError;
use engine::text::escape::shell;
use machine::action::contents::{Comparison, Contents, Format};
use machine::action::recovery::Recovery;
use machine::action::task::{Cause, REMARK};
use machine::action::through::Through;
use machine::action::{Action, Check, CommandLine, Operation, Stdin, Stdout};

use crate::plan::error::StepError;
use crate::plan::safeguards::Safeguards;
use crate::plan::surroundings::{AsJob, Surroundings};

/// The size of a pipe, so that one read empties it.
const READ_BYTES: usize = 64 << 10;

impl StepError {
    pub fn from_load(error: LoadError) -> Self {
        if error.kind == ErrorKind::Interrupted {
            StepError::Interrupted
        } else {
            StepError::Failed { why: error.why, needs_person: false, cause: error.cause }
        }
    }
}

/// The result of executing an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loaded {
    Now,
    /// Completed by an earlier attempt.
    Before,
    /// Completed with these errors, which the action tolerates.
    Flawed(String),
    /// A base backup was recovered.
    Recovered(Box<Recovered>),
}

/// Executes actions that were made from the dumps of one snapshot.
pub struct Loader<'a> {
    reading: Reading<'a>,
    snapshot: &'a Snapshot,
    safeguards: &'a Safeguards,
    is_trusted: OnceCell<bool>,
    /// Warnings already printed, since several steps may emit the same one.
    remarks: RefCell<BTreeSet<String>>,
    /// What the commands of the present action have printed as `Stdout::Accounts`.
    accounts: RefCell<String>,
}

impl<'a> Loader<'a> {
    pub fn new(reading: Reading<'a>, snapshot: &'a Snapshot, safeguards: &'a Safeguards) -> Self {
        let (remarks, accounts) = Default::default();
        Self { reading, snapshot, safeguards, is_trusted: OnceCell::new(), remarks, accounts }
    }

    /// Refuses an action that must not run. Every action passes this check; callers also run it in advance, so that a
    /// refusal comes before the first change.
    pub fn admit(&self, action: &Action) -> Result<(), LoadError> {
        let id = self.snapshot.id.short();
        let trust = self.safeguards.trust(self.reading.repository, self.snapshot);
        // The snapshot chooses the program, account and paths, and database clients obey commands in a dump.
        if !*self.is_trusted.get_or_init(|| !trust.withheld().is_of_key()) {
            return Err(LoadError::usage(format!(
                "the repository no longer has the key that signed snapshot {id}, and loading a dump runs \
                 what its author wrote; --trusted loads it"
            )));
        }
        if let Some(dump) = self.snapshot.attachments.iter().find(|dump| replaces_unasked(action, dump)) {
            let name = shell(&dump.name);
            return Err(LoadError::usage(format!(
                "{name} is loaded by a program of its own, into a database that may have data; to allow \
                 that, use `lifeboat database restore {id} {name} --replace`, or `method = \"replace\"` in \
                 a plan"
            )));
        }
        let Some(path) = &action.writes else { return Ok(()) };
        let admitted = self.safeguards.protected.admit_file(Path::new(path));
        admitted.map_err(|refusal| LoadError::usage(format!("{refusal}; {}", refusal.remedy())))
    }

    /// Whether the action's check shows that an earlier attempt has done it.
    pub fn is_done(&self, action: &Action, surroundings: &dyn Surroundings) -> Result<bool, LoadError> {
        self.admit(action)?;
        let Some(check) = &action.check else { return Ok(false) };
        self.is_met(check, &self.as_job(action, surroundings))
    }

    /// The generation marker of the live data that the action would overwrite; `None` if the action cannot query one.
    pub fn generation(
        &self,
        action: &Action,
        surroundings: &dyn Surroundings,
    ) -> Result<Option<String>, LoadError> {
        self.admit(action)?;
        let command = action.overwrites.as_ref().and_then(|overwrite| overwrite.generation.as_ref());
        let ask = |command| self.succeed(command, &self.as_job(action, surroundings), None);
        Ok(command.map(ask).transpose()?.map(|finished| finished.text().trim().to_owned()))
    }

    /// Runs the action's commands until one fails in a way that is not accepted, unless the action is done.
    pub fn execute(&self, action: &Action, surroundings: &dyn Surroundings) -> Result<Loaded, LoadError> {
        self.admit(action)?;
        let surroundings = &self.as_job(action, surroundings);
        let way = match &action.other_way {
            // The query must succeed, or this step might use a different method than the previous one.
            Some(way)
                if way.question.is_met(&self.succeed(way.question.command(), surroundings, None)?) =>
            {
                Some(way)
            }
            _ => None,
        };
        let check = way.map_or(&action.check, |way| &way.check);
        if check.as_ref().map_or(Ok(false), |check| self.is_met(check, surroundings))? {
            return Ok(Loaded::Before);
        }
        match &action.operation {
            Operation::Run { commands } => {
                self.run_all(action, way.map_or(commands, |way| &way.commands), surroundings)
            }
            Operation::Recover(recovery) => match &recovery.snapshot {
                Some(id) => {
                    let repository = self.reading.repository.repository();
                    let earlier = listing::find(repository.client(), repository.keyring(), id);
                    let earlier = earlier.map_err(|error| LoadError::failed(chain(&error)))?;
                    let loader = Loader::new(self.reading, &earlier, self.safeguards);
                    loader.admit(action).and_then(|()| loader.recover(recovery, surroundings))
                }
                None => self.recover(recovery, surroundings),
            },
            _ => Err(LoadError::failed("a step that loads a database must be a command")),
        }
    }

    fn is_met(&self, check: &Check, surroundings: &dyn Surroundings) -> Result<bool, LoadError> {
        Ok(check.is_met(&self.run(check.command(), surroundings, None)?))
    }

    fn as_job<'s>(&'s self, action: &Action, inner: &'s dyn Surroundings) -> AsJob<'s> {
        let name = action.dump.as_ref().filter(|_| action.connects_as_job).map(|dump| &dump.name);
        let dump = self
            .snapshot
            .attachments
            .iter()
            .find(|dump| dump.kind == KIND_DATABASE && Some(&dump.name) == name);
        AsJob { inner, dump, passwords: &*self.safeguards.passwords }
    }

    fn run_all(
        &self,
        action: &Action,
        commands: &[CommandLine],
        surroundings: &dyn Surroundings,
    ) -> Result<Loaded, LoadError> {
        let (mut accepted, mut comparison) = (Vec::new(), None::<Comparison>);
        let mut settle = |result: Result<(), LoadError>| match result {
            Err(error) if action.accepts_errors && error.cause.is_some_and(Cause::is_acceptable) => {
                accepted.push(error.why);
                Ok(())
            }
            other => other,
        };
        let mut commands = commands.iter();
        self.accounts.take();
        while let Some(command) = commands.next() {
            match (command.stdout, &mut comparison) {
                (Stdout::Ignored, _) => settle(self.succeed(command, surroundings, None).map(drop))?,
                (Stdout::Accounts, _) => {
                    let names = self.succeed(command, surroundings, None)?.text();
                    self.accounts.borrow_mut().extend([names.as_str(), "\n"]);
                }
                (Stdout::UncheckedSqlite, _) => {
                    let printed = self.succeed(command, surroundings, None);
                    settle(printed.and_then(|printed| self.check_sqlite(command, &printed.text())))?;
                }
                (Stdout::Dumped(format), slot) => {
                    let dumped = self.contents(command, format, surroundings)?;
                    *slot = Some(Comparison::new(dumped, &action.recorded));
                }
                (Stdout::Loaded(format), Some(open)) if open.is_open() => {
                    match self.contents(command, format, surroundings) {
                        Ok(contents) => open.offer(&contents),
                        Err(error) => {
                            settle(Err(error))?;
                            comparison = None;
                        }
                    }
                }
                (Stdout::Loaded(_), _) => {}
                (Stdout::Recorded(format), slot) => {
                    let sequences = self.contents(command, format, surroundings)?.sequences;
                    *slot = Some(Comparison::new(
                        Contents { sequences, ..action.recorded.clone() },
                        &action.recorded,
                    ));
                }
                (Stdout::SharedRows, _) => {
                    let shared = self.share(command, commands.next(), surroundings);
                    if !matches!(shared, Ok(Some(_))) {
                        commands.next();
                    }
                    settle(shared.map(drop))?;
                }
                (Stdout::SharedQueries, open) => {
                    let loaded = self.share(command, commands.next(), surroundings)?;
                    if let Some((open, loaded)) =
                        open.as_mut().zip(loaded).filter(|(open, loaded)| open.is_met_by(loaded))
                    {
                        open.offer(&loaded);
                        break;
                    }
                }
            }
        }
        if let Some(comparison) = comparison {
            for table in comparison.unread() {
                let text = format!("the values in {table} are not compared: the dump has them as statements");
                self.reading.monitor.event(Event::Warning(&text));
            }
            settle(comparison.finish().map_err(|(cause, why)| LoadError::failed(why).because(cause)))?;
        }
        Ok(if accepted.is_empty() { Loaded::Now } else { Loaded::Flawed(accepted.join("\n")) })
    }

    /// Checks the file at the `path` that `command` has printed.
    fn check_sqlite(&self, command: &CommandLine, path: &str) -> Result<(), LoadError> {
        if path.is_empty() {
            return Ok(());
        }
        let path = [command.chroot.as_deref().unwrap_or_default(), path].concat();
        let (why, cause) = match integrity::check_copy(Path::new(&path), self.reading.interrupt) {
            CheckResult::Passed => return Ok(()),
            CheckResult::Failed { why } => (format!("the copy is damaged: {why}"), Cause::Flawed),
            CheckResult::NotChecked { why } => {
                (format!("the copy cannot be checked until sqlite3 is installed: {why}"), Cause::NotInstalled)
            }
        };
        Err(LoadError::failed(why).because(cause))
    }

    fn recover(&self, recovery: &Recovery, surroundings: &dyn Surroundings) -> Result<Loaded, LoadError> {
        let Self { reading, snapshot, safeguards, .. } = *self;
        let is_it = |dump: &&Attachment| dump.kind == KIND_DATABASE && dump.name == recovery.dump;
        let dump = snapshot.attachments.iter().find(is_it);
        let dump =
            dump.ok_or_else(|| LoadError::usage(format!("the snapshot has no dump {:?}", recovery.dump)))?;
        let trust = safeguards.trust(reading.repository, snapshot);
        let prepare = |command: &CommandLine| surroundings.prepare(command);
        let guards = Guards { protected: &safeguards.protected, trust, typed_excludes: &[] };
        let trusts_removed_keys = safeguards.trusts_removed_keys;
        let supply = Supply { reading, snapshot, dump, guards, trusts_removed_keys, prepare: &prepare };
        Ok(Loaded::Recovered(Box::new(recover(recovery, &supply)?)))
    }

    /// Distributes the output of `command` over parallel instances of `worker`, and returns their results. Returns
    /// `None` if there is no work or a worker fails; the following commands then do the work over one connection and
    /// report each error.
    fn share(
        &self,
        command: &CommandLine,
        worker: Option<&CommandLine>,
        surroundings: &dyn Surroundings,
    ) -> Result<Option<Contents>, LoadError> {
        let worker = surroundings
            .prepare(worker.ok_or_else(|| LoadError::failed("no command takes the shared work"))?)?;
        let (mut shared, interrupt) = (Ok(None), self.reading.interrupt);
        let mut reader = |text: &mut dyn Read| shared = sharing::share(text, &worker, interrupt);
        self.succeed(command, surroundings, Some(&mut reader))?;
        Ok(shared.unwrap_or_else(|error| {
            self.reading
                .monitor
                .event(Event::Warning(&format!("this step is repeated over one connection: {error}")));
            None
        }))
    }

    /// The checksums of the data that `command` prints.
    fn contents(
        &self,
        command: &CommandLine,
        format: Format,
        surroundings: &dyn Surroundings,
    ) -> Result<Contents, LoadError> {
        let mut contents = Err(std::io::ErrorKind::UnexpectedEof.into());
        let mut reader = |text: &mut dyn Read| {
            contents = format.read(&mut BufReader::with_capacity(READ_BYTES, text));
        };
        self.succeed(command, surroundings, Some(&mut reader))?;
        contents.map_err(|error| LoadError::failed(format!("the data cannot be compared: {error}")))
    }

    fn succeed(
        &self,
        command: &CommandLine,
        surroundings: &dyn Surroundings,
        reader: Option<Reader<'_>>,
    ) -> Result<Finished, LoadError> {
        self.reading.monitor.event(Event::Detail(&command.display()));
        let mut finished = self.run(command, surroundings, reader)?;
        let (remarks, others): (Vec<&str>, Vec<&str>) =
            finished.stderr_tail.trim().lines().partition(|line| line.starts_with(REMARK));
        for line in remarks.into_iter().filter(|line| self.remarks.borrow_mut().insert((*line).to_owned())) {
            self.reading.monitor.event(Event::Warning(&line[REMARK.len()..]));
        }
        finished.stderr_tail = others.join("\n");
        if !command.is_accepted(&finished) {
            let cause = match finished.ending {
                Ending::Exited(status) if command.is_script() => Cause::of_status(status),
                _ => None,
            };
            return Err(LoadError::failed(command.failure(&finished)).because(cause));
        }
        finished.stderr_tail.lines().for_each(|line| self.reading.monitor.event(Event::Detail(line)));
        Ok(finished)
    }

    fn run(
        &self,
        command: &CommandLine,
        surroundings: &dyn Surroundings,
        reader: Option<Reader<'_>>,
    ) -> Result<Finished, LoadError> {
        let invocation = surroundings.prepare(command)?;
        let not_run = |error: SysError| {
            LoadError::failed(chain(&error)).because(error.is_not_found().then_some(Cause::NotInstalled))
        };
        let run = |input: Input<'_>| {
            invocation.run_into(input, Some(self.reading.interrupt), reader).map_err(not_run)
        };
        let finished = match &command.stdin {
            Stdin::Nothing => run(Input::Nothing),
            Stdin::Text(text) => run(Input::Bytes(text.as_bytes())),
            Stdin::Secret(name) => Err(LoadError::usage(format!("cannot prompt for the secret {name}"))),
            Stdin::Log(stretch) => {
                let (repository, trusts) =
                    (self.reading.repository.repository(), self.safeguards.trusts_removed_keys);
                let feed = |log| {
                    with_stream(&log, stretch, self.reading.interrupt, |stream| run(Input::Stream(stream)))
                };
                authors::Reader::open(repository, Some(self.snapshot), trusts).and_then(feed)?
            }
            Stdin::Entry(path) => {
                let path =
                    SnapPath::parse(path.as_bytes()).map_err(|error| LoadError::usage(chain(&error)))?;
                let accounts = self.accounts.borrow().clone();
                with_contents(&self.reading, self.snapshot, &path, |contents| match &command.through {
                    Some(Through::NeededRoles) => {
                        let roles = std::io::read_to_string(contents)
                            .map_err(|error| LoadError::failed(format!("cannot read the roles: {error}")))?;
                        run(Input::Bytes(needed_roles::select(&roles, &accounts).as_bytes()))
                    }
                    Some(through) => {
                        mysql::through::run(through, contents, &accounts, &invocation, self.reading.interrupt)
                            .map_err(not_run)
                    }
                    None => run(Input::Stream(contents)),
                })
            }
        }?;
        if finished.cut == Some(Cut::Interrupted) {
            return Err(LoadError::new(ErrorKind::Interrupted, command.failure(&finished)));
        }
        Ok(finished)
    }
}
