# shellcheck shell=sh
errors=$(printf '%s' "$errors" | tr "'\134" '"/' | LC_ALL=C tr -c '\n -~' '?')
printf "CREATE TABLE lifeboat_loaded (x INT PRIMARY KEY) COMMENT '%s';\n" "$errors" | "$@"
