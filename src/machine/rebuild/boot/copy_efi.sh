# shellcheck shell=sh
set -e; other=$(mktemp -d /run/lifeboat-XXXXXX)
mount -t vfat "$2" "$other"
trap 'umount "$other"; rmdir "$other"' EXIT
cp -R "$1/." "$other"
