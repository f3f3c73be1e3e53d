//! The driver of each engine.

use engine::repo::snapshot::engine::Engine;

use crate::cluster::driver::Cluster;
use crate::command::Program;
use crate::driver::{Daemon, Driver, Facts};
use crate::mysql::daemon::Mysql;
use crate::postgres::driver::Postgres;
use crate::redis::Redis;
use crate::sqlite::Sqlite;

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
