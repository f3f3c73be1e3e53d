//! MySQL and MariaDB: loads each database's tables into a temporary database, verifies them, and then moves
//! them into place.
//!
//! These servers cannot rename a database, but one statement can move any number of tables atomically. That
//! statement swaps the old tables for the new, so one complete set is always in place. Views, routines,
//! triggers and events cannot be moved, so they are created afterwards. Before a live database is replaced,
//! they are tried in the temporary one (`mysql::trial`). The old tables are dropped last.
//!
//! A marker table in the temporary database shows the progress of a load, so that the next attempt can
//! continue. A load goes on after an error, which is kept with the marker: the comparison reports it, and
//! `--accept` puts such a load in place.

mod users;

use crate::database::mysql::compare::LOADED;
use crate::database::mysql::hazards::omitted_tables;
use crate::database::mysql::{literal, quoted, session};
use crate::database::restore::{Restore, RestoreError, Stages};
use crate::repo::snapshot::attachment::AttachedFile;
use crate::repo::snapshot::engine::Engine;
use crate::system::action::task::{Cause, STATUSES, Task};
use crate::system::action::through::Scope;
use crate::system::action::through::{Through, Trial};
use crate::system::action::{Action, Check, CommandLine, Stdin};
use crate::system::script::script;

/// The marker table's name after the tables have been moved into place.
const PLACED: &str = "lifeboat_placed";

/// Runs the statements that a query returns. They are sent as one batch, so the server executes them all even
/// if the client dies.
const GENERATED: &str = script!("load/generated.sh");

/// Runs the statements that a query returns, and fails at a timeout or a missing privilege.
const WAIT: &str = script!("load/wait.sh");

/// Fails if a query returns the names of any databases.
const NONE_EXISTS: &str = script!("load/none_exists.sh");

/// Runs all statements, whichever fail, and keeps the first errors in `$errors`. Fails unless the last
/// statement was reached. The client also prints each failed statement, which may be of any size.
const FORCED: &str = script!("load/forced.sh");

/// Runs all statements, whichever fail, and prints only the errors and our own marks.
const TRYING: &str = script!("load/trying.sh");

