# shellcheck shell=sh disable=SC2034,SC2154,SC3013
# Prepares the start of a server with its data in $1 and its socket in $2. $3 may have its programs, of version $4.
set -eu
data=$1 place=$2 version=$4
PATH=${3:+$3:}$PATH
shift 4
# A server that outlives a killed run is used again by the next one, which must not wait for it to end.
unset LIFEBOAT_PLAN LIFEBOAT_STEP
log=$place/log

give_up() { echo "the server does not start:" >&2; tail -n 20 -- "$log" >&2; exit 1; }

# claim ACCOUNT: the account is that which usually owns the data. Ends the script if the server is running.
claim() {
  [ -d "$data" ] || install -d -m 0700 -o "$1" -g "$1" -- "$data"
  uid=$(stat -L -c %u -- "$data") gid=$(stat -L -c %g -- "$data")
  install -d -m 0700 -o "$uid" -g "$gid" -- "$place"
  exec 9< "$place"
  flock 9
  if [ -s "$place/pid" ] && [ "/proc/$(cat -- "$place/pid")/root$place" -ef "$place" ]; then exit 0; fi
  rm -f -- "$place/pid"
  as touch -- "$log"
}

as() { setpriv --reuid="$uid" --regid="$gid" --clear-groups -- "$@" 9<&- < /dev/null; }
