# shellcheck shell=sh
failed=; for unit; do systemctl "$0" "$unit" || failed="$failed $unit"; done
[ -z "$failed" ] || { echo "cannot $0:$failed" >&2; exit 1; }
