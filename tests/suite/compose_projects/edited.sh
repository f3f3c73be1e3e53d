# shellcheck shell=sh disable=SC2154,SC2016
# What people do to a project around its backups: they edit its files ahead of an upgrade, share folders, and stop it.
mkdir -p shop/files films downloads
echo first | tee films/one downloads/one > /dev/null
echo TAG=latest > shop/.env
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
    image: localhost/app:\${TAG}
    command: [sh, -c, 'exec sleep 900 3>> /downloads/part']
    network_mode: none
    container_name: web
    stop_grace_period: 0s
    volumes: ['./files:/files', '$top/films:/films:ro', '$top/downloads:/downloads']
volumes: {rows: {}}
END
start old
release 2
"$runtime" tag localhost/app localhost/app:next
release 1
up
soon pg -c 'CREATE TABLE kept AS SELECT 1'
echo TAG=next > shop/.env
set_up shop

up
echo second | tee films/one downloads/two shop/files/new > /dev/null
for _ in 1 2; do
  rescue 0 shop --replace
  test "$("$runtime" exec web sh -c 'echo $RELEASE')" = 1
  test "$(cat films/one downloads/two)" = "$(printf 'second\nsecond')"
  test ! -e shop/files/new
  ends 0 "$LB" backup shop
done

# If the project cannot be stopped, nothing is written to it.
echo live > shop/files/new
failing stop rescue 3 shop --replace
test "$(cat shop/files/new)" = live

# The files of a project that is stopped need no dump.
"$runtime" stop -t 0 web db > /dev/null
ends 0 "$LB" backup shop
ends 0 "$LB" drill shop
rescue 0 shop --replace
test "$(soon pg -c 'TABLE kept'; pg -c 'TABLE kept')" = 1

# A table is damaged on the disk. Its dump is sound, because the server has it in memory.
file=$(pg -c 'VACUUM FREEZE kept' -c CHECKPOINT -c "SELECT pg_relation_filepath('kept')")
file=$store/volumes/shop_rows/_data/$file
cp "$file" sound
yes | head -c 8192 1<> "$file"
ends 0 "$LB" backup shop
ends 3 "$LB" drill shop
grep 'the data of db are damaged: .*invalid page' told
cat sound 1<> "$file"

# Its compose file may be renamed, but not lost.
mv shop/compose.yml shop/docker-compose.yml
ends 0 "$LB" backup shop
rescue 0 shop --replace
mv shop/docker-compose.yml lost.yml
ends 3 "$LB" backup shop
grep 'docker-compose.yml is missing' told
mv lost.yml shop/compose.yml

# One that was given up is named as such, and a rescue of its machine does not start it.
(cd shop && docker-compose down -t 0 --volumes)
rm -r shop/*
ends 1 "$LB" backup shop
grep 'delete its job' told
sed -i '/^\[job.shop\]/,/^\[objectives\]/{/^\[objectives\]/!d}' lifeboat.toml
ends 0 "$LB" backup --all
ends 0 "$LB" rescue "$(uname -n)" --target / --dry-run
grep 'shop is not restored' told
ends 0 "$LB" rescue shop --target / --dry-run
lacks 'is not restored' told
