# SPDX-License-Identifier: Apache-2.0
"""What users give in place of arrays, brought to arrays of the current session."""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked, has_grid, lazy_variables
from tessera._graph.layout.parts import follows_dask
from tessera._graph.reuse.premises import rest_on
from tessera._runtime.errors import DeclinedTypeError
from tessera._runtime.sessions import current
from tessera._runtime.stored import attribute as stored_attribute
from tessera._serialize.tokens import private, with_name
from tessera._util.warnings import warn_unknown
from tessera.array._base.adapt import MaskError, has_mask, refusal
from tessera.array._base.calls import make
from tessera.array._base.chunk_types import (
    declares_foreign,
    is_foreign,
    is_operand_type,
    is_scipy,
    is_wrapper,
)
from tessera.array._base.chunks import has_automatic, normalize, normalize_chunks
from tessera.array._base.copies import copied_source, is_constant, large_mapping_of
from tessera.array._base.doubts import opened
from tessera.array._base.dtypes import dtype_name, has_native_order, is_encoded, kind_of
from tessera.array._base.encoded import (
    TIME_SCALARS,
    as_stored,
    can_be_stored,
    cast,
    encoded,
    stored,
    time_scalar,
)
from tessera.array._base.mapped_files import UnchangedMap
from tessera.array._base.mask_flags import clearness
from tessera.array._functions.origins import bare
from tessera.array._functions.sliced import read_lazily

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array
    from tessera.array._classes.masked import MaskedArray


# Numbers of Python's own are weak: they take the dtype of the array that they meet.
WEAK = (bool, int, float, complex)
OPERANDS = (_core.Array, *WEAK, np.ndarray, np.generic, list, tuple, *TIME_SCALARS)


def is_of_numbers(dtype: DTypeLike) -> bool:
    """Whether elements are no times, strings, records or objects."""
    return kind_of(dtype) in "biufc"


def is_sliced_lazily(x: Any) -> bool:
    """Whether `x` may be larger than memory. What has labels is not sliced by places."""
    return (
        not isinstance(x, (np.ndarray, np.generic))
        and isinstance(getattr(x, "dtype", None), np.dtype)
        and hasattr(x, "shape")
        and hasattr(x, "__getitem__")
        and not hasattr(x, "loc")
    )


def is_container(x: Any) -> bool:
    """Whether `x` offers its content as a lazy array, as a Dask DataFrame does."""
    return not isinstance(x, _core.Array) and hasattr(x, "to_dask_array")


def accumulating_dtype(x: Array, dtype: DTypeLike | None) -> DTypeLike | None:
    """Return the `dtype=` of a reduction or a scan. NumPy keeps times, whatever number it names."""
    is_ignored = dtype is not None and x.dtype.kind in "mM" and np.dtype(dtype).kind in "biufc"
    return None if is_ignored else dtype


def without_mask(x: Any, name: str) -> Any:
    """Return `x` for the operation `name`, which knows no masks, or raise if it may have one."""
    if not isinstance(x, Masked):
        return x
    if x._is_counted and x.size == 0:
        return x.data
    if not x._was_clear:
        raise MaskError(
            f"{name}: this function does not support masked arrays; pass x.filled(nan) or "
            "x.compressed() instead"
        )
    return x._unmasked()


def is_swapped(x: Any) -> bool:
    """Whether `x` is an array in the other byte order, whose chunks only Python tasks can hold."""
    return has_grid(x) and not has_native_order(x.dtype)


def in_native_order(x: Any) -> Any:
    """Return `x` with the same values in this machine's byte order."""
    return cast(x, x.dtype.newbyteorder("=")) if is_swapped(x) else x


def expression_of(x: Any, name: str) -> Array:
    """Convert `x` for the operation `name`, which takes only dense chunks without a mask."""
    if has_grid(made := in_native_order(asarray(x, copy=None))):
        raise refusal(name, made)
    return without_mask(made, name)  # type: ignore[no-any-return]


def with_chunks_like(x: Array, like: Any) -> Array:
    """Convert NumPy chunks to the type that the argument `like` or `meta` of a function asks for."""
    meta = getattr(like, "_meta", like)
    if not declares_foreign(meta):
        return x
    from tessera.array._grid.arrays import converted

    return converted(x, meta)  # type: ignore[no-any-return]


class _Swapped(np.ndarray[Any, Any]):
    """A copy in this machine's byte order of memory that has the other."""


def refuse_swapped(x: Array) -> None:
    """Raise if the bytes of `x` may not be those that its source has.

    A function on chunks gets native chunks, so the bytes of its result are those that it returns.
    """
    if any(one._node == x._node for _, _, one in _core.function_results(current(), (x,))):
        return
    sources = _core.lenders(current(), (x,))
    if any(type(source) is _Swapped and source.dtype == stored(x).dtype for source in sources):
        raise TypeError(
            "view: the source was converted from the other byte order; take the view of the NumPy "
            "array, or convert it with astype before from_array"
        )


