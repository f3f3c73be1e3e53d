# shellcheck shell=sh
# sixth.sh RELEASE PROGRAM, in namespaces of its own: upgrades the machine web1, which had everything below /srv, and then replaces it.
set -eux
cp -r "$1" golden; cp "$2" lifeboat; LB=$PWD/lifeboat
fact() { python3 -c "import json; print(json.load(open('golden/contents.json'))$1)"; }
ends() {
  want=$1 got=0
  shift
  "$@" > told 2>&1 || got=$?
  [ "$got" = "$want" ] || { cat told && exit 1; } >&2
}
hostname web1; mount -t tmpfs -o mode=755 none /srv
cp -r golden/keys golden/repository /srv; chmod 600 /srv/keys/*; tar -xf golden/machine.tar -C /srv
mkdir /srv/mirror; zstd -dc golden/mirror.tar.zst | tar -x -C /srv/mirror
web1() { "$LB" --config /srv/etc/lifeboat.toml --state-dir /srv/state "$@"; }

# The snapshot of the outage reaches the primary store.
outage=$(fact '["mirror"]["snapshots"][0]["id"]')
test ! -e "/srv/repository/snapshots/web1/$outage"
ends 0 "$LB" -r /srv/mirror -i /srv/keys/restorer.txt restore "$outage" --in-place
ends 0 web1 backup files
ends 0 "$LB" -r /srv/repository -i /srv/keys/restorer.txt cat "$outage:/srv/example/outage.txt"; grep 'saved during the outage' told

# The alarm is open until it is acknowledged, and names the last intact snapshot.
web1 status --json > told || :; grep mass-change told
ends 0 web1 rescue office --before mass-change --target /srv/intact
test "$(find /srv/intact -name 'letter-*' | wc -l)" = "$(fact '["intact"]["files"]')"
ends 0 web1 notify ack office
web1 status --json > told || :; test "$(grep -c mass-change told)" = 0

# The run that waits is finished, without repeating its first step.
run=$(basename /srv/state/runs/switch-*)
ends 0 web1 runbook approve "$run" ask
ends 0 web1 runbook resume "$run"
test -e /srv/standby/web2.txt; test ! -e /srv/steps
for run in /srv/state/runs/*-*; do ends 0 web1 runbook report "${run##*/}" --repository; done

# Another machine has only the kit.
hostname new1; rm -r /srv/etc /srv/state /srv/keys
tar -xf golden/kit.tar; cp "$LB" lifeboat-kit/
export LIFEBOAT_CONFIG="$PWD/new/lifeboat.toml"
ends 0 lifeboat-kit/lifeboat kit open --passphrase-file golden/keys/kit.txt
test -s new/runbooks/recover.toml; test -s new/runbooks/switch.toml

mkdir /srv/mysql; chown nobody /srv/mysql
server="--no-defaults --user=nobody --datadir=/srv/mysql/data --tmpdir=/srv/mysql --innodb-log-file-size=8M"
# shellcheck disable=SC2086
{
  mariadb-install-db $server --auth-root-authentication-method=normal --skip-test-db > /dev/null
  mariadbd $server --socket=/srv/mysql/socket --skip-networking &
}
ask() { mariadb --no-defaults -uroot -NB -S /srv/mysql/socket -e "$1"; }
for _ in $(seq 300); do ask 'DO 1' 2> /dev/null && break; sleep 0.2; done
ends 0 "$LB" database restore latest@web1/shop main --at latest --only shop
ends 0 "$LB" database restore latest@web1/shop main --at "$(fact '["log"]["before_the_delete"]')" --only shop --as earlier
test "$(ask 'SELECT SUM(id) FROM shop.orders')" = "$(fact '["log"]["sum_at_the_end"]')"
test "$(ask 'SELECT SUM(id) FROM earlier.orders')" = "$(fact '["log"]["sum_then"]')"
