# SPDX-License-Identifier: Apache-2.0
"""Finds the user's objects inside lazy values, for computes that run in the background.

Dask pickles a graph before `Client.compute` returns, so a loop may then change whatever the
functions hold. A compute here is planned later and in stages, so it records those objects first.
"""

import contextlib
import gc
from collections.abc import Callable, Iterable, Iterator, Sequence
from types import FunctionType
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import is_expression, lazy_variables
from tessera._graph.expressions import Handle
from tessera._graph.reuse.variables import Inspector
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._graph.tasks import Task
from tessera._graph.writes import perform
from tessera._runtime import background, sessions
from tessera._runtime.tickets import Promise
from tessera._serialize.bindings import Bound, require_own_values
from tessera._serialize.contents import OpaqueError, cells_of, contents_of, defaults_of
from tessera._util.libraries import is_library_function, package_of
from tessera._util.nested import SCALARS, leaves

GRAPH_PACKAGES = ("tessera", "dask", "dask_expr")  # whose objects hold the functions of tasks
CLIENT_MODULES = (
    "tessera._distributed",
    "tessera.distributed",
    "tessera._runtime",
    "tessera._core",
)


def _kernels_of(arrays: list[Any]) -> list[Any]:
    """Return the Python kernels in expressions, without waiting for an array or moving it."""
    by_session: dict[Any, list[Any]] = {}
    for x in arrays:
        if is_expression(x) and not x._is_pending:
            by_session.setdefault(x._home, []).append(x)
    lenders = (x for home, some in by_session.items() for x in _core.lenders(home, tuple(some)))
    return [getattr(lender, "kernel", None) for lender in lenders if isinstance(lender, Handle)]


def _parts_of_graph(value: Any) -> Sequence[Any] | None:
    """Return what a container or a piece of a graph holds, or None for any other object."""
    kind = type(value)
    if kind in (tuple, list, dict, set, frozenset):
        return gc.get_referents(value)
    if kind is Captured:
        return [value.snapshot]
    if issubclass(kind, _core.Array):
        return [value._origin, value._backing, value._alternative]
    if kind is FunctionType and str(value.__globals__.get("__name__")).startswith("tessera."):
        return [*(cell.cell_contents for cell in cells_of(value).values()), defaults_of(value)]
    if issubclass(kind, (Promise, Bound)) or str(kind.__module__).startswith(CLIENT_MODULES):
        return []
    if package_of(kind) not in GRAPH_PACKAGES:
        return None
    if issubclass(kind, Deferred) and not issubclass(kind, Task) and value._call[0] is perform:
        write, *targets = value._call[1]  # the targets must not be copied
        return [*write.snapshot.parts(), *leaves(targets, Deferred)]
    return gc.get_referents(value)


def _reachable(
    values: Any, parts_of: Callable[[Any], Sequence[Any]], skipped: tuple[type, ...] = ()
) -> Iterable[Any]:
    """Return all objects inside `values`. `parts_of` takes apart those that are not of the graph."""
    seen: dict[int, Any] = {}
    waiting = [values]
    while waiting:
        arrays = []
        while waiting:
            value = waiting.pop()
            if type(value) in SCALARS or id(value) in seen or issubclass(type(value), skipped):
                continue
            seen[id(value)] = value
            parts = _parts_of_graph(value)
            waiting += parts_of(value) if parts is None else parts
            if issubclass(type(value), _core.Array):
                arrays.append(value)
        waiting = _kernels_of(arrays)
    return seen.values()


def _visible_parts(value: Any) -> Sequence[Any]:
    if issubclass(type(value), (np.ndarray, np.dtype)) or type(value) in (range, type(...)):
        return ()
    try:
        return contents_of(value).parts
    except OpaqueError:
        return gc.get_referents(value)


def wait_for_persists_in(kernels: Sequence[Any]) -> None:
    """Wait for the persists in the background whose results some functions hold."""
    background.wait_for(_reachable(kernels, _visible_parts))


class StartingState:
    """What the functions inside some lazy values hold when their compute is started."""

    def __init__(self, values: Sequence[Any], session: _core.Session) -> None:
        from tessera._serialize.recording import Recording

        self._recording = Recording()
        lazy = [[variable._data for variable in lazy_variables(x)] or x for x in values]
        found = _reachable(lazy, self._recording.add)
        require_own_values(x for x in found if type(x) is Bound)
        self._client: Any = None
        if not sessions.is_local(session):
            self._client = client = sessions.dispatchers.get(session)
            sends_calls = client and client.knows_place_of_calls() and client.pickles_calls()
            found = () if sends_calls else _reachable(lazy, _visible_parts, (_core.Array,))
        inspector = Inspector()
        functions = (x for x in found if type(x) is FunctionType and not is_library_function(x))
        self._local_states = {function: inspector.state_of(function) for function in functions}

    def _refuse_assignments(self) -> None:
        """A function that runs in this process reads the variables themselves."""
        if self._local_states and self._client is not None and self._client.pickles_calls():
            return
        inspector = Inspector()
        outputs = {name for state in self._local_states.values() for name in state.assigned}
        for function, before in self._local_states.items():
            for name in before.replaced_in(inspector.state_of(function)):
                if name.rpartition(".")[2] not in outputs:
                    raise RuntimeError(
                        f"`{name}` was assigned while the function {function.__name__} was computed "
                        "in the background, so some tasks may have used the new value; pass it as "
                        "an argument, or wait for the result first"
                    )

    @contextlib.contextmanager
    def applied(self) -> Iterator[None]:
        """Let the computes of this thread use this state."""
        with self._recording.applied():
            yield
        self._refuse_assignments()
