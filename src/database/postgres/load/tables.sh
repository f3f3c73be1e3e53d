# shellcheck shell=sh disable=SC2034,SC2154
# Brings the tables that the last arguments name into the live database $2, in one transaction. The mode `look`
# only finds out whether that is allowed, and `rehearse` prints what $query finds and undoes all.
# A database that the load creates needs nothing from here.
#
# Tables that are replaced are first moved aside. Views and foreign keys follow them there, so these are made
# again from their definitions. Anything else that depends on them keeps them from being dropped, and undoes all.
# The server drops a table's own parts without asking, so `parts` is read before and after: one that the dump has
# not brought back undoes all too. This is first tried without rows. If it fails so, but the columns and partitions are the
# same, the live tables stay, and only their rows are replaced.
mode=$1 name=$2 creates=$3 replace=$4 accept=$5 spaces=$6
shift 6
keep_dump
choose "$@"
there=$(first_of "$name") || exit 1
[ -n "$there" ] || [ -z "$creates" ] || exit 0
[ -n "$there" ] || fail 1 "the server has no database $name; --as $name creates it with these tables"
ENCODING=$(printf '%s\n' "$definitions" | sed -n '1,60{/^SET client_encoding /p;}')
if [ -z "$replace" ]; then
  there=$(printf '%s\n' "$ENCODING" "CREATE TEMP VIEW own AS $(relations);" 'RESET client_encoding;' \
    "SELECT string_agg(oid::regclass::text, ', ') FROM own WHERE relkind <> 'S';" | sql "$name") || exit 1
  [ -z "$there" ] || fail "$EXISTS" "these tables already exist in $name: $there"
fi
[ "$mode" != look ] || exit 0

# Types, functions and schemas may have been dropped with the tables. Creating one that is there fails, and
# changes nothing.
NEVER='TABLE|INDEX|CONSTRAINT|MATERIALIZED VIEW|SCHEMA - public'
WITH_OTHERS='ACL|COMMENT|SECURITY LABEL|SEQUENCE SET'
for id in $(chosen needed | grep -Ev "$ENTRY($NEVER|$WITH_OTHERS) " | cut -d ';' -f 1); do
  as_sql "$(printf '%s\n' "$marked" | awk -F '\t' -v id="$id" '$2 == id { print $4 }')" --single-transaction |
    for_any_server | sql "$name" > /dev/null 2>&1
done

