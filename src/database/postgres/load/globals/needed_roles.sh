# shellcheck shell=sh disable=SC2034,SC2154
# Prints the roles that the dump, or the tables that the arguments name, refer to; and those that the server has.
keep_dump
describe unused
if [ $# -gt 0 ]; then
  choose "$@"
  schema=$statements$(echo && as_sql "$(chosen 'own|key|needed')" --schema-only)
fi
{ printf '%s\n' "$schema" | owners; printf '%s\n' "$schema" | grantees; } | awk '!seen[$0]++ { print "needs " $0 }'
sql "$lobby" -c "SELECT 'has ' || quote_ident(rolname) FROM pg_roles"
