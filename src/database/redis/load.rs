//! Redis and Valkey: the file is written under a temporary name, checked, and renamed while its server is
//! stopped. The other shards of a cluster are written beside it, or one of them takes its place.

use machine::action::{CommandLine, PlanAction};
use machine::script;

use crate::redis::{self, SHARD_ROLE};
use crate::restore::files::temporary_path;
use crate::restore::{LoadPlanner, LoadRequestError, invalid_request};

/// Fails if the server that uses the file is running, or would load an append-only file instead. Other
/// servers are ignored.
///
/// The server at the recorded address is asked; if it does not report its directory, it is assumed to use
/// `$2`, the path that the dump came from. No client may be installed, and the address may have changed, so
/// the processes are searched too: a server works in the directory of its file.
const ENSURE_STOPPED: &str = script!("load/rests.sh");

/// Writes a Redis file. Creates a missing directory, owned by the server's usual account if that exists.
const WRITE_REDIS: &str = script!("load/write.sh");

/// Verifies the file with the first installed tool that knows its format. The formats of Redis and Valkey have
/// diverged.
const CHECK_REDIS: &str = script!("load/check.sh");

/// Moves a Redis file into place, with the same owner as its directory. A server in append-only mode ignores
/// that file and would start empty, so the dump also becomes the base of a new append-only file.
const PLACE_REDIS: &str = script!("load/place.sh");

impl LoadPlanner<'_> {
    pub(crate) fn redis_actions(&self) -> Result<Vec<PlanAction>, LoadRequestError> {
        let target = self.target;
        let Some(path) = target.path.as_deref() else {
            return invalid_request(
                "a Redis database is restored to its server's directory: specify it with --to",
            );
        };
        let path = if path.ends_with(".rdb") {
            path.to_owned()
        } else {
            format!("{}/{}", path.trim_end_matches('/'), redis::FILE)
        };
        let detail = |name: &str| self.attachment.details.get(name).map_or("", String::as_str);
        let (append_only_file, bin) =
            (detail("append_only_file"), target.bin_dir.as_deref().unwrap_or_default());
        let mut args = vec![path.as_str(), detail("path"), append_only_file, bin];
        let flags = [("-s", &target.socket), ("-h", &target.host), ("-p", &target.port)];
        args.extend(flags.iter().filter_map(|(flag, value)| Some([*flag, value.as_deref()?])).flatten());
        let mut commands = vec![target.script(ENSURE_STOPPED, &args)];
        let mut files = vec![(self.chosen_shard()?, path.clone(), append_only_file)];
        let dir = path.rfind('/').map_or("", |at| &path[..=at]);
        let others = self.files(SHARD_ROLE).filter(|_| target.databases.is_empty());
        files.extend(others.map(|file| (file.path.as_str(), format!("{dir}{}.rdb", file.subject), "")));
        if files.iter().skip(1).any(|(_, path, _)| path[dir.len()..].contains('/')) {
            return invalid_request(format!("{} has a shard with an invalid name", self.attachment.name));
        }
        commands.extend(files.iter().flat_map(|(_, path, _)| self.fail_if_exists(path)));
        // The server's own file comes last, so that it exists only if the others do.
        for (file, path, append_only_file) in files.iter().rev() {
            let temp_path = temporary_path(path);
            commands.push(CommandLine {
                stdin: self.stdin_from(file),
                ..target.script(WRITE_REDIS, &[&temp_path])
            });
            commands.push(target.script(CHECK_REDIS, &[&temp_path, bin]));
            commands.push(target.script(PLACE_REDIS, &[&temp_path, path, append_only_file]));
        }
        let others = if files.len() > 1 { ", and the other shards beside it" } else { "" };
        Ok(vec![self.write_file_action(&path, format!("write the dump to {path}{others}"), commands)])
    }

    /// The file that the server gets: its own, unless another shard is asked for.
    fn chosen_shard(&self) -> Result<&str, LoadRequestError> {
        let shards = || self.files("dump").chain(self.files(SHARD_ROLE));
        let found = match &self.target.databases[..] {
            [] => return self.file("dump"),
            [name] => shards().find(|file| file.subject == *name),
            _ => None,
        };
        let available = shards().map(|file| file.subject.as_str()).collect::<Vec<_>>().join(", ");
        found.map_or_else(
            || invalid_request(format!("--only takes one of these: {available}")),
            |file| Ok(file.path.as_str()),
        )
    }
}
