# SPDX-License-Identifier: Apache-2.0
"""Premises: what must still be true for an array to have the right value.

An array that was built on something remembered, such as a size, *rests on* a premise. So does every
array that is built from it, until that is persisted. A compute confirms the premises of its arrays.

The engine passes premises on as watched sources (engine/graph/premise.h), so each one is attached to
an *anchor*: a byte of memory that never changes.
"""

import abc
from collections.abc import Iterable, Sequence
from typing import Any

from tessera import _core
from tessera._graph.collections import arrays_of, is_expression
from tessera._graph.scheduling import Scheduling


class Premise(abc.ABC):
    """It must not refer to an array that rests on it, since neither would ever be freed."""

    @abc.abstractmethod
    def is_certain(self) -> bool:
        """Whether it is known to hold, without a compute."""

    @abc.abstractmethod
    def confirm(self, how: Scheduling) -> Sequence[Any]:
        """Raise if it has failed, or return arrays whose compute does that."""

    def lazy_checks(self) -> Sequence[Any]:
        """Return such arrays for a copy in another process, unless that has the values themselves."""
        return ()


class _Anchor(bytearray):
    owner: object


def anchor_of(owner: object, session: _core.Session) -> Any:
    """Return an array that keeps `owner` alive, for `_core.watch_sources`."""
    anchor = _Anchor(1)
    anchor.owner = owner
    return _core.from_buffer(session, anchor, "uint8", (-1,))


def expressions_in(arrays: Iterable[Any]) -> list[Any]:
    """Return the expressions that some arrays consist of, including the masks of masked ones."""
    return [part for x in arrays for part in arrays_of(x) if is_expression(part)]


def counted_parts(arrays: Iterable[Any]) -> list[Any]:
    """The same, but with the elements and the mask in place of a selection that is not counted."""
    return [one for x in expressions_in(arrays) for one in (_core.selection_operands(x) or [x])[:2]]


def watch(outputs: Iterable[Any], read: Any) -> None:
    """Let the outputs watch the sources of an expression, and rest on its premises."""
    for x in expressions_in(outputs):
        _core.watch_sources(x, read)
        if x._in_parts is not None:
            _core.watch_sources(x._in_parts, read)


def rest_on(outputs: Iterable[Any], premises: Iterable[Premise]) -> None:
    """Let the outputs, and all arrays that are built from them later, rest on the premises."""
    own = expressions_in(outputs)
    for premise in premises if own else ():
        watch(own, anchor_of(premise, own[0].session))


def premises_of(expressions: Iterable[Any]) -> list[Premise]:
    """Return the premises that some expressions rest on, each once."""
    anchors = [one for x in expressions for one in _core.watched(x) if type(one) is _Anchor]
    return list(dict.fromkeys(one.owner for one in anchors if isinstance(one.owner, Premise)))


def are_certain(expressions: Iterable[Any]) -> bool:
    """Whether a compute of the expressions has no premise to confirm."""
    return all(premise.is_certain() for premise in premises_of(expressions))


class SourceState:
    """The present state of the memory, files and stores that the engine reads for expressions."""

    def __init__(self, expressions: Sequence[Any]) -> None:
        self._watcher = _core.from_buffer(expressions[0].session, b"\0", "uint8", (-1,), True)
        for x in expressions:
            _core.watch_sources(self._watcher, x)
        self.is_empty = all(type(one) is _Anchor for one in _core.watched(self._watcher))

    def is_current(self) -> bool:
        """Whether they are certain to be unchanged. That is never so for a server."""
        return self.is_empty or _core.is_current(self._watcher)
