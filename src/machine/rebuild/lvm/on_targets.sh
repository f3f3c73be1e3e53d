# shellcheck shell=sh
test "$(pvs --noheadings --options pv_name --select vg_name="$0" |
  while read -r at; do readlink -f "$at" || echo "$at"; done | sort)" = \
  "$(for at; do readlink -f "$at" || echo "$at"; done | sort)"
