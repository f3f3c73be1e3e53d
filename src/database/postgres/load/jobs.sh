# shellcheck shell=sh disable=SC2034,SC2154
# Sets $jobs, unless the user has, to what the account may use of the connections that are free.
count_jobs() {
  [ -n "$jobs" ] || jobs=$(sql "$lobby" -v "cpus=$(nproc 2> /dev/null || echo 1)" <<'END'
SELECT greatest(1, least(:cpus, 8,
  (SELECT nullif(rolconnlimit, -1) - 1 FROM pg_roles WHERE rolname = session_user),
  (current_setting('max_connections')::int - (SELECT count(*) FROM pg_stat_activity)) / 2));
END
  ) || exit 1
}
