# shellcheck shell=sh disable=SC2154
# A machine of a few programs on a loop device, which is backed up from inside and rebuilt into an image. It cannot
# boot; benches/machines.py has those that do. Source this in a mount namespace of its own.

loops=
# shellcheck disable=SC2064
trap "cd '$PWD'"'; halt; umount -R root seen 2> /dev/null || :
  for loop in $loops; do partx -d "$loop" || :; losetup -d "$loop"; done' EXIT

# Prefers the standard directory to a newer compiler's own: a root without the loader's cache looks only there.
ldd() { LD_LIBRARY_PATH=/lib/$(uname -m)-linux-gnu command ldd "$@"; }

# attach [OPTION...] IMAGE: makes it the device $disk.
attach() {
  disk=$(losetup --find --show --partscan "$@")
  loops="$loops $disk"
  partx --add "$disk" 2> /dev/null || :
}

uuid() { blkid -p -o value -s UUID "$1"; }

# add NUMBER POINT: a file system on that partition, mounted and in fstab.
add() {
  mkfs.ext4 -q "${disk}p$1"
  mkdir -p "root$2"
  mount "${disk}p$1" "root$2"
  mkdir -p root/etc
  echo "UUID=$(uuid "${disk}p$1") $2 ext4 defaults 0 0" >> root/etc/fstab
}

# machine TABLE [SIZE]: the input for sfdisk, of which the first partition becomes `/`.
machine() {
  truncate -s "${2:-200M}" old.img
  printf '%b\n' "$1" | sfdisk -q old.img
  attach old.img
  add 1 /
  (cd root && mkdir -p bin dev proc run sys tmp var/tmp)
  for program in sh cat chmod chown dirname env fallocate find flock id install mkdir mkswap mv rm sed sqlite3 stat sync \
    lsblk blkid findmnt sfdisk; do
    cp "$(command -v "$program")" root/bin/
  done
  mount -t tmpfs none root/run
  mkdir root/run/outside
  mount --bind . root/run/outside
  cp "$LB" root/run/lifeboat
  ldd root/bin/* root/run/lifeboat | grep -o '[[:space:]]/[^ ]*' | sort -u | while read -r file; do
    install -D "$file" "root$file"
  done
  # In there, the loop device is the only disk.
  mv root/bin/lsblk root/bin/all-disks
  printf '#!/bin/sh\nall-disks "$@" %s | sed "%s"\n' "$disk" \
    's/\"type\": *\"loop\"/\"type\":\"disk\"/; s/\"serial\": *null/\"serial\":\"OLD\"/' > root/bin/lsblk
  chmod +x root/bin/lsblk
  echo 'root:x:0:0::/root:/bin/sh' > root/etc/passwd
  echo 'root:x:0:' > root/etc/group
  echo '127.0.0.1 localhost' > root/etc/hosts
  mount --bind /dev root/dev
  mount -t sysfs -o ro sys root/sys
  # Whatever firmware the real machine has is not this one's.
  for facts in root/sys/firmware root/sys/class/dmi; do [ ! -d $facts ] || mount -t tmpfs none $facts; done
  mount -t proc proc root/proc
  # The paths of the test lead to the same files inside.
  mkdir -p "root$(dirname "$PWD")"
  ln -s /run/outside "root$PWD"
}

within() { env PATH="/bin:/usr/bin:/usr/sbin:${postgres-}" TMPDIR=/run "$(command -v chroot)" root "$@"; }

inside() { within /run/lifeboat "$@"; }

# Ends the programs that run below `root`.
halt() {
  for process in /proc/[0-9]*; do
    [ "$(readlink "$process/root")" != "$PWD/root" ] || { kill -KILL "${process#/proc/}" && sleep 0.2; } || :
  done 2> /dev/null
}

lose() { halt && umount -R root; }

# servers: starts the PostgreSQL and the MariaDB of tests/support/container-image below `root`.
servers() {
  postgres=$(find /usr/lib/postgresql -path '*/bin' | sort -V | tail -n 1)
  mount -t tmpfs none root/dev/shm
  install -d -m 1777 root/run/postgresql root/run/mysqld
  within env POSTGRES_USER=clerk sh /entry/postgres > postgres.log 2>&1 &
  within env MARIADB_ROOT_PASSWORD=sesame sh /entry/"$1" > mariadb.log 2>&1 &
  for _ in $(seq 300); do
    { pg -d postgres -c 'SELECT 1' && maria 'SELECT 1'; } > /dev/null 2>&1 && return
    sleep 0.3
  done
  cat postgres.log mariadb.log && return 1
}

pg() { within psql -XAtq -v ON_ERROR_STOP=1 -U clerk "$@"; }

maria() { within env MYSQL_PWD=sesame mariadb -NBe "$1"; }

# plan: writes p.toml, which rebuilds the machine into new.img.
plan() {
  "$LB" plan init "$@" --target bare-metal |
    sed "s#^root = .*#root = \"$PWD/mnt\"#; s#^to = .*#to = \"image:$PWD/new.img\"\nsize = \"300M\"#" > p.toml
}

apply() { "$LB" plan apply p.toml --confirm "$PWD/new.img"; }

# look NUMBER: mounts that partition of new.img at `seen`.
look() {
  attach new.img
  mkdir -p seen
  mount -o ro "${disk}p$1" seen
}

# ends STATUS COMMAND...: expects that status, and keeps all that is said in `told`.
ends() {
  want=$1 got=0
  shift
  "$@" > told 2>&1 || got=$?
  [ "$got" = "$want" ] || { echo "$* ends with $got" && cat told && exit 1; } >&2
}

told() { grep -q -- "$1" told || { echo "it has not said: $1" && cat told && exit 1; } >&2; }
