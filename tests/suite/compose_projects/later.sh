# shellcheck shell=sh disable=SC2154
# A project appears after setup. It publishes a port, and has the runtime's socket.
mkdir srv
echo text > srv/file
export SERVERS=''
start old
set_up srv
ends 0 "$LB" status
lacks 'no job covers' told

mkdir -p srv/shop/data
sqlite3 srv/shop/data/shop.db 'CREATE TABLE orders AS SELECT 1'
cat > srv/shop/compose.yml <<END
services:
  web:
    image: localhost/databases
    command: [sleep, '900']
    container_name: web
    ports: ['127.0.0.1:8080:80']
    labels: [proxy.enable=true]
    volumes: ['./data:/data', '$top/socket:/socket']
END
(cd srv/shop && docker-compose up -d)
ends 0 "$LB" status --json
grep 'no job covers project shop' told
ends 0 "$LB" status
grep 'no job covers project shop' told
ends 0 "$LB" status
lacks 'project shop' told

cp lifeboat.toml before
ends 0 "$LB" setup --yes
grep 'project shop .* saved by shop' told
head -c "$(wc -c < before)" lifeboat.toml | cmp - before
ends 0 "$LB" setup --yes --no-kit
grep 'nothing is missing' told

# The copy has nothing by which the machine or the original could notice it.
"$LB" drill > told 2>&1 &
soon sh -c 'docker ps -q --filter label=lifeboat.sandbox | grep .'
copy=$(docker ps -q --filter label=lifeboat.sandbox)
docker inspect "$copy" > copy.json
test "$(docker inspect --format '{{range .NetworkSettings.Networks}}{{.NetworkID}}{{end}}' "$copy" | xargs docker network inspect --format '{{.Internal}}')" = true
wait $!
grep 'the behaviour of service web with .*/socket' told
for word in 8080 proxy.enable "\"$top/socket" "\"$top/srv"; do lacks "$word" copy.json; done

# The service stays up on a database that cannot be read.
dd if=/dev/zero of=srv/shop/data/shop.db bs=4096 seek=1 count=1 conv=notrunc
ends 0 "$LB" backup shop
ends 3 "$LB" drill
grep 'shop.db is damaged' told

# A proxy gives up on another project only after a while. Its copy has not started.
mkdir srv/proxy
docker network create --internal front
cat > srv/proxy/compose.yml <<END
services:
  web:
    image: localhost/databases
    command: [sh, -c, '[ -e /socket ] && exec sleep 900; sleep 12; exit 1']
    volumes: ['$top/socket:/socket']
    networks: [front]
networks: {front: {external: true}}
END
(cd srv/proxy && docker-compose up -d)
ends 0 "$LB" setup --yes
ends 3 "$LB" drill proxy
grep 'does not stay up' told
