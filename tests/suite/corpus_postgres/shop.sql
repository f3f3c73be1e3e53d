CREATE ROLE app;
CREATE ROLE reader;
CREATE ROLE former LOGIN;
CREATE DATABASE shop;
\connect shop
CREATE SCHEMA sales;
GRANT USAGE ON SCHEMA sales TO reader, app;
CREATE TYPE sales.state AS ENUM ('open', 'paid');
CREATE TABLE customer(id int PRIMARY KEY, name text);
INSERT INTO customer VALUES (1, 'Ann'), (2, 'Bob');
CREATE TABLE sales.orders(id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, number serial UNIQUE,
    customer int REFERENCES customer, follows int REFERENCES sales.orders, state sales.state DEFAULT 'open',
    net int CHECK (net > 0));
INSERT INTO sales.orders(customer, net) VALUES (1, 10), (2, 20), (1, 30);
CREATE INDEX by_customer ON sales.orders(customer) WHERE state = 'open';
CREATE STATISTICS sales.together ON customer, net FROM sales.orders;
CREATE FUNCTION sales.touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.net = NEW.net + 1; RETURN NEW; END';
CREATE TRIGGER touch BEFORE INSERT ON sales.orders FOR EACH ROW EXECUTE FUNCTION sales.touch();
ALTER TABLE sales.orders ENABLE ROW LEVEL SECURITY, OWNER TO app;
CREATE POLICY small ON sales.orders TO reader USING (net < 25);
GRANT SELECT, UPDATE (state) ON sales.orders TO reader;
GRANT USAGE ON SEQUENCE sales.orders_number_seq TO reader;
COMMENT ON COLUMN sales.orders.net IS 'in cents';
COMMENT ON CONSTRAINT orders_customer_fkey ON sales.orders IS 'who pays';
CREATE TABLE item(of int REFERENCES sales.orders);
INSERT INTO item VALUES (1), (3);
CREATE TABLE sales.item(x int);
CREATE TABLE log(day int PRIMARY KEY, what text) PARTITION BY RANGE (day);
CREATE TABLE log_1 PARTITION OF log FOR VALUES FROM (0) TO (10);
CREATE TABLE log_2 PARTITION OF log FOR VALUES FROM (10) TO (20);
CREATE INDEX ON log(what);
INSERT INTO log VALUES (1, 'a'), (11, 'b');
-- A table that is made now gets a grant that none of the above has.
ALTER DEFAULT PRIVILEGES GRANT INSERT ON TABLES TO PUBLIC;
