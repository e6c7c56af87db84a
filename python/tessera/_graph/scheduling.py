# SPDX-License-Identifier: Apache-2.0
"""The options of `compute` and `persist`: where a compute runs, and on how many threads."""

import contextlib
import contextvars
import functools
import os
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from tessera import _core, config
from tessera._graph.annotations import QUEUE_OPTIONS, annotated_retries, refuse_resources
from tessera._graph.retries import Retries, checked
from tessera._runtime import fast_paths, sessions, settings
from tessera._runtime import progress as _progress
from tessera._runtime.dry_run import check_may_compute
from tessera._runtime.machine import processors
from tessera._runtime.settings_known import DISTRIBUTED, PROCESSES, SYNCHRONOUS, THREADED
from tessera._util import hooks, policy, scoped
from tessera._util.warnings import warn, warn_unknown

OPTIONS = ("initializer", "num_workers", "optimize_graph", "pool", "retries", "scheduler", "sync")
NOT_QUEUED = "compute: workers, priority and resources apply only to delayed calls on the workers"

Job = Callable[[], Any]
Gate = Callable[[Job], Any]  # runs a function on chunks


class Scheduling(NamedTuple):
    """How one request is run."""

    session: _core.Session
    limit: int | None = None  # of the Python functions that run at once
    is_synchronous: bool = False
    is_chosen: bool = False  # the session is not the current one
    through: Callable[..., Any] | None = None  # a scheduler of Dask's kind, which runs the compute
    queued: dict[str, Any] | None = None  # the QUEUE_OPTIONS that were given, except for retries
    disabled: tuple[str, ...] = ()  # passes of the optimizer; "*" stands for all
    observer: Any = None  # which tells Dask's callbacks of each task
    memo: Any = None  # of the compute that this request is a part of
    processes: Any = None  # the children that run Python functions, if threads do not
    retries: Retries = None  # of the tasks that have no annotation

    @property
    def threads(self) -> int:
        """The number of threads for delayed calls."""
        return 1 if _core.is_called_back() else self.limit or settings.threads() or processors()

    def with_processes(self) -> contextlib.AbstractContextManager[None]:
        """Let the children start within a with-statement, and end them after the outermost one."""
        return self.processes or contextlib.nullcontext()


def _name_of(scheduler: Any) -> Any:
    """Return the name of a scheduler in lower case, or the scheduler itself if it has none."""
    if isinstance(scheduler, str):
        return scheduler.lower()
    is_get = str(getattr(scheduler, "__module__", "")).endswith("dask.multiprocessing")
    return "processes" if is_get else scheduler


def _processes_for(scheduler: Any, count: int, initializer: Any) -> Any:
    if scheduler not in PROCESSES:
        warn_unknown("compute", [] if initializer is None else ["initializer"])
        return None
    from tessera._graph.processes.pool import Processes

    return Processes(count, initializer or config.get("multiprocessing.initializer", None))


def _session_of(scheduler: Any) -> _core.Session:
    scheduler = getattr(scheduler, "__self__", scheduler)  # the client of client.get
    if isinstance(getattr(scheduler, "session", None), _core.Session):
        session: _core.Session = scheduler.session
        return session
    if scheduler in SYNCHRONOUS + THREADED + PROCESSES:
        return sessions.local()
    if scheduler in DISTRIBUTED and sessions.is_embedded():
        raise RuntimeError(f"compute: the scheduler is {scheduler!r}, but no Client is open")
    if scheduler is not None and not callable(scheduler) and scheduler not in DISTRIBUTED:
        warn(f"compute: scheduler={scheduler!r} is not supported, so the default scheduler runs")
    return sessions.current()


class _Thread(threading.local):
    inherited: Scheduling | None = None


_thread = _Thread()


@contextlib.contextmanager
def inheriting(how: Scheduling) -> Iterator[None]:
    """Let computes without options run as `how` says, because they are steps of that compute."""
    with (
        scoped.attribute(_thread, "inherited", how._replace(is_chosen=False)),
        sessions.using(how.session),
    ):
        yield


def scheduling_of(options: Mapping[str, Any], *, may_have_calls: bool = False) -> Scheduling:
    """Interpret the keyword arguments of a compute, and the settings that apply to it."""
    check_may_compute()
    if _thread.inherited and not options and not _core.is_called_back():
        return _thread.inherited
    if (actors := options.get("actors")) is not None and actors is not False:
        raise NotImplementedError("compute: 'actors' is not supported; use submit(..., actor=True)")
    known = {name: value for name, value in options.items() if name in OPTIONS + QUEUE_OPTIONS}
    how = _scheduling_of(known, may_have_calls)
    unknown = {name: value for name, value in options.items() if name not in known}
    if how.through is not None:  # as in Dask, they are meant for that scheduler
        how = how._replace(through=functools.partial(how.through, **unknown))
    elif unknown:
        warn_unknown("compute", unknown, ["callbacks"] if policy.reports_to_callbacks else [])
    may_report = policy.reports_to_callbacks and how.through is None
    has_callbacks = may_report and ("dask.callbacks" in sys.modules or options.get("callbacks"))
    if has_callbacks and sessions.is_local(how.session):
        return how._replace(observer=hooks.observer_for(options.get("callbacks")))
    return how


