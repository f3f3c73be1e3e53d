#!/usr/bin/env python3
"""Lifeboat beside restic, through the same rclone, on a WebDAV server behind a delay.

    over_rclone.py --lifeboat PROGRAM --restic PROGRAM --rclone PROGRAM --work /dev/shm/work SOURCE...

Both have their default settings and a passphrase, and restore without a cache. Every restore is compared with its source.
"""

import argparse
import shutil
import statistics
import subprocess
import sys
from pathlib import Path

import compare
import drive

# The seconds and the number of requests of each step.
Figures = dict[str, tuple[float, int]]


def one_round(tool: str, options: argparse.Namespace, source: Path) -> Figures:
    area = options.work / "round"
    shutil.rmtree(area, ignore_errors=True)
    (area / "served").mkdir(parents=True)
    server, port = drive.serve_webdav(options.rclone, area / "served")
    proxy = drive.Proxy(port, options.delay / 1000)
    (area / "rclone.conf").write_text(f"[dav]\ntype = webdav\nurl = {proxy.url}\n")
    environment = {"PATH": f"{options.rclone.parent}:/usr/bin:/bin", "HOME": str(area), "RCLONE_CONFIG": str(area / "rclone.conf")}
    environment |= {"RESTIC_PASSWORD": "bench", "LIFEBOAT_PASSPHRASE": "bench"}
    steps: dict[str, list[object]] = {
        "init": ["init"],
        "first backup": ["backup", source],
        "no change": ["backup", source],
        "restore": ["restore", f"latest:{source}", "--target", area / "out"],
    }
    figures: Figures = {}
    try:
        for step, words in steps.items():
            if step == "restore":
                shutil.rmtree(area / ".cache")
            proxy.requests.clear()
            taken = compare.measure([getattr(options, tool), "--repo", "rclone:dav:repo", *words], options.work / "log", environment)
            figures[step] = taken["seconds"], len(proxy.requests)
            (options.work / f"{tool}, {step}.requests").write_text("\n".join(proxy.requests))
    finally:
        proxy.shutdown()
        server.kill()
        server.wait()
    if subprocess.run(["diff", "-r", source, area / "out"], stdout=subprocess.DEVNULL, check=False).returncode:
        sys.exit(f"{tool} did not restore {source} as it was")
    shutil.rmtree(area)
    del figures["init"]
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in "lifeboat", "restic", "rclone", "work":
        parser.add_argument(f"--{name}", type=lambda text: Path(text).absolute(), required=True)
    parser.add_argument("--delay", type=float, default=50, help="milliseconds for each request")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("sources", type=lambda text: Path(text).absolute(), nargs="+")
    options = parser.parse_args()
    for source in options.sources:
        rounds = [{tool: one_round(tool, options, source) for tool in ("lifeboat", "restic")} for _ in range(options.rounds)]
        print(source)
        for step in rounds[0]["lifeboat"]:
            (own, own_requests), (peer, peer_requests) = (
                [statistics.median(one[tool][step][index] for one in rounds) for index in (0, 1)] for tool in ("lifeboat", "restic")
            )
            print(f"  {step}: {own:.2f} s in {own_requests:g} requests; restic {peer:.2f} s in {peer_requests:g} ({peer / own:.2f})", flush=True)


if __name__ == "__main__":
    main()
