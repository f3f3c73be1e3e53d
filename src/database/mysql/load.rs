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
//! An account that may create no other database takes the same steps within its own (`mysql::within`).

mod place;
mod users;

use engine::repo::snapshot::attachment::AttachedFile;
use engine::repo::snapshot::engine::Engine;
use machine::action::task::{Cause, STATUSES, Task};
use machine::action::through::Scope;
use machine::action::through::{Staging, Through, Trial};
use machine::action::{Action, Check, CommandLine, OtherWay, Stdin};
use machine::script;

use crate::mysql::catalogue::{identifier, is};
use crate::mysql::hazards::omitted_tables;
use crate::mysql::rights::is_unseen;
use crate::mysql::staging::StagedNames as _;
use crate::mysql::staging::{LOADED, PLACED, TEMPORARY};
use crate::mysql::{literal, quoted};
use crate::restore::{Restore, RestoreError, Stages};

/// Runs the statements that a query returns. They are sent as one batch, so the server executes them all even
/// if the client dies.
const GENERATED: &str = script!("load/generated.sh");

/// Fails if a query returns the names of any databases.
const NONE_EXISTS: &str = script!("load/none_exists.sh");

/// Fails if a query returns the names of any triggers.
const UNSAVED: &str = script!("load/unsaved.sh");

/// Runs all statements, whichever fail, and keeps the first errors in `$errors`. Fails unless the last
/// statement was reached. The client also prints each failed statement, which may be of any size.
const FORCED: &str = script!("load/forced.sh");

/// Runs the statements that a query returns. What only MySQL's system users may drop stays; the trial creation has
/// reported that.
const DROP: &str = script!("load/drop.sh");

/// The client as `mysql::clients` needs it.
const CLIENT: &str = script!("load/client.sh");

/// Prints which of two lines of input the account may not run.
const WAY: &str = script!("load/way.sh");

/// Follows `FORCED`, and exits with `$status` if there were errors.
const REPORT: &str = script!("load/report.sh");

