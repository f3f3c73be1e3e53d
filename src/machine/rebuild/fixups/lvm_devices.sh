# shellcheck shell=sh
# Without this file, LVM looks at every disk.
file=/etc/lvm/devices/system.devices
[ ! -e "$file" ] || mv "$file" "$file.old"
