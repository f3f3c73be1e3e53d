"""Machines that share nothing but the network. Each has its own name, home, /srv and cron table, and Debian's old rclone."""

import json
import os
import shlex
import shutil
import subprocess
from pathlib import Path

import servers

BOOT = 'hostname "$0"; for dir in root srv etc/cron.d var/lib usr/local/bin; do mount --bind "$dir" "/$dir"; done; cd /root; exec "$@"'
RCLONE = Path("/run/rclone")
KIT_PASSPHRASE = "/run/kit.pass"
OTHER_REMOTE = "[private]\ntype = webdav\nurl = http://127.0.0.1:1\nuser = not for the kit\n"


def prepare():
    programs = {"lifeboat": Path(os.environ["LB"]), "rclone": Path(os.environ["LIFEBOAT_TEST_RCLONE"], "rclone")}
    programs |= {"restic": Path(os.environ["LIFEBOAT_TEST_RESTIC"])}
    for directory in "/run", "/etc/cron.d", "/var/spool/cron":
        servers.call("mount", "-t", "tmpfs", "-o", "mode=755", "none", directory)
    for name, path in programs.items():
        shutil.copy(path, f"/run/{name}")
    Path(KIT_PASSPHRASE).write_text("correct horse battery\n")
    servers.call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/run/key")
    # `setup` wants it to run. It sees no table, so only the test starts a backup.
    Path("crontab").touch()
    servers.call("mount", "--bind", "crontab", "/etc/crontab")
    servers.call("/usr/sbin/cron")


class Machine:
    def __init__(self, name, remotes=None, rclone=RCLONE, is_quiet=False):
        self.name, self.root, self.is_quiet = name, Path(name).absolute(), is_quiet
        self.variables = {"HOME": "/root", "PATH": "/usr/local/bin:/usr/bin:/bin:/usr/sbin", "AWS_EC2_METADATA_DISABLED": "true"}
        for directory in "root", "srv", "etc/cron.d", "var/lib", "usr/local/bin":
            (self.root / directory).mkdir(parents=True)
        self.config = self.root / "root/.config/rclone/rclone.conf"
        if remotes is not None:
            self.config.parent.mkdir(parents=True)
            self.config.write_text(remotes)
            (self.root / "usr/local/bin/rclone").symlink_to(rclone)

    def start(self, line, variables=(), **options):
        """Starts a shell command. `lifeboat` keeps the process id."""
        script = line.replace("lifeboat ", "exec /run/lifeboat ", 1) if line.startswith("lifeboat ") else line
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT} | options
        return subprocess.Popen(["unshare", "-mu", "sh", "-ec", BOOT, self.name, "sh", "-ec", script], cwd=self.root,
                                env=self.variables | dict(variables), text=True, start_new_session=True, **streams)

    def finish(self, process, status=0):
        """Returns what it has printed. `status` is the one expected, or None for any."""
        output = process.communicate(timeout=600)[0]
        shown = output[: 200 if output.startswith("{") else 3000]
        text = f"{self.name}$ {process.args[-1]}: {process.returncode}\n{shown}"
        assert status in (None, process.returncode), text
        if not self.is_quiet:
            print(text)
        return output

    def run(self, line, status=0, variables=()):
        return self.finish(self.start(f"lifeboat {line}", variables), status)

    def document(self, line):
        return json.loads(self.finish(self.start(f"lifeboat {line} --json", stderr=subprocess.DEVNULL)))

    def snapshots(self, options=""):
        return [one["id"] for one in self.document(f"snapshots {options}")["snapshots"]]

    def use_repository(self, url):
        """Without a configuration."""
        self.variables |= {"LIFEBOAT_REPO": url, "LIFEBOAT_IDENTITY_FILE": "/run/key"}

    def write(self, name, size):
        contents = os.urandom(size)
        (self.root / "srv/data").mkdir(exist_ok=True)
        (self.root / "srv/data" / name).write_bytes(contents)

    def data(self, directory="srv/data"):
        return {path.name: path.read_bytes() for path in (self.root / directory).iterdir()}

    def restored(self, snapshot, options="", status=0):
        shutil.rmtree(self.root / "srv/out", ignore_errors=True)
        self.run(f"restore {snapshot}:/srv/data --target /srv/out {options}", status)
        return self.data("srv/out")

    def cron(self, task):
        """Runs the line of `task` with the variables of its table alone, and without its delay."""
        lines = [line for line in (self.root / f"etc/cron.d/lifeboat-{task}").read_text().splitlines() if line and line[0] != "#"]
        variables = [line for line in lines if line.split("=")[0].isidentifier()]
        command = next(line for line in lines if line not in variables and line[0] != "@").partition("; ")[2].replace("\\%", "%")
        output = self.finish(self.start(f"env -i AWS_EC2_METADATA_DISABLED=true {' '.join(variables)} sh -c {shlex.quote(command)}"))
        assert not output, "it has failed"

    def leftovers(self):
        return list(self.root.glob("root/.cache/lifeboat/lifeboat-rclone-*"))


def daemons():
    """The process ids of `rclone rcd` and of its supervisor, in this order."""
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        try:
            words = (process / "cmdline").read_bytes().split(b"\0")
        except OSError:
            continue
        if b"rcd" in words:
            found[int(process.name)] = words.index(b"rcd")
    return sorted(found, key=found.get)
