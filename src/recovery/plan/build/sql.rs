//! Turns a verification query into a database client command.

use database::driver::SqlQuery;
use database::engines;
use database::throwaway::ThrowawayServer;
use engine::repo::snapshot::engine::DatabaseEngine;
use machine::action::CommandLine;

use crate::plan::build::component::ComponentContext;
use crate::plan::error::PlanError;
use crate::plan::file::model::{PlanCommand, TargetKind, VerifySpec};
use crate::plan::files::path_under_root;
use crate::plan::probe::VerifyProbe;

/// The probe for `verify`. `servers` lists the temporary servers that the run starts.
pub(crate) fn probe(
    context: &ComponentContext<'_>,
    verify: &VerifySpec,
    servers: &[ThrowawayServer],
) -> Result<VerifyProbe, PlanError> {
    let missing_key = |key: &str| context.error(format!("a verification lacks the key `{key}`"));
    let engine =
        verify.engine.as_deref().and_then(DatabaseEngine::parse).ok_or_else(|| missing_key("engine"))?;
    let sql = verify.query.as_deref().ok_or_else(|| missing_key("query"))?;
    let (server, database) = if engine.is_embedded() {
        (None, Some(database_path(context, verify)?))
    } else {
        (find_server(context, verify, engine, servers)?, verify.database.clone())
    };
    // Without a temporary server, the query goes to `host` or the machine's own.
    let socket = server.map(ThrowawayServer::socket);
    let query = SqlQuery {
        sql,
        host: socket.as_deref().or(verify.host.as_deref()),
        port: server.map(|server| server.port).or(verify.port),
        user: verify.user.as_deref().or(server.map(ThrowawayServer::user)),
        database: database.as_deref(),
        is_temporary_server: server.is_some(),
    };
    let driver = engines::driver(server.map_or(engine, |server| server.engine));
    let CommandLine { mut argv, user, .. } =
        driver.query_command(&query).ok_or_else(|| missing_key("engine"))?;
    if let Some(server) = server {
        argv[0] = server.program(&argv[0]);
    }
    let line = context.command_line(&PlanCommand(argv), server.is_none() && verify.inside);
    let command = if engine.is_embedded() {
        line
    } else {
        CommandLine { user, container: server.and_then(ThrowawayServer::container), ..line }
    };
    Ok(VerifyProbe::Command { command, expect: verify.expect.clone(), contains: verify.contains.clone() })
}

fn is_engine(server: &ThrowawayServer, engine: DatabaseEngine) -> bool {
    engines::properties(server.engine).dialect == engines::properties(engine).dialect
}

/// The temporary server that a query should go to, if any.
fn find_server<'s>(
    context: &ComponentContext<'_>,
    verify: &VerifySpec,
    engine: DatabaseEngine,
    servers: &'s [ThrowawayServer],
) -> Result<Option<&'s ThrowawayServer>, PlanError> {
    let is_external = verify.host.is_some() || verify.port.is_some() || verify.inside;
    if context.file.target.kind != TargetKind::Sandbox || is_external && verify.dump.is_none() {
        return match &verify.dump {
            Some(_) => {
                Err(context.error("a verification can use `dump` only in a sandbox; use `host` or `port`"))
            }
            None => Ok(None),
        };
    }
    let is_selected = |server: &&ThrowawayServer| match &verify.dump {
        Some(name) => server.name == *name,
        None => true,
    };
    let candidates: Vec<&ThrowawayServer> =
        servers.iter().filter(|server| is_engine(server, engine)).filter(is_selected).collect();
    match (candidates.as_slice(), &verify.dump) {
        (&[one], _) => Ok(Some(one)),
        ([], None) => Ok(None),
        ([], Some(name)) => Err(context.error(format!(
            "no component before this one loads the {engine} dump {name:?} into a sandbox server"
        ))),
        (several, _) => {
            let names: Vec<&str> = several.iter().map(|server| server.name.as_str()).collect();
            let names = names.join(", ");
            Err(context.error(format!(
                "the sandbox has several {engine} servers; set `dump` to one of \
                     {names}"
            )))
        }
    }
}

/// The path of an embedded database, as its client sees it.
fn database_path(context: &ComponentContext<'_>, verify: &VerifySpec) -> Result<String, PlanError> {
    let file = verify.database.as_deref().ok_or_else(|| {
        context.error("a SQLite verification lacks the key `database` (the file's path under the root)")
    })?;
    Ok(if verify.inside {
        file.to_owned()
    } else {
        path_under_root(context.root, file).display().to_string()
    })
}