own=$(chosen own)
part() {
  use "$own" && "${bin}pg_restore" --list "--use-list=$LIST" "--section=$1" "$DUMP" | grep -E "$ENTRY"
}
before=$(part pre-data) data=$(part data) after=$(part post-data)
print() { text=$(as_sql "$1" ${spaces:+"$spaces"}) && printf '%s\n' "$text" | for_any_server; }
# keys MARKS MODE
keys() {
  as_sql "$(chosen "$1" | grep -E "${ENTRY}FK CONSTRAINT ")" | awk -v mode="$2" '
    /^ALTER TABLE / { text = $0; next }
    text { text = text "\n" $0 }
    text && /;$/ {
      print "SELECT pg_temp.add_key($lifeboat$" substr(text, 1, length(text) - 1) "$lifeboat$, " mode ");"
      text = ""
    }'
}
beginning() {
  cat <<SQL
\\o /dev/null
$ENCODING
SET search_path = '';
BEGIN;
CREATE TEMP VIEW own AS $(relations);
CREATE FUNCTION pg_temp.add_key(statement text, is_optional bool) RETURNS void LANGUAGE plpgsql AS \$\$ BEGIN
  EXECUTE statement;
EXCEPTION WHEN foreign_key_violation OR undefined_table OR undefined_column OR duplicate_object THEN
  IF is_optional AND SQLSTATE <> '23503' OR '$accept' = 'all' THEN RETURN; END IF;
  IF '$accept' = '' THEN RAISE '%', SQLERRM USING ERRCODE = 'LB074'; END IF;
  RAISE WARNING '%; the key is %: %', SQLERRM,
    CASE SQLSTATE WHEN '23503' THEN 'NOT VALID' ELSE 'left out' END, statement USING ERRCODE = 'LB074';
  IF SQLSTATE = '23503' THEN EXECUTE statement || ' NOT VALID'; END IF;
END \$\$;
SQL
  cat <<'END'
CREATE TEMP TABLE old ON COMMIT DROP AS SELECT oid, relnamespace, relkind FROM own WHERE relkind <> 'S';
SELECT format('LOCK TABLE %s', oid::regclass) FROM old WHERE relkind IN ('r', 'p') \gexec
END
}
# whole_tables [empty]
whole_tables() {
  cat <<'END'
CREATE TEMP VIEW shape AS SELECT own.oid::regclass::text, attname, atttypid, atttypmod FROM own JOIN pg_attribute ON attrelid = own.oid
  WHERE attnum > 0 AND NOT attisdropped
  UNION SELECT inhrelid::regclass::text, relname, 0, 0 FROM own JOIN pg_inherits ON inhparent = own.oid;
CREATE TEMP TABLE old_shape ON COMMIT DROP AS TABLE shape;
CREATE TEMP VIEW parts(part) AS
  SELECT pg_describe_object(classid, objid, objsubid) FROM pg_depend JOIN own ON own.oid = refobjid
  WHERE refclassid = 'pg_class'::regclass AND deptype = 'a' AND NOT EXISTS (SELECT FROM pg_constraint c
    WHERE classid = c.tableoid AND objid = c.oid AND (conparentid <> 0 OR contype = 'n'))
  UNION SELECT pg_describe_object('pg_class'::regclass, attrelid, attnum)
  FROM pg_attribute JOIN own ON own.oid = attrelid WHERE attnum > 0 AND NOT attisdropped
  UNION SELECT format('the place of %s in %s', inhrelid::regclass, inhparent::regclass)
  FROM pg_inherits JOIN own ON own.oid = inhrelid
  UNION SELECT format('the place of %s in the subscription %I', srrelid::regclass, subname)
  FROM pg_subscription_rel JOIN own ON own.oid = srrelid JOIN pg_stat_subscription ON subid = srsubid
  UNION SELECT format('the grant of %s on %s to %s', privilege_type,
    pg_describe_object('pg_class'::regclass, own.oid, number),
    coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
  FROM own, LATERAL (SELECT 0, relacl UNION ALL SELECT attnum, attacl FROM pg_attribute
    WHERE attrelid = own.oid AND NOT attisdropped) AS rights(number, acl), aclexplode(acl)
  WHERE grantee <> relowner;
CREATE TEMP TABLE had ON COMMIT DROP AS TABLE parts;
CREATE TEMP TABLE again ON COMMIT DROP AS
  SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname) AS undo,
    format('SELECT pg_temp.add_key(%L, false)', format('ALTER TABLE %s ADD CONSTRAINT %I %s',
      conrelid::regclass, conname, pg_get_constraintdef(oid))) AS redo
  FROM pg_constraint WHERE confrelid IN (SELECT oid FROM old)
    AND conrelid NOT IN (SELECT oid FROM old) AND conparentid = 0
  UNION SELECT NULL, format('CREATE OR REPLACE VIEW %s %s AS %s', v.oid::regclass,
    'WITH (' || array_to_string(reloptions, ', ') || ')', pg_get_viewdef(v.oid))
  FROM pg_depend JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid
  JOIN pg_class v ON v.oid = ev_class
  WHERE refclassid = 'pg_class'::regclass AND refobjid IN (SELECT oid FROM old) AND relkind = 'v';
SELECT undo FROM again \gexec
SELECT format('ALTER TABLE %s DETACH PARTITION %s', inhparent::regclass, inhrelid::regclass)
FROM pg_inherits JOIN pg_class p ON p.oid = inhparent
WHERE inhrelid IN (SELECT oid FROM old) AND inhparent NOT IN (SELECT oid FROM old) AND p.relkind = 'p' \gexec
SELECT DISTINCT format('CREATE SCHEMA lifeboat_old_%s', relnamespace) FROM old \gexec
SELECT format('ALTER TABLE %s SET SCHEMA lifeboat_old_%s', oid::regclass, relnamespace) FROM old \gexec
SELECT format('DROP STATISTICS %s.%I', stxnamespace::regnamespace, stxname) FROM pg_statistic_ext
WHERE stxrelid IN (SELECT oid FROM old) \gexec
END
  # A partition is attached once it has its indexes; otherwise the server would make them a second time.
  print "$(printf '%s\n' "$before" | grep -Ev "$ENTRY(ACL|TABLE ATTACH) ")" || return
  cat <<'END'
SELECT DISTINCT format('REVOKE ALL ON TABLE %s FROM %s', own.oid::regclass,
  coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
FROM own, aclexplode(relacl) WHERE grantee <> relowner \gexec
END
  [ $# -gt 0 ] || print_data "$data" || return
  print "$(
    printf '%s\n' "$after" | grep -E "$ENTRY(INDEX|CONSTRAINT) " | grep -Ev "${ENTRY}INDEX ATTACH "
    printf '%s\n' "$before" | grep -E "$ENTRY(ACL|TABLE ATTACH) "
    printf '%s\n' "$after" | grep -E "${ENTRY}INDEX ATTACH "
    printf '%s\n' "$after" | grep -Ev "$ENTRY(INDEX|CONSTRAINT) "
  )" || return
  keys 'key|outward' false
  print "$(chosen 'key|outward' | grep -E "${ENTRY}COMMENT ")" || return
  printf '%s\n' 'SELECT redo FROM again \gexec'
  # A table that was dropped took the keys that pointed to it along.
  keys inward true
  cat <<'SQL'
DO $$ DECLARE names text; home oid;
  code text = CASE WHEN EXISTS ((TABLE old_shape EXCEPT TABLE shape) UNION (TABLE shape EXCEPT TABLE old_shape)) THEN 'LB001' ELSE 'LB002' END;
BEGIN
  SELECT string_agg(part, E'\n' ORDER BY part) INTO names FROM (TABLE had EXCEPT TABLE parts) AS lost;
  IF names IS NOT NULL THEN
    RAISE E'the dump does not bring these back, so replacing would lose them:\n%\n%', names,
      'detach such partitions, and remove the rest if it may go; then try again' USING ERRCODE = code;
  END IF;
  SELECT string_agg(oid::regclass::text, ', ') INTO names FROM old;
  IF names IS NOT NULL THEN EXECUTE 'DROP TABLE ' || names; END IF;
EXCEPTION WHEN dependent_objects_still_exist THEN
  GET STACKED DIAGNOSTICS names = PG_EXCEPTION_DETAIL;
  FOR home IN SELECT DISTINCT relnamespace FROM old LOOP
    names = replace(names, format('lifeboat_old_%s.', home), home::regnamespace || '.');
  END LOOP;
  RAISE E'other objects depend on what would be replaced:\n%\n%\n%', names,
    'remove these (a default with ALTER TABLE ... ALTER COLUMN ... DROP DEFAULT), try again, and make them anew',
    'a sequence goes back to its value in the dump: advance it if other tables use it' USING ERRCODE = code;
END $$;
SELECT DISTINCT format('DROP SCHEMA lifeboat_old_%s', relnamespace) FROM old \gexec
SQL
}
way=whole_tables
[ -z "$replace" ] || case $({ accept=all && beginning && whole_tables empty; } | sql "$name" -v VERBOSITY=verbose 2>&1) in
  *'ERROR:  LB002'*) way=only_rows ;;
