# SPDX-License-Identifier: Apache-2.0
"""Functions that are called through the queue, and the options of such calls."""

from __future__ import annotations

import datetime
import functools
import math
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple, NoReturn, overload

from tessera import _core, _modules, _tickets
from tessera.tasks._canvas import Signature, group
from tessera.tasks._result import AsyncResult

UINT32_MAX = 2**32 - 1
NAME_BYTES_MAX = 255

REGISTERED: dict[str, Task] = {}


def milliseconds(seconds: float) -> int:
    if not 0 <= 1000 * seconds <= UINT32_MAX:
        raise ValueError(f"{seconds} is no number of seconds from 0 to 49 days")
    return math.ceil(1000 * seconds)


def options_of(
    *,
    priority: int = 0,
    max_retries: int | None = 0,
    default_retry_delay: float = 1,
    retry_backoff: float = False,
    retry_backoff_max: float = 600,
    time_limit: float | None = None,
    countdown: float | None = None,
    eta: datetime.datetime | None = None,
    _flags: int = 0,
    **unknown: object,
) -> _tickets.Options:
    """Celery's options as the library takes them."""
    if unknown:
        known = ", ".join(name for name in options_of.__kwdefaults__ or () if name != "_flags")
        raise TypeError(f"a call has no option {', '.join(unknown)}; there are {known}")
    retries = UINT32_MAX if max_retries is None else min(max_retries, UINT32_MAX)
    if retries < 0:
        raise ValueError(f"there cannot be {retries} retries")
    most = milliseconds(retry_backoff_max if retry_backoff else default_retry_delay)
    first = min(milliseconds(retry_backoff or default_retry_delay), most)
    if eta or not countdown:
        _flags &= ~_tickets.AFTER_INPUTS
    now = 0 if _flags & _tickets.AFTER_INPUTS else time.time()
    start = max(eta.timestamp() if eta else 0, now + countdown if countdown else 0, 0)
    start_ms = min(math.ceil(1000 * start), _tickets.START_MS_MAX)
    return priority, retries, first, most, milliseconds(time_limit or 0), start_ms | _flags


def rate_of(limit: str | float | None) -> float:
    """Tasks a second, of "10/s", "100/m" or "5/h"."""
    count, _, unit = str(limit or 0).partition("/")
    rate = float(count) / {"": 1, "s": 1, "m": 60, "h": 3600}.get(unit, math.nan)
    if not (rate == 0 or rate >= 1e-9):
        raise ValueError(f'{limit!r} is no rate such as "10/s", "100/m" or "5/h"')
    return rate


def send_task(
    name: str, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
) -> AsyncResult:
    """Calls a function by its name alone, which may be one in C."""
    home = _tickets.session()
    return AsyncResult.of(home, _tickets.call(home, name, args, kwargs, options_of(**options)))


def signature(
    name: str, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
) -> Signature:
    """The same for later, as a part of a chain, group or chord."""
    immutable = options.pop("immutable", False)
    return Signature(functools.partial(send_task, name), args, kwargs or {}, immutable, options)


class Retry(Exception):
    """Raised by a task that wants to run again."""

    def __init__(self, exc: BaseException | None = None, countdown: float | None = None) -> None:
        super().__init__("the task asked for a retry, and has none left")
        self.exc = exc
        self.countdown = countdown


class Request(NamedTuple):
    id: str | None  # the same whenever this task runs; None if the function was called directly
    retries: int
    is_cancelled: bool  # or over its time limit


class Task:
    """A function that workers offer. Calling it runs it here; delay() has a worker run it."""

    def __init__(
        self,
        function: Callable[..., Any],
        *,
        name: str | None = None,
        bind: bool = False,
        autoretry_for: Iterable[type[BaseException]] = (),
        rate_limit: str | float | None = None,
        **options: Any,
    ) -> None:
        functools.update_wrapper(self, function)
        self.name = name or f"{_modules.known_as(function.__module__)}.{function.__name__}"
        if len(self.name.encode()) > NAME_BYTES_MAX:
            raise ValueError(f"the name of a task has {NAME_BYTES_MAX} bytes at most")
        self.run: Callable[..., Any] = functools.partial(function, self) if bind else function
        self.autoretry_for = tuple(autoretry_for)
        self.rate = rate_of(rate_limit)
        self.options = {"max_retries": 3 if bind or self.autoretry_for else 0, **options}
        # A time limit is a reason to retry only if the user has asked for that.
        self._is_limit_final = "max_retries" not in options and not issubclass(
            _tickets.TimeLimitExceeded, self.autoretry_for
        )
        self._usual = options_of(**self._options_with({}), countdown=None, eta=None)
        REGISTERED[self.name] = self

    def _options_with(self, options: Mapping[str, Any]) -> dict[str, Any]:
        """The arguments of options_of() for a call with these options."""
        merged = {**self.options, **options}
        if self._is_limit_final and "max_retries" not in options:
            merged["_flags"] = merged.get("_flags", 0) | _tickets.FINAL_LIMIT
        return merged

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.run(*args, **kwargs)

    def delay(self, /, *args: Any, **kwargs: Any) -> AsyncResult:
        home = _tickets.session()
        return AsyncResult.of(home, _tickets.call(home, self.name, args, kwargs, self._usual))

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> AsyncResult:
        """The same with options: countdown, eta, priority, time_limit, and those of retries."""
        return send_task(self.name, args, kwargs, **self._options_with(options))

    def s(self, /, *args: Any, **kwargs: Any) -> Signature:
        return Signature(self.apply_async, args, kwargs)

    def si(self, /, *args: Any, **kwargs: Any) -> Signature:
        return Signature(self.apply_async, args, kwargs, immutable=True)

    def map(self, items: Iterable[Any]) -> group:
        """A task for each item."""
        return group(self.s(item) for item in items)

    def starmap(self, rows: Iterable[Sequence[Any]]) -> group:
        """A task for each row of arguments."""
        return group(self.s(*row) for row in rows)

    @property
    def request(self) -> Request:
        """Of the task that this thread runs, as it is just now."""
        told = _core.request()
        return Request(None, 0, False) if told is None else Request(f"{told[0]:016x}", *told[1:])

    def retry(
        self, *, exc: BaseException | None = None, countdown: float | None = None
    ) -> NoReturn:
        """Ends this try. If it was the last, the task fails by `exc`."""
        raise Retry(exc, countdown)

    def __repr__(self) -> str:
        return f"<task {self.name}>"


@overload
def task(function: Callable[..., Any], /, **options: Any) -> Task: ...
@overload
def task(**options: Any) -> Callable[[Callable[..., Any]], Task]: ...
def task(function: Callable[..., Any] | None = None, /, **options: Any) -> Any:
    """Makes a function a Task, as `@task` or `@task(max_retries=5, …)`."""
    return functools.partial(Task, **options) if function is None else Task(function, **options)
