# shellcheck shell=sh disable=SC2154,SC2034,SC2016
# The image is built and used as docs/container-image.md says; tests/support/compose.sh comes before this.
# $INPUTS has the base system and an apt mirror.
IMAGE=true user=4711:4712 servers=
trap 'set +x; [ -z "$servers" ] || echo "$servers" | xargs kill; docker-compose logs >&2 || :; [ -z "$daemon" ] || stop' EXIT
start engine
mkdir -m 755 srv
mount --bind srv /srv

soon() {
  for _ in $(seq 450); do
    "$@" > /dev/null 2>&1 && return
    sleep 0.2
  done
  "$@"
}
lacks() { if grep -- "$1" "$2"; then exit 1; fi; }
logged() { docker-compose logs > log && grep -- "$1" log; }
inspected() { test "$(docker inspect --format "$1" lifeboat-lifeboat-1)" = "$2"; }
inside() { docker-compose exec -T lifeboat "$@"; }

busybox httpd -f -p 127.0.0.1:8000 -h "$INPUTS/mirror" &
servers=$!
mkdir -p own/etc/apt/sources.list.d context
echo 'deb [trusted=yes] http://127.0.0.1:8000 ./' > own/etc/apt/sources.list.d/mirror.list
tar -c --exclude ./etc/apt/sources.list --exclude './var/cache/apt/*' --exclude './var/lib/apt/lists/*' \
  -C "$INPUTS/debian" . -C "$PWD/own" etc/apt/sources.list.d/mirror.list | docker import - base
cp "$LB" "$CONTAINERFILE" context/
ends 0 docker build --network host --build-arg BASE=base --build-arg PACKAGES=postgresql --tag lifeboat --file context/Containerfile context

# The data, a PostgreSQL server, and an SSH server for the repository.
mkdir -p /srv/config /srv/remote '/srv/$data 1' /run/sshd
data='/srv/$data 1'
head -c 300000 /dev/urandom > "$data/noise"
docker run --detach --name db --network host --user "$user" --entrypoint sh lifeboat -c 'PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
  initdb -N -A trust -U clerk /tmp/db && exec postgres -F -D /tmp/db -k /tmp -h 127.0.0.1'
soon docker exec db psql -h 127.0.0.1 -U clerk postgres -c 'CREATE TABLE orders AS SELECT generate_series(1, 50)'
ssh-keygen -q -t ed25519 -N '' -f /srv/host_key
ssh-keygen -q -t ed25519 -N '' -f /srv/config/ssh_key
cp /srv/config/ssh_key.pub /srv/authorized_keys
echo "[127.0.0.1]:2222 $(cat /srv/host_key.pub)" > /srv/config/known_hosts
/usr/sbin/sshd -D -f /dev/null -h /srv/host_key -o ListenAddress=127.0.0.1:2222 -o AuthorizedKeysFile=/srv/authorized_keys \
  -o StrictModes=no -o PidFile=none -o 'Subsystem=sftp internal-sftp' &
servers="$servers $!"
chown -R "$user" /srv/config "$data"
url='sftp://root@127.0.0.1:2222/srv/remote/repo?identity=/srv/config/ssh_key&known-hosts=/srv/config/known_hosts'

# The machine is set up 40 days ago, shortly before its backups are due.
faketime=$(find /usr/lib -name libfaketimeMT.so.1)
day=$(date -d '40 days ago' +%F)
offset() { echo $(($(TZ=Asia/Tokyo date -d "$day $1" +%s) - $(date +%s))); }
once() {
  docker run --rm --read-only --network host --user "$user" --hostname nas --env TZ=Asia/Tokyo \
    --volume /srv/config:/srv/config --workdir /srv/config --env LIFEBOAT_CONFIG=/srv/config/lifeboat.toml \
    --volume "$data:$data:ro" --volume lifeboat_state:/var/lib/lifeboat --volume lifeboat_cache:/var/cache/lifeboat --volume /var/tmp \
    --tmpfs /tmp --volume "$faketime:/faketime.so" --env LD_PRELOAD=/faketime.so --env "FAKETIME=$(offset 01:00)" \
    --env DONT_FAKE_MONOTONIC=1 --env NO_FAKE_STAT=1 lifeboat "$@"
}
ends 2 once setup "$data" --repo /nowhere/repo --yes --no-kit
grep '/nowhere/repo would be lost with this container' told
ends 0 once setup "$data" --repo "$url" --keep-last 1 --yes --no-kit
grep 'No backup runs until' told
lacks 'NOT covered' told
once schedule print --with compose --image lifeboat > compose.yaml

cat > past.yaml << END
services:
  lifeboat:
    volumes: ["$faketime:/faketime.so"]
    environment: {LD_PRELOAD: /faketime.so, FAKETIME: "$(offset 02:16:54)", DONT_FAKE_MONOTONIC: 1, NO_FAKE_STAT: 1}
END
docker-compose --file compose.yaml --file past.yaml up --detach
soon logged 'backup-files: done'
grep "$day 02:17:.. backup-files: started" log
docker-compose down

# Today everything has been missed. The only change to the printed file is a shorter interval of the health check.
echo today > "$data/new"
chown "$user" "$data/new"
echo 'services: {lifeboat: {healthcheck: {interval: 1s}}}' > compose.override.yaml
docker-compose up --detach
soon logged 'drill-main: \(done\|exited\)'
for task in backup-files forget-main check-main drill-main; do grep "$task: done" log; done
lacks 'will not survive\|looks random' log
soon inspected '{{.State.Health.Status}}' healthy
inspected '{{.HostConfig.ReadonlyRootfs}} {{.Config.User}}' "true $user"
ends 0 inside lifeboat status
lacks 'not installed\|will not start' told

