# SPDX-License-Identifier: Apache-2.0
"""A function on each chunk: map_blocks, and apply_along_axis and fromfunction, which are that."""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.task_graph import ArrayReference, Call, run_all
from tessera._serialize.registry import registered
from tessera.array._base.chunks import Chunking, Sizes, axes_in, normalize_chunks, shape_of
from tessera.array._functions.apply import Kernel, Task, chunk_index, tried
from tessera.array._functions.infer import Trial, keywords_of, result_type
from tessera.array._functions.marshal import plain_type
from tessera.array._functions.merging import merged
from tessera.array._functions.ufunc_calls import is_ufunc_call, run_ufunc
from tessera.array._ops.apply.blockwise import (
    Labelled,
    adjusted,
    apply_to_chunks,
    as_input,
    as_inputs,
    finest_chunking,
    is_array,
    with_references,
)
from tessera.array._ops.convert import asarray
from tessera.array._ops.creation.basic import coordinates
from tessera.array._ops.manipulation.rechunk import made_whole

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array

__all__ = ["apply_along_axis", "fromfunction", "map_blocks"]

# For each array among the arguments, by its position: its chunks, and the result's axis, or None,
# for each of its own.
Layouts = dict[int, tuple[Sizes, list[int | None]]]


def _info(chunks: Sizes, index: tuple[int, ...]) -> dict[str, Any]:
    spans = [(sum(sizes[:i]), sum(sizes[: i + 1])) for sizes, i in zip(chunks, index, strict=True)]
    return {
        "shape": tuple(map(sum, chunks)),
        "num-chunks": tuple(map(len, chunks)),
        "array-location": spans,
        "chunk-location": index,
    }


@registered
def _block_id(counts: list[int], number: int) -> tuple[int, ...]:
    return chunk_index(number, counts)


@registered
def _block_info(layouts: Layouts, chunks: Sizes, dtype: Any, number: int) -> dict[int | None, Any]:
    index = chunk_index(number, [len(sizes) for sizes in chunks])
    found: dict[int | None, Any] = {}
    for position, (own, axes) in layouts.items():
        found[position] = _info(own, tuple(0 if axis is None else index[axis] for axis in axes))
    shape = tuple(sizes[i] for sizes, i in zip(chunks, index, strict=True))
    return found | {None: _info(chunks, index) | {"chunk-shape": shape, "dtype": dtype}}


@registered
def _run_blocks(calls: list[Call], told: dict[str, Any], task: Task) -> list[Any]:
    return [run_all(calls, task.blocks, **{name: tell(task.number) for name, tell in told.items()})]


@registered
def _run_checking_ndim(kernel: Kernel, ndim: int, task: Task) -> Sequence[Any]:
    made = kernel(task)
    if np.ndim(made[0]) != ndim:
        raise ValueError(
            f"map_blocks: Dimension mismatch: a chunk has {np.ndim(made[0])} axes, not {ndim}"
        )
    return made


def _layout(x: Array, labels: Sequence[Any], kept: Chunking) -> tuple[Sizes, list[int | None]]:
    axes = list(zip(labels, x.chunks, strict=True))
    return (
        tuple(sizes if label in kept else (sum(sizes),) for label, sizes in axes),
        [[*kept].index(label) if label in kept and sizes[1:] else None for label, sizes in axes],
    )


def _new_sizes(sizes: Any) -> tuple[Any, ...]:
    """The chunks of a new axis, from one size or several."""
    return tuple(
        size if size != size else operator.index(size) for size in np.ravel(np.array(sizes, object))
    )


def result_chunking(
    inputs: Sequence[Labelled], chunks: Any, drop_axis: Any, new_axis: Any
) -> Chunking:
    """The axes of the result. Those of inputs are labelled -1, -2, … from the last; new ones by
    their place."""
    chunking = finest_chunking(inputs)
    dropped = axes_in(drop_axis, len(chunking), "map_blocks: drop_axis")
    labels = [axis - len(chunking) for axis in range(len(chunking)) if axis not in dropped]
    if new_axis is None and chunks is not None:
        new_axis = range(len(chunks) - len(labels))
    ndim = len(labels) + len(shape_of(new_axis))
    for axis in sorted(axes_in(new_axis, ndim, "map_blocks: new_axis")):
        labels.insert(axis, axis)
    if chunks is None:
        return {label: chunking.get(label, (1,)) for label in labels}
    if len(chunks) != ndim:
        raise ValueError(
            f"map_blocks: got chunks for {len(chunks)} axes, but the result has {ndim}"
        )
    return {
        label: adjusted("map_blocks", chunking[label], sizes)
        if label in chunking
        else _new_sizes(sizes)
        for label, sizes in zip(labels, chunks, strict=True)
    }


