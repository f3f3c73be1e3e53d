# shellcheck shell=sh
# Starts the service $1. Its package may have done that before the settings were restored. So it is restarted, unless a path
# below the last arguments meets the condition $2, and shows that it has tables.
unit=$1 is_table=$2
shift 2
[ -n "$({ find -H "$@" 2> /dev/null || echo unknown; } | awk -F / "/^unknown/ || $is_table { print; exit }")" ] || exec service "$unit" restart
exec service "$unit" start