# Another machine finds one snapshot of the files, at their own path.
elsewhere() { "$LB" --config /dev/null --repo /srv/remote/repo --identity /srv/config/lifeboat.key "$@"; }
test "$(elsewhere snapshots --job files --json | grep -o '"host":"nas"' | wc -l)" = 1
elsewhere restore "latest@nas/files:$data" --target restored
diff -r "$data" restored
test "$(stat -c %u:%g restored/new)" = "$user"

# A new job runs at once.
shop='[job.shop]
schedule = "daily 02:17"
database = [{ name = "db", engine = "postgres", host = "127.0.0.1", user = "clerk" }]'
echo "$shop" >> /srv/config/lifeboat.toml
soon logged 'backup-shop: done'

# A stop in the middle of a backup lets its hook run, and the next start repeats the backup.
cat >> /srv/config/lifeboat.toml << 'END'

[job.slow]
schedule = "daily 02:17"
stream = { name = "slow", program = ["sh", "-c", "echo a; test -e /var/tmp/after || { touch /var/tmp/reading; sleep 900; }"] }
hooks = { after = ["echo $LIFEBOAT_STATUS >> /var/tmp/after"] }
END
soon inside test -e /var/tmp/reading
ends 1 inside lifeboat schedule health
ends 0 inside lifeboat schedule health --liveness
docker-compose stop
inspected '{{.State.ExitCode}}' 0
logged 'backup-slow: exited with status 130'
docker-compose run --rm -T lifeboat schedule list | grep 'backup-files .* inactive'
docker-compose start
soon logged 'backup-slow: done'
test "$(inside cat /var/tmp/after | xargs)" = '130 0'
ends 0 inside lifeboat schedule health

# With a new state volume it is still the same machine.
docker-compose down --volumes
docker-compose run --rm -T lifeboat backup files
docker-compose run --rm -T lifeboat drill files > drilled
lacks 'nas\[' drilled

# Only root can drill a dump. This file is printed on the host, and the tasks are started as a CronJob starts them.
mkdir /srv/root
printf '%s\n' '[defaults]' 'host = "nas"' '[repository.main]' 'url = "../remote/repo"' 'identity_file = "../config/lifeboat.key"' \
  '[objectives]' 'drill_every = "30d"' "$shop" > /srv/root/lifeboat.toml
"$LB" --config /srv/root/lifeboat.toml schedule print --with compose --image lifeboat > root.yaml
ends 0 docker-compose --project-name root --file root.yaml run --rm -T --env LIFEBOAT_SCHEDULER=external lifeboat schedule run drill-main
grep '1 database dump (50 rows' told

# The image without the printed file: a random name, and no volumes.
bare() { docker run --read-only --network none --user "$user" --tmpfs /var/lib/lifeboat --tmpfs /var/cache/lifeboat --volume /srv/bare:/etc/lifeboat "$@"; }
cp -a /srv/config /srv/bare
printf '%s\n' '[repository.main]' 'url = "repo"' 'identity_file = "lifeboat.key"' '[job.shop]' 'schedule = "hourly"' \
  'compose = "shop"' 'pause = true' > /srv/bare/lifeboat.toml
ends 2 bare lifeboat
grep 'has no `host`' told
ends 10 bare lifeboat backup /etc/lifeboat/known_hosts
grep 'looks random' told
printf '%s\n' '[defaults]' 'host = "nas"' >> /srv/bare/lifeboat.toml
ends 2 bare lifeboat
grep 'would stay paused' told
sed -i /pause/d /srv/bare/lifeboat.toml
bare --detach --name bare --entrypoint lifeboat lifeboat schedule run
warned() { docker logs bare 2>&1 | grep '/var/lib/lifeboat/state will not survive'; }
soon warned
# As PID 1, without the image's init.
docker stop bare
test "$(docker inspect --format '{{.State.ExitCode}}' bare)" = 0

# With rclone in the build context, the printed file reaches a remote, and a kit holds the image's rclone.
cp "$RCLONE" context/
ends 0 docker build --network host --build-arg BASE=base --build-arg PACKAGES=postgresql --tag lifeboat --file context/Containerfile context
mkdir -p /srv/served /srv/cloud/rclone
"$RCLONE" serve webdav --config /dev/null --addr 127.0.0.1:8080 /srv/served &
servers="$servers $!"
printf '%s\n' '[cloud]' 'type = webdav' 'url = http://127.0.0.1:8080' > /srv/cloud/rclone/rclone.conf
echo 'correct horse battery' > /srv/cloud/kit.pass
chown -R "$user" /srv/cloud
soon "$RCLONE" --config /srv/cloud/rclone/rclone.conf lsf cloud:
with_rclone() {
  docker run --rm --read-only --network host --user "$user" --hostname nas --volume /srv/cloud:/srv/cloud --workdir /srv/cloud \
    --env LIFEBOAT_CONFIG=/srv/cloud/lifeboat.toml --env RCLONE_CONFIG=/srv/cloud/rclone/rclone.conf --volume "$data:$data:ro" \
    --volume cloud_state:/var/lib/lifeboat --volume cloud_cache:/var/cache/lifeboat --volume /var/tmp --tmpfs /tmp lifeboat "$@"
}
ends 0 with_rclone setup "$data" --repo rclone:cloud:repo --yes --kit kit.tar --new-passphrase-file kit.pass
tar -tf /srv/cloud/kit.tar lifeboat-kit/rclone
with_rclone schedule print --with compose --image lifeboat > cloud.yaml
ends 0 docker-compose --project-name cloud --file cloud.yaml run --rm -T lifeboat backup files
"$LB" --config /dev/null --repo /srv/served/repo --identity /srv/cloud/lifeboat.key restore "latest@nas/files:$data" --target from-cloud
diff -r "$data" from-cloud
