# shellcheck shell=sh
mkdir -p -- "${1%/*}"
rm -f -- "$1"
cat > "$1"
chmod "$2" "$1"
