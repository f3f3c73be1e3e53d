# shellcheck shell=sh disable=SC2034,SC2154
# Takes those entries out of $all that are neither loaded nor compared.

# leave_out [LIVE]: the database that is loaded directly, if one is.
leave_out() {
  shared='' kept_entries=''
  leave_out_cron
  # A dump of chosen schemas would create the one that every database has.
  if public=$(printf '%s\n' "$all" | grep -E "${ENTRY}SCHEMA - public ") && as_sql "$public" | grep -q '^CREATE SCHEMA '; then
    all=$(printf '%s\n' "$all" | grep -vxF "$public")
  fi
  [ -n "${1:-}" ] && [ "${OCCUPANT:-}" != replace ] || return 0
  find_kept "$1"
  [ -z "$kept_entries" ] || IS_SELECTIVE=1 all=$(printf '%s\n' "$all" | grep -vxF "$kept_entries")
  leave_out_shared "$1"
}

# The live tables that the dump lacks stay, and so do their sequences, types and functions. $shared gets the entries of those.
leave_out_shared() {
  uses=$(sql "$1" <<'END'
SET search_path = '';
SELECT DISTINCT format(E'%s %s\t%s %s', nspname, t.relname, (SELECT nspname FROM pg_namespace WHERE oid = space), name) FROM (
  SELECT refobjid, relnamespace, relname::text FROM pg_depend JOIN pg_class s ON (s.tableoid, s.oid) = (classid, objid)
    WHERE relkind = 'S' AND deptype IN ('a', 'i')
  UNION SELECT attrelid, y.typnamespace, y.typname FROM pg_attribute JOIN pg_type a ON a.oid = atttypid
    JOIN pg_type y ON y.oid = coalesce(nullif(a.typelem, 0), a.oid) WHERE y.oid >= 16384
  UNION SELECT tgrelid, pronamespace, proname || '()' FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid WHERE NOT tgisinternal
) AS used(id, space, name) JOIN pg_class t ON t.oid = id JOIN pg_namespace n ON n.oid = t.relnamespace
WHERE t.relkind IN ('r', 'p') AND NOT EXISTS (SELECT FROM pg_extension WHERE t.oid = ANY (extconfig));
END
  ) || exit 1
  shared=$(printf '%s\n' "$all" "$uses" | awk -F '\t' '
    !/^[0-9]*;/ { if (!($1 in dumped)) printf "%s", entries[$2]; next }
    { name = $0; sub(/ [^ ]*$/, "", name) }
    sub(/^[0-9; ]*TABLE /, "", name) { dumped[name] }
    sub(/^[0-9; ]*(SEQUENCE( SET| OWNED BY)?|TYPE|DOMAIN|FUNCTION) /, "", name) { entries[name] = entries[name] $0 "\n" }')
  [ -z "$shared" ] || all=$(printf '%s\n' "$all" | grep -vxF "$shared")
}

# A copy cannot have pg_cron.
leave_out_cron() {
  lacks_cron=
  case ${IS_COPY:-}:$all in 1:*' EXTENSION - pg_cron'*) ;; *) return 0 ;; esac
  [ "$(sql "$lobby" -c "SELECT setting FROM pg_settings WHERE name = 'cron.database_name'")" != "$FINAL" ] || return 0
  lacks_cron=1 all=$(printf '%s\n' "$all" | grep -Ev "${ENTRY}[A-Z ]+ (cron|- (EXTENSION )?pg_cron|- SCHEMA cron)( |\$)")
}

tell_what_is_left_out() {
  [ -z "$lacks_cron" ] || remark 'the copy has neither pg_cron nor its jobs, because cron.database_name names another database'
  stayed=$(printf '%s\n' "$kept_entries" | sed -n -E 's/^[0-9]+; 1259 [0-9]+ TABLE ([^ ]*) (.*) [^ ]*$/\1.\2/p')
  [ -z "$stayed" ] || remark "the dump has no rows of these tables, so they stay as they are: $(listed "$stayed")"
  [ -z "$shared" ] || remark "these are not restored, because live tables that the dump lacks use them: $(printf '%s\n' "$shared" |
    sed -E 's/^[0-9; ]*[A-Z ]* //; s/ [^ ]*$//; s/ /./' | sort -u | paste -s -d ' ' -)"
}
