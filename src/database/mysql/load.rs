//! MySQL and MariaDB: loads each database's tables into a temporary database, verifies them, and then moves
//! them into place.
//!
//! These servers cannot rename a database, but one statement can move any number of tables atomically. That statement
//! swaps the old tables for the new, so one complete set is always in place. Views, routines, triggers and events
//! cannot be moved, so they are created afterwards. Before a live database is replaced, they are test-created in the
//! temporary one (`mysql::trial`). The old tables are dropped last.
//!
//! A marker table in the temporary database shows the progress of a load, so that the next attempt can
//! continue. A load goes on after an error, which is kept with the marker: the comparison reports it, and
//! `--accept` puts such a load in place.
//!
//! An account that may create no other database takes the same steps within its own (`mysql::in_database`).

mod client;
mod swap;
mod users;

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::dump_filter::LoadScope;
use machine::action::dump_filter::{DumpFilter, ProgramTrial, TableStaging};
use machine::action::task::{EXIT_STATUS_VARIABLES, FailureCause, LoadTask};
use machine::action::{CommandLine, ConditionalBranch, DoneCheck, PlanAction, StdinSource};
use machine::script;

use crate::mysql::catalogue::{name_among, name_equals, quote_identifier_sql};
use crate::mysql::dependent_views;
use crate::mysql::hazards::omitted_tables;
use crate::mysql::privileges::was_hidden;
use crate::mysql::staging::StagedNames as _;
use crate::mysql::staging::{LOADED_MARKER, PLACED_MARKER, TEMPORARY_PATTERN};
use crate::mysql::unsaved::{has_all_rows, tables_without_rows};
use crate::mysql::{literal, quoted};
use crate::restore::{LoadPlanner, LoadRequestError, StagingNames};

/// Runs the statements that a query returns. They are sent as one batch, so the server executes them all even
/// if the client dies.
const RUN_GENERATED: &str = script!("load/generated.sh");

/// Fails if a query returns the names of any databases.
const FAIL_IF_ANY_EXISTS: &str = script!("load/none_exists.sh");

/// Fails if a query returns the names of any triggers.
const UNSAVED_TRIGGERS: &str = script!("load/unsaved.sh");

/// Runs all statements, whichever fail, and keeps the first errors in `$errors`. Fails unless the last
/// statement was reached. The client also prints each failed statement, which may be of any size.
const RUN_FORCED: &str = script!("load/forced.sh");

/// Runs the statements that a query returns. Objects that only MySQL's system users may drop remain; the trial
/// creation has reported them.
const DROP: &str = script!("load/drop.sh");

/// The client as `mysql::clients` needs it.
const CLIENT: &str = script!("load/client.sh");

/// Prints which of two lines of input the account may not run.
const PROBE_PRIVILEGES: &str = script!("load/way.sh");

/// Follows `RUN_FORCED`, and exits with `$status` if there were errors.
const REPORT_ERRORS: &str = script!("load/report.sh");

