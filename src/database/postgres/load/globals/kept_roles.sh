# shellcheck shell=sh
said=$(grep -v '^GRANT .* GRANTED BY .*;$' | sql postgres -v ON_ERROR_STOP=0 2>&1 > /dev/null)
case $said in *"$1"*) fail 1 "$(printf '%s\n' "$said" | sed 's/^\(psql:.* \)\{0,1\}WARNING:  //')" ;; esac
