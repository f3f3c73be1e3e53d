#!/usr/bin/env python3
"""Loses whole machines, and looks whether they come back.

Each machine is a Debian in a layout whose firmware, disk sizes and fstab are drawn from a seed. It is started in QEMU,
gets a database, and is backed up from inside by `setup --whole-machine`. A rescue system with nothing but the kit
rebuilds it on disks of another size. Started from those, it must describe itself exactly as the original did.

With --here, this machine installs and rebuilds in images, which is quicker, and also runs `drill --boot`. That needs
its own kernel to know the layout. All of it needs root.
"""

import argparse
import difflib
import os
import random
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent / "machines"
LAYOUTS = ["logical", "plain", "separate", "xfs", "subvolumes", "lvm", "raid", "luks"]
PASSPHRASE = "open sesame"
OVMF = "/usr/share/OVMF/OVMF_{}_4M.fd"
MIB = 1 << 20
LIMIT_SECONDS = 3600
STUCK = ("(initramfs)", "Kernel panic", "emergency mode", "KVM internal error")

# Every system has this unit. It does nothing unless the disk WORK is there, which brings the task and takes its results.
UNIT = """[Unit]
After=multi-user.target postgresql.service
ConditionPathExists=/dev/disk/by-label/WORK
[Service]
Environment=HOME=/root
ExecStart=/bin/sh -c 'mkdir -p /run/work; mount LABEL=WORK /run/work; cd /run/work; \\
  systemctl is-system-running --wait; sh -ex ./task >out 2>&1; echo $$? >status; sync; systemctl poweroff -f'
[Install]
WantedBy=multi-user.target
"""


class Wrong(Exception):
    """The machine has not come back."""


@dataclass
class Machine:
    layout: str
    seed: int
    firmware: str
    naming: str
    old_bytes: int
    new_bytes: int

    @staticmethod
    def drawn(layout: str, seed: int, is_here: bool) -> "Machine":
        draw = random.Random(f"{layout} {seed}")
        firmware = "bios" if is_here or layout == "logical" else "uefi" if layout == "plain" else draw.choice(["bios", "uefi"])
        naming = "uuid" if is_here or layout == "raid" else draw.choice(["uuid", "kernel"])
        old = draw.randrange(2400, 3000)
        # Only a partition that holds a file system directly can become smaller.
        change = -150 if layout in ("logical", "plain") and draw.random() < 0.5 else draw.randrange(100, 2000)
        return Machine(layout, seed, firmware, naming, old * MIB, (old + change) * MIB)

    def disks(self, work: Path, age: str) -> list[Path]:
        return [work / f"{age}{number}.img" for number in range(2 if self.layout == "raid" else 1)]

    def installer(self, base: str, new: str, disks: str) -> str:
        variables = {**vars(self), "base": base, "new": new, "disks": disks, "passphrase": PASSPHRASE}
        lines = "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
        return lines + (SCRIPTS / "install.sh").read_text()


