//! Redis (and Valkey) with `redis-cli --rdb -`: the server sends its file as it would to a replica.
//!
//! The server forks, so the file shows a single moment, and clients can continue. Nothing is written to disk
//! if the server streams without a file (`repl-diskless-sync`, the default since Redis 7). The file's own
//! checksum is verified in transit, and its position in the replication stream is read from it. Servers that
//! refuse SYNC (some hosted ones, and users without `+sync`) are dumped with `method = "bgsave"`: run
//! BGSAVE, wait for LASTSAVE to change, and read the file given by `CONFIG GET dir` and `dbfilename`. That
//! needs access to the server's own directory. Valkey 9 sends its client an older format, and gives up at a
//! value that does not fit it; a server on this machine is then dumped in that way too.
//!
//! Each shard of a cluster is fetched from its primary, one after the other.

mod load;
pub mod rdb;

use std::io::Read;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use engine::repo::snapshot::attachment::{AttachedFile, Attachment, AttachmentSink, ContributeError};
use engine::sys::command::Invocation;
use machine::action::PlanAction;

use crate::caveats;
use crate::client::{DumpSource, file, io_context};
use crate::driver::{ConnectionProbe, DatabaseDriver, EngineProperties, RestoreCapability};
use crate::manifest::{DatabaseEntry, DumpManifest};
use crate::redis::rdb::RdbReader;
use crate::restore::{LoadPlanner, LoadRequestError};
use crate::spec::ServerConnection;

const FILE: &str = "dump.rdb";
/// The role of the files of a cluster's other shards.
const SHARD: &str = "shard";
const CLIENTS: &[&str] = &["redis-cli", "valkey-cli"];
/// Default time limit for BGSAVE.
const SAVE_LIMIT: Duration = Duration::from_secs(3600);
/// How often to check whether BGSAVE has finished.
const SAVE_POLL: Duration = Duration::from_millis(100);

impl DumpSource {
    fn query(&self, client: &str, words: &[&str]) -> Result<String, ContributeError> {
        let answer = self.output_of(invocation(&self.spec.server, client, words), "")?;
        let first = answer.lines().next().unwrap_or_default();
        // redis-cli always exits with 0, whatever the server answers.
        let refused = ["NOAUTH", "WRONGPASS", "NOPERM", "ERR", "LOADING", "MISCONF", "AUTH failed"];
        if refused.iter().any(|word| first.trim_start_matches("(error) ").starts_with(word)) {
            Err(ContributeError(format!("{client} {}: {first}", words.join(" "))))
        } else {
            Ok(answer)
        }
    }

    fn setting(&self, client: &str, name: &str) -> Result<String, ContributeError> {
        let answer = self.query(client, &["CONFIG", "GET", name])?;
        let value = answer.lines().nth(1).map(str::to_owned);
        value.ok_or_else(|| ContributeError(format!("the server does not report its setting {name}")))
    }

    /// The path of the server's RDB file.
    fn file_of_server(&self, client: &str) -> Result<PathBuf, ContributeError> {
        Ok(Path::new(&self.setting(client, "dir")?).join(self.setting(client, "dbfilename")?))
    }

    /// The append-only file, if enabled, relative to the data directory. The server then ignores its RDB
    /// file.
    fn append_only_file(&self, client: &str) -> Option<String> {
        let setting = |name| self.setting(client, name).ok();
        let file = setting("appendonly").filter(|it| it == "yes").and_then(|_| setting("appendfilename"))?;
        // Before Redis 7, the append-only file has no directory of its own.
        Some(setting("appenddirname").map_or_else(|| file.clone(), |dir| format!("{dir}/{file}")))
    }

    /// Makes the server write its file, and returns the path.
    fn save(&self, client: &str, sink: &dyn AttachmentSink) -> Result<PathBuf, ContributeError> {
        let path = self.file_of_server(client)?;
        let last = || self.query(client, &["LASTSAVE"]).map(|answer| answer.trim().to_owned());
        let before = last()?;
        let limit = self.spec.time_limit.unwrap_or(SAVE_LIMIT);
        let begun = Instant::now();
        // LASTSAVE has one-second resolution, so wait until a new save can be told from the previous one.
        while begun.elapsed() < Duration::from_millis(1100) {
            pause(sink)?;
        }
        let answer = self.query(client, &["BGSAVE", "SCHEDULE"])?;
        if !answer.contains("Background saving") {
            return Err(ContributeError(format!("{client} BGSAVE: {}", answer.trim())));
        }
        loop {
            pause(sink)?;
            let persistence = self.query(client, &["INFO", "persistence"])?;
            let is_saving = info(&persistence, "rdb_bgsave_in_progress").as_deref() == Some("1");
            if !is_saving && info(&persistence, "rdb_last_bgsave_status").as_deref() == Some("err") {
                return Err(ContributeError(
                    "the server could not write its file; see the server log".into(),
                ));
            }
            if !is_saving && last()? != before {
                return Ok(path);
            }
            if begun.elapsed() >= limit {
                return Err(ContributeError(format!("BGSAVE timed out after {} s", limit.as_secs())));
            }
        }
    }

