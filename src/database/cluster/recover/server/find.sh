# shellcheck shell=sh
major=$1
shift
IFS=:
for dir in "$@" $PATH /usr/local/bin /usr/bin; do
  case $("$dir/postgres" --version 2> /dev/null) in
    *") $major."* | *") $major"[a-z]*) printf '%s\n' "$dir"; exit ;;
  esac
done
