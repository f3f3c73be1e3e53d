# shellcheck shell=sh disable=SC2154
[ -z "${IS_OWN_SERVER:-}" ] || exit 0
[ "$(sql "$lobby" -c 'SHOW is_superuser')" != off ] || exit 0
said=$(grep -v '^GRANT .* GRANTED BY .*;$' | sql "$lobby" -v ON_ERROR_STOP=0 2>&1 > /dev/null)
case $said in *"$1"*) fail 1 "$(printf '%s\n' "$said" | sed 's/^\(psql:.* \)\{0,1\}WARNING:  //')" ;; esac
