# shellcheck shell=sh disable=SC2154,SC2086,SC2046
# Writes `kernel` and `initrd` here. The $installer of dracut or initramfs-tools adds libraries, dependencies and firmware.
# Their hooks are not run, because those copy key files, SSH host keys and iSCSI passwords: only what is named here gets in.
set -e
umask 022
DESTDIR=$PWD/tree modules=/lib/modules/$version
for name in bin sbin lib lib64; do
  mkdir -p "tree/usr/$name"
  ln -s "usr/$name" "tree/$name"
done
(cd tree && mkdir -p dev proc sys run mnt media root etc/lvm etc/ssl/certs usr/local/bin lib/udev/rules.d lib/systemd/network &&
  install -d -m 1777 tmp var/tmp)

programs='sh cat chmod chroot cp cut date dd df dirname dmesg env find flock grep head id install ln ls mkdir mktemp mv printenv
  readlink realpath rm rmdir sed setpriv setsid sleep sort stat stty sync tail touch tr unshare loadkeys nano ping ip ssh
  udevadm modprobe blkid blockdev findmnt losetup lsblk mount umount partx sfdisk wipefs efibootmgr mount.nfs mount.nfs4 mount.cifs
  mkswap mkfs.ext2 mkfs.ext3 mkfs.ext4 dumpe2fs e2fsck mkfs.xfs xfs_info xfs_spaceman mkfs.btrfs btrfs mkfs.vfat ntfs-3g mount.ntfs
  mdadm cryptsetup dmsetup thin_check lvm pvs vgs lvs pvcreate pvresize vgcreate vgchange vgcfgbackup vgcfgrestore lvcreate lvextend'
files=$(for name in $programs; do command -v "$name" || :; done
  ldd "$program" ${rclone:+"$rclone"} 2> /dev/null | sed -n 's/.*=> \(\/[^ ]*\).*/\1/p'
  # The libraries are loaded on demand, so no program names them.
  libc=$(ldd /bin/sh | sed -n 's/.*=> \(.*\)\/libc\.so.*/\1/p')
  ls /lib/systemd/systemd-udevd /lib/udev/ata_id /lib/udev/scsi_id "$libc"/libnss_dns.so.2 "$libc"/libnss_files.so.2 \
    "$libc"/libgcc_s.so.1 "$libc"/libkmod.so.2 2> /dev/null || :)

# The drivers of any disk, card and keyboard; of switches and others with huge firmware only if this machine has one.
drivers=$({ grep -E '^(kernel/(crypto|arch/x86/crypto|drivers/(ata|block|cdrom|hv|md|message|mmc|nvme/host|pci/controller|scsi|'\
'usb/(host|storage)|virtio|net/(bonding|ethernet|hyperv|mdio|phy|usb|vmxnet3)))/|[^:]*/(virtio_net|virtio_console|virtio-rng|'\
'xen-netfront|8021q|usbhid|hid-(generic|apple|cherry|logitech.*|microsoft|hyperv)|hyperv-keyboard|atkbd|i8042|simpledrm|efivarfs|'\
'ext4|xfs|btrfs|vfat|exfat|ntfs3|fuse|cifs|nfsv[34]|nls_(ascii|cp437|iso8859-1|utf8))\.ko)' "$modules/modules.dep" | sed 's/:.*//' |
  grep -vE '/(mlxsw|netronome|prestera|liquidio|drbd|bcache)/'
  readlink /sys/class/net/e*/device/driver/module || :; } | sed 's/.*\///; s/\.ko.*//')

case $installer in
  */dracut-install)
    "$installer" -D "$DESTDIR" -l -a $files
    "$installer" -D "$DESTDIR" -o --silent --kerneldir "$modules" --firmwaredirs /lib/firmware/updates:/lib/firmware -m $drivers
    ;;
  *)
    # shellcheck disable=SC2034
    verbose=n MODULESDIR=$modules CONFDIR=/etc/initramfs-tools
    # shellcheck disable=SC1090
    . "$installer"
    # copy_exec would go through the same libraries for each program. 1 means that a file is there already.
    for file in $files $(ldd $files 2> /dev/null | grep -o '[[:space:]]/[^ ]*' | sort -u); do copy_file binary "$file" || [ $? = 1 ]; done
    manual_add_modules $drivers || exit
    ;;
esac >&2
mkdir -p "tree$modules"
cp "$modules"/modules.builtin* "$modules/modules.order" "tree$modules"
depmod -b tree "$version"

# No rule assembles an array or activates a volume, which would write to disks that nobody has chosen.
for rule in udev-default block persistent-storage persistent-storage-dm dm dm-disk dm-lvm dm-notify md-raid-arrays net-description \
  net-setup-link drivers; do
  for file in /lib/udev/rules.d/??-"$rule".rules; do [ ! -e "$file" ] || cp "$file" tree/lib/udev/rules.d; done
done
for file in /lib/udev/rules.d/56-lvm.rules /lib/systemd/network/99-default.link /etc/mke2fs.conf /etc/os-release /etc/localtime \
  /etc/hosts /etc/resolv.conf /etc/protocols /etc/services /etc/netconfig; do
  [ ! -e "$file" ] || cp "$file" "tree$file"
done
[ ! -e /run/systemd/resolve/resolv.conf ] || cp /run/systemd/resolve/resolv.conf tree/etc
cat /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem \
  > tree/etc/ssl/certs/ca-certificates.crt 2> /dev/null || :
dumpkeys > tree/etc/keymap 2> /dev/null || rm tree/etc/keymap
echo 'root:x:0:0::/root:/bin/sh' > tree/etc/passwd
printf '%s\n' root:x:0: disk:x:6: > tree/etc/group
echo 'hosts: files dns' > tree/etc/nsswitch.conf
printf '%s\n' 'devices { use_devicesfile = 0 }' 'activation { monitoring = 0 }' > tree/etc/lvm/lvm.conf
ln -s /proc/mounts tree/etc/mtab
printf '%s' "$init" > tree/init
cp "$program" tree/usr/bin/lifeboat
chmod 755 tree/init tree/usr/bin/lifeboat
[ -z "$rclone" ] || install -m 755 "$rclone" tree/usr/bin/rclone

cp "$kernel" kernel
squeeze=gzip
! { command -v zstd && grep -qs ^CONFIG_RD_ZSTD=y "/boot/config-$version"; } > /dev/null || squeeze='zstd -q -T0'
(cd tree && { find . | cpio --quiet -o -H newc -R 0:0 || : > ../failed; }) | $squeeze > initrd
[ ! -e failed ]
rm -r tree
