# shellcheck shell=sh
# Run in the root of each system. It then tells its name on port 7, and runs the task of the disk WORK, if that has one.
cd etc/systemd/system || exit
cat > task.service << 'END'
[Unit]
After=multi-user.target postgresql.service
ConditionPathExists=/dev/disk/by-label/WORK
[Service]
Environment=HOME=/root
ExecStart=/bin/sh -c 'mkdir -p /run/work; mount LABEL=WORK /run/work; cd /run/work; \
  systemctl is-system-running --wait; sh -ex ./task >out 2>&1; echo $$? >status; sync; systemctl poweroff -f'
END
printf '%s\n' '[Socket]' ListenStream=7 Accept=yes > name.socket
printf '%s\n' '[Service]' 'ExecStart=-/bin/cat /etc/hostname' StandardOutput=socket > name@.service
mkdir -p multi-user.target.wants sockets.target.wants ../system.conf.d
ln -sf ../task.service multi-user.target.wants
ln -sf ../name.socket sockets.target.wants
# An emulated processor that shares its core needs longer than systemd waits.
printf '%s\n' '[Manager]' DefaultTimeoutStartSec=600 DefaultDeviceTimeoutSec=600 > ../system.conf.d/slow.conf
# On such a processor logind may fail all the same, and leave one of two equal systems "degraded". Nobody logs in here.
ln -sf /dev/null systemd-logind.service
