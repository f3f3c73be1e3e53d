# shellcheck shell=sh disable=SC2016,SC2154 # eval sets f
# Runs inside a container, and has its PostgreSQL, MySQL or MariaDB server read all tables. Exits with 0 only if it has.
own() { eval "v=\${$1-} f=\${$1_FILE-}"; [ -n "$v" ] || [ ! -r "$f" ] || v=$(cat -- "$f"); [ -n "$v" ]; }
end() { printf '%s\n' "$2" | head -n 3 >&2; exit "$1"; }
runs() { grep -qsxE "$1" /proc/[0-9]*/comm; }
# A server may still be recovering, as after a loss of power.
tries=0
be_patient() {
  [ $((tries += 1)) -lt 300 ] || end 1 'it does not answer'
  sleep 1
}

read_postgres() {
  command -v pg_dumpall > /dev/null || end "$NOT_CHECKED" 'its image has no pg_dumpall'
  own POSTGRES_USER || v=postgres
  export PGUSER="$v"
  ! own POSTGRES_PASSWORD || export PGPASSWORD="$v"
  # With 2 nothing answers: it has yet to listen, or does so in another place.
  until pg_isready -q; do
    [ $? = 1 ] || [ "$tries" -lt 10 ] || break
    be_patient
  done
  said=$(pg_dumpall -w 2>&1 > /dev/null) && return
  # A dump may also fail on rights or locks, which is no damage.
  damage='invalid page|could not (read block|open file|access status)|(missing|unexpected) chunk|corrupt|zero page'
  damage="$damage|invalid memory alloc|closed the connection unexpectedly|checksum|cache lookup failed|catalog is missing"
  found=$(printf '%s\n' "$said" | grep -E "$damage") && end "$FLAWED" "$found"
  end "$NOT_CHECKED" "$said"
}

read_mysql() {
  client=$(command -v mariadb || command -v mysql) || end "$NOT_CHECKED" 'its image has no client'
  ask() { "$client" -u "$user" -N -B -r "$@"; }
  user=root
  while ask -e '' 2>&1 | grep -q 'ERROR 200[23]'; do be_patient; done
  own MARIADB_ROOT_PASSWORD || own MYSQL_ROOT_PASSWORD
  export MYSQL_PWD="$v"
  if ! ask -e 'DO 1' 2> /dev/null; then
    own MARIADB_USER || own MYSQL_USER
    user=$v
    own MARIADB_PASSWORD || own MYSQL_PASSWORD
    MYSQL_PWD=$v
    ask -e 'DO 1' 2> /dev/null || end "$NOT_CHECKED" "the container's variables have no account that may log in"
  fi
  # A CSV table counts as corrupt while it is open for writing, until it is next read.
  checks=$(ask -e 'SELECT CONCAT(IF(engine = "CSV", "SELECT COUNT(*) FROM `", "CHECK TABLE `"),
    REPLACE(table_schema, "`", "``"), "`.`", REPLACE(table_name, "`", "``"), "`;")
    FROM information_schema.tables WHERE table_type IN ("BASE TABLE", "SYSTEM VERSIONED")
    AND table_schema NOT IN ("mysql", "performance_schema", "sys")' 2>&1) || end 1 "$checks"
  [ -n "$checks" ] || [ "$user" = root ] || end "$NOT_CHECKED" "the account $user sees no table"
  said=$(printf '%s\n' "$checks" | ask --force 2>&1)
  found=$(printf '%s\n' "$said" | grep -iE '	error	|^ERROR 20(06|13) ') && end "$FLAWED" "$found"
  found=$(printf '%s\n' "$said" | grep '^ERROR') && end "$NOT_CHECKED" "$found"
  return 0
}

# An entry point may prepare for a while before it starts the server.
until runs 'postgres|postmaster|mysqld|mariadbd'; do
  [ "$tries" -lt 15 ] || end "$NOT_CHECKED" "it has a server's files, but runs none"
  be_patient
done
tries=0
if runs 'postgres|postmaster'; then read_postgres; else read_mysql; fi
