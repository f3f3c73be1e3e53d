# shellcheck shell=sh
place=$(first_of "$1" "$2" "$3") || exit 1
[ -n "$place" ] || fail 1 "the server has no database $1"
shift 3
