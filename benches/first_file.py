"""For large.py: how long a machine without a cache waits for the first file of one host, by each way to it."""

import os
import re
import statistics
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from browse import Site
from bucket import Bucket
from measured import environment, remove

HOST, TWO = "host1", "data/000/00000/two"


def mounted(work: Path, child: subprocess.Popen[str]) -> None:
    assert child.stdout and child.stdout.readline()
    assert (work / "out" / HOST / "files/latest" / TWO).read_bytes() == b"ok"


def browsed(_: Path, child: subprocess.Popen[str]) -> None:
    assert child.stdout
    site = Site(child.stdout.readline().strip(), child.pid)
    assert HOST.encode() in site.get("").read()
    ids = re.findall(r"\bs=([0-9a-f]{32})", site.get(f"calendar?host={HOST}").read().decode())
    # The newest snapshots are of another job.
    assert site.get(f"download?s={ids[len(ids) // 2]}&path=/{TWO}").read() == b"ok"


def written(work: Path, child: subprocess.Popen[str]) -> None:
    while not any("file" in names for _, _, names in os.walk(work / "out")):
        if child.poll() is not None:
            raise SystemExit(f"{child.args!r} has written no file")
        time.sleep(0.1)


WAYS: dict[str, Callable[[Path, subprocess.Popen[str]], None]] = {
    "mount out --json": mounted,
    "browse": browsed,
    f"rescue {HOST} --target out": written,
    f"drill {HOST} --dir out": written,
}


def measure(work: Path, lifeboat: Path, bucket: Bucket, rounds: int) -> None:
    """Prints the median of the times, and the requests and bytes of the last round."""
    for line, wait in WAYS.items():
        times = []
        for _ in range(rounds):
            remove(work, "out", "cache", "state")
            (work / "out").mkdir()
            bucket.asked.clear()
            bucket.sent.clear()
            words, began = [str(lifeboat), "--repo", bucket.url, *line.split()], time.monotonic()
            pipe, nowhere = subprocess.PIPE, subprocess.DEVNULL
            with subprocess.Popen(words, env=environment(work), cwd=work, stdin=nowhere, stdout=pipe, stderr=nowhere, text=True) as child:
                try:
                    wait(work, child)
                    times.append(time.monotonic() - began)
                    cost = f"fetched {bucket.sent.total() / 1e6:.1f} MB, {dict(bucket.asked)}"
                finally:
                    child.terminate()
                    child.communicate()
        print(f"first file by {line.split()[0]}: {statistics.median(times):.2f} s, {cost}", flush=True)
