# SPDX-License-Identifier: Apache-2.0
"""Functions that are called through the queue, and the options of such calls."""

import datetime
import functools
import math
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple, NoReturn, overload

from tessera import _core
from tessera._runtime import tickets
from tessera._serialize import registry
from tessera.tasks._canvas import Signature, group
from tessera.tasks._result import AsyncResult

UINT32_MAX = 2**32 - 1
NAME_BYTES_MAX = 255

REGISTERED: dict[str, Task] = {}


def milliseconds(seconds: float) -> int:
    if not 0 <= 1000 * seconds <= UINT32_MAX:
        raise ValueError(f"a duration must be from 0 seconds to 49 days, not {seconds} seconds")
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
) -> tickets.Options:
    """Celery's options as the library takes them."""
    if unknown:
        known = ", ".join(name for name in options_of.__kwdefaults__ or () if name != "_flags")
        raise TypeError(f"unknown option {', '.join(unknown)}; the options of a call are {known}")
    retries = UINT32_MAX if max_retries is None else min(max_retries, UINT32_MAX)
    if retries < 0:
        raise ValueError(f"max_retries must be at least 0, not {retries}")
    most = milliseconds(retry_backoff_max if retry_backoff else default_retry_delay)
    first = min(milliseconds(retry_backoff or default_retry_delay), most)
    if eta or not countdown:
        _flags &= ~tickets.AFTER_INPUTS
    now = 0 if _flags & tickets.AFTER_INPUTS else time.time()
    start = max(eta.timestamp() if eta else 0, now + countdown if countdown else 0, 0)
    start_ms = min(math.ceil(1000 * start), tickets.START_MS_MAX)
    return priority, retries, first, most, milliseconds(time_limit or 0), start_ms | _flags


def rate_of(limit: str | float | None) -> float:
    """Tasks a second, of "10/s", "100/m" or "5/h"."""
    count, _, unit = str(limit or 0).partition("/")
    rate = float(count) / {"": 1, "s": 1, "m": 60, "h": 3600}.get(unit, math.nan)
    if not (rate == 0 or rate >= 1e-9):
        raise ValueError(f'{limit!r} is not a rate such as "10/s", "100/m" or "5/h"')
    return rate


def send_task(
    name: str, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
) -> AsyncResult:
    """Call a task by its name, without importing it.

    Parameters
    ----------
    name : str
        The name of the task, or of a C function that the workers offer.
    args : sequence, optional
        The positional arguments. A result object among them is replaced by its value.
    kwargs : mapping, optional
        The keyword arguments.
    **options
        Options of the call, as for `Task.apply_async`.

    Returns
    -------
    AsyncResult
        The pending result.
    """
    home = tickets.session()
    return AsyncResult.of(home, tickets.call(home, name, args, kwargs, options_of(**options)))


def signature(
    name: str, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
) -> Signature:
    """Describe a call by name, for use in a chain, group or chord.

    Parameters
    ----------
    name : str
        The name of the task, or of a C function that the workers offer.
    args : sequence, optional
        The positional arguments. A result object among them is replaced by its value.
    kwargs : mapping, optional
        The keyword arguments.
    **options
        Options of `Task.apply_async`, and `immutable=True` to accept no further arguments.

    Returns
    -------
    Signature
        The signature.
    """
    immutable = options.pop("immutable", False)
    return Signature(functools.partial(send_task, name), args, kwargs or {}, immutable, options)


class Retry(Exception):
    """The exception by which a task asks to be run again. `Task.retry` raises it.

    Parameters
    ----------
    exc : BaseException, optional
        The exception with which the task fails if it has no retries left.
    countdown : float, optional
        The seconds to wait before the next attempt. The default follows the task's options.
    """

    def __init__(self, exc: BaseException | None = None, countdown: float | None = None) -> None:
        super().__init__("the task asked for a retry, and has none left")
        self.exc = exc
        self.countdown = countdown


class Request(NamedTuple):
    """Information about the running call of a task.

    Attributes
    ----------
    id : str or None
        The ID, which is the same in every attempt. None if the function was called directly.
    retries : int
        The number of earlier attempts.
    is_cancelled : bool
        Whether the call was revoked or has exceeded its time limit.
    """

    id: str | None  # the same whenever this task runs; None if the function was called directly
    retries: int
    is_cancelled: bool  # or over its time limit


