# shellcheck shell=sh
probes=$("$@") || exit 1
! printf '%s\n' "$probes" | "$@" --force 2>&1 | grep -aE '^ERROR (1044|1142|1205) ' >&2
