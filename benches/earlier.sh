#!/usr/bin/env bash
# earlier.sh TODAY EARLIER: the program EARLIER, of a release with parity, must read and mend what TODAY writes.
# The source has blocks that shrink and blocks that do not, and enough chunks for several segments and a lookup table.
set -euo pipefail
programs=("$(realpath "$1")" "$(realpath "$2")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

run() { env -i HOME="$work/home$1" LIFEBOAT_CONFIG=/dev/null LIFEBOAT_REPO=repo LIFEBOAT_PASSPHRASE='correct horse battery' "${programs[$1]}" "${@:2}"; }
today() { run 0 "$@"; }
# Always on a machine without a cache.
earlier() { rm -rf home1 && run 1 "$@"; }
restores() {
  earlier restore "latest:$work/source" --target out
  diff -r source out
  rm -r out
}

mkdir -p source/tiny
seq 110000 | split -l 1 -a 4 - source/tiny/
seq 3000000 > source/text
head -c 40M /dev/urandom > source/stays
head -c 40M /dev/urandom > source/goes
today init
today backup source
earlier check --read-data
restores

head -c 5M /dev/urandom > source/goes
today backup source
today forget latest~1
today prune --max-unused 0%
test -n "$(find repo/lookup -type f)"
earlier check --read-data

# Every other file changes, so that `prune` regroups what the newest snapshot needs.
mkdir source/halves
head -c 60M /dev/urandom | split -b 60k -d -a 4 - source/halves/
today backup source
for file in source/halves/*[02468]; do head -c 60k /dev/urandom > "$file"; done
today backup source
today prune | grep regrouped
earlier check --read-data
restores

cp -a repo/packs sound
find repo/packs -type f -size +8k -exec dd if=/dev/zero of={} bs=4096 seek=1 count=1 conv=notrunc status=none \;
restores
earlier repair
today check --read-data
diff -r sound repo/packs
echo 'the earlier program reads and mends it all'
