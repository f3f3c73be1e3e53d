# shellcheck shell=sh
command -v sync > /dev/null || sync() { :; }
rm -rf -- "$3"
mkdir -p -- "$2" "$3"
for file in "$2"/*; do [ ! -f "$file" ] || ln -- "$file" "$3" 2> /dev/null || cp -p -- "$file" "$3"; done
for file in "$1"/*; do [ ! -f "$file" ] || { sync "$file"; mv -f -- "$file" "$2"; }; done
rm -rf -- "$1"
sync "$2"
