# shellcheck shell=sh
set -e
cd /
exec 3<"$ROOT"
[ $# = 0 ] || { exec 4< /tmp; [ ! -d /var/tmp ] || exec 5< /var/tmp; }
for dir in /run /tmp /var/tmp /dev/shm; do
  if [ -d "$dir" ] && [ ! -L "$dir" ]; then mount -t tmpfs -o mode=1777 lifeboat "$dir"; fi
done
mkdir -p "$ROOT"
mount -c --bind /proc/self/fd/3 "$ROOT"
exec 3<&-
mount -t tmpfs -o mode=0755 lifeboat /mnt
for node in null zero full random urandom tty; do
  : > "/mnt/$node"
  mount --bind "/dev/$node" "/mnt/$node"
done
mkdir /mnt/shm /mnt/pts
ln -s /proc/self/fd /mnt/fd
ln -s /proc/self/fd/0 /mnt/stdin
ln -s /proc/self/fd/1 /mnt/stdout
ln -s /proc/self/fd/2 /mnt/stderr
mount --move /mnt /dev
mount -t tmpfs -o mode=1777 lifeboat /dev/shm
for dir; do
  case $dir in /tmp/*) hidden=/proc/self/fd/4/${dir#/tmp/} ;; *) hidden=/proc/self/fd/5/${dir#/var/tmp/} ;; esac
  [ -e "$dir" ] || { mkdir -p "$dir"; mount -c --bind "$hidden" "$dir"; mount -o remount,bind,ro "$dir"; }
done
exec 4<&- 5<&-
mount -t proc proc /proc
mount --bind /proc/sys /proc/sys
while read -r _ _ _ _ at _; do
  at=$(printf '%b' "$at")
  case "$at" in
    "$ROOT"|"$ROOT"/*|/run|/run/*|/tmp|/tmp/*|/var/tmp|/var/tmp/*|/dev|/dev/*|/proc) ;;
    /proc/*|/sys/*) mount -o remount,bind,ro "$at" 2>/dev/null || : ;;
    # A mount that lies hidden beneath another cannot be reached.
    *) said=$(mount -o remount,bind,ro "$at" 2>&1) || ! mountpoint -q "$at" || { echo "$said" >&2; exit 9; } ;;
  esac
done < /proc/self/mountinfo
echo ready
exec cat > /dev/null
