"""Imitates a cloud drive on loopback: rclone's WebDAV server, behind a proxy that delays, counts and fails requests."""

import http.client
import http.server
import re
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

# The ways in which a request can fail, beside an HTTP status:
# reset  it never reaches the server
# lost   the server carries it out, and its response is lost
# cut    half of its body, or else of its response, arrives
# late   the client sees it fail, and the server carries it out at `release_late`
# short  a listing lacks its last entry, and says nothing
Fault = int | str | None


@dataclass
class Request:
    method: str
    path: str
    headers: dict[str, str]
    body: bytes


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def start(port: int, *words: str | Path) -> subprocess.Popen[bytes]:
    """Starts a server, and waits until it listens on `port`."""
    server = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while server.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return server
        time.sleep(0.05)
    raise RuntimeError(f"{words} exited with status {server.returncode}")


def serve_webdav(rclone: Path, directory: Path, *options: str) -> tuple[subprocess.Popen[bytes], int]:
    port = free_port()
    return start(port, rclone, "serve", "webdav", "--config", "/dev/null", "--addr", f"127.0.0.1:{port}", *options, directory), port


class Proxy(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, server_port: int, delay_seconds: float = 0) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.target_port, self.delay_seconds = server_port, delay_seconds
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.fault: Callable[[Request], Fault] = lambda _: None
        self.requests: list[str] = []
        self.late: list[Request] = []
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """Clients are killed on purpose."""

    def forward(self, request: Request) -> tuple[int, list[tuple[str, str]], bytes]:
        connection = http.client.HTTPConnection("127.0.0.1", self.target_port)
        try:
            connection.request(request.method, request.path, request.body, request.headers)
            response = connection.getresponse()
            return response.status, response.getheaders(), response.read()
        finally:
            connection.close()

    def forward_half(self, request: Request) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", self.target_port)
        connection.request(request.method, request.path, request.body[: len(request.body) // 2], request.headers)
        connection.close()

    def release_late(self) -> None:
        while self.late:
            self.forward(self.late.pop(0))


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def log_message(self, format: str, *args: object) -> None:
        pass

    def __getattr__(self, name: str) -> Callable[[], None]:
        if name.startswith("do_"):
            return self.relay
        raise AttributeError(name)

    def read_body(self) -> bytes:
        if self.headers["Transfer-Encoding"] != "chunked":
            return self.rfile.read(int(self.headers["Content-Length"] or 0))
        chunks = []
        while size := int(self.rfile.readline(), 16):
            chunks.append(self.rfile.read(size + 2)[:-2])
        self.rfile.readline()
        return b"".join(chunks)

    def relay(self) -> None:
        proxy, headers = self.server, {name: value for name, value in self.headers.items() if name not in ("Transfer-Encoding", "Expect")}
        request = Request(self.command, self.path, headers, self.read_body())
        with proxy.lock:
            proxy.requests.append(f"{request.method} {request.path}")
            fault = proxy.fault(request)
        time.sleep(proxy.delay_seconds)
        is_upload_cut = (fault == "cut" and request.method == "PUT") or len(request.body) < int(headers.get("Content-Length", 0))
        self.close_connection = is_upload_cut or fault in ("reset", "lost", "cut", "late")
        if isinstance(fault, int):
            self.reply(fault, [], b"")
        elif is_upload_cut:
            proxy.forward_half(request)
        elif fault == "late":
            proxy.late.append(request)
        elif fault != "reset":
            status, response_headers, body = proxy.forward(request)
            if fault == "short":
                body = re.sub(rb"(?s)(.*</D:response>)<D:response>.*?</D:response>", rb"\1", body)
            if fault != "lost":
                self.reply(status, response_headers, body, len(body) // 2 if fault == "cut" else None)

    def reply(self, status: int, headers: list[tuple[str, str]], body: bytes, sent_bytes: int | None = None) -> None:
        self.send_response_only(status)
        own = {"connection", "transfer-encoding", *([] if self.command == "HEAD" and headers else ["content-length"])}
        for name, value in headers:
            if name.lower() not in own:
                self.send_header(name, value)
        if "content-length" in own:
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[:sent_bytes])