impl Restore<'_> {
    pub fn mysql(&self) -> Result<Vec<Action>, RestoreError> {
        let dumps = self.chosen()?;
        let stages: Vec<Stages> = dumps.iter().map(|file| self.stages(&file.subject)).collect();
        let mut actions = vec![self.mysql_begin(&stages)];
        let waits = self.target.replace && !stages.is_empty();
        let (mut trials, mut places) = (Vec::new(), Vec::new());
        for (file, stage) in dumps.iter().zip(&stages) {
            actions.push(self.mysql_load(file, stage));
            // The views of one database may refer to those of another.
            let stand_ins =
                if stages.len() > 1 { self.mysql_trial(stage, &stages, true) } else { Vec::new() };
            actions.push(self.mysql_compare(file, stage, stand_ins));
            let (mut last, trial) =
                (Task::Verify(stage.source.clone()), self.mysql_trial(stage, &stages, false));
            if !trial.is_empty() || self.mysql_unsaved(stage).is_some() {
                let title = format!("create the {} of {} on trial", self.mysql_program_kinds(), stage.name);
                let verify = std::mem::replace(&mut last, Task::Trial(stage.source.clone()));
                let through = Through::TrialWithin(self.staging(stage, true));
                let [trial, within] = [trial, self.mysql_program_files(stage, CLIENT, &through)]
                    .map(|commands| commands.into_iter().chain(self.mysql_unsaved(stage)).collect());
                let other_way = self.mysql_within(stage, None, within);
                trials.push(Action { other_way, ..self.action(last.clone(), title, &[verify], trial) });
            }
            let needs: Vec<Task> = [last].into_iter().chain(waits.then_some(Task::Wait)).collect();
            places.push(self.mysql_place(file, stage, &needs, stages.len() > 1));
        }
        // Load all databases before moving any, so that an interrupted run can reuse what it has loaded. Trials
        // run one at a time, because each replaces views that the others may refer to.
        let ids = |actions: &[Action]| actions.iter().map(|action| action.id.clone()).collect();
        for action in trials.into_iter().chain(waits.then(|| self.mysql_wait(&stages))) {
            actions.push(Action { after: ids(&actions), ..action });
        }
        let loads: Vec<String> = ids(&actions);
        actions.extend(places.into_iter().map(|place| Action { after: loads.clone(), ..place }));
        // Grants run twice: views need their definers' privileges, and routine grants need the routines.
        let users = self.files("globals").next().and_then(|file| self.mysql_users(file, &stages));
        let grant = |task: Task, title: &str, actions: &[Action]| {
            let made =
                |users: &Vec<CommandLine>| self.action(task, title.into(), &[Task::Begin], users.clone());
            users.as_ref().map(|users| Action { after: ids(actions), ..made(users) })
        };
        let is_whole = self.target.tables.is_empty();
        let title =
            if is_whole { "create users, and grant them their rights" } else { "grant rights on the tables" };
        actions.extend(grant(Task::Users, title, &actions));
        // One at a time, like the trials.
        for stage in &stages {
            actions.push(Action { after: ids(&actions), ..self.mysql_programs(stage) });
        }
        if is_whole && self.files("programs").next().is_some() {
            actions.extend(grant(Task::Rights, "grant rights on routines", &actions));
        }
        Ok(actions)
    }

    /// The script for statements that follow the move. Their errors do not stop the move, so they count as acceptable
    /// only if the user passed `--accept`.
    fn reporting(&self) -> String {
        let status = if self.target.accept { Cause::Flawed.status() } else { 1 };
        format!("status={status}{FORCED}{REPORT}")
    }

    fn scope(&self, stage: &Stages) -> Scope {
        Scope { from: stage.source.clone(), to: stage.name.clone(), tables: self.target.tables.clone() }
    }

    fn staging(&self, stage: &Stages, is_within: bool) -> Staging {
        let is_shared = self.files("dump").any(|file| file.subject == stage.source && self.is_shared(file));
        let jobs = if is_shared { self.target.jobs } else { Some(1) };
        Staging {
            scope: self.scope(stage),
            staged: stage.loaded.clone(),
            is_rehearsal: self.target.is_rehearsal(),
            is_within,
            jobs,
            omitted: omitted_tables(self.attachment, &stage.source).map(str::to_owned).collect(),
        }
    }

    /// The alternative commands for an account that may rename tables in the final database, but not in the temporary
    /// ones. The server checks the privileges before it looks for the table.
    fn mysql_within(
        &self,
        stage: &Stages,
        check: Option<Check>,
        commands: Vec<CommandLine>,
    ) -> Option<Box<OtherWay>> {
        let [loaded, old, own] =
            [&stage.loaded, &stage.old, &stage.name].map(|name| format!("{}.lifeboat_absent", quoted(name)));
        let probes = Stdin::Text(format!("RENAME TABLE {loaded} TO {old};\nRENAME TABLE {own} TO {own};\n"));
        let question = Check::Prints { command: self.with_client(WAY, &[], None, probes), text: "1".into() };
        let condition = format!("the account may not create the database {}", stage.loaded);
        (!self.target.is_ours).then(|| Box::new(OtherWay { condition, question, check, commands }))
    }

    fn passing(&self, file: &AttachedFile, through: Through) -> CommandLine {
        CommandLine { through: Some(through), ..self.with_client(CLIENT, &[], None, self.entry(&file.path)) }
    }

    /// A check that the SQL `condition` holds.
    fn holds(&self, condition: &str) -> Check {
        Check::Prints {
            command: self.mysql_client(None).reads(format!("SELECT {condition};\n")),
            text: "1".into(),
        }
    }

    /// A condition that `column` names one of the tables to restore.
    fn is_chosen(&self, column: &str) -> String {
        let each: Vec<String> = self.target.tables.iter().map(|table| is(column, table)).collect();
        if each.is_empty() {
            format!("{column} NOT REGEXP {TEMPORARY}")
        } else {
            format!("({})", each.join(" OR "))
        }
    }

    /// A condition that the final database has any of them.
    fn is_live(&self, stage: &Stages) -> String {
        has_table(&stage.name, &self.is_chosen("table_name"))
    }

    /// A condition that `column` names a live table that is replaced. One that the backup has not dumped stays, because
    /// it may be the only copy.
    fn is_replaced(&self, stage: &Stages, column: &str) -> String {
        let kept = omitted_tables(self.attachment, &stage.source);
        kept.fold(self.is_chosen(column), |so_far, table| format!("{so_far} AND NOT {}", is(column, table)))
    }

    /// The client command, connected to `database` if given.
    fn mysql_client(&self, database: Option<&str>) -> CommandLine {
        let target = self.target;
        // `--no-defaults` and `--defaults-extra-file` must come first. This machine's option files do not
        // apply to a temporary server.
        let own = if target.is_ours { vec!["--no-defaults".to_owned()] } else { Vec::new() };
        let flags = target.flags(&[
            ("--defaults-extra-file", &target.credentials_file),
            ("--socket", &target.socket),
            ("--host", &target.host),
            ("--port", &target.port),
            ("--user", &target.user),
            ("--database", &database.map(str::to_owned)),
        ]);
        let has = |program| target.has_program(program);
        let program =
            if self.engine == Engine::Mysql || !has("mariadb") && has("mysql") { "mysql" } else { "mariadb" };
        let plain = ["--default-character-set=utf8mb4", "--batch", "--raw", "--skip-column-names"];
        target.command(program, own.iter().chain(&flags).map(String::as_str).chain(plain))
    }

    /// A shell script with the client as its last arguments.
    fn with_client(&self, script: &str, words: &[&str], database: Option<&str>, stdin: Stdin) -> CommandLine {
        let client = self.mysql_client(database);
        let words: Vec<&str> = words.iter().copied().chain(client.argv.iter().map(String::as_str)).collect();
        CommandLine { user: client.user, env: client.env, stdin, ..self.target.script(script, &words) }
    }

    /// Fails if a database that must not be replaced has tables, unless an earlier attempt has moved them
    /// there.
    fn mysql_begin(&self, stages: &[Stages]) -> Action {
        let look = |stage: &Stages| {
            let name = literal(&stage.name);
            let [placed, placed_within] =
                [false, true].map(|is_within| has_marker(&self.staging(stage, is_within), PLACED, ""));
            let shown = if self.target.tables.is_empty() {
                name.clone()
            } else {
                format!("CONCAT({name}, '.', table_name)")
            };
            format!(
                "SELECT DISTINCT {shown} FROM information_schema.tables WHERE table_schema = {name} AND {} \
                 AND NOT {placed} AND NOT {placed_within};\n",
                self.is_chosen("table_name")
            )
        };
        let looks = if self.target.replace || self.target.resumes {
            "SELECT '' FROM DUAL WHERE FALSE;\n".to_owned()
        } else {
            stages.iter().map(look).collect()
        };
        let look = self.with_client(&[STATUSES, NONE_EXISTS].concat(), &[], None, Stdin::Text(looks));
        self.action(Task::Begin, "inspect the server".into(), &[], vec![look])
    }

    /// Prints 1 if the server has the database `name`.
    pub fn mysql_has(&self, name: &str) -> CommandLine {
        let query = "SELECT COUNT(*) > 0 FROM information_schema.schemata WHERE schema_name";
        self.mysql_client(None).reads(format!("{query} = {};\n", literal(name)))
    }

    fn mysql_load(&self, file: &AttachedFile, stage: &Stages) -> Action {
        let Stages { source, name, prefix, loaded, old, .. } = stage;
        // Drop the leftovers of earlier attempts, whichever snapshot they came from.
        let clear = format!(
            "SELECT CONCAT('SET FOREIGN_KEY_CHECKS = 0; DROP DATABASE `', \
             REPLACE(schema_name, '`', '``'), '`;') \
             FROM information_schema.schemata WHERE {} AND schema_name <> {}",
            is(&format!("LEFT(schema_name, {})", prefix.chars().count()), prefix),
            literal(old)
        );
        let load = |is_within| self.passing(file, Through::Load(self.staging(stage, is_within)));
        let commands = vec![
            self.with_client(GENERATED, &[&clear], None, Stdin::Nothing),
            self.mysql_client(None).reads(format!("CREATE DATABASE {};\n", quoted(loaded))),
            load(false),
        ];
        // A load that was rejected is repeated, since its cause may have been removed.
        let sound = if self.target.accept { "" } else { " AND table_comment = ''" };
        // Reload if the tables were moved into place but their database has since been dropped. A replacement
        // always does, because those tables have been in use since.
        let (resumes, keeps, live) = (self.target.resumes, !self.target.replace, self.is_live(stage));
        let check = |is_within| {
            let staging = self.staging(stage, is_within);
            let (loaded, placed) = (has_marker(&staging, LOADED, sound), has_marker(&staging, PLACED, ""));
            Some(self.holds(&format!("{loaded} OR ({resumes} OR {keeps} AND {placed}) AND {live}")))
        };
        let title = format!("load the tables of {name}");
        Action {
            check: check(false),
            other_way: self.mysql_within(stage, check(true), vec![load(true)]),
            ..self.action(Task::Load(source.clone()), title, &[Task::Begin], commands)
        }
    }

    fn mysql_compare(&self, file: &AttachedFile, stage: &Stages, then: Vec<CommandLine>) -> Action {
        let (task, load) = (Task::Verify(stage.source.clone()), Task::Load(stage.source.clone()));
        let title = format!("compare the tables of {} with their dump", stage.name);
        let look = |is_within| vec![self.passing(file, Through::Comparison(self.staging(stage, is_within)))];
        // Skip the comparison if the tables have already been moved into place.
        let check = |is_within| {
            (!self.target.resumes)
                .then(|| self.holds(&has_marker(&self.staging(stage, is_within), PLACED, "")))
        };
        Action {
            check: check(false),
            other_way: self.mysql_within(stage, check(true), look(true)),
            ..self.action(task, title, &[load], [look(false), then].concat())
        }
    }

    /// The commands that test-create the stored programs of `stage`; none unless it may replace a database.
    fn mysql_trial(&self, stage: &Stages, all: &[Stages], only_stand_ins: bool) -> Vec<CommandLine> {
        let staged = all.iter().map(|one| (one.source.clone(), one.loaded.clone())).collect();
        let through = Through::Trial(Trial { scope: self.scope(stage), staged, only_stand_ins });
        self.files("programs")
            .filter(|file| self.target.replace && file.subject == stage.source)
            .map(|file| self.passing(file, through.clone()))
            .collect()
    }

    /// The command that guards live triggers against a dump that was made without any.
    fn mysql_unsaved(&self, stage: &Stages) -> Option<CommandLine> {
        let (there, replaced) =
            (is("trigger_schema", &stage.name), self.is_replaced(stage, "event_object_table"));
        let query =
            format!("SELECT trigger_name FROM information_schema.triggers WHERE {there} AND {replaced};\n");
        (self.target.replace && is_unseen(self.attachment, &stage.source, "triggers"))
            .then(|| self.with_client(&[STATUSES, UNSAVED].concat(), &[], None, Stdin::Text(query)))
    }

    fn mysql_program_kinds(&self) -> &'static str {
        if self.target.tables.is_empty() { "views, routines, triggers and events" } else { "triggers" }
    }

    /// Drops the views, routines and events that were left when the old tables were moved away. Those that the job could not see stay.
    fn mysql_old_programs(&self, stage: &Stages) -> CommandLine {
        let schema = literal(&quoted(&stage.name));
        let drop = |kind: &str, column: &str, from: &str, place: &str| {
            let (name_of, there) = (identifier(column), is(place, &stage.name));
            let stays = is_unseen(self.attachment, &stage.source, from);
            format!(
                "SELECT CONCAT('DROP ', {kind}, ' IF EXISTS ', {schema}, '.', {name_of}, ';') FROM \
                     information_schema.{from} WHERE {there} AND NOT {stays}"
            )
        };
        let query = [
            drop("'VIEW'", "table_name", "views", "table_schema"),
            drop("routine_type", "routine_name", "routines", "routine_schema"),
            drop("'EVENT'", "event_name", "events", "event_schema"),
        ];
        self.with_client(DROP, &[], None, Stdin::Text(query.join(" UNION ALL ")))
    }

    /// Commands that pass the views, routines, triggers and events of a database `through` to `script`.
    fn mysql_program_files(&self, stage: &Stages, script: &str, through: &Through) -> Vec<CommandLine> {
        let command = |file: &AttachedFile| CommandLine {
            through: Some(through.clone()),
            ..self.with_client(script, &[], Some(&stage.name), self.entry(&file.path))
        };
        self.files("programs").filter(|file| file.subject == stage.source).map(command).collect()
    }

    /// Creates everything that refers to tables, and removes the temporary objects of the load.
    fn mysql_programs(&self, stage: &Stages) -> Action {
        let scope = self.scope(stage);
        let what = self.mysql_program_kinds();
        let mut commands =
            Vec::from_iter((self.target.replace && scope.is_whole()).then(|| self.mysql_old_programs(stage)));
        commands.extend(self.mysql_program_files(stage, &self.reporting(), &Through::Programs(scope)));
        let unmark = format!("DROP TABLE IF EXISTS {};\n", self.staging(stage, true).path_of(PLACED));
        let other_way = self.mysql_within(
            stage,
            None,
            [commands.clone(), vec![self.mysql_client(None).reads(unmark)]].concat(),
        );
        let (loaded, old) = (quoted(&stage.loaded), quoted(&stage.old));
        commands.push(self.mysql_client(None).reads(format!(
            "SET FOREIGN_KEY_CHECKS = 0;\nDROP DATABASE IF EXISTS {old};\nDROP DATABASE IF EXISTS {loaded};\n"
        )));
        let title = format!("create the {what} of {}", stage.name);
        let needs = [Task::Place(stage.source.clone())];
        Action { other_way, ..self.action(Task::Programs(stage.source.clone()), title, &needs, commands) }
    }
}

/// A condition that `database` has a table that meets `condition`.
fn has_table(database: &str, condition: &str) -> String {
    format!(
        "EXISTS (SELECT 1 FROM information_schema.tables WHERE table_schema = {} AND {condition})",
        literal(database)
    )
}

fn has_marker(staging: &Staging, marker: &str, more: &str) -> String {
    has_table(staging.database(), &format!("table_name = '{}'{more}", staging.name_of(marker)))
}
