//! A temporary database server for one run, which nobody else can reach and which ends with the namespaces
//! it runs in.
//!
//! A drill in a sandbox must not load data into this machine's servers, and the sandbox has none of its own.
//! So a server is started there with this machine's programs: its data is below the sandbox's root, its
//! socket in the sandbox's own `/run`, and its port on the sandbox's own loopback. It needs no passwords and
//! does not synchronise its files, because the data is only examined and thrown away. It runs until the
//! session ends; the next session starts it again on the same data.
//!
//! The data directory is bind-mounted at a path that the server's account can reach, because that account may
//! have no access to the root's parent directories.

pub mod image;

use crate::database::restore::Target;
use crate::database::throwaway::image::Image;
use crate::repo::snapshot::engine::Engine;
use crate::system::action::task::{DumpTask, Task};
use crate::system::action::{Action, Check, CommandLine, Stage};

/// The directory for the servers of a run, below the root.
const DATA: &str = ".lifeboat-databases";
/// The directory for the servers' sockets, in the sandbox's own `/run`.
const SOCKETS: &str = "/run/lifeboat";

/// Common setup for all engines: creates the directories, and mounts the data where the server can reach it.
const PREPARE: &str = r#"
set -eu
umask 022
base=$1 dir=$2 account=$3 bin=$4 port=$5
group=$(id -g -- "$account")
as() { setpriv --reuid="$account" --regid="$group" --init-groups -- "$@"; }
mkdir -p -- "$base/data" "$dir/data"
mountpoint -q -- "$dir/data" || mount --bind -- "$base/data" "$dir/data"
if [ -n "$bin" ] && ! as test -x "$bin"; then
  # The account may not pass through the directories above the installation, such as /root.
  bin=$(realpath -- "$bin")
  mkdir -p -- "$dir/programs"
  mountpoint -q -- "$dir/programs" || mount --bind -- "${bin%/*}" "$dir/programs"
  bin=$dir/programs/${bin##*/}
fi
PATH="${bin:+$bin:}$PATH"
data=$dir/data log=$dir/log
touch -- "$log"
chown -- "$account:$group" "$dir" "$log"
clear() { find "$data" -mindepth 1 -delete; }
"#;

/// Defines `give_up`, which prints the end of the server's log and fails.
const GIVE_UP: &str = r#"
give_up() { echo "the server does not start:" >&2; tail -n 20 -- "$log" >&2 || :; exit 1; }
"#;

/// Creates a cluster and marks it as complete. An incomplete cluster is recreated.
const POSTGRES_NEW: &str = r#"
if [ ! -e "$base/made" ]; then
  clear
  chown -- "$account:$group" "$data"
  chmod 0700 -- "$data"
  as initdb -D "$data" -A trust -U postgres -E UTF8 --locale=C.UTF-8 --no-sync > "$log" 2>&1 || give_up
  : > "$base/made"
fi
"#;

/// Uses the files of a cluster that root has unpacked.
const POSTGRES_UNPACKED: &str = r#"
chown -R -- "$account:$group" "$data"
chmod 0700 -- "$data"
rm -f -- "$data/postmaster.pid" "$data/standby.signal"
"#;

/// Starts PostgreSQL with fresh settings: the originals refer to the lost machine's files and libraries.
const POSTGRES_START: &str = r#"
printf '%s\n' 'local all all trust' 'host all all 127.0.0.1/32 trust' > "$dir/hba"
: > "$dir/ident"
cat > "$dir/conf" <<END
hba_file = '$dir/hba'
ident_file = '$dir/ident'
unix_socket_directories = '$dir'
listen_addresses = '127.0.0.1'
port = $port
ssl = off
archive_mode = off
shared_preload_libraries = ''
logging_collector = off
fsync = off
full_page_writes = off
END
as pg_ctl -D "$data" -l "$log" -w -t 120 -o "-c config_file=$dir/conf" start \
  > /dev/null 2>&1 < /dev/null || give_up
# In a sandbox, the file of a server that was just killed names the same process: pg_ctl takes it for ready.
tries=0
until as pg_isready -q -h "$dir" -p "$port"; do
  tries=$((tries + 1))
  [ "$tries" -lt 1200 ] || give_up
  sleep 0.1
done
"#;

/// Starts the kind of server that produced the dump, if installed, because MySQL and MariaDB dumps are not
/// fully compatible. A program with a MySQL name may in fact be MariaDB.
const MYSQL: &str = r#"
chown -- "$account:$group" "$data"
server=mariadbd client=mariadb
if [ "$6" = mysql ] && command -v mysqld > /dev/null || ! command -v mariadbd > /dev/null; then
  server=mysqld client=mysql
fi
if [ ! -e "$base/made" ]; then
  clear
  case $("$server" --version) in
    *MariaDB*)
      as mariadb-install-db --no-defaults --datadir="$data" --auth-root-authentication-method=normal \
        --skip-test-db > "$log" 2>&1 || give_up ;;
    *) as "$server" --no-defaults --datadir="$data" --initialize-insecure > "$log" 2>&1 || give_up ;;
  esac
  : > "$base/made"
fi
as setsid "$server" --no-defaults --datadir="$data" --socket="$dir/mysqld.sock" --pid-file="$dir/pid" \
  --bind-address=127.0.0.1 --port="$port" --innodb-flush-log-at-trx-commit=0 --skip-log-bin \
  --loose-mysqlx=OFF --max-allowed-packet=1G --event-scheduler=OFF \
  > "$log" 2>&1 < /dev/null &
