"""What goes wrong with rclone or with an account, and what else works on a remote."""

import itertools
import json
import os
import pty
import shutil
import time
from pathlib import Path

import drive
import google_drive
import remotes
import servers
from hosts import KIT_PASSPHRASE, OTHER_REMOTE, RCLONE, Machine, daemons

URL = "rclone:cloud:repo"
SETUP = f"setup /srv/data --notify nobody --kit /root/kit.tar --new-passphrase-file {KIT_PASSPHRASE} --yes"


def initialised(remote, **options):
    machine = Machine("web1", remote.settings, **options)
    machine.use_repository(URL)
    machine.write("file", 100_000)
    machine.run("init --recipient /run/key.pub")
    return machine


def from_kit(old):
    new = Machine("spare")
    servers.call("tar", "xf", old.root / "root/kit.tar", "-C", new.root / "root")
    return new


def messages():
    remote = remotes.Webdav()
    machine = initialised(remote)

    def fails(*phrases, variables=(), line="snapshots", status=1):
        output = machine.run(line, status, variables)
        assert all(output.count(phrase) == 1 for phrase in phrases), output

    fails("there is no rclone at /nowhere", "rclone.org/install", variables={"LIFEBOAT_RCLONE": "/nowhere"})
    fails("rclone 1.60, which is too old", "1.69 or later", variables={"LIFEBOAT_RCLONE": "/usr/bin/rclone"})
    fails("has no remote clod (it has: cloud)", "rclone config --config", line="snapshots --repo rclone:clod:repo")
    fails("the login was refused", "rclone config --config", variables={"RCLONE_CONFIG_CLOUD_USER": "somebody"})
    fails("cannot reach", variables={"RCLONE_CONFIG_CLOUD_URL": "http://127.0.0.1:1"})
    fails("lifeboat init", line="snapshots --repo rclone:cloud:mistyped", status=10)
    fails("is not empty: it contains repo", "rclone:cloud:lifeboat", line="init --recipient /run/key.pub --repo rclone:cloud:", status=2)
    assert [path.name for path in remote.directory.iterdir()] == ["repo"]

    machine.run("backup /srv/data", variables={"RCLONE_DRY_RUN": "true", "RCLONE_EXCLUDE": "*", "RCLONE_RC_ADDR": "127.0.0.1:5572"})
    assert machine.restored("latest") == machine.data()

    remote.proxy.fault = lambda request: 507 if request.method == "PUT" else None
    fails("no space left on rclone:cloud:repo", "trash", line="backup /srv/data")
    remote.proxy.fault = lambda request: 403 if request.method == "GET" and "/packs/" in request.path else None
    shutil.rmtree(machine.root / "root/.cache")
    assert "no permission" in machine.run("restore latest --target /srv/denied", None)

    counter = itertools.count()
    remote.proxy.fault = lambda _: 429 if next(counter) % 10 == 9 else None
    machine.write("file", 100_000)
    machine.run("backup /srv/data")
    assert machine.restored("latest") == machine.data()
    remote.proxy.fault = lambda _: None

    machine.finish(machine.start("rclone config encryption set --password-command 'echo hunter2'"))
    fails("it is encrypted", "RCLONE_CONFIG_PASS")
    machine.run("check --read-data", variables={"RCLONE_CONFIG_PASS": "hunter2"})
    servers.until(lambda: not daemons() and not machine.leftovers())


def oldest_rclone():
    machine = initialised(remotes.Webdav(), rclone=Path(os.environ["LIFEBOAT_TEST_OLD_RCLONE"], "rclone"))
    machine.variables["LIFEBOAT_RCLONE"] = "/usr/local/bin/rclone"
    machine.run("backup /srv/data")
    machine.run("store probe")
    assert machine.restored("latest") == machine.data()


