//! Redis and Valkey: the file is written under a temporary name, checked, and renamed while its server is
//! stopped. The other shards of a cluster are written beside it, or one of them takes its place.

use crate::database::redis::{self, SHARD};
use crate::database::restore::files::beside;
use crate::database::restore::{Restore, RestoreError, wrong};
use crate::system::action::{Action, CommandLine};

/// Fails if the server that uses the file is running, or would load an append-only file instead. Other
/// servers are ignored.
///
/// The server at the recorded address is asked; if it does not report its directory, it is assumed to use
/// `$2`, the path that the dump came from. No client may be installed, and the address may have changed, so
/// the processes are searched too: a server works in the directory of its file.
const REDIS_RESTS: &str = r#"
file=$1 own=$2 append=$3 PATH=${4:+$4:}$PATH
shift 4
dir=$(dirname -- "$file")
cli=$(command -v redis-cli || command -v valkey-cli)
is_file() { [ -n "$1" ] && [ "$(realpath -m -- "$1")" = "$(realpath -m -- "$file")" ]; }
running() {
  echo "the Redis server that uses $file is running, and would write over it when it stops: \
stop that server$1, repeat this with --replace, and start it again; or name another directory with --to" >&2
  exit 1
}
case $("${cli:-false}" "$@" ping 2> /dev/null) in
  PONG) used=$("$cli" "$@" config get dir | sed -n 2p)/$("$cli" "$@" config get dbfilename | sed -n 2p) ;;
  *NOAUTH* | *NOPERM* | *LOADING* | *BUSY* | *MISCONF* | *MASTERDOWN*) used=$own ;;
  *) used= ;;
esac
[ "$used" != / ] || used=$own
! is_file "$used" || running ''
for process in /proc/[0-9]*; do
  read -r name 2> /dev/null < "$process/comm" || continue
  case $name in redis-server* | valkey-server*) ;; *) continue ;; esac
  pid=${process#/proc/} title=$(tr '\0' ' ' 2> /dev/null < "$process/cmdline")
  if [ "$process/cwd" -ef "$dir" ]; then
    # Several servers may share a directory. Its title says where to ask this one for the name of its file.
    at=$(printf '%s' "$title" | cut -d ' ' -f 2)
    case $at in unixsocket:*) set -- -s "${at#*:}" ;; *) set -- -p "${at##*:}" ;; esac
    "${cli:-false}" "$@" info server 2> /dev/null | tr -d '\r' | grep -qx "process_id:$pid" &&
      name=$("$cli" "$@" config get dbfilename | sed -n 2p) && [ -n "$name" ] && ! is_file "$dir/$name" ||
      running " (process $pid)"
  elif [ ! -e "$process/cwd" ] && [ -n "$title" ] && [ -z "$cli" ] && is_file "$own"; then
    echo "process $pid may be the server that uses $file, and there is no redis-cli or valkey-cli to ask it: \
stop it, or name the client's directory with --bin-dir" >&2
    exit 1
  fi
done
for other in "${append%/*}" appendonlydir appendonly.aof; do
  if [ -n "$other" ] && [ -n "$(ls -A "$dir/$other" 2>/dev/null)" ]; then
    echo "$dir/$other is there, and would be loaded instead: move it away" >&2
    exit 1
  fi
done"#;

/// Writes a Redis file. Creates a missing directory, owned by the server's usual account if that exists.
const WRITE_REDIS: &str = r#"
set -e
umask 077
dir=$(dirname -- "$1")
if [ ! -d "$dir" ]; then
  mkdir -p -- "$dir"
  case $dir in *valkey*) accounts='redis valkey' ;; *) accounts='valkey redis' ;; esac
  for account in $accounts; do
    ! id "$account" > /dev/null 2>&1 || chown "$account:" -- "$dir"
  done
fi
cat > "$1""#;

