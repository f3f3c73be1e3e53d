"""Shows a directory through FUSE with the habits of sticks and shares.

Usage: odd_fs.py DIRECTORY MOUNT_POINT [HABIT...]

one-case   names that differ in case are one name
steps      times have steps of two seconds, and the change time repeats the modification time
no-links   there are no hard links
no-modes   modes and owners cannot be set
close=N    bytes beyond the first N are dropped, and only close says so
fsync=N    the same, and only fsync says so
drops      writes beyond the first MiB of a file store zeros
bad=F,S,N  N sectors of the file F, from the number S on, cannot be read; a new file of that name can

With any of them, a rename takes no flags and a directory cannot be synced. While DIRECTORY has a file `unplugged`,
all reads fail.
"""

import errno
import importlib
import os
import sys
from typing import Any

STEP_NANOS = 2 * 10**9


class OddFileSystem:
    """The operations that fusepy asks for."""

    use_ns = True

    def __init__(self, root: str, words: list[str]) -> None:
        self.root = root
        self.habits = {name: value for name, _, value in (word.partition("=") for word in words)}
        self.room = int(self.habits.get("close") or self.habits.get("fsync") or sys.maxsize)
        self.short: set[int] = set()
        name, first, count = self.habits.get("bad", ".,0,0").split(",")
        self.bad_file = os.open(os.path.join(root, name), os.O_RDONLY)
        self.bad_bytes = range(int(first) * 4096, (int(first) + int(count)) * 4096)

    def __call__(self, operation: str, *arguments: Any) -> Any:
        return getattr(self, operation)(*arguments)

    def real(self, path: str) -> str:
        place = self.root
        for name in filter(None, path.split("/")):
            spellings = os.listdir(place) if "one-case" in self.habits else []
            same = [one for one in spellings if one.casefold() == name.casefold()]
            place = os.path.join(place, same[0] if same else name)
        return place

    def refuse_with(self, habit: str) -> None:
        if habit in self.habits:
            raise OSError(errno.EPERM, habit)

    def confess(self, call: str, handle: int) -> None:
        if call in self.habits and handle in self.short:
            raise OSError(errno.EDQUOT, call)

    def getattr(self, path: str, _handle: int | None = None) -> dict[str, int]:
        found = os.lstat(self.real(path))
        modified, changed = found.st_mtime_ns, found.st_ctime_ns
        if "steps" in self.habits:
            modified = changed = modified - modified % STEP_NANOS
        plain = ("st_mode", "st_nlink", "st_uid", "st_gid", "st_size", "st_blocks")
        return {name: getattr(found, name) for name in plain} | {"st_mtime": modified, "st_ctime": changed}

    def statfs(self, _path: str) -> dict[str, int]:
        found = os.statvfs(self.root)
        return {name: getattr(found, name) for name in ("f_bsize", "f_frsize", "f_blocks", "f_bavail")}

    def readdir(self, path: str, _handle: int) -> list[str]:
        return os.listdir(self.real(path))

    def mkdir(self, path: str, mode: int) -> None:
        os.mkdir(self.real(path), 0o777 if "no-modes" in self.habits else mode)

    def rmdir(self, path: str) -> None:
        os.rmdir(self.real(path))

    def unlink(self, path: str) -> None:
        os.unlink(self.real(path))

    def rename(self, old: str, new: str) -> None:
        os.rename(self.real(old), self.real(new))

    def link(self, new: str, old: str) -> None:
        self.refuse_with("no-links")
        os.link(self.real(old), self.real(new))

    def chmod(self, path: str, mode: int) -> None:
        self.refuse_with("no-modes")
        os.chmod(self.real(path), mode)

    def chown(self, path: str, user: int, group: int) -> None:
        self.refuse_with("no-modes")
        os.chown(self.real(path), user, group)

    def utimens(self, path: str, times: tuple[int, int]) -> None:
        os.utime(self.real(path), ns=times)

    def truncate(self, path: str, size: int, _handle: int | None = None) -> None:
        os.truncate(self.real(path), size)

    def create(self, path: str, mode: int) -> int:
        mode = 0o777 if "no-modes" in self.habits else mode
        return os.open(self.real(path), os.O_RDWR | os.O_CREAT | os.O_EXCL, mode)

    def open(self, path: str, flags: int) -> int:
        return os.open(self.real(path), flags & os.O_ACCMODE)

    def read(self, _path: str, size: int, offset: int, handle: int) -> bytes:
        if os.path.exists(os.path.join(self.root, "unplugged")):
            raise OSError(errno.EIO, "unplugged")
        is_hit = offset < self.bad_bytes.stop and self.bad_bytes.start < offset + size
        if is_hit and os.path.sameopenfile(handle, self.bad_file):
            raise OSError(errno.EIO, "bad sector")
        return os.pread(handle, size, offset)

    def write(self, _path: str, data: bytes, offset: int, handle: int) -> int:
        if "drops" in self.habits and offset > 2**20:
            data = bytes(len(data))
        self.room -= len(data)
        if self.room < 0:
            self.short.add(handle)
            return len(data)
        return os.pwrite(handle, data, offset)

    def flush(self, _path: str, handle: int) -> None:
        self.confess("close", handle)

    def fsync(self, _path: str, _only_data: int, handle: int) -> None:
        self.confess("fsync", handle)

    def fsyncdir(self, _path: str, _only_data: int, _handle: int) -> None:
        raise OSError(errno.EOPNOTSUPP, "fsyncdir")

    def release(self, _path: str, handle: int) -> None:
        self.short.discard(handle)
        os.close(handle)


def main() -> None:
    directory, mount_point, *habits = sys.argv[1:]
    operations = OddFileSystem(os.path.abspath(directory), habits)
    # Nothing is cached, so that a test can change the directory behind the mount.
    options = {"nothreads": True, "big_writes": True, "attr_timeout": 0, "entry_timeout": 0}
    importlib.import_module("fusepy").FUSE(operations, mount_point, **options)


if __name__ == "__main__":
    main()