impl LoadPlanner<'_> {
    pub(crate) fn mysql_actions(&self) -> Result<Vec<PlanAction>, LoadRequestError> {
        match &self.target.binlog {
            Some(stop) => {
                self.with_replay(stop, self.mysql_client(None), |planner| planner.mysql_dump_actions())
            }
            None => self.mysql_dump_actions(),
        }
    }

    fn mysql_dump_actions(&self) -> Result<Vec<PlanAction>, LoadRequestError> {
        let dumps = self.chosen_dumps()?;
        let stages: Vec<StagingNames> = dumps.iter().map(|file| self.staging_names(&file.subject)).collect();
        let mut actions = vec![self.mysql_preflight(&stages)];
        let needs_wait = self.target.replace && !stages.is_empty();
        let (mut trials, mut finalize_actions) = (Vec::new(), Vec::new());
        for (file, stage) in dumps.iter().zip(&stages) {
            actions.push(self.mysql_load(file, stage));
            // The views of one database may refer to those of another.
            let stand_ins =
                if stages.len() > 1 { self.mysql_trial(stage, &stages, true) } else { Vec::new() };
            actions.push(self.mysql_compare(file, stage, stand_ins));
            let (mut last_task, trial) =
                (LoadTask::Verify(stage.source.clone()), self.mysql_trial(stage, &stages, false));
            if !trial.is_empty() || self.unsaved_triggers_guard(stage).is_some() {
                let title = format!("create the {} of {} on trial", self.mysql_program_kinds(), stage.name);
                let verify = std::mem::replace(&mut last_task, LoadTask::TrialCreate(stage.source.clone()));
                let filter = DumpFilter::TrialWithin(self.staging(stage, true));
                let [trial, in_database_trial] = [trial, self.mysql_program_files(stage, CLIENT, &filter)]
                    .map(|commands| commands.into_iter().chain(self.unsaved_triggers_guard(stage)).collect());
                let other_way = self.in_database_branch(stage, None, in_database_trial);
                trials.push(PlanAction {
                    other_way,
                    ..self.action(last_task.clone(), title, &[verify], trial)
                });
            }
            let needs: Vec<LoadTask> =
                [last_task].into_iter().chain(needs_wait.then_some(LoadTask::Wait)).collect();
            finalize_actions.push(self.mysql_finalize(file, stage, &needs, stages.len() > 1));
        }
        // Load all databases before moving any, so that an interrupted run can reuse what it has loaded. Trials
        // run one at a time, because each replaces views that the others may refer to.
        let ids = |actions: &[PlanAction]| actions.iter().map(|action| action.id.clone()).collect();
        for action in trials.into_iter().chain(needs_wait.then(|| self.mysql_wait(&stages))) {
            actions.push(PlanAction { after: ids(&actions), ..action });
        }
        let load_ids: Vec<String> = ids(&actions);
        actions.extend(
            finalize_actions.into_iter().map(|place| PlanAction { after: load_ids.clone(), ..place }),
        );
        // Grants run twice: views need their definers' privileges, and routine grants need the routines.
        let is_whole = self.target.tables.is_empty();
        let has_routines = is_whole && self.files("programs").next().is_some();
        let grant = |task: LoadTask, title: &str, actions: &[PlanAction]| {
            let commands = self.mysql_users(&stages, task == LoadTask::Grants || !has_routines)?;
            Some(PlanAction {
                after: ids(actions),
                ..self.action(task, title.into(), &[LoadTask::Preflight], commands)
            })
        };
        let title = if is_whole {
            "create users, and grant their privileges"
        } else {
            "grant privileges on the tables"
        };
        actions.extend(grant(LoadTask::Users, title, &actions));
        // One at a time, like the trials.
        for stage in &stages {
            actions.push(PlanAction { after: ids(&actions), ..self.mysql_programs(stage) });
        }
        if has_routines {
            actions.extend(grant(LoadTask::Grants, "grant privileges on routines", &actions));
        }
        Ok(actions)
    }

    /// The script for statements that follow the move. Their errors do not stop the move, so they count as acceptable
    /// only if the user passed `--accept`.
    fn reporting_script(&self) -> String {
        let status = if self.target.accept_errors { FailureCause::StatementsFailed.status() } else { 1 };
        format!("status={status}{RUN_FORCED}{REPORT_ERRORS}")
    }

    fn scope(&self, stage: &StagingNames) -> LoadScope {
        LoadScope {
            from: stage.source.clone(),
            to: stage.name.clone(),
            tables: self.target.tables.clone(),
            dependent_views: dependent_views::recorded(self.attachment, &stage.source),
        }
    }

    fn staging(&self, stage: &StagingNames, is_in_database: bool) -> TableStaging {
        let is_parallel =
            self.files("dump").any(|file| file.subject == stage.source && self.is_parallel(file));
        let jobs = if is_parallel { self.target.jobs } else { Some(1) };
        TableStaging {
            scope: self.scope(stage),
            staged: stage.loaded.clone(),
            is_rehearsal: self.target.is_drill(),
            is_within: is_in_database,
            jobs,
            omitted: omitted_tables(self.attachment, &stage.source).map(str::to_owned).collect(),
            kept: self.kept_tables(stage),
        }
    }

    /// The tables that a replacement leaves as they are, because the dump has none of their rows.
    fn kept_tables(&self, stage: &StagingNames) -> Vec<String> {
        if self.target.replace { tables_without_rows(self.attachment, &stage.source) } else { Vec::new() }
    }

    /// The alternative commands for an account that may rename tables in the final database, but not in the temporary
    /// ones. The server checks the privileges before it looks for the table.
    fn in_database_branch(
        &self,
        stage: &StagingNames,
        check: Option<DoneCheck>,
        commands: Vec<CommandLine>,
    ) -> Option<Box<ConditionalBranch>> {
        let [loaded, old, live] =
            [&stage.loaded, &stage.old, &stage.name].map(|name| format!("{}.lifeboat_absent", quoted(name)));
        let probes =
            StdinSource::Text(format!("RENAME TABLE {loaded} TO {old};\nRENAME TABLE {live} TO {live};\n"));
        let probe_check = DoneCheck::Prints {
            command: self.with_client(PROBE_PRIVILEGES, &[], None, probes),
            text: "1".into(),
        };
        let condition = format!("the account may not create the database {}", stage.loaded);
        (!self.target.is_temporary_server)
            .then(|| Box::new(ConditionalBranch { condition, question: probe_check, check, commands }))
    }

    fn filtered_client(&self, file: &AttachedFile, filter: DumpFilter) -> CommandLine {
        CommandLine {
            through: Some(filter),
            ..self.with_client(CLIENT, &[], None, self.stdin_from(&file.path))
        }
    }

    /// A check that the SQL `condition` holds.
    fn sql_check(&self, condition: &str) -> DoneCheck {
        DoneCheck::Prints {
            command: self.mysql_client(None).with_stdin(format!("SELECT {condition};\n")),
            text: "1".into(),
        }
    }

    /// A condition that `column` names one of the tables to restore.
    fn chosen_condition(&self, column: &str) -> String {
        let conditions: Vec<String> =
            self.target.tables.iter().map(|table| name_equals(column, table)).collect();
        if conditions.is_empty() {
            format!("{column} NOT REGEXP {TEMPORARY_PATTERN}")
        } else {
            format!("({})", conditions.join(" OR "))
        }
    }

    /// A condition that the final database has any of the tables to restore.
    fn live_condition(&self, stage: &StagingNames) -> String {
        has_table_condition(&stage.name, &self.chosen_condition("table_name"))
    }

    /// A condition that `column` names a live table that is replaced. A table that was not dumped, or whose rows were not, is
    /// kept, because it may be the only copy.
    fn replaced_condition(&self, stage: &StagingNames, column: &str) -> String {
        let mut kept = self.kept_tables(stage);
        kept.extend(omitted_tables(self.attachment, &stage.source).map(str::to_owned));
        format!("{} AND NOT {}", self.chosen_condition(column), name_among(column, &kept))
    }

    /// Fails if a database that must not be replaced has tables, unless an earlier attempt has moved them
    /// there; or if a replacement would lose rows that the job does not save.
    fn mysql_preflight(&self, stages: &[StagingNames]) -> PlanAction {
        let inspect = |stage: &StagingNames| {
            let name = literal(&stage.name);
            let [placed, placed_within] = [false, true]
                .map(|is_within| has_marker_condition(&self.staging(stage, is_within), PLACED_MARKER, ""));
            let name_expression = if self.target.tables.is_empty() {
                name.clone()
            } else {
                format!("CONCAT({name}, '.', table_name)")
            };
            format!(
                "SELECT DISTINCT {name_expression} FROM information_schema.tables WHERE table_schema = {name} AND {} \
                 AND NOT {placed} AND NOT {placed_within};\n",
                self.chosen_condition("table_name")
            )
        };
        let queries = if self.target.replace || self.target.is_resuming {
            "SELECT '' FROM DUAL WHERE FALSE;\n".to_owned()
        } else {
            stages.iter().map(inspect).collect()
        };
        let inspect = self.with_client(
            &[EXIT_STATUS_VARIABLES, FAIL_IF_ANY_EXISTS].concat(),
            &[],
            None,
            StdinSource::Text(queries),
        );
        let mut commands = vec![inspect];
        for stage in
            stages.iter().filter(|_| self.target.replace && has_all_rows(self.attachment) != Some(true))
        {
            // A database that only the log creates has no file in the snapshot.
            let files = self.files("dump").filter(|file| file.subject == stage.source && file.bytes > 0);
            commands.extend(
                files.map(|file| self.on_stored(file, DumpFilter::UnsavedRows(self.staging(stage, false)))),
            );
        }
        commands.extend(self.mysql_mark_new_server(stages));
        self.action(LoadTask::Preflight, "inspect the server".into(), &[], commands)
    }

    /// Like `filtered_client`, with `file` as the snapshot has it, even if a replay makes a new dump.
    fn on_stored(&self, file: &AttachedFile, filter: DumpFilter) -> CommandLine {
        let stdin = StdinSource::Entry(format!("{}/{}", self.attachment.path, file.path));
        CommandLine { stdin, ..self.filtered_client(file, filter) }
    }

    /// Prints 1 if the server has the database `name`.
    pub(crate) fn mysql_has_database(&self, name: &str) -> CommandLine {
        let query = "SELECT COUNT(*) > 0 FROM information_schema.schemata WHERE schema_name";
        self.mysql_client(None).with_stdin(format!("{query} = {};\n", literal(name)))
    }

    fn mysql_load(&self, file: &AttachedFile, stage: &StagingNames) -> PlanAction {
        let StagingNames { source, name, prefix, loaded, old, .. } = stage;
        // Drop the leftovers of earlier attempts, whichever snapshot they came from.
        let clear = format!(
            "SELECT CONCAT('SET FOREIGN_KEY_CHECKS = 0; DROP DATABASE `', \
             REPLACE(schema_name, '`', '``'), '`;') \
             FROM information_schema.schemata WHERE {} AND schema_name <> {}",
            name_equals(&format!("LEFT(schema_name, {})", prefix.chars().count()), prefix),
            literal(old)
        );
        let load = |is_within| self.filtered_client(file, DumpFilter::Load(self.staging(stage, is_within)));
        let commands = vec![
            self.with_client(RUN_GENERATED, &[&clear], None, StdinSource::Nothing),
            self.mysql_client(None).with_stdin(format!("CREATE DATABASE {};\n", quoted(loaded))),
            load(false),
        ];
        // A load that was rejected is repeated, since its cause may have been removed.
        let without_errors = if self.target.accept_errors { "" } else { " AND table_comment = ''" };
        // Reload if the tables were moved into place but their database has since been dropped. A replacement
        // always does, because those tables have been in use since.
        let (resumes, keeps_existing, live) =
            (self.target.is_resuming, !self.target.replace, self.live_condition(stage));
        let check =
            |is_within| {
                let staging = self.staging(stage, is_within);
                let (loaded, placed) = (
                    has_marker_condition(&staging, LOADED_MARKER, without_errors),
                    has_marker_condition(&staging, PLACED_MARKER, ""),
                );
                Some(self.sql_check(&format!(
                    "{loaded} OR ({resumes} OR {keeps_existing} AND {placed}) AND {live}"
                )))
            };
        let title = format!("load the tables of {name}");
        PlanAction {
            check: check(false),
            other_way: self.in_database_branch(stage, check(true), vec![load(true)]),
            ..self.action(LoadTask::Load(source.clone()), title, &[LoadTask::Preflight], commands)
        }
    }

    fn mysql_compare(
        &self,
        file: &AttachedFile,
        stage: &StagingNames,
        follow_up: Vec<CommandLine>,
    ) -> PlanAction {
        let (task, load) = (LoadTask::Verify(stage.source.clone()), LoadTask::Load(stage.source.clone()));
        let title = format!("compare the tables of {} with their dump", stage.name);
        let inspect = |is_within| {
            vec![self.filtered_client(file, DumpFilter::Comparison(self.staging(stage, is_within)))]
        };
        // Skip the comparison if the tables have already been moved into place.
        let check = |is_within| {
            (!self.target.is_resuming).then(|| {
                self.sql_check(&has_marker_condition(&self.staging(stage, is_within), PLACED_MARKER, ""))
            })
        };
        PlanAction {
            check: check(false),
            other_way: self.in_database_branch(stage, check(true), inspect(true)),
            ..self.action(task, title, &[load], [inspect(false), follow_up].concat())
        }
    }

    /// The commands that test-create the stored programs of `stage`; none unless it may replace a database.
    fn mysql_trial(
        &self,
        stage: &StagingNames,
        all_stages: &[StagingNames],
        only_stand_ins: bool,
    ) -> Vec<CommandLine> {
        let staged = all_stages.iter().map(|one| (one.source.clone(), one.loaded.clone())).collect();
        let through = DumpFilter::Trial(ProgramTrial { scope: self.scope(stage), staged, only_stand_ins });
        self.files("programs")
            .filter(|file| self.target.replace && file.subject == stage.source)
            .map(|file| self.filtered_client(file, through.clone()))
            .collect()
    }

    /// The command that guards live triggers against a dump that was made without any.
    fn unsaved_triggers_guard(&self, stage: &StagingNames) -> Option<CommandLine> {
        let (in_database, replaced) = (
            name_equals("trigger_schema", &stage.name),
            self.replaced_condition(stage, "event_object_table"),
        );
        let query = format!(
            "SELECT trigger_name FROM information_schema.triggers WHERE {in_database} AND {replaced};\n"
        );
        (self.target.replace && was_hidden(self.attachment, &stage.source, "triggers")).then(|| {
            self.with_client(
                &[EXIT_STATUS_VARIABLES, UNSAVED_TRIGGERS].concat(),
                &[],
                None,
                StdinSource::Text(query),
            )
        })
    }

    fn mysql_program_kinds(&self) -> &'static str {
        if self.target.tables.is_empty() { "views, routines, triggers and events" } else { "triggers" }
    }

    /// Drops the views, routines and events that were left when the old tables were moved away. Those that the job could not see stay.
    fn mysql_drop_old_programs(&self, stage: &StagingNames) -> CommandLine {
        let schema = literal(&quoted(&stage.name));
        let drop = |kind: &str, column: &str, from: &str, schema_column: &str| {
            let (name_of, in_database) =
                (quote_identifier_sql(column), name_equals(schema_column, &stage.name));
            let is_kept = was_hidden(self.attachment, &stage.source, from);
            format!(
                "SELECT CONCAT('DROP ', {kind}, ' IF EXISTS ', {schema}, '.', {name_of}, ';') FROM \
                     information_schema.{from} WHERE {in_database} AND NOT {is_kept}"
            )
        };
        let query = [
            drop("'VIEW'", "table_name", "views", "table_schema"),
            drop("routine_type", "routine_name", "routines", "routine_schema"),
            drop("'EVENT'", "event_name", "events", "event_schema"),
        ];
        self.with_client(DROP, &[], None, StdinSource::Text(query.join(" UNION ALL ")))
    }

    /// Commands that pass the views, routines, triggers and events of a database `filter` to `script`.
    fn mysql_program_files(
        &self,
        stage: &StagingNames,
        script: &str,
        filter: &DumpFilter,
    ) -> Vec<CommandLine> {
        let command = |file: &AttachedFile| CommandLine {
            through: Some(filter.clone()),
            ..self.with_client(script, &[], Some(&stage.name), self.stdin_from(&file.path))
        };
        self.files("programs").filter(|file| file.subject == stage.source).map(command).collect()
    }

    /// Creates everything that refers to tables, and removes the temporary objects of the load.
    fn mysql_programs(&self, stage: &StagingNames) -> PlanAction {
        let scope = self.scope(stage);
        let program_kinds = self.mysql_program_kinds();
        let mut commands = Vec::from_iter(
            (self.target.replace && scope.includes_all_tables()).then(|| self.mysql_drop_old_programs(stage)),
        );
        commands.extend(self.mysql_program_files(
            stage,
            &self.reporting_script(),
            &DumpFilter::Programs(scope),
        ));
        let unmark =
            format!("DROP TABLE IF EXISTS {};\n", self.staging(stage, true).qualified_name(PLACED_MARKER));
        let other_way = self.in_database_branch(
            stage,
            None,
            [commands.clone(), vec![self.mysql_client(None).with_stdin(unmark)]].concat(),
        );
        let (loaded, old) = (quoted(&stage.loaded), quoted(&stage.old));
        commands.push(self.mysql_client(None).with_stdin(format!(
            "SET FOREIGN_KEY_CHECKS = 0;\nDROP DATABASE IF EXISTS {old};\nDROP DATABASE IF EXISTS {loaded};\n"
        )));
        let title = format!("create the {program_kinds} of {}", stage.name);
        let needs = [LoadTask::Finalize(stage.source.clone())];
        PlanAction {
            other_way,
            ..self.action(LoadTask::StoredPrograms(stage.source.clone()), title, &needs, commands)
        }
    }
}

/// A condition that `database` has a table that meets `condition`.
fn has_table_condition(database: &str, condition: &str) -> String {
    format!(
        "EXISTS (SELECT 1 FROM information_schema.tables WHERE table_schema = {} AND {condition})",
        literal(database)
    )
}

fn has_marker_condition(staging: &TableStaging, marker: &str, extra_condition: &str) -> String {
    has_table_condition(
        staging.database(),
        &format!("table_name = '{}'{extra_condition}", staging.staged_name(marker)),
    )
}
