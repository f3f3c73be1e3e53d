# shellcheck shell=sh
findmnt -n --mountpoint "$0" >/dev/null && test "$(stat -c %d:%i "$0")" = "$(stat -c %d:%i "$1")"
