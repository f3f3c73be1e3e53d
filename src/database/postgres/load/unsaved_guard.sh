# shellcheck shell=sh disable=SC2034,SC2154
# Fails if replacing the database $1, or its tables that the last arguments name, would lose rows that the job does not save.
# Row security has hidden rows from the job in the tables that $2 lists.
name=$1 partial=$2
shift 2
there=$(first_of "$name") || exit 1
[ -n "$there" ] || exit 0
keep_dump
ids_of() { printf '%s\n' "$1" | cut -d ';' -f 1; }
wanted=true
if [ $# -gt 0 ]; then
  choose "$@"
  wanted="oid IN (SELECT oid FROM ($(relations)) chosen)"
  ids=$(without_rows | grep -xF "$(ids_of "$(chosen own)")")
elif [ "$OCCUPANT" = renew ]; then
  find_kept "$name"
  ids=$(without_rows | grep -vxF "$(ids_of "$kept_entries")")
else
  ids=$(without_rows)
  [ -z "$ids" ] || read_dependencies
fi
# The size also counts the rows that this account cannot see.
FILLED="relkind = 'r' AND pg_relation_size(oid) > 0"
lost=$(about_tables "$name" "$ids" "SELECT oid::regclass FROM named WHERE $FILLED") || exit 1
[ -z "$partial" ] || lost=$lost$(echo && sql "$name" -v "partial=$partial" <<END
SELECT oid::regclass FROM pg_class WHERE oid IN (SELECT to_regclass(unnest(string_to_array(:'partial', chr(10))))) AND $FILLED AND $wanted;
END
) || exit 1
# An extension is created anew, and the dump does not define its tables.
if [ $# = 0 ] && [ -n "$IS_SELECTIVE" ]; then
  tables=$(sql "$name" -F "$(printf '\t')" <<'END'
SELECT 'EXTENSION - ' || extname, format('TABLE DATA %s %s', nspname, relname), c.oid::regclass
FROM pg_extension, unnest(extconfig, extcondition) AS its(id, condition)
JOIN pg_class c ON c.oid = id JOIN pg_namespace n ON n.oid = relnamespace
WHERE CASE WHEN relkind = 'r' AND pg_has_role(extowner, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
  THEN query_to_xml(format('SELECT 1 AS one FROM %s %s LIMIT 1', id::regclass, condition), false, true, '')::text <> '' END;
END
  ) || exit 1
  lost=$lost$(echo && printf '%s\n' "$all" "$tables" | awk -F '\t' '/^[0-9]*;/ { entries = entries $0 " \n"; next }
    index(entries, " " $1 " ") && !index(entries, " " $2 " ") { print $3 }')
fi
lost=$(printf '%s\n' "$lost" | sed '/^$/d' | sort -u)
[ -z "$lost" ] || fail 1 "the job's options leave out rows of these tables in $name, which replacing them would lose: $(listed "$lost")
restore a copy with --as, or other tables with --table; or TRUNCATE these first"
