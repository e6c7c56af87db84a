# SPDX-License-Identifier: Apache-2.0
"""Runs the functions of Client.run_on_scheduler(), and the handlers that they register.

The scheduler itself runs no Python. Its companion is a thread of a Python process on the same host,
which takes these calls from the task queue.
"""

import asyncio
import contextlib
import inspect
import marshal
import threading
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._distributed.calls import threads
from tessera._distributed.calls.task_state import USUAL
from tessera._distributed.status import SchedulerView
from tessera._runtime import tickets
from tessera._serialize import failures, pickling
from tessera._util import joining

NAME = "tessera.companion"


def _parameters(function: Any) -> list[str]:
    with contextlib.suppress(TypeError, ValueError):  # it has no signature
        return list(inspect.signature(function).parameters)
    return []


class Companion(SchedulerView):
    """What a function receives as `dask_scheduler`."""

    def __init__(self, place: str) -> None:
        self.handlers: dict[str, Callable[..., Any]] = {}
        self.extensions: dict[str, Any] = {}
        super().__init__(place)
        self._loop = asyncio.new_event_loop()
        self._looping = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._looping.start()
        self._server = threads.Worker("scheduler", place, {NAME: threads.Registration(self._serve)})
        self._server._add_thread()

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(
            f"Tessera's scheduler has no attribute {name!r}; it has address, workers, handlers, "
            "extensions, and those that you set"
        )

    async def _call(self, function: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        if isinstance(function, str):
            if function not in self.handlers:
                raise NotImplementedError(f"Tessera's scheduler has no handler {function!r}")
            function = self.handlers[function]
            args = (None,) if _parameters(function)[:1] in (["comm"], ["stream"]) else ()
        elif "dask_scheduler" in _parameters(function):
            kwargs["dask_scheduler"] = self
        try:
            result = function(*args, **kwargs)
            return await result if inspect.isawaitable(result) else result
        except (SystemExit, KeyboardInterrupt) as error:  # which would end the loop
            raise RuntimeError(f"run_on_scheduler: the function raised {error!r}") from error

    def _serve(self, data: bytes, waits: bool) -> tuple[bool, bytes]:
        try:
            run = asyncio.run_coroutine_threadsafe(self._call(*pickling.loads(data)), self._loop)
            return True, pickling.dumps(run.result() if waits else None)
        except Exception as error:
            return False, marshal.dumps(failures.describe(error))

    def _close(self) -> None:
        self._server._close()
        self._loop.call_soon_threadsafe(self._loop.stop)
        joining.join(self._looping)
        self._loop.close()


def call(home: _core.Session, function: Any, args: Any, kwargs: Any, waits: bool = True) -> Any:
    """Have the companion call a function, or the handler that has this name."""
    handle = tickets.call(home, NAME, (pickling.dumps((function, args, kwargs)), waits), {}, USUAL)
    has_succeeded, data = tickets.Ticket(home, handle).outcome()
    if not has_succeeded:
        raise failures.rebuild(marshal.loads(data))
    return pickling.loads(data)
