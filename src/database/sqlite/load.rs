//! SQLite: the copy is written under a temporary name, examined, and renamed. Single tables are copied from
//! there in one transaction, which the database's other users need not be stopped for.

use std::path::Path;

use machine::action::task::EXIT_STATUS_VARIABLES;
use machine::action::{CommandLine, PlanAction, StdoutHandling};
use machine::script;

use crate::restore::files::temporary_path;
use crate::restore::{LoadPlanner, LoadRequestError, invalid_request};
use crate::sqlite::{COPY_ROLE, INTEGRITY_CHECK};

/// Fails if the destination is a directory, or if a program has open a file that `$3` says is replaced, since
/// it would keep writing to a deleted file. Also removes stale temporary files.
const BEGIN_SQLITE: &str = script!("load/begin.sh");

/// Writes an exact copy, which stays private until its owner and mode are set.
const WRITE_SQLITE: &str = r#"umask 077; cat > "$1""#;

/// Moves a SQLite file into place, with the old file's owner and mode, or else those recorded in the dump.
/// `$ORIGINAL` is set if it is a copy of that file.
/// First the old log is checkpointed into the old file, so that an interruption loses nothing. Then the log
/// is removed, because it would otherwise be applied to the new file.
const PLACE_SQLITE: &str = script!("load/place.sh");

/// Fails if the integrity check of `$1`, run by the other arguments, finds anything. The check cannot run without the
/// application's own functions, collations and tokenizers, and versions of SQLite differ in which of them it needs.
/// Prints `$1` if `sqlite3` is not installed.
const CHECK_SQLITE: &str = script!("load/examine.sh");

/// Copies tables from `$1` into `$2` by the statements that the query `$6` returns, unless the query `$7`
/// finds them there. If there is no `$2` yet, they replace `$1`, and `PLACE_SQLITE` follows.
const COPY_TABLES: &str = script!("load/tables.sh");

/// Prints the version of the schema in `$1`, which changes when a table is replaced.
const SCHEMA_VERSION: &str = script!("load/schema_version.sh");

