# shellcheck shell=sh disable=SC2034,SC2154
ROLE='(("[^"]*")+|[a-z0-9_$]+)'
is_superuser() { [ "$(sql "$lobby" -c 'SHOW is_superuser')" = on ]; }

listed() { printf '%s\n' "$1" | awk '{ printf "%s%s", (NR > 1 ? ", " : ""), $0 }'; }

# These print the roles that the statements on standard input name.
owners() {
  sed -n -E -e "s/^ALTER .* OWNER TO $ROLE;\$/\\1/p" -e "s/^ALTER DEFAULT PRIVILEGES FOR ROLE $ROLE .*/\\1/p" \
    -e "s/^SELECT 'CREATE TABLESPACE .* OWNER $ROLE LOCATION .*/\\1/p"
}
grantees() {
  sed -n -E -e "s/^ALTER ROLE $ROLE IN DATABASE .*/\\1/p" -e "s/^SET SESSION AUTHORIZATION $ROLE;\$/\\1/p" \
    -e '/^CREATE USER MAPPING FOR public /d' -e "s/^CREATE USER MAPPING FOR $ROLE SERVER .*/\\1/p" \
    -e "s/^(ALTER DEFAULT PRIVILEGES .* )?GRANT .* TO $ROLE( WITH GRANT OPTION)?;\$/\\2/p" \
    -e "s/^CREATE POLICY [^(]* TO ($ROLE(, $ROLE)*)( USING .*| WITH CHECK .*|;)\$/\\1/p"
}

# about_roles QUERY: runs it on the table `named` of the roles on standard input, each with its `name` in SQL and its `id`.
about_roles() {
  awk -v q="'" -v query="$1" '{
      while (match($0, /("[^"]*")+|[a-z0-9_$]+/)) {
        role = substr($0, RSTART, RLENGTH)
        $0 = substr($0, RSTART + RLENGTH)
        gsub(q, q q, role)
        if (role !~ /^pg_/ && !seen[role]++) all = all (all ? ", " : "") q role q
      }
    }
    END { print "WITH named AS (SELECT name, to_regrole(name) AS id FROM unnest(ARRAY[" all "]::text[]) AS name) " query }' |
    sql "$lobby" -v ON_ERROR_STOP=0
}

# Creates the roles that the statements on standard input name, if they are missing: without login or password.
make_roles() {
  named=$(cat)
  made=$({ printf '%s\n' "$named" | owners; printf '%s\n' "$named" | grantees; } |
    about_roles "SELECT format('CREATE ROLE %s; SELECT %L', name, name) FROM named WHERE id IS NULL \\\\gexec" 2> /dev/null)
  [ -z "$made" ] || [ -n "${IS_REHEARSAL:-}" ] ||
    remark "the dump needs these roles, so they were created, without login, password or membership: $(listed "$made")"
  # An administrator who is no superuser can give objects only to a role that it is a member of.
  is_superuser || printf '%s\n' "$named" | owners |
    about_roles "SELECT 'GRANT ' || name || ' TO current_user' FROM named WHERE NOT pg_has_role(id, 'USAGE') \\\\gexec" 2> /dev/null
}
