# shellcheck shell=sh disable=SC2154
[ $# -gt 0 ] || exec "${bin}pg_restore" --data-only --file=-
keep_dump 0
choose "$@"
use "$(chosen 'own|needed')"
whole_dump | "${bin}pg_restore" --data-only "--use-list=$LIST" --file=-
