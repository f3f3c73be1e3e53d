//! Redis and Valkey with default settings: every value type is restored with the same server-computed digest, a
//! running server is never overwritten, and a cluster is backed up completely.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::databases::{configure, run, text};
use crate::servers::{Server, are_there, succeed};
use crate::world::{World, wait_for};

const VALUES: &str = "
    redis.call('SET', 'bytes', 'x\\r\\n\\255\\0', 'PXAT', '4102444800123') redis.call('RPUSH', 'list', 1, 'b')
    redis.call('XADD', 'stream', '1-1', 'a', 'b') redis.call('XGROUP', 'CREATE', 'stream', 'group', '0')
    redis.call('ZADD', 'z', '5e-324', 'a', '-inf', 'b') redis.call('HSET', 'hash', 'a', 1, 'b', 2)
    redis.call('SELECT', '7') redis.call('SADD', 'set', '1', 'three')";

/// The programs of Redis or Valkey.
struct Family {
    bin: PathBuf,
    name: &'static str,
}

impl Family {
    fn client(&self, dir: &Path, words: &[&str]) -> Command {
        let mut command = Command::new(self.bin.join(format!("{}-cli", self.name)));
        command.args(["-e", "-s", text(&dir.join("s"))]).args(words);
        command
    }

    fn ask(&self, dir: &Path, words: &[&str]) -> String {
        succeed(self.client(dir, words))
    }

    fn start(&self, dir: &Path, more: &[&str]) -> Server {
        fs::create_dir_all(dir).unwrap();
        let mut command = Command::new(self.bin.join(format!("{}-server", self.name)));
        command.args(["--port", "0", "--bind", "127.0.0.1", "--unixsocket", text(&dir.join("s"))]);
        command.args(["--enable-debug-command", "local"]).args(more);
        Server::start(dir, command, || self.client(dir, &["DBSIZE"]))
    }

    fn configure(&self, world: &World, dir: &Path) {
        configure(
            world,
            &format!("engine = 'redis'\nsocket = {:?}\nbin_dir = {:?}", dir.join("s"), self.bin),
        );
    }

    /// `more` are commands for values that only this family has.
    fn assert_round_trip(&self, more: &[&[&str]]) {
        let world = World::new();
        let dir = world.path("one");
        let mut server = self.start(&dir, &[]);
        self.configure(&world, &dir);
        let restore = || run(&world, &["database", "restore", "main", "--replace"]);
        for words in [&["EVAL", VALUES, "0"][..]].iter().chain(more) {
            self.ask(&dir, words);
            let digest = self.ask(&dir, &["DEBUG", "DIGEST"]);
            let made = run(&world, &["backup", "db"]);
            assert_eq!(made.status, Some(0), "{made:?}");
            // No client can reach the server now, but it would still write its file when it stops.
            fs::remove_file(dir.join("s")).unwrap();
            let refused = restore();
            assert!(refused.status == Some(1) && refused.stderr.contains("is running"), "{refused:?}");
            drop(server);
            let neighbour =
                self.start(&world.path("two"), &["--dir", text(&dir), "--dbfilename", "other.rdb"]);
            let done = restore();
            assert_eq!(done.status, Some(0), "{done:?}");
            drop(neighbour);
            server = self.start(&dir, &[]);
            assert_eq!(self.ask(&dir, &["DEBUG", "DIGEST"]), digest);
        }
    }

    fn saves_a_cluster_whole(&self) {
        let world = World::new();
        let ports = [(); 4].map(|()| crate::ports::free_port().to_string());
        let start = |node: usize| {
            let own =
                ["--cluster-enabled", "yes", "--port", &ports[node], "--cluster-port", &ports[node + 2]];
            self.start(&world.path(format!("node{node}")), &own)
        };
        let (one, two) = (start(0), start(1));
        self.ask(&one.dir, &["CLUSTER", "ADDSLOTSRANGE", "0", "8191"]);
        self.ask(&two.dir, &["CLUSTER", "ADDSLOTSRANGE", "8192", "16383"]);
        self.ask(&one.dir, &["CLUSTER", "MEET", "127.0.0.1", &ports[1], &ports[3]]);
        let is_up = |node: &Server| self.ask(&node.dir, &["CLUSTER", "INFO"]).contains("cluster_state:ok");
        wait_for("the cluster", Duration::from_secs(60), || is_up(&one) && is_up(&two));
        self.ask(&one.dir, &["SET", "b", "first"]);
        self.ask(&two.dir, &["SET", "a", "second"]);
        self.configure(&world, &one.dir);
        let made = run(&world, &["backup", "db"]);
        assert!(made.status == Some(0) && made.stderr.contains("shard-8192 (8192-16383)"), "{made:?}");

        let dir = two.dir.clone();
        drop(two);
        let restore = |more: &[&str]| {
            let done = run(&world, &[&["database", "restore", "main"], more].concat());
            assert_eq!(done.status, Some(0), "{done:?}");
        };
        restore(&["--to", text(&world.path("all"))]);
        restore(&["--only", "shard-8192", "--to", text(&dir), "--replace"]);
        assert_eq!(
            fs::read(world.path("all/shard-8192.rdb")).unwrap(),
            fs::read(dir.join("dump.rdb")).unwrap()
        );
        assert_eq!(self.ask(&self.start(&world.path("all"), &[]).dir, &["GET", "b"]), "first");
        assert_eq!(self.ask(&self.start(&dir, &[]).dir, &["GET", "a"]), "second");
        let partial = run(&world, &["backup", "db"]);
        assert!(partial.status == Some(3) && partial.stderr.contains("slots 8192-16383 on "), "{partial:?}");
    }
}

#[test]
#[ignore = "system"]
fn the_redis_corpus_is_restored() {
    if are_there(&["redis-server", "redis-cli"]) {
        let redis = Family { bin: "/usr/bin".into(), name: "redis" };
        redis.assert_round_trip(&[]);
        redis.saves_a_cluster_whole();
    }
}

#[test]
#[ignore = "system"]
fn the_valkey_corpus_is_restored() {
    let Some(bin) = std::env::var_os("LIFEBOAT_TEST_VALKEY") else {
        return crate::skip::skip("LIFEBOAT_TEST_VALKEY does not say where Valkey's programs are");
    };
    let valkey = Family { bin: bin.into(), name: "valkey" };
    valkey.assert_round_trip(&[&["HEXPIREAT", "hash", "4102444800", "FIELDS", "1", "a"]]);
    valkey.saves_a_cluster_whole();
}
