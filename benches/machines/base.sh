#!/usr/bin/env bash
# base.sh CACHE [FLAVOUR]: makes a Debian below CACHE once, and prints its path. It has a kernel, GRUB and the tools of every layout.
#   plain    this machine's release, with ifupdown and PostgreSQL
#   cloud    Debian 13 with the packages of its cloud images: netplan, cloud-init and shim
#   dracut   this machine's release, with dracut and NetworkManager, as Red Hat's systems have
set -euo pipefail

packages=linux-image-cloud-amd64,systemd-sysv,udev,dbus,grub-pc-bin,grub-efi-amd64-bin,grub2-common,xorriso,mtools
packages+=,iproute2,fdisk,zstd,cron,kmod,procps,e2fsprogs,xfsprogs,btrfs-progs,dosfstools,lvm2,mdadm,efibootmgr,cryptsetup
# shellcheck disable=SC1091
codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
flavour=${2:-plain} release=$codename
case $flavour in
  plain) packages+=,initramfs-tools,cryptsetup-initramfs,postgresql,sqlite3,ifupdown,bridge-utils,thin-provisioning-tools,openssh-server ;;
  cloud) packages+=,initramfs-tools,netplan.io,cloud-init,openssh-server,shim-signed,grub-efi-amd64-signed release=trixie ;;
  dracut) packages+=,dracut,network-manager ;;
esac
base=$1/base-$flavour
mkdir -p "$1"
exec 9> "$base.lock"
flock 9
if [ "$(cat "$base.packages" 2> /dev/null)" != "$release $packages" ]; then
  # The mirror that this machine itself uses.
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI) $(CODENAME)' "Created-By: Packages" |
    awk -v codename="$codename" '$2 == codename && !seen++ { print $1 }')
  [ -n "$mirror" ] || { echo "apt knows no mirror of $codename" >&2 && exit 1; }
  rm -rf "$base"
  # An emulated processor takes ten minutes for an initial RAM disk with every driver, strongly compressed.
  mkdir -p "$base/etc/dpkg/dpkg.cfg.d"
  if [ "$flavour" != dracut ]; then
    mkdir -p "$base/etc/initramfs-tools/conf.d" "$base/usr/share/initramfs-tools/modules.d"
    printf '%s\n' MODULES=list COMPRESSLEVEL=1 > "$base/etc/initramfs-tools/conf.d/small"
    printf '%s\n' virtio_pci virtio_blk nvme ext4 xfs btrfs raid1 dm_mod > "$base/usr/share/initramfs-tools/modules.d/small"
  fi
  printf '%s\n' force-unsafe-io path-exclude=/usr/share/{doc,locale,info}/* > "$base/etc/dpkg/dpkg.cfg.d/small"
  # shellcheck disable=SC2016
  DEBIAN_FRONTEND=noninteractive unshare --mount --pid --fork sh -ec 'debootstrap --variant=minbase "$1" "$0" "$2"
    mount -t proc none "$0/proc"; echo "exit 101" | install /dev/stdin "$0/usr/sbin/policy-rc.d"
    chroot "$0" apt-get install --yes --no-install-recommends $3; rm "$0/usr/sbin/policy-rc.d"' \
    "$base" "$release" "$mirror" "${packages//,/ }" > "$base.log" 2>&1 || { tail -20 "$base.log" >&2 && exit 1; }
  # Every byte is copied several times by an emulated processor.
  (cd "$base" && rm -rf var/cache/apt/* var/lib/apt/lists/* usr/share/{doc,locale,man,info,i18n}/* usr/lib/*/lib{LLVM,z3}* \
    usr/lib/{udev/hwdb*,postgresql/*/lib/bitcode} etc/systemd/system/timers.target.wants/* \
    usr/lib/modules/*/kernel/{net/{netfilter,sched,ipv?,sunrpc,sctp,tipc,dccp,rds,ceph},arch/x86/kvm} \
    usr/lib/modules/*/kernel/{drivers/{net/ethernet,infiniband,target,xen,hv},fs/{nfs*,smb,ceph,ocfs2,gfs2,f2fs}})
  # shellcheck disable=SC2016
  chroot "$base" sh -c 'depmod "$(ls /lib/modules)"'
  echo "$release $packages" > "$base.packages"
fi
echo "$base"
