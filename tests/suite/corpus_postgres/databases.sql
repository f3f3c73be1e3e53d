-- Encodings, with bytes that do not survive a conversion to UTF-8 and back.
CREATE DATABASE jp TEMPLATE template0 ENCODING 'EUC_JP' LOCALE 'C';
CREATE DATABASE old TEMPLATE template0 ENCODING 'WIN1250' LOCALE 'C';
CREATE DATABASE raw TEMPLATE template0 ENCODING 'SQL_ASCII' LOCALE 'C';
CREATE DATABASE "it's ""größe""" OWNER app;

\connect jp
CREATE TABLE t(x text);
INSERT INTO t VALUES (convert_from('\xadf0', 'EUC_JP')), (convert_from('\xadf1', 'EUC_JP'));
ALTER DATABASE jp SET client_encoding = 'UTF8';

\connect raw
DO $$ BEGIN EXECUTE format('CREATE TABLE %I AS SELECT %L::text AS x', E'ann\xe9e', E'\xff\xfe'); END $$;

-- An archive, whose settings forbid a load.
\connect old
SET client_encoding = 'UTF8';
CREATE TABLE "année"(id serial PRIMARY KEY, "été" text, a text[], b bytea);
INSERT INTO "année"("été", a, b) VALUES (convert_from('\x81838890', 'WIN1250'), '{NULL,"NULL"}', '\x005c27');
COMMENT ON DATABASE old IS 'fermé';
ALTER DATABASE old SET default_transaction_read_only = on;
ALTER DATABASE old SET array_nulls = off;
ALTER DATABASE old SET bytea_output = escape;
ALTER DATABASE old SET role = reader;
ALTER ROLE admin IN DATABASE old SET role = admin;

-- What is loaded in place.
\connect postgres
SET client_encoding = 'UTF8';
CREATE TABLE ddl(tag text);
SELECT lo_from_bytea(7000, 'x');
CREATE MATERIALIZED VIEW eight AS SELECT 8 AS n;
CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.ddl VALUES (tg_tag); END';
CREATE EVENT TRIGGER e ON ddl_command_end EXECUTE FUNCTION note();

-- Types, large values, and every kind of table.
\connect "it's ""größe"""
SET client_encoding = 'UTF8';
CREATE EXTENSION hstore;
CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad');
CREATE TYPE pair AS (at timestamptz, what text);
CREATE TABLE "odd ""name"".x"("user" text, json jsonb, f4 float4, f8 float8, n numeric, at timestamptz, span tstzrange,
    i interval, d date, m money, x xml, h hstore, p pair[], bits varbit, net inet, pt polygon, ts tsvector, r regclass);
INSERT INTO "odd ""name"".x" VALUES
    (E'\\.\n\t\\N 🙂', '{"a": 2.50}', 1.17549435e-38, 0.1::float8 + 0.2, 'NaN', '1850-01-01 12:00+00',
     '[2024-02-29 23:30+00,infinity)', '-1 year 2 days -00:00:00.000001', '0044-03-15 BC', -1234.5, '<a>b</a>text',
     'a=>NULL', ARRAY[('2024-12-31 22:00:00.5+00', 'x "y"')::pair], '101', '::1/64', '((0,0),(1e-300,1))', 'a:1A', 'pg_class'),
    ('-- PostgreSQL database dump complete', NULL, '-0', '-Infinity', 1e-100, '0001-01-01 00:00+00 BC', 'empty',
     NULL, 'infinity', NULL, NULL, '', '{}', '', NULL, NULL, '', NULL);
CREATE TABLE large AS SELECT repeat('0123456789abcdef', 600000) AS x;
CREATE TABLE no_columns();
INSERT INTO no_columns DEFAULT VALUES;
CREATE UNLOGGED TABLE twice AS SELECT 1 AS x FROM generate_series(1, 2);
CREATE TABLE made(id int GENERATED ALWAYS AS IDENTITY (START 40), x int, y int GENERATED ALWAYS AS (x * 2) STORED, gone int);
ALTER TABLE made DROP gone;
INSERT INTO made(x) SELECT generate_series(1, 1000);
ALTER TABLE made ADD CHECK (x < 0) NOT VALID, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY, OWNER TO app;
CREATE POLICY few ON made TO reader, "team lead" USING (x < 5);
GRANT SELECT (x) ON made TO reader;
-- The child gets its columns in another order from a dump.
CREATE TABLE parent(a int);
CREATE TABLE child(c text) INHERITS (parent);
ALTER TABLE parent ADD b int;
INSERT INTO child(a, b, c) VALUES (1, 2, 'three');
-- These rows may come back in other partitions.
CREATE TABLE spread(m mood) PARTITION BY HASH (m);
CREATE TABLE spread_0 PARTITION OF spread FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE spread_1 PARTITION OF spread FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO spread VALUES ('sad'), ('ok'), ('glad');
CREATE SEQUENCE "it's unused";
SELECT lo_from_bytea(7001, ''), lo_from_bytea(7002, decode(repeat('ab', 65536), 'hex')), lo_create(7003);
SELECT lo_put(7003, 200000, 'after a hole');
CREATE TABLE ddl(tag text);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.ddl VALUES (tg_op); RETURN NEW; END';
CREATE TRIGGER audit BEFORE INSERT ON twice FOR EACH ROW EXECUTE FUNCTION audit();
ALTER DATABASE "it's ""größe""" SET app.tenant = 'seven';
SET app.tenant = 'seven';
CREATE MATERIALIZED VIEW tenant AS SELECT current_setting('app.tenant') AS name;
CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.ddl VALUES (tg_tag); END';
CREATE EVENT TRIGGER e ON ddl_command_end EXECUTE FUNCTION note();
COMMENT ON EVENT TRIGGER e IS 'logs';
ALTER EVENT TRIGGER e ENABLE ALWAYS;
ALTER DATABASE "it's ""größe""" SET datestyle = 'German';
ALTER DATABASE "it's ""größe""" SET extra_float_digits = -3;
ALTER DATABASE "it's ""größe""" SET standard_conforming_strings = off;
SELECT current_setting('server_version_num')::int >= 170000 AS is_recent \gset
\if :is_recent
ALTER DATABASE jp SET transaction_timeout = '10min';
CREATE EVENT TRIGGER hello ON login EXECUTE FUNCTION note();
\endif
