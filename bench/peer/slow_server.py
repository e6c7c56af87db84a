# SPDX-License-Identifier: Apache-2.0
"""Serves the files of a folder on loopback, with ranges, and delays every reply."""

import contextlib
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer

DELAY_SECONDS = 0.03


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

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            while request := self.rfile.readline().decode().split():
                wanted = ""
                while line := self.rfile.readline().decode().strip().lower():
                    wanted = line.partition("=")[2] if line.startswith("range:") else wanted
                time.sleep(DELAY_SECONDS)
                self.answer(request[0], Path(request[1]).resolve(), wanted)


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
