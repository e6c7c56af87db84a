# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks whose axes are matched by labels, as in a sum over indices.

The library matches chunks as arrays broadcast. So each input is given all axes of one loop, by a
view, and its chunks get their own axes back before the function sees them. An axis that the result
has not is whole.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from functools import partial
from itertools import accumulate
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from tessera._graph.annotations import annotated_retries, check_function_on_chunks, with_retries
from tessera._graph.collections import ARRAYS, has_grid, maker_of
from tessera._graph.retries import Retries
from tessera._graph.reuse.unread import is_large
from tessera._graph.task_graph import (
    ArrayReference,
    Call,
    Calls,
    TaskGraph,
    run_all,
    snapshot_of_call,
)
from tessera._serialize.bindings import bound_among
from tessera._serialize.registry import registered
from tessera._serialize.tokens import given_name, with_name
from tessera._util import policy
from tessera._util.warnings import warn_unknown
from tessera.array._base.chunks import Chunking, common_chunking, is_unknown
from tessera.array._base.encoded import storage_of
from tessera.array._functions.apply import Kernel, Result, Task
from tessera.array._functions.infer import Trial, result_type
from tessera.array._functions.marshal import apply, needs_grid
from tessera.array._functions.merging import merged
from tessera.array._functions.origins import Grids, declared, unless_confirmed
from tessera.array._functions.unsized import applied
from tessera.array._functions.watched import wrapper
from tessera.array._ops.convert import asarray
from tessera.array._ops.creation.basic import zeros

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["blockwise", "unify_chunks"]

Labelled = tuple["Array", tuple[Hashable, ...]]


def as_input(x: Any) -> Any:
    """Convert `x` to an array. The unknown sizes of a grid are not computed for a function."""
    made = asarray(x)
    return with_name(made._as_tasks().declared(), given_name(made)) if has_grid(made) else made


def as_inputs(values: Sequence[Any]) -> list[Any]:
    """The same for several. Beside a grid, an expression of unknown size becomes a grid too."""
    arrays = list(map(as_input, values))
    has_tasks = any(map(has_grid, arrays))
    return [x._as_tasks().declared() if has_tasks and not x._is_counted else x for x in arrays]


def aligned(inputs: Sequence[Labelled]) -> tuple[Chunking, list[Labelled]]:
    """Rechunk the inputs so that axes of one label agree. Return them and that chunking."""
    chunking = common_chunking(inputs)

    def wanted(label: Hashable, size: int) -> Any:
        if size == sum(chunking[label]):
            return chunking[label]
        return -1 if size == 1 else None

    def fitted(x: Array, labels: Sequence[Hashable]) -> Array:
        made = x.rechunk(list(map(wanted, labels, x.shape)))
        name = given_name(x)
        return with_name(made, name) if name and made.chunks == x.chunks else made

    return chunking, [(fitted(x, own), own) for x, own in inputs]


def finest_chunking(inputs: Sequence[Labelled]) -> Chunking:
    """Return, for each label, the chunks of the first input that has most chunks there."""
    chunking: Chunking = {}
    for x, labels in inputs:
        for label, sizes in zip(labels, x.chunks, strict=True):
            if len(sizes) > len(chunking.get(label, ())) or chunking[label] == (1,):
                chunking[label] = sizes
    return chunking


def _labelled(name: str, args: Sequence[Any]) -> dict[int, Labelled]:
    """The arrays among pairs of a value and its labels or None, by the number of the pair."""
    if len(args) % 2 != 0:
        raise ValueError(f"{name}: each argument must be followed by its index, or by None")
    pairs = enumerate(zip(args[::2], args[1::2], strict=True))
    given = {i: (x, tuple(labels)) for i, (x, labels) in pairs if labels is not None}
    arrays = as_inputs([x for x, _ in given.values()])
    found = {i: (x, given[i][1]) for i, x in zip(given, arrays, strict=True)}
    for x, labels in found.values():
        if len(labels) != x.ndim:
            raise ValueError(f"{name}: the index {labels} does not match the shape {x.shape}")
    return found


