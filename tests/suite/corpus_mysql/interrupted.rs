//! A replacement that waits for an application's open transaction, until the operator gives up.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::MysqlCorpus;
use crate::world::wait_for;

impl MysqlCorpus {
    pub(super) fn giving_up_behind_a_transaction_changes_nothing(&self) {
        self.ask(
            "CREATE DATABASE busy; USE busy; CREATE TABLE held(n INT); CREATE TABLE t(n INT);
            CREATE TRIGGER twice BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 2 * NEW.n;
            CREATE USER lockless@localhost; GRANT ALL ON *.* TO lockless@localhost;
            REVOKE LOCK TABLES ON *.* FROM lockless@localhost; GRANT ALL ON `busy_%`.* TO lockless@localhost",
        );
        self.back_up("databases = ['busy']\nglobals = false", 0);
        self.ask("INSERT INTO busy.t VALUES (1)");
        let mut client = Command::new(&self.program);
        client.args(["--no-defaults", "-uroot", "--unbuffered", "-S"]).arg(self.server.dir.join("s"));
        let mut client = client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        writeln!(client.stdin.as_ref().unwrap(), "BEGIN; SELECT COUNT(*) FROM busy.held;").unwrap();
        BufReader::new(client.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();

        let mut restore = self.world.command(&["database", "restore", "latest", "main", "--replace"]);
        restore.args(["--to", &self.address("lockless")]);
        let restore = restore.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let waiting = || self.ask("SHOW PROCESSLIST").contains("metadata lock");
        wait_for("the wait", Duration::from_secs(120), waiting);
        // A shell starts its background jobs with SIGINT ignored.
        kill_process(Pid::from_child(&restore), Signal::TERM).unwrap();
        let said = String::from_utf8(restore.wait_with_output().unwrap().stderr).unwrap();
        client.wait().unwrap();
        assert_eq!(self.ask("INSERT INTO busy.t VALUES (2); SELECT * FROM busy.t"), "2\n4", "{said}");
        assert!(said.contains("the existing data are unchanged"), "{said}");
        self.restore(&["--replace"], 0);
        assert_eq!(self.ask("SELECT * FROM busy.t; DROP DATABASE busy; DROP USER lockless@localhost"), "");
    }
}
