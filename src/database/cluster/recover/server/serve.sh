# shellcheck shell=sh
data=$1
shift
exec 3<&0 4>&1 < /dev/null >&2
cd /
"$@" &
server=$!
trap 'kill -QUIT "$server"; exit 1' HUP TERM
trap '' PIPE
is_ready() {
  while read -r line; do [ "$line" != ready ] || return 0; done < "$data/postmaster.pid"
  return 1
} 2> /dev/null
while kill -0 "$server" 2> /dev/null; do
  if is_ready; then echo ready >&4; kill -INT "$server"; break; fi
  sleep 0.02
done
wait "$server"
echo "ended $?" >&4
