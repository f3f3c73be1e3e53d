-- What an application may make in its own database.
CREATE EXTENSION citext;
CREATE SCHEMA "Odd one";
CREATE TYPE mood AS ENUM ('good', 'bad');
CREATE TYPE pair AS (a int, b int);
CREATE TYPE span AS RANGE (subtype = float8);
CREATE DOMAIN amount AS int CHECK (VALUE >= 0);
CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, who citext, how mood, sum amount, at timestamptz DEFAULT now());
INSERT INTO orders (who, how, sum) SELECT 'größe ' || n, 'good', n FROM generate_series(1, 9) n;
CREATE TABLE "Odd one".lines (id serial, of_order int REFERENCES orders) PARTITION BY RANGE (id);
CREATE TABLE lines_rest PARTITION OF "Odd one".lines DEFAULT;
INSERT INTO "Odd one".lines (of_order) VALUES (1);
CREATE TABLE words AS VALUES ('COMMIT;'), ('end');
CREATE FUNCTION twice(amount) RETURNS int LANGUAGE sql AS 'SELECT 2 * $1';
CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int);
CREATE VIEW large AS SELECT twice(sum) FROM orders;
CREATE MATERIALIZED VIEW sums AS SELECT total(sum) FROM orders;
CREATE STATISTICS both_of ON id, sum FROM orders;
CREATE PUBLICATION news FOR TABLE orders;
SELECT lo_from_bytea(4711, 'a letter');
-- It must not apply to the tables above.
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO PUBLIC;
