# shellcheck shell=sh disable=SC2154
# Prints the server's `origin::LiveServer`. $1 is the query for its run. A hosted server may refuse that, or the one for its id.
id=$(sql "$lobby" -c 'SELECT to_json(system_identifier::text) FROM pg_control_system()' 2> /dev/null)
run=$(sql "$lobby" -c "$1" 2> /dev/null)
is_empty=$(sql "$lobby" -c "SELECT to_json(NOT EXISTS (SELECT FROM pg_class WHERE oid >= 16384)
  AND NOT EXISTS (SELECT FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1')))") || exit 1
printf '{"id": %s, "run": %s, "is_empty": %s}\n' "${id:-null}" "${run:-null}" "$is_empty"
