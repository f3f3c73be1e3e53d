"""A MinIO that the guests of `machines.py` reach through their gateway, in a network that has nothing else."""

import ctypes
import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from guests import Wrong, run

ADDRESS = "192.0.2.9"
URL = f"s3://backups/lost?endpoint=http://{ADDRESS}:9000&region=us-east-1"
USER, SECRET = "owner", "secret-of-the-owner"
CREDENTIALS = f"[default]\naws_access_key_id = {USER}\naws_secret_access_key = {SECRET}\n"
RCLONE_URL = "rclone:minio:backups/lost"
RCLONE_CONFIG = f"[minio]\ntype = s3\nprovider = Minio\nendpoint = http://{ADDRESS}:9000\naccess_key_id = {USER}\nsecret_access_key = {SECRET}\n"
CLONE_NEWNET = 0x40000000
START_SECONDS = 300


def leave_network() -> None:
    """Gives this process a network with only a loopback interface, which also has `ADDRESS`."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot make a network namespace")
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", f"{ADDRESS}/32", "dev", "lo")


@contextmanager
def serving(programs: Path, work: Path) -> Iterator[None]:
    """Serves the bucket of `URL` from `work`. `programs` has minio and mc."""
    work.mkdir(parents=True, exist_ok=True)
    environment = {"PATH": os.environ["PATH"], "HOME": str(work), "MINIO_ROOT_USER": USER, "MINIO_ROOT_PASSWORD": SECRET}
    environment |= {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MC_HOST_m": f"http://{USER}:{SECRET}@{ADDRESS}:9000"}
    words = [str(programs / "minio"), "server", "data", "--address", f"{ADDRESS}:9000"]
    with (work / "log").open("wb") as log, subprocess.Popen(words, cwd=work, env=environment, stdout=log, stderr=log) as server:
        try:
            end, make = time.monotonic() + START_SECONDS, [str(programs / "mc"), "mb", "--ignore-existing", "m/backups"]
            while subprocess.run(make, env=environment, capture_output=True, check=False).returncode != 0:
                if server.poll() is not None or time.monotonic() > end:
                    raise Wrong(f"MinIO has not started:\n{(work / 'log').read_text()}")
                time.sleep(0.5)
            yield
        finally:
            server.terminate()