/// Follows `FORCED`, and creates the marker table with the errors as its comment.
const MARK: &str = script!("load/mark.sh");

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
            if !trial.is_empty() {
                let title = format!("create the {} of {} on trial", self.mysql_program_kinds(), stage.name);
                let verify = std::mem::replace(&mut last, Task::Trial(stage.source.clone()));
                trials.push(self.action(last.clone(), title, &[verify], trial));
            }
            let aside = ", and the old ones out of the way; foreign keys to them are created again";
            let aside = if self.target.replace { aside } else { "" };
            let title = format!("move the tables of {} into place{aside}", stage.name);
            let mut commands = self.mysql_move(stage);
            if stages.len() > 1 {
                commands.extend(self.mysql_program_files(stage, FORCED, &Through::StandIns));
            }
            let needs: Vec<Task> = [last].into_iter().chain(waits.then_some(Task::Wait)).collect();
            places.push(self.action(Task::Place(stage.source.clone()), title, &needs, commands));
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

    /// The script for statements that follow the move. Their errors hold nothing back, so there is nothing to
    /// accept unless the user has asked for that.
    fn reporting(&self) -> String {
        let status = if self.target.accept { Cause::Flawed.status() } else { 1 };
        format!("status={status}{FORCED}{REPORT}")
    }

    fn scope(&self, stage: &Stages) -> Scope {
        Scope { from: stage.source.clone(), to: stage.name.clone(), tables: self.target.tables.clone() }
    }

    /// A condition that `column` names one of the tables to restore.
    fn is_chosen(&self, column: &str) -> String {
        let each: Vec<String> = self.target.tables.iter().map(|table| is(column, table)).collect();
        if each.is_empty() { "TRUE".to_owned() } else { format!("({})", each.join(" OR ")) }
    }

    /// A condition that `column` names a live table that gives way. One that the backup could not dump stays,
    /// because it may be the only copy.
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
        let program = if self.engine == Engine::Mysql { "mysql" } else { "mariadb" };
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
        let table = "SELECT 1 FROM information_schema.tables WHERE table_schema";
        let look = |stage: &Stages| {
            let (name, loaded) = (literal(&stage.name), literal(&stage.loaded));
            let shown = if self.target.tables.is_empty() {
                name.clone()
            } else {
                format!("CONCAT({name}, '.', table_name)")
            };
            format!(
                "SELECT DISTINCT {shown} FROM information_schema.tables WHERE table_schema = {name} AND {} \
                 AND NOT EXISTS ({table} = {loaded} AND table_name = '{PLACED}');\n",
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
        let load = self.with_client(&[FORCED, MARK].concat(), &[], Some(loaded), self.entry(&file.path));
        let commands = vec![
            self.with_client(GENERATED, &[&clear], None, Stdin::Nothing),
            self.mysql_client(None).reads(format!("CREATE DATABASE {};\n", quoted(loaded))),
            CommandLine { through: Some(Through::Tables(self.scope(stage))), ..load },
        ];
        let placed =
            if self.target.resumes { format!(" OR table_schema = {}", literal(name)) } else { String::new() };
        // A load that was rejected is repeated, since its cause may have been removed.
        let sound = if self.target.accept { "" } else { " AND table_comment = ''" };
        // Reload if the tables were moved into place but their database has since been dropped. A replacement
        // always does, because those tables have been in use since.
        let keeps = !self.target.replace || self.target.resumes;
        let query = format!(
            "SELECT COUNT(*) > 0 FROM information_schema.tables WHERE table_schema = {} AND \
             (table_name = '{LOADED}'{sound} OR {keeps} AND table_name = '{PLACED}' AND EXISTS \
             (SELECT 1 FROM information_schema.tables WHERE table_schema = {} AND {})){placed};\n",
            literal(loaded),
            literal(name),
            self.is_chosen("table_name")
        );
        let check = Check::Prints { command: self.mysql_client(None).reads(query), text: "1".into() };
        let title = format!("load the tables of {name}");
        Action {
            check: Some(check),
            ..self.action(Task::Load(source.clone()), title, &[Task::Begin], commands)
        }
    }

    fn mysql_compare(&self, file: &AttachedFile, stage: &Stages, then: Vec<CommandLine>) -> Action {
        let (task, load) = (Task::Verify(stage.source.clone()), Task::Load(stage.source.clone()));
        let title = format!("compare the tables of {} with their dump", stage.name);
        let mut look = self.with_client(r#"exec "$@""#, &[], None, self.entry(&file.path));
        look.argv.extend(session::OPTIONS.map(str::to_owned));
        let (scope, staged) = (self.scope(stage), stage.loaded.clone());
        look.through = Some(Through::Comparison { scope, staged, is_rehearsal: self.target.is_rehearsal() });
        let query = format!(
            "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = {} \
             AND table_name = '{PLACED}';\n",
            literal(&stage.loaded)
        );
        // Skip the comparison if the tables have already been moved out of the temporary database.
        let check = Check::Prints { command: self.mysql_client(None).reads(query), text: "1".into() };
        Action {
            check: (!self.target.resumes).then_some(check),
            ..self.action(task, title, &[load], [vec![look], then].concat())
        }
    }

    /// The commands that try the programs of `stage`; none unless it may replace a database.
    fn mysql_trial(&self, stage: &Stages, all: &[Stages], only_stand_ins: bool) -> Vec<CommandLine> {
        let staged = all.iter().map(|one| (one.source.clone(), one.loaded.clone())).collect();
        let through = Through::Trial(Trial { scope: self.scope(stage), staged, only_stand_ins });
        let command = |file: &AttachedFile| CommandLine {
            through: Some(through.clone()),
            ..self.with_client(TRYING, &[], None, self.entry(&file.path))
        };
        self.files("programs")
            .filter(|file| self.target.replace && file.subject == stage.source)
            .map(command)
            .collect()
    }

    /// The move drops the live triggers first, and the server goes on with it even if the client is gone. So a
    /// long transaction is waited for here, where an interrupt changes nothing. Renaming a table to itself takes the
    /// same lock and privileges as the move, and is then refused.
    fn mysql_wait(&self, stages: &[Stages]) -> Action {
        let live: Vec<String> = stages.iter().map(|stage| is("table_schema", &stage.name)).collect();
        let table = format!("{}, '.', {}", identifier("table_schema"), identifier("table_name"));
        let query = format!(
            "SELECT CONCAT('RENAME TABLE ', {table}, ' TO ', {table}, ';') FROM information_schema.tables \
             WHERE ({}) AND {} AND table_type <> 'VIEW'",
            live.join(" OR "),
            self.is_chosen("table_name")
        );
        let command = self.with_client(WAIT, &[], None, Stdin::Text(query));
        let title = "wait for the transactions that use the live tables".into();
        self.action(Task::Wait, title, &[Task::Begin], vec![command])
    }

    fn mysql_program_kinds(&self) -> &'static str {
        if self.target.tables.is_empty() { "views, routines, triggers and events" } else { "triggers" }
    }

    /// Moves the new tables of a database into place, and the old ones out of the way, unless that was
    /// already done.
    fn mysql_move(&self, stage: &Stages) -> Vec<CommandLine> {
        let Stages { name, loaded, old, .. } = stage;
        let (its_name, its_old) = (quoted(name), quoted(old));
        let (mut before, mut away) = (format!("CREATE DATABASE IF NOT EXISTS {its_name}; "), String::new());
        if self.target.replace {
            // An old database left by an earlier run may be referenced by other databases' foreign keys,
            // which are redirected below. Triggers are dropped below too, because a table with triggers
            // cannot change database.
            before.push_str(&format!(
                "SET FOREIGN_KEY_CHECKS = 0; DROP DATABASE IF EXISTS {its_old}; SET FOREIGN_KEY_CHECKS = 1; \
                 CREATE DATABASE {its_old}; "
            ));
            let (there, chosen) = (is("table_schema", name), self.is_replaced(stage, "table_name"));
            away = format!("OR {there} AND {chosen}");
        }
        let dropping = |kind: &str, of: &str, condition: String| {
            let (schema, object) = (identifier(&format!("{of}_schema")), identifier(&format!("{of}_name")));
            format!(
                "COALESCE((SELECT GROUP_CONCAT('DROP {kind} ', {schema}, '.', {object}, '; ' SEPARATOR '') \
                 FROM information_schema.{kind}s WHERE {condition}), '')"
            )
        };
        let is_loaded = is("table_schema", loaded);
        // In the way are the triggers of a trial, views that have the name of a new table, and the live triggers.
        let exact = "CAST(IF(@@lower_case_table_names > 0, LOWER(table_name), table_name) AS BINARY)";
        let new_tables = format!(
            "SELECT {exact} FROM information_schema.tables WHERE {is_loaded} AND table_type <> 'VIEW'"
        );
        let obstacles = [
            dropping("trigger", "trigger", is("trigger_schema", loaded)),
            dropping("view", "table", format!("{} AND {exact} IN ({new_tables})", is("table_schema", name))),
            dropping(
                "trigger",
                "trigger",
                format!(
                    "{} AND {}",
                    is("trigger_schema", name),
                    self.is_replaced(stage, "event_object_table")
                ),
            ),
        ];
        let query = format!(
            "SET SESSION group_concat_max_len = 1073741824, sql_mode = ''; \
             SELECT CONCAT({before}, {obstacles}, 'RENAME TABLE ', \
             GROUP_CONCAT({schema}, '.', {table}, ' TO ', CASE WHEN table_schema = {name} THEN {its_old} \
             WHEN table_name = '{LOADED}' THEN {schema} ELSE {its_name} END, '.', \
             IF(table_schema = {loaded} AND table_name = '{LOADED}', '{PLACED}', {table}) \
             ORDER BY table_schema = {loaded} SEPARATOR ', ')) FROM information_schema.tables \
             WHERE ({is_loaded} {away}) AND table_type <> 'VIEW' \
             HAVING SUM(table_schema = {loaded} AND table_name = '{LOADED}') = 1",
            before = literal(&before),
            obstacles = if self.target.replace { obstacles.join(", ") } else { obstacles[0].clone() },
            schema = identifier("table_schema"),
            table = identifier("table_name"),
            name = literal(name),
            loaded = literal(loaded),
            its_old = literal(&its_old),
            its_name = literal(&its_name),
        );
        let mut commands = vec![self.with_client(GENERATED, &[&query], None, Stdin::Nothing)];
        if self.target.replace {
            let usual = if self.engine == Engine::Mysql { "NO ACTION" } else { "RESTRICT" };
            let foreign = foreign_keys(name, old, usual);
            commands.push(self.with_client(GENERATED, &[&foreign], None, Stdin::Nothing));
        }
        commands
    }

    /// Drops the views, routines and events that were left when the old tables were moved away.
    fn mysql_old_programs(&self, stage: &Stages) -> CommandLine {
        let schema = literal(&quoted(&stage.name));
        let drop = |kind: &str, column: &str, from: &str, place: &str| {
            let (name_of, there) = (identifier(column), is(place, &stage.name));
            format!(
                "SELECT CONCAT('DROP ', {kind}, ' IF EXISTS ', {schema}, '.', {name_of}, ';') FROM \
                     information_schema.{from} WHERE {there}"
            )
        };
        let query = [
            drop("'VIEW'", "table_name", "views", "table_schema"),
            drop("routine_type", "routine_name", "routines", "routine_schema"),
            drop("'EVENT'", "event_name", "events", "event_schema"),
        ];
        self.with_client(GENERATED, &[&query.join(" UNION ALL ")], None, Stdin::Nothing)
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
        let (loaded, old) = (quoted(&stage.loaded), quoted(&stage.old));
        commands.push(self.mysql_client(None).reads(format!(
            "SET FOREIGN_KEY_CHECKS = 0;\nDROP DATABASE IF EXISTS {old};\nDROP DATABASE IF EXISTS {loaded};\n"
        )));
        let title = format!("create the {what} of {}", stage.name);
        self.action(
            Task::Programs(stage.source.clone()),
            title,
            &[Task::Place(stage.source.clone())],
            commands,
        )
    }
}

