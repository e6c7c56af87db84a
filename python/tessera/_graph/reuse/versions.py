# SPDX-License-Identifier: Apache-2.0
"""Warns if a compute starts from the state of a loop whose functions would now give other results.

Before a compute in a loop, each function gets a *version*: the values of its variables. The engine
reads the number of that version from the function's handle, and its cuts remember it. A variable
that changes during a compute holds an output, such as a counter or a cache.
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
from tessera._util.warnings import warn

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


def _findings(earlier: dict[Version, Any], inspector: Inspector) -> Iterator[str]:
    """Describe the variables that have changed, and then those that cannot be compared."""
    for version, handle in earlier.items():
        for name in version.changes(inspector.state_of(handle.kernel)):
            yield f"`{name}` has changed since the function {handle.label} ran in a loop"
    for handle in earlier.values():
        for name, reason in inspector.state_of(handle.kernel).unknown.items():
            yield (
                f"`{name}` may have changed since the function {handle.label} ran in a loop, because "
                f"it depends on {reason}"
            )


def _warn_of_changes(earlier: dict[Version, Any], inspector: Inspector) -> None:
    if finding := next(_findings(earlier, inspector), None):
        warn(
            f"compute: {finding}. The "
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
    before = Inspector()
    _warn_of_changes(earlier, before)
    handles = [one for one in handles_of(arrays, how) if not one.is_source]
    current = {_assign_version(one, before.state_of(one.kernel)): one for one in handles}
    try:
        yield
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
