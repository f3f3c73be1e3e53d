# shellcheck shell=sh disable=SC2016
# The steps that bring a compose project up with the runtime $1. The further arguments call one of them.
set -eu
runtime=$1
shift
fail() { printf '%s\n' "$*" >&2; exit 1; }
within() { cd -- "$1" && shift && "$@"; }

# volume NAME PLACE OPTION...: creates it unless it exists, and makes sure that it has its files in PLACE.
volume() {
  name=$1 place=$2
  shift 2
  "$runtime" volume inspect "$name" > /dev/null 2>&1 || {
    case $* in *"--opt=device=$place"*) [ -z "$place" ] || mkdir -p -- "$place" ;; esac
    "$runtime" volume create "$@" "$name" > /dev/null
  }
  has=$("$runtime" volume inspect --format '{{with .Options}}{{index . "device"}}{{end}}' "$name")
  [ -n "$has" ] || has=$("$runtime" volume inspect --format '{{.Mountpoint}}' "$name")
  [ -z "$place" ] || [ "$(readlink -m -- "$has")" = "$(readlink -m -- "$place")" ] ||
    fail "the volume $name has its files in $has, not in $place; remove it if it is empty, and repeat this"
}

# network NAME OPTION...: creates it unless it exists.
network() {
  name=$1
  shift
  "$runtime" network inspect "$name" > /dev/null 2>&1 || "$runtime" network create "$@" "$name" > /dev/null
}

# own DIRECTORY OWNER MODE
own() { mkdir -p -- "$1" && chown -- "$2" "$1" && chmod -- "$3" "$1"; }

is_podman() { "$runtime" version 2> /dev/null | grep -qi podman && command -v podman > /dev/null; }

# first_mount CONTAINER...: podman gives a volume another owner when it first mounts it.
first_mount() {
  is_podman || return 0
  for name; do
    if podman init "$name" > /dev/null 2>&1; then podman stop --time 0 "$name" > /dev/null; fi
  done
}

# source_of CONTAINER TARGET
source_of() {
  "$runtime" inspect --format '{{range .Mounts}}{{println .Destination .Source}}{{end}}' "$1" |
    while IFS= read -r line; do case $line in "$2 /"*) printf %s "${line#"$2 "}" ;; esac; done
}

# expect_mount CONTAINER TARGET SOURCE: it differs if compose was given variables that no file has.
expect_mount() {
  new=$(source_of "$1" "$2")
  [ "$(readlink -m -- "${new:-/nothing}")" = "$(readlink -m -- "$3")" ] ||
    fail "$1 had $3 at $2, and would now have ${new:-nothing}; create it with the variables that it had, and repeat this"
}

# expect_volume CONTAINER TARGET NAME: it differs too if the compose file was edited after the project's start.
expect_volume() {
  "$runtime" inspect --format '{{range .Mounts}}{{println .Destination .Name}}{{end}}' "$1" | grep -qxF -- "$2 $3" ||
    fail "$1 had the volume $3 at $2, and would now have another; its files are restored: name it in the compose file, and start the project"
}

# expect_variables CONTAINER SALT RECORD NAME=DIGEST...
expect_variables() {
  name=$1 salt=$2 record=$3 others=''
  shift 3
  has=$("$runtime" inspect --format '{{range .Config.Env}}{{println .}}{{end}}' "$name")
  for one; do
    digest=$({
      printf %s "$salt"
      printf '%s\n' "$has" | while IFS= read -r line; do case $line in "${one%=*}="*) printf '%s\n' "$line" ;; esac; done
    } | sha256sum)
    [ "${digest%% *}" = "${one##*=}" ] || others="$others ${one%=*}"
  done
  [ -z "$others" ] ||
    fail "$name now has other values of$others; start it again with those that it had, which are in $record of the snapshot"
}

# hand_over VOLUME PLACE CONTAINER TARGET: moves the files into the volume that the container has at TARGET.
hand_over() {
  new=$(source_of "$3" "$4")
  case $new in */_data) ;; *) fail "the new container $3 has no volume at $4; its files are in the volume $1" ;; esac
  [ "$new" != "$2" ] || return 0
  rm -rf -- "$new"
  mv -- "$2" "$new"
  mkdir -- "$2"
  "$runtime" volume rm "$1" > /dev/null
}

# serve CONTAINER ENGINE: at their first start, the usual images run a server without TCP for a while, and stop it again.
serve() {
  "$runtime" start "$1" > /dev/null
  case $2 in
    postgres) ask='pg_isready -q' ;;
    mysql | mariadb) ask='"$(command -v mariadb-admin || command -v mysqladmin)" ping' ;;
    *) return 0 ;;
  esac
  is_final='read -r first < /proc/1/comm; case $first in postgres | postmaster | mysqld | mariadbd) ;; *) false ;; esac'
  end=$(($(date +%s) + 300)) answers=0
  until "$runtime" exec "$1" sh -c "{ $is_final && $ask; } || $ask -h 127.0.0.1" > /dev/null 2>&1 || [ "$answers" -gt 30 ]; do
    expect_running "$1"
    [ "$(date +%s)" -lt "$end" ] || fail "the server in $1 does not answer"
    if "$runtime" exec "$1" sh -c "$ask" > /dev/null 2>&1; then answers=$((answers + 1)); else answers=0; fi
    sleep 1
  done
}

expect_running() {
  case $("$runtime" inspect --format '{{.State.Status}} {{.RestartCount}} {{.State.ExitCode}}' "$1") in
    running\ [01]\ * | "exited 0 0") ;;
    *) fail "the container $1 does not stay up: $("$runtime" logs --tail 3 "$1" 2>&1 | tr '\n' ' ')" ;;
  esac
}

# expect_no_end CONTAINER...: these ran when they were saved, so even an end without an error is one too many.
expect_no_end() {
  for name; do
    [ "$("$runtime" inspect --format '{{.State.Running}}' "$name")" = true ] || fail "the container $name does not stay up: it has ended with 0"
  done
}

# health_of CONTAINER: nothing if it has no health check. podman has the state under either of two names.
health_of() {
  for field in Health Healthcheck; do
    "$runtime" inspect --format "{{if .State.Running}}{{with .State.$field}}{{.Status}}{{end}}{{end}}" "$1" 2> /dev/null && break
  done || :
}

# A health check that has no verdict after three minutes is not waited for.
stay_up() {
  sleep 5
  end=$(($(date +%s) + 180))
  for name; do
    while [ "$(health_of "$name")" = starting ] && [ "$(date +%s)" -lt "$end" ]; do
      # Without systemd, nothing else runs it.
      if is_podman && [ ! -d /run/systemd/system ]; then podman healthcheck run "$name" > /dev/null 2>&1 || :; fi
      sleep 2
    done
  done
  for name; do
    expect_running "$name"
    [ "$(health_of "$name")" != unhealthy ] || fail "the container $name fails its health check"
  done
}
