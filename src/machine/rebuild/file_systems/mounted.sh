# shellcheck shell=sh
at=$(findmnt -nvro SOURCE --mountpoint "$0" | tail -n 1)
at=$(readlink -f "$at" || echo "$at")
for node; do test "$at" = "$(readlink -f "$node" || echo "$node")" && break; done
