//! PostgreSQL: loads each database under a temporary name, verifies it, and then swaps it with the existing
//! database by renaming both.
//!
//! No existing data is changed until the last step, which is a single transaction, so a failed or interrupted
//! load leaves the old database in use. A database is restored even if other databases or the roles fail: any
//! missing role that it needs is created without a password. The temporary name of a fully loaded database
//! includes the snapshot id, so the next attempt can find it and resume.
//!
//! The databases `postgres` and `template1` are the exception, because every server has them: they are filled
//! in place, each in one transaction. Single tables are loaded and verified in a temporary database too, and
//! then loaded once more into the live one.
//!
//! Some databases cannot be swapped: the account may create none, or an extension would not survive the rename
//! (`way.sh`). The same three steps then create it if it is missing, compare a load that is rolled back, and commit a
//! second one (`direct.sh`).
//!
//! The work is done by the POSIX shell scripts in `postgres/`, which need only what a server's container has.

mod compare;
mod globals;

use engine::repo::snapshot::attachment::AttachedFile;
use machine::action::task::{EXIT_STATUS_VARIABLES, LoadTask};
use machine::action::{ActionOperation, CommandLine, DoneCheck, Fallback, PlanAction, StdoutHandling};
use machine::script;

use crate::postgres::parallel_load::UNORDERED;
use crate::postgres::records::{PARTIAL_KEY_PREFIX, is_selective_dump};
use crate::postgres::roles::literal;
use crate::postgres::{RUN_QUERY, conninfo};
use crate::restore::{LoadPlanner, LoadRequestError, StagingNames, invalid_request};

/// The maintenance database, which always exists and is used for connecting.
const MAINTENANCE_DATABASE: &str = "postgres";
pub(crate) const DEFAULT_DATABASES: [&str; 2] = [MAINTENANCE_DATABASE, "template1"];

/// Up to this size of a dump, keeping the order of rows costs only seconds.
const ORDERED_MAX_BYTES: u64 = 512 << 20;

const SERVER: &str = include_str!("load/server.sh");
const ARCHIVE: &str = include_str!("load/archive.sh");
const MAKE_ROLES: &str = include_str!("load/make_roles.sh");
const DESCRIBE: &str = include_str!("load/describe.sh");
const CHOOSE: &str = include_str!("load/choose.sh");
const DROP: &str = include_str!("load/drop.sh");
const LOAD: &str = include_str!("load/load.sh");
const FILL: &str = include_str!("load/fill.sh");
const TABLES: &str = include_str!("load/tables.sh");
const ROWS: &str = include_str!("load/rows.sh");
const OBJECTS: &str = include_str!("load/objects.sh");
const PLACE: &str = include_str!("load/place.sh");
const COMMIT: &str = include_str!("load/commit.sh");
const EXCLUDE: &str = include_str!("load/leave_out.sh");
const UNSAVED: &str = include_str!("load/unsaved.sh");
const UNSAVED_GUARD: &str = include_str!("load/unsaved_guard.sh");
const REVOKED: &str = include_str!("load/revoked.sh");
const ORIGIN: &str = include_str!("load/origin.sh");
const ADOPT: &str = include_str!("load/adopt.sh");
const JOBS: &str = include_str!("load/jobs.sh");
const GENERATION: &str = include_str!("load/generation.sh");
const CHOOSE_STRATEGY: &str = include_str!("load/way.sh");
/// What a script needs to load directly, if that strategy is chosen.
const DIRECT_LOAD_PARTS: [&str; 9] = [
    CHOOSE_STRATEGY,
    REVOKED,
    EXCLUDE,
    MAKE_ROLES,
    ADOPT,
    DESCRIBE,
    include_str!("load/empty.sh"),
    include_str!("load/renew.sh"),
    include_str!("load/direct.sh"),
];

/// Fails if any of the databases that its arguments name is already in use.
const FAIL_IF_ANY_EXISTS: &str = script!("load/none_exists.sh");

