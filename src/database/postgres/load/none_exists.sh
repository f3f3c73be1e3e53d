# shellcheck shell=sh
there=$(sql postgres) || exit 1
[ -z "$there" ] || fail "$EXISTS" "these databases already exist: $there"
