# shellcheck shell=sh disable=SC2154,SC2016
# After setup, an image is pruned, a container is renamed, another loses its service, and `.env` is edited but not applied.
mkdir -p shop/files
echo MOOD=calm > shop/.env
cat > shop/compose.yml <<END
services:
  db:
    image: localhost/databases
    command: [sh, /entry/postgres]
    environment: [POSTGRES_USER=clerk]
    container_name: db
    volumes: ['rows:/var/lib/postgresql/data']
  web:
    image: localhost/app
    command: [sh, -c, 'grep -q printer /etc/hosts && exec sleep 900']
    environment: ['MOOD=\${MOOD}']
    links: ['db:rows']
    extra_hosts: ['printer:127.0.0.9']
    container_name: web
    stop_grace_period: 0s
    volumes: ['./files:/files']
volumes: {rows: {}}
networks: {default: {internal: true}}
END
start old
release 1
up
soon pg -c 'CREATE TABLE kept AS SELECT 1'
set_up shop

# Without its image, nothing of the project is changed. Nor does the job that has its folder too change it.
image=$(docker inspect --format '{{.Image}}' web)
release 2
echo '# edited' >> shop/compose.yml
up
docker rmi "$image"
echo live > shop/files/new
seen() { docker inspect --format '{{.Id}} {{.State.Running}}' web db; cat shop/files/new shop/compose.yml; }
seen > before
failing load rescue 3 shop --replace
sed -i '/^system = true/d' lifeboat.toml
sed -i 's/# edited/# saved/' shop/compose.yml
ends 0 "$LB" backup files
sed -i 's/# saved/# edited/' shop/compose.yml
rescue 3 files shop
seen | diff before -

# A step that fails does not make the rescue repeat those before it.
failing tag rescue 3 shop --replace
test "$(grep -c '^load' calls)" = 1

sed -i 's/container_name: db/container_name: renamed/' shop/compose.yml
up
soon docker exec renamed pg_isready
echo 'services: {gone: {image: localhost/databases, command: [sleep, "900"]}}' > more.yml
docker-compose -f shop/compose.yml -f more.yml up -d gone
rm more.yml
echo MOOD=glad > shop/.env
ends 3 "$LB" setup --schedule never --no-kit --yes
grep 'dumps the container db, which no longer exists; change its `container` to "renamed"' told
ends 3 "$LB" backup shop
grep 'if the container was renamed' told
grep 'running with values of MOOD' told
grep 'a rescue will not create shop-gone-1' told

# The copy still starts, with the names by which its services know each other.
"$LB" drill shop > told 2>&1 &
soon sh -c 'docker inspect $(docker ps -q --filter label=lifeboat.sandbox) | grep \"rows\"'
status=0
wait $! || status=$?
test $status = 3
grep 'the backup is incomplete' told
grep 'no compose file defines its service' told
lacks 'has no database\|does not stay up' told
