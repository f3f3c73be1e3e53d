# shellcheck shell=sh
set -e
umask 077
dir=$(dirname -- "$1")
if [ ! -d "$dir" ]; then
  mkdir -p -- "$dir"
  case $dir in *valkey*) accounts='redis valkey' ;; *) accounts='valkey redis' ;; esac
  for account in $accounts; do
    ! id "$account" > /dev/null 2>&1 || chown "$account:" -- "$dir"
  done
fi
cat > "$1"