def masked_of_numpy(x: Any, convert: Callable[[Any], Array]) -> MaskedArray:
    """Convert a masked array of NumPy. `convert` does that for its elements."""
    made = convert(np.asarray(x))._with_mask(np.ma.getmask(x) if np.ma.is_masked(x) else False)
    # True is the default of booleans. If it was set, it also passes on to numbers.
    is_set = x is not np.ma.masked and x._fill_value is not None
    if is_set and (x.dtype == bool or x.fill_value != made.fill_value):
        made.fill_value = x.fill_value
    made._was_clear = clearness(x)
    return made._hardened(True) if x.hardmask else made


def _as_numpy(getitem: Any, source: Any, key: Any) -> Any:
    return np.asarray(getitem(source, key))


def _in_engine(data: Any, chunks: Chunks, *, is_fixed: bool) -> Array:
    """Return an array that reads a plain NumPy array. If that `is_fixed`, loops do not check it."""
    if follows_dask() and has_automatic(chunks):  # it is converted for a function on chunks
        chunks = normalize_chunks(chunks, data.shape, dtype=data.dtype)
    if has_native_order(data.dtype):
        data = data.view()
    else:
        data = private(data.astype(data.dtype.newbyteorder("="))).view(_Swapped)
    chunking = normalize(chunks, data.shape, data.itemsize)
    is_fixed = is_fixed or is_constant(data)
    if is_encoded(data.dtype):
        raw = as_stored(data)
        whole = (*chunking, -1)[: raw.ndim]
        return encoded(
            _core.from_buffer(current(), raw, raw.dtype.name, whole, is_fixed), data.dtype
        )
    made: Array = _core.from_buffer(current(), data, dtype_name(data.dtype), chunking, is_fixed)
    return made


def _at_call(x: Any, convert: Callable[[Any], Array]) -> Array:
    """Convert a copy of `x`, or a large memory map on the premise that it does not change."""
    is_plain = isinstance(x, np.ndarray) and not is_foreign(x)
    if not is_plain or (mapping := large_mapping_of(x)) is None:
        return convert(copied_source(x))
    rest_on([made := convert(x)], [UnchangedMap(x, mapping)])
    return made


def from_array(
    x: Any,
    chunks: Chunks = "auto",
    name: Any = None,
    lock: Any = False,
    *,
    getitem: Any = None,
    meta: Any = None,
    asarray: bool | None = None,
    copy: bool = True,
    **unknown: Any,
) -> Array:
    """Like the public function in io/open.py, but the engine never reads in place of `x`.

    Without `copy`, memory is shared where that is possible.
    """
    warn_unknown("from_array", unknown, ("fancy", "inline_array"))
    if isinstance(x, _core.Array):
        raise ValueError(
            "from_array: the input is already a Tessera array; use rechunk() to change its chunks"
        )
    if asarray and is_foreign(x) and not is_scipy(x):
        getitem, meta = partial(_as_numpy, getitem or operator.getitem), np.ndarray
    if getitem is not None or hasattr(lock, "acquire") or is_sliced_lazily(x) or is_foreign(x):
        read = partial(read_lazily, chunks=chunks, lock=lock, getitem=getitem, meta=meta)
        return _at_call(x, read) if copy else read(x)
    data = x if has_mask(x) else np.asarray(x)
    if not can_be_stored(data.dtype) or (has_mask(x) and data.dtype.names):
        from tessera.array._grid.arrays import sliced

        grid = sliced(copied_source(data) if copy else data, chunks)
        return with_name(grid.as_array(), name)  # type: ignore[no-any-return]
    if has_mask(x):
        return masked_of_numpy(x, partial(from_array, chunks=chunks, copy=copy))
    data = private(data) if type(x) in (list, tuple) else data
    convert = partial(_in_engine, chunks=chunks, is_fixed=copy)
    made = _at_call(data, convert) if copy and has_native_order(data.dtype) else convert(data)
    return made if meta is None else with_chunks_like(made, meta)


def as_opened(source: Any, chunks: Sequence[Sequence[int]]) -> Array:
    """Return the part of a stored array that has these chunks. It may have grown since."""
    sizes = tuple(map(sum, chunks))
    if sizes == source.shape:
        return from_array(source, tuple(map(tuple, chunks)))
    if len(sizes) != len(source.shape) or any(map(operator.gt, sizes, source.shape)):
        raise ValueError(
            f"a stored array of shape {sizes} has been resized to {source.shape} since it was "
            "opened; open it again"
        )
    triples = zip(chunks, sizes, source.shape, strict=True)
    grown = tuple((*axis, now - size) if now > size else tuple(axis) for axis, size, now in triples)
    return make.slice(bare(from_array(source, grown)), tuple(map(slice, sizes)))


def check_device(device: str | None) -> None:
    """Refuses devices that are not there."""
    if device not in (None, "cpu"):
        raise ValueError(f"the device must be 'cpu', not {device!r}")


def _has_arrays(a: Any) -> bool:
    if isinstance(a, (list, tuple)):
        return any(map(_has_arrays, a))
    return isinstance(a, _core.Array) or has_mask(a) or is_container(a)


