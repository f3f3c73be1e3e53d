//! Asks a server of MySQL or MariaDB what `crate::origin` needs to know.
//!
//! Users are restored after the tables, whose load advances the server's position. So the restore asks before it loads, and
//! leaves a server from the dump's image an empty database as a marker, until the users are there.

use std::collections::BTreeMap;
use std::io;

use engine::base::hex;
use machine::action::dump_filter::DumpOrigin;

use crate::mysql::clients::ClientRunner;
use crate::origin::{LiveServer, ServerRun};

/// The detail of a dump with the result of [`server_id_query`].
pub(crate) const SERVER_ID_KEY: &str = "server_id";

/// Prints the rows for [`parse_run`]. It needs no privileges, and servers leave out the names that they lack.
pub(crate) const RUN_QUERY: &str = "SELECT 'now', UNIX_TIMESTAMP(); SHOW GLOBAL STATUS WHERE Variable_name IN ('Uptime', \
    'Innodb_lsn_current', 'Innodb_lsn_flushed', 'Innodb_os_log_written', 'Innodb_redo_log_flushed_to_disk_lsn', 'wsrep_last_committed'); \
    SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'hostname', 'port', 'socket', 'datadir', 'gtid_slave_pos', 'gtid_current_pos')";

const IS_EMPTY_QUERY: &str = "SELECT NOT EXISTS (SELECT 1 FROM information_schema.tables \
    WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema'))";

/// From this release of MariaDB on, `Innodb_os_log_written` is the distance from the LSN at startup.
const LOG_WRITTEN_IS_LSN_SINCE: [u32; 2] = [10, 8];

/// The query for an id that lasts as long as the data directory. MariaDB has no id, but knows when its tables were
/// made.
pub(crate) fn server_id_query(is_mariadb: bool) -> &'static str {
    if is_mariadb {
        "SELECT UNIX_TIMESTAMP(MIN(create_time)) FROM information_schema.tables WHERE table_schema = 'mysql' AND engine <> 'CSV'"
    } else {
        "SELECT @@server_uuid"
    }
}

pub(crate) fn parse_run(rows: Vec<Vec<String>>) -> Option<ServerRun> {
    let pairs = rows.into_iter().filter_map(|row| <[String; 2]>::try_from(row).ok());
    let values: BTreeMap<String, String> = pairs.map(|[name, value]| (name.to_lowercase(), value)).collect();
    let text = |name: &str| values.get(name).map_or("", String::as_str);
    let number = |name: &str| text(name).parse::<i64>().ok().and_then(|number| u64::try_from(number).ok());
    let release =
        Vec::from_iter(text("version").split('.').take(2).filter_map(|part| part.parse::<u32>().ok()));
    let start_position = number("innodb_lsn_current")
        .zip(number("innodb_os_log_written"))
        .filter(|_| release[..] >= LOG_WRITTEN_IS_LSN_SINCE[..])
        .and_then(|(current, written)| current.checked_sub(written));
    let sequence_numbers =
        text("gtid_current_pos").split(',').filter_map(|id| id.rsplit('-').next()?.parse().ok());
    let (now, galera) =
        (text("now").parse::<i64>().ok()?, number("wsrep_last_committed").filter(|count| *count > 0));
    Some(ServerRun {
        now,
        started: now - text("uptime").parse::<i64>().ok()?,
        place: ["hostname", "port", "socket", "datadir"].map(text).join(" "),
        position: Vec::from_iter(
            number("innodb_lsn_flushed").or(number("innodb_redo_log_flushed_to_disk_lsn")),
        ),
        start_position: Vec::from_iter(start_position),
        is_replica: galera.is_some() || !text("gtid_slave_pos").is_empty(),
        log_position: galera.unwrap_or_else(|| sequence_numbers.fold(0, u64::saturating_add)),
    })
}

fn live_server(clients: ClientRunner<'_>) -> io::Result<LiveServer> {
    let id = clients.query(server_id_query(clients.is_mariadb()?))?.concat().concat();
    Ok(LiveServer {
        id: Some(id).filter(|id| id != "NULL"),
        run: parse_run(clients.query(RUN_QUERY)?),
        is_empty: clients.query(IS_EMPTY_QUERY)?.concat() == ["1"],
    })
}

/// Backups skip a database with such a name.
fn marker(origin: &DumpOrigin) -> String {
    let hash = blake3::hash(format!("{:?} {:?}", origin.id, origin.run).as_bytes());
    format!("new_server_lifeboat_{}", hex::encode(&hash.as_bytes()[..4]))
}

pub(crate) fn is_own_server(origin: &DumpOrigin, clients: ClientRunner<'_>) -> io::Result<bool> {
    let query = format!("SELECT 1 FROM information_schema.schemata WHERE schema_name = '{}'", marker(origin));
    Ok(clients.query(&query)?.is_empty() && live_server(clients)?.is_origin(origin))
}

/// Marks a server that a load could make look like the dump's own. An account that may not do so can restore no users either.
pub(crate) fn mark_if_new(origin: &DumpOrigin, clients: ClientRunner<'_>) -> io::Result<()> {
    let live = live_server(clients)?;
    if live.has_id_of(origin) && !live.is_origin(origin) {
        clients.forced_output(format!("CREATE DATABASE IF NOT EXISTS {};", marker(origin)).as_bytes())?;
    }
    Ok(())
}

pub(crate) fn unmark(origin: &DumpOrigin, clients: ClientRunner<'_>) -> io::Result<()> {
    if !clients.query(&format!("SHOW DATABASES LIKE '{}'", marker(origin)))?.is_empty() {
        clients.query(&format!("DROP DATABASE {}", marker(origin)))?;
    }
    Ok(())
}
