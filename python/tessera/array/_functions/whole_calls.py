# SPDX-License-Identifier: Apache-2.0
"""Public calls that a compute repeats as a whole when it corrects one of their operands.

A function on chunks may return masks that it has not declared. An operation that was built for
plain arrays then needs another implementation: its rule for masks, or Dask's function. Repeating
its steps one by one would not find that, so the call itself is the origin of its results.
"""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any

from tessera import _core
from tessera._graph.collections import has_grid, is_expression
from tessera._graph.layout.parts import build_parts
from tessera._runtime.dry_run import ComputeNeeded, dry_run
from tessera._util.nested import leaves, mapped
from tessera.array._base.catalog import traits_of
from tessera.array._base.traits import Kind
from tessera.array._functions.origins import bare, for_same_shapes, replayable, widened
from tessera.array._functions.recorded import Call


def _with_chunks(x: Any, chunks: Any) -> Any:
    """Give a result the chunks for which its readers were built."""
    if chunks is None or not x._is_counted or x.chunks == chunks:
        return x
    return x.rechunk(chunks) if x.shape == tuple(map(sum, chunks)) else x


def _results_in(made: Any, form: Any, namespace: Any) -> Iterator[Any]:
    """Yield the results at the places where `form` is True. Dask's function may give NumPy's."""
    if isinstance(form, (list, tuple)):
        for part, inner in zip(made, form, strict=True):
            yield from _results_in(part, inner, namespace)
    elif form:
        yield made if isinstance(made, _core.Array) else namespace.asarray(made)


def _repeated(
    call: Call,
    function: Callable[..., Any],
    form: Any,
    dtypes: Sequence[Any],
    chunks: Sequence[Any],
    *arrays: Any,
) -> list[Any]:
    operands = list(map(widened, arrays, dtypes)) if dtypes else arrays
    # The public entry might load an array of foreign chunks whole, so those get the plain refusal.
    chosen = function if any(map(has_grid, arrays)) else call.function
    returned = build_parts(call.through, chosen, operands)
    made = _results_in(returned, form, arrays[0].__array_namespace__())
    return [_with_chunks(x, one) for x, one in zip(made, chunks, strict=True)]


def _built_plainly(call: Call, function: Callable[..., Any], arrays: Sequence[Any]) -> Any:
    """Return the result for arrays without origins, or None if a correction needs its steps.

    That is so if the call computes, changes an operand, or has a function on chunks of its own.
    """
    operands = [bare(x.copy("K")) for x in arrays]
    nodes = [x._node for x in operands]
    with contextlib.suppress(ComputeNeeded):
        made = dry_run(partial(call.through, function, operands))
        are_plain = all(is_expression(x) and x._origin is None for x in leaves(made, _core.Array))
        if are_plain and nodes == [x._node for x in operands]:
            return made
    return None


def replayable_call(
    name: str,
    function: Callable[..., Any],
    entry: Callable[..., Any],
    args: Any,
    options: dict[str, Any],
) -> Any:
    """Return `function(*args, **options)`. After a correction, `entry` gets the real arrays."""
    call, traits = Call(entry, args, options), traits_of(name)
    arrays, call.arrays = call.arrays, []  # the origin holds them, and may forget theirs
    if (made := _built_plainly(call, function, arrays)) is None:
        return function(*args, **options)
    results = leaves(made, _core.Array)
    dtypes = [x.dtype for x in arrays] if traits.uses_declared_dtype else []
    chunks = [x.chunks if x._is_counted else None for x in results]
    form = mapped(lambda x: isinstance(x, _core.Array), made)
    replay: Callable[..., Any] = partial(_repeated, call, function, form, dtypes, chunks)
    if traits.kind is not Kind.ELEMENTWISE:
        replay = for_same_shapes(name, replay, arrays)
    outputs = iter(replayable(results, replay, arrays, moves=traits.moves))
    return mapped(lambda x: next(outputs) if isinstance(x, _core.Array) else x, made)
