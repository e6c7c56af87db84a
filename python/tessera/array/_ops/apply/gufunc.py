# SPDX-License-Identifier: Apache-2.0
"""Functions over core dimensions, by signatures of NumPy's such as "(i,j),(j)->(i)"."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial, update_wrapper
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import follows_dask
from tessera._graph.task_graph import ArrayReference, Call, run_all
from tessera._runtime.sessions import current
from tessera._serialize.registry import registered
from tessera._util.thresholds import threshold
from tessera.array._base.chunk_types import is_masked
from tessera.array._base.chunks import Chunking, auto_bytes, shape_of, sizes_of
from tessera.array._base.dtypes import has_native_order
from tessera.array._chunking.windows import with_whole_axes
from tessera.array._functions.apply import Task, declared_dtype
from tessera.array._functions.infer import Trial, declared_type, result_types
from tessera.array._functions.ufunc_calls import is_ufunc_call, run_ufunc
from tessera.array._ops.apply.blockwise import Labelled, apply_declared, with_references
from tessera.array._ops.convert import asarray
from tessera.array._ops.creation.basic import zeros

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["apply_gufunc", "as_gufunc", "frompyfunc", "gufunc"]

EAGER = (np.ndarray, np.generic, int, float, type(None))
CONSTANT_BYTES_MAX = threshold(2**17)


def _transposed(x: Array, order: bytes) -> Array:
    axes = tuple(memoryview(order).cast("i"))
    return x if axes == tuple(range(x.ndim)) else x.transpose(axes)


def _with_whole_core(x: Array, layout: tuple[Array, bytes, int]) -> list[tuple[int, ...]]:
    """Return the chunks that Dask gives an operand if it may rechunk it."""
    _, order, core_ndim = layout
    return with_whole_axes(x.chunks, memoryview(order).cast("i")[x.ndim - core_ndim :])


def _input(x: Array, like: Array, order: bytes, core_ndim: int) -> Labelled:
    """`x` as the library has laid out `like`. Loop axes are labelled -1, -2, … from the last."""
    labels = *range(core_ndim - x.ndim, 0), *enumerate(like.shape[x.ndim - core_ndim :])
    return _transposed(x, order).rechunk(like.chunks), labels


@registered
def _vectorized(function: Any, signature: str, dtypes: Any, /, *args: Any, **keywords: Any) -> Any:
    call = partial(function, **keywords)
    if not any(np.dtype(one).kind in "SU" for one in dtypes or ()):
        keeps_masks = any(map(is_masked, args)) and not any(map(str.isalnum, signature))
        return np.vectorize(call, dtypes, signature=None if keeps_masks else signature)(*args)
    # NumPy would keep one character of each string.
    made = np.vectorize(call, [object] * len(dtypes), signature=signature)(*args)
    parts = zip(made if len(dtypes) > 1 else [made], dtypes, strict=True)
    cast = tuple(part.astype(np.dtype(one).char) for part, one in parts)
    return cast if len(dtypes) > 1 else cast[0]


def _constants(args: Sequence[Any], layout: Sequence[Any]) -> Iterator[tuple[int, Any]]:
    """Yield the position and a copy of each small argument that all chunks receive whole.

    A translation knows the elements of those, and None then needs no input of Python objects.
    """
    for at, (arg, (_, _, core_ndim)) in enumerate(zip(args, layout, strict=False)):
        if arg is None:
            yield at, None
        elif type(arg) is np.ndarray or isinstance(arg, (np.generic, int, float)):
            x = np.asarray(arg)
            is_plain = x.dtype.kind in "biuf" and has_native_order(x.dtype)
            if is_plain and x.ndim == core_ndim and x.nbytes <= CONSTANT_BYTES_MAX:
                yield at, x.copy()


@registered
def _with_constants(function: Any, constants: Sequence[Any], /, *args: Any, **keywords: Any) -> Any:
    given = list(args)
    for at, constant in constants:
        given.insert(at, np.array(constant))
    return function(*given, **keywords)


@registered
def _run_gufunc(calls: list[Call], count: int, task: Task) -> Any:
    made = run_all(calls, task.blocks)
    return [made] if count == 1 else made


def _dtypes(output_dtypes: Any, meta: Any, count: int) -> list[Any] | None:
    given = meta if output_dtypes is None else output_dtypes
    if given is None:
        return None
    several = given if isinstance(given, (list, tuple)) else [given]
    if len(several) != count:
        raise ValueError(f"apply_gufunc: got {len(several)} dtypes for {count} results")
    return [np.dtype(declared_dtype(None, one) if given is meta else one) for one in several]


def _sample_shape(x: Array, labels: Sequence[Any]) -> tuple[int, ...]:
    """A sample has whole core dimensions."""
    axes = zip(labels, x.shape, strict=True)
    return tuple(1 if label in range(-x.ndim, 0) else size for label, size in axes)


def apply_gufunc(
    func: Callable[..., Any],
    signature: str,
    *args: Any,
    axes: Any = None,
    axis: int | None = None,
    keepdims: bool = False,
    output_dtypes: Any = None,
    output_sizes: Mapping[str, int] | None = None,
    vectorize: bool | None = None,
    allow_rechunk: bool = False,
    meta: Any = None,
    **kwargs: Any,
) -> Any:
    """Apply a function over core dimensions, and broadcast it over the other axes.

    Parameters
    ----------
    func : callable
        Called for each chunk with NumPy arrays, whose core dimensions are whole and come last. It
        returns one array for each output of the signature.
    signature : str
        The core dimensions of the inputs and outputs, in the notation of NumPy's generalized
        ufuncs, such as "(i,j),(j)->(i)".
    *args : array_like
        The inputs.
    axes : list of tuple of int, optional
        For each input and output, the axes that are its core dimensions. By default they are the
        last axes.
    axis : int, optional
        A short form of `axes` for a signature with a single core dimension.
    keepdims : bool, default False
        If the outputs have no core dimensions, keep those of the inputs in them with length 1.
    output_dtypes : dtype or sequence of dtype, optional
        Dtype of each output. If you omit both this and `meta`, Tessera infers them by calling
        `func` on arrays of ones.
    output_sizes : dict, optional
        The length of each core dimension that only outputs have.
    vectorize : bool, optional
        Wrap `func` in `numpy.vectorize`, so that it receives only the core dimensions.
    allow_rechunk : bool, default False
        Rechunk an input whose core dimension has several chunks. If false, that raises ValueError.
        Chunks along the other axes are always aligned.
    meta : array_like or tuple, optional
        An example of each output, which supplies its dtype and its type.
    **kwargs
        Passed to `func`.

    Returns
    -------
    Array or tuple of Array
        One array for each output. A single array is not wrapped in a tuple.

    Notes
    -----
    `func` owns the chunks that it gets, so it may change them. If it returns another dtype than was
    declared, the compute adopts that dtype.

    Examples
    --------
    >>> import tessera.array as da
    >>> def extremes(block):
    ...     return block.min(axis=-1), block.max(axis=-1)
    >>> x = da.asarray([[3, 1, 2], [9, 5, 7]], chunks=(1, 3))
    >>> low, high = da.apply_gufunc(extremes, "(i)->(),()", x)
    >>> da.compute(low, high)
    (array([1, 5]), array([3, 9]))
    """
    if not isinstance(signature, str):
        raise TypeError(
            f"apply_gufunc: the signature must be a string, not {type(signature).__name__}"
        )
    is_lazy = any(not isinstance(arg, EAGER) for arg in args)
    has_constants = is_lazy and axes is None and not isinstance(func, np.ufunc)
    arrays = [asarray(False if arg is None and has_constants else arg) for arg in args]

    def layout_for(chunkings: Sequence[Any]) -> Any:
        # The library cannot hold every dtype, so it lays out arrays of one byte for each element.
        return _core.gufunc_layout(
            current(),
            "".join(signature.split()),
            tuple(zeros(x.shape, bool, own) for x, own in zip(arrays, chunkings, strict=True)),
            None if axes is None else tuple(map(shape_of, axes)),
            axis,
            keepdims,
            allow_rechunk,
            max(1, auto_bytes() // max([1, *(x.itemsize for x in arrays)])),
            ",".join(f"{name}={sizes_of(size)[0]}" for name, size in (output_sizes or {}).items()),
        )

    layout = layout_for([x.chunks for x in arrays])
    if allow_rechunk and follows_dask():
        layout = layout_for(list(map(_with_whole_core, arrays, layout)))
    inputs = [_input(x, *operand) for x, operand in zip(arrays, layout, strict=False)]
    outs = layout[len(arrays) :]
    loop = outs[0][0].chunks[: outs[0][0].ndim - outs[0][2]]
    kept: Chunking = dict(enumerate(loop, -len(loop)))
    dtypes = _dtypes(output_dtypes, meta, len(outs))
    constants = tuple(_constants(args, layout)) if has_constants else ()
    if vectorize:
        func = partial(_vectorized, func, signature, dtypes)
    if constants:
        func = partial(_with_constants, func, constants)
        inputs = [x for at, x in enumerate(inputs) if at not in dict(constants)]
    calls, inputs = with_references(
        (func, tuple(map(ArrayReference, range(len(inputs)))), kwargs), inputs
    )
    is_ufunc = len(outs) == 1 and is_ufunc_call(calls)
    kernel = partial(run_ufunc, calls) if is_ufunc else partial(_run_gufunc, calls, len(outs))
    if meta is not None and dtypes is not None:
        metas = meta if isinstance(meta, (list, tuple)) else [meta] * len(dtypes)
        dtypes = list(map(declared_type, dtypes, metas))
    elif dtypes is None or any(x._backing is not None for x in arrays):
        arrays, shapes = [x for x, _ in inputs], [_sample_shape(*one) for one in inputs]
        dtypes = result_types("apply_gufunc", dtypes, Trial(kernel, arrays, shapes))
    results = [(dtype, like.chunks) for dtype, (like, _, _) in zip(dtypes, outs, strict=True)]
    made = apply_declared(kernel, inputs, kept, results)
    moved = tuple(_transposed(x, order) for x, (_, order, _) in zip(made, outs, strict=True))
    return moved[0] if len(outs) == 1 else moved


def gufunc(pyfunc: Callable[..., Any], *, signature: str, **options: Any) -> Callable[..., Any]:
    """Wrap a function of NumPy arrays as a generalized ufunc of lazy arrays.

    Parameters
    ----------
    pyfunc : callable
        The function to wrap, as for `apply_gufunc`.
    signature : str
        The core dimensions of the inputs and outputs, in the notation of NumPy's generalized
        ufuncs, such as "(i,j),(j)->(i)".
    **options
        Options of `apply_gufunc`, such as `output_dtypes` and `vectorize`.

    Returns
    -------
    callable
        A function that passes its arguments to `apply_gufunc`.

    Notes
    -----
    In Dask, `gufunc` is a class.
    """
    made = update_wrapper(partial(apply_gufunc, pyfunc, signature, **options), pyfunc)
    vars(made)["_tessera_function"] = pyfunc
    return made


def as_gufunc(signature: str, **options: Any) -> Callable[..., Any]:
    """Return a decorator that wraps a function with `gufunc`.

    Parameters
    ----------
    signature : str
        The core dimensions of the inputs and outputs, in the notation of NumPy's generalized
        ufuncs, such as "(i,j),(j)->(i)".
    **options
        Options of `apply_gufunc`, such as `output_dtypes` and `vectorize`.

    Returns
    -------
    callable
        The decorator.

    Examples
    --------
    >>> import tessera.array as da
    >>> @da.as_gufunc("(i)->()", output_dtypes=float)
    ... def row_mean(block):
    ...     return block.mean(axis=-1)
    >>> row_mean(da.arange(6).reshape(2, 3)).compute()
    array([1., 4.])
    """
    return partial(gufunc, signature=signature, **options)


def _of_each_element(func: Any, nout: int, keeps_objects: bool, *blocks: Any) -> Any:
    """Call `func` for each element. Each result gets a dtype that holds all its elements."""
    # The extra axis keeps NumPy from unpacking the result for a block without axes.
    made = np.frompyfunc(func, len(blocks), nout)(*(np.asanyarray(x)[None] for x in blocks))
    results = [x[0, ...] for x in (made if nout > 1 else [made])]
    results = results if keeps_objects else list(map(_without_objects, results))
    return tuple(results) if nout > 1 else results[0]


def _without_objects(objects: Any) -> Any:
    elements = np.asarray(objects)
    if not all(map(np.isscalar, elements.flat)):
        return objects
    made = np.array(elements.tolist()).reshape(elements.shape)
    return np.ma.masked_array(made, objects.mask) if np.ma.isMaskedArray(objects) else made


def frompyfunc(func: Any, nin: int, nout: int, *, dtype: Any = None) -> Any:
    """Wrap a function of scalars as an element-wise function of lazy arrays.

    Parameters
    ----------
    func : callable
        Called once for each element.
    nin : int
        Number of arguments of `func`.
    nout : int
        Number of results of `func`.
    dtype : dtype or sequence of dtype, optional
        Dtype of each result. By default the results are objects.

    Returns
    -------
    callable
        A function that takes `nin` arrays and returns `nout` arrays.

    Notes
    -----
    NumPy and Dask do not have the parameter `dtype`.
    """
    np.frompyfunc(func, nin, nout)  # which refuses more operands than a ufunc can have
    signature = "->".join(",".join(["()"] * count) for count in (nin, nout))
    if dtype is None:
        dtype = object if nout == 1 else [object] * nout
    if not all(one is object for one in (dtype if type(dtype) is list else [dtype])):
        # This form can be translated.
        return gufunc(func, signature=signature, vectorize=True, output_dtypes=dtype)
    on_chunks = partial(_of_each_element, func, nout, True)
    return gufunc(on_chunks, signature=signature, output_dtypes=dtype)
