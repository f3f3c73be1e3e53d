# shellcheck shell=sh disable=SC2154
keep_dump
as_sql "$(printf '%s\n' "$all" | grep -E "${ENTRY}SEQUENCE SET ")"
