# shellcheck shell=sh
there=$(first_of "$1") || exit 1
[ -z "$there" ] || fail "$FLAWED" "the load of $2 had errors"
