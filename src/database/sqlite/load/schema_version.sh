# shellcheck shell=sh
file=$1 sqlite=$2
printf 'file '
[ ! -e "$file" ] || "$sqlite" -batch -init /dev/null -cmd '.timeout 60000' "$file" 'PRAGMA schema_version' || :
