//! MySQL and MariaDB: loads each database's tables into a temporary database, verifies them, and then moves
//! them into place.
//!
//! These servers cannot rename a database, but one statement can move any number of tables atomically. That
//! statement swaps the old tables for the new, so one complete set is always in place. Views, routines,
//! triggers and events cannot be moved, so they are created afterwards; if that fails, the data stays in
//! place. The old tables are dropped last.
//!
//! A marker table in the temporary database shows the progress of a load, so that the next attempt can
//! continue.

use crate::repo::attachment::AttachedFile;
use crate::system::action::{Action, Check, CommandLine, Stdin};
use crate::system::database::manifest::Database;
use crate::system::database::mysql::{literal, quoted};
use crate::system::database::restore::{Restore, RestoreError, Stages};
use crate::system::database::spec::Engine;
use crate::system::database::task::{DIFFERS, EXISTS, Task};

/// The marker table; it exists when all tables of a database are loaded.
const LOADED: &str = "lifeboat_loaded";
/// The marker table's name after the tables have been moved into place.
const PLACED: &str = "lifeboat_placed";

/// Runs the statements that a query returns. They are sent as one batch, so the server executes them all even
/// if the client dies.
const GENERATED: &str = r#"
query=$1
shift
statements=$(printf '%s' "$query" | "$@") || exit 1
[ -z "$statements" ] || printf 'DELIMITER //\n%s//\n' "$statements" | "$@""#;

/// Fails if a query returns any rows, printing the message `$1` and then the rows.
const FINDS_NOTHING: &str = r#"
complaint=$1
shift
found=$("$@") || exit 1
[ -z "$found" ] && exit 0
printf '%s\n' "$complaint" "$found" >&2
exit 1"#;

/// Like `FINDS_NOTHING`, in the database that the query `$2` returns.
const FINDS_NOTHING_THERE: &str = r#"
complaint=$1 query=$2
shift 2
place=$("$@" --execute="$query" < /dev/null) || exit 1
found=$("$@" --database="$place") || exit 1
[ -z "$found" ] && exit 0
printf '%s\n' "$complaint" "$found" >&2
exit 1"#;

/// Creates users and grants their privileges. Ignores errors about missing objects, because the dump may
/// contain grants on dropped tables and routines, or on databases that are not being restored. Existing
/// foreign servers are kept.
const GRANT: &str = r#"
said=$("$@" --force 2>&1 > /dev/null)
wrong=$(printf '%s\n' "$said" | grep '^ERROR' | grep -Ev '^ERROR (1049|1146|1305|1476) ')
[ -z "$wrong" ] && exit 0
printf '%s\n' "$wrong" >&2
exit 1"#;