def takeover_mirror_and_copy():
    """Also with an rclone and a configuration that only the user's shell finds."""
    remote = remotes.Webdav()
    machine = Machine("web1")
    for directory in "bin", "settings":
        (machine.root / "root" / directory).mkdir()
    (machine.root / "root/bin/rclone").symlink_to(RCLONE)
    crypt = f"[sealed]\ntype = crypt\nremote = cloud:sealed\npassword = {remote.secret}\n"
    (machine.root / "root/settings/remotes.conf").write_text(remote.settings + crypt)
    machine.variables |= {"PATH": f"/root/bin:{machine.variables['PATH']}", "RCLONE_CONFIG": "/root/settings/remotes.conf"}
    machine.write("file", 100_000)
    by_restic, restic = machine.data(), {"RESTIC_REPOSITORY": "rclone:cloud:restic", "RESTIC_PASSWORD": "restic's"}
    machine.finish(machine.start("/run/restic init; /run/restic backup /srv/data", restic))
    machine.write("file", 100_000)
    machine.run(f"{SETUP} --from-restic rclone:cloud:restic --keep-last 10", variables=restic)
    assert (remote.directory / "restic-lifeboat/config").exists()
    assert machine.restored(machine.snapshots()[0]) == by_restic

    machine.run(f"setup --mirror rclone:sealed:mirror --kit-passphrase-file {KIT_PASSPHRASE} --yes")
    machine.write("file", 100_000)
    machine.cron("backup-files")
    snapshots = machine.snapshots()
    for remote_name in "cloud", "sealed":
        assert ("rclone's crypt" in machine.run(f"init --repo rclone:{remote_name}:copy --recipient /run/key.pub")) == (remote_name == "sealed")
    machine.run("copy --to rclone:cloud:copy --other-identity /run/key")
    assert machine.restored("latest", "--repo rclone:cloud:copy --identity /run/key") == machine.data()
    assert "with the page alone" in " ".join(machine.run(f"kit test --passphrase-file {KIT_PASSPHRASE}").split())
    assert "sealed is crypt on cloud:sealed" in (machine.root / "root/kit.html").read_text()

    shutil.rmtree(remote.directory / "restic-lifeboat")
    remote.restart()
    new = from_kit(machine)
    new.run(f"kit open lifeboat-kit --passphrase-file {KIT_PASSPHRASE}")
    assert new.snapshots() == snapshots
    assert new.restored("latest", status=6) == machine.data(), "the first store may have had newer snapshots"


def changed_password():
    remote = remotes.Webdav()
    old = Machine("web1", remote.settings + OTHER_REMOTE)
    old.write("file", 1000)
    old.run(f"{SETUP} /root/.config/rclone --repo {URL}")
    remote.change_password("another")
    old.config.write_text(remote.settings)
    assert "--config" not in old.run(f"kit test --passphrase-file {KIT_PASSPHRASE}", 1)
    old.run("kit create --output /root/kit.tar", 3)
    assert "--kit-passphrase-file" in old.run("status", None)
    old.run(f"kit create --output /root/kit.tar --kit-passphrase-file {KIT_PASSPHRASE}")
    assert "kit create" not in old.run("status")

    new = from_kit(old)
    new.run(f"kit open lifeboat-kit --passphrase-file {KIT_PASSPHRASE}")
    new.run("rescue web1 --target / --take-over --confirm spare")
    assert remote.secret in new.config.read_text() and OTHER_REMOTE in new.config.read_text()
    assert new.data() == old.data()