    /// Stores the server's data as `about`, and returns their position in its replication stream.
    fn fetch(
        &self,
        client: &str,
        is_valkey: bool,
        about: &AttachedFile,
        sink: &mut dyn AttachmentSink,
    ) -> Result<Option<String>, ContributeError> {
        let server = &self.spec.server;
        let is_here = matches!(server.host.as_deref(), None | Some("localhost" | "127.0.0.1" | "::1"));
        if !self.spec.bgsave {
            match store_rdb(
                about,
                sink,
                self.start_without_stdin(invocation(server, client, &["--rdb", "-"]))?,
            ) {
                Err(_) if is_valkey && is_here && !sink.is_interrupted() => {}
                Err(error) if is_valkey => {
                    let hint = "Valkey does not send hash fields with an expiry: run the dump on the server's machine";
                    return Err(ContributeError(format!("{error} ({hint})")));
                }
                taken => return taken,
            }
        }
        let path = self.save(client, sink)?;
        // The server replaces its file by renaming, so the file that is read cannot change.
        let reading = ServerConnection { run_as: None, ..server.clone() }.invocation("/bin/cat", [path]);
        store_rdb(about, sink, self.start_without_stdin(reading)?)
    }

    /// Stores the shards of the cluster other than the server's own, and returns the name of its own shard.
    fn other_shards(
        &self,
        (client, is_valkey): (&str, bool),
        into: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<Option<String>, ContributeError> {
        let shards = shards(&self.query(client, &["CLUSTER", "NODES"])?);
        for shard in shards.iter().filter(|shard| !shard.is_own) {
            let mut spec = self.spec.clone();
            (spec.server.socket, spec.server.host) = (None, Some(shard.host.clone()));
            (spec.server.port, spec.bgsave) = (Some(shard.port), false);
            let about = file(format!("{}.rdb", shard.name), SHARD, &shard.name);
            let source = DumpSource { spec, interrupt: self.interrupt.clone() };
            // Without a port, the client would fall back on another server.
            let fetched = match shard.port {
                0 => Err(ContributeError("the cluster reports no address for these slots".into())),
                _ => source.fetch(client, is_valkey, &about, sink),
            };
            if let Err(error) = fetched {
                let RedisShard { host, port, slots, .. } = shard;
                sink.report_omission(&format!(
                    "the cluster's slots {slots} on {host}:{port} are not dumped: {error}"
                ));
            }
        }
        let named: Vec<String> =
            shards.iter().map(|shard| format!("{} ({})", shard.name, shard.slots)).collect();
        let what = "a cluster has one file per shard, each dumped at a different time; `--only SHARD --to DIR` restores \
                    a shard to the node that owns its slots";
        if shards.iter().any(|shard| !shard.is_own) {
            caveats::record(into, sink, what, &named);
        }
        Ok(shards.into_iter().find(|shard| shard.is_own).map(|shard| shard.name))
    }

    pub(super) fn dump_redis(
        &self,
        into: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let (client, tool) = self.first_available(CLIENTS)?;
        into.tool = Some(tool);
        let server = self.query(client, &["INFO", "server"])?;
        let version = info(&server, "valkey_version").or_else(|| info(&server, "redis_version"));
        let Some(version) = version else {
            let first_line = server.lines().next().unwrap_or_default();
            return Err(ContributeError(format!("{client} cannot reach the server: {first_line}")));
        };
        into.version = Some(version);
        let keyspace = self.query(client, &["INFO", "keyspace"])?;
        into.details.insert("keys_about".into(), keys(&keyspace).to_string());
        // Record the default restore path, unless the user is not allowed to query it.
        if let Ok(path) = self.file_of_server(client) {
            into.details.insert("path".into(), path.to_string_lossy().into_owned());
        }
        into.details.extend(self.append_only_file(client).map(|file| ("append_only_file".to_owned(), file)));
        let is_valkey = info(&server, "valkey_version").is_some();
        let is_cluster =
            ["redis_mode", "server_mode"].iter().any(|key| info(&server, key).as_deref() == Some("cluster"));
        let own = if is_cluster { self.other_shards((client, is_valkey), into, sink)? } else { None };
        into.position =
            self.fetch(client, is_valkey, &file(FILE, "dump", own.as_deref().unwrap_or("redis")), sink)?;
        let mut manifest = DumpManifest::of(into);
        manifest.restore = vec![
            "stop the server".into(),
            format!("put {FILE} into its directory, owned by its account"),
            "if it uses an append-only file, move that file away, and start the server once with appendonly no".into(),
            "start the server".into(),
        ];
        manifest.databases.push(DatabaseEntry {
            name: "redis".into(),
            file: FILE.into(),
            ..DatabaseEntry::default()
        });
        manifest.put(sink)
    }
}

fn store_rdb(
    about: &AttachedFile,
    sink: &mut dyn AttachmentSink,
    input: impl Read,
) -> Result<Option<String>, ContributeError> {
    let mut rdb = RdbReader::new(input);
    sink.put(about.clone(), &mut rdb).map_err(io_context(&about.path))?;
    let place = rdb.field("repl-id").zip(rdb.field("repl-offset"));
    Ok(place.map(|(id, offset)| format!("offset {offset} of {id}")))
}

/// A primary of a cluster that holds keys.
#[derive(Debug, PartialEq, Eq)]
struct RedisShard {
    /// Named after its first slot: `shard-5461`.
    name: String,
    slots: String,
    host: String,
    port: u16,
    /// Whether the server that was asked is this primary, or its replica.
    is_own: bool,
}

/// The shards in an answer to `CLUSTER NODES`, whose lines have id, address, flags, the id of the primary,
/// four more fields, and the slots.
fn shards(nodes: &str) -> Vec<RedisShard> {
    let nodes: Vec<Vec<&str>> = nodes.lines().map(|line| line.split_whitespace().collect()).collect();
    let own = nodes.iter().find(|node| node.len() >= 8 && node[2].contains("myself"));
    let shard = |node: &Vec<&str>| {
        let slots = node.get(8..)?;
        let first: u16 = slots.first()?.split('-').next()?.parse().ok()?;
        let (host, port) = node[1].split('@').next()?.rsplit_once(':').unwrap_or_default();
        Some(RedisShard {
            name: format!("shard-{first}"),
            slots: slots.join(" "),
            host: host.to_owned(),
            port: port.parse().unwrap_or_default(),
            is_own: own.is_some_and(|own| node[0] == own[0] || node[0] == own[3]),
        })
    };
    let mut all: Vec<RedisShard> = nodes.iter().filter_map(shard).collect();
    all.sort_by(|one, other| one.name.cmp(&other.name));
    all
}

fn pause(sink: &dyn AttachmentSink) -> Result<(), ContributeError> {
    thread::sleep(SAVE_POLL);
    if sink.is_interrupted() { Err(ContributeError("interrupted".into())) } else { Ok(()) }
}

fn invocation(server: &ServerConnection, client: &str, words: &[&str]) -> Invocation {
    let mut arguments: Vec<String> = Vec::new();
    let mut option = |flag: &str, value: Option<String>| {
        arguments.extend(value.into_iter().flat_map(|value| [flag.to_owned(), value]));
    };
    option("-s", server.socket.as_ref().map(|socket| socket.to_string_lossy().into_owned()));
    option("-h", server.host.clone());
    option("-p", server.port.map(|port| port.to_string()));
    option("--user", server.user.clone());
    arguments.extend(server.options.iter().cloned());
    arguments.extend(words.iter().map(|word| (*word).to_owned()));
    let invocation = server.invocation(client, arguments);
    match &server.password {
        Some(password) => invocation.variable("REDISCLI_AUTH", password.expose()),
        None => invocation,
    }
}

/// The value of the field `name` in the output of INFO.
fn info(text: &str, name: &str) -> Option<String> {
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':').map(|value| value.trim().to_owned()))
}

