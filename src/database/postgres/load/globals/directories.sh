# shellcheck shell=sh
sed -n "s/^SELECT 'CREATE TABLESPACE .* LOCATION ''\(\/.*\)'';' WHERE NOT EXISTS .*/\1/p" |
while IFS= read -r place; do
  [ -e "$place" ] || { mkdir -p -- "$place" && chmod 700 "$place" && chown "$1" "$place"; }
done 2> /dev/null
exit 0
