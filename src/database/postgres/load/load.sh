# shellcheck shell=sh disable=SC2034,SC2154
# Loads the dump, or the tables that the last arguments name, into a new database. A failed statement holds back
# no other. The database ends up as ${prefix}SNAPSHOT, or as ${prefix}xSNAPSHOT if there were errors.
#
# With $sharing, the pass `first` prints the rows for several connections to load, and the pass `rest` adds what follows them.
#
# Rows may be older than a check that now refuses them, and one such row would cost its whole table. So the first pass gives up
# if a table with checks took no rows. Only then, or if shared rows have failed, does the pass `second` begin again: over one
# connection, and with the checks after the rows.
pass=$1 prefix=$2 loading=$3 snapshot=$4 sharing=$5 jobs=$6 spaces=$7
shift 7
errors=

if [ "$pass" = second ]; then
  there=$(first_of "$loading") || exit 1
  [ -n "$there" ] || exit 0
fi

# A direct load needs only the empty database now.
if is_direct; then
  drop_all "$prefix" 2> /dev/null
  there=$(first_of "$FINAL") || exit 1
  [ -z "$there" ] || exit 0
  keep_dump
  describe "$(quoted "$FINAL")" "$spaces"
  create
  exit
fi

count_jobs
keep_dump
if [ $# -gt 0 ]; then
  choose "$@"
  all=$(chosen 'own|key|needed')
fi
leave_out

note() {
  [ -z "$1" ] || errors="$errors$1
"
}

# If Lifeboat was killed, nobody reads this. The script then ends, and keeps out of the next attempt's way.
still_wanted() { echo || exit 1; }

# restore ENTRIES [data]
restore() {
  [ -n "$1" ] || return 0
  still_wanted
  use "$1"
  if [ -n "${2:-}" ]; then
    said=$(whole_dump | on "$loading" pg_restore "--use-list=$LIST" ${spaces:+"$spaces"} ${adopts:+--no-owner --no-acl} 2>&1)
  else
    said=$(on "$loading" pg_restore "--use-list=$LIST" ${spaces:+"$spaces"} ${adopts:+--no-owner --no-acl} "--jobs=$at_once" "$DUMP" 2>&1)
  fi && return
  case $said in *'errors ignored on restore'*) ;; *) fail 1 "${said:-pg_restore has failed}" ;; esac
  # Parallel workers mix their lines, so errors are counted. One is expected of each connection to a server
  # before version 17.
  note "$(printf '%s\n' "$said" | awk '
    { real += gsub(/error: /, "&") - gsub(/Command was: SET transaction_timeout = 0;/, "&") }
    !/transaction_timeout|while INITIALIZING|while PROCESSING TOC|errors ignored on restore|^$/ {
      text = text $0 "\n"
    }
    END { if (real > 0) printf "%s", text ? text : "pg_restore has reported an error" }')"
}

# Privileges come after the rows, since an owner may have given up its own. Event triggers come last, or they
# would fire when materialized views are refreshed.
RIGHTS="$ENTRY(DEFAULT )?ACL "
TRIGGERS="$ENTRY((COMMENT|SECURITY LABEL) - )?EVENT TRIGGER "
section() {
  use "$all"
  "${bin}pg_restore" --list "--use-list=$LIST" "--section=$1" ${IS_COPY:+--no-subscriptions} "$DUMP" || echo failed
}
before=$(section pre-data) data=$(section data) after=$(section post-data)
lines() { printf '%s\n' "$@" | grep -E "$ENTRY"; }
if printf '%s\n' "$before" "$data" "$after" | grep -qx failed; then exit 1; fi

describe "$(quoted "$loading")" "$spaces"
if [ $# -gt 0 ]; then schema=$statements$(echo && as_sql "$all" --schema-only); fi
printf '%s\n' "$schema" | make_roles
adopt "$all" "$statements"
ROWS="${ENTRY}TABLE DATA " at_once=1
if [ "$pass" = rest ]; then
  data=$(lines "$data" | grep -Ev "$ROWS")
else
  still_wanted
  drop_all "$prefix" || exit 1
  create
  note "$(give_settings "$loading")"
  restore "$(lines "$before" | grep -Ev "$RIGHTS")"
fi
if [ "$pass$errors" = first ] && [ -n "$sharing" ] && [ "$jobs" -gt 1 ]; then
  use "$(lines "$data" | grep -E "$ROWS")"
  # The last commit of the load makes the earlier ones durable.
  printf '%s\n' "-- connections: $jobs $sharing" 'SET synchronous_commit = off;' '\o /dev/null'
  widen_buffers
  whole_dump | $buffered "${bin}pg_restore" "--use-list=$LIST" --file=-
  exit
fi

CHECKS="FROM pg_constraint c LEFT JOIN pg_class r ON r.oid = conrelid,
  coalesce('TABLE ' || r.oid::regclass, 'DOMAIN ' || contypid::regtype) AS its
  WHERE contype = 'c' AND convalidated AND conislocal AND c.oid >= 16384 AND r.relkind IS DISTINCT FROM 'f'
  AND NOT EXISTS (SELECT FROM pg_depend WHERE objid IN (conrelid, contypid) AND deptype = 'e') ORDER BY c.oid"
if [ "$pass" = second ]; then
  checks=$(sql "$loading" -F " " <<END
SET search_path = '';
SELECT format('DO %L;', format('BEGIN %1\$s; EXCEPTION WHEN OTHERS THEN %1\$s NOT VALID;
      RAISE WARNING %2\$L, %3\$L, SQLERRM; END',
    format('ALTER %s ADD CONSTRAINT %I %s', its, conname, pg_get_constraintdef(c.oid)),
    'the check % was added as NOT VALID: %', format('%I of %s', conname, its))),
  format('COMMENT ON CONSTRAINT %I ON %s IS %L;', conname, regexp_replace(its, '^TABLE ', ''),
    obj_description(c.oid, 'pg_constraint')) $CHECKS;
SELECT format('ALTER %s DROP CONSTRAINT %I', its, conname) $CHECKS \\gexec
END
  ) || exit 1
fi
at_once=$jobs earlier=$errors
restore "$(lines "$data" | grep -Ev "$RIGHTS")" data
if [ "$pass" = second ]; then
  note "$(printf '%s\n' "$checks" | sql "$loading" -v ON_ERROR_STOP=0 2>&1)"
elif [ "$errors" != "$earlier" ] && [ -n "$(sql "$loading" -c "SELECT 1 $CHECKS LIMIT 1")" ]; then
  exit 0
fi
restore "$(lines "$before" "$data" | grep -E "$RIGHTS"; lines "$after" | grep -Ev "$TRIGGERS")"
[ -z "$adopts" ] || note "$(printf '%s\n' "$rights" | sql "$loading" -v ON_ERROR_STOP=0 2>&1 | grep 'ERROR: \|^psql: ')"
at_once=1
restore "$(lines "$after" | grep -E "$TRIGGERS")"
said=$(sql "$loading" -c ANALYZE 2>&1) || note "$said"

still_wanted
kept=$prefix${errors:+x}$snapshot
sql "$lobby" -v "loading=$loading" -v "kept=$kept" <<'END' || exit 1
ALTER DATABASE :"loading" RENAME TO :"kept";
END
tell_of_adoption
tell_what_is_left_out
[ -z "$errors" ] || flawed "$(printf '%s' "$errors" | awk '
  NR <= 40 { print substr($0, 1, 300) } END { if (NR > 40) print "and " NR - 40 " more lines" }')
everything else was loaded under the temporary name $kept"
