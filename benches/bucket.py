"""Serves a directory as a bucket that answers after a delay, and counts requests and bytes.

It has pages of 1,000 objects, ranges and conditional writes, and checks no signature. Unlike a real server on the same
cores, it takes little time for a listing.
"""

import bisect
import os
import re
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

PAGE = 1000
MISSING = b"<Error><Code>NoSuchKey</Code></Error>"


class Bucket(ThreadingHTTPServer):
    """The files below `root`, as `scan` has found them."""

    daemon_threads = True
    request_queue_size = 256

    def __init__(self, root: Path, delay_ms: float) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.root, self.delay = root, delay_ms / 1000
        self.url = f"s3://bench?endpoint=http://127.0.0.1:{self.server_port}&region=us-east-1"
        self.rows: dict[str, str] = {}
        self.keys: list[str] = []
        self.asked: Counter[str] = Counter()
        self.sent: Counter[str] = Counter()
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def describe(self, key: str) -> None:
        found = os.stat(f"{self.root}/{key}")
        when = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(found.st_mtime))
        self.rows[key] = (
            f"<Contents><Key>{key}</Key><LastModified>{when}</LastModified><ETag>&quot;{0:032}&quot;</ETag>"
            f"<Size>{found.st_size}</Size><StorageClass>STANDARD</StorageClass></Contents>"
        )

    def scan(self) -> None:
        for folder, _, names in os.walk(self.root):
            for name in names:
                key = f"{folder}/{name}"[len(str(self.root)) + 1 :]
                if key not in self.rows and not key.startswith("tmp/"):
                    self.describe(key)
        self.keys = sorted(self.rows)

    def page(self, prefix: str, after: str) -> bytes:
        with self.lock:
            first = bisect.bisect_right(self.keys, max(prefix, after))
            end = bisect.bisect_left(self.keys, prefix + "\x7f")
            keys = self.keys[first : min(end, first + PAGE)]
            rows = "".join(self.rows[key] for key in keys)
        tail = "<IsTruncated>false</IsTruncated>"
        if first + PAGE < end:
            tail = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{keys[-1]}</NextContinuationToken>"
        return f"<ListBucketResult>{tail}{rows}</ListBucketResult>".encode()

    def folders(self, prefix: str) -> bytes:
        """All in one page."""
        rows, after = [], prefix
        with self.lock:
            while (at := bisect.bisect_right(self.keys, after)) < len(self.keys) and self.keys[at].startswith(prefix):
                folder = prefix + self.keys[at].removeprefix(prefix).split("/")[0] + "/"
                rows.append(f"<CommonPrefixes><Prefix>{folder}</Prefix></CommonPrefixes>")
                after = folder + "\x7f"
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{''.join(rows)}</ListBucketResult>".encode()

    def create(self, key: str, body: bytes) -> bool:
        with self.lock:
            if key in self.rows:
                return False
            (self.root / key).parent.mkdir(parents=True, exist_ok=True)
            (self.root / key).write_bytes(body)
            self.describe(key)
            bisect.insort(self.keys, key)
            return True

    def delete(self, key: str) -> None:
        with self.lock:
            if self.rows.pop(key, None):
                del self.keys[bisect.bisect_left(self.keys, key)]
                (self.root / key).unlink()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Bucket

    def key(self) -> str:
        return unquote(urlsplit(self.path).path).removeprefix("/bench").lstrip("/")

    def answer(self, kind: str, status: int, body: bytes = b"", part: str = "") -> None:
        time.sleep(self.server.delay)
        sent = b"" if self.command == "HEAD" else body
        with self.server.lock:
            self.server.asked[kind] += 1
            self.server.sent[self.key().split("/")[0] or kind] += len(sent)
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", f'"{0:032}"')
        self.send_header("Last-Modified", self.date_time_string())
        if part:
            self.send_header("Content-Range", part)
        self.end_headers()
        self.wfile.write(sent)

    def do_GET(self) -> None:
        query = {name: values[0] for name, values in parse_qs(urlsplit(self.path).query, True).items()}
        file = self.server.root / self.key()
        if "delimiter" in query:
            self.answer("listings", 200, self.server.folders(query["prefix"]))
        elif "list-type" in query:
            after = query.get("continuation-token", query.get("start-after", ""))
            self.answer("listings", 200, self.server.page(query.get("prefix", ""), after))
        elif set(query) - {"x-id"}:
            self.answer("reads", 501, b"<Error><Code>NotImplemented</Code></Error>")
        elif self.key() not in self.server.rows:
            self.answer("reads", 404, MISSING)
        elif wanted := re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("Range", "")):
            size = file.stat().st_size
            first, last = int(wanted[1]), min(int(wanted[2]), size - 1)
            with file.open("rb") as opened:
                body = os.pread(opened.fileno(), last + 1 - first, first)
            self.answer("reads", 206, body, f"bytes {first}-{last}/{size}")
        else:
            self.answer("reads", 200, file.read_bytes())

    do_HEAD = do_GET

    def do_PUT(self) -> None:
        if self.server.create(self.key(), self.rfile.read(int(self.headers["Content-Length"]))):
            self.answer("writes", 200)
        else:
            self.answer("writes", 412, b"<Error><Code>PreconditionFailed</Code></Error>")

    def do_DELETE(self) -> None:
        self.server.delete(self.key())
        self.answer("deletions", 204)

    def do_POST(self) -> None:
        for key in re.findall("<Key>(.*?)</Key>", self.rfile.read(int(self.headers["Content-Length"])).decode()):
            self.server.delete(key)
        self.answer("deletions", 200, b"<DeleteResult></DeleteResult>")

    def log_message(self, format: str, *args: object) -> None:
        pass
