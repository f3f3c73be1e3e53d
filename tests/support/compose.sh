# shellcheck shell=sh disable=SC2153,SC2154
# A container runtime of the test's own, $RUNTIME, that real compose talks to. $TOOLS has Docker and compose, and $NEW_TOOLS Docker 28.
# `podman-socket` is podman behind Docker's client. Source this in a mount namespace of its own.
set -eu
export DOCKER_HOST="unix://$PWD/socket"
export CONTAINERS_CONF="$PWD/containers.conf" CONTAINERS_STORAGE_CONF="$PWD/storage.conf"
mkdir bin
ln -s "$TOOLS/bin/docker-compose" bin/
[ "$RUNTIME" = podman ] || ln -s "$TOOLS/usr/bin/docker" bin/
PATH=$PWD/bin:$PATH
runtime=${RUNTIME#podman-socket}
runtime=${runtime:-docker} daemon=

# start DIRECTORY [newer]: the runtime of a new machine, which keeps everything there. A newer one has containerd's image store,
# like a new installation of Docker 29, and no image.
start() {
  store=$PWD/$1
  if [ "$RUNTIME" = docker ]; then
    mount -t tmpfs none /run
    if [ -n "${2:-}" ]; then
      tools=$NEW_TOOLS
      echo '{"features": {"containerd-snapshotter": true}, "ip6tables": false}' > daemon.json
    else
      tools=$TOOLS
      echo '{"storage-driver": "overlay2"}' > daemon.json
    fi
    ln -sf "$tools/usr/bin/docker" bin/
    # shellcheck disable=SC2046
    PATH=$tools/usr/bin:$tools/usr/sbin:$PATH dockerd --config-file daemon.json --host "$DOCKER_HOST" --data-root "$store" \
      --iptables=false --ip-forward=false --bridge=none --userland-proxy=false $([ -n "${2:-}" ] || echo --oom-score-adjust 0) \
      --default-ulimit nofile=1024 --default-ulimit nproc=1024 > daemon.log 2>&1 &
  else
    printf '%s\n' '[containers]' 'default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]' 'netns = "none"' '[engine]' \
      'runtime = "runc"' 'cgroup_manager = "cgroupfs"' 'events_logger = "file"' 'lock_type = "file"' \
      "tmp_dir = \"$store/tmp\"" > containers.conf
    printf '[storage]\ndriver = "overlay"\ngraphroot = "%s"\nrunroot = "%s"\n' "$store" "$store/run" > storage.conf
    podman system service --time 0 "$DOCKER_HOST" > daemon.log 2>&1 &
  fi
  daemon=$! tries=0
  until docker-compose ls > /dev/null 2>&1; do
    tries=$((tries + 1))
    [ "$tries" -lt 300 ] || { cat daemon.log && exit 1; }
    sleep 0.2
  done
  [ -n "${2:-}" ] || IMPORT="$runtime import" "$IMAGE" > /dev/null
}

stop() {
  for id in $("$runtime" ps -aq); do
    "$runtime" kill "$id" 2> /dev/null || :
    "$runtime" rm -f "$id"
  done > /dev/null
  kill "$daemon"
  wait "$daemon" || :
  # podman cleans up after each container in the background, and mounts its storage again for that.
  while ids=$(pgrep --ns $$ --nslist mnt -f "$store"); do
    echo "$ids" | xargs kill -KILL 2> /dev/null || :
  done
  findmnt -rno TARGET | grep "^$store" | sort -r | xargs -r umount || :
  daemon=
}
trap 'set +x; [ -z "$daemon" ] || stop' EXIT

# ends STATUS COMMAND...: expects that status, and keeps all that is said in `told`.
ends() {
  want=$1 got=0
  shift
  "$@" > told 2>&1 || got=$?
  [ "$got" = "$want" ] || { echo "$* ends with $got" && cat told && exit 1; } >&2
}
