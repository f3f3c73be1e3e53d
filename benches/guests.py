"""A machine in QEMU that is used through its serial console, for `machines.py`."""

import shlex
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

OLD_NETWORK, NEW_NETWORK = "10.0.2", "10.0.3"
OLD_CARD, NEW_CARD = "52:54:00:0d:15:a5", "52:54:00:0e:e0:01"
LIMIT_SECONDS = 7200
STUCK = ["(initramfs)", "Kernel panic", "emergency mode", "KVM internal error", "No bootable", "UEFI Interactive Shell"]
# The menu that follows a failed rescue, and a question of the installer.
STUCK += ["What now?", "for help"]


class Wrong(Exception):
    """The machine has not come back."""


def run(*words: str | Path, cwd: Path | None = None, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(words, cwd=cwd, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise Wrong(f"{str(words)[:200]} ends with {done.returncode}:\n{done.stdout[-6000:]}")
    return done.stdout


def disk(image: Path, device: str = "virtio-blk-pci") -> str:
    name = image.stem
    return f" -drive if=none,id={name},format=raw,cache=unsafe,file={image} -device {device},drive={name},serial={name.upper()}"


@dataclass
class Guest:
    """`firmware` is bios, uefi or secure. Each start has fresh variables, so the firmware has no entry for any disk."""

    work: Path
    firmware: str
    processors: int
    card: str = f"virtio-net-pci,addr=0x10,mac={OLD_CARD}"
    is_closed: bool = True
    network: str = OLD_NETWORK
    has_ssh: bool = False
    answer: str = ""

    def start(self, name: str, devices: str, answers: Iterable[tuple[str, str]], is_called: bool = False) -> str:
        """Runs until the machine is off or stuck, and returns its console.

        With `is_called`, `answer` is what the address .50 of its network says: on port 7, or with `has_ssh` after a login.
        """
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        # Without the processor's help, KVM may start, but runs no ordinary kernel.
        kvm = "-accel kvm" if {"vmx", "svm"} & set(Path("/proc/cpuinfo").read_text().split()) else ""
        words = f"qemu-system-x86_64 -machine q35 {kvm} -accel tcg -cpu Westmere -m 2048 -smp {self.processors} -nodefaults"
        words += f" -display none -no-reboot -serial stdio -device virtio-rng-pci -device {self.card},netdev=n,romfile="
        words += f" -netdev user,id=n,ipv6=off,restrict={'on' if self.is_closed else 'off'},net={self.network}.0/24"
        words += f",hostfwd=tcp:127.0.0.1:{port}-{self.network}.50:{22 if self.has_ssh else 7}"
        words += f",dhcpstart={NEW_NETWORK}.50" * (self.network == NEW_NETWORK)
        words += f" -uuid 00000000-0000-4000-8000-{self.card[-17:].replace(':', '')}"
        if self.firmware != "bios":
            ovmf = "/usr/share/OVMF/OVMF_{}_4M" + (".ms.fd" if self.firmware == "secure" else ".fd")
            shutil.copy(ovmf.format("VARS"), self.work / "variables")
            words += f" -drive if=pflash,format=raw,readonly=on,file={ovmf.format('CODE')}"
            words += f" -drive if=pflash,format=raw,file={self.work}/variables"
        console = self.work / f"{name}.console"
        attend(shlex.split(words + devices), console, dict(answers), lambda: self.call(port) if is_called else None)
        return console.read_bytes().decode(errors="replace")

    def call(self, port: int) -> None:
        if not self.answer and self.has_ssh:
            options = ["BatchMode=yes", "ConnectTimeout=30", "IdentitiesOnly=yes", "StrictHostKeyChecking=yes", "HostKeyAlias=lost"]
            options += [f"UserKnownHostsFile={self.work}/known_hosts", f"IdentityFile={self.work}/login"]
            words = ["ssh", "-nF", "none", "-p", str(port), *(f"-o{option}" for option in options), "root@127.0.0.1"]
            self.answer = subprocess.run([*words, "hostname && : > /run/called"], capture_output=True, text=True, check=False).stdout.strip()
        elif not self.answer:
            try:
                with socket.create_connection(("127.0.0.1", port), timeout=10) as line:
                    self.answer = line.recv(100).decode().strip()
            except OSError:
                pass


def attend(words: list[str], console: Path, answers: dict[str, str], meanwhile: Callable[[], None]) -> None:
    """Runs QEMU, and types each of the `answers` whenever its prompt appears."""
    with console.open("wb") as file, subprocess.Popen(words, stdin=subprocess.PIPE, stdout=file, stderr=file) as qemu:
        typed, end = dict.fromkeys(answers, 0), time.monotonic() + LIMIT_SECONDS
        while qemu.poll() is None:
            text = console.read_text(errors="replace")
            time.sleep(1)
            for prompt, answer in answers.items():
                if qemu.stdin and text.count(prompt) > typed[prompt]:
                    typed[prompt] += 1
                    qemu.stdin.write(f"{answer}\n".encode())
                    qemu.stdin.flush()
            meanwhile()
            if time.monotonic() > end or any(sign in text for sign in STUCK):
                qemu.kill()
