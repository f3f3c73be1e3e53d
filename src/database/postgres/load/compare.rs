//! The action that compares a loaded PostgreSQL database with its dump.
//!
//! The counts in the manifest come first, because they are quick and show what a dump lacks altogether. The
//! loaded data are printed by `psql` and not by `pg_dump`, which refuses servers newer than itself.
//!
//! A large database is first read over several connections, and compared with the backup's own checksums. The remaining
//! commands run only if that finds a difference, to identify it.

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::checksums::DataFormat;
use machine::action::task::{LoadTask, MISMATCH_HEADING};
use machine::action::{CommandLine, PlanAction, StdoutHandling};
use machine::script;

use crate::manifest::DatabaseEntry;
use crate::postgres::load::{CHOOSE_STRATEGY, DIRECT_LOAD_PARTS, EXCLUDE, JOBS, ROWS, TABLES, major_version};
use crate::postgres::records;
use crate::postgres::records::POSTGRES_TABLE_COUNT_QUERY;
use crate::postgres::roles::literal;
use crate::restore::{LoadPlanner, StagingNames};

/// PostgreSQL before this version wrote floating-point numbers in a format that later versions cannot reproduce.
const EXACT_FLOATS_SINCE: u32 = 12;
/// The SQLSTATE by which the counts report a difference.
const COUNT_MISMATCH_SQLSTATE: &str = "LB072";

/// Sets `$place` to the first of three names that the server has.
const FIND: &str = script!("compare/find.sh");

/// Reports a load that was kept despite errors.
const WAS_FLAWED: &str = script!("compare/was_flawed.sh");

/// Runs the counts on standard input. `$1` is the SQLSTATE of a difference.
const COUNT: &str = script!("compare/count.sh");

/// Prints the data in the dump, of all tables or of those that the arguments name.
const PRINT_DUMPED: &str = script!("compare/dumped.sh");

/// Prints the sequences in the dump, for which only its beginning is read.
const PRINT_SEQUENCES: &str = script!("compare/sequences.sh");

/// Prints the query `$3` once for each of `$2` connections, if the server has the database `$1`.
const PRINT_PART_QUERIES: &str = script!("compare/parts.sh");

/// Runs the query `$1` in the encoding of the dump.
const PRINT_LOADED: &str = script!("compare/loaded.sh");

