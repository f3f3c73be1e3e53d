"""What happens to the machine. Every event begins at noon.

HARMLESS: a day passes at each `yield`, and at the end.
DESTRUCTIVE: destroys the user's files; the oracle puts them back.
FAULTS: yields what makes the fault visible, and then does the part of the mending that no printed command can.
"""

import gzip
import os
import signal
import socket
import threading
from pathlib import Path

from files import DEBIAN, HOME, LOG, add, below, odt, png, sql, txt, write
from machine import BACKUP, PLUG_IN, UNPLUG, sh

REPO, CONFIG, DOCUMENTS = Path("/mnt/backup/repo"), Path("/root/.config/lifeboat/lifeboat.toml"), HOME / "documents"
KEY = CONFIG.with_suffix(".key")


def rewrite(m, paths, change=None, name=None, keeps_times=False):
    """Replaces contents, by default with noise, which is what a cipher's output looks like."""
    for path in paths:
        before, data = path.stat(), path.read_bytes()
        write(m, path.with_name(name(path.name)) if name else path, change(data) if change else m.rng.randbytes(len(data)))
        if name:
            path.unlink()
        if keeps_times:
            os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def temporarily(do, undo, seen_by="day"):
    def event(m):
        do(m) if callable(do) else sh(do)
        yield seen_by
        sh(undo)
    return event


def missing(path):
    return temporarily(f"mv {path} /tmp/aside", f"rm -rf {path}; mv /tmp/aside {path}")


def mistyped(line, on_terminal):
    def event(m):
        # The same mistake, letter by letter and without a terminal, is taken for a cron line: see "own-cron-line".
        assert m.run(f"lifeboat {line.format(m.days)}", on_terminal).returncode, f"`{line}` succeeded"
    return event


def move_files(m):
    for n, path in enumerate(below(DOCUMENTS)[::2]):
        os.renames(path, DOCUMENTS / f"sorted-{m.days}" / f"{n}{path.suffix}")


def package_upgrade(m):
    def newer(data):
        if data.startswith(b"\x1f\x8b"):
            return gzip.compress(b"version %d\n" % m.days + gzip.decompress(data), mtime=0)
        return data + b"\n# version %d\n" % m.days
    rewrite(m, below(DEBIAN), newer, name=lambda name: name + ".dpkg-new")
    for path in below(DEBIAN):
        path.rename(path.with_suffix(""))


def git_gc(m):
    add(m, "code", txt, 120)
    sh(f"cd {HOME}/code; git init -q; git add .; git -c user.name=Anna -c user.email=anna@example.org commit -qm Start")
    yield
    sh(f"git -C {HOME}/code gc -q")


def journal_being_written(m):
    path, ended = Path(f"/var/log/journal/{1:032}/system.journal"), threading.Event()
    write(m, path, (b"LPKSHHRH" + txt(m.rng) * 400)[: 4 << 20].ljust(8 << 20, b"\0"))

    def journald():
        with path.open("r+b") as journal:
            while not ended.wait(0.001):
                os.pwrite(journal.fileno(), os.urandom(8), 160)
    (writer := threading.Thread(target=journald, daemon=True)).start()
    m.past_backup()
    ended.set()
    writer.join()
    yield
    path.unlink()


def reboot_during_backup(m, how=signal.SIGKILL):
    m.cuts_backup = how
    m.past_backup()
    was_missed, m.cuts_backup = m.cuts_backup, False
    assert not was_missed, "no backup was interrupted"


def disk_briefly_away(m):
    sh(UNPLUG)
    m.past_backup()
    sh(PLUG_IN)


def host_renamed(m):
    """The old kit would rescue the old name, so it is renewed."""
    socket.sethostname(f"ark{m.days}")
    assert m.run("lifeboat kit create --output /root/kit.tar").returncode == 0, "the kit cannot be renewed"
    m.start("lifeboat-forget-main")  # It may come before the first backup under the new name.
    renamed = m.now
    while m.now < renamed + m.rpo:
        yield


def on_battery(m):
    m.power(False)
    yield
    m.power(True)


def encrypt_over_a_week(m):
    """The day within which this must be told begins with the last portion."""
    paths = below(HOME)
    for n in range(7):
        if n:
            m.to(12)
        rewrite(m, paths[n::7])


def disk_full(m):
    add(m, "scans", png, 10)
    sh("mount -o remount,size=$(df -k --output=used /run/disk | tail -1 | tr -d ' ')k /run/disk")
    write(m, HOME / "scans.gz", gzip.compress(m.rng.randbytes(3 << 20), 0))


def fresh_pack(m):
    """A pack of contents that the newest snapshot needs."""
    add(m, "scans", png, 10)
    before = below(REPO / "packs")
    assert m.run("lifeboat backup files").returncode == 0, "the backup before the damage failed"
    return max(set(below(REPO / "packs")) - set(before), key=lambda path: path.stat().st_size)


def bad_sector(m, count=1):
    with fresh_pack(m).open("r+b") as pack:
        os.pwrite(pack.fileno(), bytes(4096 * count), 8192)


def own_cron_line(m):
    """A nightly copy to a repository that nobody has made."""
    place, line = f"/mnt/backup/second{m.days}", "--other-passphrase-file /etc/machine-id"
    m.run(f"lifeboat copy --to {place} {line}")
    m.to(12)
    m.run(f"lifeboat copy --to {place} {line}")
    yield "day"
    m.run(f"lifeboat init --repo {place} --like {REPO} --passphrase-file /etc/machine-id --other-identity {KEY}")


def keeps_restarting(m):
    m.keeps_restarting = True
    yield "rpo"
    m.keeps_restarting = False


