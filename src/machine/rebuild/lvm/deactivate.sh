# shellcheck shell=sh
group=$(pvs --noheadings --options vg_name "$1" 2>/dev/null | tr -d ' ')
[ "$group" = "$0" ] || exit 0
vgchange --activate n "$0"
