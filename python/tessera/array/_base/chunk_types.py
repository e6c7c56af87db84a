# SPDX-License-Identifier: Apache-2.0
"""What the package has to know about chunks that are not plain NumPy arrays.

A *foreign* chunk follows NumPy's protocols without being one of its arrays, as sparse arrays and
quantities with units do. SciPy's sparse matrices count too, although they follow no protocol. A
*meta* is an empty chunk that shows the type and the dtype of all chunks of an array.
"""

import contextlib
import functools
import sys
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera.array._base.dtypes import has_native_order

PROTOCOLS = ("__array_function__", "__array_ufunc__")

_registered: list[type] = []


class ChunkType(NamedTuple):
    """Stands for the dtype of a result whose chunks are like `meta`, and are made by Python tasks."""

    dtype: np.dtype[Any]
    meta: Any


def register_chunk_type(type: type) -> None:
    """Declare that operators may split arrays of a class into chunks.

    Without this, `x + other` leaves the operation to `other`, which may wrap the lazy array as a
    quantity with units does. Sparse arrays are already known. Any class that follows NumPy's
    protocols can be a chunk of `from_array` and `map_blocks`, whether or not it is registered.

    Parameters
    ----------
    type : type
        A class of arrays that implements `__array_ufunc__` and `__array_function__`.
    """
    _registered.append(type)


def _loaded_class(module: str, name: str) -> Any:
    return getattr(sys.modules.get(module), name, ())


def _scipy_classes() -> Any:
    return _loaded_class("scipy.sparse", "spmatrix"), _loaded_class("scipy.sparse", "sparray")


def is_scipy(x: Any) -> bool:
    """Whether `x` is a sparse matrix or array of SciPy."""
    return isinstance(x, _scipy_classes())


def is_frame(x: Any) -> bool:
    """Whether `x` is a data frame or a series of pandas."""
    return isinstance(x, (_loaded_class("pandas", "DataFrame"), _loaded_class("pandas", "Series")))


def is_operand_type(kind: type) -> bool:
    """Whether operators split arrays of this class into chunks, instead of deferring to them."""
    sparse = _loaded_class("sparse", "SparseArray")
    return issubclass(kind, (_scipy_classes(), sparse, *_registered))


@functools.lru_cache(1024)
def is_foreign_type(kind: type) -> bool:
    if issubclass(kind, np.ndarray):
        return any(getattr(kind, name) is not getattr(np.ndarray, name) for name in PROTOCOLS)
    follows_numpy = hasattr(kind, "__array_function__") and not issubclass(kind, _core.Array)
    return follows_numpy or issubclass(kind, _scipy_classes())


def is_foreign(x: Any) -> bool:
    """Whether `x` is an array that would lose its meaning or its sparsity as a NumPy array."""
    kind: type = type(x)
    if not is_foreign_type(kind) or not isinstance(getattr(x, "dtype", None), np.dtype):
        return False
    graph_of = x.__dask_graph__ if hasattr(kind, "__dask_graph__") else None
    return graph_of is None or graph_of() is None


def foreign_meta(x: Any) -> Any:
    """Return the meta of a lazy array whose chunks are foreign, or None for any other value."""
    backing = x._backing if isinstance(x, _core.Array) else None
    return backing.meta if backing is not None and is_foreign(backing.meta) else None


def is_wrapper(x: Any) -> bool:
    """Whether `x` follows NumPy's protocols and has a lazy array inside, as a quantity may."""
    kind: type = type(x)
    parts = getattr(x, "__dict__", {}).values() if is_foreign_type(kind) else ()
    return any(isinstance(part, _core.Array) for part in parts)


def declares_foreign(meta: Any) -> bool:
    """Whether the argument `meta` of a function is a foreign chunk, or the class of one."""
    return is_foreign_type(meta) if isinstance(meta, type) else is_foreign(meta)


def evaluated(value: Any) -> Any:
    """Return what a function has made, with its mask even if that is inside a lazy array."""
    return value.compute() if isinstance(value, _core.Array) else value  # type: ignore[attr-defined]


def is_masked_array(value: Any) -> bool:
    """Whether `value` is a masked array of NumPy. This does not import numpy.ma."""
    return hasattr(type(value), "mask") and isinstance(value, np.ndarray)


def is_masked(value: Any) -> bool:
    """Whether `value` has masked elements. NumPy would take any attribute `_mask` for a mask."""
    return is_masked_array(value) and np.ma.is_masked(value)


def boxed(value: Any) -> Any:
    """Return an array without axes that holds `value`, even if that is a sequence."""
    box = np.empty((), object)
    box[()] = value
    return box


def as_chunk(value: Any, dtype: np.dtype[Any]) -> Any:
    """Return an array for what may be a bare element, as NumPy returns in place of a 0-d array."""
    if value is np.ma.masked:
        return np.ma.masked_array(np.zeros((), dtype), True)
    kind: type = type(value)
    if isinstance(value, np.ndarray) or is_foreign_type(kind):
        return value
    return boxed(value) if dtype.kind == "O" else np.asarray(value)


def like(meta: Any, dense: Any) -> Any:
    """Convert a NumPy array to the class of `meta`, if that class has a way to do so."""
    if is_scipy(meta):
        return type(meta)(dense) if dense.ndim == meta.ndim else dense
    if hasattr(type(meta), "from_numpy"):
        return type(meta).from_numpy(dense)
    with contextlib.suppress(TypeError):
        return np.asarray(dense, like=meta)
    return dense


