# shellcheck shell=sh
# The first program of a guest of layers.py. Its arguments are the functions to call.
set -e
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/run/home
trap 'sync; mount -o remount,ro / || :; dmesg -D; echo o > /proc/sysrq-trigger; read -r _' EXIT
/lib/systemd/systemd-udevd --daemon --resolve-names=never 2> /dev/null
udevadm trigger --subsystem-match=block
mkdir -p /run/work /run/lock /run/home /new
mount LABEL=WORK /run/work
cd /run/work
hostname lost
printf 'open sesame' > passphrase

uuid() { blkid -p -o value -s UUID "$1"; }

# add DEVICE POINT [KIND [OPTION...]]
add() {
  device=$1 point=$2 kind=${3:-ext4}
  shift $(($# < 3 ? 2 : 3))
  "mkfs.$kind" -q "$@" "$device"
  mount --mkdir "$device" "/new$point"
  echo "UUID=$(uuid "$device") $point $kind defaults 0 0" >> fstab
  head -c 300000 /dev/urandom > "/new$point/data"
}

# array LEVEL COUNT ARGUMENT...
array() {
  level=$1 count=$2 && shift 2
  mdadm --create "/dev/md$level" -q --run --assume-clean --level="$level" --raid-devices="$count" "$@"
}

# encrypt DEVICE TYPE
encrypt() {
  cryptsetup luksFormat -q --type "$2" --pbkdf pbkdf2 --pbkdf-force-iterations 1000 "$1" passphrase
  cryptsetup open --key-file passphrase "$1" "$2"
  echo "$2 UUID=$(uuid "$1") none luks" >> crypttab
}

# volume GROUP NAME ARGUMENT...
volume() {
  group=$1 name=$2 && shift 2
  lvcreate -qqy --monitor n -n "$name" "$group" "$@"
  add "/dev/$group/$name" "/$name"
}

lay_out() {
  for disk in /dev/vd[a-d]; do printf '%s\n' 'label: gpt' ,200M ,220M ,60M ,30M ,30M ,500M , | sfdisk -q "$disk"; done
  udevadm settle
  array 1 2 --spare-devices=1 --bitmap=internal /dev/vd[abc]1
  add /dev/md1 /
  array 5 3 /dev/vd[abc]2
  add /dev/md5 /five xfs
  array 10 4 --layout=f2 /dev/vd[a-d]3
  encrypt /dev/md10 luks1
  add /dev/mapper/luks1 /ten
  array 6 4 --chunk=64K /dev/vd[a-d]4
  add /dev/md6 /six ext3
  array 0 2 /dev/vd[ab]5
  add /dev/md0 /zero ext2
  add /dev/vdc6 /pool btrfs -d raid1 -m raid1 /dev/vdd6
  vgcreate -qq both /dev/vd[ab]6
  volume both striped -L 200m -i 2 -I 128k
  volume both mirrored -L 40m --type raid1 -m 1 --nosync
  # A group that was extended by another disk.
  encrypt /dev/vdd7 luks2
  vgcreate -qq grown /dev/vda7 /dev/mapper/luks2
  volume grown first -L 300m /dev/vda7
  lvcreate -qqy --monitor n --snapshot -n yesterday -L 8m grown/first
  volume grown spanning -l 100%FREE
  vgcreate -qq three /dev/vd[bc]7 /dev/vdd2
  volume three parity -L 48m --type raid5 -i 2 --nosync
}

describe() {
  findmnt -R /new -nro TARGET,FSTYPE,UUID | sort
  cksum /new/data /new/*/data
  lvs --noheadings -o vg_name,lv_name,segtype,stripes,stripe_size | grep -v yesterday | tr -s " " | sort -u
  for one in /dev/md[0-9]*; do
    mdadm --detail "$one" | grep -E '(Level|(Raid|Total) Devices|Layout|Chunk Size|Bitmap|UUID) :' | grep -v -e -unknown- -e original | xargs
  done | sort
  btrfs filesystem df /new/pool | grep -o '^[DM].*:'
}

protect() {
  describe > before
  (cd /new && mkdir -p bin etc dev proc sys run tmp usr var/tmp)
  cp fstab crypttab /etc/passwd /etc/group /new/etc
  (cd /bin && cp sh cat mv rm env sed grep mkdir ln readlink printenv sync /new/bin)
  ldd /new/bin/* | grep -o '[[:space:]]/[^ ]*' | sort -u | xargs cp --parents -t /new
  # The first to run fails, so that the rebuild has to start all its layers again.
  for program in sbin/init sbin/update-initramfs sbin/grub-install sbin/grub-mkconfig boot/vmlinuz-1 boot/grub/i386-pc/normal.mod; do
    printf '#!/bin/sh\n[ -e /tried ] || ! : > /tried\n' | install -D /dev/stdin "/new/$program"
  done
  echo 'linux /boot/vmlinuz-1' > /new/boot/grub/grub.cfg
  for directory in dev proc sys run; do mount --rbind "/$directory" "/new/$directory"; done
  # The tools that a capture needs, in a file system that is not saved.
  mount -t overlay tools -o lowerdir=/usr:/opt /new/usr
  mount -o remount,exec /new/run && cp /lifeboat /run
  chroot /new /run/lifeboat setup --whole-machine --config "$PWD/lifeboat.toml" --repo "$PWD/repo" --notify nobody --schedule never --no-kit --yes
  cp -a repo usual
  chroot /new /run/lifeboat --config "$PWD/lifeboat.toml" backup files --with-luks-headers
}

with_headers() { copy=repo; }

rebuild() {
  set -- /lifeboat rescue --repo "$PWD/${copy-usual}" --identity lifeboat.key
  set -- "$@" --secret luks-luks1=passphrase --secret luks-luks2=passphrase
  for disk in /dev/vd[a-d]; do set -- "$@" --to-disk "$disk=$disk" --confirm "$disk"; done
  "$@" 2>&1 | tee /dev/stderr | grep -c 'boot/initramfs failed'
  "$@"
}

compare() {
  mdadm --assemble --scan -q || :
  udevadm settle
  while read -r name device _; do cryptsetup open --key-file passphrase "$device" "$name"; done < crypttab
  vgchange -qq --activate y --monitor n
  btrfs -q device scan
  while read -r device point _; do mount "$device" "/new$point"; done < fstab
  cmp fstab /new/etc/fstab
  describe | diff before -
}

for function; do "$function"; done
echo 'all is well'
