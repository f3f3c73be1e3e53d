# shellcheck shell=sh disable=SC2034,SC2154
# On the dump's own server, privileges that were revoked since the backup stay revoked, and row security stays.
#
# An object that still has the privileges with which it was created says nothing about that: it may have been dropped, and
# made anew. It gets those of the dump.
PRIVILEGES="WITH acls(target, col, owner, acl, is_set) AS (
  SELECT 'TABLE ' || c.oid::regclass, col, relowner, acl, relacl IS NOT NULL FROM pg_class c, LATERAL (SELECT '', relacl
    UNION ALL SELECT format('(%I)', attname), attacl FROM pg_attribute WHERE attrelid = c.oid AND attacl IS NOT NULL AND NOT attisdropped) its(col, acl)
  WHERE c.oid >= 16384
  UNION ALL SELECT 'ROUTINE ' || oid::regprocedure, '', proowner, coalesce(proacl, acldefault('f', proowner)), proacl IS NOT NULL
  FROM pg_proc WHERE oid >= 16384
  UNION ALL SELECT format('SCHEMA %I', nspname), '', nspowner, nspacl,
    nspacl IS NOT NULL AND NOT EXISTS (SELECT FROM pg_init_privs WHERE (classoid, objoid, initprivs) = (n.tableoid, n.oid, nspacl))
  FROM pg_namespace n WHERE nspname !~ '^(pg_|information_schema\$)'
  UNION ALL SELECT 'DATABASE', '', datdba, coalesce(datacl, acldefault('d', datdba)), datacl IS NOT NULL
  FROM pg_database WHERE datname = current_database()
), granted AS (SELECT target, is_set, grantee = owner AS is_own, privilege_type || col AS privilege, is_grantable,
  coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC') AS name FROM acls LEFT JOIN aclexplode(nullif(acl, '{}')) ON true)"

ROW_SECURITY="SELECT c.oid::regclass::text AS target, relrowsecurity AS is_on, relforcerowsecurity AS is_forced,
  coalesce((SELECT jsonb_agg(format('CREATE POLICY %I ON %s AS %s FOR %s TO %s %s %s', policyname, c.oid::regclass, permissive, cmd,
    (SELECT string_agg(CASE role WHEN 'public' THEN role ELSE quote_ident(role) END, ', ') FROM unnest(roles::text[]) role),
    'USING (' || qual || ')', 'WITH CHECK (' || with_check || ')') ORDER BY policyname)
  FROM pg_policies WHERE (schemaname, tablename) = (nspname, relname)), '[]') AS policies
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid >= 16384 AND relkind IN ('r', 'p')"

# keeping_row_security LIVE: prints the statements that give the tables of a loaded database the row security that they have in
# LIVE. If one of its policies does not fit the loaded table, that gets none, and so shows no rows.
keeping_row_security() {
  live=$(sql "$1" -c "SET search_path = ''" -c "SELECT quote_literal(jsonb_object_agg(target, its)) FROM ($ROW_SECURITY) its WHERE is_on") || return 1
  [ -z "$live" ] || cat <<SQL
SET search_path = '';
DO \$lifeboat\$ DECLARE live jsonb = $live; one record; statement text; BEGIN
  FOR one IN SELECT target FROM ($ROW_SECURITY) its WHERE live -> target <> to_jsonb(its) ORDER BY 1 LOOP
    EXECUTE format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY', one.target);
    IF (live -> one.target ->> 'is_forced')::bool THEN EXECUTE format('ALTER TABLE %s FORCE ROW LEVEL SECURITY', one.target); END IF;
    FOR statement IN SELECT format('DROP POLICY %I ON %s', polname, one.target) FROM pg_policy WHERE polrelid = one.target::regclass LOOP
      EXECUTE statement;
    END LOOP;
    BEGIN
      FOR statement IN SELECT jsonb_array_elements_text(live -> one.target -> 'policies') LOOP EXECUTE statement; END LOOP;
      RAISE WARNING 'stays revoked: the rows that row security hides in %', one.target;
    EXCEPTION WHEN OTHERS THEN
      RAISE WARNING 'stays revoked: all rows of %, until you create its policies again (%)', one.target, SQLERRM;
    END;
  END LOOP;
END \$lifeboat\$;
SQL
}

# A live database that is too damaged to answer is replaced all the same.
tell_of_unread() {
  remark "not checked: what was revoked in $1 since the backup, because it does not answer; the saved grants and row security apply"
}

# revoking LIVE: prints the statements that revoke, in a loaded database, what LIVE does not grant on the same objects.
# Such an object also keeps the grants that it has got since, which may have taken the place of the revoked ones.
revoking() {
  [ -n "${IS_OWN_SERVER:-}" ] && [ -n "$1" ] || return 0
  there=$(first_of "$1") || return 1
  [ -n "$there" ] || return 0
  keeping_row_security "$1" || tell_of_unread "$1"
  live=$(sql "$1" -c "SET search_path = ''" -c "$PRIVILEGES SELECT quote_literal(json_object_agg(target, held))
    FROM (SELECT target, json_agg(granted) FROM granted WHERE is_set GROUP BY 1) its(target, held)") || tell_of_unread "$1"
  [ -n "$live" ] || return 0
  cat <<SQL
SET search_path = '';
DO \$lifeboat\$ DECLARE live jsonb = $live; one record; object text; statement text; BEGIN
  FOR one IN $PRIVILEGES SELECT target, name, string_agg(DISTINCT privilege, ', ') AS privileges FROM granted
    WHERE NOT is_own AND NOT live -> target @> jsonb_build_array(jsonb_build_object('privilege', privilege, 'name', name))
    AND privilege IS NOT NULL GROUP BY 1, 2 ORDER BY 1, 2 LOOP
    object = CASE one.target WHEN 'DATABASE' THEN format('DATABASE %I', current_database()) ELSE one.target END;
    FOR statement IN SELECT format('REVOKE %s ON %s FROM %s CASCADE', one.privileges, object, one.name)
      UNION ALL SELECT format('GRANT %s ON %s TO %s %s', privilege, object, name, CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END)
      FROM jsonb_to_recordset(live -> one.target) AS its(privilege text, name text, is_grantable bool, is_own bool) WHERE NOT is_own LOOP
      BEGIN EXECUTE statement; EXCEPTION WHEN insufficient_privilege OR undefined_column THEN END;
    END LOOP;
    RAISE WARNING 'stays revoked: % ON % FROM %', one.privileges, one.target, one.name;
  END LOOP;
END \$lifeboat\$;
SQL
}

# $1 is what the server has said to those statements.
tell_of_revoked() {
  revoked=$(printf '%s\n' "$1" | sed -n 's/.*WARNING: .*stays revoked: //p' |
    awk 'NR <= 10 { printf "%s%s", (NR > 1 ? "; " : ""), $0 } END { if (NR > 10) printf "; and %d more", NR - 10 }')
  [ -z "$revoked" ] || remark "these privileges were revoked since the backup, and stay revoked: $revoked"
}