def meta_of(x: Any, ndim: int, dtype: Any) -> Any:
    """Return a meta with `ndim` axes for chunks that are like `x`, which may also be a class."""
    shape = (0,) * ndim
    if isinstance(x, type) and is_foreign_type(x):
        x = x(np.zeros((0, 0) if issubclass(x, _scipy_classes()) else shape, dtype))
    if x is np.ma.MaskedArray or isinstance(x, np.ma.MaskedArray):
        has_fill = x is not np.ma.masked and not isinstance(x, type) and x.dtype == dtype
        fill_value = getattr(x, "_fill_value", None) if has_fill else None
        return np.ma.masked_array(np.zeros(shape, dtype), False, fill_value=fill_value)
    if is_scipy(x):
        return type(x)((0,) * x.ndim, dtype=dtype)
    if not is_foreign(x):
        return np.zeros(shape, dtype)
    with contextlib.suppress(Exception):  # a meta with the wrong shape still has the right class
        if x.shape != shape:
            x = (x if x.ndim else x.reshape((1,)))[(slice(0, 0),) * max(1, x.ndim)]
            x = x.reshape(shape) if ndim else np.zeros_like(x, shape=())
    return x if x.dtype == dtype else x.astype(dtype)


def leading(metas: Iterable[Any]) -> Any:
    """Return the meta of a mixture: foreign chunks prevail over masked ones, and those over plain."""
    return max(metas, key=lambda x: (is_foreign(x), type(x) is not np.ndarray))


def sample_like(meta: Any, shape: tuple[int, ...]) -> Any:
    """Return a small chunk, usually of ones, on which a function can be tried."""
    if not is_foreign(meta):
        ones = np.ones(shape, meta.dtype)
        is_masked = hasattr(meta, "mask")
        return np.ma.masked_array(ones, False, fill_value=meta._fill_value) if is_masked else ones
    if not hasattr(type(meta), "from_numpy") and not is_scipy(meta):
        with contextlib.suppress(Exception):  # padding keeps what the class adds, such as units
            sample = np.pad(meta, [(0, size) for size in shape])
            if sample.shape == shape and type(sample) is type(meta):
                return sample
        return meta
    return like(meta, np.ones(shape, meta.dtype))


def indexed(chunk: Any, key: Any) -> Any:
    """Return `chunk[key]`, also for sparse formats that cannot be indexed."""
    if is_scipy(chunk) and chunk.format not in ("csr", "csc", "lil", "dok") and chunk.ndim == 2:
        part = chunk.tocsr()[key]
        return part.asformat(chunk.format) if is_scipy(part) and part.ndim == 2 else part
    return chunk[key]


def _concatenated_scipy(parts: Sequence[Any], axis: int, model: Any) -> Any:
    sparse = sys.modules["scipy.sparse"]
    if model.ndim == 1:
        return sparse.hstack([x.reshape((1, -1)) for x in parts]).reshape((-1,))
    return (sparse.hstack if axis else sparse.vstack)(parts, format=model.format)


def _in_order_of(parts: Sequence[Any], made: Any) -> Any:
    """Restore the byte order of the parts, which NumPy makes native when it joins them."""
    dtype = getattr(parts[0], "dtype", made.dtype)
    is_lost = (
        isinstance(dtype, np.dtype)
        and not has_native_order(dtype)
        and all(x.dtype == dtype for x in parts)
    )
    return made.astype(dtype, copy=False) if is_lost else made


def _with_whole_times(parts: Sequence[Any]) -> Sequence[Any]:
    """Keep times as scalars if they are joined with objects. NumPy makes integers of nanoseconds."""
    if not any(type(x) is np.ndarray and x.dtype.kind == "O" for x in parts):
        return parts
    return [
        np.fromiter(x.flat, object).reshape(x.shape)
        if type(x) is np.ndarray and x.dtype.kind in "mM"
        else x
        for x in parts
    ]


def concatenated(parts: Sequence[Any], axis: int) -> Any:
    """Join chunks of any type. If only some are NumPy arrays, the result is like the others."""
    if len(parts) == 1:
        return parts[0]
    if type(parts[0]) is dict:  # partial results of a reduction
        return {key: concatenated([x[key] for x in parts], axis) for key in parts[0]}
    if (model := next(filter(is_foreign, parts), None)) is not None:
        parts = [x if is_foreign(x) else like(model, np.asarray(x)) for x in parts]
        if is_scipy(model):
            return _concatenated_scipy(parts, axis, model)
        return np.concatenate(parts, axis=axis)
    masked: Any = [x for x in parts if isinstance(x, np.ma.MaskedArray)]
    if not masked:
        return _in_order_of(parts, np.concatenate(_with_whole_times(parts), axis))
    made = np.ma.concatenate(parts, axis)
    if made.dtype == masked[0].dtype and len({repr(x.fill_value) for x in masked}) == 1:
        made.fill_value = masked[0].fill_value
    return made.harden_mask() if all(x.hardmask for x in masked) else made


def nested(parts: Sequence[Any], counts: Sequence[int]) -> Any:
    """Arrange items that are listed in C order as nested lists of these lengths."""
    for count in reversed(counts):
        parts = [list(parts[at : at + count]) for at in range(0, len(parts), count)]
    return parts[0]


def joined(counts: Sequence[int], *parts: Any) -> Any:
    """Join chunks that are listed in C order, with `counts` of them along the axes."""
    if sum(count > 1 for count in counts) > 1 and all(type(x) is np.ndarray for x in parts):
        made = np.block(nested(_with_whole_times(parts), counts))  # which copies only once
        return _in_order_of(parts, made)
    rows: Sequence[Any] = parts
    for axis, count in reversed(list(enumerate(counts))):
        rows = [concatenated(rows[at : at + count], axis) for at in range(0, len(rows), count)]
    return rows[0]