def unify_chunks(*args: Any, warn: bool = True, **unknown: Any) -> tuple[Chunking, list[Any]]:
    """Rechunk arrays so that axes with the same label have the same chunks.

    Parameters
    ----------
    *args
        Each array followed by the labels of its axes, as in `x, "ij", y, "jk"`. A value that is
        followed by None is returned unchanged.
    warn : bool, default True
        Accepted for compatibility with Dask, and ignored.
    **unknown
        Any other keyword causes a warning.

    Returns
    -------
    chunks : dict
        The chunk lengths for each label. They have the chunk boundaries of all arrays.
    arrays : list
        The rechunked arrays, in order.
    """
    warn_unknown("unify_chunks", unknown)
    given = _labelled("unify_chunks", args)
    chunking, inputs = aligned(list(given.values()))
    rest = iter(inputs)
    return chunking, [next(rest)[0] if i in given else x for i, x in enumerate(args[::2])]


def _loop(kept: Sequence[Hashable], inputs: Sequence[Labelled]) -> list[Hashable]:
    """All labels. Those that are not kept stand where inputs need not be transposed for them."""
    loop = list(kept)
    for _, labels in inputs:
        for axis, label in enumerate(labels):
            if label not in loop:
                loop.insert(loop.index(labels[axis - 1]) + 1 if axis > 0 else 0, label)
    return loop


@wrapper
@registered
def _with_own_axes(kernel: Kernel, indices: list[list[int]], task: Task) -> Sequence[Any]:
    blocks = [
        np.moveaxis(block, own, range(len(own))).reshape([block.shape[index] for index in own])
        for block, own in zip(task.blocks, indices, strict=False)
    ]
    return kernel(Task(task.number, task.region, blocks))


def _on_grids(*args: Any) -> list[Any]:
    from tessera.array._grid.functions import applied

    return applied(*args)


def apply_by_labels(
    kernel: Kernel, inputs: Sequence[Labelled], kept: Chunking, results: Sequence[Result]
) -> list[Array]:
    """One task for each chunk of the axes that are `kept`, in their order."""
    if _needs_grid(inputs, [kind for kind, _ in results]):
        return [grid.as_array() for grid in _on_grids(kernel, inputs, kept, results)]
    loop = _loop(list(kept), inputs)
    views, indices = [], []
    for x, labels in inputs:
        own = [loop.index(label) for label in labels]
        whole = x.rechunk([None if label in kept else -1 for label in labels])
        turned = whole.transpose(sorted(range(x.ndim), key=own.__getitem__))
        views.append(turned[tuple(slice(None) if label in labels else None for label in loop)])
        indices.append(own)
    chunking = finest_chunking(inputs)
    if views and any(len(sizes) != len(chunking.get(label, (1,))) for label, sizes in kept.items()):
        # An input that the kernel does not see gives the loop the chunks of new axes.
        views.append(zeros([len(kept.get(label, (1,))) for label in loop], bool, chunks=1))
    if len(views) > len(indices) or any(own != list(range(len(loop))) for own in indices):
        kernel = partial(_with_own_axes, kernel, indices)
    check_function_on_chunks()
    return apply(kernel, views, results)


def _needs_grid(inputs: Sequence[Labelled], kinds: Sequence[Any]) -> bool:
    repeats = any(len(set(labels)) < len(labels) for _, labels in inputs)
    return repeats or needs_grid([x for x, _ in inputs], kinds)


def _built(
    labels: Sequence[Any], kept: Chunking, kernel: Kernel, arrays: Sequence[Any], results: Any
) -> list[Array]:
    return apply_by_labels(kernel, list(zip(arrays, labels, strict=True)), kept, results)


class _InTasks(Grids):
    """Applies a kernel in Python tasks, at most once. Calling it gives the first result's grid."""

    inputs: Sequence[Any] = ()  # the arguments of the function on chunks, for the layers of a graph
    _retries: Retries = None

    def __init__(self, kernel: Kernel, inputs: Sequence[Labelled], *details: Any) -> None:
        super().__init__()
        self._kernel, self._details = kernel, details
        self._retries = annotated_retries()
        self._labelled = [(x.copy(), labels) for x, labels in inputs]

    def grids(self) -> list[Any]:
        with with_retries(self._retries):
            self._made = self._made or _on_grids(self._kernel, self._labelled, *self._details)
        return self._made

    def forget_confirmed(self) -> None:
        self._labelled = [(unless_confirmed(x), labels) for x, labels in self._labelled]
        self.inputs = [with_name(unless_confirmed(x), given_name(x)) for x in self.inputs]

    def __call__(self) -> Any:
        return self.grids()[0]


