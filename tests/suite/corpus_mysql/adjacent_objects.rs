//! A restore leaves adjacent objects alone: those with nearly the same name, and the privileges on other databases.

use super::MysqlCorpus;
use crate::databases::run;

impl MysqlCorpus {
    pub(super) fn a_view_is_not_mistaken_for_a_table_that_differs_in_letter_case(&self) {
        self.ask("CREATE DATABASE twins; CREATE TABLE twins.orders AS SELECT 1 AS n");
        self.back_up("databases = ['twins']\nglobals = false", 0);
        self.ask("CREATE VIEW twins.Orders AS SELECT 2 AS n");
        self.restore(&["--table", "orders", "--replace"], 0);
        assert_eq!(self.ask("SELECT * FROM twins.orders; SELECT * FROM twins.Orders"), "1\n2");
        // Only some dump programs confuse the names.
        let made = run(&self.world, &["backup", "db"]);
        let dump = run(&self.world, &["cat", "latest:/.lifeboat/databases/main/twins.sql"]).stdout;
        let expected =
            if dump.contains("CREATE TABLE `orders`") { (Some(0), false) } else { (Some(3), true) };
        assert_eq!((made.status, made.stderr.contains("twins.orders is not dumped")), expected, "{made:?}");
        self.ask("DROP DATABASE twins");
    }

    pub(super) fn a_table_that_could_not_be_dumped_is_not_dropped(&self) {
        self.ask(
            "CREATE DATABASE gap; USE gap; CREATE TABLE saved(n INT PRIMARY KEY); INSERT INTO saved VALUES (2);
            CREATE TABLE missed(n INT); ALTER TABLE missed DISCARD TABLESPACE",
        );
        self.back_up("databases = ['gap']\nglobals = false", 3);
        self.ask(
            "USE gap; DROP TABLE missed; CREATE TABLE missed(n INT, FOREIGN KEY (n) REFERENCES saved(n));
            CREATE TRIGGER twice BEFORE INSERT ON missed FOR EACH ROW SET NEW.n = 2 * NEW.n;
            INSERT INTO missed VALUES (1); INSERT INTO saved VALUES (3); CREATE TABLE newer(n INT)",
        );
        assert!(self.restore(&["--replace"], 0).contains("gap.missed is not dumped"));
        assert_eq!(self.ask("SHOW TABLES FROM gap; SELECT * FROM gap.saved"), "missed\nsaved\n2");
        assert_eq!(
            self.ask("INSERT INTO gap.missed VALUES (1); SELECT * FROM gap.missed; DROP DATABASE gap"),
            "2\n2"
        );
    }

    pub(super) fn revoked_privileges_stay_revoked(&self) {
        self.ask(
            r"CREATE DATABASE wiki; CREATE DATABASE pay_roll; CREATE TABLE pay_roll.t(n INT); CREATE USER ann;
            GRANT SELECT ON wiki.* TO ann; GRANT SELECT ON `pay\_roll`.* TO ann; GRANT INSERT ON pay_roll.t TO ann",
        );
        self.back_up("databases = ['wiki', 'pay_roll']", 0);
        let left = self.ask("REVOKE ALL, GRANT OPTION FROM ann; SHOW GRANTS FOR ann");
        self.restore(&["--only", "wiki", "--replace"], 0);
        self.restore(&["--replace"], 0);
        assert_eq!(
            self.ask("SHOW GRANTS FOR ann; DROP USER ann; DROP DATABASE wiki; DROP DATABASE pay_roll"),
            left
        );
    }
}
