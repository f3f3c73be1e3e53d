# shellcheck shell=sh disable=SC2154
# Functions that bring a rescue system onto the network. Each card is tried with the old address and with DHCP.
[ -e /run/resolv.old ] || cat /etc/resolv.conf > /run/resolv.old 2> /dev/null
# A lease is never renewed. Its end only tells the rebuild that the address is not a fixed one.
lease_seconds=31536000

cards() {
  for card in /sys/class/net/*; do
    [ ! -e "$card/device" ] || [ "$(cat "$card/carrier" 2> /dev/null)" != 1 ] || echo "${card##*/}"
  done
}

# The rebuild also needs to know which cards have a cable.
wake_cards() {
  for card in /sys/class/net/*; do ip link set "${card##*/}" up 2> /dev/null; done
  for _ in 1 2 3 4 5 6 7 8 9 10; do [ -n "$(cards)" ] || sleep 1; done
}

disconnect() {
  for name in tagged bonded; do ip link delete "$name" 2> /dev/null; done
  ip -4 address flush scope global 2> /dev/null
  ip -6 address flush scope global permanent 2> /dev/null
  ip route flush table main 2> /dev/null
  cat /run/resolv.old > /etc/resolv.conf
  connected='' metric=0
  wake_cards
}

# configure INTERFACE ADDRESSES ROUTES [LIFETIME]: a route is NETWORK=GATEWAY. A later interface has a higher $metric.
configure() {
  origin=${4:+dhcp}
  for one in $2; do ip address replace "$one" dev "$1" ${4:+valid_lft "$4" preferred_lft "$4"} || return; done
  for one in $3; do
    to=${one%=*} via=${one#*=}
    if [ "$via" = 0.0.0.0 ]; then via=; else ip route replace "$via" dev "$1" metric "$metric" proto "${origin:-boot}"; fi
    ip route replace "$to" ${via:+via "$via"} dev "$1" metric "$metric" proto "${origin:-boot}"
  done
  configured="$1 has $2${4:+ by DHCP}"
}

# answers ADDRESS INTERFACE
answers() {
  ip neighbour replace "$1" dev "$2" use 2> /dev/null || ping -c 1 -W 1 "$1" > /dev/null 2>&1
  sleep 2
  ip neighbour show "$1" dev "$2" | grep -q lladdr
}

by_address() {
  configure "$1" "$addresses" "$(for one in $gateways; do echo "default=$one"; done)" &&
    { [ -z "$gateways" ] || answers "${gateways%% *}" "$1"; }
}

# Whoever tries the stick must not take the address from the machine that still runs.
by_old_address() {
  [ -n "$addresses" ] || return
  ! answers "${addresses%%/*}" "$1" || { printf 'another machine has it; ' && return 1; }
  by_address "$1"
}

by_dhcp() {
  ip route replace 255.255.255.255 dev "$1"
  lease=$(lifeboat kit lease "$(cat "/sys/class/net/$1/address")" 2> /dev/null)
  ip route delete 255.255.255.255 dev "$1"
  [ -n "$lease" ] || return
  IFS=, read -r leased router mtu servers routes << END
$lease
END
  ip link set "$1" mtu "$mtu"
  # The name servers belong to the first interface, unless that has brought none.
  [ "$metric" != 0 ] && [ "$(cat /etc/resolv.conf)" != "$(cat /run/resolv.old)" ] || name_servers "$servers"
  configure "$1" "$leased" "$routes ${router:+default=$router}" "$lease_seconds"
}

# The old search domains stay, because the repository's host may have a short name.
name_servers() {
  [ -z "$1" ] || { for one in $1; do echo "nameserver $one"; done && sed '/^nameserver/d' /run/resolv.old; } > /etc/resolv.conf
}

# attempt WAY CARD [VLAN]: the card `bonded` is made of all.
attempt() {
  disconnect
  if [ "$2" = bonded ]; then
    ip link add bonded type bond mode "$bond" miimon 100 || return
    for one in $(cards); do ip link set "$one" down && ip link set "$one" master bonded; done
    ip link set bonded up && sleep 8
  fi
  [ -z "$3" ] || ip link add link "$2" name tagged up type vlan id "$3" || return
  "$1" "$([ -n "$3" ] && echo tagged || echo "$2")"
}

# try_all WAYS TEST...: tries each way on each card until the test passes. $fallback is the first that has a network.
try_all() {
  ways=$1 && shift
  all="$(cards) ${bond:+bonded}"
  for way in $ways; do
    [ "$way" = by_dhcp ] || [ -n "$addresses" ] || continue
    for each in $all; do
      for tag in $vlan ''; do
        printf 'Trying %s%s with %s... ' "$each" "${tag:+, VLAN $tag,}" "$([ "$way" = by_dhcp ] && echo DHCP || echo "${addresses%% *}")"
        attempt "$way" "$each" "$tag" || { echo 'no answer' && continue; }
        "$@" 2> /dev/null && echo "$configured" && connected=$each used_way=$way && return
        echo 'no repository there'
        fallback=${fallback:-$way $each $tag}
      done
    done
  done
  return 1
}

# The repository may be on a private network. The rebuild must also learn the address by which the machine is reached.
connect_others() {
  [ "$connected" != bonded ] || return 0
  for each in $(cards); do
    [ "$each" != "$connected" ] || continue
    printf 'Trying %s too... ' "$each"
    metric=$((metric + 2000))
    if by_dhcp "$each"; then
      echo "$configured"
    elif [ "$used_way" = by_dhcp ] && by_old_address "$each"; then
      echo "$configured" && used_way=by_old_address
    else
      ip address flush dev "$each" scope global permanent && echo 'no answer'
    fi
  done
}

# connect TEST...: finds the settings with which the test reaches the repository.
connect() {
  [ -z "$connected" ] || { [ -z "$is_manual" ] && ! "$@" 2> /dev/null; } || return 0
  echo 'Looking for the repository on the network.'
  # A switch may block a port for half a minute.
  end=$(($(date +%s) + 45)) fallback=
  while [ "$(date +%s)" -lt "$end" ]; do
    disconnect
    try_all 'by_old_address by_dhcp' "$@" && connect_others && return
    sleep 2
  done
  # The test knows no proxy command, and the attempt to open the repository says what is wrong.
  # shellcheck disable=SC2086
  [ -n "$fallback" ] && set -- $fallback && attempt "$@" && connected=$2 used_way=$1 && connect_others && return
  disconnect
  echo "No network answers. Cards with a cable: $(cards | tr '\n' ' ')"
  return 1
}

# For a repository on a disk: one round, so that the rebuild can compare the settings. A provider's gateway answers
# to any address, so a lease says more.
look_at_network() {
  [ -z "$connected" ] && [ -n "$(cards)" ] || return 0
  if try_all 'by_dhcp by_old_address' true; then connect_others; else disconnect; fi
}

connect_by_hand() {
  disconnect
  for card in /sys/class/net/*; do
    [ ! -e "$card/device" ] || echo "${card##*/}  $(cat "$card/address")  $(cat "$card/operstate")"
  done
  ask Card "$(cards | head -n 1)" && chosen=$answer
  ask 'Address, as in 192.0.2.10/24' DHCP && addresses=${answer#DHCP} gateways='' typed_servers=''
  [ -z "$addresses" ] || { ask Gateway none && gateways=${answer#none} && ask 'Name server' none && typed_servers=${answer#none}; }
  ask VLAN none
  attempt "$([ -n "$addresses" ] && echo by_address || echo by_dhcp)" "$chosen" "${answer#none}" || echo 'Nothing answers there.'
  name_servers "$typed_servers"
  ! ip -brief address show scope global | grep -q / || connected=$chosen is_manual=yes
}
