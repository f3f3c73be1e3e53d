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

cloud() {
  table "$first" gpt type=linux
  add "$(part "$first" 1)" /
}

dracut() {
  table "$first" gpt size=350MiB type=lvm
  vgcreate -q lost "$(part "$first" 2)"
  lvcreate -qy -n root -l 60%FREE lost
  lvcreate -qy -n home -l 100%FREE lost
  add /dev/mapper/lost-root / xfs
  add /dev/mapper/lost-home /home xfs
  add "$(part "$first" 1)" /boot xfs
}

# As Proxmox has it.
thin() {
  table "$first" gpt type=lvm
  volumes "$(part "$first" 1)"
  lvcreate -qy --type thin-pool -n data -l 90%FREE lost
  lvcreate -qy --thinpool data -n vm-100-disk-0 -V 200m lost
  head -c 8M /dev/urandom > /dev/lost/vm-100-disk-0
  echo type=linux | sfdisk -q --no-reread --no-tell-kernel /dev/lost/vm-100-disk-0
}

# Each half has an EFI system partition, of which one is mounted.
mirror() {
  data=${disks##* } disks=${disks% *}
  raid
  add "$data" /data
  mkfs.vfat "$(part "${disks##* }" 15)"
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

# Each of these ties the address to the card: by its name, or by $card, its hardware address.
network() {
  case $layout in
    cloud)
      mkdir -p var/lib/cloud/seed/nocloud
      echo '{instance-id: first, local-hostname: lost}' > var/lib/cloud/seed/nocloud/meta-data
      printf '%s\n' '#cloud-config' 'locale: false' > var/lib/cloud/seed/nocloud/user-data
      echo "{version: 2, ethernets: {ens3: {match: {macaddress: '$card'}, set-name: ens3, addresses: [10.0.2.50/24],
        routes: [{to: 0.0.0.0/0, via: 10.0.2.2}]}}}" > var/lib/cloud/seed/nocloud/network-config
      systemctl --root . enable systemd-networkd
      ;;
    dracut)
      printf '%s\n' '[connection]' id=enp0s16 type=ethernet interface-name=enp0s16 '[ethernet]' "mac-address=$card" '[ipv4]' \
        method=manual address1=10.0.2.50/24,10.0.2.2 | install -m 600 /dev/stdin etc/NetworkManager/system-connections/enp0s16.nmconnection
      ;;
    mirror)
      printf '%s\n' '[Match]' "MACAddress=$card" '[Network]' Address=10.0.2.50/24 Gateway=10.0.2.2 > etc/systemd/network/20-wired.network
      systemctl --root . enable systemd-networkd
      ;;
    thin) static vmbr0 'bridge-ports enp0s16' 'bridge-fd 0' ;;
    *) static enp0s16 ;;
  esac
}

static() {
  name=$1
  shift
  printf '%s\n' "auto $name" "iface $name inet static" 'address 10.0.2.50/24' 'gateway 10.0.2.2' "$@" >> etc/network/interfaces
}

mkdir -p "$new"
swap_file=
"$layout"
if [ "$firmware" != bios ]; then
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
case $layout in raid | mirror) mdadm --detail --scan >> etc/mdadm/mdadm.conf ;; esac
echo lost > etc/hostname
network
# With these options, an emulated processor starts programs faster.
printf '%s\n' GRUB_TIMEOUT=0 GRUB_TERMINAL=console 'GRUB_CMDLINE_LINUX="console=ttyS0 quiet mitigations=off norandmaps init_on_alloc=0"' > etc/default/grub
for directory in dev proc sys run; do mount --bind "/$directory" "$directory"; done
case $layout in
  raid | mirror | luks) chroot . update-initramfs -u ;;
  dracut)
    sed -i 's/# use_devicesfile = 0/use_devicesfile = 1/' etc/lvm/lvm.conf
    mkdir -p etc/lvm/devices
    chroot . lvm vgimportdevices lost
    printf '%s\n' hostonly=yes 'compress="zstd -1"' > etc/dracut.conf.d/own.conf
    sed -i 's#quiet#& rd.lvm.lv=lost/root#' etc/default/grub
    ;;
esac
if [ "$firmware" != bios ]; then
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
# Emulated, a rescue system takes minutes to make.
if [ -n "$program" ]; then
  mount --bind "$work" mnt
  install -s "$program" usr/local/bin/lifeboat
  hostname lost
  chroot . env -i PATH=/usr/local/bin:/usr/bin:/usr/sbin AWS_EC2_METADATA_DISABLED=true HOME=/mnt/early sh -ex /mnt/stick.sh
  # So does a rebuild of what this layout does not need.
  (cd usr/share/initramfs-tools/hooks && rm btrfs crypt* dmsetup lvm2 mdadm thin* xfs ../scripts/*/crypt* ../scripts/*/mdadm)
  rm -r usr/lib/python3* usr/lib/grub/x86_64-efi
fi
cd /
umount -R "$new"
