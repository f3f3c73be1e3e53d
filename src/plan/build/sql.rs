//! Turns a verification query into a database client command.

use crate::database::throwaway::Throwaway;
use crate::plan::build::component::ComponentContext;
use crate::plan::error::PlanError;
use crate::plan::file::model::{TargetKind, VerifyFile, Words};
use crate::plan::files::below;
use crate::plan::probe::Probe;
use crate::repo::snapshot::engine::Engine;
use crate::system::action::CommandLine;

/// The probe for `verify`. `servers` lists the temporary servers that the run starts.
pub fn probe(
    context: &ComponentContext<'_>,
    verify: &VerifyFile,
    servers: &[Throwaway],
) -> Result<Probe, PlanError> {
    let lacks = |key: &str| context.fault(format!("a verification lacks the key `{key}`"));
    let engine = verify.engine.as_deref().and_then(Engine::parse).ok_or_else(|| lacks("engine"))?;
    let query = verify.query.as_deref().ok_or_else(|| lacks("query"))?;
    let command = match engine {
        Engine::Sqlite => sqlite(context, verify, query)?,
        _ => client(context, verify, engine, query, server(context, verify, engine, servers)?),
    };
    Ok(Probe::Command { command, expect: verify.expect.clone(), contains: verify.contains.clone() })
}

fn is_engine(server: &Throwaway, engine: Engine) -> bool {
    match server.engine {
        Engine::Postgres | Engine::PostgresBase => engine == Engine::Postgres,
        _ => matches!(engine, Engine::Mysql | Engine::Mariadb),
    }
}

/// The temporary server that a query should go to, if any.
fn server<'s>(
    context: &ComponentContext<'_>,
    verify: &VerifyFile,
    engine: Engine,
    servers: &'s [Throwaway],
) -> Result<Option<&'s Throwaway>, PlanError> {
    let is_elsewhere = verify.host.is_some() || verify.port.is_some() || verify.inside;
    if context.file.target.kind != TargetKind::Sandbox || is_elsewhere && verify.dump.is_none() {
        return match &verify.dump {
            Some(_) => {
                Err(context.fault("a verification can use `dump` only in a sandbox; use `host` or `port`"))
            }
            None => Ok(None),
        };
    }
    let is_selected = |server: &&Throwaway| match &verify.dump {
        Some(name) => server.name == *name,
        None => true,
    };
    let found: Vec<&Throwaway> =
        servers.iter().filter(|server| is_engine(server, engine)).filter(is_selected).collect();
    match (found.as_slice(), &verify.dump) {
        (&[one], _) => Ok(Some(one)),
        ([], None) => Ok(None),
        ([], Some(name)) => Err(context.fault(format!(
            "no component before this one loads a dump {name:?} of {engine} into a server of the sandbox"
        ))),
        (several, _) => {
            let names: Vec<&str> = several.iter().map(|server| server.name.as_str()).collect();
            let names = names.join(", ");
            Err(context.fault(format!(
                "the sandbox has several servers of {engine}; set `dump` to one of \
                     {names}"
            )))
        }
    }
}

/// The client command for `server`. Without one, it connects to `host` or the machine's own server.
fn client(
    context: &ComponentContext<'_>,
    verify: &VerifyFile,
    engine: Engine,
    query: &str,
    server: Option<&Throwaway>,
) -> CommandLine {
    let is_postgres = engine == Engine::Postgres;
    let name = match (engine, server.map(|server| server.engine)) {
        (Engine::Postgres, _) => "psql",
        (_, Some(Engine::Mysql)) | (Engine::Mysql, None) => "mysql",
        _ => "mariadb",
    };
    let socket = server.map(Throwaway::socket);
    let host = socket.as_deref().or(verify.host.as_deref());
    let port = server.map_or(verify.port, |server| is_postgres.then_some(server.port));
    let user = verify.user.as_deref().or(server.map(Throwaway::user));
    let mut words = vec![server.map_or(name.to_owned(), |server| server.program(name))];
    if is_postgres {
        words.extend(["-X", "-A", "-t", "-q", "-w", "-v", "ON_ERROR_STOP=1", "-c", query].map(str::to_owned));
        words.extend(host.map(|host| format!("--host={host}")));
        words.extend(user.map(|user| format!("--username={user}")));
    } else {
        // The machine's configuration files apply only to its own server.
        words.extend(server.map(|_| "--no-defaults".to_owned()));
        words.extend(["--batch", "--skip-column-names", "--execute", query].map(str::to_owned));
        let flag = |host: &str| if host.starts_with('/') { "--socket" } else { "--host" };
        words.extend(host.map(|host| format!("{}={host}", flag(host))));
        words.extend(user.map(|user| format!("--user={user}")));
    }
    words.extend(port.map(|port| format!("--port={port}")));
    if is_postgres {
        let database = verify.database.as_deref().or(host.map(|_| "postgres"));
        words.extend(database.map(|name| format!("--dbname={name}")));
    } else {
        words.extend(verify.database.clone());
    }
    // The machine's own PostgreSQL uses peer authentication, so connect from the `postgres` account.
    let account = (is_postgres && host.is_none() && user.is_none()).then(|| "postgres".to_owned());
    let container = server.and_then(Throwaway::container);
    CommandLine { user: account, container, ..context.line(&Words(words), server.is_none() && verify.inside) }
}

fn sqlite(
    context: &ComponentContext<'_>,
    verify: &VerifyFile,
    query: &str,
) -> Result<CommandLine, PlanError> {
    let file = verify.database.as_deref().ok_or_else(|| {
        context.fault("a SQLite verification lacks the key `database` (the file's path under the root)")
    })?;
    let file = if verify.inside { file.to_owned() } else { below(context.root, file).display().to_string() };
    let words = ["sqlite3", "-readonly", "-batch", &file, query].map(str::to_owned).to_vec();
    Ok(context.line(&Words(words), verify.inside))
}
