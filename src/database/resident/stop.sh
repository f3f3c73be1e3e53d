# shellcheck shell=sh disable=SC3013
# Ends the server that has its socket in $1, by the signal $2, and waits until it has written everything.
if [ -s "$1/pid" ]; then
  pid=$(cat -- "$1/pid")
  # After a restart of the rescue system, the number may be another program's.
  is_running() { [ "/proc/$pid/root$1" -ef "$1" ]; }
  ! is_running "$1" || kill -s "$2" "$pid" || exit 1
  while is_running "$1"; do sleep 0.1; done
fi
[ -e "$1/unfinished" ] || rm -rf -- "$1"
