//! Accounts with fewer privileges than root, as applications and hosted servers have them.

use super::MysqlCorpus;
use crate::databases::{back_up, configure, text};

impl MysqlCorpus {
    /// Once through the dump program, and once with a column that it would round.
    pub(super) fn an_account_of_one_database_dumps_it(&self) {
        self.ask("CREATE USER app@localhost; GRANT ALL ON blog.* TO app@localhost");
        for kind in ["INT", "FLOAT"] {
            self.ask(&format!(
                "CREATE DATABASE blog; CREATE TABLE blog.t(n {kind}); INSERT INTO blog.t VALUES (7);
                USE blog; CREATE DEFINER = app@localhost FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1;
                CREATE DEFINER = app@localhost VIEW v AS SELECT n * f() AS n FROM t;
                CREATE DEFINER = app@localhost VIEW w AS SELECT n FROM v"
            ));
            let keys = self.keys.replace("'root'", "'app'");
            configure(&self.world, &format!("{keys}databases = ['blog']\nglobals = false"));
            back_up(&self.world);
            self.ask("DROP DATABASE blog");
            self.restore(&["--to", &self.address("root")], 0);
            self.restore(&["--to", &self.address("root"), "--replace"], 0);
            assert_eq!(self.ask("SELECT * FROM blog.w; DROP DATABASE blog"), "7");
        }
        self.ask("DROP USER app@localhost");
    }

    pub(super) fn an_account_without_temporary_databases_loads_it(&self) {
        // The global privileges preserve the definers, so the state is the same.
        self.ask("CREATE USER own@localhost; GRANT SUPER /*!80016 , SYSTEM_USER */ /*!80200 , SET_ANY_DEFINER */ ON *.* TO own@localhost");
        self.ask(
            &["plain", "later", "exact"]
                .map(|name| format!("GRANT ALL ON {name}.* TO own@localhost;"))
                .concat(),
        );
        self.back_up("globals = false", 0);
        let saved = self.state();
        self.ask("DROP DATABASE later; DELETE FROM plain.numbers; DROP TABLE plain.nothing; CREATE VIEW plain.nothing AS SELECT 1 AS a");
        self.restore(&["--replace", "--to", &self.address("own")], 0);
        self.ask("DROP USER own@localhost");
        self.assert_state(&saved);
    }

    pub(super) fn a_replacement_that_cannot_be_complete_changes_nothing(&self) {
        self.ask(
            "CREATE USER admin@localhost; GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER,
                LOCK TABLES, EXECUTE, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, EVENT
                ON *.* TO admin@localhost",
        );
        self.back_up("globals = false", 0);
        let (saved, admin) = (self.state(), self.address("admin"));
        // Since the backup, a table has become a view.
        self.ask("INSERT INTO plain.orders VALUES (3, 1); DROP TABLE plain.nothing; CREATE VIEW plain.nothing AS SELECT 1 AS a");
        let live = self.state();
        for part in [&["--only", "plain", "--table", "orders"][..], &["--only", "later"]] {
            let said = self.restore(&[part, &["--replace", "--to", &admin]].concat(), 1);
            assert!(said.contains("on trial") && said.contains("privilege"), "{said}");
            let name = if part.len() > 2 { ", trigger " } else { ", view across" };
            assert!(said.contains(name), "{said}");
            let staged = self.ask("SHOW DATABASES LIKE '%lifeboat%'");
            self.ask(&format!("DROP DATABASE {staged}"));
            self.assert_state(&live);
        }
        // The trial load must find the views' dependencies in the dump, not in the live databases.
        self.ask("DROP VIEW plain.names; DROP FUNCTION plain.seven; DROP TABLE later.note; DROP USER admin@localhost");
        self.restore(&["--replace"], 0);
        self.assert_state(&saved);
        self.back_up("", 0);
    }

    pub(super) fn address(&self, user: &str) -> String {
        format!("{user}@{}", text(&self.server.dir.join("s")))
    }
}
