"""As much of Google Drive's API and of its token service as rclone uses, on loopback under Google's names.

It allows two folders of one name, and its tokens expire.
"""

import email
import hashlib
import http.server
import itertools
import json
import re
import ssl
import threading
import time
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import drive
import servers

FOLDER = "application/vnd.google-apps.folder"
NAMES = ["www.googleapis.com", "oauth2.googleapis.com"]


class Drive(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self):
        super().__init__(("127.0.0.1", 443), Handler)
        self.files, self.contents, self.ids, self.requests = {}, {}, itertools.count(), []
        self.refresh_tokens, self.access_tokens, self.token_seconds, self.is_full = {"first-refresh-token"}, {}, 3600, False
        servers.call("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "tls.key", "-out", "tls.crt", "-subj", "/CN=drive",
                     "-addext", "subjectAltName=" + ",".join(f"DNS:{name}" for name in NAMES))
        Path("hosts").write_text(f"127.0.0.1 localhost {' '.join(NAMES)}\n")
        servers.call("mount", "--bind", "hosts", "/etc/hosts")
        servers.call("mount", "--bind", "tls.crt", "/etc/ssl/certs/ca-certificates.crt")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain("tls.crt", "tls.key")
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()
        token = json.dumps({"access_token": "old", "refresh_token": "first-refresh-token", "expiry": "2020-01-01T00:00:00Z"})
        self.settings = f"[cloud]\ntype = drive\nclient_id = id\nclient_secret = secret\ntoken = {token}\npacer_min_sleep = 1ms\n"

    def handle_error(self, request, client_address):
        """rclone is killed with its connections open."""

    def add(self, metadata, contents=None):
        file = {"id": f"id{next(self.ids)}", "modifiedTime": "2027-01-01T00:00:00Z", "parents": ["top"]} | metadata
        if contents is not None:
            file |= {"size": str(len(contents)), "md5Checksum": hashlib.md5(contents).hexdigest()}
        self.files[file["id"]], self.contents[file["id"]] = file, contents
        return file

    def named(self, name):
        return [file for file in self.files.values() if file["name"] == name]

    def search(self, query):
        parents, names = re.findall(r"'([^']*)' in parents", query), re.findall(r"name='([^']*)'", query)
        kinds = [False] if "mimeType!=" in query else [True] if "mimeType=" in query else [True, False]
        return [file for file in self.files.values()
                if file["parents"][0] in parents and (not names or file["name"] in names) and (file.get("mimeType") == FOLDER) in kinds]

    def issue_token(self, form):
        if form.get("refresh_token") not in self.refresh_tokens and form.get("code") != "granted":
            return 400, {"error": "invalid_grant"}
        access, refresh = f"access-{next(self.ids)}", form.get("refresh_token") or f"refresh-{next(self.ids)}"
        self.access_tokens[access] = time.time() + self.token_seconds
        self.refresh_tokens.add(refresh)
        return 200, {"access_token": access, "refresh_token": refresh, "token_type": "Bearer", "expires_in": self.token_seconds}

    def answer(self, method, path, query, headers, body):
        def error(status, reason):
            return status, {"error": {"code": status, "message": reason, "errors": [{"reason": reason, "message": reason}]}}

        if path == "/token":
            return self.issue_token(dict(parse_qsl(body.decode())))
        if self.access_tokens.get(headers.get("Authorization", "").removeprefix("Bearer "), 0) < time.time():
            return error(401, "authError")
        self.requests.append(f"{method} {path} {query.get('q', '')}")
        file = self.files.get(path.rpartition("/")[2])
        match method, path.removeprefix("/drive/v3"):
            case "GET", "/files/root":
                return 200, {"id": "top"}
            case "GET", "/about" | "/drives":
                return 200, {}
            case "GET", "/files":
                return 200, {"files": self.search(query["q"])}
            case "POST", "/files":
                return 200, self.add(json.loads(body))
            case "POST", _ if self.is_full:
                return error(403, "storageQuotaExceeded")
            case "POST", _:
                parts = email.message_from_bytes(f"Content-Type: {headers['Content-Type']}\r\n\r\n".encode() + body)
                _, metadata, contents, _ = body.split(b"--" + parts.get_boundary().encode())
                metadata, contents = (part.split(b"\r\n\r\n", 1)[1][:-2] for part in (metadata, contents))
                return 200, self.add(json.loads(metadata), contents)
            case _ if file is None:
                return error(404, "notFound")
            case "GET", _:
                return 200, self.contents[file["id"]] if query.get("alt") == "media" else file
            case _ if method == "DELETE" or json.loads(body).get("trashed"):
                return 200, self.files.pop(file["id"])
        file |= json.loads(body) | ({"parents": [query["addParents"]]} if "addParents" in query else {})
        return 200, file


class Handler(drive.Handler):
    def relay(self):
        url, body = urlsplit(self.path), self.read_body()
        with self.server.lock:
            status, answer = self.server.answer(self.command, url.path, dict(parse_qsl(url.query)), self.headers, body)
        if not isinstance(answer, bytes):
            self.reply(status, [("Content-Type", "application/json")], json.dumps(answer).encode())
        elif wanted := re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers["Range"] or ""):
            self.reply(206, [], answer[int(wanted[1]) : int(wanted[2] or len(answer)) + 1])
        else:
            self.reply(200, [], answer)