/// Verifies the file with the first installed tool that knows its format. Redis and Valkey have parted ways.
const CHECK_REDIS: &str = r#"
PATH=${2:+$2:}$PATH
for tool in redis-check-rdb valkey-check-rdb; do
  command -v "$tool" > /dev/null || continue
  said=$("$tool" "$1" 2>&1) && exit 0
  case $said in *'Wrong signature'* | *"Can't handle RDB format version"*) continue ;; esac
  printf '%s\n' "$said" >&2
  rm -f -- "$1"
  exit 1
done"#;

/// Moves a Redis file into place, with the same owner as its directory. A server in append-only mode ignores
/// that file and would start empty, so the dump also becomes the base of a new append-only file.
const PLACE_REDIS: &str = r#"
set -e
part=$1 file=$2 append=$3
dir=$(dirname -- "$file")
chown --reference="$dir" "$part"
chmod 0660 "$part"
if [ -n "$append" ]; then
  new=$part.aof name=${append##*/}
  rm -rf -- "$new"
  case $append in
    */*)
      mkdir -- "$new"
      cp -- "$part" "$new/$name.1.base.rdb"
      echo "file $name.1.base.rdb seq 1 type b" > "$new/$name.manifest" ;;
    *) cp -- "$part" "$new" ;;
  esac
  chown -R --reference="$dir" "$new"
fi
mv -fT -- "$part" "$file"
[ -z "$append" ] || mv -fT -- "$new" "$dir/${append%/*}""#;

impl Restore<'_> {
    pub fn redis(&self) -> Result<Vec<Action>, RestoreError> {
        let target = self.target;
        let Some(path) = target.path.as_deref() else {
            return wrong("a Redis database is restored to its server's directory: say which with --to");
        };
        let path = if path.ends_with(".rdb") {
            path.to_owned()
        } else {
            format!("{}/{}", path.trim_end_matches('/'), redis::FILE)
        };
        let detail = |name: &str| self.attachment.details.get(name).map_or("", String::as_str);
        let (append, bin) = (detail("append_only_file"), target.bin_dir.as_deref().unwrap_or_default());
        let mut words = vec![path.as_str(), detail("path"), append, bin];
        let flags = [("-s", &target.socket), ("-h", &target.host), ("-p", &target.port)];
        words.extend(flags.iter().filter_map(|(flag, value)| Some([*flag, value.as_deref()?])).flatten());
        let mut commands = vec![target.script(REDIS_RESTS, &words)];
        let mut files = vec![(self.chosen_shard()?, path.clone(), append)];
        let dir = path.rfind('/').map_or("", |at| &path[..=at]);
        let others = self.files(SHARD).filter(|_| target.databases.is_empty());
        files.extend(others.map(|file| (file.path.as_str(), format!("{dir}{}.rdb", file.subject), "")));
        if files.iter().skip(1).any(|(_, path, _)| path[dir.len()..].contains('/')) {
            return wrong(format!("{} has a shard with an invalid name", self.attachment.name));
        }
        commands.extend(files.iter().flat_map(|(_, path, _)| self.unless_there(path)));
        // The server's own file comes last, so that it is there only if the others are.
        for (file, path, append) in files.iter().rev() {
            let part = beside(path);
            commands.push(CommandLine { stdin: self.entry(file), ..target.script(WRITE_REDIS, &[&part]) });
            commands.push(target.script(CHECK_REDIS, &[&part, bin]));
            commands.push(target.script(PLACE_REDIS, &[&part, path, append]));
        }
        let others = if files.len() > 1 { ", and the other shards beside it" } else { "" };
        Ok(vec![self.place(&path, format!("write the dump to {path}{others}"), commands)])
    }

    /// The file that the server gets: its own, unless another shard is asked for.
    fn chosen_shard(&self) -> Result<&str, RestoreError> {
        let shards = || self.files("dump").chain(self.files(SHARD));
        let found = match &self.target.databases[..] {
            [] => return self.file("dump"),
            [name] => shards().find(|file| file.subject == *name),
            _ => None,
        };
        let there = shards().map(|file| file.subject.as_str()).collect::<Vec<_>>().join(", ");
        found.map_or_else(
            || wrong(format!("--only takes one of these: {there}")),
            |file| Ok(file.path.as_str()),
        )
    }
}
