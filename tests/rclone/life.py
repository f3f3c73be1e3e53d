"""One life on a remote: setup, scheduled backups, kills, prune, damage and repair, the loss of the machine, and its kit."""

import os
import shutil
import signal
import subprocess

import remotes
import servers
from hosts import KIT_PASSPHRASE, OTHER_REMOTE, RCLONE, Machine, daemons

URL = "rclone:cloud:backups/web1"


def at_upload(proxy, action):
    """Calls `action` once, while the next large upload is on its way, which then arrives in part."""

    def fault(request):
        if request.method == "PUT" and len(request.body) > 500_000:
            proxy.fault = lambda _: None
            action()
            return "cut"
        return None

    proxy.fault = fault


def kill(processes):
    assert processes
    for process in processes:
        os.kill(process, signal.SIGKILL)


def survive_kills(machine, proxy, record):
    for victims in "lifeboat", "all":
        machine.write("large", 3_000_000)
        running = []
        at_upload(proxy, lambda victims=victims, running=running: kill([*(daemons()[::-1] if victims == "all" else []), running[0].pid]))
        running.append(machine.start("lifeboat backup files"))
        machine.finish(running[0], -signal.SIGKILL)
        servers.until(lambda: not daemons())
        if victims == "all":
            assert machine.leftovers()
            machine.run("snapshots")
        assert not machine.leftovers()

    at_upload(proxy, lambda: kill(daemons()[:1]))
    record(lambda: machine.run("backup files"))
    servers.until(lambda: not daemons() and not machine.leftovers())


def repair_damage(machine, has_parity):
    def rclone(*words, **options):
        return subprocess.run([RCLONE, "--config", machine.config, *words], capture_output=True, check=True, **options).stdout

    top = URL.removeprefix("rclone:")
    listed = [line.split(";") for line in rclone("lsf", "-R", "--files-only", "--format", "sp", top).decode().splitlines()]
    assert {path.split("/")[1] for _, path in listed if path.startswith("packs/")} == {"00", "10"}
    pack = max((int(size), path) for size, path in listed if path.startswith("packs/"))[1]
    assert any(path == f"parity/{pack}" or path.startswith(f"parity/{pack}.") for _, path in listed) == has_parity
    victim = pack if has_parity else next(path for _, path in listed if path.startswith("snapshots/"))
    intact = rclone("cat", f"{top}/{victim}")
    rclone("rcat", f"{top}/{victim}", input=intact[:100] + bytes([intact[100] ^ 1]) + intact[101:])
    assert victim.rpartition("/")[2][:8] in machine.run("check --read-data", None)
    machine.run("repair")
    assert rclone("cat", f"{top}/{victim}") == intact
    machine.run("check --read-data")


def live(kind):
    remote = remotes.KINDS[kind]()
    old, expected = Machine("web1", remote.settings + OTHER_REMOTE), {}

    def record(backup):
        before = set(old.snapshots())
        backup()
        (made,) = set(old.snapshots()) - before
        expected[made] = old.data()

    old.write("small", 20_000)
    old.run(f"setup /srv/data --repo {URL} --keep-last 2 --notify nobody --kit /root/kit.tar --new-passphrase-file {KIT_PASSPHRASE} --yes")
    for _ in range(2):
        old.write("large", 2_000_000)
        record(lambda: old.cron("backup-files"))
    probe = old.document("store probe")
    assert (probe["sound"], probe["exclusive_create"], probe["object_lock"], probe["write_only_hosts"]) == (True, False, False, False)
    assert probe["checksums"] == (kind == "azure")
    assert "no locks, no write-only hosts and no conditional writes" in " ".join(old.run("status").split())

    survive_kills(old, remote.proxy, record)
    old.run("forget --prune --max-forget 100%")
    repair_damage(old, has_parity=kind == "webdav")
    old.run(f"kit test --passphrase-file {KIT_PASSPHRASE}")
    kept = old.snapshots()
    assert len(kept) == 2

    shutil.move(old.root / "root/kit.tar", "kit.tar")
    shutil.rmtree(old.root)
    new = Machine("spare")
    servers.call("tar", "xf", "kit.tar", "-C", new.root / "root")
    for path in (new.root / "root/lifeboat-kit").rglob("*"):
        assert path.is_dir() or path.name in ("lifeboat", "rclone") or remote.secret.encode() not in path.read_bytes(), path
    new.run(f"kit open lifeboat-kit --passphrase-file {KIT_PASSPHRASE}")
    assert remote.secret in new.config.read_text() and "private" not in new.config.read_text()
    assert new.config.stat().st_mode & 0o077 == 0
    assert new.snapshots() == kept
    for snapshot in kept:
        assert new.restored(snapshot) == expected[snapshot]
    new.run("rescue web1 --target /srv/rescued --confirm spare")
    shutil.move(new.root / "srv/rescued/srv/data", new.root / "srv")
    assert new.data() == expected[kept[-1]]
    new.run("setup --yes --no-kit")
    shutil.rmtree(new.root / "root/lifeboat-kit")
    new.write("small", 20_000)
    new.cron("backup-files")
    assert new.restored("latest") == new.data()
    servers.until(lambda: not daemons() and not new.leftovers())
