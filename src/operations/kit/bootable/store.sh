# shellcheck shell=sh disable=SC2154
# Functions that find the repository. Each succeeds if the kit has opened it, and sets $repository. Nothing is mounted for writing.
point=/media/store

open_at() {
  echo "Opening the repository ${1%%\?*}"
  for _ in 1 2 3; do
    lifeboat kit open /root/lifeboat-kit --repo "$1" --force --quiet > /run/opened
    # shellcheck disable=SC2034
    case $? in 0 | 3 | 6) repository=$1 && return ;; 12) ;; *) break ;; esac
  done
  return 1
}

at_address() { connect lifeboat kit reach "$1" && open_at "$1"; }

release() { mkdir -p "$point" && umount "$point" 2> /dev/null; }

# on_share TYPE SOURCE PATH
on_share() {
  release
  case $1 in
    nfs*) connect lifeboat kit reach "${2%%:/*}" 2049 && options=nolock,retry=0 ;;
    *) server=${2#//} && connect lifeboat kit reach "${server%%/*}" 445 && ask "Account on $2" guest && options=username=$answer ;;
  esac || return
  mount -t "$1" -o "ro,$options" "$2" "$point" && open_at "$point$3"
}

# on_disk OLD-DEVICE PATH: disks take turns and are copied, so any may have it.
on_disk() {
  search "$2" && return
  case $1 in /dev/mapper/* | /dev/md*)
    ask "The repository was on $1.
Start arrays, encrypted disks and volumes to look for it" yes
    [ "$answer" = yes ] || return
    mdadm --assemble --scan --readonly 2> /dev/null
    for node in $(blkid -c /dev/null -o device -t TYPE=crypto_LUKS); do cryptsetup open --readonly "$node" "store-${node##*/}"; done
    vgchange --activate y 2> /dev/null
    search "$2" && return
    ;;
  esac
  echo "No disk here has opened as the repository. Connect its disk, and try again.
On that disk, it was in $2"
  return 1
}

search() {
  echo 'Looking for the repository on the disks.'
  release
  tried=
  udevadm settle
  for node in $(blkid -c /dev/null -o device); do
    kind=$(blkid -p -o value -s TYPE "$node")
    # Replaying a journal would write. That is done only for the repository's disk, whose last backup may be in there.
    case $kind in
      ext[34] | xfs) careful=,norecovery ;;
      btrfs) careful=,rescue=nologreplay ;;
      ext2 | vfat | exfat) careful= ;;
      ntfs) careful= && { command -v ntfs-3g > /dev/null || kind=ntfs3; } ;;
      *) continue ;;
    esac
    mount -t "$kind" -o "ro$careful" "$node" "$point" 2> /dev/null || continue
    # A copy may lie elsewhere on its disk. The kit refuses any other repository.
    for keys in "$point$1/keys" "$point/keys" "$point"/*/keys "$point"/*/*/keys; do
      { [ "$node$keys" != "$tried" ] && ls "$keys"/restorer-*.age; } > /dev/null 2>&1 || continue
      tried=$node$keys
      echo "$node has a repository."
      release
      { mount -t "$kind" -o ro "$node" "$point" || mount -t "$kind" -o "ro$careful" "$node" "$point"; } && open_at "${keys%/keys}" && return
    done
    release
  done
  return 1
}

# What the user has typed.
elsewhere() {
  case $1 in
    *://* | sftp:* | rclone:*) at_address "$1" ;;
    //*) on_share cifs "$1" '' ;;
    *:/*) on_share nfs "$1" '' ;;
    *) if [ -d "$1/keys" ]; then open_at "$1"; else on_disk '' "/${1#/}"; fi ;;
  esac
}