def from_the_last(x: Array) -> Labelled:
    """`x` with labels by which axes meet as they broadcast."""
    return as_input(x), tuple(range(-x.ndim, 0))


def map_blocks(
    func: Callable[..., Any],
    *args: Any,
    name: Any = None,
    token: Any = None,
    dtype: Any = None,
    chunks: Any = None,
    drop_axis: Any = None,
    new_axis: Any = None,
    enforce_ndim: bool = False,
    meta: Any = None,
    **kwargs: Any,
) -> Array:
    """Apply a function to each chunk of one or more arrays.

    Parameters
    ----------
    func : callable
        Called once for each chunk of the result, with NumPy arrays in place of the lazy ones.

        If it has a parameter `block_id`, it receives the index of the chunk as a tuple. If it has a
        parameter `block_info`, it receives a dict with an entry for the position of each array
        argument, and the entry None for the result. Each entry has the keys "shape", "num-chunks",
        "chunk-location" and "array-location". That of the result also has "chunk-shape" and
        "dtype".
    *args
        Arguments of `func`. The chunks of Tessera arrays are matched by their index, and an axis
        with one chunk is broadcast. The arrays are not rechunked to match. Other arguments are
        passed unchanged.
    name : str, optional
        Accepted for compatibility with Dask, and ignored.
    token : str, optional
        Accepted for compatibility with Dask, and ignored.
    dtype : dtype, optional
        Dtype of the result. If you omit both `dtype` and `meta`, Tessera infers it by calling
        `func` on arrays of ones, or of zeros if that fails. NumPy arrays among `args` are then
        replaced by such samples too.
    chunks : tuple, optional
        Chunk sizes of the result, if `func` changes the shape. For each axis, give one length for
        all chunks or a tuple of all lengths. NaN stands for an unknown length.
    drop_axis : int or sequence of int, optional
        Axes that `func` removes. It receives each of them whole.
    new_axis : int or sequence of int, optional
        Positions in the result of axes that `func` adds. They have length 1 unless you give
        `chunks`.
    enforce_ndim : bool, default False
        Fail the compute if `func` returns an array with the wrong number of axes.
    meta : array_like, optional
        An example of what `func` returns, which supplies the dtype and the type of the chunks,
        such as a masked or a sparse array.
    **kwargs
        Passed to `func`. A Tessera array among them is passed whole.

    Returns
    -------
    Array
        The array whose chunks are the results of `func`.

    Notes
    -----
    `func` owns the chunks that it gets, so it may change them. If it returns another dtype than was
    declared, the compute adopts that dtype.

    Unknown lengths are computed when they are first needed, so `shape` never contains NaN. On a
    cluster, the workers must accept pickled functions or have loaded the module of `func`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(6, chunks=3)
    >>> da.map_blocks(lambda block: block - block.min(), x).compute()
    array([0, 1, 2, 0, 1, 2])
    >>> da.map_blocks(lambda block: block[:1], x, chunks=(1,)).compute()
    array([0, 3])
    >>> def numbered(block, block_id=None):
    ...     return block + 100 * block_id[0]
    >>> da.map_blocks(numbered, x, dtype=x.dtype).compute()
    array([  0,   1,   2, 103, 104, 105])
    """
    if not callable(func):
        raise TypeError(
            f"map_blocks: the first argument must be a function, not {type(func).__name__}"
        )
    arrays = iter(as_inputs(list(filter(is_array, args))))
    given = {i: from_the_last(next(arrays)) for i, x in enumerate(args) if is_array(x)}
    kept = result_chunking(list(given.values()), chunks, drop_axis, new_axis)
    sizes = tuple(kept.values())
    values = tuple(
        ArrayReference([*given].index(i)) if i in given else x for i, x in enumerate(args)
    )
    calls, inputs = with_references((func, values, kwargs), list(given.values()))
    layouts = {i: _layout(x, labels, kept) for i, (x, labels) in given.items()}

    def kernel_for(kind: Any) -> partial[list[Any]]:
        if is_ufunc_call(calls):
            return partial(run_ufunc, calls)
        tellers = {
            "block_id": partial(_block_id, [len(axis) for axis in sizes]),
            "block_info": partial(_block_info, layouts, sizes, kind),
        }
        told = {keyword: tellers[keyword] for keyword in keywords_of(func, *tellers)}
        return partial(_run_blocks, calls, told)

    is_told = bool(keywords_of(func, "block_id", "block_info"))
    trial = Trial(kernel_for(None), [x for x, _ in inputs], is_told=is_told)
    dtype = result_type("map_blocks", dtype, meta, trial, is_cheap=not is_told)
    kernel: Kernel = kernel_for(plain_type(dtype))
    if enforce_ndim:
        kernel = partial(_run_checking_ndim, kernel, len(kept))
    else:
        kernel = merged(kernel, inputs, dtype, *kept.items(), repr((name, token)))
    return apply_to_chunks(kernel, inputs, kept, dtype)


