# shellcheck shell=sh disable=SC2154
# Prints the id of the database $1 and a digest of its tables, which every load into it changes. A swap gives it another id.
# With $2, nothing is printed for a superuser's swap: that knows from the temporary names whether it has happened.
there=$(first_of "$1") || exit 1
[ -n "$there" ] || exit 0
[ -z "$2" ] || is_direct || [ "$(sql "$lobby" -c 'SHOW is_superuser')" != on ] || exit 0
sql "$1" 2> /dev/null << 'END' || :
SELECT oid || ' ' || (SELECT md5(coalesce(string_agg(oid || ':' || relfilenode, ',' ORDER BY oid), '')) FROM pg_catalog.pg_class
  WHERE oid >= 16384 AND relkind IN ('r', 'p') AND relpersistence <> 't')
FROM pg_catalog.pg_database WHERE datname = current_database();
END
