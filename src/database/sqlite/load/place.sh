# shellcheck shell=sh
set -e
part=$1 file=$2 owner=$3 mode=$4 sqlite=$5
if [ -e "$file" ]; then
  chown --reference="$file" "$part"
  chmod --reference="$file" "$part"
  "$sqlite" -batch -init /dev/null "$file" 'PRAGMA wal_checkpoint(TRUNCATE)' > /dev/null 2>&1 || :
elif [ -n "$mode" ]; then
  # A copy is open to nobody to whom its original is closed, by its mode today or perhaps by its directory.
  if [ -n "${ORIGINAL:-}" ]; then
    allowed=$(stat -Lc %a -- "$ORIGINAL" 2> /dev/null) || allowed=777
    [ "${ORIGINAL%/*}" = "${file%/*}" ] || allowed=$(printf %o $((0$allowed & 0770)))
    mode=$(printf %o $((0$mode & (0$allowed | 0700))))
  fi
  chown "$owner" "$part" 2> /dev/null || echo "$file belongs to $(id -un) now, not to $owner" >&2
  chmod "$mode" "$part"
fi
sync -- "$part"
rm -f -- "$file-wal" "$file-shm" "$file-journal"
mv -fT -- "$part" "$file"
sync -- "$(dirname -- "$file")"
