# shellcheck shell=sh
if [ -e "$1" ]; then
  echo "$1 is there already" >&2
  exit "$EXISTS"
fi