def default_session() -> _core.Session | None:
    """Return the session of a compute without options, or None if more than that applies to it."""
    check_may_compute()
    if _thread.inherited or config.has_scheduling() or annotated_retries():
        return None
    may_report = policy.reports_to_callbacks and "dask.callbacks" in sys.modules
    if may_report and scheduling_of({}).observer is not None:
        return None
    return sessions.current()


def retries_of(options: Mapping[str, Any]) -> Retries:
    """Return the retries of a compute. As in Dask, a keyword that is 0 leaves the annotation."""
    annotation = annotated_retries()
    return checked("compute", options.get("retries")) or annotation


def _scheduling_of(options: Mapping[str, Any], may_have_calls: bool) -> Scheduling:
    if not options and not config.has_scheduling():
        return Scheduling(sessions.current(), retries=annotated_retries())
    warn_unknown("compute", [] if options.get("pool") is None else ["pool"])
    scheduler = _name_of(options.get("scheduler") or config.scheduler())
    limit = options.get("num_workers") or config.get("num_workers")
    if limit is not None and limit < 1:
        raise ValueError(f"compute: num_workers must be positive, not {limit}")
    if _core.is_called_back():  # a compute inside a task runs one task at a time, in this process
        is_client = hasattr(getattr(scheduler, "__self__", scheduler), "session")
        scheduler, limit = scheduler if is_client and not _core.call_back_depth() else None, None
    session = _session_of(scheduler)
    if options.get("num_workers") and not sessions.is_local(session):
        warn("compute: num_workers does not limit the workers of a cluster")
    is_synchronous, is_chosen = scheduler in SYNCHRONOUS, session is not sessions.current()
    is_foreign = not str(getattr(scheduler, "__module__", "")).startswith("tessera.")
    through = scheduler if callable(scheduler) and is_foreign else None
    queued = {name: options[name] for name in QUEUE_OPTIONS if options.get(name)}
    queued.pop("retries", None)
    queued |= {"workers": [0]} if options.get("workers") == 0 else {}
    if "resources" in queued and not may_have_calls:
        refuse_resources("arrays", session)
    elif queued and not may_have_calls:
        warn(NOT_QUEUED)
    limit = 1 if is_synchronous else limit
    disabled = disabled_passes(options.get("optimize_graph", True))
    how = Scheduling(session, limit, is_synchronous, is_chosen, through, queued, disabled)
    return how._replace(
        processes=_processes_for(scheduler, how.threads, options.get("initializer")),
        retries=retries_of(options),
    )


class _Compute:
    """A whole compute as the function of a task."""

    _needs_this_process = True  # which has its session

    def __init__(self, job: Job) -> None:
        self._job = job

    def __call__(self) -> Any:
        return self._job()


def run_through(how: Scheduling, job: Job) -> Any:
    """Run a compute as one task of the caller's own scheduler, if there is one."""
    if how.through is None:
        return job()
    key = f"tessera-{os.urandom(16).hex()}"
    return how.through({key: (_Compute(job),)}, [key])[0]


def disabled_passes(optimize_graph: bool) -> tuple[str, ...]:
    """Return the passes of the optimizer that the argument and the settings switch off."""
    names = config.get("optimization.disable") or () if optimize_graph else "*"
    listed = (names,) if isinstance(names, str) else names
    return tuple(name for name in listed if name not in fast_paths.NAMES)


def without_passes(
    names: tuple[str, ...], session: _core.Session, function: Callable[..., Any], *args: Any
) -> Any:
    """Call `function` while these passes of the optimizer are off for this thread."""
    try:
        before = _core.disable_passes(session, "".join(f"{name} " for name in names))
    except ValueError as error:
        paths = ", ".join(sorted(fast_paths.NAMES))
        raise ValueError(f"{error}; the fast paths are {paths}") from None
    try:
        return function(*args)
    finally:
        _core.disable_passes(session, before)


def limited(count: int) -> Gate:
    """Return a gate that lets `count` functions run at once."""
    places = threading.Semaphore(count)

    def gate(job: Job) -> Any:
        with places:
            return job()

    return gate


class CallingThread:
    """A gate that runs functions on the thread that waits for the compute."""

    def __init__(self) -> None:
        import queue

        self._jobs: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._waiting: set[Any] = set()
        self._is_open = True
        self._lock = threading.Lock()

    def __call__(self, job: Job) -> Any:
        from concurrent.futures import Future

        answer: Future[Any] = Future()
        with self._lock:
            if not self._is_open:
                return "the compute was interrupted"
            self._waiting.add(answer)
        self._jobs.put((job, answer))
        return answer.result()

    def serve(self, run: Callable[[_progress.Progress | None], Any]) -> Any:
        """Call `run(progress)` on another thread, and run its functions until it returns."""
        from concurrent.futures import ThreadPoolExecutor

        listener = _progress.current()

        def progress(done: int, total: int, seconds: float) -> None:
            if not self._is_open:
                raise KeyboardInterrupt
            if listener is not None:
                listener(done, total, seconds)

        with ThreadPoolExecutor(1, "tessera") as pool, contextlib.closing(self):
            running = pool.submit(contextvars.copy_context().run, run, progress)
            running.add_done_callback(lambda _: self._jobs.put(None))
            for job, answer in iter(self._jobs.get, None):
                answer.set_result(_core.run_called_back(job))
                self._waiting.discard(answer)
        return running.result()

    def close(self) -> None:
        with self._lock:
            self._is_open = False
            for answer in self._waiting:
                if not answer.done():
                    answer.set_result("the compute was interrupted")
