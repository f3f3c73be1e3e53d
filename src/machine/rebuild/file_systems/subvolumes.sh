# shellcheck shell=sh
set -e; top=$(mktemp -d -p /run)
mount -t btrfs -o subvolid=5 "$1" "$top"
trap 'umount "$top"; rmdir "$top"' EXIT
default=$2; shift 2
for path; do mkdir -p "$(dirname "$top/$path")"; btrfs subvolume create "$top/$path"; done
if [ -n "$default" ]; then btrfs subvolume set-default "$top/$default"; fi
