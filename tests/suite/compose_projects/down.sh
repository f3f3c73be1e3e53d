# shellcheck shell=sh disable=SC2154
# A project is down at each backup, so that Lifeboat never sees its containers.
export SERVERS=''
start old
mkdir shop photos
cat > shop/compose.yml <<END
services:
  web:
    image: localhost/databases
    command: [sleep, '900']
    network_mode: none
    volumes: ['rows:/rows', '$top/photos:/photos']
volumes: {rows: {}}
END
printf '%s\n' '[job.shop]' 'compose = "./shop"' 'pause = true' > lifeboat.toml
up
docker exec shop-web-1 sh -c 'echo row > /rows/file; echo photo > /photos/file'
(cd shop && docker-compose down -t 0)
ends 0 "$LB" backup shop
lose old shop photos
start new
rescue 0 shop
test "$(docker exec shop-web-1 cat /rows/file /photos/file | xargs)" = 'row photo'
