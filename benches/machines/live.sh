# shellcheck shell=sh disable=SC2154
# Run in the machine that is going to be lost: gives it data and services, and sets up its backups as its owner would.
echo 0 > /proc/sys/kernel/randomize_va_space
[ ! -e /etc/postgresql ] || runuser -u postgres -- psql -q -v ON_ERROR_STOP=1 << END
CREATE ROLE shop LOGIN PASSWORD 'of the shop';
CREATE DATABASE shop OWNER shop;
\c shop
CREATE TABLE ledger AS SELECT n, md5((n + $seed)::text) AS what FROM generate_series(1, 20000) n;
END
head -c 5000000 /dev/urandom | tee /home/alice/letters > /srv/orders
chown alice: /srv/orders
printf '%s\n' '[Service]' 'ExecStart=/usr/bin/tail -f /srv/orders' StandardOutput=null '[Install]' \
  WantedBy=multi-user.target > /etc/systemd/system/shop.service
systemctl enable --now shop.service
systemctl disable --now cron.service
export PATH="$PATH:$PWD" AWS_EC2_METADATA_DISABLED=true
echo 'a long passphrase for the kit' > kit.pass
[ ! -d /data ] || echo yesterday > /data/orders
setup() { lifeboat setup --whole-machine --notify nobody --yes "$@"; }
if [ -e kit.iso ]; then
  install -D -m 600 login.pub /root/.ssh/authorized_keys
  install -D -m 600 credentials /root/.aws/credentials
  [ ! -e rclone.conf ] || install -D -m 600 rclone.conf /root/.config/rclone/rclone.conf
  install -D -m 600 early/.config/lifeboat/lifeboat.key /root/.config/lifeboat/lifeboat.key
  # The next backup is due at the next start. /run is not backed up, so what stands there holds for this start only.
  timer=systemd/system/lifeboat-backup-files.timer.d
  printf '%s\n' '[Timer]' OnActiveSec=5s RandomizedDelaySec=0 AccuracySec=1s | install -D -m 644 /dev/stdin /etc/$timer/soon.conf
  printf '%s\n' '[Timer]' OnActiveSec= OnCalendar=yearly | install -D -m 644 /dev/stdin /run/$timer/yet-not-now.conf
  # A drill finds these in the backup.
  cp describe.sh /root/.describe.sh
  sh describe.sh | tee before > /root/.before
  setup --repo "$(cat url)" --schedule 'daily 02:17' --no-kit
else
  setup --repo /run/work/repo --schedule never --kit kit.tar --new-passphrase-file kit.pass
  [ ! -e /dev/lost/vm-100-disk-0 ] || lifeboat backup /dev/lost/vm-100-disk-0
  lifeboat kit create --bootable --output kit.tar
  lifeboat status | tee status.txt | grep -c 'kit create' | grep -x 0
  [ ! -d /data ] || echo today > /data/orders
  sh describe.sh > before
fi
[ ! -e /etc/postgresql ] || grep '^20000|' before