def later_changes():
    """The account gets a second remote, and then the configuration a password."""
    remote = remotes.Webdav()
    machine = Machine("web1", remote.settings + remote.settings.replace("[cloud]", "[renamed]"))
    machine.write("file", 1000)
    machine.run(f"{SETUP} --repo {URL}")
    change = f"setup --kit-passphrase-file {KIT_PASSPHRASE} --yes"
    assert "are the same store" in machine.run(f"{change} --mirror rclone:renamed:repo", 2)
    said = " ".join(machine.run(f"{change} --move-to rclone:renamed:repo").split())
    assert "are the same store" in said and "may go" not in said
    machine.run(f"{change} --mirror rclone:cloud:mirror")
    assert "are the same store" in machine.run(f"{change} --move-to rclone:renamed:mirror", 2)
    assert "or for a folder in it" in " ".join(machine.run(f"{change} --move-to rclone:cloud:repo/below").split())
    new = from_kit(machine)
    new.run(f"kit open lifeboat-kit --passphrase-file {KIT_PASSPHRASE}")
    assert new.restored("latest") == machine.data()

    shell = {"RCLONE_PASSWORD_COMMAND": "echo hunter2"}
    machine.finish(machine.start("rclone config encryption set", shell))
    assert "nothing was changed" not in machine.run("setup --yes", variables=shell)
    machine.write("file", 1000)
    machine.cron("backup-files")
    assert machine.restored("latest") == machine.data()
    assert "nothing was changed" in machine.run("setup --yes")


def slow_mirror():
    remote = remotes.Webdav()
    machine = Machine("web1", remote.settings)
    machine.write("file", 1000)
    machine.run(f"{SETUP} --repo /var/lib/repo --mirror {URL}")
    machine.write("file", 1000)
    first_requests = itertools.count()
    remote.proxy.fault = lambda _: time.sleep(3) if next(first_requests) == 0 else None
    machine.cron("backup-files")
    mirrored, local = ({path.name for path in (top / "repo/snapshots").rglob("*")} for top in (remote.directory, machine.root / "var/lib"))
    assert mirrored == local and len(local) > 1
    machine.run("status")


def private_settings():
    """Only the shell of `setup` knows where rclone and its configuration are, and the password. No backup has that or rclone."""
    old = Machine("web1")
    (old.root / "srv/rclone").symlink_to(RCLONE)
    (old.root / "srv/password").write_text("hunter2")
    (old.root / "root/.local/lib").mkdir(parents=True)
    key, certificate, port = old.root / "root/tls.key", old.root / "root/tls.crt", drive.free_port()
    servers.call("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=nas", "-addext", "subjectAltName=IP:127.0.0.1",
                 "-keyout", key, "-out", certificate)
    Path("served").mkdir()
    drive.start(port, RCLONE, "serve", "webdav", "--config=/dev/null", f"--addr=127.0.0.1:{port}", "--cert", certificate, "--key", key, "served")
    shell = {"RCLONE_CONFIG": "/root/remotes.conf", "RCLONE_PASSWORD_COMMAND": "cat /srv/password", "PATH": f"/srv:{old.variables['PATH']}"}
    settings = f"[cloud]\ntype = webdav\nurl = https://127.0.0.1:{port}\n"
    (old.root / "root/remotes.conf").write_text(settings)
    assert "override.ca_cert = FILE" in old.run(f"snapshots --repo {URL}", 1, shell)
    (old.root / "root/remotes.conf").write_text(settings + "override.ca_cert = /root/tls.crt\n")
    old.finish(old.start("rclone config encryption set", shell))
    old.write("file", 1000)
    assert "will not get" not in old.run(f"{SETUP} /root/remotes.conf /root/.local/lib --repo {URL}", variables=shell)

    assert "schedule install" not in old.run("status")
    old.run("schedule install")
    old.write("file", 1000)
    old.cron("backup-files")
    new = from_kit(old)
    new.run(f"kit open lifeboat-kit --passphrase-file {KIT_PASSPHRASE}")
    new.run("rescue web1 --target / --take-over --confirm spare")
    assert new.data() == old.data() and "ENCRYPT" in (new.root / "root/remotes.conf").read_text()
    new.cron("backup-files")


