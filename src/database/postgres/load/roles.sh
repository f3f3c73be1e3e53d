# shellcheck shell=sh disable=SC2034,SC2154
# Runs the file of roles on standard input; a role that fails holds back no other. Nothing is done on the server
# whose system identifier is $1.
#
# Since version 16, whoever grants a membership must hold it with ADMIN OPTION, or be the first superuser. So the
# grants are repeated until their order is right. One that still fails is made in our own name.
if [ -n "$1" ] &&
  [ "$(sql postgres -c 'SELECT system_identifier FROM pg_control_system()' 2> /dev/null)" = "$1" ]; then
  exit 0
fi
text=$(cat) || exit 1
encoding=$(printf '%s\n' "$text" | sed -n "1,5s/^SET client_encoding = '\(.*\)';\$/\1/p")
PGCLIENTENCODING=${encoding:-UTF8}
BY=' GRANTED BY .*;$'
# Runs the lines of $1, and prints what the server says.
run() { printf '%s\n' "$1" | { sql postgres -v ON_ERROR_STOP=0 --file=- > /dev/null; } 2>&1; }
said=$(run "$(printf '%s\n' "$text" | grep -v "^GRANT .*$BY")") || fail 1 "$said"
errors=$(printf '%s\n' "$said" | grep ' ERROR: ')
grants=$(printf '%s\n' "$text" | grep "^GRANT .*$BY")
for own in 'ADMIN OPTION' '^' ''; do
  tried=
  while [ -n "$grants" ] && [ "$grants" != "$tried" ]; do
    tried=$grants
    said=$(run "$tried") || fail 1 "$said"
    grants=$(printf '%s\n' "$said" "$tried" | awk '
      /^psql:<stdin>:[0-9]+: ERROR: / { split($0, place, ":"); failed[place[3]] = 1 } /^GRANT / && failed[++n]')
  done
  [ -z "$own" ] || grants=$(printf '%s\n' "$grants" | sed "/$own/s/$BY/;/")
done
errors=$(printf '%s\n' "$errors" ${grants:+"$said"} | sed -e '/^$/d' -e 's/^psql:<stdin>:[0-9]*: //')
[ -z "$errors" ] || fail 1 "$errors"
