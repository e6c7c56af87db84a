# SPDX-License-Identifier: Apache-2.0
"""A client as an executor of concurrent.futures, and its event loop."""

import concurrent.futures
import functools
import inspect
import logging
import threading
from collections.abc import Callable
from typing import Any

from tessera._distributed.calls import dispatch

__all__ = ["ClientExecutor", "Loop"]


class ClientExecutor(concurrent.futures.Executor):
    """A client as an executor of concurrent.futures."""

    def __init__(self, client: Any, **options: Any) -> None:
        known = {"pure", "workers", "allow_other_workers", "resources", "retries"}
        if unknown := options.keys() - known:
            raise TypeError(f"get_executor: unsupported arguments {sorted(unknown)}")
        self._client, self._options = client, {"pure": False} | options
        self._open: set[concurrent.futures.Future[Any]] = set()
        self._is_shut = False

    def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> concurrent.futures.Future[Any]:
        if self._is_shut:
            raise RuntimeError("cannot schedule new futures after shutdown")
        ours = self._client.submit(functools.partial(fn, **kwargs), *args, **self._options)
        theirs = concurrent.futures.Future[Any]()

        def pass_on(ended: Any) -> None:
            if theirs.set_running_or_notify_cancel():
                try:
                    theirs.set_result(ended.result())
                except BaseException as error:
                    theirs.set_exception(error)

        def forget(ended: concurrent.futures.Future[Any]) -> None:
            self._open.discard(ended)
            ours._task.cancel()

        self._open.add(theirs)
        theirs.add_done_callback(forget)
        ours.add_done_callback(pass_on)
        return theirs

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._is_shut = True
        for future in self._open.copy() if cancel_futures else ():
            future.cancel()
        if wait:
            concurrent.futures.wait(self._open.copy())


def _log_failure(future: concurrent.futures.Future[Any]) -> None:
    if not future.cancelled() and (error := future.exception()) is not None:
        logging.getLogger("tessera").error("a callback of the client's loop failed", exc_info=error)


class Loop:
    """An event loop on a thread of its own. On it, the methods of clients return awaitables."""

    def __init__(self) -> None:
        import asyncio

        self.asyncio_loop = asyncio.new_event_loop()
        threading.Thread(target=self._run, name="tessera-loop", daemon=True).start()

    def _run(self) -> None:
        self.asyncio_loop.run_forever()
        self.asyncio_loop.close()

    def submit(self, function: Callable[[], Any]) -> concurrent.futures.Future[Any]:
        import asyncio

        async def run() -> Any:
            dispatch.is_in_sync.set(True)
            return await result if inspect.isawaitable(result := function()) else result

        return asyncio.run_coroutine_threadsafe(run(), self.asyncio_loop)

    def add_callback(self, callback: Callable[..., Any], *args: Any, **kwargs: Any) -> None:
        """Run a function or a coroutine function on the loop, as Tornado does."""
        self.submit(functools.partial(callback, *args, **kwargs)).add_done_callback(_log_failure)

    def close(self) -> None:
        self.asyncio_loop.call_soon_threadsafe(self.asyncio_loop.stop)
