# shellcheck shell=sh disable=SC2016
# Runs the further arguments, as root of a user namespace that the account $1:$2 has entered.
# ssh would take itself for root, and look for root's keys and known hosts. So it runs in a namespace in which it is that account again.
set -eu
account="--map-user=$1 --map-group=$2"
shift 2
directory=$(mktemp -d)
trap 'rm -rf -- "$directory"' EXIT
trap : INT TERM
if LIFEBOAT_REAL_SSH=$(command -v ssh); then
  printf '#!/bin/sh\nexec unshare %s -- "$LIFEBOAT_REAL_SSH" "$@"\n' "$account" > "$directory/ssh"
  chmod 700 "$directory/ssh"
  export LIFEBOAT_REAL_SSH PATH="$directory:$PATH"
fi
"$@"
