# shellcheck shell=sh
part=$1 file=$2 sqlite=$5
ask() { "$sqlite" -batch -bail -init /dev/null -cmd '.timeout 60000' "$@"; }
fail() { rm -f -- "$part" "$part.new" "$part-wal" "$part-shm"; exit "$1"; }
umask 077
rm -f -- "$part.new"
if [ -e "$file" ]; then into=$file; else into=$part.new; fi
there=$(ask "$into" "$7") || fail 1
[ -z "$there" ] || { printf '%s\n' "these tables already exist:" "$there" >&2; fail "$EXISTS"; }
statements=$(ask "$part" "$6") || fail 1
case $statements in '!'*) printf '%s\n' "${statements%%;*}" | cut -c 2- >&2; fail 1 ;; esac
printf '%s\n' "$statements" | ask "$into" > /dev/null || fail 1
[ "$into" != "$file" ] || fail 0
mv -f -- "$into" "$part"
