# shellcheck shell=sh disable=SC2154,SC2016
# An upgrade converts the files and the database. Going back is all or nothing, with a pause or with a dump alone.
mkdir -p shop/files shared
cat > shop/compose.yml <<END
services:
  db:
    image: localhost/databases
    command: [sh, /entry/postgres]
    environment: [POSTGRES_USER=clerk]
    network_mode: none
    container_name: db
    volumes: ['rows:/var/lib/postgresql/data']
  web:
    image: localhost/app
    command: [sh, -c, 'echo \$\$RELEASE > /files/format; : > /files/of-\$\$RELEASE; : > /pages/of-\$\$RELEASE; exec sleep 900']
    network_mode: none
    container_name: web
    stop_grace_period: 0s
    volumes: ['./files:/files', /pages, '$top/shared:/shared']
volumes: {rows: {}}
END
seen() {
  pg -c 'TABLE format'
  "$runtime" exec web sh -c 'echo $RELEASE; cat /files/format; ls /files /pages' | grep -v 'notes.db-'
  sqlite3 -readonly shop/files/notes.db 'SELECT * FROM notes'
}
start old
release 1
up
soon pg -c 'CREATE TABLE format AS SELECT 1 AS number'
sqlite3 shop/files/notes.db 'PRAGMA journal_mode = wal; CREATE TABLE notes AS SELECT 1'
seen > before
set_up shop
for pause in false true; do
  sed -i "s/^pause = .*/pause = $pause/" lifeboat.toml
  ends 0 "$LB" backup shop

  release 2
  up
  soon test -e shop/files/of-2
  pg -c 'UPDATE format SET number = 2' -c "CREATE DATABASE since_$pause"
  # This change is only in the log beside the database.
  sqlite3 shop/files/notes.db '.dbconfig no_ckpt_on_close on' 'INSERT INTO notes VALUES (2)' > /dev/null
  echo film > "shared/$pause"
  seen > upgraded
  rescue 3 shop
  grep 'lifeboat rescue .*/shop --target / --replace' told
  rescue 0 shop --replace --dry-run
  seen | diff upgraded -

  rescue 0 shop --replace
  lacks 'reboot this machine' told
  seen | diff before -
  test "$(pg -c "SELECT count(*) FROM pg_database WHERE datname = 'since_$pause'")" = 0
  # A folder that the project only shares keeps its newer files, and compose keeps the old release.
  test -e "shared/$pause"
  up
  seen | diff before -
  test -z "$(find "$store" -name '*.replaced')"
done
