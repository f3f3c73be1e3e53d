# shellcheck shell=sh disable=SC2034,SC2154
# Loads the dump into the database $1, which every server has, in one transaction.
name=$1 clean=$2 accept=$3 spaces=$4 has=$5
keep_dump
describe "$name" "$spaces"
printf '%s\n' "$schema" | make_roles
if [ -n "$accept" ] && [ -z "$clean" ]; then
  # Rows would be added to the tables that are there.
  [ "$(sql "$name" -c "$has")" = 0 ] || fail "$EXISTS" "something already exists in the database $name"
fi
said=$({
  {
    echo "$NO_TRIGGERS"
    whole_dump |
      "${bin}pg_restore" --single-transaction ${clean:+--clean --if-exists} ${spaces:+"$spaces"} --file=- &&
      echo "SELECT 'lifeboat: committed';"
  } | for_any_server |
    sql "$name" -v VERBOSITY=verbose ${accept:+-v ON_ERROR_STOP=0 -v ON_ERROR_ROLLBACK=on} |
    tail -n 1 | grep -x 'lifeboat: committed'
} 2>&1)
status=$?
errors=$(printf '%s\n' "$said" | grep -Ev '^(LOCATION: |lifeboat: committed$)' | sed -n '1,40p')
if [ $status != 0 ]; then
  case $accept$errors in
    1*) fail 1 "$errors" ;;
    *'ERROR:  42P07'* | *'ERROR:  42P06'* | *'ERROR:  42710'* | *'ERROR:  42723'*) fail "$EXISTS" "$errors" ;;
    *'ERROR:  '*) flawed "$errors
the database $name is loaded in place, so nothing of it was kept" ;;
    *) fail 1 "$errors" ;;
  esac
fi
errors=$(
  printf '%s\n' "$errors" | sed -n '/ERROR:  /,$p'
  give_settings "$name"
  said=$(sql "$name" -c ANALYZE 2>&1) || printf '%s\n' "$said"
)
[ -z "$errors" ] || flawed "$errors"
