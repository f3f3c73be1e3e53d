# shellcheck shell=sh
# The task of the rescue system in a drill. It follows the line that sets the arguments of the rescue.
for card in /sys/class/net/*; do ip link set "${card##*/}" up; done
{
  lifeboat rescue --repo 'ssh://drill/repository?connections=1' --identity /root/keys --json "$@" < /dev/null > /run/record
  echo $? > /run/status
} 2>&1 | grep --line-buffered -v "a drill's guest only reads"
sync
echo "lifeboat: record $(tr -d '\n' < /run/record)
lifeboat: ended with $(cat /run/status)." > /dev/ttyS1
