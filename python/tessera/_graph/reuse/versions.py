# SPDX-License-Identifier: Apache-2.0
"""Refuses to start from the state of a loop whose functions would now give other results.

Before a compute in a loop, each function gets a *version*: the values of its variables. The engine
reads the number of that version from the function's handle, and its cuts remember it. A variable
that changes during a compute holds an output, such as a counter or a cache. A loop whose functions
have variables that cannot be compared is not cut, so each compute repeats it.
"""

import contextlib
import itertools
import sys
import weakref
from collections.abc import Hashable, Iterator, Sequence
from typing import Any

from tessera import _core
from tessera._graph.expressions import Handle, handles_of, live_handles
from tessera._graph.reuse.variables import Inspector, State
from tessera._graph.scheduling import Scheduling

_numbers = itertools.count(1)
_versions = weakref.WeakValueDictionary[Hashable, "Version"]()


class Version:
    """The variables of a function, with the digests that they had when it ran."""

    def __init__(self, state: State) -> None:
        self.number = next(_numbers)
        self._state = state  # which keeps the addresses in the key of this version valid
        self._inputs = {key: variable.digest for key, variable in state.variables.items()}

    def changes(self, state: State) -> list[str]:
        """Return the names of the variables that have other values in a later state."""
        now = {key: variable.digest for key, variable in state.variables.items()}
        return [key[0] for key, digest in self._inputs.items() if now.get(key) != digest]

    def accept_outputs(self, before: State, after: State) -> None:
        """Accept the changes that a compute has made.

        A counter or a list of results is ignored from now on. Any other object may have filled a
        cache beside its parameters, so it is still compared.
        """
        for key in self._inputs.keys() & before.variables.keys():
            old, new = before.variables[key], after.variables.get(key)
            if new is None or (new.is_collector and new.digest != old.digest):
                del self._inputs[key]
            elif self._inputs[key] == old.digest:
                self._inputs[key] = new.digest


def _assign_version(handle: Any, state: State) -> Version | None:
    """Functions with the same variables and values share a version, so a loop needs few."""
    if not state.variables and not state.unknown:
        return None
    values = frozenset((key, id(x.owner), x.digest) for key, x in state.variables.items())
    key: Any = (values, *state.unknown)
    version = _versions.setdefault(key, Version(state))
    handle.versions[version.number] = version
    handle[:] = version.number.to_bytes(len(handle), sys.byteorder)
    return version


def _refuse_changes(earlier: dict[Version, Any], inspector: Inspector) -> None:
    for version, handle in earlier.items():
        state = inspector.state_of(handle.kernel)
        for name in [*version.changes(state), *state.unknown][:1]:
            raise RuntimeError(
                f"compute: `{name}` has changed since the function {handle.label} ran in a loop, so "
                "its steps would mix old and new values. To keep the results of earlier steps, pass "
                "the value as an argument or persist the state before each change; to repeat them "
                'with the new value, set optimization.disable to ["cuts"] before the loop'
            )


@contextlib.contextmanager
def checking_versions(arrays: Sequence[Any], how: Scheduling) -> Iterator[bool]:
    """Surround a compute of the arrays, which may read cuts. Provides whether it may make them."""
    found = _core.cut_functions(how.session, tuple(arrays)) if arrays and live_handles else None
    if found is None:
        yield True
        return
    pairs = zip(memoryview(found[0]).cast("Q"), found[1], strict=True)
    earlier = {one.versions[number]: one for number, one in pairs if isinstance(one, Handle)}
    before = Inspector()
    _refuse_changes(earlier, before)
    handles = [one for one in handles_of(arrays, how) if not one.is_source]
    current = {_assign_version(one, before.state_of(one.kernel)): one for one in handles}
    try:
        yield not any(before.state_of(one.kernel).unknown for one in handles)
    finally:
        after = Inspector()
        by_version: dict[Any, Any] = current | earlier
        for version, handle in by_version.items():
            if version is not None:
                version.accept_outputs(
                    before.state_of(handle.kernel), after.state_of(handle.kernel)
                )


def involves_versions(x: Any, session: _core.Session) -> bool:
    """Whether `x` is built from the state of a loop that calls Python functions."""
    found = _core.cut_functions(session, (x,)) if live_handles else None
    return found is not None and bool(found[1] or handles_of((x,), Scheduling(session)))
