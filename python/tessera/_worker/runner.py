# SPDX-License-Identifier: Apache-2.0
"""The Python side of a runner. A worker starts `python -m tessera._worker.runner NAME MODULE…`."""

import importlib
import os
import sys
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._distributed.calls import pickled, threads
from tessera._runtime.tickets import Keywords
from tessera._serialize import pickling, registry
from tessera._worker import plugins, sleeping

STOP_FD = 3  # of engine/task/runner.h


class Registration:
    """A function as the extension calls it."""

    rate = 0.0

    def __init__(self, function: Callable[..., Any]) -> None:
        self._run = function

    def __call__(self, arguments: list[Any]) -> Any:
        threads.process.prepare()
        if not arguments or type(arguments[-1]) is not Keywords:
            return self._run(*arguments)
        keywords = arguments.pop()
        keywords.pop("", None)
        return self._run(*arguments, **keywords)

    def judge(self, error: BaseException) -> tuple[bool, int, bytes]:
        """Whether the task may be retried, after which pause (0: the usual), and its message."""
        report = threads.detailed_report_of(threads.without_own_frames(error))
        return isinstance(error, Exception), 0, report


def main(name: str, *modules: str) -> None:
    os.set_inheritable(STOP_FD, False)
    if pickling.is_allowed():
        pickling.print_with_the_client()
        plugins.keep_logs()
        sleeping.install()
    for module in modules:
        registry.load(module)
    registrations = {
        key: Registration(function)
        for key, function in registry.FUNCTIONS.items()
        if not key.startswith("tessera.") and not isinstance(function, type)
    }
    celery = "tessera.celery" in sys.modules and importlib.import_module("tessera.celery._startup")
    if celery:
        registrations |= celery.registrations()
    rows = tuple(
        (key, registration, registration.rate) for key, registration in registrations.items()
    )
    follower = plugins.Follower() if pickling.is_allowed() else None
    worker = threads.Worker(name, None, {})
    worker._is_runner = True
    worker._stop_fd = STOP_FD
    if follower is not None:
        if not follower.await_worker(STOP_FD):
            return
        follower.start(worker)
        pickled.offer(worker, None if pickled.THREADS_VARIABLE in os.environ else pickled.call)
    own = tuple((key, registration, 0.0) for key, registration in worker._registrations.items())
    _core.serve(rows + own, None, os.fsencode(name), STOP_FD, True)
    worker._close()
    if follower is not None:
        follower.close()
    if celery:
        celery.end()


if __name__ == "__main__":
    main(*sys.argv[1:])
