//! Base backups of PostgreSQL: unpacked inside their directory, verified, recovered if that is asked for, and
//! only then moved up.

use crate::database::restore::{Restore, RestoreError, Target, wrong};
use crate::repo::wal::base::has_window;
use crate::sys::{process, quote};
use crate::system::action::task::STATUSES;
use crate::system::action::{Action, CommandLine};

/// The first version whose base backups have a manifest.
const MANIFEST_SINCE: u32 = 13;

/// Defines `is_running`, for a data directory.
const RUNNING: &str = r#"
is_running() {
  pid=$(head -n 1 -- "$1/postmaster.pid" 2> /dev/null) && [ -n "$pid" ] &&
    grep -qs '^Name:.post' "/proc/$pid/status" && ! grep -qs '^State:.Z' "/proc/$pid/status"
}"#;

/// Removes the files of an unfinished attempt, including those that it had moved into place, unless somebody
/// else has run a server on them.
const CLEAR: &str = r#"
set -e
dir=$1 part=$2
[ -d "$part" ] || exit 0
[ ! -e "$part/postmaster.opts" ] || [ -e "$part/lifeboat-recovery" ] || exit 0
if is_running "$part"; then
  echo "a server is running in $part, as process $pid" >&2
  exit 1
fi
[ -e "$dir/PG_VERSION" ] || [ ! -e "$part/.moved" ] || (cd -- "$dir" && xargs -0 rm -rf --) < "$part/.moved"
rm -rf -- "$part""#;

/// Creates the directories, owned by `$3` if set. Fails if `$1` has under `$4` MiB free, or is not empty.
/// `$5` allows a stopped cluster there: `any`, or one that is as `initdb` made it, which has no object with a
/// number of 16384 or more.
const BEGIN: &str = r#"
set -e
dir=$1 part=$2 owner=$3 needed=$4 allowed=$5
is_unused() { (cd -- "$dir/base" && find . | awk -F / '$NF + 0 >= 16384 { exit 1 }'); }
if [ -e "$dir/PG_VERSION" ] && { [ "$allowed" = any ] || { [ "$allowed" = unused ] && is_unused; }; }; then
  if is_running "$dir"; then
    echo "a server is running in $dir, as process $pid: stop it first, or name another directory" >&2
    exit 1
  fi
elif [ -e "$dir/PG_VERSION" ]; then
  echo "$dir is not empty: it holds a cluster" >&2
  exit "$EXISTS"
elif [ -n "$(ls -A "$dir" 2>/dev/null)" ]; then
  echo "$dir is not empty: move it away first" >&2
  exit 1
fi
[ -d "$dir" ] || (umask 022; mkdir -p -- "$dir")
install -d -m 0700 ${owner:+-o "$owner"} "$dir"
free=$(($(stat -f -c '%a * %S' -- "$dir") / 1048576))
if [ "$free" -lt "$needed" ]; then
  echo "there is no room in $dir: the cluster needs $needed MiB, and $free MiB are free" >&2
  exit 1
fi
install -d -m 0700 ${owner:+-o "$owner"} "$part""#;

/// Fails unless the server in `PATH` has the major version `$1`.
const HAS_SERVER: &str = r#"
case $(postgres --version 2> /dev/null) in
  *") $1."* | *") $1"[a-z]*) ;;
  *) echo "replaying the log needs the server of PostgreSQL $1: install it, or name its directory" >&2
     exit 127 ;;
esac"#;

const VERIFY: &str = r#"
command -v pg_verifybackup > /dev/null && exec pg_verifybackup --quiet "$1"
echo 'pg_verifybackup was not found; it comes with the server' >&2
exit 127"#;

/// Without a manifest there is only the end of the archive to look for; every byte before it was verified as
/// it was read from the repository.
const VERIFY_WITHOUT_MANIFEST: &str = r#"
[ -s "$1/backup_label" ] && [ -s "$1/global/pg_control" ] && ls -- "$1/pg_wal" | grep -q '^[0-9A-F]*$' && exit 0
echo 'the base backup lacks its label, its control file or its log' >&2
exit 1"#;

/// A temporary server obeys this file whatever else it is told, and the original's names its libraries, files
/// and other servers. Transactions that were prepared need room, though.
const FORGET_SETTINGS: &str = r#"
set -e
echo 'max_prepared_transactions = 1000' > "$1/postgresql.auto.conf"
rm -f -- "$1/recovery.signal""#;

const STOP_ARCHIVING: &str = r#"
umask 077
printf '\n%s\n' "archive_mode = 'off'" >> "$1/postgresql.auto.conf""#;

/// Moves an old cluster to a directory beside it: its log may hold what was never archived. No server starts
/// once `global` is gone, and a repetition finds `PG_VERSION` until the rest is.
const SET_ASIDE: &str = r#"
set -e
dir=${1%/} number=1
[ -e "$dir/PG_VERSION" ] || exit 0
if is_running "$dir"; then
  echo "a server was started in $dir meanwhile, as process $pid: stop it first" >&2
  exit 1
