# shellcheck shell=sh
# Run below the root of a drill's copy: installs $PROBE with the checks $CHECK_0, $CHECK_1, ..., turns the console to
# the serial port, and switches off what would only wait for a network.
set -eu
own=/etc/lifeboat-drill units=/etc/systemd/system masks=/etc/systemd/system.control
mkdir -p "$own" "$units/sysinit.target.wants" "$masks" /etc/sysctl.d
printf '%s\n' "$PROBE" > "$own/probe"
number=0
while printenv "CHECK_$number" > /dev/null; do
  printenv "CHECK_$number" > "$own/check-$number"
  number=$((number + 1))
done
cat > "$units/lifeboat-probe.service" << END
[Unit]
Description=Report to the drill
DefaultDependencies=no
After=sysinit.target
[Service]
Environment=HOME=/root
ExecStart=/bin/sh $own/probe
END
ln -sf ../lifeboat-probe.service "$units/sysinit.target.wants/"

: > "$own/masked"
settings='/etc/netplan /etc/systemd/network /etc/NetworkManager/system-connections /etc/sysconfig/network*' waiting=
if grep -qrsE '^[[:space:]]*iface .* dhcp' /etc/network/interfaces*; then waiting=networking.service; else settings="$settings /etc/network"; fi
# An address that no such file has comes from a server or a cluster's manager.
printf %s "$CARDS" > "$own/network"
for address in $ADDRESSES; do
  # shellcheck disable=SC2086
  ! grep -qrswF "$address" $settings || echo "$address" >> "$own/network"
done
for link in "$units"/*.wants/"$waiting" "$units"/*.wants/*-wait-online.service; do
  [ ! -L "$link" ] || echo "${link##*/}" >> "$own/masked"
done
for unit in $(cat "$own/masked") "$units"/lifeboat-*.timer; do
  case $unit in *'*'*) ;; *) ln -sf /dev/null "$masks/${unit##*/}" ;; esac
done
[ ! -d /etc/cloud ] || : > /etc/cloud/cloud-init.disabled
# Servers listen on addresses that the copy does not have.
printf '%s\n' 'net.ipv4.ip_nonlocal_bind = 1' '-net.ipv6.ip_nonlocal_bind = 1' > /etc/sysctl.d/zz-lifeboat-drill.conf

console='console=tty0 console=ttyS0,115200 systemd.show_status=1 plymouth.enable=0'
for file in /boot/grub*/grub.cfg /boot/loader/entries/*.conf /boot/efi/loader/entries/*.conf /efi/loader/entries/*.conf; do
  [ ! -f "$file" ] ||
    sed -i -E "/^[[:space:]]*(linux(16|efi)?[[:space:]].*root=|options[[:space:]])/ { s/ console=[^ ]*//g; s/\$/ $console/; }" "$file"
done
