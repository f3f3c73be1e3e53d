"""For `remote.py --mode line`: MinIO behind a line of 400 Mbit/s, restored from without a cache.

    python3 benches/remote.py --mode line --work /dev/shm/b --lifeboat PATH --minio PATH --tool lifeboat,restic --tree DIR

- `aged`: a copy of `--tree` after 100 backups that each append to 2 % of its files, against a fresh backup of the same files.
- `pruned`: the same, with `forget` and `prune` after each backup. They keep the newest 30 snapshots.
- `fill`: the share of the line that 1 GiB of random bytes fills at 5, 50 and 150 ms.
- `narrow`: the same at 50 ms, if one connection carries only 40 Mbit/s.
- `loopback`: a restore of 2 GiB without the line, against `rclone copy --ignore-checksum` of the same files.
- `memory`: the peaks of a backup and a restore of those 2 GiB and of `--kernel`, over the line at 50 ms.

The old repositories are made without the line, and are kept in `--work` for the next run. The tools take turns, and every
restore is compared with its source. `--program before=PATH --tool lifeboat,before` compares two builds.
"""

import argparse
import os
import random
import shutil
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import measured

LINE_BYTES_PER_SECOND = 50e6
NIGHTS, NIGHTS_KEPT = 100, 30
KEY, BUCKET = "lifeboatbench", "bench"


@dataclass
class Link:
    """One direction of a line or of a connection, which carries one piece after the other."""

    bytes_per_second: float
    carried_bytes: int = 0
    busy_until: float = 0.0

    def carry(self, size: int, ready_at: float) -> float:
        """The time at which the last of `size` bytes has passed."""
        self.carried_bytes += size
        self.busy_until = max(self.busy_until, ready_at) + size / self.bytes_per_second
        return self.busy_until


@dataclass
class Line:
    """What all connections of a proxy share."""

    connection_bytes_per_second: float = LINE_BYTES_PER_SECOND
    up: Link = field(default_factory=lambda: Link(LINE_BYTES_PER_SECOND))
    down: Link = field(default_factory=lambda: Link(LINE_BYTES_PER_SECOND))


# Takes the server's port, a delay in milliseconds and a line. Returns the port of a proxy.
type StartProxy = Callable[[int, float, Line], int]


@dataclass
class Tool:
    name: str
    program: Path
    work: Path

    def run(self, port: int, repository: str, *words: object) -> measured.Cost:
        endpoint, prefix = f"http://127.0.0.1:{port}", f"{self.name}-{repository}"
        if self.name == "restic":
            address = f"s3:{endpoint}/{BUCKET}/{prefix}"
        else:
            address = f"s3://{BUCKET}/{prefix}?endpoint={endpoint}&region=us-east-1"
        settings = ["-u", "LIFEBOAT_IDENTITY_FILE", "LIFEBOAT_PASSPHRASE=bench", f"AWS_ACCESS_KEY_ID={KEY}", f"AWS_SECRET_ACCESS_KEY={KEY}"]
        return measured.run(self.work, "env", *settings, self.program, *words, "--repo", address)

    def restore(self, port: int, repository: str, source: Path) -> measured.Cost:
        measured.remove(self.work, "cache", "state", "out")
        cost = self.run(port, repository, "restore", f"latest:{source}", "--target", "out")
        subprocess.run(["diff", "-r", "--no-dereference", source, self.work / "out"], check=True)
        measured.remove(self.work, "out")
        return cost

    def forget_and_prune(self, port: int, repository: str) -> None:
        self.run(port, repository, "forget", "--keep-last", NIGHTS_KEPT)
        self.run(port, repository, "prune")


