#!/usr/bin/env python3
"""Lets a repository live through an hour of a busy company, and looks whether anything was lost.

    python3 benches/life.py --work DIR --lifeboat target/release/lifeboat --store directory --minutes 60
    python3 benches/life.py --work DIR --lifeboat … --store s3 --weed PATH
    python3 benches/life.py --work DIR --lifeboat … --store replicas
    python3 benches/life.py --work DIR --lifeboat … --store sftp    # or serve

Eight hosts, each with a writer's key, home, cache and state of its own, back up trees that change every few seconds.
Two keepers run `forget` and `prune` all the time, without patience for running backups in half of the runs. Any of these
processes may be killed (`kill -9`) at any moment. With `replicas` one of three directories after the other goes away, as
a disk does that is unplugged, and comes back. With `sftp` and `serve` all go through an OpenSSH on loopback, and
connections are cut at random; `serve` holds the hosts to a writer's rights and the keepers to a maintainer's.

Before each backup the host's tree is written down: kind, mode, time and a hash of each entry. At the end
- each snapshot that was acknowledged and is among the newest of its host must be there;
- each snapshot that is there, acknowledged or not, must restore as it was written down, and `check --read-data` pass;
- the repository may be 10 % larger than a fresh one with the same snapshots.

Each exit status that is not as promised is reported and makes the run fail. `DIR/log` has all that was printed.
"""

import argparse
import collections
import hashlib
import json
import os
import random
import shutil
import stat
import subprocess
import sys
import threading
import time
from pathlib import Path

import remote
import sshd

KEEP = 3
KILLED = 0.15  # The share of processes that are killed.


def entry_facts(path):
    """Kind, mode, time and contents of one entry, as far as a restore must bring them back."""
    facts = path.lstat()
    if stat.S_ISLNK(facts.st_mode):
        return ["link", os.readlink(path)]
    contents = hashlib.sha256(path.read_bytes()).hexdigest() if stat.S_ISREG(facts.st_mode) else "directory"
    return [contents, f"{facts.st_mode:o}", facts.st_mtime_ns]


def manifest(top):
    return {str(path.relative_to(top)): entry_facts(path) for path in [top, *top.rglob("*")]}


