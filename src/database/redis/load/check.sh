# shellcheck shell=sh
PATH=${2:+$2:}$PATH
for tool in redis-check-rdb valkey-check-rdb; do
  command -v "$tool" > /dev/null || continue
  said=$("$tool" "$1" 2>&1) && exit 0
  case $said in *'Wrong signature'* | *"Can't handle RDB format version"*) continue ;; esac
  printf '%s\n' "$said" >&2
  rm -f -- "$1"
  exit 1
done
