# shellcheck shell=sh disable=SC2154
[ -z "$errors" ] && exit 0
printf '%s\n' "$errors" >&2
exit "$status"
