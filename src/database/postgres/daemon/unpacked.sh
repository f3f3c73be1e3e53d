# shellcheck shell=sh disable=SC2154
chown -R -- "$account:$group" "$data"
chmod 0700 -- "$data"
rm -f -- "$data/postmaster.pid" "$data/standby.signal"
