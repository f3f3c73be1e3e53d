//! Replays the archived log on an unpacked base backup, before its files are put in place.
//!
//! A server of our own does that, with settings of our own, and nobody can connect to it. It takes the log
//! from the script's input (`repo::wal::stream`). The result counts only if the new timeline begins exactly
//! where the log was found to end: PostgreSQL 12 opens for business wherever the log runs out.

use crate::database::restore::Target;
use crate::repo::wal::locate::Stop;
use crate::system::action::{CommandLine, Stdin};

/// A recovery to a point in time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    pub stop: Stop,
    /// True if the cluster takes the place of the original, and so goes on archiving. A copy must not: its
    /// timeline would pass for the newest.
    pub succeeds_original: bool,
    /// In a sandbox: the account of the server, and a path at which that account can be given its files.
    pub sandbox: Option<(String, String)>,
}

/// The `restore_command`. It reads the stream up to the file that is asked for. Of a segment that the stream
/// does not have, or has had, the server finds a copy in `pg_wal`; or it is past the target.
const FETCH: &str = r#"
cd lifeboat-recovery || exit 200
take() {
  read -r name block count <&3 || exit 200
  [ "$name" != end ] || return 1
  dd of="$name" bs="$block" count="$count" iflag=fullblock <&3 2> dd.log || { cat dd.log >&2; exit 200; }
  [ "$(wc -c < "$name")" -eq $((block * count)) ] || exit 200
}
case $1 in
  histories) while take; do :; done; echo 0 > next; exit ;;
  *.history) [ -e "$1" ] || exit 1; cp "$1" "../$2" || exit 200; exit ;;
esac
read -r next < next || exit 200
while [ "$next" != end ] && [ "$next" -le $((0x${1#????????})) ]; do
  if take; then next=$((0x${name#????????} + 1)); else next=end; fi
  echo "$next" > next || exit 200
done
[ -e "$1" ] || exit 1
mv "$1" "../$2" || exit 200"#;

/// Some settings of the original must hold during the replay; its control file has them.
const RECOVER: &str = r#"
set -eu
part=$1 fetch=$2 timeline=$3 target=$4 end=$5 archives=$6 account=$7 via=$8
exec 3<&0 < /dev/null
cd -- "$part"
own=lifeboat-recovery as=
mkdir "$own"
sockets=$(mktemp -d /tmp/lifeboat.XXXXXX)
trap 'rm -rf -- "$sockets"' EXIT
trap 'exit 1' TERM
printf '%s\n' "$fetch" > "$own/fetch"
sh "$own/fetch" histories
echo 'local all all reject' > "$own/hba"
: > "$own/ident"
control() { pg_controldata . | sed -n "s/^$1: *//p"; }
prepared=$(control 'max_prepared_xacts setting')
cat > "$own/conf" <<END
hba_file = '$own/hba'
ident_file = '$own/ident'
listen_addresses = ''
unix_socket_directories = '$sockets'
wal_level = $(control 'wal_level setting')
wal_log_hints = $(control 'wal_log_hints setting')
track_commit_timestamp = $(control 'track_commit_timestamp setting')
max_connections = $(control 'max_connections setting')
max_worker_processes = $(control 'max_worker_processes setting')
max_wal_senders = $(control 'max_wal_senders setting')
max_locks_per_transaction = $(control 'max_locks_per_xact setting')
max_prepared_transactions = $prepared
max_replication_slots = 100
max_logical_replication_workers = 0
hot_standby = off
autovacuum = off
fsync = off
archive_mode = $archives
restore_command = 'sh $own/fetch %f %p'
recovery_target_timeline = '$timeline'
recovery_target_action = promote
$target
END
[ ! -e postgresql.auto.conf ] || mv postgresql.auto.conf "$own/auto"
rm -f postmaster.pid standby.signal backup_manifest
: > recovery.signal
if [ -n "$via" ]; then
  chown -R -- "$account:$(id -g -- "$account")" . "$sockets"
  (umask 022; mkdir -p -- "$via")
  mount --bind . "$via"
  cd -- "$via"
  as="setpriv --reuid=$(id -u -- "$account") --regid=$(id -g -- "$account") --clear-groups --"
fi
give_up() {
  echo "$1:" >&2
  grep -v 'restored log file' "$own/log" | tail -n 12 >&2
  exit 1
}
$as postgres -D "$PWD" -c "config_file=$PWD/$own/conf" > "$own/log" 2>&1 &
server=$!
until grep -qs '^ready' postmaster.pid; do
  kill -0 "$server" 2> /dev/null || give_up 'the server could not replay the log'
  sleep 0.05
done
kill -INT "$server"
wait "$server" || give_up 'the server did not shut down cleanly'
history=$(printf 'pg_wal/%08X.history' "$(control "Latest checkpoint's TimeLineID")")
reached=$(awk 'NF { at = $2 } END { print at }' "$history")
number() { echo $((0x${1%/*} << 32 | 0x${1#*/})); }
case $target in *immediate*) test=-ge ;; *) test=-eq ;; esac
[ "$(number "$reached")" "$test" "$(number "$end")" ] || give_up "the recovery ended at $reached, not at $end"
[ ! -e "$own/auto" ] || mv "$own/auto" postgresql.auto.conf
rm -r postmaster.opts "$own"
[ -z "$via" ] || { cd /; umount -- "$via"; }"#;

impl Recovery {
    /// The command that recovers the cluster in `part`. `programs` is a script that puts the server's
    /// programs into `PATH`.
    pub(super) fn command(&self, target: &Target, programs: &str, part: &str) -> CommandLine {
        let mut stretch = self.stop.stretch.clone();
        stretch.makes_tablespaces = self.succeeds_original;
        let stop = match self.stop.record {
            Some(record) => format!("recovery_target_lsn = '{record}'"),
            None => "recovery_target = immediate".to_owned(),
        };
        // With archiving on, and no command for it, the server keeps what the real one has to archive.
        let archives = if self.succeeds_original { "on" } else { "off" };
        let (account, via) = self.sandbox.clone().unwrap_or_default();
        let (timeline, end) = (stretch.timeline.to_string(), stretch.to.to_string());
        let words = [part, FETCH, &timeline, &stop, &end, archives, &account, &via];
        let command = target.script(&[programs, RECOVER].concat(), &words).variable("LC_ALL", "C");
        CommandLine { stdin: Stdin::Log(stretch), user: target.run_as.clone(), ..command }
    }
}
