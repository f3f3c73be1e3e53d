# shellcheck shell=sh
# Run in a drill's copy of a machine while it starts; probe.rs reads what it says.
own=/etc/lifeboat-drill
say() { printf 'lifeboat: %s\n' "$*" > /dev/ttyS1; }
in_a_line() { tail -n 3 | tr '\n' ' ' | cut -c 1-400; }

while :; do
  state=$(systemctl is-system-running --wait 2> /dev/null || systemctl is-system-running)
  state=${state##*[!a-z]}
  case $state in running | degraded) break ;; esac
  sleep 2
done
say up "$state"

end=$(($(date +%s) + 60))
while read -r name; do
  verdict=has
  until [ -e "/sys/class/net/$name" ] || ip address | grep -qwF "$name"; do
    [ "$(date +%s)" -lt "$end" ] || { verdict=lacks && break; }
    sleep 2
  done
  say "$verdict" "$name"
done < "$own/network"

# A service may need some time after its unit has started.
number=0
while [ -e "$own/check-$number" ]; do
  end=$(($(date +%s) + 60))
  while :; do
    timeout 300 sh "$own/check-$number" > /run/lifeboat-check 2>&1 < /dev/null
    status=$?
    { [ "$status" != 0 ] && [ "$(date +%s)" -lt "$end" ]; } || break
    sleep 2
  done
  say check "$number" "$status" "$(in_a_line < /run/lifeboat-check)"
  number=$((number + 1))
done

# A service that fails soon after its start should have done so by the time it is looked at.
sleep 5
while read -r unit; do say offline "$unit"; done < "$own/masked"
# One that is restarted whenever it fails may never be in the state `failed`.
systemctl list-units --all --plain --no-legend --full | while read -r unit _ active detail _; do
  restarts=0
  case $active/$unit in active/*.service) restarts=$(systemctl show --property=NRestarts --value -- "$unit") ;; esac
  if [ "$active" = failed ] || [ "$detail" = auto-restart ] || [ "${restarts:-0}" -gt 1 ]; then
    say failed "$unit" "$(journalctl --boot --quiet --output=cat --unit="$unit" --lines=20 | grep -vF -- "$unit" | in_a_line)"
    case $(systemctl show --property=Type --value -- "$unit") in nfs* | cifs | smb* | ceph | *sshfs | glusterfs) say offline "$unit" ;; esac
  else
    case $active/$unit in active/*.service) say active "$unit" ;; esac
  fi
done
say end
