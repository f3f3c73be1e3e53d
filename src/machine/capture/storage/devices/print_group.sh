# shellcheck shell=sh
umask 077; d=$(mktemp -d) || exit 1
vgcfgbackup -f "$d/group" "$1" >&2 && cat "$d/group"
s=$?; rm -rf "$d"; exit $s
