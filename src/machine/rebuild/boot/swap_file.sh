# shellcheck shell=sh
set -e; [ ! -e "$0" ] && [ -d "${0%/*}/" ] || exit 0
umask 077; new=$0.lifeboat; rm -f "$new"; : > "$new"; chattr +C "$new" 2> /dev/null || true
fallocate -l "$1" "$new" || head -c "$1" /dev/zero > "$new"
mkswap "$new" > /dev/null; mv "$new" "$0"
