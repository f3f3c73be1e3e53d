# shellcheck shell=sh disable=SC2154
# The task of a kit that boots. Nobody knows at which console its user sits, so each gets the questions.
# shellcheck disable=SC1091
. /site
# With a flat battery, no certificate would be valid yet.
[ "$(date +%s)" -gt "$made" ] || date -s "@$made" > /dev/null
grep -q ttyS0 /sys/class/tty/console/active || stty -F /dev/ttyS0 115200 clocal 2> /dev/null
for console in $(echo "tty1 ttyS0 $(cat /sys/class/tty/console/active)" | tr ' ' '\n' | grep -vx tty0 | sort -u); do
  stty -F "/dev/$console" > /dev/null 2>&1 || continue
  # A program in the background would ignore Ctrl-C.
  # shellcheck disable=SC2016
  setsid -f sh -c 'trap : INT QUIT; exec <> "$0" >&0 2>&0; while :; do sh /guide; sleep 1; done' "/dev/$console"
done
