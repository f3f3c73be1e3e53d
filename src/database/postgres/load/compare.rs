//! The action that compares a loaded PostgreSQL database with its dump.
//!
//! The counts in the manifest come first, because they are quick and show what a dump lacks altogether. The
//! loaded data are printed by `psql` and not by `pg_dump`, which refuses servers newer than itself.
//!
//! A large database is first read over several connections, and compared with the backup's own checksums. The remaining
//! commands run only if that finds a difference, to identify it.

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::contents::Format;
use machine::action::task::{DIFFERS, Task};
use machine::action::{Action, CommandLine, Stdout};
use machine::script;

use crate::manifest::Database;
use crate::postgres::load::{DIRECT, JOBS, LEAVE_OUT, ROWS, TABLES, WAY, major};
use crate::postgres::records;
use crate::postgres::records::POSTGRES_TABLES;
use crate::postgres::roles::literal;
use crate::restore::{Restore, Stages};

/// PostgreSQL before this version wrote floating-point numbers in another way than any later one can.
const EXACT: u32 = 12;
/// The SQLSTATE by which the counts report a difference.
const OTHER_COUNTS: &str = "LB072";

/// Sets `$place` to the first of three names that the server has.
const FIND: &str = script!("compare/find.sh");

/// Reports a load that was kept despite errors.
const WAS_FLAWED: &str = script!("compare/was_flawed.sh");

/// Runs the counts on standard input. `$1` is the SQLSTATE of a difference.
const COUNT: &str = script!("compare/count.sh");

/// Prints the data in the dump, of all tables or of those that the arguments name.
const DUMPED: &str = script!("compare/dumped.sh");

/// Prints the sequences in the dump, for which only its beginning is read.
const SEQUENCES: &str = script!("compare/sequences.sh");

/// Prints the query `$3` once for each of `$2` connections, if the server has the database `$1`.
const PARTS: &str = script!("compare/parts.sh");

/// Runs the query `$1` in the encoding of the dump.
const LOADED: &str = script!("compare/loaded.sh");

impl Restore<'_> {
    pub(super) fn compares_rows(&self) -> bool {
        major(self.attachment.version.as_deref()).is_none_or(|major| major >= EXACT)
    }

    /// Compares the database of `file`, which has no `stage` if it is loaded in place.
    pub(super) fn postgres_compare(&self, file: &AttachedFile, stage: Option<&Stages>) -> Action {
        let name = &file.subject;
        let mut places = stage.map_or_else(|| vec![name.as_str()], |stage| self.loaded_as(stage));
        places.resize(3, "");
        let mut commands = Vec::new();
        let with_way = |command: CommandLine| match stage {
            Some(stage) => self.with_way(stage, command),
            None => command.variable("FINAL", "").variable("COMMON", name),
        };
        if let Some(stage) = stage.filter(|_| self.target.accept) {
            commands.push(self.on_server(&[WAS_FLAWED], &[&stage.flawed, name]));
        }
        let is_whole = self.target.tables.is_empty();
        let dumped = with_way(self.on_dump(file, &[WAY, LEAVE_OUT, DUMPED], &[]));
        let mut dumped = Some(CommandLine { stdout: Stdout::Dumped(Format::Postgres), ..dumped });
        if let Some(stage) = stage.filter(|_| self.is_shared(file) && self.compares_rows()) {
            if is_whole && self.described_as(name).is_some_and(|one| !one.contents.is_empty()) {
                commands.push(CommandLine {
                    stdout: Stdout::Recorded(Format::Postgres),
                    ..self.on_dump(file, &[SEQUENCES], &[])
                });
            } else {
                commands.extend(dumped.take());
            }
            let queries = self.on_server(
                &[JOBS, PARTS],
                &[&stage.loaded, &self.jobs(), &records::contents_query(false, true)],
            );
            commands.extend([
                CommandLine { stdout: Stdout::SharedQueries, ..queries },
                self.worker(&stage.loaded),
            ]);
        }
        if let Some(database) = self.expectations(name) {
            let mut database = database.clone();
            if stage.is_none() {
                // This database was loaded in place, so it may contain additional tables.
                database.expect.remove(POSTGRES_TABLES);
            }
            let counts = counts(&database, self.manifest.is_some_and(|manifest| manifest.counts_in_order));
            let words = [places.as_slice(), &[OTHER_COUNTS]].concat();
            commands.push(
                with_way(self.on_server(&[WAY, "! is_direct || exit 0", FIND, COUNT], &words)).reads(counts),
            );
        }
        if self.compares_rows() {
            commands.extend(dumped);
            for again in [false, true] {
                let query = records::contents_query(again, true);
                let words = [places.as_slice(), &[query.as_str()]].concat();
                let loaded = with_way(match stage.filter(|_| !is_whole) {
                    Some(stage) => {
                        let script = [
                            WAY,
                            ROWS,
                            "if ! is_direct; then",
                            FIND,
                            LOADED,
                            "exit; fi; query=$4; shift 4",
                            TABLES,
                        ];
                        self.on_dump(
                            file,
                            &script,
                            &[&words[..], &self.table_words("rehearse", stage, "--no-tablespaces")].concat(),
                        )
                    }
                    None => self.on_dump(
                        file,
                        &[&DIRECT[..], &["if is_direct; then rehearse \"$4\"; exit; fi", FIND, LOADED]]
                            .concat(),
                        &words,
                    ),
                });
                commands.push(CommandLine { stdout: Stdout::Loaded(Format::Postgres), ..loaded });
            }
        }
        let subject = stage.map_or_else(|| format!("the database {name}"), |stage| self.subject(stage));
        let title = format!("compare {subject} with its dump");
        self.action(Task::Verify(name.clone()), title, &[Task::Load(name.clone())], commands)
    }
}

/// SQL that fails, listing all differences, if the data does not match the dump's recorded results.
/// Without `in_order`, the recorded row counts may match the tables in any order.
fn counts(database: &Database, in_order: bool) -> String {
    // The restored database's own `statement_timeout` may be too short.
    let mut script = String::from(
        "SET statement_timeout = 0;\nDO $lifeboat$ DECLARE found text; differing text := ''; \
         unmet text[]; spare text[]; BEGIN\n",
    );
    for (query, text) in &database.expect {
        // A mismatch is an error unless another table offers the expected count in `spare`.
        let offer = if in_order || query == POSTGRES_TABLES { "" } else { "spare := spare || found; " };
        script.push_str(&format!(
            "EXECUTE {query} INTO found; IF found IS DISTINCT FROM {text} THEN differing := differing || \
             format(E'\\nexpected %s, found %s: %s', {text}, found, {query}); \
             unmet := unmet || {text}::text; {offer}END IF;\n",
            query = literal(query),
            text = literal(text)
        ));
    }
    script.push_str(&format!(
        "IF EXISTS (SELECT unnest(unmet) EXCEPT ALL SELECT unnest(spare)) THEN \
         RAISE EXCEPTION '{DIFFERS}%', differing USING ERRCODE = '{OTHER_COUNTS}'; END IF;\n",
    ));
    script.push_str("END $lifeboat$;\n");
    script
}
