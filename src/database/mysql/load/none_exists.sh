# shellcheck shell=sh
found=$("$@") || exit 1
[ -z "$found" ] && exit 0
printf '%s\n' 'these databases already exist:' "$found" >&2
exit "$EXISTS"
