# SPDX-License-Identifier: Apache-2.0
"""The child processes that run Tessera, one for each combination of settings.

Settings of the environment are read once, so each combination needs a process of its own. A child
starts when it is first needed, and is replaced if it dies.
"""

import contextlib
import multiprocessing.connection
import os
import pathlib
import subprocess
import sys

from random_programs.libraries import ENGINE, ENGINE_VARIABLE

DIVISOR = "TESSERA_THRESHOLD_DIVISOR"
ENVIRONMENTS = {
    "usual": {},
    "divided": {DIVISOR: "4096"},
    "tiny": {DIVISOR: "1048576"},
    "tight": {DIVISOR: "4096", "TESSERA_CODEGEN": "always"},
    "workers": {DIVISOR: "4096"},
    "direct": {DIVISOR: "65536"},
}
# Memory limits and workers must not change a single bit of a result.
SAME_BITS_AS = {"tight": "divided", "workers": "divided"}
WORKER_MEMORY = "512MB"
HANG_SECONDS = 300
EXIT_SECONDS = 2


class Crash(Exception):
    """A child has died, or does not answer."""


_children = {}


def _start(engine):
    link, other_end = multiprocessing.connection.Pipe()
    mode = [] if engine == "direct" else ["-m", "tessera"]
    command = [sys.executable, *mode, "-m", __package__, "serve", str(other_end.fileno())]
    environment = {name: value for name, value in os.environ.items() if name != DIVISOR}
    environment |= ENVIRONMENTS[engine] | {ENGINE_VARIABLE: engine}
    folder = pathlib.Path(__file__).parents[1]
    with other_end:
        child = subprocess.Popen(
            command, env=environment, cwd=folder, pass_fds=[other_end.fileno()]
        )
    return child, link


def call(engine, function, *args):
    """Return `function(*args)`, as the child of an engine computes it."""
    if engine not in _children:
        _children[engine] = _start(engine)
    child, link = _children[engine]
    with contextlib.suppress(EOFError, ConnectionError):
        link.send((function, args))
        if link.poll(HANG_SECONDS):
            return link.recv()
    del _children[engine]
    link.close()
    with contextlib.suppress(subprocess.TimeoutExpired):
        child.wait(EXIT_SECONDS)  # so that the status is its own
    child.kill()
    raise Crash(f"the process crashed or hung, with status {child.wait()}")


def stop():
    for _, link in _children.values():
        link.close()
    while _children:
        _children.popitem()[1][0].wait()


def _cluster():
    from dask.distributed import Client

    return Client(
        n_workers=2, threads_per_worker=1, memory_limit=WORKER_MEMORY, dashboard_address=None
    )


def serve(descriptor):
    """Answer the calls of the parent until it closes the connection."""
    link = multiprocessing.connection.Connection(descriptor)
    with _cluster() if ENGINE == "workers" else contextlib.nullcontext():
        while True:
            try:
                function, args = link.recv()
            except EOFError:
                return
            link.send(function(*args))
