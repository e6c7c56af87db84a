# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks whose inputs or results the engine holds in another form.

The engine sees the stored integers of an encoded array, and a masked array as two arrays. The
function sees what NumPy has.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid, tasks_of
from tessera._serialize.registry import registered
from tessera._util import hooks
from tessera.array._base import mask_flags
from tessera.array._base.adapt import Masked
from tessera.array._base.chunk_types import ChunkType, evaluated, is_foreign
from tessera.array._base.chunk_types import is_masked as has_masked_elements
from tessera.array._base.dtypes import dtype_of, fitted, has_native_order, is_encoded
from tessera.array._base.encoded import (
    as_stored,
    encoded,
    from_stored,
    has_fixed_size,
    storage_of,
    stored,
)
from tessera.array._functions import apply as _apply
from tessera.array._functions.apply import Kernel, Result, Task
from tessera.array._functions.watched import wrapper

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


class MaskedType(NamedTuple):
    """Stands for the dtype of a result whose chunks are masked arrays."""

    dtype: np.dtype[Any]
    fill_value: Any = None
    is_hard: bool | None = None  # None if each chunk tells that


def type_of(x: Any) -> Any:
    """Return the dtype of an array of ours or of NumPy's, or its MaskedType or ChunkType."""
    if isinstance(x, Masked):
        return MaskedType(x.dtype, x._fill)
    if isinstance(x, np.ma.MaskedArray):
        return MaskedType(x.dtype, None if x is np.ma.masked else x._fill_value)  # type: ignore[attr-defined]
    if has_grid(x):
        return ChunkType(x.dtype, x._meta)
    if is_foreign(x):
        return ChunkType(x.dtype, x)
    return dtype_of(x.dtype_name) if isinstance(x, _core.Array) else np.asarray(x).dtype


def plain_type(kind: Any) -> np.dtype[Any]:
    """Return the dtype of a MaskedType or a ChunkType, or of anything that names one."""
    return dtype_of(kind.dtype if isinstance(kind, (MaskedType, ChunkType)) else kind)


# How an array travels, as plain data: the description of its dtype if that is encoded, whether a
# mask follows it, and its fill value. A mask travels as bool, or as flags with its hardness.
Form = tuple[Any, int, Any]
AS_FLAGS = 2


def _form(kind: Any) -> Form:
    dtype, is_masked = plain_type(kind), isinstance(kind, MaskedType)
    descr = np.lib.format.dtype_to_descr(dtype) if is_encoded(dtype) else None
    has_fill = is_masked and kind.fill_value is not None
    fill = np.array(kind.fill_value, dtype).tobytes() if has_fill else None
    return descr, is_masked and (AS_FLAGS if kind.is_hard is None else True), fill


def _unpacked(blocks: Any, form: Form, has_extra_axis: bool) -> Any:
    descr, is_masked, fill = form
    dtype = None if descr is None else np.lib.format.descr_to_dtype(descr)
    block = next(blocks)
    if has_extra_axis and (dtype is None or not storage_of(dtype)[1]):
        block = block[..., 0]
    block = block if dtype is None else from_stored(block, dtype)
    if not is_masked:
        return block
    fill_value = None if fill is None else np.frombuffer(fill, block.dtype)[0]
    return mask_flags.chunk_of(block, next(blocks).reshape(block.shape), fill_value)


def _packed(value: Any, form: Form) -> list[Any]:
    descr, is_masked, _ = form
    if value is None or is_foreign(value := evaluated(value)):
        return [value] * (1 + bool(is_masked))  # which the task refuses
    value = np.asanyarray(value)
    if has_masked_elements(value) and not is_masked:
        return [value]  # which it refuses too
    data = np.asarray(value)
    if descr is not None:
        data = as_stored(fitted(data, np.lib.format.descr_to_dtype(descr)))
    mask_of = mask_flags.of_chunk if is_masked == AS_FLAGS else np.ma.getmaskarray
    return [data, mask_of(value)] if is_masked else [data]


@wrapper
@registered
def _run_marshalled(
    kernel: Kernel,
    inputs: list[Form],
    results: list[Form],
    has_extra_axis: bool,
    ndim: int,
    task: Task,
) -> list[Any]:
    rest = iter(task.blocks)
    blocks = [_unpacked(rest, form, has_extra_axis) for form in inputs]
    made = kernel(Task(task.number, task.region[:ndim], blocks))
    if len(made) != len(results):
        raise ValueError(
            f"a function returned {len(made)} results where {len(results)} were declared"
        )
    return [part for pair in zip(made, results, strict=True) for part in _packed(*pair)]


def _declared(kind: Any, chunks: Any) -> list[Result]:
    unit, inner = storage_of(plain_type(kind))
    data = (unit, (*chunks, *((size,) for size in inner)))
    if not isinstance(kind, MaskedType):
        return [data]
    return [data, (np.uint8 if kind.is_hard is None else bool, chunks)]


