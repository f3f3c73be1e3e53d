//! The driver of each engine.

use engine::repo::snapshot::engine::DatabaseEngine;

use crate::cluster::driver::BaseBackupDriver;
use crate::command::CommandDriver;
use crate::driver::{DatabaseDriver, EngineProperties, ServerControl};
use crate::mysql::daemon::MysqlDriver;
use crate::postgres::driver::PostgresDriver;
use crate::redis::RedisDriver;
use crate::sqlite::SqliteDriver;

pub fn driver(engine: DatabaseEngine) -> &'static dyn DatabaseDriver {
    match engine {
        DatabaseEngine::Postgres => &PostgresDriver,
        DatabaseEngine::PostgresBase => &BaseBackupDriver,
        DatabaseEngine::Mysql => &MysqlDriver(DatabaseEngine::Mysql),
        DatabaseEngine::Mariadb => &MysqlDriver(DatabaseEngine::Mariadb),
        DatabaseEngine::Sqlite => &SqliteDriver,
        DatabaseEngine::Redis => &RedisDriver,
        DatabaseEngine::Command => &CommandDriver,
    }
}

pub fn properties(engine: DatabaseEngine) -> EngineProperties {
    driver(engine).properties()
}

/// The running server into which a dump of `engine` is loaded, if it is loaded into one.
pub fn server(engine: Option<DatabaseEngine>) -> Option<&'static dyn ServerControl> {
    driver(engine.filter(|engine| engine.has_server())?).server_control()
}
