# shellcheck shell=sh disable=SC2154,SC2016
# setup finds the project. Its service moves a number from a row to a file all the time, and ends if the two disagree.
mkdir -p shop/cache shop/files films
chown 33 shop/cache
echo large > films/one.mkv
cat > shop/app.sh <<'END'
sql() { psql -XAtq -h /run/postgresql -U clerk -d postgres -c "$1"; }
until sql 'CREATE TABLE IF NOT EXISTS turn AS SELECT 0 AS n'; do sleep 0.2; done
row=$(sql 'TABLE turn') file=$(ls /files | sort -n | tail -n 1)
[ $((row - ${file:-0})) = 0 ] || [ $((row - ${file:-0})) = 1 ] || { echo "row $row, file $file"; exit 1; }
while n=$(sql "UPDATE turn SET n = ${file:-0} + 1 RETURNING n"); do : > "/files/$n"; rm -f "/files/$file"; file=$n; sleep 0.05; done
END
cat > shop/compose.yml <<END
services:
  db:
    image: localhost/databases
    command: [sh, /entry/postgres]
    environment: [POSTGRES_USER=clerk]
    network_mode: none
    container_name: db
    volumes: ['rows:/var/lib/postgresql/data', 'socket:/run/postgresql']
  web:
    image: localhost/app
    command: [sh, /app.sh]
    network_mode: none
    container_name: web
    cap_add: [SYS_NICE]
    labels: [proxy.enable=true]
    volumes: ['./app.sh:/app.sh:ro', './files:/files', './cache:/cache', '$top/films:/films:ro', 'socket:/run/postgresql']
volumes: {rows: {}, socket: {}}
END
start old
release 1
up
soon sh -c 'ls shop/files | grep .'
set_up shop --exclude "$top/films" --exclude "$top/shop/cache"
grep 'project shop .* saved by shop' told
grep 'postgres in the container db .* saved by shop' told
grep -x 'pause = true' lifeboat.toml
for _ in 1 2; do ends 0 "$LB" backup --all; done
ends 0 "$LB" ls latest --job shop --recursive
lacks one.mkv told
# The other job has the project's folder too, but not what changes in it.
ends 0 "$LB" ls latest --job files --recursive
grep compose.yml told
lacks 'files/[0-9]' told
ends 0 "$LB" ls "latest:$top/shop/files"

# The original must not notice the drill.
seen() { "$runtime" ps -aq --no-trunc | sort; "$runtime" network ls -q; "$runtime" volume ls -q; "$runtime" inspect --format '{{.State.StartedAt}}' web db; }
seen > before
ends 0 "$LB" drill
grep '1 database dump' told
seen | diff before -

# The new machine has no image of the project but a later release.
image=$("$runtime" inspect --format '{{.Image}}' web)
stop
rm -r old shop films
start new
release 2
rescue 0 shop
test "$("$runtime" inspect --format '{{.Image}} {{.State.Running}}' web)" = "$image true"
test "$(stat -c %u shop/cache)" = 33

# A file that does not fit the database is saved as it is, and the drill notices.
: > shop/files/999999999
ends 0 "$LB" backup shop
ends 3 "$LB" drill shop
grep 'web does not stay up: .*row' told
