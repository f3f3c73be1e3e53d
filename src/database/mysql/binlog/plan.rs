//! Adds the replay of the binary log to the actions that load a dump.

use engine::base::hex;
use engine::repo::snapshot::attachment::{AttachedFile, Attachment};
use engine::repo::wal::binlog::locate::BinlogStop;
use engine::repo::wal::target::format_exact;
use machine::action::replay::{BinlogReplay, ReplayDestination};
use machine::action::task::LoadTask;
use machine::action::{ActionOperation, CommandLine, PlanAction};

use crate::client::attached_file;
use crate::mysql::replay_facts::ReplayFacts;
use crate::restore::{LoadPlanner, LoadRequestError, LoadTarget, invalid_request};
use crate::spec::file_name;

impl LoadPlanner<'_> {
    /// The actions that load the dump as it is after the replay up to `stop`. `client` connects to the target.
    pub(crate) fn with_replay(
        &self,
        stop: &BinlogStop,
        client: CommandLine,
        load: impl Fn(&LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError>,
    ) -> Result<Vec<PlanAction>, LoadRequestError> {
        if stop.end.is_some() && !self.target.is_temporary_server {
            return self.through_new_dump(stop, load);
        }
        if stop.end.is_some() && (self.target.rename.is_some() || !self.target.tables.is_empty()) {
            return invalid_request(
                "in a sandbox or a rebuild, `at` recovers whole databases under their own names",
            );
        }
        let mut actions = load(self)?;
        let is_whole = self.target.databases.is_empty() && self.target.excluded_databases.is_empty();
        let databases = if is_whole { Vec::new() } else { self.chosen_names()? };
        let destination = ReplayDestination::Server { client: Box::new(client), databases };
        let needs = actions.iter().map(|action| action.id.clone()).collect();
        actions.push(PlanAction {
            needs,
            repeatable: stop.end.is_none(),
            ..self.replay_action(stop, destination)
        });
        Ok(actions)
    }

    fn chosen_names(&self) -> Result<Vec<String>, LoadRequestError> {
        Ok(self.chosen_dumps()?.iter().map(|file| file.subject.clone()).collect())
    }

    fn through_new_dump(
        &self,
        stop: &BinlogStop,
        load: impl Fn(&LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError>,
    ) -> Result<Vec<PlanAction>, LoadRequestError> {
        // A load of the dump itself, or to another target, must not be taken for an earlier attempt at this one.
        let hash = |text: String| hex::encode(&blake3::hash(text.as_bytes()).as_bytes()[..4]);
        let snapshot = hash(format!("{} {:?}", self.target.snapshot, stop.end));
        let scratch_dir = self.target.scratch_dir.as_deref().unwrap_or("/var/tmp");
        let directory = format!(
            "{scratch_dir}/lifeboat-recovered-{}",
            hash(format!("{} {:?}", self.attachment.name, self.target))
        );
        let attachment =
            Attachment { files: recovered_files(self.attachment, stop), ..self.attachment.clone() };
        let target = LoadTarget { snapshot, dump_dir: Some(directory.clone()), ..self.target.clone() };
        let planner = LoadPlanner { attachment: &attachment, manifest: None, target: &target, ..*self };
        let mut actions = load(&planner)?;
        let release =
            vec![CommandLine { unconfined: true, ..CommandLine::new(["rm", "-rf", "--", &directory]) }];
        let programs = self.target.bin_dir.clone().filter(|_| self.target.container.is_none());
        let destination = ReplayDestination::Dump { directory, databases: planner.chosen_names()?, programs };
        // The first action inspects the server, and may refuse before the long replay.
        let needs = Vec::from_iter(actions.first().map(|first| first.id.clone()));
        let replay = PlanAction { volatile: true, release, needs, ..self.replay_action(stop, destination) };
        actions.iter_mut().skip(1).for_each(|action| action.needs.push(replay.id.clone()));
        actions.insert(actions.len().min(1), replay);
        Ok(actions)
    }

    fn replay_action(&self, stop: &BinlogStop, destination: ReplayDestination) -> PlanAction {
        let (dump, shortfall) = (self.attachment.name.clone(), stop.shortfall.clone());
        let operation = ActionOperation::Replay(Box::new(BinlogReplay {
            dump,
            end: stop.end,
            shortfall,
            may_fall_short: stop.may_fall_short,
            replaces_nothing: !self.target.replace,
            destination,
        }));
        let title = format!("replay the binary log to {}", stop.describe());
        let end = stop.archived_until.map(|time| format!("; the archive ends at {}", format_exact(time)));
        PlanAction {
            operation,
            reaches: Some(stop.describe() + &end.unwrap_or_default()),
            ..self.action(LoadTask::Replay, title, &[], Vec::new())
        }
    }
}

/// The files that a dump of the same job would have had at `stop`. Their sizes are those of `dump`.
fn recovered_files(dump: &Attachment, stop: &BinlogStop) -> Vec<AttachedFile> {
    let facts = ReplayFacts::of(dump).unwrap_or_default();
    let is_kept =
        |file: &&AttachedFile| file.role == "globals" || stop.databases.get(&file.subject) != Some(&false);
    let mut files: Vec<AttachedFile> = dump.files.iter().filter(is_kept).cloned().collect();
    for (name, _) in stop.databases.iter().filter(|(name, exists)| **exists && facts.selects(name)) {
        if !files.iter().any(|file| file.role == "dump" && file.subject == *name) {
            files.push(attached_file(format!("{}.sql", file_name(name)), "dump", name));
            files.push(attached_file(format!("{}.programs.sql", file_name(name)), "programs", name));
        }
    }
    files
}
