# SPDX-License-Identifier: Apache-2.0
"""Measures a running program, by timers around a few functions and by sampling.

The timers are wrapped around the functions when their modules are imported, so the functions
themselves contain no code for the report. Sampling alone would miss short tasks, because the sampler
tends to get the interpreter's lock just when a task has ended.
"""

import atexit
import contextlib
import functools
import os
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._runtime import sessions
from tessera._serialize.identity import Remembered
from tessera._timing import text
from tessera._timing.ledger import Account, Kind, Ledger, Site
from tessera._timing.sampler import Sampler
from tessera._timing.stacks import is_importing, site_of
from tessera._util.imports import when_imported

Function = Callable[..., Any]


def _wrap(module: str, path: str, probe: Function) -> None:
    """Replace a function or method by `probe`, which gets the original first."""
    *classes, name = path.split(".")
    owner = functools.reduce(getattr, classes, sys.modules[module])
    usual = getattr(owner, name)

    @functools.wraps(usual)
    def probed(*args: Any, **options: Any) -> Any:
        return probe(functools.partial(usual, *args, **options), *args)

    setattr(owner, name, probed)


def _own_kernel(kernel: Any) -> Any:
    from tessera.array._functions.watched import innermost, without_watch

    return without_watch(innermost(kernel))


class _Note:
    account: Account | None = None
    site = Site()


