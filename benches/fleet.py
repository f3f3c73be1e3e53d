#!/usr/bin/env python3
"""Measures a warm refresh of the view of 1,000 hosts with 100 snapshots each, in a bucket 50 ms away.

    LIFEBOAT_BENCH_FLEET=DIR cargo test --test suite a_thousand_hosts -- --ignored
    python3 benches/fleet.py --work DIR --lifeboat target/release/lifeboat [--delay 50] [--rounds 5]

The first command makes the repository in a directory. This script serves it as a bucket, with
pages of 1,000 objects, and answers each request after the delay. Before each round, `--new` hosts get a snapshot that
the cache does not have. The cache is filled from the directory, which saves 100,000 requests, and then moved.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import time
from pathlib import Path

from bucket import Bucket


def lifeboat(args: argparse.Namespace, repository: str, *words: str) -> tuple[float, float, str]:
    """Runs a command, and returns its seconds, its peak memory in MB and its output."""
    variables = {
        "LIFEBOAT_REPO": repository,
        "LIFEBOAT_IDENTITY_FILE": str(args.work / "identity"),
        "LIFEBOAT_STATE_DIR": str(args.work / ("state" if repository.startswith("s3://") else "local-state")),
        "LIFEBOAT_CACHE_DIR": str(args.work / "cache"),
        "LIFEBOAT_CONFIG": "/dev/null",
        "AWS_ACCESS_KEY_ID": "bench",
        "AWS_SECRET_ACCESS_KEY": "bench",
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    began = time.monotonic()
    with subprocess.Popen([args.lifeboat, *words], env=variables, stdout=subprocess.PIPE, text=True) as child:
        output = child.stdout.read() if child.stdout else ""
        _, status, usage = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
    if child.returncode != 0:
        raise SystemExit(f"lifeboat {' '.join(words)} ended with {child.returncode}")
    return time.monotonic() - began, usage.ru_maxrss / 1000, output


def withhold(args: argparse.Namespace) -> list[Path]:
    """Moves the newest snapshots of some hosts out of the repository, and returns where they belong."""
    hosts = sorted((args.work / "repo/snapshots").glob("host*"))[: args.new * args.rounds]
    files = [max(host.iterdir(), key=lambda file: file.stat().st_mtime_ns) for host in hosts]
    (args.work / "withheld").mkdir()
    for file in files:
        file.rename(args.work / "withheld" / file.name)
    return files


def warm(args: argparse.Namespace, bucket: Bucket, url: str) -> None:
    """Fills the bucket's cache from the directory."""
    lifeboat(args, str(args.work / "repo"), "host", "list")
    (local,) = (args.work / "cache").iterdir()
    bucket.scan()
    everything, bucket.keys = bucket.keys, [key for key in bucket.keys if "host" not in key]
    lifeboat(args, url, "host", "list")
    (remote,) = set((args.work / "cache").iterdir()) - {local}
    shutil.copytree(local, remote, dirs_exist_ok=True)
    shutil.rmtree(local)
    bucket.keys = everything
    lifeboat(args, url, "status", "--refresh")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--lifeboat", required=True)
    parser.add_argument("--delay", type=float, default=50, help="milliseconds until a request is answered")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--new", type=int, default=42, help="new snapshots a round: an hour of nightly backups")
    args = parser.parse_args()
    args.work = args.work.resolve()
    for name in ("cache", "state", "local-state"):
        shutil.rmtree(args.work / name, ignore_errors=True)
    bucket = Bucket(args.work / "repo", args.delay)
    url = bucket.url
    withheld, times = withhold(args), []
    try:
        warm(args, bucket, url)
        for _ in range(args.rounds):
            for file in [withheld.pop() for _ in range(args.new)]:
                (args.work / "withheld" / file.name).rename(file)
            bucket.scan()
            bucket.asked.clear()
            seconds, memory, output = lifeboat(args, url, "status", "--refresh", "--json")
            snapshots = json.loads(output)["repositories"][0]["snapshots"]
            if snapshots != sum(key.startswith("snapshots/") for key in bucket.keys):
                raise SystemExit(f"the view has {snapshots} snapshots, and the bucket another number")
            print(f"{seconds:.2f} s, {memory:.0f} MB, {snapshots} snapshots, {dict(bucket.asked)}", flush=True)
            times.append(seconds)
    finally:
        for file in withheld:
            (args.work / "withheld" / file.name).rename(file)
        (args.work / "withheld").rmdir()
    print(f"median: {statistics.median(times):.2f} s")


if __name__ == "__main__":
    main()
