# shellcheck shell=sh
for dir in dev proc sys run tmp; do
  [ -d "$0/$dir" ] || mkdir "$0/$dir"
  mountpoint -q "$0/$dir" || mount --bind "/$dir" "$0/$dir"
done
exec "$@"
