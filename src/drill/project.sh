# shellcheck shell=sh
# The steps that run a project's services with the runtime $1, on the sandbox $2, in containers whose names begin with $3.
set -eu
runtime=$1 root=$2 stem=$3
shift 3
own=$root/.lifeboat-project
fail() { printf '%s\n' "$*" >&2; exit 1; }
is_up() {
  case $("$runtime" inspect --format '{{.State.Status}} {{.State.ExitCode}}' "$stem$1") in running* | "exited 0") ;; *) return 1 ;; esac
}
said() { "$runtime" logs --tail 3 "$stem$1" 2>&1 | tr '\n' ' '; }

# end: removes our containers, and those of killed drills.
end() {
  for id in $("$runtime" ps -aq --filter label=lifeboat.sandbox); do
    its=$("$runtime" inspect --format '{{index .Config.Labels "lifeboat.sandbox"}}' "$id") || continue
    { [ -d "$its" ] && [ "$its" != "$own" ]; } || "$runtime" rm -fv "$id" > /dev/null || :
  done
}

# begin NAME...
begin() {
  end
  rm -rf -- "$own"
  mkdir -- "$own"
  echo "127.0.0.1 localhost $*" > "$own/hosts"
  chmod 644 "$own/hosts"
}

# start NAME SERVER WORD...: shares the loopback of SERVER, or else of the first service. The input has its variables.
start() {
  name=$1 first=${2:-$(cat -- "$own/first" 2> /dev/null || :)}
  shift 2
  cat > "$own/variables"
  # shellcheck source=/dev/null
  [ ! -e "$own/long" ] || { . "$own/long" && rm -- "$own/long"; }
  for word; do
    case $word in --volume="$root"/*)
      # A link in the snapshot could lead to this machine's own files.
      path=${word#--volume=}
      case $(readlink -e -- "${path%%:*}") in "$(readlink -e -- "$root")"/*) ;; *) fail "$name needs ${path%%:*}, which was not restored" ;; esac
    esac
  done
  for network in ${first:+"container:$first"} none; do
    "$runtime" rm -fv "$stem$name" > /dev/null 2>&1 || :
    "$runtime" run -d --pull=never --name "$stem$name" --label "lifeboat.sandbox=$own" --network "$network" --stop-timeout 0 \
      --security-opt no-new-privileges --no-healthcheck --env-file "$own/variables" --volume "$own/hosts:/etc/hosts:z" "$@" > /dev/null
    sleep 1
    # Two services may want the same port.
    is_up "$name" || ! said "$name" | grep -qi 'in use' || continue
    break
  done
  [ -n "$first" ] || [ "$("$runtime" inspect --format '{{.State.Running}}' "$stem$name")" != true ] || echo "$stem$name" > "$own/first"
}

# keep: the input exports the variables of several lines that the next service has.
keep() { (umask 077 && cat > "$own/long"); }

expect_running() {
  for name; do
    [ "$("$runtime" inspect --format '{{.State.Running}}' "$stem$name")" = true ] || fail "$name does not stay up: $(said "$name")"
  done
}

# stay_up NAME...: one that has started before what it needs gets a second try.
stay_up() {
  sleep 2
  for name; do is_up "$name" || "$runtime" start "$stem$name" > /dev/null || :; done
  sleep 3
  for name; do is_up "$name" || fail "$name does not stay up: $(said "$name")"; done
}

"$@"
