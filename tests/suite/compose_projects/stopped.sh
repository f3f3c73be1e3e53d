# shellcheck shell=sh disable=SC2154
# One service is stopped for a backup, and another has crashed before the next.
export SERVERS=''
mkdir -p shop/files
cat > shop/compose.yml <<END
x-common: &common {image: localhost/databases, network_mode: none, stop_grace_period: 0s, volumes: ['./files:/files']}
services:
  web: {<<: *common, command: [sleep, '900'], container_name: web, restart: unless-stopped}
  worker: {<<: *common, command: [sh, -c, 'until [ -e /files/poison ]; do sleep 1; done; exit 1'], container_name: worker}
END
printf '%s\n' '[job.shop]' 'compose = "./shop"' 'pause = true' > lifeboat.toml
is() { test "$(docker inspect --format '{{.State.Status}}' "$1")" = "$2"; }
start old
up
docker stop -t 0 web
ends 0 "$LB" backup shop
ends 0 "$LB" drill
grep 'the service web: it was not running at backup time' told
docker start web
rescue 0 shop --replace
is web running

touch shop/files/poison
soon is worker exited
ends 0 "$LB" backup shop
ends 3 "$LB" drill
grep 'it had exited with status 1 before the backup' told
