# shellcheck shell=sh
there=$(first_of "$1") || exit 1
[ -z "$there" ] || fail 1 "the job's options leave something out, and a dump from before version 12 can only replace all of $1: restore with --table or --as"
