# shellcheck shell=sh disable=SC2154,SC2034
# What the cases of this folder share; tests/support/compose.sh comes before it.
export LIFEBOAT_CONFIG="$PWD/lifeboat.toml" SERVERS=postgres
top=$PWD
# Every backup would ask this machine's own podman, and podman would search the lists of all packages.
[ "$RUNTIME" != docker ] || ln -s /bin/false bin/podman
mount -t tmpfs none /var/lib/dpkg/info

# soon COMMAND…
soon() {
  for _ in $(seq 600); do
    "$@" > /dev/null 2>&1 && return
    sleep 0.2
  done
  "$@"
}

# lacks PATTERN FILE: `! grep` would not end the script.
lacks() { if grep -- "$1" "$2"; then exit 1; fi; }

up() { (cd shop && docker-compose up -d -t 0 "$@"); }
pg() { "$runtime" exec db psql -XAtq -U clerk -d postgres "$@"; }
rescue() {
  want=$1
  shift
  ends "$want" "$LB" rescue "$@" --target / --confirm "$(uname -n)"
}

# release NUMBER: gives the name `app` to an image that has this number in $RELEASE.
release() {
  "$runtime" create --name draft localhost/databases true > /dev/null
  "$runtime" commit --change "ENV RELEASE=$1" draft localhost/app > /dev/null
  "$runtime" rm draft > /dev/null
}

# small_image: makes the image `small` from this machine's busybox.
small_image() {
  mkdir -p small/bin
  cp "$(command -v busybox)" small/bin
  ldd small/bin/busybox | grep -o '/[^ ]*' | xargs -r cp -L --parents -t small
  chroot small /bin/busybox --install -s /bin
  tar -C small -c . | $runtime import --change 'ENV PATH=/bin' - small
}

# lose PATH…: the machine is gone, with these files and its bridges.
lose() {
  stop
  rm -r "$@"
  ip -o link | grep -o 'br-[0-9a-f]*' | sort -u | xargs -rn1 ip link delete
}

# set_up ARGUMENT…: the first setup, which makes the repository.
set_up() {
  rm -rf "$LIFEBOAT_REPO"
  ends 0 "$LB" setup --notify nobody --schedule never --no-kit --yes "$@"
}

# failing VERB COMMAND…: runs it with a runtime that fails at that verb, and notes all its calls in `calls`.
failing() (
  mkdir -p failing
  : > calls
  # shellcheck disable=SC2016
  printf '#!/bin/sh\necho "$*" >> %s/calls\n[ "$1" != %s ] && exec %s "$@"\n' "$top" "$1" "$(command -v "$runtime")" > "failing/$runtime"
  chmod +x "failing/$runtime"
  PATH=$top/failing:$PATH
  shift
  "$@"
)
