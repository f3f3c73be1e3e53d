#!/usr/bin/env python3
"""Loses whole machines, and looks whether they come back on other hardware.

    benches/machines.py --lifeboat target/debug/lifeboat [LAYOUT]... [--seed N] [--here] [--stages install back_up drill]

Each machine is a Debian in a layout whose firmware, disk sizes and fstab are drawn from a seed. It is installed once, and
its images are kept. In QEMU it gets data, is backed up by `setup --whole-machine`, and makes a kit that boots. That starts
a machine with another network card and with NVMe disks of another size, and only its questions are answered. The rebuilt
machine must answer on its old address, and describe itself exactly as the original did.

With --here, this machine installs in images, which needs its own kernel to know the layout. The machine is then backed up
to MinIO, and rebuilt on another subnet. It must answer there by SSH, and make its next scheduled backup unaided.
The stage `drill` lets `drill --boot` rebuild it instead.

All of it needs root; the layout `installer` also needs debian-installer-13-netboot-amd64.

The images are in `--cache`; delete one to install it anew. `installer` needs a mirror with the installer's own packages.
LVM, RAID and LUKS need the guest's kernel, so leave out `--here` for them. Without KVM, a layout takes 15 to 45 minutes on busy
cores with the `dev` build. CI runs `logical --here`. docs/rebuild.md lists the layouts that have passed.
"""

import argparse
import difflib
import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import guest_bucket
from guests import NEW_CARD, NEW_NETWORK, OLD_CARD, OLD_NETWORK, Guest, Wrong, disk, run

SCRIPTS = Path(__file__).resolve().parent / "machines"
LAYOUTS = ["installer", "cloud", "dracut", "thin", "mirror", "logical", "plain", "separate", "xfs", "subvolumes", "lvm", "raid", "luks"]
FIRMWARE = {"installer": "bios", "cloud": "secure", "dracut": "uefi", "thin": "bios", "mirror": "uefi", "logical": "bios", "plain": "uefi"}
STAGES = ["install", "back_up", "rescue", "compare"]
NETBOOT = Path("/usr/lib/debian-installer/images/13/amd64/text/debian-installer/amd64")
PASSPHRASE = "open sesame"
MIB = 1 << 20


@dataclass
class Machine:
    layout: str
    seed: int
    firmware: str
    naming: str
    old_bytes: int
    new_bytes: int

    @staticmethod
    def drawn(layout: str, seed: int, is_here: bool) -> Machine:
        draw = random.Random(f"{layout} {seed}")
        firmware = "bios" if is_here else FIRMWARE.get(layout) or draw.choice(["bios", "uefi"])
        naming = "uuid" if is_here or layout in ("raid", "mirror", "dracut") else draw.choice(["uuid", "kernel"])
        old = draw.randrange(2400, 3000) + (3000 if layout == "installer" else 0)
        change = -400 if layout in LAYOUTS[:5] or draw.random() < 0.5 else draw.randrange(100, 2000)
        return Machine(layout, seed, firmware, naming, old * MIB, (old + change) * MIB)

    def disks(self, work: Path, age: str) -> list[Path]:
        """The data disk of `mirror` survives."""
        own = [work / f"{age}{number}.img" for number in range(2 if self.layout in ("raid", "mirror") else 1)]
        return own + [work / "data.img"] * (self.layout == "mirror")

    def installer(self, base: str, new: str, disks: str) -> str:
        variables = {**vars(self), "base": base, "new": new, "disks": disks, "passphrase": PASSPHRASE, "card": OLD_CARD}
        lines = "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
        return lines + (SCRIPTS / "install.sh").read_text()


def empty(images: list[Path], size_bytes: int) -> None:
    for image in images:
        with image.open("wb") as file:
            file.truncate(size_bytes)


