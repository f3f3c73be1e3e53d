# shellcheck shell=bash
# Steps on a stock Debian, for stock.rs. The first sets it up.
set -eux -o pipefail
cd /
version=$(ls /usr/lib/postgresql)
data=/var/lib/postgresql/$version/main copy=/var/lib/postgresql/copy bin=/usr/lib/postgresql/$version/bin
ln -sf /shared/lifeboat /usr/local/bin/
export LIFEBOAT_CONFIG=/etc/lifeboat/lifeboat.toml
# The units of processes are told by their control groups.
lifeboat() { nsenter -t 1 -C lifeboat "$@"; }

sql() { runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p "${port:-5432}" <<< "$1"; }
is() { [ "$(sql "$1")" = "$2" ]; }
await() { for _ in {1..900}; do "$@" && return; sleep 0.1; done; false; }
add() { sql 'INSERT INTO ledger DEFAULT VALUES; SELECT pg_switch_wal()'; }
flush() { await is "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name ~ 'ready'" 0; }
server() { systemctl "$1" "postgresql@$version-main"; }
ends() { local status=0; lifeboat "${@:2}" &> /run/said || status=$?; cat /run/said; [ $status = "$1" ]; }
says() { for words; do grep -qF -e "$words" /run/said; done; }
start() { eval "$(sed -n 's/^start it with: //p' /run/said)" > /dev/null; }
discard() { runuser -u postgres -- "$bin/pg_ctl" -D $copy -m immediate stop; rm -r $copy; }
copy_has() { start; port=5433 is 'SELECT count(*) FROM ledger' "$1"; discard; }
with_dumps() { LIFEBOAT_CONFIG=/run/try/lifeboat.toml LIFEBOAT_STATE_DIR=/run/try/state "$@"; }
# The directories of the image cannot be renamed.
install_cluster() { pg_dropcluster --stop "$version" main; pg_createcluster "$version" main -- --data-checksums --no-sync; }

setup_offers_it_for_a_large_cluster() {
  install_cluster
  pg_conftool set logging_collector on
  server start
  sql 'CREATE TABLE ledger (id serial); CREATE TABLE still AS SELECT 1 AS n'
  hostname | tee /shared/host > /srv/file
  truncate -s 11G "$data/base/1/large"
  with_dumps ends 0 setup --yes --repo /shared/dumps --dump-databases --schedule never --no-kit /etc/postgresql
  says '--point-in-time 14d'
  with_dumps ends 0 config publish
  cp /run/try/lifeboat.key /shared/dumps.key
  rm "$data/base/1/large"
  ends 0 setup --yes --repo /shared/repo --identity /shared/identity --point-in-time 14d --exclude spare --schedule never --no-kit /srv
}

a_quiet_moment_before_a_later_backup_is_reached() {
  add
  quiet=$(sql 'SELECT now()')
  ends 0 backup files
  ends 0 database restore postgres --at "$quiet" --to $copy
  copy_has 1
  ends 2 database restore postgres --at "$(sql 'SELECT now()')" --to $copy
}

a_quiet_moment_before_the_end_of_its_segment_is_reached() {
  sql 'INSERT INTO still VALUES (2)'
  quiet=$(sql 'SELECT now()')
  sleep 0.1
  sql 'SELECT pg_switch_wal()'
  flush
  ends 0 database restore postgres --at "$quiet" --to $copy
  start
  port=5433 is 'SELECT sum(n) FROM still' 3
  discard
  sql 'DELETE FROM still WHERE n = 2'
}

a_backup_from_another_host_counts() {
  sql "ALTER USER postgres PASSWORD 'sesame'; CREATE USER copier REPLICATION PASSWORD 'sesame'"
  printf '%s\n' "[repository.main]" "url = '/shared/repo'" "identity_file = '/shared/identity'" '[job.far]' "host = 'far'" '[[job.far.database]]' \
    "name = 'far'" "engine = 'postgres'" "host = '127.0.0.1'" "user = 'postgres'" "password_command = 'echo sesame'" "point_in_time = '1d'" > /run/far.toml
  for role in postgres copier; do
    sed -i "s/^user = .*/user = '$role'/" /run/far.toml
    unshare -m sh -c 'mount -t tmpfs none /var/lib/postgresql; lifeboat backup --config /run/far.toml --state-dir /run/far far'
  done
  add && flush
  for snapshot in latest@far~1 latest@far; do
    ends 0 database restore $snapshot far --at latest --to $copy --run-as postgres
    copy_has 2
  done
}

