# SPDX-License-Identifier: Apache-2.0
"""The layouts of a call's results, where the sizes of its arguments are unknown.

The call is tried in dry runs on *stand-ins*: ordinary arrays with made-up lengths, from empty to
long, in place of the unknown ones. What all trials agree on does not depend on those lengths. The
stand-ins are then discarded, so no element of a result is ever derived from them.
"""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import cycle
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.collections import is_expression
from tessera._graph.expressions import lent
from tessera._runtime.dry_run import ComputeNeeded, dry_run
from tessera._util.nested import leaves
from tessera.array._base.chunks import packed
from tessera.array._base.encoded import as_stored, encoded
from tessera.array._functions.layouts import Axis, Layout, layout_of, split_evenly

CHUNK_LENGTH = 60  # of long stand-ins; it has many divisors, so that most reshapes accept it


class Outcome(NamedTuple):
    """What a call does. Its outputs are the arrays in its result, then the arguments it changes."""

    result: Any
    operands: list[Any]  # the arrays that it was tried on
    changed: list[int]  # positions among these
    layouts: list[Layout]  # of the outputs


def _stand_in(x: Any, layout: Layout | None, lengths: Iterator[int], count: int) -> Any:
    """Return an array like `x`. An axis whose number of chunks is unknown gets `count`."""
    if layout is None:
        return x.copy("K")
    shape = tuple(next(lengths) if axis.size is None else axis.size for axis in layout.axes)
    chunks: list[Any] = [
        axis.chunks if axis.is_known else split_evenly(size, len(axis.chunks or range(count)))
        for axis, size in zip(layout.axes, shape, strict=True)
    ]
    # With memory of its own it equals no other expression, so an assignment to it is noticed.
    raw = as_stored(np.zeros(1, layout.dtype))
    one = encoded(lent(raw, raw.dtype.name, tuple(zip(raw.shape))), layout.dtype)[0]
    made = _core.routines.rechunk(_core.routines.broadcast_to(one, shape), packed(chunks))
    made._is_fortran = x._is_fortran
    return made


def _trial(
    call: Callable[[list[Any]], Any],
    inputs: list[tuple[Any, Layout | None]],
    lengths: Sequence[int],
    count: int = 1,
) -> Outcome:
    """Try a call. The unknown axes take their lengths from `lengths` in turn."""
    each = cycle(lengths)
    before = [_stand_in(x, layout, each, count) for x, layout in inputs]
    operands = [x.copy("K") for x in before]
    result = dry_run(partial(call, operands))
    changed = [i for i, x in enumerate(operands) if x._node != before[i]._node]
    outputs = [*leaves(result, _core.Array), *(operands[i] for i in changed)]
    if not outputs or not all(map(is_expression, outputs)):
        raise ComputeNeeded
    return Outcome(result, operands, changed, list(map(layout_of, outputs)))


def _are_alike(one: Outcome, other: Outcome) -> bool:
    """Whether two outcomes differ at most in the sizes of their outputs."""
    kinds = [[(dtype, len(axes)) for dtype, axes in each.layouts] for each in (one, other)]
    rest = [
        [x for x in leaves(each.result, object) if not is_expression(x)] for each in (one, other)
    ]
    return kinds[0] == kinds[1] and all(map(np.array_equal, *rest))


def _common_axis(found: Sequence[Axis], keeps_chunks: bool) -> Axis:
    """Return what the trials agree on. The first two are those with long stand-ins."""
    first, second = found[:2]
    # An axis that is always empty may be a slice that starts beyond the longest stand-in.
    if first.size and all(axis.size == first.size for axis in found):
        return first if first == second else Axis(first.size)
    if keeps_chunks and first.chunks and len(first.chunks) == len(second.chunks or ()):
        return Axis(None, (np.nan,) * len(first.chunks))
    return Axis()


def _common_layout(found: Sequence[Layout], keeps_chunks: bool) -> Layout:
    each = zip(*(layout.axes for layout in found), strict=True)
    axes = [_common_axis(axis, keeps_chunks) for axis in each]
    if not keeps_chunks and any(axis.size is None for axis in axes):
        axes = [Axis(axis.size) for axis in axes]  # their chunks may depend on the total size
    return Layout(found[0].dtype, tuple(axes))


def _of_matching_length(trial: Callable[..., Outcome], arrays: Sequence[Any]) -> Outcome:
    """Try a call that accepts only the length of another operand. Its sizes remain unknown."""
    for length in sorted({axis.size or 0 for x in arrays for axis in layout_of(x).axes} - {0, 1}):
        with contextlib.suppress(ValueError, IndexError):
            found = trial([length])
            layouts = [Layout(dtype, (Axis(),) * len(axes)) for dtype, axes in found.layouts]
            return found._replace(layouts=layouts)
    raise ComputeNeeded


def inferred(
    call: Callable[[list[Any]], Any], arrays: Sequence[Any], keeps_chunks: bool
) -> Outcome:
    """Return the outcome of `call(arrays)`, or raise ComputeNeeded if the sizes decide its form.

    `keeps_chunks` says that the number of chunks of a result does not depend on their sizes.
    """
    inputs = [(x, None if x._is_counted else layout_of(x)) for x in arrays]
    trial = partial(_trial, call, inputs)
    axes = [axis for _, layout in inputs if layout for axis in layout.axes if not axis.is_known]
    if not axes:
        return trial(())
    long = CHUNK_LENGTH * max(len(axis.chunks or (0,)) for axis in axes)
    try:
        found = [trial([long]), trial([3 * long], 2)]
    except ValueError, IndexError:
        return _of_matching_length(trial, arrays)
    unknown = sum(axis.size is None for axis in axes)
    edge_cases = []
    if unknown > 0:
        edge_cases += [[0], [1]]
    if unknown > 1:
        edge_cases += [[1, long], [long, 1]]
    for lengths in edge_cases:
        with contextlib.suppress(Exception, ComputeNeeded):  # many calls refuse such lengths
            found.append(trial(lengths))
    # An assignment to an empty part changes nothing.
    found = [one for one in found if one.changed == found[0].changed]
    if len(found) < 2 or not all(_are_alike(found[0], other) for other in found[1:]):
        raise ComputeNeeded
    each = zip(*(one.layouts for one in found), strict=True)
    return found[0]._replace(layouts=[_common_layout(one, keeps_chunks) for one in each])
