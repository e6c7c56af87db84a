# SPDX-License-Identifier: Apache-2.0
"""Functions that take their positional arguments in the order of another library."""

import functools
import inspect
from collections.abc import Callable, Sequence
from typing import Any

Parameter = inspect.Parameter


def _signature(function: Callable[..., Any], names: Sequence[str]) -> inspect.Signature:
    """Return the signature with `names` first, and the other parameters as keywords."""
    own = dict(inspect.signature(function).parameters)
    leading = [name for name, one in own.items() if one.kind < Parameter.VAR_POSITIONAL]
    first = []
    for place, name in enumerate(names):
        is_renamed = name not in own and place < len(leading) and leading[place] not in names
        is_renamed = is_renamed and own[leading[place]].default is Parameter.empty
        found = own.pop(leading[place] if is_renamed else name, None)
        default = None if found is None else found.default
        first.append(Parameter(name, Parameter.POSITIONAL_OR_KEYWORD, default=default))
    rest = [
        one.replace(kind=max(one.kind, Parameter.KEYWORD_ONLY))
        for one in own.values()
        if one.kind != Parameter.VAR_POSITIONAL
    ]
    return inspect.Signature([*first, *rest])


def with_positions(
    function: Callable[..., Any], order: str, is_own: Callable[[Any], bool] | None = None
) -> Any:
    """Wrap a function so that positional arguments get the names in `order`.

    The names before a "|" there are in the function's own order, and are passed on as they come. If
    `is_own` accepts the argument after them, the whole call is in the function's own order.
    """
    shared, moved = (part.split() for part in order.split("|"))
    count = len(shared)

    @functools.wraps(function)
    def call(*args: Any, **options: Any) -> Any:
        if not count < len(args) <= count + len(moved) or (is_own and is_own(args[count])):
            return function(*args, **options)
        return function(*args[:count], **dict(zip(moved, args[count:], strict=False)), **options)

    vars(call)["__signature__"] = _signature(function, [*shared, *moved])
    return call
