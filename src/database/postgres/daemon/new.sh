# shellcheck shell=sh disable=SC2154
if [ ! -e "$base/made" ]; then
  clear
  chown -- "$account:$group" "$data"
  chmod 0700 -- "$data"
  as initdb -D "$data" -A trust -U postgres -E UTF8 --locale=C.UTF-8 --no-sync > "$log" 2>&1 || give_up
  : > "$base/made"
fi
