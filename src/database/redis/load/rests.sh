# shellcheck shell=sh disable=SC2015
file=$1 own=$2 append=$3 PATH=${4:+$4:}$PATH
shift 4
dir=$(dirname -- "$file")
cli=$(command -v redis-cli || command -v valkey-cli)
is_file() { [ -n "$1" ] && [ "$(realpath -m -- "$1")" = "$(realpath -m -- "$file")" ]; }
running() {
  echo "the Redis server that uses $file is running, and would write over it when it stops: \
stop that server$1, repeat this with --replace, and start it again; or name another directory with --to" >&2
  exit 1
}
case $("${cli:-false}" "$@" ping 2> /dev/null) in
  PONG) used=$("$cli" "$@" config get dir | sed -n 2p)/$("$cli" "$@" config get dbfilename | sed -n 2p) ;;
  *NOAUTH* | *NOPERM* | *LOADING* | *BUSY* | *MISCONF* | *MASTERDOWN*) used=$own ;;
  *) used= ;;
esac
[ "$used" != / ] || used=$own
! is_file "$used" || running ''
for process in /proc/[0-9]*; do
  read -r name 2> /dev/null < "$process/comm" || continue
  case $name in redis-server* | valkey-server*) ;; *) continue ;; esac
  pid=${process#/proc/} title=$(tr '\0' ' ' 2> /dev/null < "$process/cmdline")
  if [ "$process/cwd" -ef "$dir" ]; then
    # Several servers may share a directory. Its title says where to ask this one for the name of its file.
    at=$(printf '%s' "$title" | cut -d ' ' -f 2)
    case $at in unixsocket:*) set -- -s "${at#*:}" ;; *) set -- -p "${at##*:}" ;; esac
    "${cli:-false}" "$@" info server 2> /dev/null | tr -d '\r' | grep -qx "process_id:$pid" &&
      name=$("$cli" "$@" config get dbfilename | sed -n 2p) && [ -n "$name" ] && ! is_file "$dir/$name" ||
      running " (process $pid)"
  elif [ ! -e "$process/cwd" ] && [ -n "$title" ] && [ -z "$cli" ] && is_file "$own"; then
    echo "process $pid may be the server that uses $file, and there is no redis-cli or valkey-cli to ask it: \
stop it, or name the client's directory with --bin-dir" >&2
    exit 1
  fi
done
for other in "${append%/*}" appendonlydir appendonly.aof; do
  if [ -n "$other" ] && [ -n "$(ls -A "$dir/$other" 2>/dev/null)" ]; then
    echo "$dir/$other is there, and would be loaded instead: move it away" >&2
    exit 1
  fi
done