def apply_declared(
    kernel: Kernel, inputs: Sequence[Labelled], kept: Chunking, results: Sequence[Result]
) -> list[Array]:
    """Like `apply_by_labels`, but a compute can correct the declared results."""
    build = partial(_built, [labels for _, labels in inputs], kept)
    grids = _InTasks(kernel, inputs, kept, results)
    return declared(build, kernel, [x for x, _ in inputs], results, grids)


def apply_to_chunks(
    kernel: Kernel, inputs: Sequence[Labelled], kept: Chunking, dtype: Any, listed: int = 0
) -> Array:
    """The same for one result with the chunks `kept`, whose sizes may be NaN.

    A grid gives the first `listed` inputs to the kernel as lists of chunks, instead of joining them.
    """
    chunks = tuple(kept.values())
    in_tasks = _InTasks(kernel, inputs, kept, [(dtype, chunks)], listed)
    made: Array
    # Dense results of unknown size are measured in Python tasks, whatever makes the inputs.
    is_measured = any(map(is_unknown, chunks)) and not any(has_grid(x) for x, _ in inputs)
    # The engine has a single chunk on an empty axis.
    has_empty_chunks = any(len(sizes) > 1 and not any(sizes) for sizes in chunks)
    if has_empty_chunks or _needs_grid(() if is_measured else inputs, [dtype]):
        made = in_tasks().as_array()
    else:
        build = partial(_built, [labels for _, labels in inputs], kept)
        made = applied(build, kernel, [x for x, _ in inputs], (dtype, chunks), in_tasks)
        made._alternative = in_tasks
    maker = maker_of(made)
    maker.inputs = [with_name(unless_confirmed(x.copy()), given_name(x)) for x, _ in inputs]
    if type(calls := next(iter(getattr(kernel, "args", ())), None)) is Calls:
        maker.inputs += [calls.origins[number] for number in calls.reads[-1]]
    return cast("Array", made)


def _is_removable(x: Any) -> bool:
    """A single number cannot stand in for strings or records, whose elements have several."""
    return is_large(x) and not storage_of(x.dtype)[1]


def with_references(call: Call, inputs: Sequence[Labelled]) -> tuple[Calls, list[Labelled]]:
    """The calls that a task makes, and all its inputs: further arrays in `call` come whole."""
    graph = TaskGraph([x for x, _ in inputs])
    graph.calls.add(graph.add(snapshot_of_call(call)))
    more = [(x, tuple(("whole", i) for i in range(x.ndim))) for x in graph.arrays[len(inputs) :]]
    graph.calls.large = frozenset(
        i for i, (x, _) in enumerate(more, len(inputs)) if _is_removable(x)
    )
    graph.calls.bound = (*graph.bound, *bound_among((call[0], *call[1])))
    graph.calls.input_count = len(graph.arrays)
    return graph.calls, [*inputs, *more]


def adjusted(name: str, sizes: tuple[int, ...], change: Any) -> tuple[int, ...]:
    """The chunks of an axis after a function: by a function of the size, one size, or all."""
    if callable(change):
        return tuple(map(change, sizes))
    found = tuple(change) if isinstance(change, Sequence) else (change,) * len(sizes)
    if len(found) != len(sizes):
        raise ValueError(
            f"{name}: {len(found)} chunks were declared for an axis that has {len(sizes)}"
        )
    return found


def _nested(block: Any, borders: Sequence[tuple[int, list[int]]]) -> Any:
    if not borders or type(block) is list:
        return block
    axis, indices = borders[0]
    if not isinstance(block, np.ndarray) or is_unknown(indices):  # a sample of a grid's chunk
        return [_nested(block, borders[1:])]
    return [_nested(part, borders[1:]) for part in np.split(block, indices, axis)]


@registered
def _run_blockwise(calls: list[Call], borders: dict[int, Any], task: Task) -> list[Any]:
    blocks = [_nested(block, borders.get(i, ())) for i, block in enumerate(task.blocks)]
    return [run_all(calls, blocks)]


