# shellcheck shell=sh disable=SC2154 # eval sets f
own() { eval "v=\${$1-} f=\${$1_FILE-}"; [ -n "$v" ] || [ ! -r "$f" ] || v=$(cat -- "$f"); [ -n "$v" ]; }
[ -n "${PGUSER-}" ] || { own POSTGRES_USER || v=postgres; export PGUSER="$v"; }
[ -n "${PGPASSWORD-}" ] || ! own POSTGRES_PASSWORD || export PGPASSWORD="$v"
[ -n "${MYSQL_PWD-}" ] || ! { own MARIADB_ROOT_PASSWORD || own MYSQL_ROOT_PASSWORD; } || export MYSQL_PWD="$v"
exec "$@"