a_standby_follows_its_primary_without_a_key() {
  sql "SELECT pg_create_physical_replication_slot('copy', true)"
  ends 0 database restore postgres --standby --to $copy --set primary_slot_name=copy
  add && flush
  start
  port=5433 await is 'SELECT count(*) FROM ledger' 3
  if grep -rl signing_seed $copy; then false; fi
  discard
  await is 'SELECT bool_or(active) FROM pg_replication_slots' f
  sql "SELECT pg_drop_replication_slot('copy')"
}

setup_moves_an_archiver_out_of_the_data_directory() {
  rm -r "$data/lifeboat"
  mv "$data.lifeboat" "$data/lifeboat"
  ends 0 setup --yes --no-kit
  if grep -rl signing_seed "$data"; then false; fi
  ends 0 wal setup
}

the_limit_leaves_a_gap_that_status_reports() {
  sed -i '/^point_in_time/a waiting_wal_limit = "32MiB"' /etc/lifeboat/lifeboat.toml
  ends 0 wal setup --apply
  mv /shared/repo /shared/away
  for _ in 1 2 3 4; do add; done
  await is "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name ~ 'ready'" 2
  ends 5 status
  says waiting_wal_limit
  mv /shared/away /shared/repo
  sed -i '/^waiting_wal_limit/d' /etc/lifeboat/lifeboat.toml
  ends 0 wal setup --apply
  ends 0 backup files
  ends 0 status
  tr -s ' \n' ' ' < /run/said | grep 'with 1 gap'
}

back_up_a_rotten_page() {
  file=$data/$(sql "SELECT pg_relation_filepath('still')")
  server stop
  echo rot | dd of="$file" bs=1 seek=8185 conv=notrunc
  server start
  ends 3 backup files
}

a_recovery_in_place_passes_over_a_faulty_backup_and_names_what_is_gone() {
  back_up_a_rotten_page
  for way in --delta --verbose; do
    sql "SELECT pg_create_physical_replication_slot('spare'); ALTER SYSTEM SET work_mem = '9MB'; DO \$\$BEGIN RAISE LOG 'before $way'; END\$\$"
    pg_conftool set random_page_cost 2
    add && flush
    server stop
    ends 0 database restore postgres --at latest --replace $way
    says 'so recovery starts from' 'again: spare' "does not: random_page_cost = '2', work_mem = '9MB'"
    grep -r "before $way" "$data/log"
    start
    is 'SELECT n, (SELECT count(*) FROM pg_replication_slots) FROM still' '1|0'
  done
  ends 0 backup files
  back_up_a_rotten_page
  add && flush
}

a_rescue_stops_the_empty_server_of_the_package() {
  install_cluster
  unset LIFEBOAT_CONFIG
  systemctl restart postgresql
  await is "SELECT 1" 1
  ends 3 rescue "$(cat /shared/host)" --repo /shared/repo --identity /shared/identity --target / --confirm "$(hostname)"
  await is 'SELECT count(*), (TABLE still) FROM ledger' '10|1'
}

a_rescue_of_dumps_restarts_that_server_and_takes_over_with_its_own_key() {
  install_cluster
  systemctl restart postgresql
  await is 'SHOW logging_collector' off
  with_dumps lifeboat bootstrap /shared/dumps --identity /shared/dumps.key || [ $? = 3 ]
  with_dumps ends 0 rescue "$(cat /shared/host)" --identity /shared/dumps.key --target / --confirm "$(hostname)" --take-over
  is "SELECT n, current_setting('logging_collector') FROM still" '1|on'
  [ -s /run/try/lifeboat.key ]
}
