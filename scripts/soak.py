# SPDX-License-Identifier: Apache-2.0
"""Tasks, workflows, messages and arrays while workers, runners and the scheduler are killed at random:

    python scripts/soak.py SECONDS [--tasks N] [--seed S]     (with the package installed)

Each result must be right and have come once: a task returns a random mark, and the caller and the
task after it must see the same. Another chord, whose tasks are retried, must have its
sum, and an array the same bits in each round. Messages must come once and in order.
At the end the queue must be empty, and memory and descriptors be where they began. One worker is
spared for that, and the scheduler in the last fifth of the time.
"""

import argparse
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import time

import tessera.array as da
from tessera import messages
from tessera._runtime.programs import path_of
from tessera.celery import Celery, chord

ROUND_SECONDS = 1.0
KILL_EVERY = 8  # rounds, on average
PATIENCE = 300
SLACK_KB = 4096  # that an allocator may keep

app = Celery("soak")


@app.task
def square(number):
    time.sleep(0.002)
    return number * number, os.urandom(8)


@app.task
def collect(results):
    return results


@app.task(bind=True)
def double(self, number):
    if not self.request.retries:
        raise self.retry(countdown=0.01)
    return 2 * number


@app.task
def total(numbers):
    return sum(numbers)


class Cluster:
    def __init__(self, room):
        self.room = room
        self.file = f"{room}/scheduler.json"
        self.daemons = {name: self.start(name) for name in ("scheduler", "worker", "spared")}
        values = da.random.default_rng(1).normal(size=(2000, 1000), chunks=(100, 100))
        self.array = (values - values.mean(axis=0)).std(axis=1)
        self.bits = self.array.compute().tobytes()
        self.kills = dict.fromkeys(("scheduler", "worker", "runner"), 0)

    def start(self, name):
        worker = ["--no-nanny", "--nthreads=1", "--python-module", __file__]
        words = [path_of("tessera-worker"), *worker]
        if name == "scheduler":
            words = [path_of("tessera-scheduler"), "--journal", self.room]
        return subprocess.Popen(
            [*words, "--scheduler-file", self.file, "--log-level=error"],
            env={**os.environ, "TESSERA_PYTHON": sys.executable, "XDG_RUNTIME_DIR": self.room},
        )

    def runners(self, name):
        lists = pathlib.Path(f"/proc/{self.daemons[name].pid}/task").glob("*/children")
        return [int(pid) for path in lists for pid in read(path).split()]

    def kill(self, name):
        if name != "runner":
            self.daemons[name].kill()
            self.daemons[name].wait()
            self.daemons[name] = self.start(name)
            self.kills[name] += 1
        for pid in self.runners("worker") if name == "runner" else ():
            if "tessera._worker.runner" in read(f"/proc/{pid}/cmdline"):
                os.kill(pid, signal.SIGKILL)
                self.kills[name] += 1

    def close(self):
        for daemon in self.daemons.values():
            daemon.kill()
            daemon.wait()


def read(path):
    """Of /proc, where a file may be gone."""
    try:
        return pathlib.Path(path).read_text()
    except OSError:
        return ""


def measure(cluster, client):
    """Kilobytes and descriptors of each process, once all are there and the queue is empty."""
    end = time.monotonic() + PATIENCE
    while True:
        status = client.scheduler_info()
        runners = max((row["runners"] for row in status["functions"]), default=0)
        time.sleep(3)
        if (status["queue_bytes"], len(status["workers"]), runners) == (0, 2, 2):
            break
        assert time.monotonic() < end, f"it does not come to rest: {status}"
    pids = {"caller": os.getpid(), "runner": cluster.runners("spared")[0]}
    pids |= {name: cluster.daemons[name].pid for name in ("scheduler", "spared")}
    return {
        name: (
            int(read(f"/proc/{pid}/status").split("RssAnon:")[1].split()[0]),
            len(os.listdir(f"/proc/{pid}/fd")),
        )
        for name, pid in pids.items()
    }


def play_round(cluster, first, count, victim):
    array = cluster.client.compute(cluster.array)
    workflow = chord(double.s(first + i) for i in range(10))(total.s())
    together = chord(square.s(first + i) for i in range(count))(collect.s())
    messages.send(first, "soak")
    if victim is not None:
        time.sleep(random.uniform(0, 0.001 * count))
        cluster.kill(victim)
    messages.send(first + 1, "soak")
    seen = together.parent.get(PATIENCE)
    assert [value for value, _ in seen] == [(first + i) ** 2 for i in range(count)]
    assert together.get(PATIENCE) == seen, "a task had two results"
    assert [messages.receive("soak", PATIENCE) for _ in range(2)] == [first, first + 1]
    assert workflow.get(PATIENCE) == 20 * first + 90
    workflow.forget()
    together.forget()
    assert array.result(PATIENCE).tobytes() == cluster.bits, "an array has other bits"


def soak(cluster, client, seconds, count):
    cluster.client = client
    measure(cluster, client)
    for _ in range(3):  # now that both workers are there, these open the connections for chunks
        play_round(cluster, 0, count, None)
    before = measure(cluster, client)
    end, rounds = time.monotonic() + seconds, 0
    while (left := end - time.monotonic()) > 0:
        victims = ["worker", "runner"] + ["scheduler"] * (left > seconds / 5)
        victim = random.choice(victims) if random.randrange(KILL_EVERY) == 0 else None
        rounds += 1
        play_round(cluster, rounds * count, count, victim)
        time.sleep(ROUND_SECONDS)
    after = measure(cluster, client)
    print(f"{seconds:g} s, {rounds * (count + 12)} tasks, {2 * rounds} messages, {rounds} arrays")
    print(f"kills: {cluster.kills}")
    for name in before:
        print(f"{name}: kB and descriptors {before[name]} before, {after[name]} after")
    return all(
        after[name][0] <= kb + SLACK_KB and after[name][1] <= files
        for name, (kb, files) in before.items()
    )


def main():
    from tessera.distributed import Client

    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("seconds", type=float)
    parser.add_argument("--tasks", type=int, default=100, help="of a round; one a second")
    parser.add_argument("--seed", type=int, default=0)
    options = parser.parse_args()
    random.seed(options.seed)
    with tempfile.TemporaryDirectory(prefix="tessera-") as room:
        cluster = Cluster(room)
        try:
            with Client(cluster.file, timeout=PATIENCE) as client:
                return 0 if soak(cluster, client, options.seconds, options.tasks) else 1
        finally:
            cluster.close()


if __name__ == "__main__":
    sys.exit(main())
