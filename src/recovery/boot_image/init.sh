#!/bin/sh
# The first program of a rescue system: loads the drivers, and runs /task.
export PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mount -t tmpfs -o mode=755 run /run
# The repository's index is kept in memory too.
mount -o remount,size=90% /
install -d -m 1777 /dev/shm /run/lock
echo rescue > /proc/sys/kernel/hostname
echo 1 > /proc/sys/kernel/printk
modprobe -qab efivarfs dm-mod ext4 vfat atkbd i8042
[ ! -d /sys/firmware/efi ] || mount -t efivarfs none /sys/firmware/efi/efivars
/lib/systemd/systemd-udevd --daemon --resolve-names=never 2> /run/udev.log
udevadm trigger --type=subsystems --action=add
udevadm trigger --type=devices --action=add
udevadm settle --timeout=300
[ -e /dev/fd ] || ln -s /proc/self/fd /dev/fd
[ ! -e /etc/keymap ] || loadkeys -q /etc/keymap
ip link set lo up
cd /root && sh /task
while :; do sleep 1000; done
