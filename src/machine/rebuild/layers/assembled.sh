# shellcheck shell=sh
told=$(mdadm --detail --export "$0") && uuid=$1 && shift && printf '%s\n' "$told" | grep -qx "MD_UUID=$uuid" &&
  test -z "$(printf '%s\n' "$told" | sed -n 's/^MD_DEVICE_.*_DEV=//p' | while read -r at; do
    for node; do
      test "$(readlink -f "$at" || echo "$at")" = "$(readlink -f "$node" || echo "$node")" && continue 2
    done
    echo "$at"
  done)"