class Life:
    def __init__(self, options):
        self.options, self.faults, self.statuses = options, [], collections.Counter()
        self.work, self.over = options.work.resolve(), threading.Event()
        shutil.rmtree(self.work, ignore_errors=True)
        self.work.mkdir(parents=True)
        self.log, self.lock = open(self.work / "log", "a"), threading.Lock()
        self.weed = remote.Weed(options.weed, self.work / "weed") if options.store == "s3" else None
        # The default key exchange would take more processor time than the backups.
        cheap = "KexAlgorithms curve25519-sha256"
        self.sshd = sshd.Sshd(self.work / "sshd", remote.free_port(), cheap) if options.store in ("sftp", "serve") else None
        self.proxy = remote.Proxy(self.sshd.port) if self.sshd else None
        # 6: done, but a replica lacks it; 14: not now, while one is away.
        self.allowed = {0, 6, 14} if options.store == "replicas" else {0}
        self.trees, self.acknowledged = {}, []
        self.owner = self.identity("owner")
        self.must("owner", "init", "--recipient", self.owner)
        self.hosts = [f"host{number}" for number in range(options.hosts)]
        for host in self.hosts:
            self.must("owner", "key", "add", "--role", "writer", "--host", host, "--group", "all", "--recipient", self.identity(host))

    def configuration(self, name):
        if self.sshd:
            directory = self.work / "repository/a"
            role = {"host": f"writer --host {name} --quota 10G", "keep": "maintainer"}.get(name[:4], "all")
            is_served = self.options.store == "serve"
            self.sshd.authorize(name, f"{self.options.lifeboat.absolute()} serve --role {role} {directory}" if is_served else "")
            url = f"{'ssh' if is_served else 'sftp'}://server{directory}?ssh-config={self.sshd.client_config(name, self.proxy.port)}"
            return f'[repository.main]\nurl = "{url}"\n'
        if self.options.store == "s3":
            url = f"s3://{remote.BUCKET}/life?endpoint=http://127.0.0.1:{self.weed.port}&path-style=true&region=us-east-1"
            return f'[repository.main]\nurl = "{url}"\n'
        lines = ["[repository.main]", f'url = "{self.work}/repository/a"']
        for other in "bc" if self.options.store == "replicas" else "":
            lines += ["[[repository.main.replica]]", f'name = "{other}"', f'url = "{self.work}/repository/{other}"']
        return "\n".join(lines) + "\n"

    def identity(self, name):
        """Makes a configuration and an age identity for a host; the identity's public half."""
        area = self.work / name
        area.mkdir()
        (area / "lifeboat.toml").write_text(self.configuration(name))
        subprocess.run(["age-keygen", "-o", area / "identity"], check=True, capture_output=True)
        return subprocess.run(["age-keygen", "-y", area / "identity"], check=True, capture_output=True, text=True).stdout.strip()

    def run(self, name, *words, kill_within=0):
        """Exit status and output of a command on the host `name`; a status of -9 if it was killed within these seconds."""
        area = self.work / name
        environment = {
            "PATH": os.environ["PATH"], "HOME": str(area), "LIFEBOAT_CONFIG": str(area / "lifeboat.toml"),
            "LIFEBOAT_IDENTITY_FILE": str(area / "identity"), "LIFEBOAT_CACHE_DIR": str(area / "cache"),
            "LIFEBOAT_STATE_DIR": str(area / "state"), "AWS_ACCESS_KEY_ID": remote.KEY, "AWS_SECRET_ACCESS_KEY": remote.SECRET,
        }  # fmt: skip
        began = time.time()
        command = [self.options.lifeboat, *map(str, words)]
        child = subprocess.Popen(command, env=environment, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        killer = threading.Timer(random.uniform(0, kill_within), child.kill)
        if kill_within:
            killer.start()
        output, errors = child.communicate()
        killer.cancel()
        with self.lock:
            self.statuses[f"{words[0]} {child.returncode}"] += 1
            self.log.write(f"{began:.3f} +{time.time() - began:.3f} {name}: {' '.join(map(str, words))}: {child.returncode}\n{output}{errors}")
            self.log.flush()
        return child.returncode, output, errors

    def fault(self, text):
        with self.lock:
            self.faults.append(text)
        print(f"{time.strftime('%H:%M:%S')} FAULT {text}", flush=True)

    def must(self, name, *words, kill_within=0):
        """The output of a command that must succeed, or None if it was killed."""
        status, output, errors = self.run(name, *words, kill_within=kill_within)
        if status == -9 and kill_within:
            return None
        if status not in self.allowed:
            self.fault(f"{name}: {' '.join(map(str, words))}: status {status}: {errors.strip()[-600:]}")
            return None
        return output

    def change(self, top, generator):
        """Some files are new, some are as in an earlier state or on other hosts, some go."""
        for _ in range(generator.randint(1, 6)):
            folder = top / f"dir{generator.randrange(4)}"
            folder.mkdir(parents=True, exist_ok=True)
            path = folder / f"file{generator.randrange(12)}"
            if path.exists() and generator.random() < 0.3:
                path.unlink()
                continue
            common = random.Random(generator.randrange(60))
            size = int(common.lognormvariate(10, 1.5)) % 2_000_000
            path.write_bytes(common.randbytes(size) + (generator.randbytes(5000) if generator.random() < 0.5 else b""))
            path.chmod(generator.choice([0o600, 0o644, 0o755]))

    def host(self, name):
        """Backs up until it is over. A snapshot is known by its tag, for one that was killed has told nobody its id."""
        generator, top, number, usual = random.Random(f"{self.options.seed}{name}"), self.work / name / "tree", 0, 1.0
        while not self.over.is_set():
            number += 1
            self.change(top, generator)
            self.trees[name, number] = manifest(top)
            kill_within = usual * 1.5 if generator.random() < KILLED else 0
            began = time.monotonic()
            output = self.must(name, "backup", top, "--host", name, "--tag", number, "--json", kill_within=kill_within)
            if output is not None:
                usual = time.monotonic() - began
                self.acknowledged.append((name, number, json.loads(output)["snapshot"]))
            self.over.wait(generator.uniform(0, self.options.pause))

    def forget_words(self) -> list:
        """Thins the hosts that have a snapshot; `forget` refuses the name of any other."""
        hosts = sorted({name for name, _, _ in self.acknowledged})
        return ["forget", "--keep-last", KEEP, "--force", *(f"--host={host}" for host in hosts)]

    def keeper(self, name):
        """Forgets and prunes until it is over."""
        generator, usual = random.Random(f"{self.options.seed}{name}"), {"forget": 1.0, "prune": 2.0}
        # Without any snapshot, `prune` rightly refuses.
        while not self.acknowledged and not self.over.wait(0.1):
            pass
        while not self.over.is_set():
            patience = ["--grace-period", "0s"] if generator.random() < 0.5 else []
            repack = ["--max-unused", "5%"] if generator.random() < 0.5 else []
            for words in (self.forget_words(), ["prune", *patience, *repack]):
                kill_within = usual[words[0]] * 1.5 if generator.random() < KILLED else 0
                began = time.monotonic()
                if self.must(name, *words, kill_within=kill_within) is not None:
                    usual[words[0]] = time.monotonic() - began

    def unplug(self):
        """Takes one replica after the other away for a while."""
        while not self.over.is_set():
            for name in "abc":
                here, away = self.work / "repository" / name, self.work / f"away-{name}"
                here.rename(away)
                self.over.wait(random.uniform(3, 20))
                if here.exists():
                    self.fault(f"something was written to {here} while its disk was away")
                    shutil.rmtree(here)
                away.rename(here)
                self.over.wait(random.uniform(5, 30))

    def cut(self):
        """Cuts some open connection every second or so, and now and then all of them."""
        def some():
            chosen = list(self.proxy.open)
            chosen = chosen if random.random() < 0.05 else random.sample(chosen, min(len(chosen), 1))
            # The proxy has two sockets for a connection.
            self.statuses["connections cut"] += (len(chosen) + 1) // 2
            [remote.abort(one) for one in chosen]

        while not self.over.wait(random.uniform(0, 2 * self.options.cut)):
            self.proxy.loop.call_soon_threadsafe(some)

    def stored_bytes(self, repository):
        """Length of all objects, on a disk also of those that the program does not know of."""
        if "/" in repository:
            files = [path for path in Path(repository).rglob("*") if path.is_file()]
            # The drafts of killed uploads are swept after five minutes, and the last ones are younger.
            is_young = lambda path: path.name.startswith("write-") and time.time() - path.stat().st_mtime < 600
            return sum(path.stat().st_size for path in files if not (self.sshd and is_young(path)))
        sizes = json.loads(self.must("owner", "stats", "--json", "--repo", repository))["repository"]
        return sizes["pack_bytes"] + sizes["segment_bytes"] + sizes["snapshot_bytes"]

    def live(self):
        for name in ("keeper1", "keeper2"):
            self.must("owner", "key", "add", "--role", "restorer", "--recipient", self.identity(name))
        tasks = [(self.host, name) for name in self.hosts] + [(self.keeper, "keeper1"), (self.keeper, "keeper2")]
        tasks += [(lambda _: self.unplug(), "")] if self.options.store == "replicas" else []
        tasks += [(lambda _: self.cut(), "")] if self.proxy else []
        threads = [threading.Thread(target=task, args=[name]) for task, name in tasks]
        [thread.start() for thread in threads]
        time.sleep(self.options.minutes * 60)
        self.over.set()
        [thread.join() for thread in threads]
        print(", ".join(f"{what}: {count}" for what, count in sorted(self.statuses.items())), flush=True)

    def judge(self):
        if self.options.store == "replicas":
            self.must("owner", "replica", "sync")
        self.allowed = {0}
        self.must("owner", *self.forget_words())
        self.must("owner", "prune", "--grace-period", "0s", "--max-unused", "5%")
        listed = json.loads(self.must("owner", "snapshots", "--json") or '{"snapshots": []}')["snapshots"]
        # A backup that a collection overtook may leave two snapshots, which both count.
        ids = {one["id"] for one in listed}
        for name, number, snapshot in self.acknowledged:
            newer = sum(one["host"] == name and int(one["tags"][0]) > number for one in listed)
            if newer < KEEP and snapshot not in ids:
                self.fault(f"{snapshot} of {name} ({number}) was acknowledged and is gone")
        for one in listed:
            name, number, snapshot = one["host"], int(one["tags"][0]), one["id"]
            out = self.work / "out"
            self.must("owner", "restore", f"{snapshot}:{self.work / name / 'tree'}", "--target", out)
            expected, found = self.trees[name, number], manifest(out) if out.exists() else {}
            wrong = [path for path in {**expected, **found} if expected.get(path) != found.get(path)]
            if wrong:
                self.fault(f"{snapshot} of {name} ({number}) was restored with other {', '.join(wrong[:5])}")
            shutil.rmtree(out, ignore_errors=True)
        self.must("owner", "check", "--read-data")
        fresh = self.work / "fresh"
        self.must("owner", "init", "--like", "main", "--recipient", self.owner, "--repo", fresh)
        self.must("owner", "copy", "--to", fresh)
        size, least = self.stored_bytes("main" if self.weed else f"{self.work}/repository/a"), self.stored_bytes(str(fresh))
        print(f"{len(listed)} snapshots, {size / 1e6:.1f} MB; fresh: {least / 1e6:.1f} MB, ratio {size / least:.3f}")
        if size > 1.1 * least:
            self.fault(f"{size} bytes where {least} would do")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--work", type=Path, required=True, help="is emptied first")
    parser.add_argument("--lifeboat", type=Path, required=True)
    parser.add_argument("--store", choices=["directory", "s3", "replicas", "sftp", "serve"], default="directory")
    parser.add_argument("--weed", type=Path, help="SeaweedFS, for --store s3")
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--hosts", type=int, default=8)
    parser.add_argument("--pause", type=float, default=4, help="most seconds between two backups of a host")
    parser.add_argument("--cut", type=float, default=1, help="mean seconds between two cut connections, over SSH")
    parser.add_argument("--seed", default="")
    life = Life(parser.parse_args())
    try:
        life.live()
        life.judge()
    finally:
        for server in filter(None, (life.weed, life.sshd)):
            server.stop()
    sys.exit(f"{len(life.faults)} faults; see {life.work / 'log'}" if life.faults else None)


if __name__ == "__main__":
    main()