def _snapshot(a: Any, dtype: DTypeLike | None) -> Any:
    """Copy `a` into a NumPy array, unless it is a large memory map of that dtype."""
    if not isinstance(a, np.ndarray):
        return private(np.array(a, dtype))
    if dtype is None or a.dtype == dtype:
        return np.asarray(a) if large_mapping_of(a) else copied_source(np.asarray(a))
    distinct = np.asarray(a)[(*(slice(None if step else 1) for step in a.strides), ...)]
    converted = private(np.array(distinct, dtype))
    return converted if all(a.strides) else np.broadcast_to(converted, a.shape)


def _changes_unit(a: Any, dtype: DTypeLike | None) -> bool:
    if dtype is None or not isinstance(a, (np.ndarray, np.generic)) or a.dtype.kind not in "mM":
        return False
    new = np.dtype(dtype)
    return new.kind == a.dtype.kind and new.name != a.dtype.name


def asarray(
    a: Any, dtype: DTypeLike | None = None, *, chunks: Chunks = "auto", copy: bool | None = True
) -> Array:
    """Convert the argument of a function to an array.

    Memory is copied, since the caller may change it before the compute. With `copy=None`, it is
    shared where that is possible, and False raises where it is not.
    """
    if isinstance(a, _core.Array):
        name = a.dtype_name if dtype is None else dtype_name(dtype)
        return a if name == a.dtype_name else cast(a, name)  # type: ignore[return-value]
    if is_container(a):
        return asarray(a.to_dask_array(), dtype)
    if dtype is None or can_be_stored(dtype):
        a = time_scalar(a)
    if has_mask(a) and can_be_stored(a.dtype) and not a.dtype.names:
        return asarray(masked_of_numpy(a, partial(asarray, chunks=chunks, copy=copy)), dtype)
    if (is_foreign(a) and not is_wrapper(a)) or has_mask(a):
        return asarray(from_array(a, chunks, copy=bool(copy)), dtype)
    if isinstance(a, (list, tuple)) and _has_arrays(a):
        parts = [asarray(part, copy=copy or None) for part in a]
        return asarray(parts[0].__array_namespace__().stack(parts), dtype)
    if any(one is getattr(a, "variable", a) for one in lazy_variables(a)):
        return asarray(a.data, dtype)  # of xarray
    if is_wrapper(a):
        raise DeclinedTypeError(
            f"a {type(a).__name__} that wraps a lazy array cannot be converted to one; pass the "
            "array inside it, or call the function of NumPy"
        )
    if is_sliced_lazily(a):
        return asarray(read_lazily(opened(a), chunks, meta=np.ndarray), dtype)
    if copy is not False and _changes_unit(a, dtype):  # NumPy lets some of these overflow
        return cast(asarray(a, chunks=chunks, copy=copy), dtype)
    data = _snapshot(a, dtype) if copy else np.asarray(a, dtype)
    if copy is False and data is not a and not np.may_share_memory(data, a):
        raise ValueError(
            f"asarray: cannot convert {type(a).__name__} to an array of {data.dtype} without a copy"
        )
    made = from_array(data, chunks, copy=bool(copy))
    if copy and made._backing is None and has_native_order(data.dtype) and is_constant(data):
        made._alternative = data
    return made


def optional(x: Any) -> Array | None:
    """An array, but None stays."""
    return None if x is None else asarray(x)


def operand(x: Any) -> Any:
    """`x` as an operand of the extension: an array or a weak number."""
    return x if isinstance(x, _core.Array) or type(x) in WEAK else asarray(x)


def chunked_alike(values: Sequence[Any]) -> list[Any]:
    """Give NumPy operands the chunks of a lazy operand of their shape, so the result keeps those."""
    lazy = [x for x in values if isinstance(x, _core.Array) and not has_grid(x) and x._is_counted]

    def converted(x: Any) -> Any:
        same = (one for one in lazy if isinstance(x, np.ndarray) and one.shape == x.shape)
        like = next(same, None)
        return x if like is None else asarray(x, chunks=like.chunks)

    return list(map(converted, values))


def operands(*values: Any) -> list[Any]:
    """Operands of which one at least is an array, so that there is a session."""
    found = [operand(x) for x in chunked_alike(values)]
    if not any(isinstance(x, _core.Array) for x in found):
        found[0] = asarray(found[0])
    return found


def is_operand(x: Any) -> bool:
    """Whether an operator takes `x`, or leaves it to the other's own operator."""
    return isinstance(x, OPERANDS) or is_operand_type(type(x))


def index_array(given: Any) -> Array:
    """Indices or a mask as an array. NumPy's are copied, since their owner may change them."""
    if isinstance(given, _core.Array):
        return asarray(given)
    data = np.array(given)
    if data.dtype.kind in "iu" or (data.size == 0 and not isinstance(given, np.ndarray)):
        return asarray(data.astype(np.int64, copy=False))
    if data.dtype.kind != "b":
        raise IndexError(f"indices must be integers or booleans, not {data.dtype}")
    return asarray(data)


# Users may have pickled `from_dlpack` while it was here.
globals()["__getattr__"] = partial(stored_attribute, __name__)
