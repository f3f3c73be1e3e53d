"""Fails each request of a backup or of a prune in turn, in each way. No acknowledged snapshot may be lost.

The repository is then read as a plain directory, so that the check depends neither on rclone nor on a cache.
"""

import itertools
import os
import random
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import remotes
from hosts import Machine

FAULTS = [503, 429, "reset", "lost", "cut", "late"]
# Faults that only a listing can have.
LISTING_FAULTS = ["short", 404]
WORKERS = 4
COMMANDS = {"backup": "backup /srv/data", "prune": "prune --max-unused 0%"}


class Site:
    """A repository with two hosts' snapshots and with packs to delete and to rewrite, which can be reset."""

    def __init__(self, name):
        self.remote, self.expected = remotes.Webdav(f"{name}-served"), {}
        self.machine, other = (Machine(host, self.remote.settings, is_quiet=True) for host in (name, f"{name}-other"))
        self.reader = Machine(f"{name}-reader", is_quiet=True)
        for machine in self.machine, other:
            machine.use_repository("rclone:cloud:repo")
        self.reader.use_repository(str(self.remote.directory / "repo"))
        self.machine.run("init --recipient /run/key.pub")
        self.machine.write("kept", 200_000)
        for machine in self.machine, other, self.machine, self.machine:
            machine.write("changing", 300_000)
            self.record(machine, machine.document(COMMANDS["backup"]))
        forgotten = next(iter(self.expected))
        self.machine.run(f"forget {forgotten}")
        del self.expected[forgotten]
        self.machine.write("changing", 300_000)
        self.saved = [(path, shutil.copytree(path, f"{path}.saved")) for path in (self.remote.directory / "repo", self.machine.root / "root")]
        self.saved_expected = dict(self.expected)

    def record(self, machine, document):
        self.expected[document["snapshot"]] = machine.data()

    def play(self, command, number=None, fault=None):
        """Runs the command with `fault` at its request `number`. Returns its requests, and whether it has succeeded."""
        for path, saved in self.saved:
            shutil.rmtree(path)
            shutil.copytree(saved, path)
        self.remote.restart()
        self.expected, proxy, counter = dict(self.saved_expected), self.remote.proxy, itertools.count()
        proxy.requests.clear()
        proxy.fault = lambda request: fault if (fault not in LISTING_FAULTS or is_listing(request)) and next(counter) == number else None
        process = self.machine.start(f"lifeboat {COMMANDS[command]}")
        output, requests = self.machine.finish(process, None), list(proxy.requests)
        proxy.fault = lambda _: None
        proxy.release_late()
        try:
            # Any other fault is one that a retry gets over.
            assert process.returncode == 0 or fault in LISTING_FAULTS, "it has failed"
            self.machine.run(COMMANDS["prune"])
            self.verify(is_new_expected=command == "backup" and process.returncode == 0)
        except AssertionError as error:
            raise AssertionError(f"{fault} at request {number} of {command}:\n{output}\n" + "\n".join(requests)) from error
        return requests, process.returncode == 0

    def verify(self, is_new_expected):
        shutil.rmtree(self.reader.root / "root")
        (self.reader.root / "root").mkdir()
        found = self.reader.snapshots()
        new = set(found) - set(self.expected)
        assert set(self.expected) <= set(found) and (new or not is_new_expected), found
        self.reader.run("check --read-data")
        for snapshot in found:
            assert self.reader.restored(snapshot) == self.expected.get(snapshot, self.machine.data()), snapshot


def is_listing(request):
    return request.method == "PROPFIND" and request.path.endswith("/")


def sweep(command, sample=None):
    local, names = threading.local(), (f"web{number}" for number in itertools.count())
    first = Site(next(names))
    requests, _ = first.play(command)
    listings = [line for line in requests if line.startswith("PROPFIND") and line.endswith("/")]
    assert any(line.startswith("DELETE /repo/packs/" if command == "prune" else "MOVE") for line in requests), requests
    cases = [*itertools.product(range(len(requests)), FAULTS), *itertools.product(range(len(listings)), LISTING_FAULTS)]
    if sample:
        cases = random.Random(os.environ.get("LIFEBOAT_TEST_SEED")).sample(cases, int(sample))
    sites = [first, *(Site(next(names)) for _ in range(0 if sample else WORKERS - 1))]

    def play(case):
        if not hasattr(local, "site"):
            local.site = sites.pop()
        return local.site.play(command, *case)[1]

    with ThreadPoolExecutor(len(sites)) as pool:
        results = list(pool.map(play, cases))
    print(f"{command}: {len(requests)} requests, {len(cases)} faults, {results.count(False)} honest failures, no loss")
