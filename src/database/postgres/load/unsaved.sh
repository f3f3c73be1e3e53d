# shellcheck shell=sh disable=SC2034,SC2154
# Finds the tables that the dump defines, but has no rows of. The live rows of those may be in no backup.

# The ids of their entries. A partitioned table is always among them.
without_rows() {
  printf '%s\n' "$all" | awk '$2 == 1259 && $4 == "TABLE" { id[$3] = $1 + 0 } $2 == 0 && $4 $5 == "TABLEDATA" { filled[$3] }
    END { for (table in id) if (!(table in filled)) print id[table] }'
}

# about_tables LIVE IDS QUERY: runs it on `named`, the rows of pg_class for these entries, each with its `id`.
about_tables() {
  [ -n "$2" ] || return 0
  mark "$2"
  names=$(printf '%s\n' "$marked" | IDS=$2 awk -F '\t' 'BEGIN { n = split(ENVIRON["IDS"], ids, "\n"); while (n) is[ids[n--]] }
    ($2 in is) && $3 != "" { printf "%s(%s, %s)", n++ ? ", " : "", $2, $3 }')
  sql "$1" <<END
$(printf '%s\n' "$definitions" | sed -n '1,60{/^SET client_encoding /p;}')
WITH named AS (SELECT id, c.* FROM (VALUES $names) AS its(id, space, name)
  JOIN pg_catalog.pg_namespace n ON nspname = space JOIN pg_catalog.pg_class c ON relnamespace = n.oid AND relname = name) $3;
END
}

# find_kept LIVE: those that the database has stay as they are, unless the dump has rows of their children. $kept_entries gets
# their entries, with those of their indexes, sequences and the like.
find_kept() {
  kept_entries='' ids=$(without_rows)
  [ -n "$ids" ] || return 0
  read_dependencies
  ids=$(about_tables "$1" "$ids" "SELECT id FROM named WHERE relkind IN ('r', 'p')") || exit 1
  mark "$ids" without_rows
  kept_entries=$(chosen 'own|key|outward')
}
