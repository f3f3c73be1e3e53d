# shellcheck shell=sh
expected=$1
shift
found=$("$@") || exit 1
[ "$found" = "$expected" ] || { shift $(($# - 1)); echo "expected $expected, found $found: $1" >&2; exit 1; }
