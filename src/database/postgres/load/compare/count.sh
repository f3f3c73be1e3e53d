# shellcheck shell=sh disable=SC2034,SC2154
PGCLIENTENCODING=UTF8
said=$(sql "$place" -v VERBOSITY=verbose 2>&1) && exit 0
case $said in
  *"ERROR:  $1"*) status=$DIFFERS ;;
  *'ERROR:  42P01'* | *'ERROR:  3F000'*) status=$TABLE_ABSENT ;;
  *) status=1 ;;
esac
fail "$status" "$(printf '%s\n' "$said" | sed -e '/^LOCATION: /d' -e 's/^.*ERROR:  [0-9A-Z]*: //')"
