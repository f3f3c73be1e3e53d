# shellcheck shell=sh disable=SC2034,SC2154
# The beginning of every script: how to reach the server. The parts of a script share their variables.
bin=$1 host=$2 port=$3 user=$4
shift 4
# Names and statements pass as the bytes that they are, unless a dump says what its encoding is.
export PGCLIENTENCODING=SQL_ASCII

# Debian's wrapper takes longer to start than most queries do. Given a host, it only finds the newest version.
is_wrapped() { [ "$(command -v "$1")" -ef /usr/share/postgresql-common/pg_wrapper ]; }
if [ -z "$bin" ] && [ -n "$host" ] && is_wrapped psql && is_wrapped pg_restore; then
  for other in /usr/lib/postgresql/??/bin; do [ ! -x "$other/psql" ] || bin=$other/; done
  export PGSYSCONFDIR="${PGSYSCONFDIR:-/etc/postgresql-common}"
fi

fail() { printf '%s\n' "$2" >&2; exit "$1"; }
remark() { printf 'remark: %s\n' "$1" >&2; }

# Ends a load that had the errors $1. An extension that this server lacks is no fault of the dump.
flawed() {
  case $1 in
    *'extension "'*'" is not available'* | *'extension control file'* | *shared_preload_libraries* | *cron.database_name*)
      fail "$NO_EXTENSION" "$1"
      ;;
  esac
  fail "$FLAWED" "$1"
}

# The clients use pipes 4 KiB at a time. After this, those that follow $buffered do it with far fewer system calls.
buffered=
widen_buffers() { [ -n "$(stdbuf -o64K "${bin}psql" --version < /dev/null 2>&1 > /dev/null)" ] || buffered='stdbuf -i64K -o64K'; }

# on DATABASE PROGRAM ARGUMENT...
on() {
  case $1 in *[\\\']*) to=$(printf '%s' "$1" | sed "s/[\\\\']/\\\\&/g") ;; *) to=$1 ;; esac
  program=$2
  shift 2
  $buffered "$bin$program" --no-password ${host:+"--host=$host"} ${port:+"--port=$port"} ${user:+"--username=$user"} \
    "--dbname=dbname='$to'" "$@"
}

# sql DATABASE ARGUMENT...
sql() {
  within=$1
  shift
  on "$within" psql -XqAt -v ON_ERROR_STOP=1 -v SHOW_CONTEXT=never "$@"
}

# The database for questions about the server. A hosting plan may let an account into none but its own, $JOB_DATABASE.
lobby=postgres
[ -z "${JOB_DATABASE:-}" ] || case $(sql postgres -c '' 2>&1) in
  *'FATAL: '*'permission denied'* | *'FATAL: '*pg_hba.conf* | *'"postgres" does not exist'* | *'no such database'*) lobby=$JOB_DATABASE ;;
esac

# A database's own settings are meant for its applications, and would stop or alter a load. Those that this
# server knows are overridden for our sessions. A connection pooler refuses such options, and gets none.
is_pooled=
overrides=$(PGOPTIONS="${PGOPTIONS:-} -c statement_timeout=0" sql "$lobby" -c "
SELECT string_agg('-c ' || name || '=' || value, ' ')
  || ' -c role=' || replace(current_setting('role'), ' ', '\ ')
FROM (VALUES ('default_transaction_read_only', 'off'), ('array_nulls', 'on'), ('event_triggers', 'off'),
  ('statement_timeout', '0'), ('lock_timeout', '0'), ('transaction_timeout', '0'),
  ('idle_session_timeout', '0'),
  ('idle_in_transaction_session_timeout', '0'), ('standard_conforming_strings', 'on'),
  ('client_min_messages', 'warning')) AS wanted(name, value)
JOIN pg_settings USING (name) WHERE context = 'user' OR current_setting('is_superuser')::bool" 2> /dev/null) &&
  export PGOPTIONS="${PGOPTIONS:-} $overrides"
[ -n "$overrides" ] || case $(PGOPTIONS='-c statement_timeout=0' sql "$lobby" -c '' 2>&1) in *'unsupported startup'*) is_pooled=1 ;; esac

# The first of up to three names that the server has as a database.
first_of() {
  sql "$lobby" -v "a=$1" -v "b=${2:-}" -v "c=${3:-}" <<'END'
SELECT datname FROM pg_database, array_position(ARRAY[:'a', :'b', :'c'], datname::text) AS place
WHERE place > 0 ORDER BY place LIMIT 1;
END
}
