# shellcheck shell=sh disable=SC2154,SC2086
# Pauses or resumes the containers $ids of $runtime, and the control groups $freezers, for the process $owner.
# The file $0.pausing exists until either the pause is complete, or somebody has begun to resume.
set -u
state_of() { "$runtime" inspect --format '{{.State.Status}}' "$1" 2> /dev/null; }

# set_freezers FIRST_VERSION SECOND_VERSION: a container that has ended has no freezer.
set_freezers() {
  for file in $freezers; do
    case $file in *.state) word=$1 ;; *) word=$2 ;; esac
    [ ! -e "$file" ] || echo "$word" > "$file" || return
  done
}

is_frozen() {
  case $1 in *.state) grep -qx FROZEN "$1" ;; *) grep -qx 'frozen 1' "${1%/*}/cgroup.events" ;; esac || [ ! -e "$1" ]
}

# change VERB STATE: succeeds unless a container is left in STATE.
change() {
  [ -n "$ids" ] || return 0
  said=$("$runtime" "$1" $ids 2>&1) && return
  for id in $ids; do
    [ "$(state_of "$id")" != "$2" ] || "$runtime" "$1" "$id" > /dev/null 2>&1 || { echo "$said" >&2; return 1; }
  done
}

thaw() {
  set_freezers THAWED 0
  thawed=$?
  change unpause paused && return $thawed
}

pause() {
  change pause running && set_freezers FROZEN 1 || exit 1
  for file in $freezers; do
    tries=0
    until is_frozen "$file" || [ ! -e "$0.pausing" ]; do
      # The first version gives up on a process that waits for a frozen one, as after vfork.
      tries=$((tries + 1))
      case $file in *.state)
        [ $((tries % 5)) != 0 ] || { echo THAWED > "$file" && sleep 0.01; }
        echo FROZEN > "$file"
        ;;
      esac
      sleep 0.01
    done
  done
  rm -- "$0.pausing" || { thaw; exit 1; }
}

resume() {
  # The runtime may still be working on a request to pause.
  if rm -- "$0.pausing" 2> /dev/null; then
    thaw
    sleep 2
    # The next backup may have resumed them, and paused them again.
    grep -qs " owner=$owner " "$0" || return 0
  fi
  thaw && rm -f -- "$0"
}

# For the end of a service, which may have found the job busy in another process.
orphaned() { grep -qs '^State:.[^Z]' "/proc/$owner/status" || resume; }

"$1"
