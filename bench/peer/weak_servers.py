# SPDX-License-Identifier: Apache-2.0
"""Times one program on Dask and on Tessera, against servers on loopback that take few requests.

    python bench/peer/weak_servers.py [--chunks 120] [--seconds 0.3] [--servers NAME...]

Tessera may need 1.1 times Dask's requests, and 1.1 times its time.
"""

import argparse
import contextlib
import http.server
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

import numpy as np
import xarray as xr

PROGRAM = """
import sys, time, xarray as xr
import dask.array, zarr, fsspec.implementations.http
begun = time.perf_counter()
total = float(xr.open_zarr(sys.argv[1]).v.sum())
print(total, time.perf_counter() - begun)
"""
LIMIT = 1.1


class Handler(http.server.SimpleHTTPRequestHandler):
    disable_nagle_algorithm = True
    server: Any

    def log_message(self, *unused: Any) -> None:
        pass

    def do_GET(self) -> None:
        self.server.requests.append(self.path)
        with self.server.lanes:
            time.sleep(self.server.seconds)
        with contextlib.suppress(ConnectionError):
            super().do_GET()


class KeepingHandler(Handler):
    protocol_version = "HTTP/1.1"


class Queueing(http.server.ThreadingHTTPServer):
    request_queue_size = 256


# The class, its handler, and the requests that it serves at once. Python's plain server also has
# room for only a few connections that wait.
SERVERS: dict[str, tuple[type[http.server.HTTPServer], type[Handler], int]] = {
    "one-at-a-time": (Queueing, KeepingHandler, 1),
    "short-backlog": (http.server.HTTPServer, Handler, 1),
    "four-at-a-time": (Queueing, KeepingHandler, 4),
}


@contextlib.contextmanager
def serving(name: str, folder: str, seconds: float) -> Iterator[Any]:
    kind, handler, lanes = SERVERS[name]
    server: Any = kind(("127.0.0.1", 0), lambda *given: handler(*given, directory=folder))
    server.requests, server.seconds, server.lanes = [], seconds, threading.Semaphore(lanes)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with server:
        yield server
        server.shutdown()


def measure(runner: list[str], name: str, folder: str, seconds: float) -> tuple[float, int, float]:
    """Return the result, the number of requests, and the seconds without those of imports."""
    with serving(name, folder, seconds) as server:
        url = f"http://127.0.0.1:{server.server_port}/a.zarr"
        words = [sys.executable, *runner, f"{folder}/program.py", url]
        total, taken = map(float, subprocess.check_output(words).split())
    return total, len(server.requests), taken


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--chunks", type=int, default=120)
    parser.add_argument("--seconds", type=float, default=0.3, help="that a request takes")
    parser.add_argument("--servers", nargs="+", choices=SERVERS, default=list(SERVERS))
    options = parser.parse_args()
    is_met = True
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "program.py").write_text(PROGRAM)
        values = np.random.default_rng(0).integers(1, 100, (options.chunks, 1000))
        encoding = {"v": {"chunks": (1, 1000)}}
        data = xr.Dataset({"v": (("y", "x"), values)})
        data.to_zarr(f"{folder}/a.zarr", zarr_format=2, encoding=encoding)
        for name in options.servers:
            theirs = measure([], name, folder, options.seconds)
            ours = measure(["-m", "tessera"], name, folder, options.seconds)
            is_within = ours[1] <= LIMIT * theirs[1] and ours[2] <= LIMIT * theirs[2]
            is_good = ours[0] == theirs[0] and is_within
            is_met &= is_good
            print(
                f"{name}: Dask {theirs[1]} requests in {theirs[2]:.1f} s, "
                f"Tessera {ours[1]} in {ours[2]:.1f} s: {'met' if is_good else 'MISSED'}",
                flush=True,
            )
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
