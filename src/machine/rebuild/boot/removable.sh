# shellcheck shell=sh
cd "$0/EFI" && mkdir -p BOOT && for arch in x64 aa64 ia32; do
  if [ -e "$1/shim$arch.efi" ] && [ ! -e "BOOT/BOOT$arch.EFI" ]; then
    cp "$1/shim$arch.efi" "BOOT/BOOT$arch.EFI"; cp "$1/grub$arch.efi" BOOT/
  fi
done
