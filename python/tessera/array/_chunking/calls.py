# SPDX-License-Identifier: Apache-2.0
"""Runs an operation on the parts of its operands, and gives the result the chunks of a rule."""

import functools
import inspect
from collections.abc import Callable, Sequence
from typing import Any

from tessera import _core
from tessera._graph.collections import arrays_of, has_grid
from tessera._graph.layout.parts import build_parts, follows_dask, in_parts, with_chunks
from tessera._runtime.chunk_sizes import closed_form
from tessera._serialize.tokens import given_name, with_name
from tessera.array._base.adapt import NESTING_MAX, PLAIN, become
from tessera.array._base.auto_chunks import Axis
from tessera.array._functions.layouts import layout_of

# The engine lists at most this many chunks along an axis. Longer axes keep the engine's chunks.
LISTED_MAX = 2**22


@functools.lru_cache(1024)
def _parameters(function: Callable[..., Any]) -> dict[str, tuple[int | None, Any]]:
    """Return the position and the default of each parameter."""
    found = enumerate(inspect.signature(function).parameters.values())
    return {x.name: (i if x.kind < x.VAR_POSITIONAL else None, x.default) for i, x in found}


class Call:
    """A call that has succeeded, with its arguments as the program has passed them."""

    __slots__ = ("args", "arrays", "function", "has_parts", "number", "options")

    def __init__(self, function: Callable[..., Any], args: Any, options: dict[str, Any]) -> None:
        self.function, self.args, self.options = function, args, options
        self.arrays: list[Any] = []  # the lazy arguments, also from inside lists
        self.has_parts = False  # whether the parts of one of them differ from its chunks
        self.number = 0  # of the result that a rule is asked about

    def __getitem__(self, name: str | int) -> Any:
        """Return an argument or its default, or None if there is no such parameter."""
        if isinstance(name, int):
            if name < len(self.args):
                return self.args[name]
            name = list(_parameters(self.function))[name]
        position, default = _parameters(self.function).get(name, (None, None))
        if position is not None and position < len(self.args):
            return self.args[position]
        return self.options.get(name, default)


# Returns the chunks of a result, or None if they are those that the engine has given it.
Rule = Callable[[Call, Any], Sequence[Axis] | None]


def has_known_chunks(x: Any) -> bool:
    """Whether the chunks of an array can be listed without a compute."""
    if x._is_counted:
        return bool(max(x.numblocks, default=0) <= LISTED_MAX)
    return not has_grid(x) and all(
        one._is_pending and all(axis.is_known for axis in layout_of(one).axes)
        for one in arrays_of(x)[:1]
    )


def _in_parts(value: Any, pairs: list[tuple[Any, Any, Any]], depth: int = 0) -> Any:
    """Replace the arrays in an argument. `pairs` gets each, its replacement, and that one's key."""
    if isinstance(value, _core.Array):
        own = value if value._in_parts is None else in_parts(value)
        pairs.append((value, own, None if own is value else own._node))
        return own
    kind = type(value)
    if (kind is not tuple and kind is not list) or depth == NESTING_MAX:
        return value
    if closed_form(value) or PLAIN.issuperset(map(type, value)):
        return value
    return kind([_in_parts(entry, pairs, depth + 1) for entry in value])


def _chunked(rule: Rule, call: Call, made: Any) -> Any:
    if not isinstance(made, _core.Array) or not made.ndim or not has_known_chunks(made):
        return made
    chunks = rule(call, made)
    if chunks is None or max(map(len, chunks)) > LISTED_MAX:
        return made
    shown = with_chunks(made, tuple(chunks))
    return shown if call.arrays else with_name(shown, given_name(made))


def apply_rule(rule: Rule, call: Call, run: Callable[[Any, dict[str, Any]], Any]) -> Any:
    """Return `run(args, options)` for the arguments of `call`, with the chunks of `rule`."""
    pairs: list[tuple[Any, Any, Any]] = []
    args = tuple([_in_parts(value, pairs) for value in call.args])
    options = {name: _in_parts(value, pairs) for name, value in call.options.items()}
    call.arrays = [x for x, _, _ in pairs]
    if not all(map(has_known_chunks, call.arrays)):
        return run(call.args, call.options)
    call.has_parts = any(x is not own for x, own, _ in pairs)
    made = build_parts(run, args, options)

    for x, own, node in pairs:
        if own is not x and own._node != node:  # the call has assigned to it
            become(x, with_chunks(own.copy("K"), x.chunks))

    def finished(number: int, result: Any) -> Any:
        call.number = number
        result = next((x for x, own, _ in pairs if own is result), result)
        return result if result is call.options.get("out") else _chunked(rule, call, result)

    if type(made) in (list, tuple):
        return type(made)(map(finished, range(len(made)), made))
    if isinstance(made, tuple) and hasattr(made, "_make"):
        fields = made._make(map(finished, range(len(made)), made))
        for name, value in getattr(made, "__dict__", {}).items():
            setattr(fields, name, finished(0, value))
        return fields
    return finished(0, made)


def by_rule[Result](
    rule: Rule, function: Callable[..., Result], /, *args: Any, **options: Any
) -> Result:
    """Call a function whose values do not depend on chunks. `rule` gives those."""
    if not follows_dask():
        return function(*args, **options)
    call = Call(function, args, options)
    made: Result = apply_rule(rule, call, lambda own, more: function(*own, **more))
    return made


def with_rule[Result](rule: Rule, function: Callable[..., Result]) -> Callable[..., Result]:
    """Return a function that passes its calls to `by_rule`."""

    @functools.wraps(function)
    def call(*args: Any, **options: Any) -> Result:
        return by_rule(rule, function, *args, **options)

    return call