@registered
def _along_axis(block: Any, function: Any, axis: int, args: Any, keywords: Any) -> Any:
    return np.apply_along_axis(function, axis, block, *args, **keywords)


def apply_along_axis(
    func1d: Callable[..., Any],
    axis: int,
    arr: Any,
    *args: Any,
    dtype: Any = None,
    shape: Sequence[int] | None = None,
    **kwargs: Any,
) -> Array:
    """Apply a function to each one-dimensional line along an axis.

    Parameters
    ----------
    func1d : callable
        Called as `func1d(line, *args, **kwargs)` with a NumPy vector.
    axis : int
        The axis along which the lines lie. It is rechunked into one chunk.
    arr : array_like
        Input array.
    *args, **kwargs
        Passed to `func1d`.
    dtype : dtype, optional
        Dtype of what `func1d` returns.
    shape : tuple of int, optional
        Shape of what `func1d` returns. If you omit this or `dtype`, Tessera infers them by calling
        `func1d` on a line of ones.

    Returns
    -------
    Array
        An array in which the axes of `shape` replace `axis`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.asarray([[3, 1, 2], [9, 5, 7]], chunks=2)
    >>> da.apply_along_axis(lambda line: line.max() - line.min(), 1, x).compute()
    array([2, 4])
    """
    x = asarray(arr)
    (axis,) = axes_in(axis, x.ndim, "apply_along_axis")
    if dtype is None or shape is None:
        attempt = partial(func1d, np.ones(x.shape[axis], x.dtype), *args, **kwargs)
        made = np.asarray(tried("apply_along_axis", "shape= with dtype", attempt))
        dtype = made.dtype if dtype is None else dtype
        shape = made.shape if shape is None else shape
    x = made_whole(x, [axis])
    return map_blocks(
        _along_axis,
        x,
        func1d,
        axis,
        args,
        kwargs,
        dtype=dtype,
        chunks=(*x.chunks[:axis], *shape, *x.chunks[axis + 1 :]),
        drop_axis=axis,
        new_axis=range(axis, axis + len(shape)),
    )


def fromfunction(
    func: Callable[..., Any],
    chunks: Chunks = "auto",
    shape: Any = None,
    dtype: Any = None,
    **kwargs: Any,
) -> Array:
    """Create an array by calling a function on the indices of its elements.

    Parameters
    ----------
    func : callable
        Called for each chunk with one NumPy array for each axis, which holds the indices along that
        axis. It is also called on arrays of ones to infer the dtype of the result.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    shape : tuple of int, optional
        Shape of the array. It is required unless `chunks` lists all lengths.
    dtype : dtype, optional
        Dtype of the indices. The default is float64.
    **kwargs
        Passed to `func`.

    Returns
    -------
    Array
        The array of the results of `func`.

    Notes
    -----
    The second parameter is `chunks`, as in Dask. In NumPy it is `shape`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.fromfunction(lambda i, j: 10 * i + j, shape=(2, 3), chunks=2, dtype=int).compute()
    array([[ 0,  1,  2],
           [10, 11, 12]])
    """
    dtype = float if dtype is None else dtype
    sizes = normalize_chunks(chunks, shape, dtype=dtype)
    return map_blocks(partial(func, **kwargs), *coordinates(sizes, dtype))


def _map_blocks(x: Array, func: Callable[..., Any], *args: Any, **kwargs: Any) -> Array:
    """Apply a function to each chunk.

    Parameters
    ----------
    func : callable
        Called with each chunk as a NumPy array, followed by `args`.
    *args
        More arguments of `func`. For a Tessera array, it receives the matching chunk.
    **kwargs
        Options of `tessera.array.map_blocks`, such as `dtype`, `chunks`, `drop_axis` and
        `new_axis`. Other keywords are passed to `func`. If you omit `dtype`, Tessera infers it by
        calling `func` on an array of ones.

    Returns
    -------
    Array
        The array whose chunks are the results of `func`.

    Notes
    -----
    `tessera.array.map_blocks` describes the options and the differences from Dask.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(6, chunks=3).map_blocks(lambda block: block[::-1]).compute()
    array([2, 1, 0, 5, 4, 3])
    """
    return map_blocks(func, x, *args, **kwargs)