def second_machine():
    remote = remotes.Webdav()
    first, second = Machine("web1", remote.settings), Machine("web2", remote.settings)
    for machine, key in (first, ""), (second, f"--passphrase-file {KIT_PASSPHRASE}"):
        machine.write("file", 1000)
        machine.run(f"{SETUP} --repo {URL} --keep-last 1 {key}")
        machine.write("file", 1000)
        machine.run("backup files")
        machine.cron("forget-main")
    assert "--take-over" in second.run("prune", 2)

    first.config.write_text(remote.settings.replace("[cloud]", "[renamed]"))
    # Status 3, because the old address cannot be compared.
    first.run(f"setup --move-to rclone:renamed:repo --kit-passphrase-file {KIT_PASSPHRASE} --yes", 3)
    first.run(f"kit test --passphrase-file {KIT_PASSPHRASE}")


def duplicate_folders():
    server = google_drive.Drive()
    machine = initialised(server)
    assert len(server.named("1f")) == 1
    for _ in range(2):
        machine.write("file", 100_000)
        machine.run("backup /srv/data")

    for name in "snapshots", "index", "1f", "repo":
        twin = server.add({"name": name, "mimeType": google_drive.FOLDER, "parents": server.named(name)[0]["parents"]})
        # rclone takes the first.
        server.files = {twin["id"]: twin} | server.files
        before = set(server.files)
        output = machine.run("prune", 1)
        assert "two folders named" in output and "dedupe" in output
        assert all(server.files.get(file) for file in before)
        del server.files[twin["id"]]
    assert machine.restored("latest") == machine.data()
    server.is_full = True
    assert "no space left" in machine.run("backup /srv/data", 1)


def answer_prompts(machine, line, answers):
    """Runs a command on a terminal, and types each answer when its prompt appears."""
    own, other = pty.openpty()
    process, output = machine.start(f"setsid -cw /run/lifeboat {line}", stdin=other, stdout=other, stderr=other), ""
    os.close(other)
    try:
        for prompt, answer in [*answers, ("the end", "")]:
            seen = len(output)
            while prompt not in output[seen:]:
                output += os.read(own, 4096).decode(errors="replace")
            os.write(own, f"{answer}\n".encode())
    except OSError:
        print(output)
    assert process.wait() == 0


def tokens():
    server = google_drive.Drive()
    old = Machine("web1", server.settings)
    old.write("file", 100_000)
    # Go renews a token ten seconds before it expires.
    server.token_seconds = 11
    old.run(f"{SETUP} --repo rclone:cloud:repo")
    before, issued = old.config.read_text(), len(server.access_tokens)
    old.write("file", 400_000)
    old.run("backup files --limit-upload 100K")
    assert len(server.access_tokens) > issued + 1, "the token was not renewed during the backup"
    old.cron("backup-files")
    assert old.config.read_text() != before
    old.run("status")

    server.refresh_tokens.clear()
    server.token_seconds = 3600
    time.sleep(1)
    expired = "the login has expired; log in again with `/usr/local/bin/rclone config reconnect cloud:"
    assert old.run("backup files", 1).count(expired) == 1
    new = from_kit(old)
    opening = f"kit open lifeboat-kit --passphrase-file {KIT_PASSPHRASE}"
    assert "config reconnect cloud:" in new.run(opening, 1)
    token = json.dumps(server.issue_token({"code": "granted"})[1])
    answer_prompts(new, opening, [("y/n>", "y"), ("y/n>", "n"), ("config_token>", token), ("y/n>", "n")])
    assert new.restored("latest") == old.data()

    # The old machine logs in anew too, so its kit is out of date until it is renewed with its passphrase.
    shutil.copy(new.config, old.config)
    old.run("backup files")
    assert "access key that this machine no longer uses" in " ".join(old.run("status", None).split())
    assert "--kit-passphrase-file" in old.run("kit create --output /root/kit.tar", 3)
    old.run(f"kit create --output /root/kit.tar --kit-passphrase-file {KIT_PASSPHRASE}")
    old.run("status")
