# shellcheck shell=sh disable=SC2154
taken=
# $1 says whether an empty database can be filled.
fills=$1
shift
for name; do ! { is_taken "$name" || [ -z "$fills" ] && [ -n "$there" ]; } || taken=${taken:+$taken, }$name; done
[ -z "$taken" ] || fail "$EXISTS" "these databases already exist: $taken"
