# shellcheck shell=sh disable=SC2154
# A project with a SQLite dump is drilled and rescued on a machine that has no `sqlite3`, no images and no state.
mkdir -p shop/data
sqlite3 shop/data/ledger.db 'PRAGMA journal_mode = wal; CREATE TABLE t AS SELECT 7'
cat > shop/compose.yml <<END
x-common: &common {image: localhost/databases, network_mode: none, stop_grace_period: 0s}
services:
  db:
    <<: *common
    command: [sh, /entry/postgres]
    environment: [POSTGRES_USER=clerk]
    container_name: db
    volumes: ['rows:/var/lib/postgresql/data']
  web: {<<: *common, container_name: web, command: [sleep, '900'], volumes: ['./data:/data']}
volumes: {rows: {}}
END
start old
up
soon pg -c 'CREATE TABLE kept AS SELECT 8'
set_up shop
printf '%s\n' '[[job.shop.database]]' 'name = "ledger"' 'engine = "sqlite"' 'container = "web"' 'path = "/data/ledger.db"' >> lifeboat.toml
ends 0 "$LB" backup shop

stop
rm -r old shop "$LIFEBOAT_STATE_DIR"
program=$(command -v sqlite3)
mount --bind /dev/null "$program"
start new
ends 0 "$LB" drill shop
grep '2 database dumps' told
rescue 0 shop
umount "$program"
test "$(sqlite3 shop/data/ledger.db 'SELECT * FROM t') $(pg -c 'TABLE kept')" = '7 8'
