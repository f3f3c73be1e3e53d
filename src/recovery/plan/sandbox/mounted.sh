# shellcheck shell=sh
at=$(findmnt -nvro SOURCE --mountpoint "$0" | tail -n 1) && test -n "$at" &&
  test "$(cat "/sys/class/block/${at##*/}/loop/backing_file")" = "$(readlink -f "$1")"