/// A condition that `column` is `name`. The catalogue compares without case and accents, and would take
/// `Shop` for `shop` even where both exist.
fn is(column: &str, name: &str) -> String {
    let name = literal(name);
    format!(
        "({column} = {name} AND (@@lower_case_table_names > 0 OR CAST({column} AS BINARY) = CAST({name} AS BINARY)))"
    )
}

/// An SQL expression that quotes the value of `column` as an identifier.
fn identifier(column: &str) -> String {
    format!("CONCAT('`', REPLACE({column}, '`', '``'), '`')")
}

/// A query that generates statements to point other databases' foreign keys back at `name`. The keys followed
/// the old tables when those were moved to `old`. The default rule, `usual`, is omitted, because MariaDB
/// would record it as a different rule.
fn foreign_keys(name: &str, old: &str, usual: &str) -> String {
    let list = |column: &str| format!("GROUP_CONCAT({} ORDER BY ordinal_position)", identifier(column));
    format!(
        "SET SESSION group_concat_max_len = 1073741824; \
         SELECT CONCAT('SET FOREIGN_KEY_CHECKS = 0; ALTER TABLE ', {schema}, '.', {table}, \
         ' DROP FOREIGN KEY ', {key}, '; ALTER TABLE ', {schema}, '.', {table}, \
         ' ADD CONSTRAINT ', {key}, ' FOREIGN KEY (', \
         {columns}, ') REFERENCES ', {name}, '.', {referenced}, ' (', {referenced_columns}, ')', \
         IF(delete_rule = '{usual}', '', CONCAT(' ON DELETE ', delete_rule)), \
         IF(update_rule = '{usual}', '', CONCAT(' ON UPDATE ', update_rule)), ';') \
         FROM information_schema.key_column_usage \
         JOIN information_schema.referential_constraints \
         USING (constraint_schema, constraint_name, table_name) \
         WHERE {is_old} AND table_schema <> {old} \
         GROUP BY table_schema, table_name, constraint_name, \
         key_column_usage.referenced_table_name, delete_rule, update_rule",
        schema = identifier("table_schema"),
        table = identifier("table_name"),
        key = identifier("constraint_name"),
        columns = list("column_name"),
        name = literal(&quoted(name)),
        referenced = identifier("key_column_usage.referenced_table_name"),
        referenced_columns = list("referenced_column_name"),
        is_old = is("referenced_table_schema", old),
        old = literal(old),
    )
}
