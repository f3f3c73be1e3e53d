//! The driver of each engine.

use crate::database::cluster::driver::Cluster;
use crate::database::command::Program;
use crate::database::driver::{Daemon, Driver, Facts};
use crate::database::mysql::daemon::Mysql;
use crate::database::postgres::driver::Postgres;
use crate::database::redis::Redis;
use crate::database::sqlite::Sqlite;
use crate::repo::snapshot::engine::Engine;

pub fn driver(engine: Engine) -> &'static dyn Driver {
    match engine {
        Engine::Postgres => &Postgres,
        Engine::PostgresBase => &Cluster,
        Engine::Mysql => &Mysql(Engine::Mysql),
        Engine::Mariadb => &Mysql(Engine::Mariadb),
        Engine::Sqlite => &Sqlite,
        Engine::Redis => &Redis,
        Engine::Command => &Program,
    }
}

pub fn facts(engine: Engine) -> Facts {
    driver(engine).facts()
}

/// The running server into which a dump of `engine` is loaded, if it is loaded into one.
pub fn server(engine: Option<Engine>) -> Option<&'static dyn Daemon> {
    driver(engine.filter(|engine| engine.has_server())?).daemon()
}
