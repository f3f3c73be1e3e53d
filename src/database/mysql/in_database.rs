//! A load for an account that has only its own database: the new tables are staged there under temporary names.
//!
//! One statement swaps them for the old ones, and renames the marker table. What follows can be repeated from that marker: other
//! tables' foreign keys are pointed to the new tables, the old ones are dropped, and the constraints get their names.

use std::io;

use machine::action::dump_filter::TableStaging;

use crate::mysql::catalogue::{name_among, name_equals, retarget_foreign_keys_query};
use crate::mysql::clients::ClientRunner;
use crate::mysql::staging::StagedNames as _;
use crate::mysql::staging::{LOADED_MARKER, PLACED_MARKER, TEMPORARY_PATTERN, old_name};
use crate::mysql::{literal, quoted};
use crate::spec::is_temporary;

pub(crate) struct InDatabaseLoad<'a> {
    pub clients: ClientRunner<'a>,
    pub staging: &'a TableStaging,
}

impl InDatabaseLoad<'_> {
    /// Creates the database if it is missing, and removes what earlier attempts have left in it.
    pub(crate) fn clear(&self) -> io::Result<()> {
        self.clients.query(&format!("CREATE DATABASE IF NOT EXISTS {}", quoted(self.staging.database())))?;
        self.finish_swap()?;
        self.drop_all(&format!("table_name REGEXP {TEMPORARY_PATTERN}"))
    }

    /// `replaced_condition` is the condition for the live tables that are replaced.
    pub(crate) fn swap(&self, replaced_condition: &str) -> io::Result<()> {
        let [loaded, placed] = [LOADED_MARKER, PLACED_MARKER].map(|marker| self.staging.staged_name(marker));
        if self.tables("TRUE")?.contains(&loaded) {
            let mut new_tables =
                self.query_pairs(&format!("SELECT name, text FROM {loaded} WHERE is_table"))?;
            // The empty table for one that stays is dropped with the old ones.
            let kept = self.tables(&name_among("table_name", &self.staging.kept))?;
            new_tables
                .iter_mut()
                .filter(|(_, name)| kept.contains(name))
                .for_each(|(_, name)| *name = old_name(name));
            let conflict_conditions: String = new_tables
                .iter()
                .map(|(_, name)| format!(" OR {}", name_equals("table_name", name)))
                .collect();
            let old_tables = self
                .tables(&format!("{replaced_condition} AND (table_type <> 'VIEW'{conflict_conditions})"))?;
            let moves = old_tables
                .iter()
                .map(|name| (name.clone(), old_name(name)))
                .chain(new_tables)
                .chain([(loaded, placed)]);
            let moves: Vec<String> =
                moves.map(|(from, to)| format!("{} TO {}", quoted(&from), quoted(&to))).collect();
            self.query(&format!("RENAME TABLE {}", moves.join(", ")))?;
        }
        self.finish_swap()
    }

    fn finish_swap(&self) -> io::Result<()> {
        let (tables, database) = (self.tables("TRUE")?, self.staging.database());
        for marker in tables.iter().filter(|name| name.starts_with(PLACED_MARKER) && is_temporary(name)) {
            let reference_condition = format!(
                "{} AND table_name NOT REGEXP {TEMPORARY_PATTERN}",
                name_equals("referenced_table_schema", database)
            );
            let referenced_query = format!(
                "SELECT referenced_table_name FROM information_schema.key_column_usage WHERE {reference_condition}"
            );
            let referenced = self.query(&referenced_query)?.concat();
            for table in tables.iter().filter(|table| referenced.contains(&old_name(table))) {
                let condition = format!(
                    "{reference_condition} AND key_column_usage.referenced_table_name = '{}'",
                    old_name(table)
                );
                let target = literal(&format!("{}.{}", quoted(database), quoted(table)));
                self.run(
                    self.query(&retarget_foreign_keys_query(&condition, &target))?.concat().into_iter(),
                )?;
            }
            self.drop_all("table_name REGEXP '_lifeboat_x[0-9a-f]{8}$'")?;
            let constraints_query = format!(
                "SELECT constraint_name FROM information_schema.table_constraints WHERE {}",
                name_equals("table_schema", database)
            );
            let (constraints, deferred) = (
                self.query(&constraints_query)?.concat(),
                self.query_pairs(&format!("SELECT name, text FROM {} WHERE NOT is_table", quoted(marker)))?,
            );
            self.run(
                deferred
                    .into_iter()
                    .filter(|(name, _)| constraints.contains(name))
                    .map(|(_, statement)| statement + ";"),
            )?;
        }
        Ok(())
    }

    fn drop_all(&self, condition: &str) -> io::Result<()> {
        let in_database = name_equals("table_schema", self.staging.database());
        let objects = self.query_pairs(&format!(
            "SELECT IF(table_type = 'VIEW', 'VIEW', 'TABLE'), table_name FROM information_schema.tables WHERE {in_database} AND {condition} \
             ORDER BY table_name NOT LIKE 'lifeboat%'"
        ))?;
        self.run(objects.into_iter().map(|(kind, name)| format!("DROP {kind} {};", quoted(&name))))
    }

    fn tables(&self, condition: &str) -> io::Result<Vec<String>> {
        let in_database = name_equals("table_schema", self.staging.database());
        Ok(self
            .query(&format!(
                "SELECT table_name FROM information_schema.tables WHERE {in_database} AND {condition}"
            ))?
            .concat())
    }

    fn query_pairs(&self, query: &str) -> io::Result<Vec<(String, String)>> {
        Ok(self
            .query(query)?
            .into_iter()
            .filter_map(|row| <[String; 2]>::try_from(row).ok().map(Into::into))
            .collect())
    }

    fn query(&self, statements: &str) -> io::Result<Vec<Vec<String>>> {
        self.clients.query(&format!("USE {}; {statements}", quoted(self.staging.database())))
    }

    /// Runs `statements` with the permissive settings of a load.
    fn run(&self, statements: impl Iterator<Item = String>) -> io::Result<()> {
        let (statements, mut errors) = (statements.collect::<Vec<_>>().join("\n"), Vec::new());
        if !statements.is_empty() {
            let sql = format!(
                "SET foreign_key_checks = 0, sql_mode = 'ALLOW_INVALID_DATES,NO_AUTO_VALUE_ON_ZERO';\n{statements}"
            );
            let collect_error =
                |line: &str| errors.extend(line.starts_with("ERROR").then(|| line.to_owned()));
            self.clients.run_forced(Some(self.staging.database()), sql.as_bytes(), collect_error)?;
        }
        if errors.is_empty() { Ok(()) } else { Err(io::Error::other(errors.join("\n"))) }
    }
}
