#!/usr/bin/env python3
"""Recovers generated clusters of PostgreSQL to random moments, and compares each with a ledger. Run it as root.

    python3 benches/ledger.py --lifeboat target/release/lifeboat --bin DIR [--bin DIR]... [--seeds 1-25]

A seed decides a cluster's version and shape, and what happens to it; see `Shape` and `Story`. One client writes all the
time, also during backups, and notes after each step what the tables hold. Every recovery must have exactly the rows and
the prepared transactions of its moment, start by the command that it prints, pass `pg_amcheck` if the version has it, and
leave the files of the original as they were. The exit status is 1 if any does not.
"""

import argparse
import json
import os
import pwd
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

ACCOUNT = pwd.getpwnam("nobody")
END = "--end--"
Done = subprocess.CompletedProcess[str]


class Wrong(Exception):
    """An outcome that the ledger does not allow."""


@dataclass(frozen=True)
class Shape:
    bin: Path
    is_debian: bool
    tablespaces_before: int
    tablespaces_after: int
    has_linked_log: bool
    segment_mib: int
    has_checksums: bool
    is_tar: bool
    raises_settings: bool
    fails_over: bool
    ending: str
    drops_database: bool
    # Only a delta can replace a cluster with a mount point inside.
    has_mounted_base: bool

    @staticmethod
    def draw(dice: random.Random, programs: Path) -> Shape:
        is_tar = dice.random() < 0.15
        return Shape(
            bin=programs,
            is_debian=dice.random() < 0.5,
            tablespaces_before=0 if is_tar else dice.choice([0, 1, 2]),
            tablespaces_after=dice.choice([0, 1, 2]),
            has_linked_log=dice.random() < 0.4,
            segment_mib=dice.choice([1, 1, 1, 2, 16, 64]),
            has_checksums=dice.random() < 0.6,
            is_tar=is_tar,
            raises_settings=dice.random() < 0.6,
            fails_over=not is_tar and dice.random() < 0.35,
            ending=dice.choice(["replace", "loss", "loss-of-data"] + ([] if is_tar else ["delta", "delta"])),
            drops_database=dice.random() < 0.5,
            has_mounted_base=dice.random() < 0.6,
        )


@dataclass(frozen=True)
class Moment:
    """What the cluster held between two steps of the client."""

    time: str
    position: str
    databases: frozenset[str]
    tables: dict[str, frozenset[int]]
    prepared: frozenset[str]