/// Fails if the database `$1` exists.
const TOO_OLD_TO_RENEW: &str = script!("load/too_old_to_renew.sh");

/// True for a database that every server has.
fn is_default_database(name: &str) -> bool {
    DEFAULT_DATABASES.contains(&name)
}

impl LoadPlanner<'_> {
    pub(crate) fn postgres_actions(&self) -> Result<Vec<PlanAction>, LoadRequestError> {
        if let Some(name) = self.target.rename.as_deref().filter(|name| is_default_database(name)) {
            return invalid_request(format!(
                "every server has a database {name}: choose another name with --as"
            ));
        }
        let (in_place, staged): (Vec<&AttachedFile>, Vec<&AttachedFile>) = self
            .chosen_dumps()?
            .into_iter()
            .partition(|file| is_default_database(&file.subject) && !self.is_copy_or_tables());
        let stages: Vec<StagingNames> = staged.iter().map(|file| self.staging_names(&file.subject)).collect();
        let mut actions = vec![self.postgres_preflight(&staged, &stages, &in_place)];
        actions.extend(self.postgres_globals(&self.chosen_dumps()?));
        let ids = |actions: &[PlanAction]| actions.iter().map(|action| action.id.clone()).collect::<Vec<_>>();
        let global_ids = ids(&actions[1..]);
        let mut finalize_actions = Vec::new();
        for (file, stage) in staged.iter().zip(&stages) {
            actions.push(PlanAction { after: global_ids.clone(), ..self.postgres_load(file, stage) });
            actions.push(self.postgres_compare(file, Some(stage)));
            finalize_actions.push(self.keeping_revocations(self.postgres_finalize(file, stage)));
        }
        // Load all databases before renaming any, so that an interrupted run can reuse what it has loaded.
        let load_ids = ids(&actions);
        actions.extend(
            finalize_actions.into_iter().map(|place| PlanAction { after: load_ids.clone(), ..place }),
        );
        for file in in_place {
            actions.push(PlanAction {
                after: ids(&actions),
                ..self.keeping_revocations(self.postgres_load_in_place(file))
            });
            actions.push(self.postgres_compare(file, None));
        }
        // The check of existing roles comes last, because a plan may stop at the first failure.
        let earlier_ids = ids(&actions);
        actions.extend(self.postgres_compare_roles().map(|kept| PlanAction { after: earlier_ids, ..kept }));
        Ok(actions)
    }

    /// True if a copy or some tables are wanted, rather than the databases as they were.
    fn is_copy_or_tables(&self) -> bool {
        self.target.rename.is_some() || !self.target.tables.is_empty()
    }

    /// The server's host, or the directory of its socket.
    fn postgres_host(&self) -> &Option<String> {
        if self.target.socket.is_some() { &self.target.socket } else { &self.target.host }
    }

    /// A `psql` command that connects to `database` and stops at the first error.
    fn psql(&self, database: &str) -> CommandLine {
        let (target, host) = (self.target, self.postgres_host());
        let server =
            target.flags(&[("--host", host), ("--port", &target.port), ("--username", &target.user)]);
        let name = format!("--dbname={}", conninfo(database));
        let args = ["--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--no-password"].into_iter();
        let args = args.chain(["--set=ON_ERROR_STOP=1", "--set=SHOW_CONTEXT=never"]);
        let args = args.chain(server.iter().map(String::as_str)).chain([name.as_str()]);
        let command = target.command("psql", args).with_env("PGCLIENTENCODING", "SQL_ASCII");
        match &target.credentials_file {
            Some(file) => command.with_env("PGPASSFILE", file),
            None => command,
        }
    }

    /// The script of `parts`, after `server.sh`. Comments are left out, because plans and `--dry-run` show it.
    fn server_script(&self, parts: &[&str], args: &[&str]) -> CommandLine {
        let lines =
            [EXIT_STATUS_VARIABLES, SERVER].into_iter().chain(parts.iter().copied()).flat_map(str::lines);
        let lines: Vec<&str> =
            lines.filter(|line| !line.is_empty() && !line.trim_start().starts_with('#')).collect();
        let target = self.target;
        let bin = target.bin_dir.as_ref().map(|dir| format!("{}/", dir.trim_end_matches('/')));
        let server = [&bin, self.postgres_host(), &target.port, &target.user];
        let mut all_args: Vec<&str> = server.map(|word| word.as_deref().unwrap_or_default()).into();
        all_args.extend(args);
        let psql = self.psql(MAINTENANCE_DATABASE);
        let command =
            CommandLine { user: psql.user, env: psql.env, ..target.script(&lines.join("\n"), &all_args) };
        let command = if target.is_drill() { command.with_env("IS_REHEARSAL", "1") } else { command };
        self.job_database().into_iter().fold(command, |command, name| command.with_env("JOB_DATABASE", name))
    }

    /// The database that the job has connected to first, if that was not the usual one.
    fn job_database(&self) -> Option<&str> {
        self.attachment.details.get("only").filter(|_| !self.target.is_temporary_server)?.split(", ").next()
    }

    /// Runs `query`, which is about the whole server.
    fn server_query(&self, query: impl Into<String>) -> CommandLine {
        let command = self.job_database().map(|_| self.server_script(&["sql \"$lobby\""], &[]));
        command.unwrap_or_else(|| self.psql(MAINTENANCE_DATABASE)).with_stdin(query.into())
    }

    fn is_selective(&self) -> bool {
        is_selective_dump(self.attachment)
    }

    /// How to treat the contents of a live database; see `way.sh`.
    fn existing_data_policy(&self) -> &'static str {
        match (self.target.is_resuming, self.target.replace) {
            // Single tables are tried in a database of their own, if one can be created.
            _ if !self.target.tables.is_empty() => "replace",
            (true, _) => "keep",
            (_, true) if self.is_selective() => "renew",
            (_, true) => "replace",
            _ => "refuse",
        }
    }

    /// Sets the variables that describe the database of `stage` to `way.sh`.
    fn with_strategy_variables(&self, stage: &StagingNames, command: CommandLine) -> CommandLine {
        command
            .with_env("FINAL", if self.compares_rows() { &stage.name } else { "" })
            .with_env("STAGED", &stage.loaded)
            .with_env("OCCUPANT", self.existing_data_policy())
            // The subscriptions of a copy would name the slots of the original, and drop them when it is dropped.
            .with_env("IS_COPY", flag(stage.name != stage.source))
            .with_env("ORIGINAL", if stage.name == stage.source { "" } else { &stage.source })
    }

    /// Like `server_script`, after `archive.sh`, with the dump `file` on standard input and the chosen tables last.
    fn dump_script(&self, file: &AttachedFile, parts: &[&str], args: &[&str]) -> CommandLine {
        let (dump_major, bin_dir) = self.pg_dump_version();
        let (mut script, mut all_args) = (vec![ARCHIVE], vec![dump_major.as_str(), bin_dir]);
        let finds_unsaved = parts.contains(&EXCLUDE) || parts.contains(&UNSAVED_GUARD);
        script.extend((finds_unsaved || !self.target.tables.is_empty()).then_some(CHOOSE));
        script.extend(finds_unsaved.then_some(UNSAVED));
        script.extend(parts.contains(&TABLES).then_some(REVOKED));
        script.extend(parts);
        all_args.extend(args);
        all_args.extend(self.target.tables.iter().map(String::as_str));
        CommandLine { stdin: self.stdin_from(&file.path), ..self.server_script(&script, &all_args) }
            .with_env("IS_SELECTIVE", flag(self.is_selective()))
    }

    /// An action that creates tables. `commands` is passed `--no-tablespaces` if the tablespaces could not be created,
    /// and in a drill, where their directories belong to the machine's real server.
    fn with_tablespace_fallback(
        &self,
        action: PlanAction,
        commands: impl Fn(&str) -> Vec<CommandLine>,
    ) -> PlanAction {
        let (option, is_drill) = ("--no-tablespaces", self.target.is_drill());
        let fallback = self.files("tablespaces").next().filter(|_| !is_drill).map(|_| Fallback {
            without: LoadTask::Tablespaces.id(&self.attachment.name),
            commands: commands(option),
        });
        PlanAction { fallback, operation: commands(if is_drill { option } else { "" }).into(), ..action }
    }

    /// Checks that the server responds and, unless replacing or resuming, that the databases do not exist. A replacement
    /// must lose no rows that the job leaves out.
    fn postgres_preflight(
        &self,
        files: &[&AttachedFile],
        stages: &[StagingNames],
        in_place: &[&AttachedFile],
    ) -> PlanAction {
        let mut commands = vec![self.server_query("SELECT 1;\n")];
        if !self.target.tables.is_empty() {
            let dumps = files.iter().zip(stages);
            commands.extend(dumps.map(|(file, stage)| self.postgres_tables("look", file, stage, "")));
        } else if !self.target.replace && !self.target.is_resuming && !stages.is_empty() {
            let names = stages.iter().map(|stage| stage.name.as_str());
            let names: Vec<&str> = [flag(self.compares_rows())].into_iter().chain(names).collect();
            commands.push(self.server_script(&[CHOOSE_STRATEGY, FAIL_IF_ANY_EXISTS], &names));
        } else if self.existing_data_policy() == "renew" && !self.compares_rows() {
            commands
                .extend(stages.iter().map(|stage| self.server_script(&[TOO_OLD_TO_RENEW], &[&stage.name])));
        }
        let policy = self.existing_data_policy();
        let staged = files.iter().zip(stages).map(|(file, stage)| (file, &stage.name, policy));
        let all = staged.chain(in_place.iter().map(|file| (file, &file.subject, "renew")));
        for (file, name, policy) in all.filter(|(_, _, policy)| self.target.replace && *policy != "keep") {
            let partial = self.attachment.details.get(&format!("{PARTIAL_KEY_PREFIX}{}", file.subject));
            let guard = self.dump_script(
                file,
                &[MAKE_ROLES, UNSAVED_GUARD],
                &[name, partial.map_or("", String::as_str)],
            );
            commands.push(guard.with_env("OCCUPANT", policy));
        }
        self.action(LoadTask::Preflight, "inspect the server".into(), &[], commands)
    }

    /// Lets the commands of `action` know whether the server is the dump's own.
    fn with_origin(&self, mut action: PlanAction) -> PlanAction {
        let question =
            CommandLine { stdout: StdoutHandling::Server, ..self.server_script(&[ORIGIN], &[RUN_QUERY]) };
        action.fallback.iter_mut().for_each(|fallback| fallback.commands.insert(0, question.clone()));
        if let ActionOperation::Run { commands } = &mut action.operation {
            commands.insert(0, question);
        }
        PlanAction { origin: Some(Box::new(self.origin("system_identifier"))), ..action }
    }

    /// Keeps `action`, which puts a database in place, from granting what the own server has revoked in the live one,
    /// or in the original of a copy.
    fn keeping_revocations(&self, action: PlanAction) -> PlanAction {
        if self.target.replace || self.target.rename.is_some() { self.with_origin(action) } else { action }
    }

    /// Prints 1 if the server has the database `name` or, for one that is not swapped, anything in it.
    pub(crate) fn postgres_has_database(&self, name: &str) -> CommandLine {
        if is_default_database(name) {
            self.psql(name).with_stdin(has_objects_query())
        } else {
            self.server_script(
                &[
                    CHOOSE_STRATEGY,
                    r#"if is_taken "$1" || { [ -n "$there" ] && ! cannot_swap "$1"; }; then echo 1; fi"#,
                ],
                &[name],
            )
        }
    }

    /// The names that a database may have once it is loaded, the likeliest first.
    fn loaded_names<'s>(&self, stage: &'s StagingNames) -> Vec<&'s str> {
        let mut names = vec![stage.loaded.as_str()];
        names.extend(self.target.accept_errors.then_some(stage.flawed.as_str()));
        // An interrupted run may already have given the database its final name.
        names.extend(self.target.is_resuming.then_some(stage.name.as_str()));
        names
    }

    fn postgres_load(&self, file: &AttachedFile, stage: &StagingNames) -> PlanAction {
        let target = self.target;
        let (is_parallel, jobs) = (self.is_parallel(file), self.jobs());
        let parallel_mode =
            if is_parallel && file.bytes > ORDERED_MAX_BYTES { UNORDERED } else { flag(is_parallel) };
        let query =
            format!("SELECT least(count(*), 1) FROM {};\n", databases_among_sql(&self.loaded_names(stage)));
        let check = DoneCheck::Prints { command: self.server_query(query), text: "1".into() };
        let title = format!("load {}", self.subject(stage));
        let action =
            self.action(LoadTask::Load(stage.source.clone()), title, &[LoadTask::Preflight], Vec::new());
        self.with_tablespace_fallback(PlanAction { check: Some(check), ..action }, |spaces| {
            let pass = |pass: &str| {
                let args =
                    [pass, &stage.prefix, &stage.loading, &target.snapshot, parallel_mode, &jobs, spaces];
                self.with_strategy_variables(
                    stage,
                    self.dump_script(
                        file,
                        &[CHOOSE_STRATEGY, EXCLUDE, MAKE_ROLES, ADOPT, JOBS, DESCRIBE, DROP, LOAD],
                        &args,
                    ),
                )
            };
            if !is_parallel {
                return vec![pass("first"), pass("second")];
            }
            let first_pass = CommandLine { stdout: StdoutHandling::SharedRows, ..pass("first") };
            vec![first_pass, self.worker(&stage.loading), pass("rest"), pass("second")]
        })
    }

    /// The number of connections that the user has asked for, if any.
    fn jobs(&self) -> String {
        self.target.jobs.map(|jobs| jobs.to_string()).unwrap_or_default()
    }

    /// One of the connections that share the work on `database`. It uses the programs that can read the dump.
    fn worker(&self, database: &str) -> CommandLine {
        let (dump_major, bin_dir) = self.pg_dump_version();
        self.server_script(&[ARCHIVE, "widen_buffers; sql \"$1\""], &[&dump_major, bin_dir, database])
    }

    /// The major version of the `pg_dump` that wrote the dump, and its directory.
    fn pg_dump_version(&self) -> (String, &str) {
        let bin_dir = self.attachment.details.get("bin_dir").map_or("", String::as_str);
        (major_version(self.attachment.tool.as_deref()).unwrap_or(0).to_string(), bin_dir)
    }

    /// What is restored, for titles.
    fn subject(&self, stage: &StagingNames) -> String {
        match self.target.tables.as_slice() {
            [] => format!("the database {}", stage.source),
            [table] => format!("the table {table} of {}", stage.source),
            tables => format!("the tables {} of {}", tables.join(", "), stage.source),
        }
    }

    fn postgres_load_in_place(&self, file: &AttachedFile) -> PlanAction {
        let (target, name) = (self.target, &file.subject);
        let title = format!("load the database {name}");
        let action = self.action(LoadTask::Load(name.clone()), title, &[LoadTask::Preflight], Vec::new());
        let overwrites = self.overwrite_guard(Some(self.server_script(&[GENERATION], &[name, ""])));
        self.with_tablespace_fallback(PlanAction { overwrites, ..action }, |spaces| {
            let existing_policy = if target.replace || target.is_resuming { "renew" } else { "share" };
            let args = [flag(target.accept_errors), spaces, &has_objects_query()];
            let fill = self.dump_script(file, &[&DIRECT_LOAD_PARTS[..], &[FILL]].concat(), &args);
            vec![fill.with_env("FINAL", name).with_env("OCCUPANT", existing_policy).with_env("IS_COPY", "")]
        })
    }

    fn postgres_tables(
        &self,
        mode: &str,
        file: &AttachedFile,
        stage: &StagingNames,
        tablespace_option: &str,
    ) -> CommandLine {
        self.dump_script(file, &[ROWS, TABLES], &self.table_arguments(mode, stage, tablespace_option))
    }

    fn table_arguments<'w>(
        &self,
        mode: &'w str,
        stage: &'w StagingNames,
        tablespace_option: &'w str,
    ) -> [&'w str; 6] {
        let target = self.target;
        [
            mode,
            &stage.name,
            flag(target.rename.is_some()),
            flag(target.replace),
            flag(target.accept_errors),
            tablespace_option,
        ]
    }

    fn postgres_finalize(&self, file: &AttachedFile, stage: &StagingNames) -> PlanAction {
        let (task, needs) =
            (LoadTask::Finalize(stage.source.clone()), [LoadTask::Verify(stage.source.clone())]);
        let flawed = if self.target.accept_errors { stage.flawed.as_str() } else { "" };
        let place_command = |existing_policy: &str| {
            self.server_script(
                &[DROP, PLACE],
                &[&stage.name, &stage.loaded, flawed, &stage.old, existing_policy],
            )
        };
        let generation = self.server_script(
            &[CHOOSE_STRATEGY, GENERATION],
            &[&stage.name, flag(self.target.tables.is_empty())],
        );
        let overwrites = self.overwrite_guard(Some(self.with_strategy_variables(stage, generation)));
        let action = |title| PlanAction { overwrites, ..self.action(task, title, &needs, Vec::new()) };
        if !self.target.tables.is_empty() {
            let title = format!("bring {} into {}", self.subject(stage), stage.name);
            return self.with_tablespace_fallback(action(title), |spaces| {
                let objects = self.dump_script(file, &[OBJECTS], &[&stage.name]);
                vec![self.postgres_tables("bring", file, stage, spaces), place_command("keep"), objects]
            });
        }
        let existing_policy = if self.existing_data_policy() == "renew" { "keep" } else { "replace" };
        let (existing_policy, title_suffix) =
            if self.target.replace { (existing_policy, ", and drop what it replaces") } else { ("", "") };
        let title = format!("put the database {} in place{title_suffix}", stage.name);
        self.with_tablespace_fallback(action(title), |spaces| {
            let script = [&DIRECT_LOAD_PARTS[..], &[DROP, COMMIT]].concat();
            vec![
                self.with_strategy_variables(
                    stage,
                    self.dump_script(
                        file,
                        &script,
                        &[flag(self.target.accept_errors), spaces, flawed, &stage.old, &stage.name],
                    ),
                ),
                place_command(existing_policy),
            ]
        })
    }
}

/// A boolean script parameter; empty means false.
fn flag(is_set: bool) -> &'static str {
    if is_set { "1" } else { "" }
}

/// The first number in `15.4` or `pg_dump (PostgreSQL) 18.1`.
fn major_version(version: Option<&str>) -> Option<u32> {
    version?.split(|c: char| !c.is_ascii_digit()).find(|digits| !digits.is_empty())?.parse().ok()
}

/// A query that gives 1 if anything was created in the database. Lower object ids are the server's own.
fn has_objects_query() -> String {
    let catalog_checks = ["class", "proc", "type", "namespace"]
        .map(|catalog| format!("EXISTS (SELECT FROM pg_catalog.pg_{catalog} WHERE oid >= 16384)"));
    format!("SELECT ({})::int;\n", catalog_checks.join(" OR "))
}

/// The part of a query after `FROM` that selects the existing databases among `names`.
fn databases_among_sql(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| literal(name)).collect();
    format!("pg_database WHERE datname IN ({})", names.join(", "))
}
