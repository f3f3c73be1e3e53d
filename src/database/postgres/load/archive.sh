# shellcheck shell=sh disable=SC2034,SC2154
# Access to the dump on standard input. pg_dump of version $1 wrote it, from the directory $2 if that is known.
writer=$1 home=$2
shift 2

# A dump cannot be read by programs that are older than the one that wrote it.
can_read() {
  major=$("${1}pg_restore" --version 2> /dev/null | sed -n '1s/^[^0-9]*\([0-9]*\).*/\1/p')
  [ "${major:-0}" -ge "$writer" ]
}
is_too_old=
if ! can_read "$bin"; then
  is_too_old=1
  for other in "$home" /usr/lib/postgresql/*/bin /usr/pgsql-*/bin /usr/libexec/postgresql*; do
    if [ -n "$other" ] && can_read "$other/"; then bin=$other/ is_too_old='' && break; fi
  done
fi

# The beginning of the dump, and a list of its entries. The files have no names, so nothing
# is left behind however this script ends.
DUMP=/proc/self/fd/3 LIST=/proc/self/fd/4
ENTRY='^[0-9]+; [0-9]+ [0-9]+ '

# Keeps the beginning of the dump, with its table of contents. The rest stays on standard input.
keep_dump() {
  for dir in "${TMPDIR:-/var/tmp}" /tmp /dev/shm; do
    file=$(mktemp "$dir/lifeboat.XXXXXX" 2> /dev/null) && break
  done
  [ -n "$file" ] ||
    fail 1 'cannot create a temporary file: set TMPDIR to a directory that this account may write to'
  exec 3> "$file" && rm -f -- "$file" && file=$(mktemp "$dir/lifeboat.XXXXXX") || exit 1
  exec 4> "$file" && rm -f -- "$file"
  # tee writes to its standard output first, so the file has every byte that was taken from the input.
  all=$(tee /proc/self/fd/5 5>&1 >&3 2> /dev/null | "${bin}pg_restore" --list 2>&1) && return
  [ -n "$is_too_old" ] || fail 1 "$all"
  fail "$OLD_PROGRAMS" "$all
pg_dump $writer wrote the dump: install PostgreSQL's client of that version, or name its directory with --bin-dir"
}

whole_dump() { cat "$DUMP" -; }

use() { printf '%s\n' "$1" > "$LIST"; }

# as_sql ENTRIES OPTION...: their statements; it cannot print data.
as_sql() {
  use "$1"
  shift
  "${bin}pg_restore" "--use-list=$LIST" --file=- "$@" "$DUMP"
}

# Keeps event triggers from firing on servers that have no setting for that.
NO_TRIGGERS="DO 'BEGIN SET session_replication_role = replica; EXCEPTION WHEN insufficient_privilege THEN END';"

# pg_restore sets this from version 17 on, also for servers that do not know it.
for_any_server() { sed '1,40{/^SET transaction_timeout = 0;$/d;}'; }
