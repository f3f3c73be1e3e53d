# shellcheck shell=sh
[ ! -f "$1" ] || cryptsetup open --test-passphrase --key-file="$1" "$0" 2> /dev/null < /dev/null ||
cryptsetup luksAddKey --batch-mode --key-file=- "$0" "$1"
