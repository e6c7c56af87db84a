# SPDX-License-Identifier: Apache-2.0
"""Traversal of nested containers: lists, tuples, sets, dicts, slices and dataclasses."""

import copy
import operator
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Sequence
from typing import Any

SEQUENCES = {list, tuple, set, frozenset, deque}
MAPPINGS = {dict, OrderedDict, defaultdict}
SCALARS = {type(None), bool, int, float, complex, str, bytes}


def _fields(value: Any) -> list[str]:
    return [name for name in value.__dataclass_fields__ if hasattr(value, name)]


def parts_of(value: Any) -> list[Any] | None:
    """Return the items of a container, or None if `value` is a leaf."""
    kind = type(value)
    if kind in SCALARS:
        return None
    if kind in SEQUENCES or (isinstance(value, tuple) and hasattr(kind, "_make")):
        return list(value)
    if kind in MAPPINGS:
        return [*value, *value.values()]
    if kind is slice:
        return [value.start, value.stop, value.step]
    if hasattr(kind, "__dataclass_fields__"):
        return [getattr(value, name) for name in _fields(value)]
    return None


def rebuilt(value: Any, parts: Sequence[Any]) -> Any:
    """Return a new container like `value` whose items, in the order of `parts_of`, are `parts`."""
    kind: Any = type(value)
    if kind in SEQUENCES:
        return deque(parts, value.maxlen) if kind is deque else kind(parts)
    if kind in MAPPINGS:
        items = zip(parts[: len(parts) // 2], parts[len(parts) // 2 :], strict=True)
        factory = [value.default_factory] if isinstance(value, defaultdict) else []
        made = kind(*factory, items)
        if kind is OrderedDict:
            vars(made).update(vars(value))
        return made
    if kind is slice:
        return slice(*parts)
    if isinstance(value, tuple):
        return kind._make(parts)
    made = copy.copy(value)
    for name, part in zip(_fields(value), parts, strict=True):
        object.__setattr__(made, name, part)  # the class may be frozen
    return made


def mapped(change: Callable[[Any], Any], value: Any, _outer: set[int] | None = None) -> Any:
    """Apply `change` to the leaves of `value`. A container without changes is not copied."""
    old = parts_of(value)
    if old is None:
        return change(value)
    if not old:
        return value
    outer = set() if _outer is None else _outer
    if id(value) in outer:  # the container holds itself
        return value
    outer.add(id(value))
    new = [part if type(part) in SCALARS else mapped(change, part, outer) for part in old]
    outer.remove(id(value))
    return value if all(map(operator.is_, old, new)) else rebuilt(value, new)


def _add_leaves(parts: list[Any], kind: Any, found: list[Any], outer: set[int]) -> None:
    for part in parts:
        if type(part) in SCALARS:
            continue
        if (inner := parts_of(part)) is None:
            if isinstance(part, kind):
                found.append(part)
        elif inner and id(part) not in outer:
            outer.add(id(part))
            _add_leaves(inner, kind, found, outer)
            outer.remove(id(part))


def leaves(value: Any, kind: type | tuple[type, ...]) -> list[Any]:
    """Return the leaves of `value` that are instances of `kind`, in order."""
    found: list[Any] = []
    if (parts := parts_of(value)) is not None:
        _add_leaves(parts, kind, found, {id(value)})
    elif isinstance(value, kind):
        found.append(value)
    return found
