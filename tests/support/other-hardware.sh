# shellcheck shell=sh disable=SC2154,SC2034
# Follows small-machine.sh: a machine that `setup` protects, and whose boot loader is a stand-in, so that a rescue can end with 0.

stand_in() { printf '#!/bin/sh\n%s\n' "$2" | install -D /dev/stdin "root$1"; }

# blank NAME SIZE [OPTION...]: an empty $disk.
blank() {
  name=$1 && truncate -s "$2" "$1" && shift 2
  attach "$@" "$name"
}

# data_disk POINT: a second disk of the machine, $data, whose $disk stays the first.
data_disk() {
  first=$disk
  truncate -s 150M data.img && echo type=83 | sfdisk -q data.img && attach data.img && add 1 "$1"
  data=$disk disk=$first
  sed -i "s|$disk|& $data|; s|OLD||" root/bin/lsblk
}

protect() {
  for program in df dumpe2fs grep ln printenv readlink; do
    cp "$(command -v $program)" root/bin
    ldd "root/bin/$program" | grep -o '[[:space:]]/[^ ]*' | xargs cp -n --parents -t root
  done
  for program in /sbin/init /sbin/grub-install /sbin/grub-mkconfig /boot/vmlinuz-1 /boot/grub/i386-pc/normal.mod; do stand_in $program :; done
  echo 'linux /boot/vmlinuz-1' > root/boot/grub/grub.cfg
  rm -r repo
  unset LIFEBOAT_IDENTITY_FILE
  ends 0 inside setup --whole-machine --config "$PWD/own/lifeboat.toml" --repo "$PWD/repo" --notify nobody --schedule never --no-kit --yes "$@"
  export LIFEBOAT_IDENTITY_FILE="$PWD/own/lifeboat.key"
}

# Loses the machine with its first disk.
burn() { lose && wipefs -aqf "$disk"p*; }

# onto STATUS OPTION...: rebuilds it on $disk.
onto() {
  status=$1 && shift
  ends "$status" "$LB" rescue --to-disk "$disk" --confirm "$disk" "$@"
  mkdir -p seen
}

# cards NAME=ADDRESS...: those of the new machine.
cards() {
  mount -t tmpfs none /sys/class/net
  for card; do
    (mkdir -p "/sys/class/net/${card%=*}/device" && cd "/sys/class/net/${card%=*}" && echo "${card#*=}" > address && echo 1 | tee type > carrier)
  done
}

# on_network DIRECTORY MAC NET: puts an `ip` there by which eth0 has the fixed address NET.10 and the gateway NET.1.
on_network() {
  cat > "$1/ip" << END && chmod +x "$1/ip"
#!/bin/sh
case "\$*" in
  *address*) echo '[{"ifname":"eth0","link_type":"ether","address":"$2",
    "addr_info":[{"family":"inet","local":"$3.10","prefixlen":24,"scope":"global"}]}]' ;;
  *-4?route*) echo '[{"dst":"default","gateway":"$3.1","dev":"eth0"}]' ;;
esac
END
}
