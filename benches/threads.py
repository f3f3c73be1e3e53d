"""Watches a running command through /proc: its private memory, and the processor time of its threads."""

import threading
import time
from pathlib import Path

PAUSE_SECONDS = 0.0005


def family(process: int) -> list[int]:
    """The descendants of a process."""
    try:
        children = [int(word) for task in Path(f"/proc/{process}/task").iterdir() for word in (task / "children").read_text().split()]
    except OSError:
        return []
    return [one for child in children for one in (child, *family(child))]


class Watcher(threading.Thread):
    """Looks at the descendants of `parent` until `finish`. That takes a core, so it spoils the command's time."""

    def __init__(self, parent: int) -> None:
        super().__init__()
        self.parent, self.is_over = parent, False
        # The largest anonymous memory of one process.
        self.private_bytes = 0
        # By the id of each thread: its name, which is "main" for the first of a process, and its seconds.
        self.threads: dict[int, tuple[str, float]] = {}
        self.start()

    def run(self) -> None:
        while not self.is_over:
            for process in family(self.parent):
                try:
                    self.look_at(process)
                except (OSError, IndexError):
                    pass  # It has just ended.
            time.sleep(PAUSE_SECONDS)

    def look_at(self, process: int) -> None:
        kilobytes = Path(f"/proc/{process}/status").read_text().split("RssAnon:")[1].split()[0]
        self.private_bytes = max(self.private_bytes, int(kilobytes) << 10)
        for task in Path(f"/proc/{process}/task").iterdir():
            name = "main" if task.name == str(process) else (task / "comm").read_text().strip()
            self.threads[int(task.name)] = (name, int((task / "schedstat").read_text().split()[0]) / 1e9)

    def finish(self) -> dict[str, float]:
        self.is_over = True
        self.join()
        # There is one of each of these, however many cores the machine has.
        single = [sum(seconds for own, seconds in self.threads.values() if own == name) for name in ("main", "read-large")]
        return {"private_bytes": self.private_bytes, "single_seconds": max(single)}
