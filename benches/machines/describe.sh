# shellcheck shell=sh
# What a machine is, as seen from inside. A rebuilt one must print the same as the original.
cd / || exit
hostname
[ -d /sys/firmware/efi ] && echo uefi
find etc home srv opt root usr/local ! -name 'fstab' ! -name 'lost+found' ! -path 'etc/lvm/*' \
  ! -path 'root/.*' ! -name '.pwd.lock' -printf '%p %y %m %U %G %l\n' | sort | tee /run/entries
awk '$2 == "f" { print $1 }' /run/entries | xargs cksum
findmnt --real --noheadings --raw --output TARGET,FSTYPE,UUID,FSROOT | grep -v '^/run' | sort
swapon --show=TYPE --noheadings
grep -so '\[U*\]' /proc/mdstat
id alice
systemctl list-units --no-legend --plain --type=service --state=running,failed 'shop*' 'postgres*' 'cron*' | cut -d ' ' -f 1
systemctl is-system-running
PGPASSWORD='of the shop' psql -h 127.0.0.1 -U shop -qAtc 'SELECT current_user' shop
runuser -u postgres -- psql -qAt shop -c "SELECT count(*), md5(string_agg(what, ',' ORDER BY n)) FROM ledger" \
  -c 'SELECT datname, datdba::regrole, encoding, datcollate FROM pg_database ORDER BY 1'