class Report:
    """The measurements of this process. Each probe takes a call, followed by its arguments."""

    def __init__(self) -> None:
        self._ledger, self._pid = Ledger(), os.getpid()
        self._created: dict[Account, Account] = {}
        self._notes = Remembered(lambda _: _Note())  # for kernels, delayed calls and recorded calls
        self._obstacles: dict[tuple[Site, str], None] = {}
        self._routes: dict[tuple[Site, str], None] = {}
        self._declined: Counter[tuple[Site, str]] = Counter()
        self._grids: dict[str, Account] = {}
        self._replayed: dict[int, Site] = {}  # the site of the call that a thread replays
        self._sizing: set[int] = set()  # the threads that are computing a size
        self._sampler = Sampler(lambda account: self._ledger.sample(account))

    def _site(self) -> Site:
        return site_of(sys._getframe()) or self._sampler.site

    def _timed(self, account: Account, call: Function) -> Any:
        ledger, thread = self._ledger, threading.get_ident()
        ledger.enter(thread, account)
        try:
            return call()
        finally:
            ledger.leave(thread)

    def _cause(self) -> Site:
        return self._replayed.get(threading.get_ident()) or self._site()

    def _record(self, call: Function, step: Any, *args: Any) -> None:
        call()
        self._notes(step).site = self._cause()

    def _replay(self, call: Function, step: Any, *args: Any) -> Any:
        """Work that a recorded call creates belongs to the line that made the call."""
        self._replayed[threading.get_ident()] = self._notes(step).site
        try:
            return call()
        finally:
            self._replayed.pop(threading.get_ident(), None)

    def _new_account(self, what: str) -> Account:
        account = Account(Kind.TASKS, self._cause(), what)
        return self._created.setdefault(account, account)

    def _engine(self, call: Function, first: Any = None, *args: Any) -> Any:
        session = first if isinstance(first, _core.Session) else sessions.current()
        kind = Kind.ENGINE if sessions.is_local(session) else Kind.REMOTE_ENGINE
        self._sampler.note_site()
        return self._timed(Account(kind), call)

    def _stages(self, call: Function, *args: Any) -> Any:
        self._sampler.note_site()
        return call()

    def _new_function(self, call: Function, handle: Any, *args: Any) -> None:
        call()
        what = "Python source" if handle.is_source else "function on chunks"
        note = self._notes(_own_kernel(handle.kernel))
        note.account = note.account or self._new_account(what)

    def _decision(self, call: Function, handle: Any, obstacle: str) -> None:
        call()
        account = self._notes(_own_kernel(handle.kernel)).account
        if obstacle and handle.remark:
            self._obstacles[account.site if account else self._site(), handle.remark] = None
        elif not obstacle:
            self._created.pop(account, None)

    def _route(self, call: Function, *args: Any) -> Any:
        route = call()
        self._routes[self._site(), route.words] = None
        return route

    def _decline(self, call: Function, name: str, reason: str) -> None:
        with self._ledger.lock:
            self._declined[self._site(), f"{name}: {reason}"] += 1

    def _new_call(self, call: Function, deferred: Any, *args: Any) -> None:
        call()
        if not is_importing(sys._getframe()):  # libraries wrap their functions in `delayed` then
            self._notes(deferred).account = self._new_account("delayed call")

    def _new_grid(self, call: Function, grid: Any, *args: Any) -> None:
        call()
        if grid.name not in self._grids:
            self._grids[grid.name] = self._new_account("array operation in Python")

    def _new_task(self, call: Function, task: Any, key: Any, *args: Any) -> None:
        call()
        of_grid = self._grids.get(key.rpartition("-")[0]) if isinstance(key, str) else None
        self._notes(task).account = of_grid or self._new_account("graph task")

    def _task(self, call: Function, origin: Any) -> Any:
        return self._timed(self._notes(origin).account or self._new_account("Python task"), call)

    def _function(self, call: Function, kernel: Any, *args: Any) -> Any:
        return self._task(call, _own_kernel(kernel))

    def _node(self, call: Function, node: Any) -> Any:
        return call() if node.origin is None else self._task(call, node.origin)

    def _sent_node(self, call: Function, processes: Any, chain: Any, node: Any) -> Any:
        return self._node(call, node)

    def _size(self, call: Function, *args: Any) -> Any:
        if (thread := threading.get_ident()) in self._sizing or thread in self._replayed:
            return call()
        self._sizing.add(thread)
        site, start = self._site(), time.perf_counter()
        try:
            return call()
        finally:
            self._sizing.remove(thread)
            with self._ledger.lock:
                self._ledger.forced[site].append(time.perf_counter() - start)

    def _size_of_grid(self, call: Function, grid: Any) -> Any:
        return call() if grid.is_sized else self._size(call)

    def _print(self) -> None:
        if os.getpid() != self._pid:
            return
        self._sampler.stop()
        with self._ledger.lock:
            self._ledger.sample(Account(Kind.PROGRAM))
            lines = list(text.lines(self._ledger, list(self._created), list(self._obstacles)))
            lines += text.declined(self._declined)
            lines += text.routes(list(self._routes))
        if sys.__stderr__ is not None:
            with contextlib.suppress(OSError, ValueError):  # the program has closed the stream
                print("", *lines, sep="\n", file=sys.__stderr__)

    def _leave_parent(self) -> None:
        self._ledger = Ledger()  # another thread may have held its lock during the fork

    def start(self) -> None:
        """Begin to measure, and print the report when the process exits."""
        routines = (f"routines.{name}" for name in _core.PARAMETERS)
        probes: list[tuple[str, str, Function]] = [
            *(("_core", name, self._engine) for name in ("compute", "persist", *routines)),
            ("_graph.evaluation", "Run.values", self._stages),
            ("_graph.nodes", "Node.call", self._node),
            ("_graph.executors.processes", "_send", self._sent_node),
            ("_graph.task_graph", "Deferred.__init__", self._new_call),
            ("_graph.tasks", "Task.__init__", self._new_task),
            ("_runtime.fast_paths", "note_declined", self._decline),
            ("array._functions.execution", "FunctionHandle.__init__", self._new_function),
            ("array._functions.execution", "_run", self._function),
            ("array._functions.recorded", "_with_sizes_computed", self._size),
            ("array._functions.recorded", "Call.__init__", self._record),
            ("array._functions.recorded", "Call.replay", self._replay),
            ("array._functions.origins", "Function.__init__", self._record),
            ("array._functions.origins", "Function.grids", self._replay),
            ("array._translate.expansion", "_note", self._decision),
            ("array._grid.grid", "Grid.__init__", self._new_grid),
            ("array._grid.grid", "Grid.counted.func", self._size_of_grid),
            ("array._ops.indexing.select", "_count", self._size),
            ("array._ops.io.routes", "Router.choose", self._route),
        ]
        for name, path, probe in probes:
            module = f"tessera.{name}"
            when_imported(module, functools.partial(_wrap, module, path, probe))
        os.register_at_fork(after_in_child=self._leave_parent)
        atexit.register(self._print)
        self._sampler.start()
