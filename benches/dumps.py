#!/usr/bin/env python3
"""Measures the space of 30 nightly versions of a database in which 1 % of the rows change, beside restic and bupstash.

    python3 benches/dumps.py --work DIR --lifeboat target/release/lifeboat --text DIR --restic PATH [--bupstash PATH]

The rows are the lines of the files below `--text`, such as the kernel's Documentation, in an SQLite table. The cases are
its dump, its file, and the dump after gzip, in which no version resembles another. One repository is pruned every
night, and one only at the end. Every version is restored from both and compared.
"""

import argparse
import gzip
import hashlib
import random
import sqlite3
import statistics
from collections.abc import Iterator
from pathlib import Path

from measured import init, megabytes, remove, run


def versions(args: argparse.Namespace, case: str) -> Iterator[bytes]:
    files = sorted(file for file in args.text.rglob("*") if file.is_file())
    lines = [line for file in files for line in file.read_text(errors="replace").splitlines() if len(line) > 20]
    dice, database = random.Random(1), sqlite3.connect(":memory:")
    database.execute("create table notes (id integer primary key, changed integer, body text)")
    database.executemany("insert into notes values (null, 0, ?)", zip(lines))
    for night in range(args.nights):
        changes = [(night, dice.choice(lines), dice.randrange(len(lines))) for _ in range(len(lines) // 100)]
        database.executemany("update notes set changed = ?, body = ? where id = ?", changes)
        database.executemany("insert into notes values (null, ?, ?)", [change[:2] for change in changes[::10]])
        database.commit()
        if case == "file":
            yield database.serialize()
        else:
            query = "select group_concat(id || char(9) || changed || char(9) || body, char(10)) from notes"
            dump = database.execute(query).fetchone()[0].encode()
            yield gzip.compress(dump, 1) if case == "gzip" else dump


def restore_seconds(args: argparse.Namespace, work: Path, hashes: list[bytes]) -> str:
    seconds = []
    for back, expected in enumerate(reversed(hashes)):
        remove(work, "out")
        seconds.append(run(work, args.lifeboat, "restore", f"latest~{back}", "--target", "out").seconds)
        if hashlib.sha256(next((work / "out").rglob("database")).read_bytes()).digest() != expected:
            raise SystemExit(f"latest~{back} differs")
    return f"an old one restores in {statistics.median(seconds[1:]):.3f} s, the newest in {seconds[0]:.3f} s"


def measure(args: argparse.Namespace, case: str) -> None:
    remove(args.work, case)
    names = ["source", "once", "nightly", "restic", "bupstash"]
    source, once, nightly, restic, bupstash = (args.work / case / name for name in names)
    source.mkdir(parents=True)
    backups = {once: [args.lifeboat, "backup"], nightly: [args.lifeboat, "backup"]}
    for work in backups:
        init(work, args.lifeboat)
    if args.restic:
        run(restic, args.restic, "init")
        backups[restic] = [args.restic, "backup"]
    if args.bupstash:
        run(bupstash, args.bupstash, "new-key", "-o", "identity")
        run(bupstash, args.bupstash, "init")
        backups[bupstash] = [args.bupstash, "put"]
    hashes, nightly_seconds = [], 0.0
    for version in versions(args, case):
        (source / "database").write_bytes(version)
        hashes.append(hashlib.sha256(version).digest())
        for work, command in backups.items():
            run(work, *command, source)
        nightly_seconds += run(nightly, args.lifeboat, "prune").seconds
    print(f"{case} of {megabytes(source):.0f} MB:", {work.name: round(megabytes(work / "repo"), 1) for work in backups})
    print(f"  not pruned: {restore_seconds(args, once, hashes)}")
    print(f"  nightly: {nightly_seconds / args.nights:.2f} s a prune; {restore_seconds(args, nightly, hashes)}")
    for turn in ["first", "second"]:
        cost = run(once, args.lifeboat, "prune")
        print(f"  {turn} prune: {cost.seconds:.2f} s, peak {cost.peak_mb:.0f} MB, leaves {megabytes(once / 'repo'):.1f} MB")
    print(f"  pruned once: {restore_seconds(args, once, hashes)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    peers = ["--restic", "--bupstash"]
    for name in ["--work", "--lifeboat", "--text", *peers]:
        parser.add_argument(name, type=lambda text: Path(text).resolve(), required=name not in peers)
    parser.add_argument("--nights", type=int, default=30)
    parser.add_argument("--case", default="dump,file,gzip")
    args = parser.parse_args()
    for case in args.case.split(","):
        measure(args, case)


if __name__ == "__main__":
    main()