def run(*words: str | Path, cwd: Path | None = None, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(words, cwd=cwd, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise Wrong(f"{str(words)[:200]} ends with {done.returncode}:\n{done.stdout[-6000:]}")
    return done.stdout


def empty(images: list[Path], size_bytes: int) -> None:
    for image in images:
        with image.open("wb") as file:
            file.truncate(size_bytes)


def prepare(cache: Path) -> Path:
    """The system that is installed, with its image for the rescue system beside it."""
    base = Path(run(SCRIPTS / "base.sh", cache).splitlines()[-1])
    unit = base / "etc/systemd/system/task.service"
    if not unit.exists() or unit.read_text() != UNIT or not (cache / "rescue.img").exists():
        unit.write_text(UNIT)
        run("systemctl", "--root", base, "enable", "task.service")
        run("mkfs.ext4", "-qF", "-L", "RESCUE", "-d", base, cache / "rescue.new", "1500M")
        (cache / "rescue.new").rename(cache / "rescue.img")
    return base


@dataclass
class Site:
    """One machine with its files. `work/disk` is the disk WORK."""

    machine: Machine
    work: Path
    base: Path
    lifeboat: Path
    processors: int

    def boot(self, name: str, task: str, disks: list[Path], is_rescue: bool = False) -> None:
        """Starts a system with `disks`, and lets it run `task`."""
        disk, image, console = self.work / "disk", self.work / "work.img", self.work / f"{name}.console"
        (disk / "task").write_text(task)
        (disk / "status").unlink(missing_ok=True)
        run("mkfs.ext4", "-qF", "-O", "^has_journal", "-L", "WORK", "-d", disk, image, "1500M")
        # Without the processor's help, KVM may start, but runs no ordinary kernel.
        kvm = "-accel kvm" if {"vmx", "svm"} & set(Path("/proc/cpuinfo").read_text().split()) else ""
        words = f"qemu-system-x86_64 -machine q35 {kvm} -accel tcg -m 1536 -smp {self.processors} -nodefaults -nic none"
        words += " -display none -no-reboot -serial stdio -device virtio-rng-pci"
        for number, one in enumerate([*disks, image]):
            words += f" -drive if=none,id=d{number},format=raw,cache=unsafe,file={one}"
            words += f" -device virtio-blk-pci,drive=d{number},serial={one.stem.upper()},bootindex={number + 1}"
        if self.machine.firmware == "uefi":
            words += f" -drive if=pflash,format=raw,readonly=on,file={OVMF.format('CODE')}"
            words += f" -drive if=pflash,format=raw,file={self.work}/variables"
        if is_rescue:
            words += f" -drive if=none,id=r,format=raw,snapshot=on,file={self.base.parent}/rescue.img -device virtio-blk-pci,drive=r"
            words += f" -kernel {self.base}/vmlinuz -initrd {self.base}/initrd.img"
            words += " -append 'root=LABEL=RESCUE rw console=ttyS0 quiet mitigations=off systemd.mask=postgresql@15-main.service'"
        self.wait(shlex.split(words), console)
        shutil.rmtree(disk)
        disk.mkdir()
        run("debugfs", "-R", f"rdump / {disk}", image)
        if not (disk / "status").exists():
            raise Wrong(f"{name}: the machine has not run its task:\n{console.read_text(errors='replace')[-3000:]}")
        said = (disk / "out").read_text(errors="replace")
        (self.work / f"{name}.out").write_text(said)
        if (disk / "status").read_text().strip() != "0":
            raise Wrong(f"{name}:\n{said[-6000:]}")

    @staticmethod
    def wait(words: list[str], console: Path) -> None:
        """Runs QEMU until its machine is off or stuck, and types the passphrase whenever it is asked for."""
        with console.open("wb") as file, subprocess.Popen(words, stdin=subprocess.PIPE, stdout=file, stderr=file) as qemu:
            typed, end = 0, time.monotonic() + LIMIT_SECONDS
            while qemu.poll() is None:
                time.sleep(1)
                text = console.read_text(errors="replace")
                if qemu.stdin and text.count("Please unlock disk") > typed:
                    typed += 1
                    qemu.stdin.write(f"{PASSPHRASE}\n".encode())
                    qemu.stdin.flush()
                if time.monotonic() > end or any(sign in text for sign in STUCK):
                    qemu.kill()

    def reset_firmware(self) -> None:
        if self.machine.firmware == "uefi":
            shutil.copy(OVMF.format("VARS"), self.work / "variables")

    def install(self, is_here: bool) -> None:
        disks = self.machine.disks(self.work, "old")
        empty(disks, self.machine.old_bytes)
        if not is_here:
            nodes = " ".join(f"/dev/vd{letter}" for letter in "ab"[: len(disks)])
            self.boot("install", self.machine.installer("/", "/mnt/new", nodes), disks, is_rescue=True)
            return
        loop = run("losetup", "--find", "--show", "--partscan", disks[0]).strip()
        try:
            run("unshare", "--mount", "sh", "-exc", self.machine.installer(str(self.base), f"{self.work}/new", loop))
        finally:
            subprocess.run(["partx", "--delete", loop], check=False, capture_output=True)
            run("losetup", "--detach", loop)

    def back_up(self) -> None:
        shutil.copy(self.lifeboat, self.work / "disk/lifeboat")
        shutil.copy(SCRIPTS / "describe.sh", self.work / "disk")
        task = f"seed={self.machine.seed}\n{(SCRIPTS / 'live.sh').read_text()}"
        self.boot("backup", task, self.machine.disks(self.work, "old"))

    def rescue(self, is_here: bool) -> None:
        """Types what the kit's page says. Passphrases and confirmations come as options, for there is no terminal."""
        disks = self.machine.disks(self.work, "new")
        opening = "tar xf kit.tar\nlifeboat-kit/lifeboat kit open --passphrase-file kit.pass"
        if not is_here:
            empty(disks, self.machine.new_bytes)
            options = "".join(f" --to-disk {disk.stem.upper()} --confirm {disk.stem.upper()}" for disk in disks)
            options += " --secret luks-root=luks.pass --secret luks-data=luks.pass"
            (self.work / "disk/luks.pass").write_text(PASSPHRASE)
            entry = "efibootmgr | grep debian" if self.machine.firmware == "uefi" else ""
            self.boot("rescue", f"{opening}\nlifeboat-kit/lifeboat rescue lost{options}\n{entry}", disks, is_rescue=True)
            return
        home = self.work / "home"
        places = {"LIFEBOAT_CONFIG": "lifeboat.toml", "LIFEBOAT_STATE_DIR": "state", "LIFEBOAT_CACHE_DIR": "cache", "HOME": ""}
        environment = {"PATH": os.environ["PATH"], **{name: str(home / place) for name, place in places.items()}}
        home.mkdir()
        script = f"""{opening} --repo "$PWD/repo"
            mount -t tmpfs none /mnt
            lifeboat-kit/lifeboat rescue lost --to-disk image:{disks[0]} --size {self.machine.new_bytes}
            lifeboat-kit/lifeboat drill --boot --dir {self.work} --check 'cmp /srv/orders /home/alice/letters' \\
              --check 'runuser -u postgres -- psql -Atc "SELECT count(*) FROM ledger" shop | grep -x 20000'
            lifeboat-kit/lifeboat drill report --format html | grep -c 'data:image/png;base64,iVBOR'
            lifeboat-kit/lifeboat status --refresh | grep booted"""
        said = run("unshare", "--mount", "sh", "-exc", script, cwd=self.work / "disk", env=environment)
        (self.work / "rescue.out").write_text(said)

    def compare(self) -> None:
        self.boot("compare", "sh describe.sh > after", self.machine.disks(self.work, "new"))
        before, after = ((self.work / "disk" / name).read_text().splitlines() for name in ("before", "after"))
        if before != after or not any(line.startswith("20000|") for line in after):
            raise Wrong("it differs:\n" + "\n".join(difflib.unified_diff(before, after, lineterm="", n=0)))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("layouts", nargs="*", default=LAYOUTS, help=f"of {', '.join(LAYOUTS)} (default: all)")
    parser.add_argument("--lifeboat", type=Path, required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--here", action="store_true")
    parser.add_argument("--processors", type=int, default=2)
    parser.add_argument("--cache", type=Path, default=Path.home() / ".cache/lifeboat-ci/machine")
    parser.add_argument("--keep", action="store_true", help="keep the disks and the logs")
    args = parser.parse_args()
    base, wrong = prepare(args.cache), 0
    for layout in args.layouts:
        machine = Machine.drawn(layout, args.seed, args.here)
        work, begun = Path(tempfile.mkdtemp(prefix=f"lifeboat-{layout}-", dir="/var/tmp")), time.monotonic()
        (work / "disk").mkdir()
        site = Site(machine, work, base, args.lifeboat, args.processors)
        try:
            site.reset_firmware()
            site.install(args.here)
            site.back_up()
            site.reset_firmware()
            site.rescue(args.here)
            # It must also start where the firmware has no entry for it.
            site.reset_firmware()
            site.compare()
            result = "came back"
        except Wrong as error:
            result, wrong = f"WRONG: {error}", wrong + 1
        finally:
            if not args.keep:
                shutil.rmtree(work)
        sizes = f"{machine.old_bytes // MIB} to {machine.new_bytes // MIB} MiB"
        print(f"{layout}, {machine.firmware}, by {machine.naming}, {sizes}, {time.monotonic() - begun:.0f} s: {result}", flush=True)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
