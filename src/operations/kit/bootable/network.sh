# shellcheck shell=sh disable=SC2154
# Functions that bring a rescue system onto the network: with the old address if its gateway answers, or else by DHCP.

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
  ip address flush scope global permanent 2> /dev/null
  ip route flush table main 2> /dev/null
  wake_cards
}

# configure INTERFACE ADDRESSES GATEWAYS
configure() {
  for one in $2; do ip address replace "$one" dev "$1" || return; done
  for one in $3; do ip route replace "$one" dev "$1" && ip route replace default via "$one" dev "$1"; done
  connected="$1 has $2"
}

# answers ADDRESS INTERFACE
answers() {
  ip neighbour replace "$1" dev "$2" use 2> /dev/null || ping -c 1 -W 1 "$1" > /dev/null 2>&1
  sleep 2
  ip neighbour show "$1" dev "$2" | grep -q lladdr
}

by_address() { configure "$1" "$addresses" "$gateways" && { [ -z "$gateways" ] || answers "${gateways%% *}" "$1"; }; }

# Whoever tries the stick must not take the address from the machine that still runs.
by_old_address() {
  [ -n "$addresses" ] || return
  ! answers "${addresses%%/*}" "$1" || { echo "Another machine has ${addresses%%/*}." && return 1; }
  by_address "$1"
}

by_dhcp() {
  ip route replace 255.255.255.255 dev "$1"
  lifeboat kit lease "$(cat "/sys/class/net/$1/address")" > /run/lease 2> /dev/null || return
  IFS=, read -r leased router mtu servers < /run/lease
  ip link set "$1" mtu "$mtu"
  name_servers "$servers"
  configure "$1" "$leased" "$router"
}

name_servers() {
  old=$(cat /etc/resolv.conf 2> /dev/null)
  { for one in $1; do echo "nameserver $one"; done && echo "$old"; } > /etc/resolv.conf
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

connect() {
  [ -z "$connected" ] || return 0
  echo 'Looking for the network...'
  # A switch may block a port for half a minute.
  end=$(($(date +%s) + 45))
  while [ "$(date +%s)" -lt "$end" ]; do
    disconnect
    all="$(cards) ${bond:+bonded}"
    for way in by_old_address by_dhcp; do
      for each in $all; do
        for tag in $vlan ''; do attempt "$way" "$each" "$tag" && echo "$connected" && return; done
      done
    done
  done
  disconnect
  connected=
  echo "No network answers. Cards with a cable: $(cards | tr '\n' ' ')"
  return 1
}

connect_by_hand() {
  disconnect
  ip -brief link
  ask Card "$(cards | head -n 1)" && chosen=$answer
  ask 'Address, as in 192.0.2.10/24' DHCP && addresses=${answer#DHCP} gateways=
  [ -z "$addresses" ] || { ask Gateway none && gateways=${answer#none} && ask 'Name server' none && name_servers "${answer#none}"; }
  ask VLAN none && connected=
  attempt "$([ -n "$addresses" ] && echo by_address || echo by_dhcp)" "$chosen" "${answer#none}" || echo 'Nothing answers there.'
}
