# shellcheck shell=sh
there=$(first_of "$1") || exit 1
[ -n "$there" ] || exit 0
jobs=$2 part=0
count_jobs
printf '%s\n' "-- connections: $jobs" "\\set parts $jobs \\set chosen true \\set whole true"
while [ $part -lt "$jobs" ]; do
  printf '%s\n' "-- Data for Name: $part" "\\set part $part" 'BEGIN READ ONLY;' "$(printf '%s\n' "$3" | sed 1d)" 'COMMIT;'
  part=$((part + 1))
done