@dataclass
class Site:
    """One machine with its files. `work/disk` is the disk WORK, which brings a task, takes its results, and has the repository."""

    machine: Machine
    work: Path
    args: argparse.Namespace

    def guest(self, age: str) -> Guest:
        guest = Guest(self.work, self.machine.firmware, self.args.processors, is_closed=not self.args.here)
        if age == "new":
            # The cloud kernel has no other driver.
            guest.card = f"{'e1000e' if self.machine.layout == 'installer' else 'virtio-net-pci'},addr=0x12,mac={NEW_CARD}"
            if self.args.here:
                guest.network, guest.has_ssh = NEW_NETWORK, True
        return guest

    def disks(self, age: str) -> str:
        images = self.machine.disks(self.work, age)
        sectors = "" if self.machine.firmware == "bios" else ",logical_block_size=4096,physical_block_size=4096"
        # LVM's devices file names a disk by its world-wide name, which virtio does not give.
        old = "nvme" if self.machine.layout == "dracut" else "virtio-blk-pci"
        # A new mirror starts from its second half.
        order = images[1::-1] if age == "new" else images[:2]
        words = ""
        for image in images:
            words += disk(image, f"nvme{sectors}" if image.stem.startswith("new") else old)
            words += ",bootindex=1" * (image == order[0])
        return words

    def with_work(self, device: str = "virtio-blk-pci") -> str:
        run("mkfs.ext4", "-qF", "-O", "^has_journal", "-L", "WORK", "-d", self.work / "disk", self.work / "work.img", "2500M")
        return disk(self.work / "work.img", device)

    def perform(self, guest: Guest, name: str, task: str, devices: str) -> None:
        """Starts a system, and lets it run `task`."""
        files = self.work / "disk"
        (files / "task").write_text(task)
        (files / "status").unlink(missing_ok=True)
        # A disk whose driver is not in the initial RAM disk may appear too late for the task.
        devices += self.with_work("nvme") if name == "compare" else self.with_work()
        console = guest.start(name, devices, [("Please unlock disk", PASSPHRASE)], is_called=name == "compare")
        shutil.rmtree(files)
        files.mkdir()
        run("debugfs", "-R", f"rdump / {files}", self.work / "work.img")
        if not (files / "status").exists():
            raise Wrong(f"{name}: the machine has not run its task:\n{console[-3000:]}")
        said = (files / "out").read_text(errors="replace")
        (self.work / f"{name}.out").write_text(said)
        if (files / "status").read_text().strip() != "0":
            raise Wrong(f"{name}:\n{said[-6000:]}")

    def install(self) -> None:
        machine, disks = self.machine, self.machine.disks(self.work, "old")
        shutil.rmtree(self.work / "disk", ignore_errors=True)
        (self.work / "disk").mkdir(parents=True)
        kept = self.args.cache / f"{machine.layout}-{machine.seed}"
        if kept.exists() and not self.args.here:
            run("cp", "--sparse=always", *machine.disks(kept, "old"), self.work)
            return
        empty(disks, machine.old_bytes)
        base = Path(run(SCRIPTS / "base.sh", self.args.cache, *{"cloud", "dracut"} & {machine.layout}).splitlines()[-1])
        run("sh", "-e", SCRIPTS / "units.sh", cwd=base)
        if self.args.here:
            self.install_here(base, disks[0])
            return
        if machine.layout == "installer":
            self.run_installer(base)
        else:
            self.copy_in_guest(base, len(disks))
        new = Path(tempfile.mkdtemp(dir=self.args.cache))
        run("cp", "--sparse=always", *disks, new)
        new.rename(kept)

    def install_here(self, base: Path, image: Path) -> None:
        shutil.copy(SCRIPTS / "stick.sh", self.work / "disk")
        (self.work / "disk/credentials").write_text(guest_bucket.CREDENTIALS)
        (self.work / "disk/url").write_text(guest_bucket.RCLONE_URL if self.args.rclone else guest_bucket.URL)
        if self.args.rclone:
            shutil.copy(self.args.rclone, self.work / "disk/rclone")
            (self.work / "disk/rclone.conf").write_text(guest_bucket.RCLONE_CONFIG)
        (self.work / "known_hosts").write_text(f"lost {(base / 'etc/ssh/ssh_host_ed25519_key.pub').read_text()}")
        (self.work / "login").unlink(missing_ok=True)
        run("ssh-keygen", "-qt", "ed25519", "-N", "", "-f", self.work / "login")
        shutil.copy(self.work / "login.pub", self.work / "disk")
        loop = run("losetup", "--find", "--show", "--partscan", image).strip()
        try:
            script = f"program={self.args.lifeboat.resolve()} work={self.work}/disk\n"
            run("unshare", "--mount", "--uts", "sh", "-exc", script + self.machine.installer(str(base), f"{self.work}/new", loop))
        finally:
            subprocess.run(["partx", "--delete", loop], check=False, capture_output=True)
            run("losetup", "--detach", loop)

    def copy_in_guest(self, base: Path, count: int) -> None:
        image, guest = self.work / "base.img", self.guest("old")
        guest.firmware = guest.firmware.replace("secure", "uefi")
        run("mkfs.ext4", "-qF", "-L", "BASE", "-d", base, image, "1500M")
        nodes = "/dev/nvme0n1" if self.machine.layout == "dracut" else " ".join(f"/dev/vd{letter}" for letter in "abc"[:count])
        line = "root=LABEL=BASE rw console=ttyS0 quiet mitigations=off norandmaps init_on_alloc=0 cloud-init=disabled"
        line += " systemd.mask=postgresql@15-main.service systemd.mask=NetworkManager.service"
        devices = f"{self.disks('old')}{disk(image)} -kernel {base}/vmlinuz -initrd {base}/initrd.img -append '{line}'"
        self.perform(guest, "install", self.machine.installer("/", "/mnt/new", nodes), devices)
        image.unlink()

    def run_installer(self, base: Path) -> None:
        mirror, guest = urlsplit((base / "etc/apt/sources.list").read_text().split()[1]), self.guest("old")
        answers = (SCRIPTS / "preseed.cfg").read_text().replace("@HOST@", mirror.netloc).replace("@DIRECTORY@", mirror.path)
        (self.work / "preseed.cfg").write_text(answers)
        shutil.copy(SCRIPTS / "units.sh", self.work)
        netboot = self.args.netboot.resolve()
        run("sh", "-c", f"ls preseed.cfg units.sh | cpio -o -H newc | gzip | cat {netboot}/initrd.gz - > initrd", cwd=self.work)
        guest.is_closed = False
        line = "priority=critical DEBIAN_FRONTEND=text --- console=ttyS0 quiet mitigations=off norandmaps init_on_alloc=0"
        console = guest.start("install", f"{self.disks('old')} -kernel {netboot}/linux -initrd {self.work}/initrd -append '{line}'", [])
        if "Requesting system reboot" not in console:
            raise Wrong(f"install:\n{console[-3000:]}")

    def back_up(self) -> None:
        if not self.args.here:
            shutil.copy(self.args.lifeboat, self.work / "disk/lifeboat")
        shutil.copy(SCRIPTS / "describe.sh", self.work / "disk")
        task = f"seed={self.machine.seed}\n{(SCRIPTS / 'live.sh').read_text()}"
        self.perform(self.guest("old"), "backup", task, self.disks("old"))

    def rescue(self) -> None:
        new = [image for image in self.machine.disks(self.work, "new") if image.stem.startswith("new")]
        empty(new, self.machine.new_bytes)
        device = "ide-cd" if self.machine.layout in ("cloud", "thin") else "usb-storage"
        medium = " -device qemu-xhci" + disk(self.work / "disk/kit.iso", device) + ",bootindex=0"
        console = self.guest("new").start("rescue", self.disks("new") + self.with_work() + medium, self.answers())
        # What remains on the screen: no colours, and no progress line.
        lines = [line.rsplit("\r", 1)[-1] for line in re.sub(r"\x1b\[[\d;]*[mK]", "", console).split("\r\n")]
        shown = "\n".join(lines).partition("This is the rescue system")[2]
        ending = [f"{NEW_NETWORK}.50/24", "Backups:  resume by themselves"] if self.args.here else []
        _, verdict, last_lines = shown.partition("lost is back")
        if not verdict or not all(part in last_lines for part in ending):
            raise Wrong(f"rescue:\n{shown[-6000:] or console[-6000:]}")
        if too_wide := [line for line in shown.splitlines() if len(line) > 80 and " " in line.strip()]:
            raise Wrong("rescue: these lines do not fit the screen:\n" + "\n".join(too_wide))

    def answers(self) -> list[tuple[str, str]]:
        answers = [("Press Enter", ""), ("Enter to restart", ""), ("(Enter:", ""), ("that encrypted disk", PASSPHRASE)]
        answers += [(f"Type its name (/dev/nvme{number}n1)", f"nvme{number}n1") for number in range(2)]
        return [*answers, ("Passphrase of the kit", (self.work / "disk/kit.pass").read_text().strip())]

    def with_kit(self, script: str) -> str:
        """Opens the kit in an empty home, and runs `script`."""
        home = Path(tempfile.mkdtemp(dir=self.work))
        places = {"LIFEBOAT_CONFIG": "lifeboat.toml", "LIFEBOAT_STATE_DIR": "state", "LIFEBOAT_CACHE_DIR": "cache", "HOME": ""}
        environment = {"PATH": os.environ["PATH"], **{name: str(home / place) for name, place in places.items()}}
        opening = f"tar xf {self.work}/disk/kit.tar; lifeboat-kit/lifeboat kit open --passphrase-file {self.work}/disk/kit.pass"
        return run("sh", "-exc", f"{opening}\n{script}", cwd=home, env={**environment, "AWS_EC2_METADATA_DISABLED": "true"})

    def drill(self) -> None:
        script = f"""
            lifeboat-kit/lifeboat drill --boot --dir {self.work} --check 'sh /root/.describe.sh | diff /root/.before -'
            lifeboat-kit/lifeboat drill show | grep 'rebuilt by its rescue system'
            lifeboat-kit/lifeboat drill report --format html | grep -c 'data:image/png;base64,iVBOR'
            lifeboat-kit/lifeboat status --refresh | grep booted"""
        (self.work / "drill.out").write_text(self.with_kit(script))

    def compare(self) -> None:
        guest, begun = self.guest("new"), time.time()
        waiting = (SCRIPTS / "resumed.sh").read_text() if self.args.here else "sleep 15"
        self.perform(guest, "compare", f"sh describe.sh > after\n{waiting}", self.disks("new"))
        before, after = (self.description(name) for name in ("before", "after"))
        if before != after:
            raise Wrong("it differs:\n" + "\n".join(difflib.unified_diff(before, after, lineterm="", n=0)))
        if guest.answer != "lost":
            raise Wrong(f"it does not answer on {guest.network}.50")
        if self.args.here:
            listing = json.loads(self.with_kit("lifeboat-kit/lifeboat snapshots --json").splitlines()[-1])
            *_, last_old, first_new = sorted(listing["snapshots"], key=lambda one: one["time"])
            if first_new["time"][0] < begun:
                raise Wrong("the bucket has no backup of the rebuilt machine")
            if first_new["machine"]["id"] != last_old["machine"]["id"]:
                raise Wrong("the rebuilt machine backs up as a second one of its name")

    def description(self, name: str) -> list[str]:
        """On another subnet, the addresses differ, and so do the files that have them."""
        text = (self.work / "disk" / name).read_text(errors="replace")
        if self.args.here:
            text = re.sub(r"(?m)^\d+ \d+ etc/(network/interfaces|resolv\.conf)$", "", text)
            text = text.replace(f" {OLD_NETWORK}.", f" {NEW_NETWORK}.") if name == "before" else text
        return text.splitlines()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("layouts", nargs="*", default=LAYOUTS, help=f"of {', '.join(LAYOUTS)} (default: all)")
    parser.add_argument("--lifeboat", type=Path, required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--here", action="store_true")
    parser.add_argument("--processors", type=int, default=2)
    parser.add_argument("--cache", type=Path, default=Path.home() / ".cache/lifeboat-ci/machine")
    parser.add_argument("--netboot", type=Path, default=NETBOOT, metavar="DIR", help="has the installer's linux and initrd.gz")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the disks and the logs there")
    parser.add_argument("--stages", nargs="+", choices=[*STAGES, "drill"], default=STAGES, help="with --keep, go on from an earlier run")
    parser.add_argument("--minio", type=Path, default=Path("/opt/lifeboat-ci/minio/bin"), metavar="DIR", help="has minio and mc")
    parser.add_argument("--rclone", type=Path, metavar="PROGRAM", help="with --here, reach MinIO through this rclone")
    args, wrong = parser.parse_args(), 0
    if args.here:
        # Debian's mirror is out of reach afterwards.
        for layout in args.layouts:
            run(SCRIPTS / "base.sh", args.cache, *{"cloud", "dracut"} & {layout})
        guest_bucket.leave_network()
    for layout in args.layouts:
        machine, times = Machine.drawn(layout, args.seed, args.here), []
        work = args.keep.resolve() / layout if args.keep else Path(tempfile.mkdtemp(prefix=f"lifeboat-{layout}-", dir="/var/tmp"))
        try:
            if "install" in args.stages:
                shutil.rmtree(work / "minio", ignore_errors=True)
            with guest_bucket.serving(args.minio, work / "minio") if args.here else nullcontext():
                for stage in args.stages:
                    begun = time.monotonic()
                    getattr(Site(machine, work, args), stage)()
                    times.append(f"{stage} {time.monotonic() - begun:.0f} s")
            result = "came back" if {"compare", "drill"} & set(args.stages) else "not compared"
        except Wrong as error:
            result, wrong = f"WRONG: {error}", wrong + 1
        finally:
            if not args.keep:
                shutil.rmtree(work)
        sizes = f"{machine.old_bytes // MIB} to {machine.new_bytes // MIB} MiB"
        print(f"{', '.join([layout, machine.firmware, f'by {machine.naming}', sizes, *times])}: {result}", flush=True)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
