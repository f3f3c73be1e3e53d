-- Prints the data of a database as pg_restore prints those of a dump, with the settings of pg_dump. It runs in
-- a transaction. With `:again`, the values are printed in the other ways that a dump may have them: bytea with
-- escapes, and the rows of partitions under the name of their root.
-- With `:parts`, it prints only one `:part`: some small tables, and a range of the pages of each large one.
-- `:chosen` is a condition on the tables, and `:whole` says whether large objects are wanted.
SET LOCAL search_path = '';
SET LOCAL datestyle = ISO;
SET LOCAL intervalstyle = postgres;
SET LOCAL extra_float_digits = 3;
SET LOCAL row_security = on;
SELECT CASE WHEN current_setting('server_version_num')::int < 120000
  THEN 'true' ELSE 'attgenerated = ''''' END AS is_stored \gset
SELECT CASE WHEN :again THEN 'SET LOCAL bytea_output = ' || CASE relkind WHEN 'r' THEN 'escape' ELSE 'hex' END END,
  format('SELECT %L', format('COPY %s (%s) FROM stdin;', c.oid::regclass, columns)),
-- To plan a query, the server evaluates the functions in the table's indexes, which may need a search path.
  CASE WHEN pages > 0
    THEN format('COPY (SELECT %s FROM ONLY %s WHERE ctid >= ''(%s,0)'' AND ctid < ''(%s,0)'') TO STDOUT', columns,
      c.oid::regclass, pages * :part / :parts, pages * (:part + 1) / :parts)
    WHEN relkind = 'r' AND coalesce(condition, '') = ''
    THEN format('COPY %s %s TO STDOUT', c.oid::regclass, '(' || columns || ')')
    ELSE format('COPY (SELECT %s FROM %s %s %s) TO STDOUT', columns,
      CASE relkind WHEN 'r' THEN 'ONLY' END, c.oid::regclass, condition) END,
  'SELECT chr(92) || ''.'''
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
LEFT JOIN (SELECT unnest(extconfig) AS oid, unnest(extcondition) AS condition FROM pg_extension) e
  ON e.oid = c.oid,
LATERAL (SELECT string_agg(quote_ident(attname), ', ') AS columns FROM pg_attribute
  WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND :is_stored) a,
LATERAL (SELECT CASE WHEN :parts > 1 AND e.oid IS NULL AND pg_table_size(c.oid) > 1e6
  THEN pg_relation_size(c.oid) / current_setting('block_size')::int ELSE 0 END AS pages) p
WHERE (relkind = 'r' OR relkind = 'p' AND :again) AND :chosen AND (pages > 0 OR abs(hashoid(c.oid) % :parts) = :part)
  AND (relpersistence = 'p' OR relpersistence = 'u' AND NOT pg_is_in_recovery())
  AND nspname <> 'information_schema' AND left(nspname, 3) <> 'pg_'
  AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
  AND (e.oid IS NOT NULL
    OR NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e'))
\gexec
SELECT format('SELECT format(%L, %L, last_value, is_called::text) FROM %s',
  'SELECT pg_catalog.setval(%s, %s, %s);',
  '''' || replace(oid::regclass::text, '''', '''''') || '''', oid::regclass)
FROM pg_class WHERE relkind = 'S' AND relpersistence <> 't' AND :sequences AND :whole AND :part = 0
  AND has_table_privilege(oid, 'SELECT')
  AND has_schema_privilege(relnamespace, 'USAGE')
\gexec
SELECT 'SELECT ''COPY pg_catalog.pg_largeobject (a, b, c) FROM stdin;''',
  'COPY (SELECT oid, piece, encode(lo_get(oid, piece * 65536, 65536), ''hex'')
    FROM (SELECT oid, lo_lseek64(file, 0, 2) + lo_close(file) AS bytes
      FROM (SELECT oid, lo_open(oid, 262144) AS file FROM pg_largeobject_metadata OFFSET 0) opened OFFSET 0) sized,
    generate_series(0, bytes / 65536) piece) TO STDOUT',
  'SELECT chr(92) || ''.'''
WHERE :whole AND :part = 0 AND EXISTS (SELECT FROM pg_largeobject_metadata)
\gexec
SELECT '-- PostgreSQL database dump complete';
