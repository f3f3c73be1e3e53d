# shellcheck shell=sh
[ -e /run/udev/control ] || exit 0
seen=0 tries=0
while [ $((tries += 1)) -le 10 ]; do
  udevadm settle --timeout=30
  seen=$((seen + 1))
  for node; do [ -b "$node" ] || seen=0; done
  case $seen in 2) break ;; 0) partx --add "$0" 2> /dev/null ;; esac
  sleep 1
done