server=$!
tries=0
until "$client" --no-defaults -uroot -S "$dir/mysqld.sock" -e 'SELECT 1' > /dev/null 2>&1; do
  tries=$((tries + 1))
  [ "$tries" -lt 1200 ] && kill -0 "$server" 2> /dev/null || give_up
  sleep 0.1
done
# MariaDB loads these on request. Those that are not installed are named if the dump needs them.
printf "INSTALL SONAME '%s';\n" ha_archive ha_blackhole ha_rocksdb ha_mroonga auth_ed25519 auth_pam |
  "$client" --no-defaults -uroot -S "$dir/mysqld.sock" --force > /dev/null 2>&1 || :
"#;

/// A server that a run starts for itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Throwaway {
    /// The name of the dump that is loaded into this server.
    pub name: String,
    pub engine: Engine,
    pub root: String,
    /// The account that the server runs as; never root.
    pub account: String,
    /// The directory of the server's programs, if they are not in `PATH`.
    pub bin_dir: Option<String>,
    /// The port on the loopback interface.
    pub port: u16,
    /// The image in which the server runs, instead of this machine's programs.
    pub image: Option<Image>,
}

impl Throwaway {
    pub fn base(&self) -> String {
        format!("{}/{DATA}/{}", self.root.trim_end_matches('/'), self.name)
    }

    pub fn directory(&self) -> String {
        format!("{SOCKETS}/{}", self.name)
    }

    /// The socket as clients name it: the directory for PostgreSQL, the file for others.
    pub fn socket(&self) -> String {
        match self.engine {
            Engine::Postgres | Engine::PostgresBase => self.directory(),
            _ => format!("{}/mysqld.sock", self.directory()),
        }
    }

    pub fn user(&self) -> &'static str {
        match self.engine {
            Engine::Postgres | Engine::PostgresBase => "postgres",
            _ => "root",
        }
    }

    pub fn program(&self, name: &str) -> String {
        match &self.bin_dir {
            Some(dir) => format!("{}/{name}", dir.trim_end_matches('/')),
            None => name.to_owned(),
        }
    }

    /// The target for loading dumps. All data there may be replaced, because it was created for this run.
    pub fn target(&self) -> Target {
        let is_cluster = self.engine == Engine::PostgresBase;
        Target {
            socket: Some(self.socket()),
            port: Some(self.port.to_string()),
            user: Some(self.user().to_owned()),
            path: is_cluster.then(|| format!("{}/data", self.base())),
            bin_dir: self.bin_dir.clone(),
            replace: true,
            is_ours: true,
            container: self.container(),
            ..Target::default()
        }
    }

    /// Adds the action that starts the server to `loading`, the actions that load a dump. The server starts
    /// first, except for a base backup, whose files must be unpacked beforehand.
    pub fn around(&self, loading: Vec<Action>) -> Vec<Action> {
        let mut start = self.image.as_ref().map_or_else(|| self.start(), |image| self.start_in(image));
        if self.engine != Engine::PostgresBase {
            let mut actions = vec![start];
            actions.extend(loading);
            let first = actions[0].id.clone();
            for action in &mut actions[1..] {
                if action.needs.is_empty() {
                    action.needs.push(first.clone());
                }
            }
            return actions;
        }
        let mut actions = loading;

        start.needs = actions.iter().map(|action| action.id.clone()).collect();
        actions.push(start);
        actions
    }

    fn start(&self) -> Action {
        let script = match self.engine {
            Engine::Postgres => [PREPARE, GIVE_UP, POSTGRES_NEW, POSTGRES_START].concat(),
            Engine::PostgresBase => [PREPARE, GIVE_UP, POSTGRES_UNPACKED, POSTGRES_START].concat(),
            _ => [PREPARE, GIVE_UP, MYSQL].concat(),
        };
        let bin = self.bin_dir.as_deref().unwrap_or_default();
        let (base, dir, port) = (self.base(), self.directory(), self.port.to_string());
        let words = ["sh", "-c", &script, "sh", &base, &dir, &self.account, bin, &port, self.engine.name()];
        let id = Task::Server.id(&self.name);
        let title = format!("start a temporary server for {} at {} port {}", self.name, dir, self.port);
        Action {
            check: Some(Check::Succeeds(self.asks())),
            volatile: true,
            programs: self.bin_dir.clone(),
            dump: Some(DumpTask { name: self.name.clone(), task: Task::Server }),
            ..Action::new(id, title, Stage::Databases, vec![CommandLine::new(words)])
        }
    }

    /// Succeeds if the server answers.
    fn asks(&self) -> CommandLine {
        let (socket, port) = (self.socket(), self.port.to_string());
        match self.engine {
            Engine::Postgres | Engine::PostgresBase => {
                CommandLine::new([&self.program("pg_isready"), "-q", "-h", &socket, "-p", &port])
            }
            _ => {
                let client = if self.engine == Engine::Mysql { "mysql" } else { "mariadb" };
                let client = self.program(client);
                CommandLine::new([&client, "--no-defaults", "-uroot", "-S", &socket, "-e", "SELECT 1"])
            }
        }
    }
}
