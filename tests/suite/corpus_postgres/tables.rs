//! `--as` and `--table`: a copy beside the live database, and single tables with their dependent objects.

use super::{Postgres, assert_same_lines, expect, system};
use crate::databases::run;
use crate::world::{World, this_machine};

/// A server with `shop.sql`, which has just been backed up.
fn shop(world: &World) -> Option<Postgres> {
    let bin = system()?;
    let server = Postgres::new(&world.path("one"), &bin, "postgres", "UTC");
    server.play(include_str!("shop.sql"));
    server.configure_as_source(world, &bin, "");
    expect(&run(world, &["backup", "db"]), 0, &[]);
    Some(server)
}

#[test]
#[ignore = "system"]
fn a_copy_is_created_beside_the_live_database_and_changes_nothing_else() {
    let world = World::new();
    let Some(server) = shop(&world) else { return };
    let (bin, restore) = (&server.bin, |more: &[&str]| server.restore(&world, &server.bin, more));
    let before = server.printed(bin, "shop", &[]);
    let orders = server.printed(bin, "shop", &["--table=sales.orders*"]);
    server.ask("shop", "UPDATE customer SET name = 'new'; DROP ROLE former");
    let live = server.printed(bin, "shop", &[]);

    expect(&restore(&["--as", "then"]), 0, &[]);
    assert_same_lines(&before, &server.printed(bin, "then", &[]));
    expect(&restore(&["--as", "then"]), 1, &["already exist: then"]);
    expect(&restore(&["--as", "postgres"]), 2, &["choose another name"]);
    expect(&restore(&["--as", "x", "--only", "shop", "--only", "postgres"]), 2, &["one database"]);
    expect(&restore(&["--as", "few", "--table", "orders", "--table", "customer"]), 0, &[]);
    assert_same_lines(&orders, &server.printed(bin, "few", &["--table=sales.orders*"]));
    assert_eq!(
        server.ask("few", "SELECT count(*) FROM pg_tables WHERE tableowner = 'app' OR schemaname = 'public'"),
        "2"
    );

    // Tables are added to an existing copy.
    let plan = "schema = 'lifeboat.plan-file/1'\nname = 'load'\n[target]\nkind = 'running-system'\nroot = '/'\n\
        [component.all]\nkind = 'databases'\nas = 'few'\ntables = ['log']\nmethod = 'replace'\n";
    std::fs::write(world.path("plan.toml"), plan).unwrap();
    expect(&run(&world, &["plan", "apply", "plan.toml", "--confirm", &this_machine()]), 0, &[]);
    assert_eq!(server.ask("few", "SELECT (SELECT count(*) FROM log), count(*) FROM customer"), "2|2");

    assert_same_lines(&live, &server.printed(bin, "shop", &[]));
    assert_eq!(server.ask("shop", "SELECT count(*) FROM pg_roles WHERE rolname = 'former'"), "0");
    assert_eq!(server.databases(), "few shop then");
}

#[test]
#[ignore = "system"]
fn a_table_is_restored_into_the_live_database_with_its_dependent_objects() {
    let world = World::new();
    let Some(server) = shop(&world) else { return };
    let restore = |more: &[&str]| server.restore(&world, &server.bin, more);
    let (ask, now) = (|sql: &str| server.ask("shop", sql), || server.printed(&server.bin, "shop", &[]));
    ask("INSERT INTO customer VALUES (3, 'after the backup')");
    let before = now();
    expect(&restore(&["--table", "orders"]), 1, &["already exist in shop: sales.orders", "--replace"]);
    expect(&restore(&["--table", "item"]), 1, &["several schemas"]);
    expect(&restore(&["--table", "nothing"]), 1, &["has no table nothing"]);

    ask("DROP SCHEMA sales CASCADE; DROP TABLE log_2");
    expect(&restore(&["--table", "orders", "--table", "sales.item", "--table", "log_2"]), 0, &[]);
    assert_same_lines(&before, &now());

    ask(
        "CREATE VIEW open WITH (security_barrier) AS SELECT id FROM sales.orders; GRANT SELECT ON open TO reader",
    );
    let before = now();
    ask("UPDATE sales.orders SET net = 1; DROP INDEX sales.by_customer; DELETE FROM log");
    expect(&restore(&["--table", "orders", "--table", "log", "--replace"]), 0, &[]);
    assert_same_lines(&before, &now());

    // A row that the table references has been deleted since.
    ask("DELETE FROM sales.orders WHERE customer = 2; DELETE FROM customer WHERE id = 2");
    let before = now();
    expect(&restore(&["--table", "orders", "--replace"]), 1, &["orders_customer_fkey", "--accept"]);
    assert_same_lines(&before, &now());
    expect(&restore(&["--table", "orders", "--replace", "--accept"]), 3, &["NOT VALID"]);
    assert_eq!(ask("SELECT count(*) FROM sales.orders"), "3");
    assert_eq!(server.databases(), "shop");
}

#[test]
#[ignore = "system"]
fn replacing_a_table_drops_nothing_that_the_dump_lacks() {
    let world = World::new();
    let Some(server) = shop(&world) else { return };
    let both = ["--table", "orders", "--table", "log", "--replace", "--accept"];
    let restore = || server.restore(&world, &server.bin, &both);
    let (ask, now) = (|sql: &str| server.ask("shop", sql), || server.printed(&server.bin, "shop", &[]));
    ask("CREATE TABLE log_3 PARTITION OF log FOR VALUES FROM (20) TO (30); INSERT INTO log VALUES (21, 'c');
         ALTER TABLE sales.orders ADD note text; CREATE INDEX by_net ON sales.orders(net);
         CREATE POLICY large ON sales.orders USING (net > 25); GRANT DELETE ON log_1 TO app");
    let before = now();
    let named = ["table public.log_3", "column note", "sales.by_net", "policy large", "grant of DELETE"];
    expect(&restore(), 1, &named);
    assert_same_lines(&before, &now());

    ask("ALTER TABLE log DETACH PARTITION log_3; ALTER TABLE sales.orders DROP note;
         ALTER TABLE log_3 ALTER day SET DEFAULT nextval('sales.orders_number_seq'); SELECT nextval('sales.orders_number_seq');
         CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
         CREATE TRIGGER skip BEFORE INSERT ON log FOR EACH ROW EXECUTE FUNCTION skip()");
    let before = now();
    ask("DELETE FROM log; UPDATE sales.orders SET net = 1");
    expect(&restore(), 0, &["only the rows"]);
    assert_same_lines(&before, &now());
}
