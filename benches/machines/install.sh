# shellcheck shell=sh disable=SC2154
# Installs the machine that is going to be lost. It follows the variables of a layout and the call of one function
# below, which mounts file systems at $new. $base is the system that is copied; $disks are the empty disks.

part() { case $1 in *[0-9]) echo "$1p$2" ;; *) echo "$1$2" ;; esac; }
uuid() { blkid -p -o value -s UUID "$1"; }
first=${disks%% *} fstab='' crypttab=''

# table DISK LABEL PARTITION...: the partitions for the firmware come first in a GPT, as 14 and 15.
table() {
  disk=$1 label=$2 number=0
  shift 2
  {
    echo "label: $label"
    [ "$label" = dos ] || printf '%s\n' 'p14: size=1MiB, type=21686148-6449-6E6F-744E-656564454649' 'p15: size=64MiB, type=uefi'
    for one; do
      number=$((number + 1))
      case $label$one in dos*logical*) number=$((number < 5 ? 5 : number)) one=${one% logical} ;; esac
      echo "p$number: $one"
    done
  } | sfdisk -q "$disk"
  partx --add "$disk" 2> /dev/null || :
  [ ! -d /run/udev ] || udevadm settle
}

# attach DEVICE POINT KIND OPTIONS
attach() {
  mkdir -p "$new$2"
  mount -t "$3" -o "$4" "$1" "$new$2"
  case $naming/$1 in kernel/* | */dev/mapper/*) name=$1 ;; *) name=UUID=$(uuid "$1") ;; esac
  fstab="$fstab$name $2 $3 $4 0 0\n"
}

# add DEVICE POINT [KIND]
add() {
  "mkfs.${3:-ext4}" -q "$1"
  attach "$1" "$2" "${3:-ext4}" defaults
}

swap() {
  mkswap -q "$1"
  fstab="${fstab}UUID=$(uuid "$1") none swap sw 0 0\n"
}

logical() {
  table "$first" dos 'size=1500MiB, bootable' type=5 'size=100MiB, type=82 logical' 'type=83 logical'
  add "$(part "$first" 1)" /
  swap "$(part "$first" 5)"
  add "$(part "$first" 6)" /srv
}

plain() {
  table "$first" gpt 'size=100MiB, type=swap' type=linux
  add "$(part "$first" 2)" /
  swap "$(part "$first" 1)"
}

separate() {
  table "$first" gpt size=200MiB size=1100MiB size=500MiB type=linux
  add "$(part "$first" 2)" / "${1:-ext4}"
  add "$(part "$first" 1)" /boot
  add "$(part "$first" 3)" /var "${1:-ext4}"
  add "$(part "$first" 4)" /srv "${1:-ext4}"
  swap_file=/var/swap
}

xfs() { separate xfs; }

subvolumes() {
  table "$first" gpt type=linux
  device=$(part "$first" 1)
  mkfs.btrfs -q "$device"
  mount "$device" "$new"
  for name in @ @home @/srv; do btrfs -q subvolume create "$new/$name"; done
  umount "$new"
  attach "$device" / btrfs subvol=@
  attach "$device" /home btrfs subvol=@home
}

volumes() {
  vgcreate -q lost "$1"
  lvcreate -qy -n root -L 1300m lost
  lvcreate -qy -n srv -L 200m lost
  lvcreate -qy -n swap -L 64m lost
  add /dev/mapper/lost-root /
  add /dev/mapper/lost-srv /srv
  swap /dev/mapper/lost-swap
}

lvm() {
  table "$first" gpt size=200MiB type=lvm
  volumes "$(part "$first" 2)"
  add "$(part "$first" 1)" /boot
}

raid() {
  for disk in $disks; do table "$disk" gpt type=raid; done
  mdadm --create /dev/md0 -q --run --assume-clean --level=1 --raid-devices=2 --homehost=lost \
    "$(part "$first" 1)" "$(part "${disks##* }" 1)"
  add /dev/md0 /
}

luks() {
  table "$first" gpt size=200MiB size=100MiB type=linux
  head -c 32 /dev/urandom > /run/data.key
  printf %s "$passphrase" > /run/root.key
  for name in 3:root 2:data; do
    device=$(part "$first" "${name%:*}") name=${name#*:}
    cryptsetup luksFormat -q --pbkdf pbkdf2 --pbkdf-force-iterations 1000 "$device" "/run/$name.key"
    cryptsetup open --key-file "/run/$name.key" "$device" "$name"
    crypttab="$crypttab$name UUID=$(uuid "$device") $([ "$name" = root ] && echo none || echo /etc/data.key) luks\n"
  done
  volumes /dev/mapper/root
  add "$(part "$first" 1)" /boot
  add /dev/mapper/data /home
  install -D -m 600 /run/data.key "$new/etc/data.key"
}

mkdir -p "$new"
swap_file=
"$layout"
if [ "$firmware" = uefi ]; then
  mkfs.vfat "$(part "$first" 15)"
  attach "$(part "$first" 15)" /boot/efi vfat umask=0077
fi
(cd "$base" && cp -ax bin boot etc home lib lib64 media mnt opt root sbin srv usr var "$new")
cd "$new" || exit
install -d dev proc sys run
install -d -m 1777 tmp
if [ -n "$swap_file" ]; then
  (umask 077 && head -c 32M /dev/zero > ".$swap_file")
  mkswap -q ".$swap_file"
  fstab="$fstab$swap_file none swap sw 0 0\n"
fi
printf %b "$fstab" > etc/fstab
printf %b "$crypttab" > etc/crypttab
[ "$layout" != raid ] || mdadm --detail --scan >> etc/mdadm/mdadm.conf
echo lost > etc/hostname
# An emulated processor that shares its core needs longer than systemd waits.
mkdir -p etc/systemd/system.conf.d
printf '%s\n' '[Manager]' DefaultTimeoutStartSec=600 DefaultDeviceTimeoutSec=600 > etc/systemd/system.conf.d/slow.conf
printf '%s\n' GRUB_TIMEOUT=0 GRUB_TERMINAL=console 'GRUB_CMDLINE_LINUX="console=ttyS0 quiet mitigations=off"' > etc/default/grub
for directory in dev proc sys run; do mount --bind "/$directory" "$directory"; done
[ "$layout" != raid ] && [ "$layout" != luks ] || chroot . update-initramfs -u
if [ "$firmware" = uefi ]; then
  mount --bind /sys/firmware/efi/efivars sys/firmware/efi/efivars
  chroot . grub-install --target=x86_64-efi --bootloader-id=debian
  chroot . grub-install --target=x86_64-efi --no-nvram --removable
else
  for disk in $disks; do chroot . grub-install --target=i386-pc "$disk"; done
fi
chroot . update-grub
# Without udev, that names the device as this system has it.
sed -i -E "s#root=/dev/(loop|vd)[^ ]*#root=UUID=$(uuid "$(findmnt -nvo SOURCE "$new")")#" boot/grub/grub.cfg
chroot . useradd -u 2345 -m alice
cd /
umount -R "$new"