fn keys(text: &str) -> u64 {
    let counts =
        text.lines().filter_map(|line| line.split_once(":keys=")?.1.split(',').next()?.parse::<u64>().ok());
    counts.sum()
}

pub(crate) struct RedisDriver;

impl DatabaseDriver for RedisDriver {
    fn dump(
        &self,
        source: &DumpSource,
        into: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        source.dump_redis(into, sink)
    }

    fn load(&self, restore: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError> {
        restore.redis_actions()
    }

    fn properties(&self) -> EngineProperties {
        let clients = &["redis-cli", "valkey-cli"];
        EngineProperties {
            capabilities: &[RestoreCapability::Only],
            clients,
            password_variable: Some("REDISCLI_AUTH"),
            probe: Some(ConnectionProbe {
                processes: &["redis-server", "valkey-server"],
                clients,
                flags: ["-s", "-p"],
                query: &["PING"],
                expected_output: "PONG",
                other_user: None,
            }),
            ..EngineProperties::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_read_and_passwords_stay_out_of_arguments() {
        let text = "# Keyspace\r\ndb0:keys=3,expires=0,avg_ttl=0\r\ndb2:keys=40,expires=1,avg_ttl=9\r\n";
        assert_eq!(keys(text), 43);
        assert_eq!(info("# Server\r\nredis_version:7.0.15\r\n", "redis_version").as_deref(), Some("7.0.15"));
        let server = ServerConnection {
            password: Some(engine::base::secret::SecretText::new("hunter2".into())),
            port: Some(6380),
            ..ServerConnection::default()
        };
        let shown = invocation(&server, "redis-cli", &["INFO", "server"]).display();
        assert_eq!(shown, "redis-cli -p 6380 INFO server");
    }
}
