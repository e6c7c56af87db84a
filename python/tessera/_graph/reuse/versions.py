# SPDX-License-Identifier: Apache-2.0
"""Warns if a compute starts from the state of a loop whose functions would now give other results.

Before a compute in a loop, each function gets a *version*: the values of its variables. The engine
reads the number of that version from the function's handle, and its cuts remember it. A variable
that changes during a compute is an output, such as a counter or a cache, and is ignored afterwards.
"""

from __future__ import annotations

import contextlib
import itertools
import sys
import weakref
from collections.abc import Hashable, Iterator, Sequence
from typing import Any

from tessera import _core
from tessera._graph.expressions import Handle, handles_of, live_handles
from tessera._graph.reuse.variables import Variable, summary, variables_of_kernel
from tessera._graph.scheduling import Scheduling
from tessera._util.warnings import warn

_numbers = itertools.count(1)
_versions = weakref.WeakValueDictionary[Hashable, "Version"]()


class _Moment:
    """The summaries of variables at one time. Each is computed once."""

    def __init__(self) -> None:
        self._summaries: dict[Hashable, Hashable] = {}

    def __getitem__(self, variable: Variable) -> Hashable:
        if (place := variable.place) not in self._summaries:
            self._summaries[place] = summary(variable.value())
        return self._summaries[place]


class Version:
    """The variables of a function, with the summaries that they had when it ran."""

    def __init__(self, variables: Sequence[Variable], moment: _Moment) -> None:
        self.number = next(_numbers)
        self._variables = variables  # which keep the addresses in the key of this version valid
        self._inputs = [(one, moment[one]) for one in variables]

    def changes(self, moment: _Moment) -> list[str]:
        """Return the names of the variables that have other values now."""
        return [one.name for one, old in self._inputs if moment[one] != old]

    def drop_outputs(self, before: _Moment, after: _Moment) -> None:
        """Stop comparing the variables that have changed during a compute."""
        self._inputs = [(one, old) for one, old in self._inputs if before[one] == after[one]]


def _assign_version(handle: Any, moment: _Moment) -> Version | None:
    """Functions with the same variables and values share a version, so a loop needs few."""
    if not (variables := variables_of_kernel(handle.kernel)):
        return None
    key = frozenset((one.place, moment[one]) for one in variables)
    version = _versions.setdefault(key, Version(variables, moment))
    handle.versions[version.number] = version
    handle[:] = version.number.to_bytes(len(handle), sys.byteorder)
    return version


def _warn_of_changes(earlier: dict[Version, Any], moment: _Moment) -> None:
    changes = [(handle, name) for one, handle in earlier.items() for name in one.changes(moment)]
    if changes:
        handle, name = changes[0]
        warn(
            f"compute: `{name}` has changed since the function {handle.label} ran in a loop. The "
            "steps that were already computed keep their results, whereas Dask would repeat them "
            "with the new value. Pass the value as an argument or persist the state if you want "
            'to keep them; set optimization.disable to ["cuts"] before the loop to repeat them'
        )


@contextlib.contextmanager
def checking_versions(arrays: Sequence[Any], how: Scheduling) -> Iterator[None]:
    """Surround a compute of the arrays, which may read and make cuts."""
    found = _core.cut_functions(how.session, tuple(arrays)) if arrays and live_handles else None
    if found is None:
        yield
        return
    pairs = zip(memoryview(found[0]).cast("Q"), found[1], strict=True)
    earlier = {one.versions[number]: one for number, one in pairs if isinstance(one, Handle)}
    before = _Moment()
    _warn_of_changes(earlier, before)
    handles = [one for one in handles_of(arrays, how) if not one.is_source]
    current = [_assign_version(one, before) for one in handles]
    try:
        yield
    finally:
        after = _Moment()
        for version in filter(None, {*earlier, *current}):
            version.drop_outputs(before, after)


def involves_versions(x: Any, session: _core.Session) -> bool:
    """Whether `x` is built from the state of a loop that calls Python functions."""
    found = _core.cut_functions(session, (x,)) if live_handles else None
    return found is not None and bool(found[1] or handles_of((x,), Scheduling(session)))