def blockwise(
    func: Callable[..., Any],
    out_ind: Sequence[Hashable],
    *args: Any,
    name: Any = None,
    token: Any = None,
    dtype: Any = None,
    adjust_chunks: Mapping[Any, Any] | None = None,
    new_axes: Mapping[Any, Any] | None = None,
    align_arrays: bool = True,
    concatenate: bool | None = None,
    meta: Any = None,
    **kwargs: Any,
) -> Array:
    """Apply a function to chunks that are matched by the labels of their axes.

    This generalizes `map_blocks` to operations such as outer products and contractions.

    Parameters
    ----------
    func : callable
        Called once for each chunk of the result, with NumPy arrays in place of the lazy ones.
    out_ind : str or sequence
        The labels of the axes of the result, such as "ik".
    *args
        Each argument of `func` followed by the labels of its axes, as in `x, "ij", y, "jk"`. An
        argument that is followed by None is passed unchanged.
    name : str, optional
        Accepted for compatibility with Dask, and ignored.
    token : str, optional
        Accepted for compatibility with Dask, and ignored.
    dtype : dtype, optional
        Dtype of the result. If you omit both `dtype` and `meta`, Tessera infers it by calling
        `func` on arrays of ones.
    adjust_chunks : dict, optional
        For each label whose chunk lengths `func` changes: one new length, a tuple of all lengths,
        or a function of the old length. NaN stands for an unknown length.
    new_axes : dict, optional
        For each label that no input has: the length of that axis, or a tuple of its chunk lengths.
    align_arrays : bool, default True
        Rechunk the inputs first, as `unify_chunks` does.
    concatenate : bool, optional
        How `func` receives an axis whose label is not in `out_ind`: as one array if true, and
        otherwise as a list of its chunks.
    meta : array_like, optional
        An example of what `func` returns, which supplies the dtype and the type of the chunks,
        such as a masked or a sparse array.
    **kwargs
        Passed to `func`.

    Returns
    -------
    Array
        The array whose chunks are the results of `func`.

    Notes
    -----
    `func` owns the chunks that it gets, so it may change them. If it returns another dtype than was
    declared, the compute adopts that dtype.

    `atop` is an older name for this function.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> x, y = da.asarray([1, 2], chunks=1), da.asarray([1, 10, 100], chunks=2)
    >>> da.blockwise(np.multiply.outer, "ij", x, "i", y, "j", dtype=int).compute()
    array([[  1,  10, 100],
           [  2,  20, 200]])
    """
    if policy.drops_extra_arguments and len(args) % 2:
        args = args[:-1]
    given = _labelled("blockwise", args)
    inputs = aligned(list(given.values()))[1] if align_arrays else list(given.values())
    chunking = finest_chunking(inputs)
    for label, size in (new_axes or {}).items():
        chunking[label] = tuple(size) if isinstance(size, Sequence) else (size,)
    if len(set(out_ind)) != len(out_ind) or not chunking.keys() >= set(out_ind):
        raise ValueError(f"blockwise: the output index {out_ind!r} has repeated or unknown labels")
    kept = {label: chunking[label] for label in out_ind}
    for label, change in (adjust_chunks or {}).items():
        if label in kept:
            kept[label] = adjusted("blockwise", kept[label], change)
    borders = {
        i: [(a, [*accumulate(x.chunks[a][:-1])]) for a in range(x.ndim) if labels[a] not in kept]
        for i, (x, labels) in enumerate([] if concatenate else inputs)
    }
    values = [
        ArrayReference([*given].index(i)) if i in given else x for i, x in enumerate(args[::2])
    ]
    calls, inputs = with_references((func, tuple(values), kwargs), inputs)
    kernel = partial(_run_blockwise, calls, borders)
    trial = Trial(kernel, [x for x, _ in inputs], is_told=dtype is None)
    dtype = result_type("blockwise", dtype, meta, trial)
    kernel = merged(kernel, inputs, dtype, *kept.items(), repr((name, token)), len(borders))
    return apply_to_chunks(kernel, inputs, kept, dtype, len(borders))


def is_array(value: Any) -> bool:
    """Whether a function gets chunks of `value`, and not itself."""
    return isinstance(value, ARRAYS)