impl LoadPlanner<'_> {
    pub(crate) fn sqlite_actions(&self) -> Result<Vec<PlanAction>, LoadRequestError> {
        let target = self.target;
        // Older snapshots have SQL text.
        let copy = self.files(COPY_ROLE).next();
        let file = copy.map_or_else(|| self.file("dump"), |file| Ok(&file.path))?;
        let (path, is_whole) = (&self.sqlite_path()?, target.tables.is_empty());
        let temp_path = temporary_path(path);
        let sqlite = |extra_args: &[&str]| {
            let args = ["-batch", "-bail", "-init", "/dev/null", temp_path.as_str()];
            target.command("sqlite3", args.into_iter().chain(extra_args.iter().copied()))
        };
        let mut commands = if is_whole { self.fail_if_exists(path) } else { Vec::new() };
        let replaces = if is_whole { "replaces" } else { "" };
        commands.push(self.as_owner(target.script(BEGIN_SQLITE, &[&temp_path, path, replaces])));
        let mut load = match copy {
            Some(_) => self.as_owner(target.script(WRITE_SQLITE, &[&temp_path])),
            None => sqlite(&[]),
        };
        load.stdin = self.stdin_from(file);
        commands.push(load);
        let name = self.attachment.files.first().map_or("", |file| file.subject.as_str());
        let expect = self.expectations(name).map(|one| &one.expect);
        if copy.is_none() || expect.is_some_and(|expect| expect.contains_key(INTEGRITY_CHECK)) {
            let check_command = sqlite(&[INTEGRITY_CHECK]);
            let args: Vec<&str> =
                [&temp_path].into_iter().chain(&check_command.argv).map(String::as_str).collect();
            let script = self.as_owner(target.script(&[EXIT_STATUS_VARIABLES, CHECK_SQLITE].concat(), &args));
            commands.push(CommandLine {
                env: check_command.env.clone(),
                stdout: StdoutHandling::UncheckedSqlite,
                ..script
            });
        }
        for (question, text) in
            expect.into_iter().flatten().filter(|(question, _)| *question != INTEGRITY_CHECK)
        {
            commands.push(target.expect_output(&sqlite(&[question]), text));
        }
        let detail = |name: &str| self.attachment.details.get(name).map_or("", String::as_str);
        if is_whole && detail("journal_mode") == "wal" {
            commands.push(target.expect_output(&sqlite(&["PRAGMA journal_mode=wal"]), "wal"));
        }
        let program = sqlite(&[]).argv.remove(0);
        let place_args: [&str; 5] = [&temp_path, path, detail("owner"), detail("mode"), &program];
        // Below another root, the file is no copy.
        let original = Some(detail("path")).filter(|original| !path.ends_with(original)).unwrap_or_default();
        let place = |script: &str, args: &[&str]| {
            let command = self.as_owner(target.script(script, args));
            if original.is_empty() { command } else { command.with_env("ORIGINAL", original) }
        };
        if is_whole {
            commands.push(place(PLACE_SQLITE, &place_args));
            return Ok(vec![self.write_file_action(path, format!("load the database {path}"), commands)]);
        }
        let (copy_query, conflict_query) = self.sqlite_queries(&temp_path);
        let args = [&place_args[..], &[copy_query.as_str(), conflict_query.as_str()]].concat();
        commands.push(place(&[EXIT_STATUS_VARIABLES, COPY_TABLES, PLACE_SQLITE].concat(), &args));
        let overwrites =
            self.overwrite_guard(Some(self.as_owner(target.script(SCHEMA_VERSION, &[path, &program]))));
        let title = format!("copy {} into {path}", target.tables.join(", "));
        Ok(vec![PlanAction { overwrites, ..self.write_file_action(path, title, commands) }])
    }

    /// The file to restore to. A new name is that of a file beside the original.
    fn sqlite_path(&self) -> Result<String, LoadRequestError> {
        let Some(path) = self.target.path.as_deref() else {
            return invalid_request("a SQLite database is restored to a file: specify it with --to");
        };
        match self.target.rename.as_deref() {
            None => Ok(path.to_owned()),
            Some(name)
                if name.contains('/') || self.attachment.details.get("path").is_none_or(|it| it != path) =>
            {
                invalid_request("--as names a file beside the original; for another location, use --to alone")
            }
            Some(name) => Ok(Path::new(path).with_file_name(name).to_string_lossy().into_owned()),
        }
    }

    /// A query of the copy `temp_path` for the statements that copy the chosen tables with their row ids,
    /// counters, indexes and triggers; and a query of the destination for the tables that are in the way.
    fn sqlite_queries(&self, temp_path: &str) -> (String, String) {
        let literal = |text: &str| format!("'{}'", text.replace('\'', "''"));
        let names: Vec<String> =
            self.target.tables.iter().map(|name| format!("({})", literal(name))).collect();
        let wanted_cte = format!("WITH wanted(name) AS (VALUES {})", names.join(", "));
        let (attach, replace) =
            (literal(&format!("ATTACH {} AS dump", literal(temp_path))), self.target.replace);
        let copy_query = format!(
            r#"{wanted_cte}, chosen AS (SELECT name, sql, printf('"%w"', name) AS quoted FROM sqlite_master
  WHERE type = 'table' AND rootpage > 0 AND name COLLATE NOCASE IN wanted)
SELECT text || CASE WHEN text LIKE '%--%' AND rtrim(text) NOT LIKE '%' || char(10) THEN char(10) ELSE '' END
  || ';' FROM (
SELECT 0 AS step, '!the dump has no ordinary table ' || name AS text FROM wanted
  WHERE name COLLATE NOCASE NOT IN (SELECT name FROM chosen)
UNION ALL SELECT 1, printf('PRAGMA encoding = %Q; PRAGMA foreign_keys = OFF; ', encoding) ||
  'PRAGMA ignore_check_constraints = ON; ' || {attach} || '; BEGIN IMMEDIATE' FROM pragma_encoding
UNION ALL SELECT 2, 'DROP TABLE IF EXISTS main.' || quoted FROM chosen WHERE {replace}
UNION ALL SELECT 3, sql FROM chosen
UNION ALL SELECT 4, printf('INSERT INTO main.%s(%s) SELECT %s FROM dump.%s', quoted, list, list, quoted)
  FROM (SELECT quoted, CASE WHEN EXISTS (SELECT 1 FROM pragma_index_info(c.name)) THEN '' ELSE '_rowid_,' END
    || (SELECT group_concat(printf('"%w"', x.name)) FROM pragma_table_xinfo(c.name) x WHERE hidden = 0) AS list
    FROM chosen c)
UNION ALL SELECT 5, printf('DELETE FROM main.sqlite_sequence WHERE name = %Q; ', name) || printf(
  'INSERT INTO main.sqlite_sequence SELECT * FROM dump.sqlite_sequence WHERE name = %Q', name) FROM chosen
  WHERE sql LIKE '%AUTOINCREMENT%' AND EXISTS (SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence')
UNION ALL SELECT 6, sql FROM sqlite_master WHERE type IN ('index', 'trigger') AND sql IS NOT NULL
  AND tbl_name COLLATE NOCASE IN wanted
UNION ALL SELECT 7, 'ANALYZE main.' || quoted FROM chosen
  WHERE EXISTS (SELECT 1 FROM sqlite_master WHERE name = 'sqlite_stat1')
UNION ALL SELECT 8, 'COMMIT') ORDER BY step"#
        );
        let conflict_query = format!(
            "{wanted_cte} SELECT name FROM sqlite_master WHERE name COLLATE NOCASE IN wanted AND NOT {replace}"
        );
        (copy_query, conflict_query)
    }
}