fi
while [ -e "$dir.replaced-$number/PG_VERSION" ]; do number=$((number + 1)); done
aside=$dir.replaced-$number
install -d -m 0700 -o "$(stat -c %u -- "$dir")" -- "$aside"
[ ! -e "$dir/global" ] || mv -t "$aside" -- "$dir/global"
find "$dir/" -mindepth 1 -maxdepth 1 ! -name PG_VERSION ! -name .lifeboat-restore -exec mv -t "$aside" -- {} +
sync -f -- "$aside"
mv -t "$aside" -- "$dir/PG_VERSION""#;

/// Moves the cluster's files up into the data directory, which may be a mount point and so cannot be
/// replaced. `PG_VERSION` is moved last, because no server starts without it.
const PLACE: &str = r#"
set -e
cd -- "$1"
find . -mindepth 1 -maxdepth 1 ! -name PG_VERSION ! -name .moved -print0 > .moved
sync -f .
xargs -0 mv -t .. < .moved
sync ..
mv PG_VERSION ..
cd ..
rm -r -- "${1##*/}"
sync ."#;

impl Restore<'_> {
    pub(super) fn base(&self) -> Result<Vec<Action>, RestoreError> {
        let (file, recovery) = (self.file("cluster")?, self.target.recovery.as_ref());
        let Some(dir) = self.target.path.as_deref() else {
            return wrong("a base backup is restored to a data directory: say which with --to");
        };
        // No server runs as root.
        let needs_account = recovery.is_some_and(|it| it.sandbox.is_none()) && process::is_root();
        let run_as = self.target.run_as.clone().or_else(|| needs_account.then(|| "postgres".to_owned()));
        let target = &Target { run_as, ..self.target.clone() };
        let script = |parts: &[&str], words: &[&str]| target.script(&parts.concat(), words);
        let as_owner = |command| CommandLine { user: target.run_as.clone(), ..command };
        let (major, programs) = self.server_programs();
        let part = format!("{}/.lifeboat-restore", dir.trim_end_matches('/'));
        let owner = target.run_as.as_deref().unwrap_or_default();
        let needed_mib = self.files("cluster").map(|file| file.bytes.div_ceil(1 << 20)).sum::<u64>();
        let allowed = if target.replace { "any" } else { recovery.map_or("", |_| "unused") };

        let mut commands = Vec::new();
        commands.extend(recovery.map(|_| as_owner(script(&[&programs, HAS_SERVER], &[major]))));
        commands.push(as_owner(script(&[RUNNING, CLEAR], &[dir, &part])));
        commands.push(script(
            &[STATUSES, RUNNING, BEGIN],
            &[dir, &part, owner, &needed_mib.to_string(), allowed],
        ));
        let mut unpack = as_owner(script(&[], &[]));
        unpack.argv = ["tar", "--extract", "--file=-", "--directory", &part].map(String::from).into();
        unpack.stdin = self.entry(file);
        commands.push(unpack);
        let has_manifest = !major.parse().is_ok_and(|major: u32| major < MANIFEST_SINCE);
        let verify = if has_manifest { VERIFY } else { VERIFY_WITHOUT_MANIFEST };
        commands.push(as_owner(script(&[&programs, verify], &[&part])));
        commands.extend(recovery.map(|recovery| recovery.command(target, &programs, &part)));
        if target.is_ours {
            commands.push(script(&[FORGET_SETTINGS], &[&part]));
        } else if recovery.map_or(has_window(self.attachment), |it| !it.succeeds_original) {
            // Without a recovery the cluster stays on its timeline, whose names are the original's.
            commands.push(as_owner(script(&[STOP_ARCHIVING], &[&part])));
        }
        commands.extend((!allowed.is_empty()).then(|| script(&[RUNNING, SET_ASIDE], &[dir])));
        commands.push(as_owner(script(&[PLACE], &[&part])));
        let reaches = recovery.map(|recovery| recovery.stop.describe());
        let title = match &reaches {
            Some(reaches) => format!("recover the cluster in {dir} to {reaches}"),
            None => format!("unpack and verify the cluster in {dir}"),
        };
        Ok(vec![Action { repeatable: true, reaches, ..self.place(dir, title, commands) }])
    }

    /// The server's major version, and the beginning of a script that finds the programs of that version.
    fn server_programs(&self) -> (&str, String) {
        let version = self.attachment.version.as_deref().unwrap_or_default();
        let major = version.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
        let named = self.target.bin_dir.iter().chain(self.attachment.details.get("bin_dir"));
        let named: String = named.map(|dir| quote::script(dir) + ":").collect();
        let usual = format!("/usr/lib/postgresql/{major}/bin:/usr/pgsql-{major}/bin");
        (major, format!("PATH={named}{usual}:$PATH:/usr/local/bin:/usr/bin"))
    }
}
