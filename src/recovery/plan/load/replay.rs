//! Executes the replay of a binary log: in the server that the plan has started, or in one of its own.

use std::io::Read as _;
use std::path::Path;

use database::error::LoadError;
use database::load;
use database::mysql::binlog::replay::LogReplay;
use database::mysql::binlog::replay_server::{ReplayServer, add_dependent_views};
use database::restore::LoadTarget;
use engine::base::error_kind::chain;
use engine::base::monitor::MonitorEvent;
use engine::browse::path::SnapPath;
use engine::browse::pipe::with_contents;
use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::repo::wal::authors::WalReader;
use engine::repo::wal::binlog::locate::BinlogStop;
use machine::action::CommandLine;
use machine::action::replay::{BinlogReplay, ReplayDestination};
use machine::action::task::{FailureCause, LoadTask};

use crate::plan::command_env::{CommandEnvironment, InheritedEnvironment};
use crate::plan::load::{DumpLoader, LoadOutcome};

impl DumpLoader<'_> {
    pub(super) fn replay(
        &self,
        replay: &BinlogReplay,
        accepts_errors: bool,
        environment: &dyn CommandEnvironment,
    ) -> Result<LoadOutcome, LoadError> {
        let is_named = |dump: &&Attachment| dump.kind == KIND_DATABASE && dump.name == replay.dump;
        let dump = self.snapshot.attachments.iter().find(is_named);
        let dump =
            dump.ok_or_else(|| LoadError::usage(format!("the snapshot has no dump {:?}", replay.dump)))?;
        let doubts = match (replay.end, &replay.destination) {
            (None, _) => Vec::new(),
            (Some(end), ReplayDestination::Server { client, databases }) => {
                let repository = self.browse_context.repository.repository();
                let reader =
                    &WalReader::open(repository, Some(self.snapshot), self.safeguards.trusts_removed_keys)?;
                let (prepare_command, interrupt) =
                    (&|command: &CommandLine| environment.prepare(command), self.browse_context.interrupt);
                let (skips_failures, may_fall_short) = (accepts_errors, replay.may_fall_short);
                let replay = LogReplay {
                    reader,
                    dump,
                    databases,
                    client,
                    prepare_command,
                    interrupt,
                    skips_failures,
                    may_fall_short,
                };
                Vec::from_iter(replay.run(end)?)
            }
            (Some(end), ReplayDestination::Dump { directory, databases, programs }) => self
                .dump_after_replay(
                    (
                        dump,
                        BinlogStop {
                            end: Some(end),
                            may_fall_short: replay.may_fall_short,
                            ..BinlogStop::default()
                        },
                        accepts_errors,
                    ),
                    Path::new(directory),
                    databases,
                    programs.as_deref(),
                )?,
        };
        let problems =
            replay.shortfall.iter().cloned().chain(doubts).reduce(|one, other| format!("{one}; {other}"));
        // A temporary server has nothing to lose, and a rescue has only the choice between this and nothing.
        let is_swapped_in = matches!(replay.destination, ReplayDestination::Dump { .. })
            && !replay.replaces_nothing
            && !replay.may_fall_short;
        match problems {
            Some(why) if is_swapped_in && !accepts_errors => {
                Err(LoadError::failed(format!("{why}; nothing was replaced"))
                    .with_cause(FailureCause::Differs))
            }
            problems => Ok(problems.map_or(LoadOutcome::Done, LoadOutcome::FellShort)),
        }
    }

    /// All databases are loaded, whichever are wanted: a statement in the log may read or move another one's tables.
    /// Returns the reasons for which the result may differ from the original.
    fn dump_after_replay(
        &self,
        (dump, stop, accept_errors): (&Attachment, BinlogStop, bool),
        directory: &Path,
        databases: &[String],
        programs: Option<&str>,
    ) -> Result<Vec<String>, LoadError> {
        let mut doubts = Vec::new();
        let scratch_dir = directory.parent().unwrap_or(directory);
        let server = ReplayServer::start(dump, programs, scratch_dir, self.browse_context.interrupt)?;
        let binlog = Some(stop);
        let target =
            LoadTarget { snapshot: self.snapshot.id.short(), binlog, accept_errors, ..server.target() };
        let loader = DumpLoader::new(self.browse_context, self.snapshot, self.safeguards);
        for action in load::actions(dump, None, &target).map_err(|error| LoadError::usage(error.0))? {
            self.browse_context.monitor.event(MonitorEvent::Detail(&action.title));
            match loader.execute(&action, &InheritedEnvironment::default()) {
                Err(error) if action.task() == Some(&LoadTask::Replay) => {
                    return Err(LoadError { cause: None, ..error });
                }
                Err(error) => {
                    let message =
                        format!("cannot {} in the temporary server: {}", action.title, error.message);
                    let cause = error.cause.filter(|cause| cause.is_acceptable() && !accept_errors);
                    return Err(LoadError { cause, ..LoadError::new(error.kind, message) });
                }
                Ok(LoadOutcome::FellShort(why) | LoadOutcome::DoneWithErrors(why)) => doubts.push(why),
                Ok(LoadOutcome::Done | LoadOutcome::AlreadyDone | LoadOutcome::Recovered(_)) => {}
            }
        }
        for warning in server.dump(dump, databases, directory)? {
            self.browse_context.monitor.event(MonitorEvent::Warning(&warning));
        }
        databases
            .iter()
            .try_for_each(|name| add_dependent_views(dump, name, directory, |path| self.read_entry(path)))?;
        Ok(doubts)
    }

    fn read_entry(&self, path: &str) -> Result<Vec<u8>, LoadError> {
        let entry = SnapPath::parse(path.as_bytes()).map_err(|error| LoadError::usage(chain(&error)))?;
        with_contents(&self.browse_context, self.snapshot, &entry, |contents| {
            let mut bytes = Vec::new();
            let read = contents.read_to_end(&mut bytes);
            read.map(|_| bytes).map_err(|error| LoadError::failed(format!("cannot read {path}: {error}")))
        })
    }
}