impl Restore<'_> {
    pub(super) fn mysql(&self) -> Result<Vec<Action>, RestoreError> {
        let dumps = self.chosen()?;
        let stages: Vec<Stages> = dumps.iter().map(|file| self.stages(&file.subject)).collect();
        let mut actions = vec![self.mysql_begin(&stages)];
        let mut places = Vec::new();
        for (file, stage) in dumps.iter().zip(&stages) {
            actions.push(self.mysql_load(file, stage));
            let compare = self.mysql_compare(stage);
            let last = if compare.is_some() { Task::Verify } else { Task::Load };
            actions.extend(compare);
            let aside = ", and the old ones out of the way; foreign keys to them are created again";
            let aside = if self.target.replace { aside } else { "" };
            let title = format!("move the tables of {} into place{aside}", stage.name);
            let (place, last) = (Task::Place(stage.name.clone()), last(stage.name.clone()));
            places.push(self.action(place, title, &[last], self.mysql_move(stage)));
            places.extend(self.target.resumes.then(|| self.mysql_rows(file, stage)));
        }
        // Load all databases before moving any, so that an interrupted run can reuse what it has loaded.
        let loads: Vec<String> = actions.iter().map(|action| action.id.clone()).collect();
        actions.extend(places.into_iter().map(|place| Action { after: loads.clone(), ..place }));
        // Grants run twice: views need their definers' privileges, and routine grants need the routines.
        let users = self.files("globals").next();
        let users = users.map(|file| vec![self.with_client(GRANT, &[], None, self.entry(&file.path))]);
        let ids = |actions: &[Action]| actions.iter().map(|action| action.id.clone()).collect();
        let grant = |task: Task, title: &str, actions: &[Action]| {
            let made =
                |users: &Vec<CommandLine>| self.action(task, title.into(), &[Task::Begin], users.clone());
            users.as_ref().map(|users| Action { after: ids(actions), ..made(users) })
        };
        actions.extend(grant(Task::Users, "create users, and grant them their rights", &actions));
        let before: Vec<String> = ids(&actions);
        for stage in &stages {
            actions.push(Action { after: before.clone(), ..self.mysql_programs(stage) });
        }
        if self.files("programs").next().is_some() {
            actions.extend(grant(Task::Rights, "grant rights on routines", &actions));
        }
        Ok(actions)
    }

    /// The client command, connected to `database` if given.
    pub(super) fn mysql_client(&self, database: Option<&str>) -> CommandLine {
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
            format!(
                "SELECT {name} FROM DUAL WHERE EXISTS ({table} = {name}) AND NOT EXISTS ({table} = {loaded} \
                 AND table_name = '{PLACED}');\n"
            )
        };
        let looks = if self.target.replace || self.target.resumes {
            "SELECT '' FROM DUAL WHERE FALSE;\n".to_owned()
        } else {
            stages.iter().map(look).collect()
        };
        let complaint = [EXISTS];
        let look = self.with_client(FINDS_NOTHING, &complaint, None, Stdin::Text(looks));
        self.action(Task::Begin, "inspect the server".into(), &[], vec![look])
    }

    /// Prints 1 if the server has the database `name`.
    pub(super) fn mysql_has(&self, name: &str) -> CommandLine {
        let query = "SELECT COUNT(*) > 0 FROM information_schema.schemata WHERE schema_name";
        self.mysql_client(None).reads(format!("{query} = {};\n", literal(name)))
    }

    fn mysql_load(&self, file: &AttachedFile, stage: &Stages) -> Action {
        let Stages { name, prefix, loaded, old, .. } = stage;
        // Drop the leftovers of earlier attempts, whichever snapshot they came from.
        let clear = format!(
            "SELECT CONCAT('SET FOREIGN_KEY_CHECKS = 0; DROP DATABASE `', \
             REPLACE(schema_name, '`', '``'), '`;') \
             FROM information_schema.schemata WHERE LEFT(schema_name, {}) = {} AND schema_name <> {}",
            prefix.chars().count(),
            literal(prefix),
            literal(old)
        );
        let mut load = self.mysql_client(Some(loaded));
        load.stdin = self.entry(&file.path);
        let commands = vec![
            self.with_client(GENERATED, &[&clear], None, Stdin::Nothing),
            self.mysql_client(None).reads(format!("CREATE DATABASE {};\n", quoted(loaded))),
            load,
            self.mysql_client(Some(loaded)).reads(format!("CREATE TABLE {LOADED} (x INT);\n")),
        ];
        let placed =
            if self.target.resumes { format!(" OR table_schema = {}", literal(name)) } else { String::new() };
        // Reload if the tables were moved into place but their database has since been dropped.
        let query = format!(
            "SELECT COUNT(*) > 0 FROM information_schema.tables WHERE table_schema = {} AND \
             (table_name = '{LOADED}' OR table_name = '{PLACED}' AND EXISTS \
             (SELECT 1 FROM information_schema.tables WHERE table_schema = {})){placed};\n",
            literal(loaded),
            literal(name)
        );
        let check = Check::Prints { command: self.mysql_client(None).reads(query), text: "1".into() };
        let title = format!("load the tables of {name}");
        Action {
            check: Some(check),
            ..self.action(Task::Load(name.clone()), title, &[Task::Begin], commands)
        }
    }

    fn mysql_compare(&self, stage: &Stages) -> Option<Action> {
        let queries = comparison(self.expectations(&stage.name)?);
        let complaint = DIFFERS;
        let (task, load) = (Task::Verify(stage.name.clone()), Task::Load(stage.name.clone()));
        let title = format!("compare the tables of {} with their dump", stage.name);
        if self.target.resumes {
            let place = format!(
                "SELECT IF(COUNT(*) = 0, {}, {}) FROM information_schema.tables WHERE table_schema = {1} \
                 AND table_name = '{LOADED}'",
                literal(&stage.name),
                literal(&stage.loaded)
            );
            let look =
                self.with_client(FINDS_NOTHING_THERE, &[complaint, &place], None, Stdin::Text(queries));
            return Some(self.action(task, title, &[load], vec![look]));
        }
        let look = self.with_client(FINDS_NOTHING, &[complaint], Some(&stage.loaded), Stdin::Text(queries));
        let query = format!(
            "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = {} \
             AND table_name = '{PLACED}';\n",
            literal(&stage.loaded)
        );
        // Skip the comparison if the tables have already been moved out of the temporary database.
        let check = Check::Prints { command: self.mysql_client(None).reads(query), text: "1".into() };
        Some(Action { check: Some(check), ..self.action(task, title, &[load], vec![look]) })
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
            away = format!("OR table_schema = {} AND table_type <> 'VIEW'", literal(name));
        }
        let query = format!(
            "SET SESSION group_concat_max_len = 1073741824; \
             SELECT CONCAT({before}, {triggers}, 'RENAME TABLE ', \
             GROUP_CONCAT({schema}, '.', {table}, ' TO ', CASE WHEN table_schema = {name} THEN {its_old} \
             WHEN table_name = '{LOADED}' THEN {schema} ELSE {its_name} END, '.', \
             IF(table_schema = {loaded} AND table_name = '{LOADED}', '{PLACED}', {table}) \
             ORDER BY table_schema = {loaded} SEPARATOR ', ')) FROM information_schema.tables \
             WHERE table_schema = {loaded} {away} \
             HAVING SUM(table_schema = {loaded} AND table_name = '{LOADED}') = 1",
            before = literal(&before),
            triggers = format_args!(
                "COALESCE((SELECT GROUP_CONCAT('DROP TRIGGER ', {}, '.', {}, '; ' SEPARATOR '') \
                 FROM information_schema.triggers WHERE trigger_schema = {}), '')",
                literal(&its_name),
                identifier("trigger_name"),
                literal(name)
            ),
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
        let (name, schema) = (literal(&stage.name), literal(&quoted(&stage.name)));
        let drop = |kind: &str, column: &str, from: &str| {
            let name_of = identifier(column);
            format!(
                "SELECT CONCAT('DROP ', {kind}, ' IF EXISTS ', {schema}, '.', {name_of}, ';') FROM \
                     information_schema.{from} = {name}"
            )
        };
        let query = [
            drop("'VIEW'", "table_name", "views WHERE table_schema"),
            drop("routine_type", "routine_name", "routines WHERE routine_schema"),
            drop("'EVENT'", "event_name", "events WHERE event_schema"),
        ];
        self.with_client(GENERATED, &[&query.join(" UNION ALL ")], None, Stdin::Nothing)
    }

    /// Creates everything that refers to tables, and removes the temporary objects of the load.
    fn mysql_programs(&self, stage: &Stages) -> Action {
        let mut commands: Vec<CommandLine> =
            self.target.replace.then(|| self.mysql_old_programs(stage)).into_iter().collect();
        let its = self.files("programs").filter(|file| file.subject == stage.name);
        commands.extend(its.map(|file| CommandLine {
            stdin: self.entry(&file.path),
            ..self.mysql_client(Some(&stage.name))
        }));
        let (loaded, old) = (quoted(&stage.loaded), quoted(&stage.old));
        commands.push(self.mysql_client(None).reads(format!(
            "SET FOREIGN_KEY_CHECKS = 0;\nDROP DATABASE IF EXISTS {old};\nDROP DATABASE IF EXISTS {loaded};\n"
        )));
        let title = format!("create the views, routines, triggers and events of {}", stage.name);
        self.action(Task::Programs(stage.name.clone()), title, &[Task::Place(stage.name.clone())], commands)
    }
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
         WHERE referenced_table_schema = {old} AND table_schema <> {old} \
         GROUP BY table_schema, table_name, constraint_name, \
         key_column_usage.referenced_table_name, delete_rule, update_rule",
        schema = identifier("table_schema"),
        table = identifier("table_name"),
        key = identifier("constraint_name"),
        columns = list("column_name"),
        name = literal(&quoted(name)),
        referenced = identifier("key_column_usage.referenced_table_name"),
        referenced_columns = list("referenced_column_name"),
        old = literal(old),
    )
}

/// Queries that return every difference from the results recorded with the dump.
fn comparison(database: &Database) -> String {
    let query = |(query, text): (&String, &String)| {
        let (shown, expected) = (literal(query), literal(text));
        // Older snapshots expect MERGE tables to be empty, because their dumps have no rows.
        let empty = query.strip_prefix("SELECT COUNT(*) FROM `").filter(|_| text == "0");
        let unless = empty.and_then(|rest| rest.strip_suffix('`')).map_or_else(String::new, |table| {
            format!(
                " AND NOT EXISTS (SELECT 1 FROM information_schema.tables WHERE table_schema = DATABASE() \
                 AND table_name = {} AND engine = 'MRG_MyISAM')",
                literal(&table.replace("``", "`"))
            )
        });
        format!(
            "SELECT CONCAT('expected ', {expected}, ', found ', found, ': ', {shown}) \
             FROM (SELECT ({query}) AS found) AS one WHERE found <> {expected}{unless};\n"
        )
    };
    database.expect.iter().map(query).collect()
}
