# shellcheck shell=sh disable=SC3067
set -e
sqlite=$1 uri=$2 above=$3 query=$4 mark=$5
for old in "$above"/lifeboat-sqlite.*; do
  if [ -O "$old" ] && ! kill -0 "${old##*.}" 2> /dev/null; then rm -rf -- "$old"; fi
done
dir=$above/lifeboat-sqlite.$$
mkdir -m 0700 -- "$dir"
trap 'cd /; rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM
cd -- "$dir"
"$sqlite" -batch -bail -init /dev/null "$uri" > /dev/null <<END
.timeout 60000
BEGIN;
PRAGMA schema_version;
.backup main copy
COMMIT;
END
ask() { "$sqlite" -batch -init /dev/null copy "$@"; }
each="SELECT printf('$query(%Q);', name) FROM sqlite_master WHERE type = 'table' AND rootpage > 0"
[ -z "$query" ] || ask "$query" 2>&1 || { ask "$each" | ask 2>&1 | grep -vx ok; } || :
echo "$mark"
exec 3< copy
cd /
rm -rf -- "$dir"
trap - EXIT
exec cat <&3
