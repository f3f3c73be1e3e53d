# shellcheck shell=sh
query=$1
shift
statements=$(printf '%s' "$query" | "$@") || exit 1
[ -z "$statements" ] || printf 'DELIMITER //\n%s//\n' "$statements" | "$@"
