"""Runs lifeboat, restic and bupstash on a repository in a working directory, and measures the process with GNU time."""

import os
import shutil
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Cost:
    seconds: float
    cpu_seconds: float
    peak_mb: float
    output: str


def environment(work: Path) -> dict[str, str]:
    return {
        "PATH": os.environ["PATH"],
        "LIFEBOAT_REPO": f"{work}/repo",
        "LIFEBOAT_IDENTITY_FILE": f"{work}/identity",
        "LIFEBOAT_STATE_DIR": f"{work}/state",
        "LIFEBOAT_CACHE_DIR": f"{work}/cache",
        "LIFEBOAT_CONFIG": "/dev/null",
        "RESTIC_REPOSITORY": f"{work}/repo",
        "RESTIC_CACHE_DIR": f"{work}/cache",
        "RESTIC_PASSWORD": "bench",
        "BUPSTASH_REPOSITORY": f"{work}/repo",
        "BUPSTASH_KEY": f"{work}/identity",
        "XDG_CACHE_HOME": f"{work}/cache",
        "AWS_ACCESS_KEY_ID": "bench",
        "AWS_SECRET_ACCESS_KEY": "bench",
        "AWS_EC2_METADATA_DISABLED": "true",
    }


def run(work: Path, *command: object) -> Cost:
    """Fails unless the command succeeds."""
    work.mkdir(parents=True, exist_ok=True)
    words = ["/usr/bin/time", "--format=%U %S %M", *map(str, command)]
    began = time.monotonic()
    done = subprocess.run(words, env=environment(work), cwd=work, capture_output=True, text=True, check=False)
    seconds = time.monotonic() - began
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(words[2:])} ended with {done.returncode}: {done.stdout[-2000:]}{done.stderr}")
    user, system, peak_kb = map(float, done.stderr.split()[-3:])
    return Cost(seconds, user + system, peak_kb * 1024 / 1e6, done.stdout)


def init(work: Path, lifeboat: Path) -> None:
    run(work, "age-keygen", "-o", "identity")
    run(work, lifeboat, "init", "--recipient", run(work, "age-keygen", "-y", "identity").output.strip())


def remove(work: Path, *names: str) -> None:
    for name in names:
        shutil.rmtree(work / name, ignore_errors=True)


def megabytes(folder: Path) -> float:
    return sum(file.stat().st_size for file in folder.rglob("*") if file.is_file()) / 1e6
