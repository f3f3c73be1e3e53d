"""A machine in memory: its root, its three clocks, and systemd's timers. The units' sandboxes are not played."""

import calendar
import contextlib
import fcntl
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import time
import uuid
from pathlib import Path

MINUTE, HOUR, DAY = 60, 3600, 86400
BACKUP, CHECK, WATCH = "lifeboat-backup-files", "lifeboat-check-main", "lifeboat-watch"
PLUG_IN, UNPLUG = "mount --bind /run/disk /mnt/backup", "umount /mnt/backup"


def sh(script, *words):
    subprocess.run(["sh", "-ec", script, "sh", *words], check=True)


def enter(root, program):
    """Moves into a new root. It borrows /usr, but keeps the programs where the slow probes of system state miss them."""
    sh("""r=$1; mount -t tmpfs -o mode=755 root "$r"
        install -D "$(command -v "$2")" "$r/opt/bin/lifeboat"; install "$3" "$r/opt/bin"; cd "$r"
        mkdir -p dev/shm proc sys/class/power_supply etc/systemd/system root tmp var/tmp mnt/backup run/disk run/empty \\
            run/systemd/system run/systemd/enabled run/systemd/queued
        for d in /usr "$4"; do [ -e ".$d" ] || { mkdir -p ".$d"; mount -t overlay -o "lowerdir=$d:run/empty" usr ".$d"; }; done
        mkdir opt/usr; mount --bind usr opt/usr; for d in bin sbin local/bin; do mount -t tmpfs none usr/$d; done
        cp /bin/sh usr/bin
        ln -s usr/bin usr/sbin usr/lib usr/lib64 .; cp /etc/passwd /etc/group /etc/os-release /etc/ld.so.cache etc
        for d in null zero urandom tty; do touch dev/$d; mount --bind /dev/$d dev/$d; done
        mkdir dev/pts; mount -t devpts pts dev/pts; ln -s pts/ptmx dev; mount -t proc proc proc
        touch run/boot_id; mount --bind run/boot_id proc/sys/kernel/random/boot_id
        printf '%032d\\n' 1 >etc/machine-id; mount -t tmpfs -o size=1g,mode=755 disk run/disk; ip link set lo up
        """, root, program, Path(__file__).with_name("systemctl"), sys.base_prefix)
    os.chroot(root)
    os.chdir("/root")
    os.environ.clear()
    os.environ.update(PATH="/opt/bin:/opt/usr/bin", HOME="/root", USER="root", AWS_EC2_METADATA_DISABLED="true")
    socket.sethostname("ark")
    sh(PLUG_IN)


def wait_for_all():
    """As process 1, this one inherits whatever was left in the background."""
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()


def seconds(span):
    return sum(int(n) * {"s": 1, "m": MINUTE, "h": HOUR, "d": DAY}[u] for n, u in re.findall(r"(\d+)([a-z])", span))


def setting(unit, key):
    return re.findall(rf"^{key}=(.*)", Path("/etc/systemd/system", unit).read_text(), re.MULTILINE)


def elapse(on_calendar, after):
    """The next time that matches an expression such as `mon,thu *-*-* 05:10`."""
    weekdays, *fields, minutes = re.fullmatch(r"(?:([a-z,]+) )?\*-(.+)-(.+) (.+):(.+)", on_calendar).groups()
    for hour in range(after - after % HOUR, after + 367 * DAY, HOUR):
        t = time.gmtime(hour)
        fits = all(field == "*" or n in map(int, field.split(",")) for field, n in zip(fields, t[1:4]))
        if fits and (not weekdays or time.strftime("%a", t).lower() in weekdays):
            for minute in map(int, minutes.split(",")):
                if hour + minute * MINUTE > after:
                    return hour + minute * MINUTE
    raise ValueError(f"{on_calendar} never elapses")


