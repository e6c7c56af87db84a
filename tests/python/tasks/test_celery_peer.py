# SPDX-License-Identifier: Apache-2.0
"""The same programs under tessera.celery, and under Celery with a Redis server on a Unix socket."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys

import folders
import pytest
from daemons import PATIENCE, until
from tessera._runtime.programs import path_of

HERE = folders.HELPERS
SOURCES = (HERE / "celery_app.py", HERE / "celery_programs.py")
NAMES = re.findall(r"^def (\w+)\(\):", SOURCES[1].read_text(), re.MULTILINE)
WORKER = ("-A", "celery_app", "worker", "-c", "2", "-Q", "celery,other", "-n", "here")


def stop(process):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def start_side(stack, room, package):
    """Start the servers and the programs of one side, and return the process of the programs."""
    for source in SOURCES:
        text = source.read_text().replace("from tessera.celery", f"from {package}")
        (room / source.name).write_text(text)
    environment = {
        **os.environ,
        **dict.fromkeys(("XDG_RUNTIME_DIR", "XDG_STATE_HOME"), str(room)),
        "TESSERA_PYTHON": sys.executable,
        "TESSERA_SCHEDULER": "",
        "TEST_BROKER": f"redis+socket://{room}/redis",
        "TZ": "EST5",  # a naive eta is in UTC nevertheless
    }
    log = stack.enter_context((room / "log").open("ab"))

    def start(*words):
        how = {"cwd": room, "env": environment, "stdout": log, "stderr": log}
        process = subprocess.Popen(words, start_new_session=True, **how)
        stack.callback(stop, process)
        return process

    if package == "celery":
        environment["C_FORCE_ROOT"] = "1"  # it accepts pickle, and tests may run as root
        start("redis-server", "--port", "0", "--unixsocket", room / "redis", "--save", "")
        until((room / "redis").exists)
        start(sys.executable, "-m", "celery", *WORKER, "--without-mingle", "--without-gossip")
    else:
        start(path_of("tessera"), *WORKER)
    return start(sys.executable, "celery_programs.py", "seen.json")


def run_sides(tmp_path_factory, *packages):
    rooms = {package: tmp_path_factory.mktemp("app") for package in packages}
    with contextlib.ExitStack() as stack:
        programs = {room: start_side(stack, room, package) for package, room in rooms.items()}
        for room, program in programs.items():
            assert program.wait(3 * PATIENCE) == 0, (room / "log").read_text()
    return {name: json.loads((room / "seen.json").read_text()) for name, room in rooms.items()}


@pytest.fixture(scope="module")
def seen(tmp_path_factory):
    found = run_sides(tmp_path_factory, "celery", "tessera.celery")
    # Celery itself occasionally times out waiting for a result. Only its side gets a second run.
    late = [name for name in NAMES if found["celery"][name][-1].startswith("raised TimeoutError")]
    if late:
        again = run_sides(tmp_path_factory, "celery")["celery"]
        found["celery"] |= {name: again[name] for name in late}
    return found


@pytest.mark.redis
@pytest.mark.parametrize("name", NAMES)
def test_program_sees_what_it_sees_under_celery(seen, name):
    assert not seen["celery"][name][-1].startswith("raised")
    assert seen["tessera.celery"][name] == seen["celery"][name]
