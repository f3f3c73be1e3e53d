#!/usr/bin/env python3
"""Measures a repository of 20 million chunks and 100,000 snapshots, in a bucket 50 ms away.

    python3 benches/large.py --work DIR --lifeboat target/release/lifeboat [--hosts 100] [--only file,host]
    python3 benches/large.py --work DIR --lifeboat target/release/lifeboat --restic PATH --hosts 20

`fill` makes the repository once, in 9 GB; each host then makes one real backup that the lookup table does not know.
`prune` and `check` work on the directory; the last `prune` joins each host's packs of trees.
With `--restic`, both tools instead back up 200,000 tiny files for each host,
which gives them the same number of chunks.

The chunks are tiny, so that the repository fits. With large files, restic would have about an eighth as many as lifeboat.
One file costs 16 bytes for each snapshot of the repository. Without a host, all snapshots and their redundant copies are listed too.
"""

import argparse
import json
import os
import statistics
import subprocess
from pathlib import Path

import first_file
from bucket import Bucket
from measured import init, remove, run

NIGHTS, CHUNKS = 1000, 200
TWO = "/data/000/00000/two"


class Series:
    def __init__(self, work: Path, args: argparse.Namespace) -> None:
        self.work, self.rounds = work, args.rounds
        self.bucket = Bucket(work / "repo", args.delay)
        self.bucket.scan()

    def measure(self, title: str, *command: object, is_warm: bool = False) -> None:
        """Prints the medians, and the requests and bytes of the last round."""
        costs = []
        for _ in range(self.rounds):
            remove(self.work, "out", *([] if is_warm else ["cache", "state"]))
            change(self.work)
            self.bucket.asked.clear()
            self.bucket.sent.clear()
            costs.append(run(self.work, *command))
        seconds, cpu, peak = map(statistics.median, zip(*((c.seconds, c.cpu_seconds, c.peak_mb) for c in costs)))
        parts = {name: round(size / 1e6, 1) for name, size in self.bucket.sent.items() if size > 50_000}
        print(f"{title}: {seconds:.2f} s, processor {cpu:.2f} s, peak {peak:.0f} MB", end=", ")
        print(f"fetched {self.bucket.sent.total() / 1e6:.1f} MB {parts}, {dict(self.bucket.asked)}", flush=True)

    def one_file(self, title: str, *command: object) -> None:
        self.measure(title, *command, "--target", "out")
        if [file.read_bytes() for file in (self.work / "out").rglob("two")] != [b"ok"]:
            raise SystemExit(f"{title}: the file was not restored")


def change(work: Path) -> None:
    (work / "small").mkdir(exist_ok=True)
    (work / "small/steady").write_text("the same every night")
    (work / "small/changing").write_bytes(os.urandom(10_000))


def night(args: argparse.Namespace) -> None:
    for host in range(args.hosts):
        change(args.work)
        run(args.work, args.lifeboat, "backup", "small", "--host", f"host{host}")


def generated(args: argparse.Namespace) -> None:
    work, lifeboat = args.work, args.lifeboat
    if not (work / "repo").exists():
        init(work, lifeboat)
        subprocess.run([*args.fill.split(), work, str(args.hosts), str(NIGHTS), str(CHUNKS)], check=True)
    for command in ["prune --no-regroup", "check", "prune"] if "upkeep" in args.only else []:
        cost = run(work, lifeboat, *command.split())
        each = cost.cpu_seconds * 1e6 / (args.hosts * NIGHTS * CHUNKS)
        print(f"{command}: {cost.seconds:.0f} s, {each:.1f} µs a chunk, peak {cost.peak_mb:.0f} MB", flush=True)
    if "upkeep" in args.only:
        night(args)
    series = Series(work, args)
    remote = [lifeboat, "--repo", series.bucket.url]
    if "file" in args.only:
        old = min((work / "repo/snapshots/host1").iterdir(), key=lambda file: file.stat().st_mtime_ns).name[:8]
        for name in ["latest@host1/files", old, "latest@host1/files~1", "latest@/files"]:
            series.one_file(f"one file of {name}", *remote, "restore", f"{name}:{TWO}")
    if "first" in args.only:
        first_file.measure(work, lifeboat, series.bucket, args.rounds)
    if "host" in args.only:
        series.measure("one host", *remote, "restore", "latest@host0/files", "--target", "out")
        if sum(file.stat().st_size for file in (work / "out").rglob("file")) != NIGHTS * CHUNKS * 4096:
            raise SystemExit("the host was not restored")
    if "backup" in args.only:
        series.measure("a small backup, no cache", *remote, "backup", "small", "--host", "host1")
        series.measure("a small backup, warm", *remote, "backup", "small", "--host", "host1", is_warm=True)
    if "bill" in args.only:
        series.rounds, series.bucket.delay = 1, 0
        series.measure("prune in the bucket, without the delay", *remote, "prune", is_warm=True)


def beside_restic(args: argparse.Namespace) -> None:
    ours, theirs, source = args.work / "lifeboat", args.work / "restic", args.work / "source"
    if not ours.exists():
        init(ours, args.lifeboat)
        run(theirs, args.restic, "init")
        for host in range(args.hosts):
            for folder in range(NIGHTS):
                (source / str(folder)).mkdir(parents=True, exist_ok=True)
                for file in range(CHUNKS):
                    with open(f"{source}/{folder}/{file}", "wb", buffering=0) as opened:
                        opened.write(os.urandom(16))
            (source / "two").write_text("ok")
            for work, program in [(ours, args.lifeboat), (theirs, args.restic)]:
                run(work, program, "backup", source, "--host", f"host{host}")
        remove(args.work, "source")
    for work, program in [(ours, args.lifeboat), (theirs, args.restic)]:
        for command in ["prune", "check"]:
            cost = run(work, program, command)
            print(f"{work.name} {command}: processor {cost.cpu_seconds:.1f} s, peak {cost.peak_mb:.0f} MB", flush=True)
    series = Series(ours, args)
    series.one_file("lifeboat", args.lifeboat, "--repo", series.bucket.url, "restore", f"latest@host1:{source}/two")
    series = Series(theirs, args)
    name = json.loads(run(theirs, args.restic, "snapshots", "--json").output)[1]["id"]
    remote = ["--repo", f"s3:http://127.0.0.1:{series.bucket.server_port}/bench", "-o", "s3.region=us-east-1"]
    series.one_file("restic", args.restic, *remote, "--no-lock", "restore", f"{name}:{source}", "--include", "/two")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ["--work", "--lifeboat", "--restic"]:
        parser.add_argument(name, type=lambda text: Path(text).resolve(), required=name != "--restic")
    parser.add_argument("--fill", default="cargo bench --profile dev --bench fill --", help="the generator's command")
    parser.add_argument("--hosts", type=int, default=100)
    parser.add_argument("--delay", type=float, default=50, help="milliseconds until a request is answered")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", type=lambda text: text.split(","), default="upkeep,file,first,host,backup,bill")
    args = parser.parse_args()
    (beside_restic if args.restic else generated)(args)


if __name__ == "__main__":
    main()
