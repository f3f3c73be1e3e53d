# shellcheck shell=sh
file=/etc/initramfs-tools/conf.d/zz-lifeboat; trap 'rm -f "$file"' EXIT
! grep -rqs '^MODULES=dep' /etc/initramfs-tools /usr/share/initramfs-tools/conf.d || echo MODULES=most > "$file"
update-initramfs -u -k all
