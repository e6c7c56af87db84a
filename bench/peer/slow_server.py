# SPDX-License-Identifier: Apache-2.0
"""Serves the files of a folder on loopback, with ranges, and delays every reply.

It is also a public bucket of S3, in which the key of a file is its absolute path.
"""

import contextlib
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.sax.saxutils import escape

DELAY_SECONDS = 0.03
BUCKET = "/bucket"


class Server(ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 1024
    root: Path


class Handler(StreamRequestHandler):
    """It parses as little as it can, since it shares the processors with the contestants."""

    disable_nagle_algorithm = True
    server: Server

    def answer(self, method: str, path: Path, wanted: str) -> None:
        if not (path.is_relative_to(self.server.root) and path.is_file()):
            self.wfile.write(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
            return
        size = path.stat().st_size
        low, _, high = wanted.partition("-")
        first, end = int(low or 0), min(int(high or size) + 1, size)
        status = f"206 Part\r\nContent-Range: bytes {first}-{end - 1}/{size}" if low else "200 OK"
        fields = f'Accept-Ranges: bytes\r\nETag: "{size}"\r\nContent-Length: {end - first}'
        self.wfile.write(f"HTTP/1.1 {status}\r\n{fields}\r\n\r\n".encode())
        if method == "GET":
            with path.open("rb") as file:
                self.connection.sendfile(file, first, end - first)

    def list_keys(self, prefix: str) -> None:
        """Answer ListObjectsV2 in one page, as if the delimiter were a slash."""
        parent, _, start = f"/{prefix}".rpartition("/")
        folder = Path(parent or "/").resolve()
        is_served = folder.is_relative_to(self.server.root) and folder.is_dir()
        items = []
        for path in sorted(folder.iterdir() if is_served else ()):
            key, size = escape(str(path)[1:]), path.stat().st_size
            if path.name.startswith(start) and path.is_dir():
                items.append(f"<CommonPrefixes><Prefix>{key}/</Prefix></CommonPrefixes>")
            elif path.name.startswith(start):
                fields = f'<Key>{key}</Key><Size>{size}</Size><ETag>"{size}"</ETag>'
                items.append(f"<Contents>{fields}</Contents>")
        counts = f"<KeyCount>{len(items)}</KeyCount><IsTruncated>false</IsTruncated>"
        body = f"<ListBucketResult>{counts}{''.join(items)}</ListBucketResult>".encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            while request := self.rfile.readline().decode().split():
                wanted = ""
                while line := self.rfile.readline().decode().strip().lower():
                    wanted = line.partition("=")[2] if line.startswith("range:") else wanted
                time.sleep(DELAY_SECONDS)
                url = urlsplit(request[1])
                if "list-type" in (query := dict(parse_qsl(url.query))):
                    self.list_keys(query.get("prefix", ""))
                else:
                    path = Path(unquote(url.path).removeprefix(BUCKET))
                    self.answer(request[0], path.resolve(), wanted)


@contextlib.contextmanager
def serving(root: Path) -> Iterator[str]:
    """Yield the URL to which the absolute path of a file below `root` is appended."""
    with Server(("127.0.0.1", 0), Handler) as server:
        server.root = root.resolve()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
