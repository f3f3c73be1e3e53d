# shellcheck shell=sh
statements=$("$@") || exit 1
! printf '%s\n' "$statements" | "$@" --force 2>&1 | grep -a '^ERROR' | grep -av '^ERROR 1227 ' >&2
