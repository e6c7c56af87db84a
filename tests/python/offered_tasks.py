# SPDX-License-Identifier: Apache-2.0
"""What the workers of test_tasks.py offer. Tasks leave their traces in files.

The journals of earlier releases have waiting calls of `add`, `total` and `flaky`.
"""

import contextlib
import os
import pathlib
import signal
import subprocess
import time

from tessera import _core
from tessera.celery import Celery, Task, exceptions

app = Celery("offered_tasks")


class Refusal(Exception):
    def __init__(self, who, why):
        super().__init__(f"{who} {why}")


def _is_cancelled():
    return _core.request()[2]


def plain(x, factor=2):
    return factor * x


@app.task
def add(x, y):
    return x + y


def echo(*args, **kwargs):
    return args, kwargs


@app.task(name="total")
def total(numbers):
    return sum(numbers)


@app.task
def refuse():
    raise Refusal("it", "will not")


def untravelling():
    return range(1)


@app.task
def note(path, text):
    time.sleep(0.003)  # so long that a runner is given one at a time
    with open(path, "a") as file:
        print(text, file=file)
    return text


@app.task(bind=True)
def hold(self, path):
    """Says that it runs, and does until the file is gone or it is cancelled."""
    note(path, os.getpid())
    while os.path.exists(path) and not _is_cancelled():
        time.sleep(0.005)
    return self.request.id


@app.task(bind=True, autoretry_for=(OSError,), default_retry_delay=0.02)
def flaky(self, failures, error="os"):
    if self.request.retries < failures:
        raise OSError(f"try {self.request.retries}") if error == "os" else KeyError(error)
    return self.request.retries


@app.task(bind=True, default_retry_delay=3600)
def insistent(self):
    raise self.retry(exc=ValueError(self.request.retries), countdown=0)


@app.task(rate_limit="50/s")
def limited():
    return time.time()


@app.task(time_limit=0.05)
def deaf():
    time.sleep(3600)


def fail_until(path, count):
    """Notes the time of each attempt."""
    note(path, time.time())
    if len(pathlib.Path(path).read_text().split()) < count:
        raise OSError("not yet")


@app.task
def clock(*unused):
    return time.time()


@app.task
def rename(old, new):
    os.rename(old, new)


@app.task
def delegate(path):
    """Calls another task, and dies before an exit handler can run."""
    if not os.path.exists(path):
        pathlib.Path(path).touch()
        note.delay(path, "delegated")
        os.kill(os.getpid(), signal.SIGKILL)


def call_note(path, text):
    note.delay(path, text)


@app.task
def die_once(path):
    if not os.path.exists(path):
        pathlib.Path(path).touch()
        os.kill(os.getpid(), signal.SIGKILL)
    return "alive"


@app.task
def squares(count):
    import tessera.array as da

    return da.arange(count, chunks=7) ** 2


class Detailed(OSError):
    __slots__ = ("slotted",)

    def __init__(self, code, *, extra):
        super().__init__(code, "it broke", "a file")
        self.extra, self.slotted, self.lock = extra, (1, b"\xff"), range(3)


@app.task
def break_down(extra):
    raise Detailed(5, extra=extra)


@app.task
def fibonacci(n):
    parts = [fibonacci.delay(n - 1), fibonacci.delay(n - 2)] if n >= 2 else []
    return sum(part.get(disable_sync_subtasks=False) for part in parts) if parts else n


@app.task
def run_program(path):
    """Starts a program in a session of its own, notes its pid, and waits for it."""
    child = subprocess.Popen(["sleep", "3600"], start_new_session=True)
    note(path, child.pid)
    child.wait()


@app.task
def give_up_on_subtask(path):
    """Terminates a subtask that does not listen, and needs another subtask afterwards."""
    note(path, os.getpid())
    stubborn = run_program.delay(path + "-child")
    while not os.path.exists(path + "-child"):
        with contextlib.suppress(exceptions.TimeoutError):
            stubborn.get(0.05, disable_sync_subtasks=False)
    stubborn.revoke(terminate=True)
    return add.delay(1, 2).get(disable_sync_subtasks=False)


@app.task(time_limit=100)
def bounded(x, y):
    return x / y


@app.task(bind=True)
def replaced(self, x):
    return self.replace(add.s(x, 100))


@app.task
def with_child(x):
    add.delay(0, 0)
    return x


@app.task
def described(value: object) -> list[object]:
    return [type(value).__name__, value]


@app.task(bind=True, ignore_result=True)
def unheard(self: Task, steps: int) -> int:
    if steps:
        raise self.retry(args=(steps - 1,), countdown=0)
    return 5 + self.request.retries


@app.task(ignore_result=True, time_limit=100)
def unheard_and_bounded() -> int:
    return 5


@app.task(bind=True)
def replaced_by_unheard(self: Task) -> None:
    self.replace(unheard.s(0))


@app.task(name="routed", queue="elsewhere")
def routed():
    return "here"
