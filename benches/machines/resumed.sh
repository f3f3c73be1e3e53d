# shellcheck shell=sh
# Run in the rebuilt machine: only watches, until its timer has made a backup and somebody has logged in by SSH.
unit=lifeboat-backup-files.service
for _ in $(seq 360); do
  [ "$(systemctl show --value -p ExecMainExitTimestampMonotonic $unit)" = 0 ] || [ ! -e /run/called ] || break
  sleep 5
done
journalctl --no-pager --output cat --unit $unit
[ "$(systemctl show --value -p ExecMainStatus $unit)" = 0 ]
