# shellcheck shell=sh disable=SC2154
# Loads directly what cannot be swapped. Sessions come and go, so that may turn out only after a load beside the live database.
# $IN_DOUBT says that an attempt at this step was cut off, and may have put the database in place.
accept=$1 spaces=$2 kept=$3 old=$4 name=$5
loaded=$(first_of "$STAGED" "$kept" "$old") || exit 1
if is_direct; then
  if [ "${IN_DOUBT:-}:$OCCUPANT" = 1:refuse ] && is_taken "$FINAL"; then exit 0; fi
  commit "$accept" "$spaces"
  [ "$OCCUPANT" != renew ] || remark "the job's options leave something out, so whatever the dump lacks has stayed in $FINAL"
elif [ -z "$loaded${IN_DOUBT:-}" ] && [ "$OCCUPANT" != keep ]; then
  fail 1 "the loaded database $STAGED is gone; another restore may have removed it"
elif is_held && [ "${loaded:-$old}" != "$old" ]; then
  (commit "$accept" "$spaces")
  status=$?
  case $status:$accept in 0:* | "$FLAWED":1 | "$NO_EXTENSION":1) drop_all "$loaded" || exit 1 ;; esac
  exit $status
elif { [ "$OCCUPANT" = replace ] || [ -n "${ORIGINAL:-}" ]; } && [ "${loaded:-$old}" != "$old" ]; then
  revocations=$(revoking "$name" && revoking "${ORIGINAL:-}") || exit 1
  said=$([ -z "$revocations" ] || printf '%s\n' "$revocations" | sql "$loaded" 2>&1) || fail 1 "$said"
  tell_of_revoked "$said"
fi
