# shellcheck shell=sh
# Run in a system that has not started yet: makes a kit that boots, for a bucket with one directory, and examines it.
install -D -m 600 /mnt/credentials "$HOME/.aws/credentials"
if [ -e /mnt/rclone ]; then
  install /mnt/rclone /usr/local/bin
  install -D -m 600 /mnt/rclone.conf "$HOME/.config/rclone/rclone.conf"
fi
cd "$HOME" || exit
echo 'a long passphrase for the kit' > kit.pass
lifeboat setup /home --repo "$(cat /mnt/url)" --notify nobody --schedule never --kit kit.tar --new-passphrase-file kit.pass --yes
lifeboat kit create --bootable --output open.tar --key-inside 2>&1 | grep 'cannot contain its own key'
# A hook of initramfs-tools that copies a key file, as those of cryptsetup and dropbear do.
echo 'a key of a disk' > /etc/disk.key
# shellcheck disable=SC2016
printf '%s\n' '#!/bin/sh' '[ -n "$1" ] || cp /etc/disk.key "$DESTDIR"' | install /dev/stdin /etc/initramfs-tools/hooks/key
lifeboat kit create --bootable --output kit.iso
rm /etc/initramfs-tools/hooks/key
secrets=$(cat kit.pass /etc/disk.key && grep SECRET .config/lifeboat/lifeboat.key && sed -n 's/^aws_secret.* //p' .aws/credentials)
{ cat kit.iso && zstd -dc /var/lib/lifeboat-rescue/initrd; } | grep -acF "$secrets" | grep -x 0

lifeboat status | grep -c 'bootable' | grep -x 0
sed -i.old 's/^VERSION_ID=.*/VERSION_ID=99/' /etc/os-release
lifeboat status | grep 'image is from an earlier release'
mv /etc/os-release.old /etc/os-release
lifeboat kit create --output kit.tar
lifeboat status | grep 'kit create --bootable'
mv kit.iso kit.tar /mnt
