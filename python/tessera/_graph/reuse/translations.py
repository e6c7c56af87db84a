# SPDX-License-Identifier: Apache-2.0
"""Confirms that a translated function has read the values that a call of it would read.

A translation reads variables in this process, while the compute is planned. A call would read them
later, and on a cluster in another process. So a function stays in Python if another one assigns to
its variables, or if a worker has other constants. Any other change makes the compute fail.
"""

import functools
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from types import CodeType
from typing import Any, NamedTuple

from tessera._graph.scheduling import Scheduling
from tessera._runtime import sessions
from tessera._serialize import pickling
from tessera._serialize.bytecode import usage_of

Constant = tuple[str, str]  # the name of a module, and a dotted name in it


class Reads(NamedTuple):
    """What a translation has read from outside its function."""

    names: Collection[str]
    constants: Mapping[Constant, str]  # of which workers have their own copies, with their reprs
    are_current: Callable[[], bool]  # in this process


class _Unasked(Exception):
    """Ends a plan, since the workers cannot be asked while it holds the session."""


def constants_here(wanted: Sequence[Constant]) -> dict[Constant, str]:
    """Return the reprs of constants. A module that is not imported yet has those of its source."""
    found = {}
    for module, name in wanted:
        if (value := sys.modules.get(module)) is not None:
            for part in name.split("."):
                value = getattr(value, part, None)
            found[module, name] = repr(value)
    return found


def _changed_by(function: Any) -> frozenset[str]:
    while type(function) is functools.partial:
        function = function.func
    code = getattr(function, "__code__", None)
    return usage_of(code).changed if type(code) is CodeType else frozenset()


class Translations:
    """The functions of one plan."""

    def __init__(self, handles: Sequence[Any], how: Scheduling) -> None:
        self._handles, self._session = handles, how.session
        self._unasked: dict[Constant, str] = {}
        self._differs: dict[Constant, bool] = {}

    @functools.cached_property
    def _changed(self) -> dict[int, set[str]]:
        """The names that each function may assign to, if there are any."""
        calls = ((one.token, call) for one in self._handles for call in one.calls)
        found: dict[int, set[str]] = {}
        for token, (function, *_) in calls:
            if names := _changed_by(function):
                found.setdefault(token, set()).update(names)
        return found

    def obstacle(self, handle: Any, reads: Reads) -> str | None:
        """Return why a function must not be translated in this plan, if there is a reason."""
        for token, names in self._changed.items() if len(self._handles) > 1 else ():
            if token != handle.token and (both := names.intersection(reads.names)):
                return f"reads {min(both)}, which another function of the compute may change"
        if new := {key: x for key, x in reads.constants.items() if key not in self._differs}:
            self._unasked = new
            raise _Unasked
        names = {name for module, name in reads.constants if self._differs[module, name]}
        return f"reads {min(names)}, which may have another value on the workers" if names else None

    def _differing(self, constants: Mapping[Constant, str]) -> set[Constant]:
        """Return those that a worker may have other values of. Without pickle, no code set them."""
        if not constants or not pickling.is_open(self._session):
            return set()
        dispatcher = sessions.dispatchers.get(self._session)
        answers = dispatcher and dispatcher.ask_interpreters(constants_here, list(constants))
        if not answers:
            return set(constants)
        return {key for one in answers for key, text in one.items() if text != constants[key]}

    def _planned[Result](self, run: Callable[[], Result]) -> Result:
        while True:
            try:
                return run()
            except _Unasked:
                differing = self._differing(self._unasked)
                self._differs |= {key: key in differing for key in self._unasked}

    def _check_changes(self) -> None:
        """A function that has run in Python may have changed what a translated one has read."""
        translated = [one for one in self._handles if one.reads is not None]
        for handle in translated if len(translated) < len(self._handles) else ():
            if not handle.reads.are_current() or self._differing(handle.reads.constants):
                raise RuntimeError(
                    f"compute: a variable of the function {handle.label} was changed during the "
                    "compute, which the translation of that function has not seen; pass the value "
                    "as an argument, or set optimization.translate to False"
                )

    def checked[Result](self, run: Callable[[], Result]) -> Result:
        """Return `run()`, which plans and computes."""
        try:
            for handle in self._handles:
                handle.translations, handle.reads = self, None
            made = self._planned(run)
        finally:
            for handle in self._handles:
                if handle.translations is self:  # unless another thread computes it too
                    handle.translations = None
        self._check_changes()
        return made