class Machine:
    def __init__(self, is_laptop, rng, is_verbose):
        self.is_laptop, self.rng, self.is_verbose = is_laptop, rng, is_verbose
        # The kernel stamps files with the real time, which must not lie in this machine's future.
        self.now = self.began = elapse("mon *-*-* 12:00", calendar.timegm((time.gmtime().tm_year + 1, 2, 1, 0, 0, 0)))
        self.faketime = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
        self.due, self.failures, self.ran, self.succeeded = {}, {}, {}, {BACKUP: self.now}
        self.cuts_backup = self.keeps_restarting = False
        self.boot(HOUR)
        if is_laptop:
            self.power(True)

    @property
    def days(self):
        return self.now // DAY - self.began // DAY

    def say(self, text):
        print(f"day {self.days} {time.strftime('%a %H:%M', time.gmtime(self.now))} {text}")

    def trace(self, text):
        if self.is_verbose:
            self.say(text.strip())

    def power(self, is_plugged):
        sh("""cd /sys/class/power_supply; mkdir -p AC BAT0; echo Mains >AC/type; echo Battery >BAT0/type
            echo $1 >AC/online; echo $2 >BAT0/status""", *(("1", "Full") if is_plugged else ("0", "Discharging")))

    def boot(self, ago=30):
        self.booted = self.woke = self.now - ago
        self.slept, self.starts = 0, {}
        Path("/run/boot_id").write_text(f"{uuid.uuid4()}\n")

    def clocked(self, words):
        """The command line that runs `words` on this machine's clocks."""
        up = self.now - self.booted
        return ["unshare", "-Tf", f"--boottime={up - int(time.clock_gettime(time.CLOCK_BOOTTIME))}",
                f"--monotonic={up - self.slept - int(time.monotonic())}", "env", f"LD_PRELOAD={self.faketime}",
                f"FAKETIME={self.now - int(time.time()):+}", "DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1", *words]

    def run(self, line, on_terminal=False):
        words = self.clocked(shlex.split(line))
        if on_terminal:
            words = ["script", "-qec", shlex.join(words), "/dev/null"]
        began = time.monotonic()
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                              start_new_session=True, timeout=1800)
        said = re.sub(r"warning: system state.*\n", "", done.stderr)
        self.trace(f"$ {shlex.join(shlex.split(line)).rpartition('bin/')[2]}: {done.returncode}\n{said}")
        self.now += MINUTE * (1 + int(time.monotonic() - began + 2) // MINUTE)
        return done

    def cut_off(self, line):
        """Loses power, or shuts down, during a backup: a lease makes the kernel signal it when it opens a new file."""
        with open("/var/log/last-words", "w") as bait:
            print(self.now, file=bait, flush=True)
            gated = ["sh", "-c", 'read -r _; exec "$@"', "sh", *self.clocked(shlex.split(line))]
            child = subprocess.Popen(gated, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True)
            fcntl.fcntl(bait, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            fcntl.fcntl(bait, fcntl.F_SETOWN, -child.pid)
            fcntl.fcntl(bait, fcntl.F_SETSIG, self.cuts_backup or signal.SIGKILL)
            child.stdin.close()
            while child.poll() is None and fcntl.fcntl(bait, fcntl.F_GETLEASE) == fcntl.F_WRLCK:
                time.sleep(0.01)
            was_cut = fcntl.fcntl(bait, fcntl.F_GETLEASE) != fcntl.F_WRLCK
        child.wait()
        wait_for_all()
        self.trace(f"switched off; the backup ended with {child.returncode}")
        self.cuts_backup = not was_cut and self.cuts_backup
        self.now += 5 * MINUTE
        self.boot()

    def start(self, name):
        unit = f"{name}.service"
        line = " ".join(setting(unit, "Environment") + setting(unit, "ExecStart"))
        if self.keeps_restarting and self.now - self.booted > 20 * MINUTE:
            self.boot(5 * MINUTE)
        if name == BACKUP and (self.cuts_backup or self.keeps_restarting):
            self.cut_off(line)
            return
        status = self.run(line).returncode
        self.ran[name] = self.now
        final = " ".join(setting(unit, "RestartPreventExitStatus") + setting(unit, "SuccessExitStatus")).split()
        if status == 0:
            self.succeeded[name], self.failures[name] = self.now, 0
        elif setting(unit, "Restart") == ["on-failure"] and str(status) not in final:
            # After the first, retries are thinned out; `to` brings the next one forward.
            self.failures[name] = self.failures.get(name, 0) + 1
            self.starts[name] = self.now + (seconds(*setting(unit, "RestartSec")) if self.failures[name] < 2 else DAY)

    def enabled(self):
        return sorted(path.stem for path in Path("/run/systemd/enabled").iterdir())

    def catches_up(self, name, was_off):
        return not was_off or setting(f"{name}.timer", "Persistent") == ["true"]

    def delay(self, name):
        return self.rng.randint(0, seconds("".join(setting(f"{name}.timer", "RandomizedDelaySec"))))

    def next_run(self, name):
        return min(elapse(line, self.now) for line in setting(f"{name}.timer", "OnCalendar")) + self.delay(name)

    def until(self, end):
        while True:
            self.due = {name: self.due.get(name) or self.next_run(name) for name in self.enabled()}
            for path in Path("/run/systemd/queued").iterdir():
                self.starts[path.name] = self.now
                path.unlink()
            when, name = min([(end, "")] + [(when, name) for name, when in [*self.due.items(), *self.starts.items()]])
            self.now = max(self.now, when)
            if not name:
                return
            self.starts.pop(name, None)
            if self.due.get(name) == when:
                del self.due[name]
            # `watch` is played two or three times a day, and whenever it is due soon after a boot or a wake.
            is_fresh = self.now - self.woke < 80 * MINUTE and not self.keeps_restarting
            if name != WATCH or is_fresh or when % DAY // HOUR in ((5, 8, 11) if self.keeps_restarting else (5, 11)):
                self.start(name)

    def night(self, days_off):
        """The laptop is off or suspended from 18:00 to 08:30 of the next working day."""
        self.until(self.now - self.now % DAY + 18 * HOUR)
        gap = elapse("mon,tue,wed,thu,fri *-*-* 08:30", self.now + days_off * DAY) - self.now
        self.now = self.woke = self.now + gap
        self.slept += gap
        if is_off := self.rng.random() < 0.5:
            self.boot()
        self.trace("boots" if is_off else "wakes")
        for name, when in self.due.items():
            if when < self.now:
                self.due[name] = self.now + self.delay(name) if self.catches_up(name, is_off) else None

    def to(self, hour, days_off=0):
        """Plays until the next time that the machine is on at that hour."""
        self.starts = {name: min(when, self.now + 15 * MINUTE) for name, when in self.starts.items()}
        if self.is_laptop and self.now % DAY >= hour * HOUR:
            self.night(days_off)
        self.until(elapse(f"*-*-* {hour}:00", self.now))

    def past_backup(self):
        self.to(10 if self.is_laptop else 3)
