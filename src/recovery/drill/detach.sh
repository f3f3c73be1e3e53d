# shellcheck shell=sh
# Lets go of the images that a killed drill has left attached below the directory $1, with all that is on them.
for process in /proc/[0-9]*; do
  case $(readlink "$process/root") in "$1"/*) kill -KILL "${process#/proc/}" ;; esac
done 2> /dev/null
sleep 1
for root in "$1"/*/root; do
  # This machine's /dev and /run are bound there, and what is mounted below those must stay.
  mount --make-rprivate "$root" && umount --recursive "$root"
done
for image in "$1"/*/disk*.img; do
  for loop in $(losetup --noheadings --output NAME --associated "$image"); do
    lsblk --noheadings --raw --paths --output NAME,TYPE "$loop" | tac | while read -r name type; do
      case $type in lvm | crypt) dmsetup remove "$name" ;; raid* | linear) mdadm --stop "$name" ;; esac
    done
    losetup --detach "$loop"
  done
done
