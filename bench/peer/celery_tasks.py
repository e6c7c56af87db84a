# SPDX-License-Identifier: Apache-2.0
#
# Celery with Redis as broker and for results: a server on a Unix socket in a directory of its own,
# and one worker with two processes. tessera_tasks.py runs the same with tessera.celery, whose worker
# starts a scheduler with a journal in that directory.

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from peer import SIZE, checked, need, percentile, serve_job, tell

PROCESSES = 2
START_TIMEOUT_S = 30

PACKAGE = os.environ.get("CELERY_BENCH_PACKAGE", "celery")
celery = need("celery", "redis")[0] if PACKAGE == "celery" else need(PACKAGE)
# The worker's processes are told where the room is.
room = os.environ.get("CELERY_BENCH_ROOM") or tempfile.mkdtemp(prefix="tessera-bench-")
os.environ.update(CELERY_BENCH_ROOM=room, XDG_RUNTIME_DIR=room, XDG_STATE_HOME=room)
os.environ.pop("TESSERA_SCHEDULER", None)
address = "redis+socket://" + os.path.join(room, "redis.sock")
app = celery.Celery("celery_tasks", broker=address, backend=address)
app.conf.update(task_ignore_result=False, worker_hijack_root_logger=False, result_expires=600)


@app.task(name="add")
def add(x, y):
    return x + y


def start_redis():
    program = shutil.which("redis-server")
    if program is None:
        tell("absent", "redis-server is not installed")
        sys.exit(0)
    socket = os.path.join(room, "redis.sock")
    server = subprocess.Popen(
        [
            program,
            "--port",
            "0",
            "--unixsocket",
            socket,
            "--save",
            "",
            "--appendonly",
            "no",
            "--dir",
            room,
        ],
        stdout=subprocess.DEVNULL,
    )
    deadline = time.monotonic() + START_TIMEOUT_S
    while not os.path.exists(socket) and time.monotonic() < deadline:
        time.sleep(0.01)
    return server


def start_worker():
    # As root, as in a container, Celery warns and works.
    command = [
        sys.executable,
        "-m",
        PACKAGE,
        "-A",
        "celery_tasks",
        "worker",
        "--pool",
        "prefork",
        "--concurrency",
        str(PROCESSES),
        "--loglevel",
        "ERROR",
        "--without-gossip",
        "--without-mingle",
    ]
    paths = [os.path.dirname(os.path.abspath(__file__)), os.environ.get("PYTHONPATH", "")]
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join(paths), PYTHONDONTWRITEBYTECODE="1")
    return subprocess.Popen(command, cwd=room, env=environment, stdout=subprocess.DEVNULL)


def tasks():
    def work():
        return [result.get(timeout=60) for result in [add.delay(i, 1) for i in range(SIZE)]]

    return lambda: SIZE / checked(work, range(1, SIZE + 1))


def latency():
    return lambda: percentile(
        [checked(lambda: add.delay(2, 3).get(timeout=60), 5) for _ in range(SIZE)], 0.5
    )


def main():
    servers = [start_redis()] if PACKAGE == "celery" else []
    worker = start_worker()
    try:
        add.delay(2, 3).get(timeout=START_TIMEOUT_S)
        serve_job({"tasks": tasks, "latency_p50": latency})
    except celery.exceptions.TimeoutError:
        tell("failed", "the worker did not answer")
    finally:
        for process in (worker, *servers):
            process.send_signal(signal.SIGTERM)
        for process in (worker, *servers):
            process.wait(timeout=10)
        shutil.rmtree(room, ignore_errors=True)


if __name__ == "__main__":
    main()
