# shellcheck shell=sh
command -v sync > /dev/null || sync() { :; }
[ ! -f "$1/location" ] || exit 0
for file in "$1"/*; do [ ! -f "$file" ] || { cp -pf -- "$file" "$2"; sync "$2/${file##*/}"; }; done
sync "$2"
