# shellcheck shell=sh disable=SC2154
# Has the database server in the container $2 of the runtime $1 read its files, by the script $3. It is started if another
# service has kept it from starting.
runtime=$1 name=$2 script=$3 service=${2#lifeboat-*-}
end() { printf '%s\n' "$2" | tr '\n\t' '  ' >&2; exit "$1"; }

# The first errors name the cause. A server that crashes ends its log with a stack trace.
cause() { "$runtime" logs "$name" 2>&1 | grep -m 2 -E '\[ERROR\]|PANIC' || "$runtime" logs --tail 3 "$name" 2>&1; }
state() { "$runtime" inspect --format '{{.State.Status}} {{.State.ExitCode}} {{.State.StartedAt}}' "$name"; }
refusal=$("$runtime" start "$name" 2>&1 > /dev/null) || end "$NOT_CHECKED" "its container cannot be started: $refusal"
before=$(state)
said=$("$runtime" exec "$name" sh -c "NOT_CHECKED=$NOT_CHECKED FLAWED=$FLAWED; $script" 2>&1) && exit 0
status=$?
[ "$status" != "$FLAWED" ] || end 1 "the data of $service are damaged: $said"
# The runtime may learn a moment later that the container has ended.
sleep 1
now=$(state)
case $now in
  'exited 0 '*) end "$NOT_CHECKED" 'it is a task that ends, and no server' ;;
  running\ *) [ "$now" = "$before" ] ;;
  *) false ;;
esac || end 1 "the server of $service does not stay up on its files: $(cause)"
case $status in
  "$NOT_CHECKED") end "$NOT_CHECKED" "$said" ;;
  126 | 127) end "$NOT_CHECKED" 'its image has no shell' ;;
esac
end 1 "the server of $service has not read its files: $said"