TYPOS = {"copy": "copy --to /mnt/bakcup/{}", "restore": "restore latest:/home/ana{} --target /tmp/out",
         "check": "check --repo /mnt/backup/rpeo{}"}
LAPTOP_ONLY = {"on-battery": on_battery, "week-off": lambda m: m.to(10, days_off=7)}
HARMLESS = {
    "rename-folder": lambda m: sh(f"cd {DOCUMENTS}; n=0; for d in *; do mv $d folder-{m.days}-$((n += 1)); done"),
    "move-files": move_files,
    "new-photographs": lambda m: add(m, "pictures", png, 120),
    "chgrp": lambda m: sh(f"chgrp -R {1000 + m.days} {HOME} {DEBIAN}"),
    "touch": lambda m: sh(f"find {HOME} {DEBIAN} -exec touch -d @{m.now} {{}} +"),
    "package-upgrade": package_upgrade,
    "busy-database": lambda m: sql(m, "UPDATE orders SET state = 'paid', token = token()"),
    "vacuum": lambda m: sql(m, "DELETE FROM orders WHERE rowid % 3 = 0; VACUUM"),
    "log-rotation": lambda m: sh(f"gzip -n <{LOG} >{LOG}.1.gz; : >{LOG}"),
    "sed": lambda m: sh(f"find {DOCUMENTS} -name '*.txt' -exec sed -i 's/invoice/& {m.days}/' {{}} +"),
    "resaved-pictures": lambda m: rewrite(m, below(HOME, "*.png"), lambda _: png(m.rng)),
    "resaved-letters": lambda m: rewrite(m, below(HOME, "*.odt"), lambda _: odt(m.rng)),
    "node-modules": temporarily(lambda m: add(m, "app/node_modules", txt, 400), f"rm -r {HOME}/app"),
    "git-gc": git_gc,
    "duplicate-folder": temporarily(f"cp -r {HOME} /tmp/copy; mv /tmp/copy {HOME}", f"rm -r {HOME}/copy"),
    "large-download": temporarily(lambda m: write(m, HOME / "big.gz", gzip.compress(m.rng.randbytes(12 << 20), 0)),
                                  f"rm {HOME}/big.gz"),
    "owner-encrypts-two": lambda m: rewrite(m, below(DOCUMENTS, "*.txt")[:2], name=lambda name: name + ".gpg"),
    **{f"mistyped-{name}{'-on-terminal' * tty}": mistyped(line, tty) for name, line in TYPOS.items() for tty in (0, 1)},
    "journal-being-written": journal_being_written,
    "reboot": lambda m: m.boot(),
    "reboot-during-backup": reboot_during_backup,
    "shutdown-during-backup": lambda m: reboot_during_backup(m, signal.SIGTERM),
    "disk-briefly-away": disk_briefly_away,
    "host-renamed": host_renamed,
    **LAPTOP_ONLY,
}
DESTRUCTIVE = {
    "encrypt-in-place": lambda m: rewrite(m, below(HOME)),
    "encrypt-with-suffix": lambda m: rewrite(m, below(HOME), name=lambda name: name + ".locked"),
    "encrypt-random-names": lambda m: rewrite(m, below(HOME), name=lambda _: m.rng.randbytes(8).hex()),
    "encrypt-starts": lambda m: rewrite(m, below(HOME), lambda data: m.rng.randbytes(len(data[:4096])) + data[4096:]),
    "encrypt-all-but-starts": lambda m: rewrite(m, below(HOME), lambda data: data[:2048] + m.rng.randbytes(len(data[2048:]))),
    "encrypt-times-kept": lambda m: rewrite(m, below(HOME), keeps_times=True),
    "encrypt-pictures": lambda m: rewrite(m, below(HOME, "*.png")),
    "encrypt-over-a-week": encrypt_over_a_week,
    "zeroed": lambda m: rewrite(m, below(HOME), lambda data: bytes(len(data))),
    "emptied": lambda m: rewrite(m, below(HOME), lambda _: b""),
    "mostly-deleted": lambda m: [path.unlink() for n, path in enumerate(below(HOME)) if n % 10],
}
FAULTS = {
    "source-missing": missing(DEBIAN),
    "repository-deleted": missing(REPO),
    "key-missing": missing(KEY),
    "disk-full": temporarily(disk_full, f"mount -o remount,size=1g /run/disk; rm {HOME}/scans.gz"),
    "disk-read-only": temporarily("mount -o remount,bind,ro /mnt/backup", "mount -o remount,bind,rw /mnt/backup"),
    "invalid-configuration": temporarily(f"echo '[job' >>{CONFIG}", f"sed -i '$d' {CONFIG}"),
    "timer-disabled": temporarily(f"systemctl disable --now {BACKUP}.timer", ""),
    "kit-outdated": temporarily(lambda m: sh(f"""sed -i 's/^exclude = ./&"*.tmp{m.days}", /' {CONFIG}"""), ""),
    "pack-lost": temporarily(lambda m: fresh_pack(m).unlink(), "", "check"),
    "bad-sector": temporarily(bad_sector, "", "reading"),
    "beyond-parity": temporarily(lambda m: bad_sector(m, 20), "", "reading"),
    "disk-away": temporarily(UNPLUG, PLUG_IN, "rpo"),
    "own-cron-line": own_cron_line,
    "keeps-restarting": keeps_restarting,
}
# A fault that somebody has heard of and ignores, and a harm that follows it.
OVERLAPS = {"attack-behind-old-kit": ("kit-outdated", "encrypt-in-place"),
            "failure-behind-old-kit": ("kit-outdated", "source-missing")}


def names(is_laptop):
    return [name for name in [*HARMLESS, *DESTRUCTIVE, *FAULTS, *OVERLAPS] if is_laptop or name not in LAPTOP_ONLY]
