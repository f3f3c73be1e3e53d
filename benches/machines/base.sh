#!/usr/bin/env bash
# base.sh CACHE: makes CACHE/base-CODENAME once, and prints its path. It is a Debian with kernel, GRUB, PostgreSQL
# and the tools of every layout, which serves both as the machine that is lost and as the rescue system.
set -euo pipefail

packages=linux-image-cloud-amd64,systemd-sysv,udev,dbus,initramfs-tools,grub-pc-bin,grub-efi-amd64-bin,grub2-common
packages+=,postgresql,sqlite3,iproute2,ifupdown,fdisk,zstd,cron,kmod,procps,e2fsprogs,xfsprogs,btrfs-progs,dosfstools
packages+=,lvm2,mdadm,efibootmgr,cryptsetup,cryptsetup-initramfs

# shellcheck disable=SC1091
codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
base=$1/base-$codename
mkdir -p "$1"
exec 9> "$1/lock"
flock 9
if [ "$(cat "$1/packages" 2> /dev/null)" != "$packages" ]; then
  # The mirror that this machine itself uses.
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI) $(CODENAME)' "Created-By: Packages" |
    awk -v codename="$codename" '$2 == codename && !seen++ { print $1 }')
  [ -n "$mirror" ] || { echo "apt knows no mirror of $codename" >&2 && exit 1; }
  rm -rf "$base"
  # An emulated processor takes ten minutes for an initial RAM disk with every driver, strongly compressed.
  mkdir -p "$base/etc/initramfs-tools/conf.d" "$base/etc/dpkg/dpkg.cfg.d"
  printf '%s\n' MODULES=list COMPRESSLEVEL=1 > "$base/etc/initramfs-tools/conf.d/small"
  printf '%s\n' force-unsafe-io path-exclude=/usr/share/{doc,locale,info}/* > "$base/etc/dpkg/dpkg.cfg.d/small"
  unshare --mount debootstrap --variant=minbase --include="$packages" "$codename" "$base" "$mirror" > "$1/debootstrap.log" ||
    { tail -20 "$1/debootstrap.log" >&2 && exit 1; }
  printf '%s\n' virtio_pci virtio_blk ext4 xfs btrfs raid1 dm_mod >> "$base/etc/initramfs-tools/modules"
  # Every byte is copied several times by an emulated processor.
  (cd "$base" && rm -rf var/cache/apt/* var/lib/apt/lists/* usr/share/{doc,locale,man,info,i18n}/* usr/lib/*/{lib{LLVM,z3}*,gconv} \
    usr/lib/{python3*,udev/hwdb*,postgresql/*/lib/bitcode} etc/systemd/system/timers.target.wants/* \
    usr/lib/modules/*/kernel/{net,drivers/{net,infiniband,target,xen,hv},fs/{nfs*,smb,ceph,ocfs2,gfs2,f2fs},arch/x86/kvm})
  # shellcheck disable=SC2016
  chroot "$base" sh -c 'depmod "$(ls /lib/modules)" && update-initramfs -u' > /dev/null 2>&1
  echo "$packages" > "$1/packages"
fi
echo "$base"
