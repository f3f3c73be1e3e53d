//! The steps that move loaded tables into place.

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::dump_filter::DumpFilter;
use machine::action::task::LoadTask;
use machine::action::{CommandLine, PlanAction, StdinSource};
use machine::script;

use crate::mysql::catalogue::{name_among, name_equals, quote_identifier_sql, retarget_foreign_keys_query};
use crate::mysql::load::{RUN_FORCED, RUN_GENERATED, has_marker_condition};
use crate::mysql::staging::{LOADED_MARKER, PLACED_MARKER};
use crate::mysql::{literal, quoted};
use crate::restore::{LoadPlanner, StagingNames};

/// Runs the statements that a query returns, and fails at a timeout or a missing privilege.
const WAIT: &str = script!("wait.sh");

/// Fails unless a query says that the tables are in place.
const ENSURE_PLACED: &str = script!("placed.sh");

impl LoadPlanner<'_> {
    /// The move drops the live triggers first, and the server goes on with it even if the client is gone. So a
    /// long transaction is waited for here, where an interrupt changes nothing. Renaming a table to itself takes the
    /// same lock and privileges as the move, and is then refused.
    pub(super) fn mysql_wait(&self, stages: &[StagingNames]) -> PlanAction {
        let live: Vec<String> = stages.iter().map(|stage| name_equals("table_schema", &stage.name)).collect();
        let table =
            format!("{}, '.', {}", quote_identifier_sql("table_schema"), quote_identifier_sql("table_name"));
        let query = format!(
            "SELECT CONCAT('RENAME TABLE ', {table}, ' TO ', {table}, ';') FROM information_schema.tables \
             WHERE ({}) AND {} AND table_type <> 'VIEW'",
            live.join(" OR "),
            self.chosen_condition("table_name")
        );
        let command = self.with_client(WAIT, &[], None, StdinSource::Text(query));
        let title = "wait for the transactions that use the live tables".into();
        self.action(LoadTask::Wait, title, &[LoadTask::Preflight], vec![command])
    }

    /// Moves the new tables of a database into place, and the old ones out of the way, unless that was
    /// already done.
    fn mysql_move(&self, stage: &StagingNames) -> Vec<CommandLine> {
        let StagingNames { name, loaded, old, .. } = stage;
        let (its_name, its_old) = (quoted(name), quoted(old));
        let (mut before, mut replaced_clause) =
            (format!("CREATE DATABASE IF NOT EXISTS {its_name}; "), String::new());
        if self.target.replace {
            // An old database left by an earlier run may be referenced by other databases' foreign keys,
            // which are redirected below. Triggers are dropped below too, because a table with triggers
            // cannot change database.
            before.push_str(&format!(
                "SET FOREIGN_KEY_CHECKS = 0; DROP DATABASE IF EXISTS {its_old}; SET FOREIGN_KEY_CHECKS = 1; \
                 CREATE DATABASE {its_old}; "
            ));
            let (in_database, chosen) =
                (name_equals("table_schema", name), self.replaced_condition(stage, "table_name"));
            replaced_clause = format!("OR {in_database} AND {chosen}");
        }
        let drop_statements = |kind: &str, column_prefix: &str, condition: String| {
            let (schema, object) = (
                quote_identifier_sql(&format!("{column_prefix}_schema")),
                quote_identifier_sql(&format!("{column_prefix}_name")),
            );
            format!(
                "COALESCE((SELECT GROUP_CONCAT('DROP {kind} ', {schema}, '.', {object}, '; ' SEPARATOR '') \
                 FROM information_schema.{kind}s WHERE {condition}), '')"
            )
        };
        let in_loaded_database = name_equals("table_schema", loaded);
        // Drop whatever blocks the move: trial triggers, views named like a new table, and the live triggers.
        let exact_name = "CAST(IF(@@lower_case_table_names > 0, LOWER(table_name), table_name) AS BINARY)";
        let new_tables = format!(
            "SELECT {exact_name} FROM information_schema.tables WHERE {in_loaded_database} AND table_type <> 'VIEW'"
        );
        let obstacles = [
            drop_statements("trigger", "trigger", name_equals("trigger_schema", loaded)),
            drop_statements(
                "view",
                "table",
                format!("{} AND {exact_name} IN ({new_tables})", name_equals("table_schema", name)),
            ),
            drop_statements(
                "trigger",
                "trigger",
                format!(
                    "{} AND {}",
                    name_equals("trigger_schema", name),
                    self.replaced_condition(stage, "event_object_table")
                ),
            ),
        ];
        // The empty table for one that stays is dropped with the temporary database.
        let is_unwanted = format!(
            "{} AND {exact_name} IN (SELECT {exact_name} FROM information_schema.tables WHERE {} AND table_type <> 'VIEW')",
            name_among("table_name", &self.kept_tables(stage)),
            name_equals("table_schema", name)
        );
        let query = format!(
            "SET SESSION group_concat_max_len = 1073741824, sql_mode = ''; \
             SELECT CONCAT({before}, {obstacles}, 'RENAME TABLE ', \
             GROUP_CONCAT({schema}, '.', {table}, ' TO ', CASE WHEN table_schema = {name} THEN {its_old} \
             WHEN table_name = '{LOADED_MARKER}' THEN {schema} ELSE {its_name} END, '.', \
             IF(table_schema = {loaded} AND table_name = '{LOADED_MARKER}', '{PLACED_MARKER}', {table}) \
             ORDER BY table_schema = {loaded} SEPARATOR ', ')) FROM information_schema.tables \
             WHERE ({in_loaded_database} AND NOT ({is_unwanted}) {replaced_clause}) AND table_type <> 'VIEW' \
             HAVING SUM(table_schema = {loaded} AND table_name = '{LOADED_MARKER}') = 1",
            before = literal(&before),
            obstacles = if self.target.replace { obstacles.join(", ") } else { obstacles[0].clone() },
            schema = quote_identifier_sql("table_schema"),
            table = quote_identifier_sql("table_name"),
            name = literal(name),
            loaded = literal(loaded),
            its_old = literal(&its_old),
            its_name = literal(&its_name),
        );
        let mut commands = vec![self.with_client(RUN_GENERATED, &[&query], None, StdinSource::Nothing)];
        if self.target.replace {
            let external_reference = format!(
                "{} AND table_schema <> {}",
                name_equals("referenced_table_schema", old),
                literal(old)
            );
            let target = format!(
                "{}, '.', {}",
                literal(&its_name),
                quote_identifier_sql("key_column_usage.referenced_table_name")
            );
            let foreign_keys_query = retarget_foreign_keys_query(&external_reference, &target);
            commands.push(self.with_client(
                RUN_GENERATED,
                &[&foreign_keys_query],
                None,
                StdinSource::Nothing,
            ));
        }
        commands
    }

    pub(super) fn mysql_finalize(
        &self,
        file: &AttachedFile,
        stage: &StagingNames,
        needs: &[LoadTask],
        has_other_databases: bool,
    ) -> PlanAction {
        let (title_suffix, replaced) = if self.target.replace {
            (
                ", and the old ones out of the way; foreign keys to them are created again",
                self.replaced_condition(stage, "table_name"),
            )
        } else {
            ("", "FALSE".to_owned())
        };
        let title = format!("move the tables of {} into place{title_suffix}", stage.name);
        let stand_ins = if has_other_databases {
            self.mysql_program_files(stage, RUN_FORCED, &DumpFilter::StandIns)
        } else {
            Vec::new()
        };
        // Without its marker, a move does nothing. That is right only if an earlier attempt has done it.
        let follow_up = |is_within| {
            let placed = has_marker_condition(&self.staging(stage, is_within), PLACED_MARKER, "");
            let query = StdinSource::Text(format!(
                "SELECT {placed} OR {} AND {};\n",
                self.target.is_resuming,
                self.live_condition(stage)
            ));
            [vec![self.with_client(ENSURE_PLACED, &[], None, query)], stand_ins.clone()].concat()
        };
        let swap = self
            .filtered_client(file, DumpFilter::SwapWithin { staging: self.staging(stage, true), replaced });
        PlanAction {
            begins_swap: !self.target.is_temporary_server,
            other_way: self.in_database_branch(stage, None, [vec![swap], follow_up(true)].concat()),
            ..self.action(
                LoadTask::Finalize(stage.source.clone()),
                title,
                needs,
                [self.mysql_move(stage), follow_up(false)].concat(),
            )
        }
    }
}
