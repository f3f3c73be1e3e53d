# shellcheck shell=sh
at=$(cryptsetup status "$0" | sed -n 's/^ *device: *//p')
test "$(readlink -f "$at" || echo "$at")" = "$(readlink -f "$1" || echo "$1")"
