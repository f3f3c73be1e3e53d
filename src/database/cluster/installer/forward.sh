# shellcheck shell=sh
# Written by Lifeboat. The archiver and its keys are outside the data directory, where no base backup gets them.
read -r archiver < "${0%/*}/location"
if [ ! -f "$archiver/push" ]; then
  echo "lifeboat: the archiver is missing from $archiver; run: lifeboat wal setup --apply" >&2
  exit 1
fi
exec sh "$archiver/push" "$@"
