# shellcheck shell=sh
exec 5< "$1" && cd / && uid=$2 gid=$3 groups=$4 && shift 4 && exec setpriv --reuid="$uid" --regid="$gid" "$groups" -- "$@"
