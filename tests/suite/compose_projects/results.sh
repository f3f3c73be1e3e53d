# shellcheck shell=sh disable=SC2154,SC2016
# A helper needs the runtime's socket, so its copy does not start. The databases beside it are judged all the same.
export SERVERS='postgres mariadb'
mkdir -p shop/data shop/cache
echo entry > shop/cache/dump.rdb
sqlite3 shop/data/ledger 'CREATE TABLE t AS SELECT randomblob(100) FROM generate_series(1, 2000)'
cp shop/data/ledger shop/data/other.db
cat > shop/compose.yml <<END
x-common: &common {image: localhost/databases, network_mode: none, stop_grace_period: 0s}
services:
  db:
    <<: *common
    command: [sh, /entry/postgres]
    environment: [POSTGRES_USER=clerk]
    container_name: db
    volumes: ['rows:/var/lib/postgresql/data']
  maria:
    <<: *common
    command: [sh, /entry/mariadb]
    environment: [MARIADB_ROOT_PASSWORD=sesame]
    container_name: maria
    volumes: ['tables:/var/lib/mysql']
  web: {<<: *common, command: [sleep, '900'], volumes: ['./data:/data']}
  cache: {<<: *common, command: [sleep, '900'], volumes: ['./cache:/data']}
  helper: {<<: *common, command: [sh, -c, '[ -e /socket ] && exec sleep 900'], volumes: ['$top/socket:/socket']}
volumes: {rows: {}, tables: {}}
END
printf '%s\n' '[job.shop]' 'compose = "./shop"' 'pause = true' > lifeboat.toml
maria() { docker exec maria mariadb -psesame -Ne "$1"; }
# Lifeboat must not need the host's program.
ln -s /bin/false bin/sqlite3
# results: one line for each database, without the project's path.
results() {
  ends 3 "$LB" drill
  "$LB" drill show --json | python3 -c '
import json, sys
for one in json.load(sys.stdin)["rehearsals"][0]["results"]:
    if "data" in one["subject"]: print(one["subject"].split(" (")[0].split("/")[-1], one["result"])' | sort | xargs -d '\n'
}
start old
up
soon pg -c 'CREATE TABLE kept AS SELECT generate_series(1, 1000)'
soon maria 'CREATE DATABASE shop; CREATE TABLE shop.kept SELECT seq FROM shop.seq_1_to_5000; FLUSH TABLES shop.kept FOR EXPORT'
table=$store/volumes/shop_rows/_data/$(pg -c 'VACUUM FREEZE kept' -c CHECKPOINT -c "SELECT pg_relation_filepath('kept')")
# After a kill, the redo log would still have the whole table, and repair the damage below.
docker stop -t 120 maria
docker start maria
soon maria 'DO 1'
maria 'CREATE TABLE shop.log (i int NOT NULL) ENGINE=CSV; INSERT INTO shop.log VALUES (1)'
ends 0 "$LB" backup shop
test "$(results)" = 'ledger passed other.db passed the data of cache not-checked the data of db passed the data of maria passed'
grep 'Not checked: the data of cache' told
lacks damaged told

dd if=/dev/zero of=shop/data/ledger bs=4096 seek=20 count=1 conv=notrunc
yes | head -c 8192 1<> "$table"
yes | dd of="$store/volumes/shop_tables/_data/shop/kept.ibd" bs=16384 seek=5 count=1 iflag=fullblock conv=notrunc
ends 0 "$LB" backup shop
test "$(results)" = 'ledger failed other.db passed the data of cache not-checked the data of db failed the data of maria failed'
grep 'ledger is damaged' told
ends 0 "$LB" drill --sample 5%
"$LB" status > told || :
grep 'ledger is damaged' told
