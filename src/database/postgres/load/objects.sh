# shellcheck shell=sh disable=SC2034,SC2154
# Brings the large objects that the tables of the last arguments refer to, as far as the database $1 lacks them.
# They belong to no table, so the rows tell: any value of a column of the type oid, or of a domain over it.
name=$1
shift
keep_dump
objects=$(printf '%s\n' "$all" |
  grep -E '^[0-9]+; [0-9]+ [0-9]+ (BLOBS?|BLOB METADATA|ACL - LARGE OBJECTS?) ') || exit 0
choose "$@"
ENCODING=$(printf '%s\n' "$definitions" | sed -n '1,60{/^SET client_encoding /p;}')
missing=$(sql "$name" <<SQL
$ENCODING
SELECT format('SELECT DISTINCT %1\$I::oid FROM ONLY %2\$s t
  WHERE NOT EXISTS (SELECT FROM pg_largeobject_metadata m WHERE m.oid = t.%1\$I)', attname, own.oid::regclass)
FROM ($(relations)) own JOIN pg_attribute ON attrelid = own.oid JOIN pg_type y ON y.oid = atttypid
WHERE relkind = 'r' AND attnum > 0 AND 'oid'::regtype IN (y.oid, typbasetype) \gexec
SQL
) || exit 1
[ -n "$missing" ] || exit 0
use "$objects"
{ printf '%s\n' "$missing" '--'; whole_dump | "${bin}pg_restore" "--use-list=$LIST" --file=-; } | awk '
  BEGIN { print "BEGIN;" }
  !is_dump { is_dump = $0 == "--"; wanted[$0] = 1; next }
  match($0, /^SELECT pg_catalog.lo_(create|open)\(.[0-9]+|^[A-Z, ]* LARGE OBJECT [0-9]+/) {
    oid = substr($0, 1, RLENGTH); sub(/.*[^0-9]/, "", oid)
    if (keeps = oid in wanted) print
  }
  keeps && /^SELECT pg_catalog.lo(write|_close)\(/
  /^-- PostgreSQL database dump complete/ { print "COMMIT; SELECT " q "lifeboat: committed" q ";" }' q="'" |
  sql "$name" | tail -n 1 | grep -qx 'lifeboat: committed' ||
  fail 1 "the tables are in $name, but not their large objects; repeat this with --replace"
