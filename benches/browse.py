#!/usr/bin/env python3
"""Measures the pages of `lifeboat browse`, and its downloads beside `lifeboat cat`.

    python3 benches/browse.py --work DIR --lifeboat target/release/lifeboat [--weed PATH --delay 50]

`pages`: 30 daily snapshots of a folder of 200,000 files, of which ten change each day. Each page is the first that
a new process serves, and is then asked for again. `download`: one file, half of which compresses, is read by this
script from the pipe of `cat` and from the site; a first round, which is not timed, compares the bytes.

With `--weed`, the repositories are served by SeaweedFS behind the delaying proxy of remote.py. They are made once
and kept in DIR. The key is an age identity, for a passphrase would take more memory than all else. Tables show medians.
"""

import argparse
import datetime
import hashlib
import http.client
import io
import json
import random
import shutil
import statistics
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import cast
from urllib.parse import quote, urlsplit

import mount
import remote

FILES = 200_000
DAYS = 30


class Lifeboat(mount.Tool):
    def environment(self) -> dict[str, str]:
        environment = super().environment() | {"LIFEBOAT_IDENTITY_FILE": str(self.area / "identity")}
        del environment["LIFEBOAT_PASSPHRASE"]
        return environment

    def start(self, *words: str) -> subprocess.Popen[bytes]:
        pipe, nowhere = subprocess.PIPE, subprocess.DEVNULL
        return subprocess.Popen([self.program, *words], env=self.environment(), stdout=pipe, stderr=nowhere)


@dataclass
class Site:
    link: str
    process: int

    def get(self, page: str) -> http.client.HTTPResponse:
        link = urlsplit(self.link)
        connection = http.client.HTTPConnection(link.netloc)
        connection.request("GET", link.path + page, headers={"Cookie": link.query.replace("token", "lifeboat")})
        response = connection.getresponse()
        assert response.status == 200, (page, response.status)
        return response


@contextmanager
def serving(tool: Lifeboat) -> Iterator[Site]:
    with tool.start("browse") as child:
        try:
            assert child.stdout
            yield Site(child.stdout.readline().decode().strip(), child.pid)
        finally:
            child.terminate()


def prepare(tool: Lifeboat, part: str, mebibytes: int) -> None:
    shutil.rmtree(tool.area, ignore_errors=True)
    source, identity, generator = tool.area / "source", tool.area / "identity", random.Random(7)
    (source / "mail").mkdir(parents=True)
    mount.run("age-keygen", "-o", identity)
    tool.run("init", "--recipient", subprocess.check_output(["age-keygen", "-y", identity], text=True).strip())
    if part == "download":
        with open(source / "data", "wb") as out:
            pieces = (generator.randbytes(1 << 19) + generator.randbytes(1 << 18).hex().encode() for _ in range(mebibytes))
            out.writelines(pieces)
        tool.run("backup", source)
    else:
        for day in range(DAYS):
            for number in [123_456, *generator.sample(range(FILES), 9)] if day else range(FILES):
                (source / f"mail/{number:06}.eml").write_bytes(generator.randbytes(200))
            date = datetime.date(2026, 1, 1) + datetime.timedelta(day)
            tool.run("backup", source, "--host", "mail1", "--time", str(date))
    shutil.rmtree(source)
    (tool.area / "ready").touch()


def pages_round(tool: Lifeboat, spot: str, figures: mount.Figures) -> None:
    pages = {
        "hosts": ("", "mail1"),
        "calendar": ("calendar?host=mail1", "January"),
        "folder above": (f"folder?{spot}", "mail"),
        "folder": (f"folder?{spot}/mail", "000199.eml"),
        "folder, in the middle": (f"folder?{spot}/mail&from=123456", "123457.eml"),
        "versions": (f"versions?{spot}/mail/123456.eml", "2026-01-02"),
        "changes": (f"changes?{spot}", "123456.eml"),
        "search": (f"search?{spot}&q=12345", "012345.eml"),
        "growth": (f"growth?{spot}", "KiB added"),
    }
    for name, (page, expected) in pages.items():
        with serving(tool) as site:
            for turn in ("first", "again"):
                began = time.monotonic()
                assert expected in site.get(page).read().decode(), name
                figures.setdefault(f"{name}, {turn}, ms", []).append(1000 * (time.monotonic() - began))


def drain(stream: io.BufferedIOBase) -> float:
    """Reads to the end, and returns the MB."""
    buffer = bytearray(1 << 20)
    return sum(iter(lambda: stream.readinto(buffer), 0)) / 1e6


def download_round(tool: Lifeboat, spot: str, figures: mount.Figures) -> None:
    cat = ("cat", f"latest:{tool.area}/source/data")
    if not figures:
        with tool.start(*cat) as child, serving(tool) as site:
            streams = (cast(io.BufferedIOBase, child.stdout), site.get(f"download?{spot}/data"))
            assert len({hashlib.file_digest(stream, "sha1").digest() for stream in streams}) == 1
    began = time.monotonic()
    with tool.start(*cat) as child:
        size = drain(cast(io.BufferedIOBase, child.stdout))
    figures.setdefault("cat, MB/s", []).append(size / (time.monotonic() - began))
    for name, end in {"file": "/data", "tar": "&as=tar", "zip": "&as=zip"}.items():
        began = time.monotonic()
        with serving(tool) as site:
            assert drain(site.get(f"download?{spot}{end}")) >= size
            figures.setdefault(f"{name}, MB/s", []).append(size / (time.monotonic() - began))
            figures.setdefault(f"{name}, MB of memory", []).append(mount.peak_megabytes(site.process))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--lifeboat", type=Path, required=True)
    parser.add_argument("--weed", type=Path)
    parser.add_argument("--delay", type=float, default=50, help="milliseconds a round trip, with --weed")
    parser.add_argument("--part", default="pages,download")
    parser.add_argument("--mebibytes", type=int, default=4096, help="the size of the download")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    work = options.work.absolute()
    weed = remote.Weed(options.weed, work / "weed") if options.weed else None
    try:
        for part in options.part.split(","):
            tool = Lifeboat("lifeboat", options.lifeboat.absolute(), work / part / "lifeboat")
            if not (tool.area / "ready").exists():
                prepare(tool, part, options.mebibytes)
            if weed:
                tool.upload(weed.port)
                tool.port = remote.Proxy(weed.port, options.delay).port
            newest = json.loads(tool.start("snapshots", "--json").communicate()[0])["snapshots"][-1]["id"]
            spot = f"s={newest}&path={quote(str(tool.area / 'source'))}"
            figures: mount.Figures = {}
            for _ in range(options.rounds):
                (pages_round if part == "pages" else download_round)(tool, spot, figures)
            for step, values in figures.items():
                each = " ".join(f"{value:.0f}" for value in values)
                print(f"{step:36} {statistics.median(values):6.0f}   ({each})", flush=True)
    finally:
        if weed:
            weed.stop()


if __name__ == "__main__":
    main()
