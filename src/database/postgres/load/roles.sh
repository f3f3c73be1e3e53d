# shellcheck shell=sh disable=SC2034,SC2154
# Runs the file of roles on standard input; a role that fails holds back no other.
#
# With $1, the file has only the roles that some databases need. Nothing is done on the dump's own server, which may have
# dropped and revoked on purpose: the load creates the roles that it needs without login.
#
# Since version 16, whoever grants a membership must hold it with ADMIN OPTION, or be the first superuser. So the
# grants are repeated until their order is right. One that still fails is made in our own name.
roles() { sql "$lobby" -c 'SELECT quote_ident(rolname) FROM pg_roles ORDER BY 1'; }
earlier=$(roles) || exit 1
if [ -n "${IS_OWN_SERVER:-}" ]; then
  dropped=$(sed -n -E "s/''/'/g; s/^CREATE ROLE $ROLE;\$/\\1/p" | grep -vxF -e "$earlier")
  [ -z "$dropped" ] || remark "these roles were dropped since the backup, and get no login again: $(listed "$dropped")"
  exit 0
fi
# Each load names the roles that it needs and cannot create.
[ "$(sql "$lobby" -c 'SELECT rolsuper OR rolcreaterole FROM pg_roles WHERE rolname = current_user')" != f ] || {
  [ -n "$1" ] || remark "the restoring account may not create roles, so the server's stay as they are"
  exit 0
}
text=$(cat) || exit 1
encoding=$(printf '%s\n' "$text" | sed -n "1,5s/^SET client_encoding = '\(.*\)';\$/\1/p")
PGCLIENTENCODING=${encoding:-UTF8}
# An account that is no superuser may not even deny these attributes, nor repeat a membership that the provider has granted.
# It gets the right to administer a role by creating it.
held=$(sql "$lobby" -c "SELECT format('GRANT %s TO %s ', roleid::regrole, member::regrole) FROM pg_auth_members m
  WHERE NOT current_setting('is_superuser')::bool AND to_jsonb(m) ->> 'set_option' IS DISTINCT FROM 'false'") || exit 1
[ -z "$held" ] || text=$(printf '%s\n' "$text" | grep -vF -e "$held" |
  sed -E -e '/^ALTER ROLE .* WITH /s/ NO(SUPERUSER|REPLICATION|BYPASSRLS)//g' -e '/^GRANT .* WITH ADMIN OPTION, INHERIT FALSE, SET FALSE /d')
BY=' GRANTED BY .*;$'
# Runs the lines of $1, and prints what the server says.
run() { printf '%s\n' "$1" | { sql "$lobby" -v ON_ERROR_STOP=0 --file=- > /dev/null; } 2>&1; }
said=$(run "$(printf '%s\n' "$text" | grep -v "^GRANT .*$BY")") || fail 1 "$said"
errors=$(printf '%s\n' "$said" | grep ' ERROR: ')
grants=$(printf '%s\n' "$text" | grep "^GRANT .*$BY")
for own in 'ADMIN OPTION' '^' ''; do
  tried=
  while [ -n "$grants" ] && [ "$grants" != "$tried" ]; do
    tried=$grants
    said=$(run "$tried") || fail 1 "$said"
    grants=$(printf '%s\n' "$said" "$tried" | awk '
      /^psql:<stdin>:[0-9]+: ERROR: / { split($0, place, ":"); failed[place[3]] = 1 } /^GRANT / && failed[++n]')
  done
  [ -z "$own" ] || grants=$(printf '%s\n' "$grants" | sed "/$own/s/$BY/;/")
done
made=$([ -z "$1" ] || roles | grep -vxF -e "$earlier")
[ -z "$made" ] || [ -n "${IS_REHEARSAL:-}" ] ||
  remark "these roles were created as the backup has them, with their passwords: $(listed "$made")"
errors=$(printf '%s\n' "$errors" ${grants:+"$said"} | sed -e '/^$/d' -e 's/^psql:<stdin>:[0-9]*: //')
[ -z "$errors" ] || fail 1 "$errors"
