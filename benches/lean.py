"""Checks that a backup and a restore get by with little memory, and that they scale.

    python3 benches/lean.py confined --work DIR --lifeboat PATH [--weed PATH] [--corpus kernel,small]
    python3 benches/lean.py scale --work DIR --lifeboat PATH [--files 100000] [--mebibytes 128]

`confined` makes a first backup and a restore of each corpus of compare.py in a memory control group of 128 MB
without swap, with a passphrase and no option: to a directory, and with `--weed` to a bucket as well. DIR must be
on a disk, because files in memory count against the group. Without control groups, `--memory-limit` takes the
group's place and the peak resident size decides.

`scale` does the same for small files beside a large one, and for ten times as much, with `--memory-limit`. It fails
if the peak resident size exceeds the limit.

Every restore is compared with its source.
"""

import argparse
import os
import random
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import compare
import corpora
import remote

LIMIT_BYTES = 128_000_000
LIMIT = ["--memory-limit", str(LIMIT_BYTES)]
GROUPS = Path("/sys/fs/cgroup")
Figures = dict[str, dict[str, float]]


@contextmanager
def control_group() -> Iterator[list[str]]:
    """The words that run a command in a new group; none if there can be no group."""
    is_unified = (GROUPS / "cgroup.controllers").exists()
    group = (GROUPS if is_unified else GROUPS / "memory") / f"lifeboat-lean-{os.getpid()}"
    limit, swap = ("memory.max", "memory.swap.max") if is_unified else ("memory.limit_in_bytes", "memory.swappiness")
    words = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
    try:
        group.mkdir()
        (group / limit).write_text(str(LIMIT_BYTES))
        (group / swap).write_text("0")
    except OSError:
        words = []
    try:
        yield words
    finally:
        if group.exists():
            group.rmdir()


def there_and_back(options: argparse.Namespace, source: Path, port: int | None, confine: list[str]) -> Figures:
    """A first backup and a restore, to the bucket at `port` or else to a directory."""
    area, log = options.work / "run/lean", options.work / "lean.log"
    tool = remote.Remote("lifeboat", options.lifeboat, area, port)
    figures = {}
    for step in ("init", "backup", "restore"):
        command = tool.command(step, source, area / "out")
        if port is None:
            command[command.index("--repo") + 1] = area / "repository"
        figures[step] = compare.measure([*confine, *command, *([] if confine else LIMIT)], log, tool.environment)
        if not confine and figures[step]["peak_bytes"] > LIMIT_BYTES:
            sys.exit(f"the {step} of {source} took {figures[step]['peak_bytes']:,} bytes")
    if found := compare.difference(source, area / "out" / source.relative_to("/")):
        sys.exit(f"lifeboat restored another tree: {found}")
    shutil.rmtree(area)
    del figures["init"]
    return figures


def row(name: str, figures: Figures) -> None:
    cells = (f"{one['seconds']:.1f} s | {one['peak_bytes'] / 1e6:.0f} MB" for one in figures.values())
    print(f"| {name} | {' | '.join(cells)} |", flush=True)


def confined(options: argparse.Namespace) -> None:
    weed = remote.Weed(options.weed, options.work / "remote/weed") if options.weed else None
    stores: dict[str, int | None] = {"a directory": None} | ({"S3": weed.port} if weed else {})
    try:
        for name in options.corpus.split(","):
            corpus = corpora.ALL[name](options.work / "corpora" / name)
            corpus.ensure()
            corpus.switch(1)
            for store, port in stores.items():
                with control_group() as confine:
                    figures = there_and_back(options, corpus.path, port, confine)
                row(f"{name}, {store}{'' if confine else ', without a group'}", figures)
    finally:
        if weed:
            weed.stop()


def make_tree(root: Path, files: int, mebibytes: int) -> None:
    """Files of 1 to 4 KiB of text, a hundred in a directory, and one of random bytes."""
    shutil.rmtree(root, ignore_errors=True)
    source = random.Random(3)
    for number in range(files):
        folder = root / f"{number // 10_000}" / f"{number // 100}"
        if number % 100 == 0:
            folder.mkdir(parents=True)
        (folder / f"note-{number}.txt").write_text(source.randbytes(source.randrange(1 << 9, 1 << 11)).hex())
    with open(root / "large", "wb") as large:
        large.writelines(source.randbytes(1 << 20) for _ in range(mebibytes))


def scale(options: argparse.Namespace) -> None:
    tree = options.work / "run/tree"
    for times in (1, 10):
        make_tree(tree, times * options.files, times * options.mebibytes)
        row(f"{times * options.files:,} files, {times * options.mebibytes:,} MiB", there_and_back(options, tree, None, []))
    shutil.rmtree(tree)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=["confined", "scale"])
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--lifeboat", type=Path, required=True)
    parser.add_argument("--weed", type=Path, help="SeaweedFS")
    parser.add_argument("--corpus", default=",".join(corpora.ALL), help="a list (default: %(default)s)")
    parser.add_argument("--files", type=int, default=100_000)
    parser.add_argument("--mebibytes", type=int, default=128)
    options = parser.parse_args()
    options.work, options.lifeboat = options.work.resolve(), options.lifeboat.resolve()
    print("| | backup | peak | restore | peak |\n|---|--:|--:|--:|--:|")
    {"confined": confined, "scale": scale}[options.mode](options)


if __name__ == "__main__":
    main()
