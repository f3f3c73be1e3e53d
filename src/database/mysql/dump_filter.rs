//! The work that Lifeboat does between a stored dump and the client: preparing it for a load, or comparing
//! it with what was loaded.

use std::borrow::Cow;
use std::io::{self, BufReader, Read};
use std::time::Instant;

use engine::base::monitor::Interrupt;
use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, CommandOutput, Invocation, KillReason};
use engine::sys::error::{SysError, SysResult};
use engine::text::escape;
use machine::action::dump_filter::{DumpFilter, LoadScope, TableStaging};
use machine::action::task::REMARK_PREFIX;

use crate::mysql::clients::{ClientRunner, END_STATEMENT, PERMISSIVE_SETTINGS, error_code};
use crate::mysql::collations::{CollationMap, UNKNOWN_COLLATION, probe_statement};
use crate::mysql::compare::{CompareResult, compare};
use crate::mysql::in_database::InDatabaseLoad;
use crate::mysql::trial::MISSING_OBJECT_ERRORS;
use crate::mysql::{
    definers, grants, needed_users, origin, parallel_load, stored_programs, tables, trial, unsaved,
};

/// Runs `client` on `dump`. Differences are reported as a script would report them. `accounts` is what earlier commands
/// have printed as `StdoutHandling::Accounts`.
pub fn run(
    filter: &DumpFilter,
    dump: &mut (dyn Read + Send),
    accounts: &str,
    client: &Invocation,
    interrupt: &Interrupt,
) -> SysResult<CommandOutput> {
    let started = Instant::now();
    let mut dump = BufReader::with_capacity(256 << 10, dump);
    let load = |sql: &mut (dyn Read + Send)| {
        let mut framed = PERMISSIVE_SETTINGS.as_bytes().chain(sql).chain(END_STATEMENT.as_bytes());
        client.run(ChildInput::Stream(&mut framed), Some(interrupt))
    };
    let mut read_all = || {
        let mut text = Vec::new();
        let read = dump.read_to_end(&mut text);
        read.map(|_| text).map_err(|error| SysError::new("read", "the dump", error))
    };
    let clients = ClientRunner { invocation: client, interrupt };
    let to_output = |verdict| Ok(report(verdict, started, interrupt));
    let with_remarks = |result: io::Result<Vec<String>>| match result {
        Ok(remarks) => {
            Ok(remarks.into_iter().map(Some).fold(report(Ok(Ok(())), started, interrupt), with_remark))
        }
        Err(error) => to_output(Err(error)),
    };
    match filter {
        DumpFilter::Tables(scope) => {
            let staging = TableStaging { scope: scope.clone(), ..TableStaging::default() };
            load(&mut tables::load_sql(dump, &staging))
        }
        DumpFilter::Load(staging) => {
            let cleared =
                if staging.is_within { InDatabaseLoad { clients, staging }.clear() } else { Ok(()) };
            with_remarks(
                cleared.and_then(|()| parallel_load::load_tables(dump, clients, staging)).map(Vec::from_iter),
            )
        }
        DumpFilter::SwapWithin { staging, replaced } => {
            to_output(InDatabaseLoad { clients, staging }.swap(replaced).map(Ok))
        }
        DumpFilter::Users { without } => with_remarks(grants::apply_grants(&read_all()?, without, clients)),
        DumpFilter::Definers(scope) => {
            let stdout =
                Vec::from_iter(stored_programs::definers(&stored_programs::load_sql(&read_all()?, scope)))
                    .join(&b'\n');
            Ok(CommandOutput { stdout, ..report(Ok(Ok(())), started, interrupt) })
        }
        DumpFilter::UnsavedRows(staging) => with_remarks(unsaved::guard(dump, staging, clients)),
        DumpFilter::MarkNewServer(own) => {
            read_all()?;
            to_output(origin::mark_if_new(own, clients).map(Ok))
        }
        DumpFilter::NeededUsers { scopes, origin: own, without, is_last } => {
            let restored = needed_users::restore((&read_all()?, without), (scopes, accounts), own, clients);
            let unmarked = if *is_last && restored.is_ok() { origin::unmark(own, clients) } else { Ok(()) };
            with_remarks(unmarked.and(restored))
        }
        DumpFilter::NeededRoles => to_output(Err(io::Error::other("only PostgreSQL has a roles file"))),
        DumpFilter::Programs(scope) => {
            let (dump, load) = (read_all()?, |mut sql: &[u8]| load(&mut sql));
            let finished = create_all_programs(&with_known_collations(&dump, load)?, scope, load)?;
            Ok(with_remark(finished, stored_programs::disabled_events_remark(&dump, scope)))
        }
        DumpFilter::StandIns => {
            let sql = with_known_collations(&read_all()?, |mut sql| load(&mut sql))?;
            load(&mut stored_programs::stand_in_sql(&sql).as_slice())
        }
        DumpFilter::Grants(scope) => load(&mut stored_programs::grants(&read_all()?, scope).as_slice()),
        DumpFilter::Trial(trial) => to_output(trial::run_trial(trial, &read_all()?, clients)),
        DumpFilter::TrialWithin(staging) => {
            to_output(trial::run_trial_in_live_database(staging, &read_all()?, clients))
        }
        DumpFilter::Comparison(staging) => {
            let mut remark = None;
            to_output(compare(dump, clients, staging, &mut remark)).map(|output| with_remark(output, remark))
        }
    }
}

