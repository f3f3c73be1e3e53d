# shellcheck shell=sh
said=$("$@" --force 2>&1 > /dev/null)
wrong=$(printf '%s\n' "$said" | grep '^ERROR' | grep -Ev '^ERROR (1049|1146|1305|1476) ')
[ -z "$wrong" ] && exit 0
printf '%s\n' "$wrong" >&2
exit 1
