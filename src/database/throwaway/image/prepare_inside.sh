# shellcheck shell=sh disable=SC2034
set -eu
base=$1 dir=$2 account=$3 port=$5
PATH="${4:+$4:}$PATH"
group=$(id -g) data=$base/data log=$dir/log
as() { "$@"; }
setsid() { "$@"; }
clear() { rm -rf -- "${data:?}"/* "$data"/.[!.]*; }