class Series:
    def __init__(self, options: argparse.Namespace, tools: list[Tool], port: int, start_proxy: StartProxy) -> None:
        self.options, self.tools, self.port, self.start_proxy = options, tools, port, start_proxy
        self.work: Path = options.work / "line"

    def in_turns(self, measure: Callable[[Tool], tuple[float, ...]]) -> Iterator[tuple[str, list[float]]]:
        """The name of each tool, and the medians of what `measure` returns."""
        rounds = [[measure(tool) for tool in self.tools] for _ in range(self.options.rounds)]
        for tool, rows in zip(self.tools, zip(*rounds)):
            yield tool.name, [statistics.median(column) for column in zip(*rows)]

    def random_files(self, gibibytes: int) -> Path:
        source = self.work / f"sources/random-{gibibytes}"
        source.mkdir(parents=True, exist_ok=True)
        for file in (source / str(number) for number in range(4 * gibibytes)):
            if not file.exists():
                file.write_bytes(os.urandom(1 << 28))
        return source

    def there_and_back(self, tool: Tool, port: int, source: Path) -> tuple[measured.Cost, measured.Cost]:
        """A first backup and its restore, in a repository that is then removed."""
        name = f"once-{time.monotonic_ns()}"
        tool.run(self.port, name, "init")
        costs = tool.run(port, name, "backup", source), tool.restore(port, name, source)
        measured.remove(self.work / "minio" / BUCKET, f"{tool.name}-{name}")
        return costs

    def age(self, tool: Tool, name: str) -> Path:
        """Makes the repositories `name` and `name`-fresh, unless they are there. Returns their source."""
        source, done = tool.work / name / "tree", tool.work / f"{name}.done"
        if done.exists():
            return source
        measured.remove(self.work / "minio" / BUCKET, f"{tool.name}-{name}", f"{tool.name}-{name}-fresh")
        measured.remove(tool.work, name, "cache", "state")
        shutil.copytree(self.options.tree, source, symlinks=True)
        files = sorted(file for file in source.rglob("*") if file.is_file() and not file.is_symlink())
        generator = random.Random(1)
        tool.run(self.port, name, "init")
        for night in range(NIGHTS):
            for file in generator.sample(files, len(files) // 50):
                with file.open("a") as opened:
                    print(night, file=opened)
            tool.run(self.port, name, "backup", source)
            if name == "pruned":
                tool.forget_and_prune(self.port, name)
        tool.run(self.port, f"{name}-fresh", "init")
        tool.run(self.port, f"{name}-fresh", "backup", source)
        done.touch()
        return source

    def aged(self, name: str) -> None:
        line = Line()
        port = self.start_proxy(self.port, 50, line)

        def restore(tool: Tool, repository: str) -> tuple[float, float]:
            source, before = self.age(tool, name), line.up.carried_bytes + line.down.carried_bytes
            seconds = tool.restore(port, repository, source).seconds
            return seconds, (line.up.carried_bytes + line.down.carried_bytes - before) / 1e6

        for tool, (new, new_mb, old, old_mb) in self.in_turns(lambda tool: restore(tool, f"{name}-fresh") + restore(tool, name)):
            ratios = f"{old / new:.2f} times the time, {old_mb / new_mb:.2f} times the bytes"
            print(f"{name}, {tool}: {old:.2f} s, {old_mb:.0f} MB; fresh {new:.2f} s, {new_mb:.0f} MB; {ratios}", flush=True)

    def fill(self, delay_ms: float, line: Line) -> None:
        port, source = self.start_proxy(self.port, delay_ms, line), self.random_files(1)

        def measure(tool: Tool) -> tuple[float, ...]:
            up, down = self.there_and_back(tool, port, source)
            least_seconds = (1 << 30) / LINE_BYTES_PER_SECOND
            return least_seconds / up.seconds, up.peak_mb, least_seconds / down.seconds, down.peak_mb

        title = f"{delay_ms:g} ms, {line.connection_bytes_per_second * 8e-6:g} Mbit/s a connection"
        for tool, (up, up_mb, down, down_mb) in self.in_turns(measure):
            print(f"{title}, {tool}: up {up:.0%}, peak {up_mb:.0f} MB; down {down:.0%}, peak {down_mb:.0f} MB", flush=True)

    def loopback(self) -> None:
        source, name = self.random_files(2), f"loopback-{time.monotonic_ns()}"
        remote = f":s3,provider=Minio,access_key_id={KEY},secret_access_key={KEY},endpoint='http://127.0.0.1:{self.port}':{BUCKET}/{name}"
        measured.run(self.work, "rclone", "copy", source, remote)
        for tool in self.tools:
            tool.run(self.port, name, "init")
            tool.run(self.port, name, "backup", source)

        def measure(tool: Tool) -> tuple[float, ...]:
            copy = measured.run(self.work, "rclone", "copy", "--ignore-checksum", remote, "out")
            measured.remove(self.work, "out")
            cost = tool.restore(self.port, name, source)
            return copy.seconds, cost.seconds, cost.peak_mb

        for tool_name, (copy, seconds, peak) in self.in_turns(measure):
            print(f"loopback, {tool_name}: {seconds:.2f} s, peak {peak:.0f} MB; rclone {copy:.2f} s ({copy / seconds:.2f})", flush=True)
        measured.remove(self.work / "minio" / BUCKET, name, *(f"{tool.name}-{name}" for tool in self.tools))

    def memory(self, source: Path) -> None:
        port = self.start_proxy(self.port, 50, Line())
        for tool, (up, down) in self.in_turns(lambda tool: tuple(cost.peak_mb for cost in self.there_and_back(tool, port, source))):
            print(f"peak with {source.name}, {tool}: backup {up:.0f} MB, restore {down:.0f} MB", flush=True)

    def row(self, name: str) -> None:
        match name:
            case "aged" | "pruned":
                self.aged(name)
            case "fill":
                for delay_ms in (5, 50, 150):
                    self.fill(delay_ms, Line())
            case "narrow":
                self.fill(50, Line(LINE_BYTES_PER_SECOND / 10))
            case "loopback":
                self.loopback()
            case "memory":
                for source in filter(None, [self.options.kernel, self.random_files(2)]):
                    self.memory(source.absolute())
            case _:
                raise SystemExit(f"there is no row {name}")


def start_minio(program: Path, data: Path, port: int) -> subprocess.Popen[bytes]:
    (data / BUCKET).mkdir(parents=True, exist_ok=True)
    environment = {"HOME": str(data.parent), "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": KEY, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
    words = [str(program), "server", str(data), "--address", f"127.0.0.1:{port}"]
    server = subprocess.Popen(words, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while server.poll() is None:
        time.sleep(1)
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return server
    raise SystemExit("MinIO does not start")


def measure(options: argparse.Namespace, programs: dict[str, Path], port: int, start_proxy: StartProxy) -> None:
    tools = [Tool(name, Path(program), options.work / "line" / name) for name, program in programs.items()]
    series = Series(options, tools, port, start_proxy)
    with start_minio(options.minio, series.work / "minio", port) as server:
        try:
            for name in options.rows.split(","):
                series.row(name)
        finally:
            server.kill()
