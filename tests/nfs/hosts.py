# SPDX-License-Identifier: Apache-2.0
"""What the scenarios share. They run on host1, and end with status 1 if a result is wrong.

    sh tests/nfs/run.sh build/test [SCENARIO]...

ENGINE=dask runs a scenario on Dask, if it needs nothing that Dask lacks.
MOUNTS=/tmp runs it on the local disk, with all processes on host1.
"""

import atexit
import contextlib
import importlib
import os
import subprocess
import tempfile
import time

ENGINE = os.environ.get("ENGINE", "tessera")
MOUNTS = os.environ.get("MOUNTS", "/nfs4 /nfs3").split()
IS_LOCAL = MOUNTS == ["/tmp"]
da = importlib.import_module(f"{ENGINE}.array")
Client = importlib.import_module(f"{ENGINE}.distributed").Client
wrong = []


def on(host, command):
    """Run a shell command on a host, and return its output."""
    words = ["on", "host1" if IS_LOCAL else host, command]
    return subprocess.run(words, capture_output=True, text=True, check=False).stdout.strip()


def start(host, command, log="/dev/null"):
    """Start a program on a host, and return a function that kills it."""
    pid = on(host, f"{command} >{log} 2>&1 & echo $!")

    def kill():
        atexit.unregister(kill)
        on(host, f"kill -KILL {pid}")

    atexit.register(kill)
    return kill


def start_scheduler(host, file, flags="", log="/dev/null"):
    program = "tessera-scheduler" if ENGINE == "tessera" else "dask scheduler --no-dashboard"
    return start(host, f"{program} --interface eth0 --port 0 --scheduler-file {file} {flags}", log)


def start_worker(host, file, flags="", log="/dev/null"):
    program = "tessera-worker" if ENGINE == "tessera" else "dask worker --no-dashboard"
    return start(host, f"{program} --no-nanny --nthreads 1 --scheduler-file {file} {flags}", log)


@contextlib.contextmanager
def cluster(*hosts, flags=""):
    """A client and a scheduler on host1, and a worker on each of the hosts."""
    file = f"{tempfile.mkdtemp(dir=MOUNTS[0])}/cluster.json"
    with contextlib.ExitStack() as stack:
        stack.callback(start_scheduler("host1", file))
        on("host1", f"until [ -s {file} ]; do sleep 0.2; done")
        for host in hosts:
            stack.callback(start_worker(host, file, flags))
        client = stack.enter_context(Client(scheduler_file=file, timeout=120))
        client.wait_for_workers(len(hosts))
        yield client


@contextlib.contextmanager
def clock_shifted(seconds):
    """Shift the clock of host1."""
    time.clock_settime(time.CLOCK_REALTIME, time.time() + seconds)
    try:
        yield
    finally:
        time.clock_settime(time.CLOCK_REALTIME, time.time() - seconds)


def folders():
    """A new directory on each mount."""
    for mount in MOUNTS:
        print(f"{mount}:", flush=True)
        yield tempfile.mkdtemp(dir=mount)


def on_disk(path):
    """Where host3 has this path on its own disk, without NFS and its caches."""
    return path.replace("/nfs", "/export/", 1)


def outcome(function, *args, **keywords):
    """The result of a call, or its exception as text."""
    try:
        return function(*args, **keywords)
    except Exception as error:
        return f"{type(error).__name__}: {error}"


def check(what, right, got):
    print(f"  {'ok   ' if got == right else 'WRONG'} {what}: right {right}, got {got}", flush=True)
    if got != right:
        wrong.append(what)


def note(what, got):
    print(f"        {what}: {got}", flush=True)


def finish():
    raise SystemExit(1 if wrong else 0)
