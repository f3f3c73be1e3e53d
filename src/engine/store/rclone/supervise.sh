# shellcheck shell=sh
# supervise DIRECTORY COMMAND…
# Runs COMMAND until standard input ends, which it does however Lifeboat ends. Then removes DIRECTORY, and kills the
# process group, which holds nothing else.
directory=$1
shift
"$@" < /dev/null &
# Standard error now ends with COMMAND. A service manager signals all processes of a unit, but this one has to clean up.
exec 2> /dev/null
trap '' HUP INT TERM
read -r _
rm -rf -- "$directory"
kill -s KILL 0
