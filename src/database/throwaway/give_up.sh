# shellcheck shell=sh disable=SC2154
give_up() { echo "the server does not start:" >&2; tail -n 20 -- "$log" >&2 || :; exit 1; }