class Task:
    """A function that workers offer by name.

    Calling it runs the function in this process. `delay` sends the call to a worker. A call runs
    again if its worker dies, so its effects should be safe to repeat.

    Parameters
    ----------
    function : callable
        The function.
    name : str, optional
        The name of the task, of at most 255 bytes. The default is "module.function".
    bind : bool, default False
        Whether the function receives the task as its first argument.
    autoretry_for : iterable of type, optional
        The exceptions that cause a retry.
    rate_limit : str or float, optional
        The maximum rate of calls in the whole cluster, such as "10/s", "100/m" or "5/h".
    **options
        Defaults for the options of `apply_async`. `max_retries` is 3 with `bind` or
        `autoretry_for`, and 0 otherwise.
    """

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
        self.name = name or f"{registry.known_as(function.__module__)}.{function.__name__}"
        if len(self.name.encode()) > NAME_BYTES_MAX:
            raise ValueError(f"the name of a task may have at most {NAME_BYTES_MAX} bytes")
        self.run: Callable[..., Any] = functools.partial(function, self) if bind else function
        self.autoretry_for = tuple(autoretry_for)
        self.rate = rate_of(rate_limit)
        self.options = {"max_retries": 3 if bind or self.autoretry_for else 0, **options}
        # A time limit is a reason to retry only if the user has asked for that.
        self._is_limit_final = "max_retries" not in options and not issubclass(
            tickets.TimeLimitExceeded, self.autoretry_for
        )
        self._usual = options_of(**self._options_with({}), countdown=None, eta=None)
        REGISTERED[self.name] = self

    def _options_with(self, options: Mapping[str, Any]) -> dict[str, Any]:
        """The arguments of options_of() for a call with these options."""
        merged = {**self.options, **options}
        if self._is_limit_final and "max_retries" not in options:
            merged["_flags"] = merged.get("_flags", 0) | tickets.FINAL_LIMIT
        return merged

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.run(*args, **kwargs)

    def delay(self, /, *args: Any, **kwargs: Any) -> AsyncResult:
        """Send a call to the workers.

        Parameters
        ----------
        *args
            The positional arguments.
        **kwargs
            The keyword arguments.

        Returns
        -------
        AsyncResult
            The pending result.
        """
        home = tickets.session()
        return AsyncResult.of(home, tickets.call(home, self.name, args, kwargs, self._usual))

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> AsyncResult:
        """Send a call to the workers, with options.

        Parameters
        ----------
        args : sequence, optional
            The positional arguments. A result object among them is replaced by its value.
        kwargs : mapping, optional
            The keyword arguments.
        **options
            `countdown` (seconds) or `eta` (a datetime) delays the start. Calls with a higher
            `priority` start first. `time_limit` is in seconds. `max_retries` limits the retries,
            and None means no limit. A retry waits `default_retry_delay` seconds (1), or with
            `retry_backoff` a growing time of up to `retry_backoff_max` seconds (600).

        Returns
        -------
        AsyncResult
            The pending result.

        Notes
        -----
        Unlike in Celery, an `eta` without a time zone is local time, and any other option raises
        TypeError.
        """
        return send_task(self.name, args, kwargs, **self._options_with(options))

    def s(self, /, *args: Any, **kwargs: Any) -> Signature:
        """Describe a call for use in a chain, group or chord.

        Parameters
        ----------
        *args
            The positional arguments.
        **kwargs
            The keyword arguments.

        Returns
        -------
        Signature
            A signature that accepts further arguments before these.

        Examples
        --------
        >>> from tessera import task
        >>> @task
        ... def add(x, y):
        ...     return x + y
        >>> add.s(1, 2).args
        (1, 2)
        """
        return Signature(self.apply_async, args, kwargs)

    def si(self, /, *args: Any, **kwargs: Any) -> Signature:
        """Describe a call that ignores the result of the task before it.

        Parameters
        ----------
        *args
            The positional arguments.
        **kwargs
            The keyword arguments.

        Returns
        -------
        Signature
            An immutable signature.
        """
        return Signature(self.apply_async, args, kwargs, immutable=True)

    def map(self, items: Iterable[Any]) -> group:
        """Describe one call per item.

        Parameters
        ----------
        items : iterable
            The argument of each call.

        Returns
        -------
        group
            The calls. Unlike in Celery, they are separate tasks that run in parallel.
        """
        return group(self.s(item) for item in items)

    def starmap(self, rows: Iterable[Sequence[Any]]) -> group:
        """Describe one call per sequence of arguments.

        Parameters
        ----------
        rows : iterable of sequence
            The positional arguments of each call.

        Returns
        -------
        group
            The calls. Unlike in Celery, they are separate tasks that run in parallel.
        """
        return group(self.s(*row) for row in rows)

    @property
    def request(self) -> Request:
        """The `id`, `retries` and `is_cancelled` of the call that this thread is running."""
        told = _core.request()
        return Request(None, 0, False) if told is None else Request(f"{told[0]:016x}", *told[1:])

    def retry(
        self, *, exc: BaseException | None = None, countdown: float | None = None
    ) -> NoReturn:
        """End this attempt by raising `Retry`, so that the task runs again.

        Parameters
        ----------
        exc : BaseException, optional
            The exception with which the task fails if it has no retries left.
        countdown : float, optional
            The seconds to wait before the next attempt. The default follows the task's options.
        """
        raise Retry(exc, countdown)

    def __repr__(self) -> str:
        return f"<task {self.name}>"


@overload
def task(function: Callable[..., Any], /, **options: Any) -> Task: ...
@overload
def task(**options: Any) -> Callable[[Callable[..., Any]], Task]: ...
def task(function: Callable[..., Any] | None = None, /, **options: Any) -> Any:
    """Turn a function into a `Task`. Use it as `@task` or `@task(max_retries=5)`.

    Parameters
    ----------
    function : callable, optional
        The function. If you omit it, the result is a decorator.
    **options
        Arguments of `Task`, such as `name`, `bind` and `max_retries`.

    Returns
    -------
    Task
        The task, or the decorator.

    Notes
    -----
    Unlike in Celery, the task belongs to no application. Workers offer it if they load its module.

    Examples
    --------
    >>> from tessera import task
    >>> @task
    ... def add(x, y):
    ...     return x + y
    >>> add(1, 2)  # runs here; add.delay(1, 2) would run on a worker
    3
    """
    return functools.partial(Task, **options) if function is None else Task(function, **options)
