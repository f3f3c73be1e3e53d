# shellcheck shell=sh disable=SC2034,SC2154
# Asks the server whether a database can be loaded under another name and swapped, or has to be loaded directly.

# Lower object ids are the server's own. Extensions do not count, for only an administrator may be able to make them.
# The rows that were put into their tables do, such as the jobs of pg_cron.
HAS_OBJECTS="EXISTS (SELECT FROM pg_catalog.pg_largeobject_metadata) OR EXISTS (SELECT FROM pg_catalog.pg_depend d
  WHERE refclassid = 'pg_catalog.pg_namespace'::regclass AND deptype = 'n' AND objid >= 16384
  AND classid <> 'pg_catalog.pg_extension'::regclass AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend o
    WHERE (o.classid, o.objid) = (d.classid, d.objid) AND o.deptype IN ('e', 'i', 'a')))
  OR EXISTS (SELECT FROM pg_catalog.pg_foreign_server) OR EXISTS (SELECT FROM pg_catalog.pg_publication)
  OR EXISTS (SELECT FROM pg_catalog.pg_extension, unnest(extconfig, extcondition) AS its(id, condition)
    JOIN pg_catalog.pg_class c ON c.oid = id WHERE (CASE WHEN relkind <> 'S' AND pg_has_role(relowner, 'USAGE')
      THEN query_to_xml(format('SELECT 1 AS one FROM %s %s LIMIT 1', id::regclass, condition), false, true, '')::text <> '' END))"

# pg_cron can be created only in the database that its setting names. The providers' administrators may create any extension.
# A pooler knows no temporary names.
cannot_swap() {
  [ -z "$is_pooled" ] || return 0
  way=$(sql "$lobby" -v "name=$1" <<'END'
SELECT CASE WHEN :'name' IN (current_database(), (SELECT setting FROM pg_settings WHERE name = 'cron.database_name')) THEN 'direct'
  WHEN rolsuper OR d.oid IS NULL OR NOT datallowconn THEN 'swap'
  WHEN rolcreatedb AND pg_has_role(datdba, 'USAGE') THEN 'look' ELSE 'direct' END
FROM pg_roles LEFT JOIN pg_database d ON datname = :'name' WHERE rolname = current_user;
END
  ) || exit 1
  [ "$way" != look ] || way=$(sql "$1" <<'END'
SELECT 'direct' FROM pg_available_extension_versions v WHERE installed AND (name = 'pg_cron'
  OR superuser AND name <> 'plpgsql' AND to_jsonb(v) ->> 'trusted' IS DISTINCT FROM 'true' AND NOT EXISTS (SELECT FROM pg_roles
    WHERE rolname IN ('rds_superuser', 'cloudsqlsuperuser', 'alloydbsuperuser', 'azure_pg_admin') AND pg_has_role(oid, 'MEMBER')))
LIMIT 1;
END
  ) || exit 1
  [ "$way" = direct ]
}

# Whether the database $1 is there, and has anything.
is_taken() {
  there=$(first_of "$1") || exit 1
  [ -n "$there" ] || return 1
  [ "$(sql "$1" -c "SELECT $HAS_OBJECTS" 2> /dev/null)" != f ]
}

# Whether this load goes directly into the database $FINAL. $OCCUPANT says what becomes of its contents: replace, keep, refuse,
# or renew those that the dump has.
# Only a replacement drops a database, so one that is there empty is filled.
is_direct() {
  [ -n "${FINAL:-}" ] || return 1
  # What is renewed is never swapped, even for a load that an earlier attempt has left.
  case $OCCUPANT in renew) there=$(first_of "$FINAL" "$STAGED") ;; *) there=$(first_of "$STAGED" "$FINAL") ;; esac || exit 1
  [ "$there" != "$STAGED" ] || return 1
  case $OCCUPANT:$there in
    replace:* | *:) cannot_swap "$FINAL" ;;
    keep:*) cannot_swap "$FINAL" && ! is_taken "$FINAL" ;;
  esac
}

# Whether the live database has a session that this account may not end, and so cannot be renamed.
is_held() {
  [ "$OCCUPANT" = replace ] && [ -n "$(sql "$lobby" -v "name=$FINAL" <<'END'
SELECT 1 FROM pg_stat_activity JOIN pg_roles r ON r.oid = usesysid WHERE datname = :'name' AND NOT current_setting('is_superuser')::bool
  AND (rolsuper OR NOT (pg_has_role(r.oid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE')));
END
  )" ]
}
