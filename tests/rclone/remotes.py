"""The servers behind the remotes. Each has the `settings` of a remote named `cloud`."""

import os
from pathlib import Path

import drive
import servers
from hosts import RCLONE


class Webdav:
    def __init__(self, directory="served"):
        self.directory = Path(directory).absolute()
        self.directory.mkdir()
        self.server, self.proxy = None, drive.Proxy(0)
        self.change_password("pass of the account")

    def change_password(self, password):
        self.password, self.secret = password, servers.call(RCLONE, "obscure", password).strip()
        self.restart()
        self.settings = f"[cloud]\ntype = webdav\nurl = {self.proxy.url}\nuser = me\npass = {self.secret}\npacer_min_sleep = 1ms\n"

    def restart(self):
        """The server caches listings, so it has to follow each change that a test makes to its directory."""
        if self.server:
            self.server.kill()
            self.server.wait()
        self.server, self.proxy.target_port = drive.serve_webdav(RCLONE, self.directory, "--user=me", f"--pass={self.password}")


class Azure:
    def __init__(self):
        programs, port = Path(os.environ["LIFEBOAT_TEST_AZURITE"]), drive.free_port()
        drive.start(port, programs / "node", programs / "azurite-blob", "--blobHost", "127.0.0.1", "--blobPort", str(port),
                    "--inMemoryPersistence", "--silent", "--skipApiVersionCheck", "--disableTelemetry")
        self.proxy, self.secret = drive.Proxy(port), "use_emulator"
        self.settings = f"[cloud]\ntype = azureblob\nuse_emulator = true\nendpoint = {self.proxy.url}/devstoreaccount1\n"


KINDS = {"webdav": Webdav, "azure": Azure}
