//! The work that Lifeboat does between a stored dump and the client: preparing it for a load, or comparing
//! it with what was loaded.

use std::io::{self, BufReader, Read};
use std::time::Instant;

use engine::base::monitor::Interrupt;
use engine::sys::child::Ending;
use engine::sys::command::{Cut, Finished, Input, Invocation};
use engine::sys::error::{SysError, SysResult};
use engine::text::escape;
use machine::action::task::REMARK;
use machine::action::through::{Staging, Through};

use crate::mysql::clients::{Clients, END, LENIENCE};
use crate::mysql::compare::{Verdict, compare};
use crate::mysql::within::Within;
use crate::mysql::{definers, filling, granting, needed_users, programs, tables, trial};

/// Runs `client` on `dump`. Differences are reported as a script would report them. `accounts` is what earlier commands
/// have printed as `Stdout::Accounts`.
pub fn run(
    through: &Through,
    dump: &mut (dyn Read + Send),
    accounts: &str,
    client: &Invocation,
    interrupt: &Interrupt,
) -> SysResult<Finished> {
    let begun = Instant::now();
    let mut dump = BufReader::with_capacity(256 << 10, dump);
    let load = |sql: &mut (dyn Read + Send)| {
        let mut framed = LENIENCE.as_bytes().chain(sql).chain(END.as_bytes());
        client.run(Input::Stream(&mut framed), Some(interrupt))
    };
    let mut whole = || {
        let mut text = Vec::new();
        let read = dump.read_to_end(&mut text);
        read.map(|_| text).map_err(|error| SysError::new("read", "the dump", error))
    };
    let clients = Clients { invocation: client, interrupt };
    let judged = |verdict| Ok(report(verdict, begun, interrupt));
    match through {
        Through::Tables(scope) => {
            let staging = Staging { scope: scope.clone(), ..Staging::default() };
            load(&mut tables::prepared(dump, &staging))
        }
        Through::Load(staging) => {
            let cleared = if staging.is_within { Within { clients, staging }.clear() } else { Ok(()) };
            judged(cleared.and_then(|()| filling::fill(dump, clients, staging)).map(Ok))
        }
        Through::SwapWithin { staging, replaced } => {
            judged(Within { clients, staging }.swap(replaced).map(Ok))
        }
        Through::Users { without } => match granting::grant(&whole()?, without, clients) {
            Ok(remark) => judged(Ok(Ok(()))).map(|finished| with_remark(finished, remark)),
            Err(error) => judged(Err(error)),
        },
        Through::Definers(scope) => {
            let stdout =
                Vec::from_iter(programs::definers(&programs::prepared(&whole()?, scope))).join(&b'\n');
            Ok(Finished { stdout, ..report(Ok(Ok(())), begun, interrupt) })
        }
        Through::NeededUsers { scopes, origin } => {
            let users = whole()?;
            match needed_users::restore(&String::from_utf8_lossy(&users), (scopes, accounts), origin, clients)
            {
                Ok(remarks) => {
                    judged(Ok(Ok(()))).map(|done| remarks.into_iter().map(Some).fold(done, with_remark))
                }
                Err(error) => judged(Err(error)),
            }
        }
        Through::NeededRoles => judged(Err(io::Error::other("only PostgreSQL has a file of roles"))),
        Through::Programs(scope) => {
            let dump = whole()?;
            let finished = create(&programs::prepared(&dump, scope), |mut sql| load(&mut sql))?;
            Ok(with_remark(finished, programs::silenced(&dump, scope)))
        }
        Through::StandIns => load(&mut programs::stand_ins(&whole()?).as_slice()),
        Through::Grants(scope) => load(&mut programs::grants(&whole()?, scope).as_slice()),
        Through::Trial(trial) => judged(trial::judge(trial, &whole()?, clients)),
        Through::TrialWithin(staging) => judged(trial::judge_within(staging, &whole()?, clients)),
        Through::Comparison(staging) => judged(compare(dump, clients, staging)),
    }
}

/// Creates stored programs. If the account may not set a program's definer, it becomes the definer itself.
fn create(sql: &[u8], load: impl Fn(&[u8]) -> SysResult<Finished>) -> SysResult<Finished> {
    let mut refused = Vec::new();
    for clause in programs::definers(sql) {
        refused.extend(
            load(&definers::probe(clause))?.stderr_tail.contains(definers::REFUSED).then_some(clause),
        );
    }
    let sql = programs::without_definers(sql, |clause| refused.contains(&clause));
    let finished = load(&sql)?;
    let remarks = refused.iter().map(|clause| {
        let clause = String::from_utf8_lossy(clause);
        format!("{REMARK}the restoring account may not set {clause}, so those views, routines, triggers and events now run with its own rights")
    });
    let lines: Vec<String> =
        finished.stderr_tail.lines().map(|error| programs::named(error, &sql, 2)).chain(remarks).collect();
    Ok(Finished { stderr_tail: escape::lines(&lines.join("\n")).to_string(), ..finished })
}

fn with_remark(mut finished: Finished, remark: Option<String>) -> Finished {
    finished.stderr_tail.extend(remark.map(|text| format!("\n{REMARK}{}", escape::text(&text))));
    finished
}

fn report(verdict: io::Result<Verdict>, begun: Instant, interrupt: &Interrupt) -> Finished {
    let (status, said) = match verdict {
        Ok(Ok(())) => (0, String::new()),
        Ok(Err((cause, differences))) => (cause.status(), differences),
        Err(error) => (1, error.to_string()),
    };
    Finished {
        ending: Ending::Exited(status),
        cut: (status != 0 && interrupt.is_set()).then_some(Cut::Interrupted),
        stdout: Vec::new(),
        is_stdout_cut: false,
        stderr_tail: escape::lines(&said).to_string(),
        elapsed: begun.elapsed(),
    }
}
