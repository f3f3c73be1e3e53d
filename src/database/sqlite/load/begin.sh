# shellcheck shell=sh
part=$1 file=$2 replaces=$3
if [ -d "$file" ]; then
  echo "$file is a directory: name the file in it" >&2
  exit 1
fi
if [ -e "$file" ] && [ -n "$replaces" ]; then
  open=$(find -L /proc/[0-9]*/fd -maxdepth 1 -samefile "$file" 2> /dev/null)
  for one in $open; do
    # `find` itself had it open.
    [ "$one" -ef "$file" ] || continue
    one=${one#/proc/}
    echo "$file is open in process ${one%%/*}: stop that process, and try again" >&2
    exit 1
  done
fi
mkdir -p -- "$(dirname -- "$file")"
rm -f -- "$part" "$part-journal" "$part-wal" "$part-shm"