class Machine:
    """Runs the programs of one cluster, with a repository and a job for it."""

    def __init__(self, work: Path, program: Path, programs: Path) -> None:
        self.work, self.program, self.bin, self.pg = work, program, programs, work / "pg"
        self.env = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "TZ": "UTC", "HOME": str(work), "PGUSER": "postgres"}
        self.env |= {"LIFEBOAT_CONFIG": str(work / "lifeboat.toml"), "AWS_EC2_METADATA_DISABLED": "true"}
        self.running: set[Path] = set()
        self.mounts: list[Path] = []
        work.chmod(0o755)
        self.directory(self.pg)

    def directory(self, path: Path) -> Path:
        path.mkdir(mode=0o700)
        os.chown(path, ACCOUNT.pw_uid, ACCOUNT.pw_gid)
        return path

    def mount(self, path: Path) -> bool:
        """Moves the directory `path` to a file system of its own; False if mounting is not allowed here."""
        old = path.rename(self.work / "moved")
        if self.attempt("mount", "-t", "tmpfs", "ledger", self.directory(path), as_root=True).returncode == 0:
            self.mounts.append(path)
        self.run("cp", "-aT", old, path, as_root=True)
        shutil.rmtree(old)
        return path in self.mounts

    def attempt(self, *words: object, as_root: bool = False) -> Done:
        user, group = (0, 0) if as_root else (ACCOUNT.pw_uid, ACCOUNT.pw_gid)
        text = list(map(str, words))
        return subprocess.run(text, capture_output=True, text=True, env=self.env, user=user, group=group, cwd="/", check=False)

    def run(self, *words: object, as_root: bool = False) -> str:
        done = self.attempt(*words, as_root=as_root)
        if done.returncode:
            raise Wrong(f"{' '.join(map(str, words))} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
        return done.stdout.strip()

    def lifeboat(self, *words: object) -> str:
        return self.run(self.program, *words, as_root=True)

    def killed(self, seconds: float, *words: object) -> bool:
        """Runs Lifeboat, and kills it after `seconds`; False if it has ended before."""
        quiet = subprocess.DEVNULL
        with subprocess.Popen([self.program, *map(str, words)], env=self.env, stdout=quiet, stderr=quiet) as process:
            try:
                process.wait(seconds)
            except subprocess.TimeoutExpired:
                process.kill()
            return process.wait() == -signal.SIGKILL

    def address(self, data: Path) -> list[str]:
        lines = (data / "postmaster.pid").read_text().splitlines()
        return ["-h", lines[4], "-p", lines[3]]

    def sql(self, data: Path, *statements: str) -> str:
        commands = [word for statement in statements for word in ("-c", statement)]
        return self.run(self.bin / "psql", "-XqtA", "-vON_ERROR_STOP=1", *self.address(data), *commands)

    def start(self, data: Path, directory: Path | None = None, options: str = "") -> None:
        self.running.add(data)
        self.run(self.bin / "pg_ctl", "-D", directory or data, "-l", self.pg / "log", "-o", options, "-w", "start")

    def start_as_told(self, data: Path, report: dict[str, Any]) -> None:
        self.running.add(data)
        self.run("sh", "-c", report["cluster"]["start"], as_root=True)

    def stop(self, data: Path, mode: str = "immediate") -> None:
        self.running.discard(data)
        self.attempt(self.bin / "pg_ctl", "-D", data, "-m", mode, "-w", "stop")


class Client:
    """Changes tables at random through one connection, and keeps the ledger."""

    def __init__(self, machine: Machine, dice: random.Random) -> None:
        self.machine, self.dice = machine, dice
        self.tables: dict[str, frozenset[int]] = {}
        self.prepared: dict[str, frozenset[int]] = {}
        self.spaces = ["pg_default"]
        self.databases = {"postgres"}
        self.moments: list[Moment] = []
        # The last moments before a statement that takes effect ahead of its commit.
        self.brinks: list[Moment] = []
        self.may_prepare, self.count = False, 0
        self.psql: subprocess.Popen[str] | None = None

    def connect(self, data: Path) -> None:
        self.close()
        words = [str(self.machine.bin / "psql"), "-XqtA", "-vON_ERROR_STOP=1", *self.machine.address(data)]
        pipe = subprocess.PIPE
        self.psql = subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True, env=self.machine.env)

    def close(self) -> None:
        if self.psql:
            self.psql.communicate()
        self.psql = None

    def ask(self, statements: str) -> str:
        assert self.psql and self.psql.stdin and self.psql.stdout
        self.psql.stdin.write(f"{statements};\n\\echo {END}\n")
        self.psql.stdin.flush()
        lines: list[str] = []
        while (line := self.psql.stdout.readline()) != f"{END}\n":
            if not line:
                raise Wrong(f"the client failed at {statements}: {lines}")
            lines.append(line.strip())
        return lines[-1] if lines else ""

    def note(self) -> None:
        when, position = self.ask("SELECT clock_timestamp(), pg_current_wal_insert_lsn()").split("|")
        self.moments.append(Moment(when, position, frozenset(self.databases), dict(self.tables), frozenset(self.prepared)))

    def rows(self, table: str) -> tuple[frozenset[int], str]:
        first = self.count + 1
        self.count += self.dice.choice([1, 5, 40, 400])
        filler = "(SELECT string_agg(md5(n || '-' || k), '') FROM generate_series(1, 8) k)"
        statement = f"INSERT INTO {table} SELECT n, {filler} FROM generate_series({first}, {self.count}) n"
        return frozenset(range(first, self.count + 1)), statement

    def create(self, name: str, space: str) -> None:
        self.ask(f"CREATE TABLE {name} (id int PRIMARY KEY, filler text) TABLESPACE {space}")
        self.tables[name] = frozenset()

    def add_tablespace(self, directory: Path) -> None:
        self.ask(f"CREATE TABLESPACE {directory.name} LOCATION '{self.machine.directory(directory)}'")
        self.spaces.append(directory.name)
        self.create(f"in_{directory.name}", directory.name)
        self.insert(f"in_{directory.name}")

    def create_and_drop_database(self) -> None:
        self.ask("CREATE DATABASE side")
        self.databases.add("side")
        self.steps(5)
        self.brinks.append(self.moments[-1])
        self.ask("DROP DATABASE side")
        self.databases.remove("side")
        self.note()

    def insert(self, table: str) -> None:
        ids, statement = self.rows(table)
        self.ask(statement)
        self.tables[table] |= ids
        self.note()

    def step(self) -> None:
        table, luck = self.dice.choice(sorted(self.tables)), self.dice.random()
        # A prepared transaction locks its table, so only `ledger` has any, and no DDL.
        if luck < 0.5 or table == "ledger" and luck < 0.7:
            return self.insert(table)
        if luck < 0.55:
            self.ask(f"TRUNCATE {table}")
            self.tables[table] = frozenset()
        elif luck < 0.6:
            self.ask(f"ALTER TABLE {table} SET TABLESPACE {self.dice.choice(self.spaces)}")
        elif luck < 0.65:
            self.ask(self.dice.choice([f"VACUUM FULL {table}", f"VACUUM {table}", f"REINDEX TABLE {table}"]))
        elif luck < 0.7:
            self.ask(f"DROP TABLE {table}")
            del self.tables[table]
        elif luck < 0.76:
            self.create(f"t{len(self.moments)}", self.dice.choice(self.spaces))
        elif luck < 0.82:
            self.ask(f"DELETE FROM {table} WHERE id % 7 = 3")
            self.tables[table] = frozenset(one for one in self.tables[table] if one % 7 != 3)
        elif luck < 0.86 or not self.may_prepare:
            self.ask("CHECKPOINT")
        elif len(self.prepared) < 3 and luck < 0.95:
            name, (ids, statement) = f"p{len(self.moments)}", self.rows("ledger")
            self.ask(f"BEGIN; {statement}; PREPARE TRANSACTION '{name}'")
            self.prepared[name] = ids
        elif self.prepared:
            name = min(self.prepared)
            self.ask(f"COMMIT PREPARED '{name}'")
            self.tables["ledger"] |= self.prepared.pop(name)
        return self.note()

    def steps(self, count: int) -> None:
        for _ in range(count):
            self.step()

    def beside(self, work: Callable[[], object]) -> None:
        """Keeps writing for as long as `work` takes."""
        failures: list[Exception] = []

        def run() -> None:
            try:
                work()
            except Wrong as failure:
                failures.append(failure)

        thread = threading.Thread(target=run)
        thread.start()
        while thread.is_alive():
            self.step()
            time.sleep(0.03)
        if failures:
            raise failures[0]