esac
statements() { beginning && $way && printf '%s\n' '\o' "$@"; }
if [ "$mode" = rehearse ]; then
  { said=$(statements "\\set parts 1 \\set part 0 \\set whole false \\set chosen 'c.oid IN (SELECT oid FROM own)'" \
    "$(printf '%s\n' "$query" | sed 1d)" | { sql "$name" -v VERBOSITY=verbose >&8; } 2>&1); } 8>&1 && exit
else
  revocations=$(revoking "$name") || exit 1
  said=$({ statements "$revocations" "SELECT format('ANALYZE %s', oid::regclass) FROM own WHERE relkind <> 'S' \\gexec" "COMMIT; SELECT 'lifeboat: committed';" |
    sql "$name" -v VERBOSITY=verbose | tail -n 1 | grep -x 'lifeboat: committed'; } 2>&1)
fi
status=$?
[ $status != 0 ] || tell_of_revoked "$said"
[ $status$way != 0only_rows ] ||
  remark 'only the rows are put back, because other objects depend on the live tables or were added to them; their definitions stay, and materialized views are not refreshed'
errors=$(printf '%s\n' "$said" | grep -Ev '^(LOCATION: |lifeboat: committed$)|stays revoked: ' | sed 's/ LB074://;s/ LB00[12]://')
case $status:$said in
  0:*LB074*) fail "$FLAWED" "$errors" ;;
  0:*) ;;
  *'ERROR:  LB074'*) fail "$FLAWED" "$errors" ;;
  *) fail 1 "$errors
nothing was changed in the tables of $name; --as NEWNAME loads them into a database of their own" ;;
esac
