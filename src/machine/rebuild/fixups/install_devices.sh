# shellcheck shell=sh
question=$1 names=; shift
grep -qsx "Name: $question" /var/cache/debconf/config.dat || exit 0
for node; do
  for link in /dev/disk/by-id/*; do [ "$(readlink -f "$link")" != "$node" ] || node=$link; done
  names=${names:+$names, }$node
done
echo "SET $question $names" | debconf-communicate
