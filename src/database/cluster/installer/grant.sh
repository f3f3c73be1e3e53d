# shellcheck shell=sh disable=SC3067 # dash and BusyBox have -O.
mkdir -p -- "$1"
[ -O "$1" ] || { echo "it belongs to another account" >&2; exit 1; }
chown -h -- "$2" "$1"
