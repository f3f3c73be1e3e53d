# shellcheck shell=sh disable=SC2034
set -eu
umask 022
base=$1 dir=$2 account=$3 bin=$4 port=$5
group=$(id -g -- "$account")
as() { setpriv --reuid="$account" --regid="$group" --init-groups -- "$@"; }
mkdir -p -- "$base/data" "$dir/data"
mountpoint -q -- "$dir/data" || mount --bind -- "$base/data" "$dir/data"
if [ -n "$bin" ] && ! as test -x "$bin"; then
  # The account may not pass through the directories above the installation, such as /root.
  bin=$(realpath -- "$bin")
  mkdir -p -- "$dir/programs"
  mountpoint -q -- "$dir/programs" || mount --bind -- "${bin%/*}" "$dir/programs"
  bin=$dir/programs/${bin##*/}
fi
PATH="${bin:+$bin:}$PATH"
data=$dir/data log=$dir/log
touch -- "$log"
chown -- "$account:$group" "$dir" "$log"
clear() { find "$data" -mindepth 1 -delete; }