fn with_known_collations(sql: &[u8], load: impl Fn(&[u8]) -> SysResult<CommandOutput>) -> SysResult<Vec<u8>> {
    let has = |name: &str| {
        let probed = load(format!("{};", probe_statement(name)).as_bytes()).map_err(io::Error::other)?;
        Ok(!probed.stderr_tail.contains(UNKNOWN_COLLATION))
    };
    CollationMap::new(has)
        .apply(sql)
        .map(Cow::into_owned)
        .map_err(|error| SysError::new("load", "the dump", error))
}

/// Creates the stored programs of `dump`. A view whose table was left out of the backup may be missing afterwards.
fn create_all_programs(
    dump: &[u8],
    scope: &LoadScope,
    load: impl Fn(&[u8]) -> SysResult<CommandOutput> + Copy,
) -> SysResult<CommandOutput> {
    let sql = stored_programs::load_sql(dump, scope);
    let mut finished = create_programs(&stored_programs::without_views(&sql, &scope.dependent_views), load)?;
    let mut missing: Vec<&str> =
        scope.dependent_views.iter().filter(|_| scope.includes_all_tables()).map(String::as_str).collect();
    // One of them may read another, so each success gives the earlier ones a new try.
    let mut next = 0;
    while let Some(view) = missing.get(next) {
        let created = create_programs(&stored_programs::view_sql(&sql, view), load)?;
        let mut codes = created.stderr_tail.lines().filter_map(error_code);
        if codes.any(|code| MISSING_OBJECT_ERRORS.contains(&code)) {
            next += 1;
            continue;
        }
        missing.remove(std::mem::take(&mut next));
        let stderr_tail = format!("{}\n{}", finished.stderr_tail, created.stderr_tail).trim().to_owned();
        finished = CommandOutput { stderr_tail, ..if finished.is_success() { created } else { finished } };
    }
    let text =
        format!("these views of {} are not created, because the job leaves out what they read", scope.to);
    Ok(with_remark(finished, (!missing.is_empty()).then(|| format!("{text}: {}", missing.join(", ")))))
}

/// Creates stored programs. If the account may not set a program's definer, it becomes the definer itself.
fn create_programs(sql: &[u8], load: impl Fn(&[u8]) -> SysResult<CommandOutput>) -> SysResult<CommandOutput> {
    let mut refused = Vec::new();
    for clause in stored_programs::definers(sql) {
        refused.extend(
            load(&definers::probe_statements(clause))?
                .stderr_tail
                .contains(definers::DEFINER_DENIED)
                .then_some(clause),
        );
    }
    let sql = stored_programs::without_definers(sql, |clause| refused.contains(&clause));
    let finished = load(&sql)?;
    let remarks = refused.iter().map(|clause| {
        let clause = String::from_utf8_lossy(clause);
        format!("{REMARK_PREFIX}the restoring account may not set {clause}, so those views, routines, triggers and events now run \
            with that account's privileges")
    });
    let lines: Vec<String> = finished
        .stderr_tail
        .lines()
        .map(|error| stored_programs::annotate_error(error, &sql, 2))
        .chain(remarks)
        .collect();
    Ok(CommandOutput { stderr_tail: escape::lines(&lines.join("\n")).to_string(), ..finished })
}

fn with_remark(mut finished: CommandOutput, remark: Option<String>) -> CommandOutput {
    finished.stderr_tail.extend(remark.map(|text| format!("\n{REMARK_PREFIX}{}", escape::text(&text))));
    finished
}

fn report(result: io::Result<CompareResult>, started: Instant, interrupt: &Interrupt) -> CommandOutput {
    let (status, stderr) = match result {
        Ok(Ok(())) => (0, String::new()),
        Ok(Err((cause, differences))) => (cause.status(), differences),
        Err(error) => (1, error.to_string()),
    };
    CommandOutput {
        exit: ExitReason::Exited(status),
        kill_reason: (status != 0 && interrupt.is_set()).then_some(KillReason::Interrupted),
        stdout: Vec::new(),
        is_stdout_truncated: false,
        stderr_tail: escape::lines(&stderr).to_string(),
        elapsed: started.elapsed(),
    }
}
