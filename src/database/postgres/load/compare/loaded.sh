# shellcheck shell=sh disable=SC2154
PGCLIENTENCODING=$("${bin}pg_restore" --use-list=/dev/null --file=- | sed -n "s/^SET client_encoding = '\(.*\)';\$/\1/p")
[ -n "$PGCLIENTENCODING" ] || fail 1 'the dump does not say what its encoding is'
printf 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;\n%s' "$1" | sql "$place"