impl LoadPlanner<'_> {
    pub(super) fn compares_rows(&self) -> bool {
        major_version(self.attachment.version.as_deref()).is_none_or(|major| major >= EXACT_FLOATS_SINCE)
    }

    /// Compares the database of `file`, which has no `stage` if it is loaded in place.
    pub(super) fn postgres_compare(&self, file: &AttachedFile, stage: Option<&StagingNames>) -> PlanAction {
        let name = &file.subject;
        let mut candidate_names = stage.map_or_else(|| vec![name.as_str()], |stage| self.loaded_names(stage));
        candidate_names.resize(3, "");
        let mut commands = Vec::new();
        let with_strategy = |command: CommandLine| match stage {
            Some(stage) => self.with_strategy_variables(stage, command),
            None => command.with_env("FINAL", "").with_env("COMMON", name),
        };
        if let Some(stage) = stage.filter(|_| self.target.accept_errors) {
            commands.push(self.server_script(&[WAS_FLAWED], &[&stage.flawed, name]));
        }
        let is_whole = self.target.tables.is_empty();
        let dumped = with_strategy(self.dump_script(file, &[CHOOSE_STRATEGY, EXCLUDE, PRINT_DUMPED], &[]));
        let mut dumped = Some(CommandLine { stdout: StdoutHandling::Dumped(DataFormat::Postgres), ..dumped });
        if let Some(stage) = stage.filter(|_| self.is_parallel(file) && self.compares_rows()) {
            if is_whole && self.manifest_entry(name).is_some_and(|one| !one.contents.is_empty()) {
                commands.push(CommandLine {
                    stdout: StdoutHandling::Recorded(DataFormat::Postgres),
                    ..self.dump_script(file, &[PRINT_SEQUENCES], &[])
                });
            } else {
                commands.extend(dumped.take());
            }
            let queries = self.server_script(
                &[JOBS, PRINT_PART_QUERIES],
                &[&stage.loaded, &self.jobs(), &records::contents_query(false, true)],
            );
            commands.extend([
                CommandLine { stdout: StdoutHandling::SharedQueries, ..queries },
                self.worker(&stage.loaded),
            ]);
        }
        if let Some(database) = self.expectations(name) {
            let mut database = database.clone();
            if stage.is_none() {
                // This database was loaded in place, so it may contain additional tables.
                database.expect.remove(POSTGRES_TABLE_COUNT_QUERY);
            }
            let counts =
                count_check_sql(&database, self.manifest.is_some_and(|manifest| manifest.counts_in_order));
            let args = [candidate_names.as_slice(), &[COUNT_MISMATCH_SQLSTATE]].concat();
            commands.push(
                with_strategy(
                    self.server_script(&[CHOOSE_STRATEGY, "! is_direct || exit 0", FIND, COUNT], &args),
                )
                .with_stdin(counts),
            );
        }
        if self.compares_rows() {
            commands.extend(dumped);
            for use_alternate_format in [false, true] {
                let query = records::contents_query(use_alternate_format, true);
                let args = [candidate_names.as_slice(), &[query.as_str()]].concat();
                let loaded = with_strategy(match stage.filter(|_| !is_whole) {
                    Some(stage) => {
                        let script = [
                            CHOOSE_STRATEGY,
                            ROWS,
                            "if ! is_direct; then",
                            FIND,
                            PRINT_LOADED,
                            "exit; fi; query=$4; shift 4",
                            TABLES,
                        ];
                        self.dump_script(
                            file,
                            &script,
                            &[&args[..], &self.table_arguments("rehearse", stage, "--no-tablespaces")]
                                .concat(),
                        )
                    }
                    None => self.dump_script(
                        file,
                        &[
                            &DIRECT_LOAD_PARTS[..],
                            &["if is_direct; then rehearse \"$4\"; exit; fi", FIND, PRINT_LOADED],
                        ]
                        .concat(),
                        &args,
                    ),
                });
                commands.push(CommandLine { stdout: StdoutHandling::Loaded(DataFormat::Postgres), ..loaded });
            }
        }
        let subject = stage.map_or_else(|| format!("the database {name}"), |stage| self.subject(stage));
        let title = format!("compare {subject} with its dump");
        self.action(LoadTask::Verify(name.clone()), title, &[LoadTask::Load(name.clone())], commands)
    }
}

/// SQL that fails, listing all differences, if the data does not match the dump's recorded results.
/// Without `in_order`, the recorded row counts may match the tables in any order.
fn count_check_sql(database: &DatabaseEntry, in_order: bool) -> String {
    // The restored database's own `statement_timeout` may be too short.
    let mut script = String::from(
        "SET statement_timeout = 0;\nDO $lifeboat$ DECLARE found text; differing text := ''; \
         unmet text[]; spare text[]; BEGIN\n",
    );
    for (query, text) in &database.expect {
        // A mismatch is an error unless another table offers the expected count in `spare`.
        let spare_sql =
            if in_order || query == POSTGRES_TABLE_COUNT_QUERY { "" } else { "spare := spare || found; " };
        script.push_str(&format!(
            "EXECUTE {query} INTO found; IF found IS DISTINCT FROM {text} THEN differing := differing || \
             format(E'\\nexpected %s, found %s: %s', {text}, found, {query}); \
             unmet := unmet || {text}::text; {spare_sql}END IF;\n",
            query = literal(query),
            text = literal(text)
        ));
    }
    script.push_str(&format!(
        "IF EXISTS (SELECT unnest(unmet) EXCEPT ALL SELECT unnest(spare)) THEN \
         RAISE EXCEPTION '{MISMATCH_HEADING}%', differing USING ERRCODE = '{COUNT_MISMATCH_SQLSTATE}'; END IF;\n",
    ));
    script.push_str("END $lifeboat$;\n");
    script
}