def needs_grid(inputs: Sequence[Any], kinds: Sequence[Any]) -> bool:
    """Whether a function on chunks runs in Python tasks, as it does if those make an input."""
    are_dense = all(
        type(x) is not ChunkType
        and has_fixed_size(plain_type(x))
        and has_native_order(plain_type(x))
        for x in kinds
    )
    return not are_dense or any(map(tasks_of, inputs))


def apply(
    kernel: Kernel, inputs: Sequence[Any], results: Sequence[Result], *, is_sliceable: bool = False
) -> list[Any]:
    """Like `_apply.apply`, for arrays that may be encoded or masked."""
    kinds = [*map(type_of, inputs), *(kind for kind, _ in results)]
    if any(type(kind) is ChunkType for kind in kinds):
        kept: Any = dict(enumerate(results[0][1], -len(results[0][1])))
        labelled = [(x, tuple(range(-x.ndim, 0))) for x in inputs]
        return [grid.as_array() for grid in hooks.apply_to_grids(kernel, labelled, kept, results)]
    if not any(isinstance(kind, MaskedType) or is_encoded(kind) for kind in kinds):
        return _apply.apply(kernel, inputs, results, is_sliceable=is_sliceable)
    forms = list(map(_form, kinds))
    declared = [part for result in results for part in _declared(*result)]
    parts = [part for x in inputs for part in mask_flags.parts_of(x)]
    # Chunks are matched from the last axis on, so all inputs get a hidden axis if one has it.
    has_extra_axis = any(storage_of(x.dtype)[1] for x in parts)
    arrays = [
        stored(x)[..., None] if has_extra_axis and not storage_of(x.dtype)[1] else stored(x)
        for x in parts
    ]
    wrapped = partial(
        _run_marshalled,
        kernel,
        forms[: len(inputs)],
        forms[len(inputs) :],
        has_extra_axis,
        len(results[0][1]),
    )
    hidden = len(declared[0][1]) - len(results[0][1]) if is_sliceable else 0
    made = iter(
        _apply.apply(wrapped, arrays, declared, is_sliceable=is_sliceable, hidden_axes=hidden)
    )
    return [_result(made, kind, inputs) for kind, _ in results]


def _result(made: Any, kind: Any, inputs: Sequence[Any]) -> Any:
    data = encoded(next(made), plain_type(kind))
    if not isinstance(kind, MaskedType):
        return data
    if kind.is_hard is None:
        masked = data._with_mask((flags := next(made)) & mask_flags.MISSING, kind.fill_value)
        masked._hardened(flags & mask_flags.HARD)
    else:
        masked = data._with_mask(next(made), kind.fill_value)._hardened(kind.is_hard or None)
    masked._was_clear = min(mask_flags.PRESUMED, mask_flags.clearness(*inputs))
    return masked


def pass_on(x: Any, result: Result, halos: Sequence[_apply.Halo] = ()) -> Array:
    """Like `_apply.pass_on`, for dtypes that may be encoded."""
    margins = [*halos, *[(0, 0, 0, 0.0)] * len(storage_of(x.dtype)[1])] if halos else []
    return encoded(_apply.pass_on(stored(x), _declared(*result)[0], margins), result[0])


def reinterpreted(x: Any, dtype: np.dtype[Any]) -> Array:
    """Return the bytes of `x` as elements of `dtype`, either of which may be encoded."""
    (unit, inner), raw = storage_of(dtype), stored(x)
    are_numbers = raw.ndim == x.ndim and not inner
    if are_numbers and (raw is not x or is_encoded(dtype)):
        return encoded(raw if raw.dtype == unit else reinterpreted(raw, unit), dtype)
    if dtype.kind == "b":  # kernels rely on truths that are 0 or 1
        return reinterpreted(x, np.dtype("uint8")).astype(bool)
    if dtype.itemsize == x.itemsize:
        return pass_on(x, (dtype, x.chunks))
    if x.ndim == 0 or x.shape[-1] * x.itemsize % dtype.itemsize != 0:
        raise ValueError(
            f"view: cannot view an array of shape {x.shape} and dtype {x.dtype} as {dtype}, "
            "because the size of its last axis in bytes is not a multiple of the new item size"
        )
    if any(size * x.itemsize % dtype.itemsize for size in x.chunks[-1]):
        step = dtype.itemsize // x.itemsize if are_numbers else dtype.itemsize
        x = x.rechunk({-1: x.chunksize[-1] + -x.chunksize[-1] % step})
    last = tuple(size * x.itemsize // dtype.itemsize for size in x.chunks[-1])
    return pass_on(x, (dtype, (*x.chunks[:-1], last)))
