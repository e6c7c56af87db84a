# SPDX-License-Identifier: Apache-2.0
"""What the workers of test_tasks.py offer. Tasks leave their traces in files."""

import contextlib
import os
import pathlib
import signal
import subprocess
import time

from tessera import task


class Refusal(Exception):
    def __init__(self, who, why):
        super().__init__(f"{who} {why}")


def plain(x, factor=2):
    return factor * x


@task
def add(x, y):
    return x + y


@task
def echo(*args, **kwargs):
    return args, kwargs


@task(name="total")
def total(numbers):
    return sum(numbers)


@task
def refuse():
    raise Refusal("it", "will not")


@task
def untravelling():
    return range(1)


@task
def note(path, text):
    time.sleep(0.003)  # so long that a runner is given one at a time
    with open(path, "a") as file:
        print(text, file=file)
    return text


@task(bind=True, max_retries=0)
def hold(self, path):
    """Says that it runs, and does until the file is gone or it is cancelled."""
    note(path, os.getpid())
    while os.path.exists(path) and not self.request.is_cancelled:
        time.sleep(0.005)
    return self.request.id


@task(bind=True, autoretry_for=(OSError,), retry_backoff=0.02)
def flaky(self, failures, error="os"):
    if self.request.retries < failures:
        raise OSError(f"try {self.request.retries}") if error == "os" else KeyError(error)
    return self.request.retries


@task(bind=True, default_retry_delay=3600)
def insistent(self):
    raise self.retry(exc=ValueError(self.request.retries), countdown=0)


@task(rate_limit="50/s")
def limited():
    return time.time()


@task(time_limit=0.05)
def deaf():
    time.sleep(3600)


@task(bind=True, time_limit=0.05, default_retry_delay=0)
def overrun(self, path):
    note(path, self.request.retries)
    while not self.request.is_cancelled:
        time.sleep(0.005)


@task
def clock(*unused):
    return time.time()


@task
def rename(old, new):
    os.rename(old, new)


@task
def delegate(path):
    """Calls another task, and dies before an exit handler can run."""
    if not os.path.exists(path):
        pathlib.Path(path).touch()
        note.delay(path, "delegated")
        os.kill(os.getpid(), signal.SIGKILL)


def call_note(path, text):
    note.delay(path, text)


@task
def die_once(path):
    if not os.path.exists(path):
        pathlib.Path(path).touch()
        os.kill(os.getpid(), signal.SIGKILL)
    return "alive"


@task
def squares(count):
    import tessera.array as da

    return da.arange(count, chunks=7) ** 2


class Detailed(OSError):
    __slots__ = ("slotted",)

    def __init__(self, code, *, extra):
        super().__init__(code, "it broke", "a file")
        self.extra, self.slotted, self.lock = extra, (1, b"\xff"), range(3)


@task
def break_down(extra):
    raise Detailed(5, extra=extra)


@task
def fibonacci(n):
    return n if n < 2 else sum(r.get() for r in [fibonacci.delay(n - 1), fibonacci.delay(n - 2)])


@task
def run_program(path):
    """Starts a program in a session of its own, notes its pid, and waits for it."""
    child = subprocess.Popen(["sleep", "3600"], start_new_session=True)
    note(path, child.pid)
    child.wait()


@task
def give_up_on_subtask(path):
    """Terminates a subtask that does not listen, and needs another subtask afterwards."""
    note(path, os.getpid())
    stubborn = run_program.delay(path + "-child")
    while not os.path.exists(path + "-child"):
        with contextlib.suppress(TimeoutError):
            stubborn.get(0.05)
    stubborn.revoke(terminate=True)
    return add.delay(1, 2).get()