def fingerprint(places: list[Path]) -> dict[Path, tuple[int, int, int]]:
    """Any write, even of the same bytes, changes it."""
    stats = {path: path.lstat() for place in places for path in [place, *place.rglob("*")]}
    return {path: (stat.st_ino, stat.st_size, stat.st_ctime_ns) for path, stat in stats.items()}


@dataclass
class Story:
    """The life of one cluster, and its recoveries."""

    machine: Machine
    shape: Shape
    dice: random.Random
    tally: Counter[str]
    client: Client = field(init=False)
    data: Path = field(init=False)
    # What `pg_ctl -D` takes to start the primary, and its further options.
    launch: tuple[Path, str] = field(init=False)
    # The first moment after the first backup.
    first: int = 0
    has_two_primaries: bool = False

    def create(self) -> None:
        machine, shape = self.machine, self.shape
        self.client, self.data = Client(machine, self.dice), machine.pg / "data"
        options = [f"--wal-segsize={shape.segment_mib}", "-Atrust", "-Upostgres", "--no-sync", "--locale=C"]
        if shape.has_checksums or "--no-data-checksums" in machine.run(shape.bin / "initdb", "--help"):
            options.append("--data-checksums" if shape.has_checksums else "--no-data-checksums")
        machine.run(shape.bin / "initdb", "-D", self.data, *options, *(["-X", machine.pg / "wal"] * shape.has_linked_log))
        settings = f"listen_addresses = ''\nunix_socket_directories = '{machine.pg}'\nfsync = off\nshared_buffers = 16MB\n"
        settings += f"min_wal_size = {2 * shape.segment_mib}MB\nmax_wal_size = {max(8, 2 * shape.segment_mib)}MB\n"
        settings += "archive_mode = on\n" + ("" if shape.raises_settings else "max_prepared_transactions = 5\n")
        self.client.may_prepare, self.launch = not shape.raises_settings, (self.data, "")
        own = self.data / "postgresql.conf"
        if shape.is_debian:
            etc = machine.directory(machine.pg / "etc")
            for name in ("postgresql.conf", "pg_hba.conf", "pg_ident.conf"):
                (self.data / name).rename(etc / name)
            with open(etc / "postgresql.conf", "a") as main:
                main.write(f"data_directory = '{self.data}'\nhba_file = '{etc}/pg_hba.conf'\ninclude_dir = 'conf.d'\n")
                main.write(f"ident_file = '{etc}/pg_ident.conf'\nexternal_pid_file = '{etc}/main.pid'\n")
            own, self.launch = machine.directory(etc / "conf.d") / "own.conf", (etc, "")
        with open(own, "a") as file:
            file.write(settings)
        own.chmod(0o644)
        if shape.has_mounted_base and shape.ending == "delta":
            self.tally["mount points"] += machine.mount(self.data / "base")
        self.start()
        self.client.create("ledger", "pg_default")
        for number in range(shape.tablespaces_before):
            self.client.add_tablespace(machine.pg / f"early{number}")
        self.write_job()
        machine.run("ssh-keygen", "-qt", "ed25519", "-N", "", "-f", machine.work / "key", as_root=True)
        machine.lifeboat("init", "--recipient", (machine.work / "key.pub").read_text().strip())
        share = f"chgrp -R {ACCOUNT.pw_gid} $0 && chmod -R g+rwX $0 && find $0 -type d -exec chmod g+s {{}} +"
        machine.run("sh", "-c", share, machine.work / "repo", as_root=True)
        machine.lifeboat("wal", "setup", "--apply")

    def start(self) -> None:
        self.machine.start(self.data, *self.launch)
        self.client.connect(self.data)

    def write_job(self, data: Path | None = None) -> None:
        work, port = self.machine.work, self.machine.address(data or self.data)[3]
        (work / "lifeboat.toml").write_text(
            f"[defaults]\nstate_dir = '{work}/state'\ncache_dir = '{work}/cache'\n"
            f"[repository.r]\nurl = '{work}/repo'\nidentity_file = '{work}/key'\n"
            "[[job.db.database]]\nname = 'main'\nengine = 'postgres'\npoint_in_time = '14d'\nuser = 'postgres'\n"
            f"socket = '{work}/pg'\nport = {port}\nrun_as = 'nobody'\nbin_dir = '{self.shape.bin}'\n"
            + ("options = ['--max-rate=24M']\n" if self.shape.is_tar else "")
        )

    def back_up(self) -> None:
        self.client.beside(lambda: self.machine.lifeboat("backup", "db"))
        self.tally["backups"] += 1

    def drain(self, data: Path) -> None:
        self.machine.sql(data, "SELECT pg_switch_wal()")
        self.wait(data, "SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'")

    def wait(self, data: Path, question: str) -> None:
        deadline = time.monotonic() + 120
        while self.machine.sql(data, question) != "t":
            if time.monotonic() > deadline:
                raise Wrong(f"in vain: {question}")
            time.sleep(0.05)

    def live(self) -> None:
        machine, shape, client, dice = self.machine, self.shape, self.client, self.dice
        client.steps(10)
        self.back_up()
        self.first = len(client.moments)
        client.steps(15)
        delay = dice.uniform(0.05, 0.6)
        client.beside(lambda: self.tally.update({"killed backups": machine.killed(delay, "backup", "db")}))
        if shape.is_tar:
            self.back_up()
        for number in range(shape.tablespaces_after):
            client.steps(5)
            if shape.is_tar or dice.random() < 0.6:
                client.add_tablespace(machine.pg / f"late{number}")
                continue
            backup = threading.Thread(target=machine.attempt, args=(machine.program, "backup", "db"), kwargs={"as_root": True})
            backup.start()
            time.sleep(dice.uniform(0.1, 0.5))
            client.add_tablespace(machine.pg / f"late{number}")
            backup.join()
        if shape.drops_database:
            client.create_and_drop_database()
        if shape.raises_settings:
            self.raise_settings()
        client.steps(20)
        if shape.fails_over:
            self.fail_over()
        self.end_prepared()
        client.insert("ledger")
        self.drain(self.data)
        client.close()
        machine.stop(self.data, dice.choice(["fast", "immediate"]))

    def loses_prepared(self) -> bool:
        """Before 12.7, PostgreSQL cannot end a recovery while a transaction is prepared, and Lifeboat refuses that."""
        major, minor = self.machine.run(self.shape.bin / "postgres", "--version").split()[2].split(".")
        return major == "12" and int(minor) < 7

    def end_prepared(self) -> None:
        while self.client.prepared and self.loses_prepared():
            self.client.step()

    def raise_settings(self) -> None:
        raised = {"max_prepared_transactions": 20, "max_connections": 150, "max_replication_slots": 20}
        raised |= {"max_active_replication_origins": 20} if int((self.data / "PG_VERSION").read_text()) >= 18 else {}
        self.machine.sql(self.data, *(f"ALTER SYSTEM SET {name} = {value}" for name, value in raised.items()))
        self.client.close()
        self.machine.stop(self.data, "fast")
        self.start()
        self.client.may_prepare = True
        for number in range(12):
            self.client.ask(f"SELECT pg_replication_origin_create('o{number}')")
            self.client.ask(f"SELECT pg_replication_origin_advance('o{number}', '0/1')")

    def fail_over(self) -> None:
        machine, client, standby, old = self.machine, self.client, self.machine.pg / "standby", (self.data, *self.launch)
        machine.sql(self.data, "SELECT pg_create_physical_replication_slot('s', true)")
        self.drain(self.data)
        words = ("--standby", "--to", standby, "--set=port=5440", "--set=primary_slot_name=s", "--json")
        more = ["--set=max_replication_slots=20"] if self.shape.raises_settings else []
        machine.start_as_told(standby, json.loads(machine.lifeboat("database", "restore", "main", *words, *more)))
        client.steps(10)
        if self.dice.random() < 0.5:
            self.write_job(standby)
            self.back_up()
            self.tally["backups of a standby"] += 1
        self.end_prepared()
        client.insert("ledger")
        self.wait(standby, f"SELECT pg_last_wal_replay_lsn() >= '{client.ask('SELECT pg_current_wal_flush_lsn()')}'")
        client.close()
        machine.stop(self.data)
        machine.sql(standby, "SELECT pg_promote()")
        self.data, self.launch = standby, (standby, "")
        client.connect(standby)
        client.steps(15)
        client.insert("ledger")
        self.write_job()
        self.tally["failovers"] += 1
        if self.dice.random() < 0.5:
            self.back_up()
            return
        self.drain(standby)
        self.has_two_primaries = True
        machine.start(*old)
        machine.sql(old[0], "ANALYZE ledger")
        self.drain(old[0])
        machine.stop(old[0])
        done = machine.attempt(machine.program, "database", "restore", "main", "--at=latest", "--dry-run", as_root=True)
        if done.returncode != 2 or "--timeline 2" not in done.stderr:
            raise Wrong(f"`latest` has followed a dead primary: {done.stdout}{done.stderr}")

    def compare(self, data: Path, moment: Moment) -> None:
        sql = self.machine.sql
        names = sql(data, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'").split()
        lists = sql(data, *(f"SELECT '.' || coalesce(string_agg(id::text, ' '), '') FROM {name}" for name in names))
        tables = {name: frozenset(map(int, ids[1:].split())) for name, ids in zip(names, lists.splitlines(), strict=True)}
        prepared = frozenset(sql(data, "SELECT gid FROM pg_prepared_xacts").split())
        if (tables, prepared) != (moment.tables, moment.prepared):
            counts = [{name: len(ids) for name, ids in one.items()} for one in (tables, moment.tables)]
            raise Wrong(f"{data} has {counts[0]} and {set(prepared)}, not {counts[1]} and {set(moment.prepared)}")
        databases = frozenset(sql(data, "SELECT datname FROM pg_database WHERE NOT datistemplate").split())
        if databases != moment.databases:
            raise Wrong(f"{data} has the databases {set(databases)}, not {set(moment.databases)}")
        if "side" in databases:
            sql(data, "\\connect side", "SELECT count(*) FROM pg_proc")
        if (amcheck := self.shape.bin / "pg_amcheck").exists():
            words = ("--install-missing", "--heapallindexed", "--schema=public", "--table=pg_class", "postgres")
            self.machine.run(amcheck, *self.machine.address(data), *words)
            self.tally["passed pg_amcheck"] += 1

    def target(self) -> tuple[Moment, list[str]]:
        moments, kind = self.client.moments, self.dice.choice(["time", "time", "time", "position", "latest"])
        is_choosy = self.loses_prepared()
        possible = [moment for moment in moments[self.first : -1] if not (moment.prepared and is_choosy)]
        if self.dice.random() < 0.3 and (brinks := [one for one in self.client.brinks if one in possible]):
            possible = brinks
            self.tally["targets just before DROP DATABASE"] += kind != "latest"
        moment = moments[-1] if kind == "latest" or not possible else self.dice.choice(possible)
        target = "latest" if moment is moments[-1] else moment.time if kind == "time" else moment.position
        # A time alone must find its timeline, unless the old primary has come back.
        is_clear = not self.shape.fails_over or target == moment.time and not self.has_two_primaries
        return moment, ["--at", target, *([] if is_clear else ["--timeline=2"])]

    def recover(self, data: Path, moment: Moment, words: list[str], when_killed: Callable[[], None]) -> dict[str, Any]:
        words = ["database", "restore", "main", "--to", str(data), *words, "--json"]
        if self.dice.random() < 0.25:
            before = (data / "PG_VERSION").stat().st_ino if (data / "PG_VERSION").exists() else 0
            self.tally["killed recoveries"] += self.machine.killed(self.dice.uniform(0.1, 1.2), *words)
            is_done = (data / "PG_VERSION").exists() and (data / "PG_VERSION").stat().st_ino != before
            if is_done:
                # It had put the cluster in place; its trial start ends by itself.
                time.sleep(0.5)
                deadline = time.monotonic() + 30
                while (data / "postmaster.pid").exists() and time.monotonic() < deadline:
                    time.sleep(0.05)
                words += [] if "--replace" in words else ["--replace"]
            else:
                when_killed()
        report: dict[str, Any] = json.loads(self.machine.lifeboat(*words))
        self.machine.start_as_told(data, report)
        self.compare(data, moment)
        self.machine.stop(data)
        self.tally["recoveries"] += 1
        return report

    def places(self) -> list[Path]:
        return [path for path in self.machine.pg.iterdir() if path.is_dir()]

    def recover_copy(self) -> None:
        before, (moment, words) = fingerprint(self.places()), self.target()
        copies = self.machine.directory(self.machine.work / "copies")
        if self.dice.random() < 0.3:
            words += [f"--map=pg_wal={copies}/wal", f"--map={self.machine.pg}/early0={copies}/e", f"--map={self.machine.pg}/late0={copies}/l"]
        self.recover(copies / "data", moment, words, lambda: None)
        shutil.rmtree(copies)
        if changed := [path for path, mark in fingerprint(self.places()).items() if before.pop(path, None) != mark] + list(before):
            raise Wrong(f"a copy has touched {changed[:5]}")

    def expect_old(self, data: Path, directory: Path, options: str) -> None:
        self.machine.start(data, directory, f"{options} -c archive_mode=off")
        self.compare(data, self.client.moments[-1])
        self.machine.stop(data, "fast")

    def recover_in_place(self) -> None:
        ending, (moment, words) = self.shape.ending, self.target()
        for place in self.places() if ending == "loss" else [self.data] if ending == "loss-of-data" else []:
            shutil.rmtree(place)
        words += {"replace": ["--replace"], "delta": ["--replace", "--delta"], "loss": [], "loss-of-data": ["--replace"]}[ending]
        survives = ending == "replace"
        report = self.recover(self.data, moment, words, lambda: self.expect_old(self.data, *self.launch) if survives else None)
        if survives:
            kept = self.data.with_name(f"{self.data.name}.replaced-1")
            self.expect_old(kept, kept if self.launch[0] == self.data else self.launch[0], f"-c data_directory={kept}")
            self.machine.start_as_told(self.data, report)
            self.compare(self.data, moment)
        self.tally[f"in place: {ending}"] += 1


@contextmanager
def machine_for(args: argparse.Namespace, programs: Path) -> Iterator[Machine]:
    work = Path(tempfile.mkdtemp(prefix="ledger-", dir=args.work))
    # The server's account has to run it.
    machine = Machine(work, Path(shutil.copy(args.lifeboat, work / "lifeboat")), programs)
    try:
        yield machine
    finally:
        for data in list(machine.running):
            machine.stop(data)
        for path in machine.mounts:
            machine.attempt("umount", "--lazy", path, as_root=True)
        if not args.keep:
            shutil.rmtree(work)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lifeboat", required=True)
    parser.add_argument("--bin", action="append", type=Path, required=True, help="one version's programs; seeds take turns")
    parser.add_argument("--seeds", default="1-25", help="FIRST-LAST")
    parser.add_argument("--copies", type=int, default=7, help="recoveries of each cluster before the one in place")
    parser.add_argument("--work", default="/var/tmp")
    parser.add_argument("--keep", action="store_true", help="keep the files, to look at a failure")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    first, _, last = args.seeds.partition("-")
    tally: Counter[str] = Counter()
    for seed in range(int(first), int(last or first) + 1):
        dice = random.Random(seed)
        shape = Shape.draw(dice, args.bin[seed % len(args.bin)])
        with machine_for(args, shape.bin) as machine:
            story = Story(machine, shape, dice, tally)
            try:
                story.create()
                story.live()
                for _ in range(args.copies):
                    story.recover_copy()
                story.recover_in_place()
            except Wrong as wrong:
                tally["WRONG"] += 1
                print(f"WRONG: seed {seed} in {machine.work}, {shape}\n{wrong}", flush=True)
                for log in machine.work.glob("*/*/postmaster.log"):
                    print(log, *log.read_text().splitlines()[-12:], sep="\n", flush=True)
        print(f"seed {seed}: {tally['recoveries']} recoveries so far", flush=True)
    print(", ".join(f"{what}: {count}" for what, count in sorted(tally.items())))
    sys.exit(1 if tally["WRONG"] else 0)


if __name__ == "__main__":
    main()
