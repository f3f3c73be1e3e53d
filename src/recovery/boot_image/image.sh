# shellcheck shell=sh disable=SC2154
# Makes $image of `kernel` and `whole`, for a stick or a virtual drive. Prints a line if the other kind of firmware cannot start it.
set -e
first() { for file; do [ ! -e "$file" ] || { echo "$file" && break; }; done; }
# lacks FIRMWARE PACKAGES
lacks() {
  [ "$1" != "$([ -d /sys/firmware/efi ] && echo UEFI || echo BIOS)" ] || { echo "install $2" >&2 && exit 1; }
  echo "the image does not start by $1, which this machine does not use; for that, install $2"
}
mark=lifeboat-$(cat /proc/sys/kernel/random/uuid)
mkdir -p iso/boot/grub efi/EFI/BOOT
ln kernel iso/kernel
mv whole iso/initrd
: > "iso/$mark"
# This machine's options for its consoles, its cards' names and its processor hold there too.
options=$(tr ' ' '\n' < /proc/cmdline | grep -xE '(console|net\.ifnames|mitigations|norandmaps|nomodeset)[[:alnum:],=]*' | tr '\n' ' ')
cat > iso/boot/grub/grub.cfg << END
echo 'Loading the rescue system of Lifeboat...'
search --no-floppy --set=root --file /$mark
linux /kernel quiet console=tty0 $options
initrd /initrd
boot
END
mkimage=$(command -v grub-mkimage || command -v grub2-mkimage || :)
parts='iso9660 fat part_gpt part_msdos normal echo search linux boot all_video'
set --

bios=$(first /usr/lib/grub/i386-pc/cdboot.img /usr/share/grub2/i386-pc/cdboot.img)
if [ -n "$bios" ] && [ -n "$mkimage" ]; then
  # shellcheck disable=SC2086
  "$mkimage" -O i386-pc-eltorito -p /boot/grub -o iso/bios.img biosdisk $parts
  set -- -b bios.img -no-emul-boot -boot-load-size 4 -boot-info-table --grub2-boot-info --grub2-mbr "${bios%/*}/boot_hybrid.img" \
    --mbr-force-bootable -eltorito-alt-boot
else
  lacks BIOS 'grub-pc-bin (Red Hat: grub2-pc-modules)'
fi

shim=$(first /usr/lib/shim/shimx64.efi.signed /boot/efi/EFI/*/shimx64.efi)
grub=$(first /usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed "${shim%/*}/grubx64.efi")
if [ -n "$shim" ] && [ -n "$grub" ]; then
  cp "$shim" efi/EFI/BOOT/BOOTX64.EFI
  cp "$grub" efi/EFI/BOOT/grubx64.efi
elif [ -n "$mkimage" ] && [ -n "$(first /usr/lib/grub/x86_64-efi/kernel.img /usr/share/grub2/x86_64-efi/kernel.img)" ]; then
  # shellcheck disable=SC2086
  "$mkimage" -O x86_64-efi -p /EFI/BOOT -o efi/EFI/BOOT/BOOTX64.EFI $parts
fi
if [ -e efi/EFI/BOOT/BOOTX64.EFI ] && command -v mformat > /dev/null; then
  # A signed GRUB looks in its vendor's directory, on the partition or on the disc.
  for vendor in BOOT debian ubuntu proxmox "$(basename "$(dirname "${grub:-BOOT/x}")")"; do
    install -D -m 644 iso/boot/grub/grub.cfg "efi/EFI/$vendor/grub.cfg"
  done
  cp -r efi/EFI iso
  mformat -C -i efi.img -t "$(($(du -sm --apparent-size efi | cut -f 1) + 2))" -h 64 -s 32 ::
  mcopy -s -i efi.img efi/EFI ::
  set -- "$@" -append_partition 2 0xef efi.img -e --interval:appended_partition_2:all:: -no-emul-boot
else
  lacks UEFI 'mtools shim-signed grub-efi-amd64-signed (Red Hat: mtools shim-x64 grub2-efi-x64)'
fi
xorriso -report_about SORRY -as mkisofs -r -V LIFEBOAT -partition_offset 16 -o "$image" "$@" iso >&2
