# shellcheck shell=sh
efibootmgr -v | grep -qi -- "$0" && exit 0
efibootmgr --quiet --create --disk "$1" --part "$2" --label "$3" --loader "$4" ||
  echo 'the firmware accepted no boot entry; it will use the removable-media path' >&2
