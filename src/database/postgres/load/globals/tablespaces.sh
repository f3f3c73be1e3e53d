# shellcheck shell=sh
text=$(cat) || exit 1
printf '%s\n' "$text" | make_roles
printf '%s\n' "$text" | sql postgres || fail 1 "$1"
