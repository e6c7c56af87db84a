# SPDX-License-Identifier: Apache-2.0
"""The lazy layers in which xarray wraps the array of an engine, as operations on other arrays.

A layer selects, converts or decodes the elements of the array inside it. Each operation here works
on NumPy's arrays too, so that it can be compared with the layer without a compute.
"""

import copy
import pickle
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np
from xarray.core import indexing

from tessera._compat.xarray.internals import probes

Operation = Callable[[Any], Any]

TRANSPARENT = ("ImplicitToExplicitIndexingAdapter", "CopyOnWriteArray", "MemoryCachedArray")
ADAPTERS = ("DaskIndexingAdapter", "NdArrayLikeIndexingAdapter", "ArrayApiIndexingAdapter")
CONVERTING = ("BoolTypeArray", "BooleanTypeArray", "NativeEndiannessArray")


def inner_of(layer: Any) -> Any:
    """Return the array that a layer wraps, or None if `layer` is something else."""
    return getattr(layer, "array", None) if hasattr(layer, "get_duck_array") else None


def backend_of(data: Any) -> Any:
    """Return the array of an engine that xarray's lazy `data` wraps, or else `data`."""
    while (inner := inner_of(data)) is not None:
        data = inner
    return data


def select_outer(x: Any, key: tuple[Any, ...]) -> Any:
    """Index `x` by a key in which each list selects along its own axis."""
    x = x[tuple(slice(None) if isinstance(one, np.ndarray) else one for one in key)]
    for axis, one in enumerate(one for one in key if isinstance(one, (slice, np.ndarray))):
        x = np.take(x, one, axis=axis) if isinstance(one, np.ndarray) else x
    return x


def _select_points(x: Any, key: tuple[Any, ...]) -> Any:
    """Index `x` by integer arrays. xarray also transposes in this way, which needs no gathering."""
    shape = np.broadcast_shapes(*(np.shape(one) for one in key))
    axes = [[a for a, size in enumerate(np.shape(one)) if size != 1] for one in key]
    used = [a for some in axes for a in some]
    if len(used) != len({*used}) or max(map(len, axes), default=0) > 1:
        return getattr(x, "vindex", x)[key]
    picks: list[Any] = [
        np.ravel(one) if some else int(np.ravel(one)[0])
        for one, some in zip(key, axes, strict=True)
    ]
    for axis, pick in enumerate(picks):
        if np.array_equal(pick, np.arange(x.shape[axis])):
            picks[axis] = slice(None)
    return select_outer(x, tuple(picks)).transpose(np.argsort(used).tolist()).reshape(shape)


def _unchanged(x: Any) -> Any:
    return x


def _converted(x: Any, dtype: Any) -> Any:
    return x.astype(dtype)


def _masked(x: Any, encoded_fill_values: Any, decoded_fill_value: Any, dtype: Any) -> Any:
    x = x.astype(dtype, copy=False)
    for value in encoded_fill_values:
        if not isinstance(value, (str, bytes)):  # a missing_value of text equals no number
            x = np.where(x == value, np.array(decoded_fill_value, dtype), x)
    return x


def _scaled(x: Any, scale_factor: Any, add_offset: Any, dtype: Any) -> Any:
    x = x.astype(dtype, copy=False)
    x = x if scale_factor is None else (x * scale_factor).astype(dtype, copy=False)
    return x if add_offset is None else (x + add_offset).astype(dtype, copy=False)


SELECTIONS = {"LazilyIndexedArray": select_outer, "LazilyVectorizedIndexedArray": _select_points}
DECODERS: dict[str, Callable[..., Any]] = {
    "xarray.coding.variables._apply_mask": _masked,
    "xarray.coding.variables._scale_offset_decoding": _scaled,
    "numpy.asarray": _converted,
}


def _evaluate(layer: Any, values: Any) -> Any:
    """Return what xarray computes if an element-wise layer wraps `values`."""
    layer = copy.copy(layer)
    layer.array = indexing.as_indexable(values)
    return np.asarray(layer)


def _agrees(layer: Any, operation: partial[Any]) -> bool:
    dtype = layer.array.dtype if layer.array.dtype.kind in "biufc" else np.dtype(float)
    values = probes.values_of(dtype, operation.keywords.get("encoded_fill_values", ()))
    return probes.are_identical(operation(values), _evaluate(layer, values.copy()))


def _selects_alike(kind: Any, select: Callable[..., Any]) -> bool:
    values = np.arange(360).reshape(3, 4, 5, 6)
    key = indexing.OuterIndexer((np.array([2, 0]), slice(3, 0, -2), 1, np.array([5, 1, 1])))
    if select is _select_points:
        key = indexing.VectorizedIndexer(tuple(np.arange(24).reshape(4, 2, 3) % 5 % 3))
    layer = kind(indexing.as_indexable(values), key)
    return probes.are_identical(select(values, layer.key.tuple), np.asarray(layer))


def _suggested(layer: Any, function: Any) -> partial[Any] | None:
    """Return the operation that the names of an element-wise layer and its function suggest."""
    if type(layer).__name__ in TRANSPARENT:
        return partial(_unchanged)
    if layer.dtype.kind not in "biufcmM":
        return None
    dtype = layer.dtype.newbyteorder("=")
    if type(layer).__name__ in CONVERTING:
        return partial(_converted, dtype=dtype) if dtype.kind not in "mM" else partial(_unchanged)
    if type(function) is not partial or function.args or dtype.kind not in "iuf":
        return None
    name = f"{getattr(function.func, '__module__', '')}.{getattr(function.func, '__name__', '')}"
    if name not in DECODERS:
        return None
    return partial(DECODERS[name], **function.keywords | {"dtype": dtype})


def operation_of(layer: Any) -> Operation | None:
    """Return a function that does to an array what `layer` does, or None if none is verified."""
    kind = type(layer)
    if (select := SELECTIONS.get(kind.__name__)) is not None:
        is_verified = probes.passes(kind, partial(_selects_alike, kind, select))
        return partial(select, key=layer.key.tuple) if is_verified else None
    function = getattr(layer, "func", None)
    if (operation := _suggested(layer, function)) is None:
        return None
    try:
        constants = pickle.dumps(operation.keywords)
    except pickle.PicklingError, AttributeError, TypeError:  # a keyword that no formula takes
        return None
    key = kind, layer.array.dtype, getattr(function, "func", None), constants
    return operation if probes.passes(key, partial(_agrees, layer, operation)) else None


def keywords_of(layer: Any) -> dict[str, Any]:
    """Return the constants that an element-wise layer passes to its function."""
    return dict(getattr(getattr(layer, "func", None), "keywords", {}))


def function_of(layer: Any, **constants: Any) -> Operation | None:
    """Return xarray's own code for an element-wise layer as a function on chunks, or else None.

    The `constants` replace those of the same names that the layer has.
    """
    if type(layer).__name__ not in ("_ElementwiseFunctionArray", *TRANSPARENT, *CONVERTING):
        return None
    empty = copy.copy(layer)
    empty.array = indexing.as_indexable(np.empty(0, layer.array.dtype))
    if replaced := {name: x for name, x in constants.items() if name in keywords_of(layer)}:
        empty.func = partial(layer.func, **replaced)
    return partial(_evaluate, empty)


def _selects_all(layer: Any) -> bool:
    if type(layer).__name__ != "LazilyIndexedArray" or layer.shape != layer.array.shape:
        return False
    pairs = zip(layer.key.tuple, layer.shape, strict=True)
    return all(isinstance(one, slice) and range(size)[one] == range(size) for one, size in pairs)


def steps_of(variable: Any) -> tuple[Any, list[Any] | None]:
    """Return the engine's array behind a variable, and the layers that change it, innermost first.

    There are no layers, but None, unless all are element-wise.
    """
    data, steps = variable._data, []
    while (inner := inner_of(data)) is not None:
        if type(data).__name__ not in TRANSPARENT and not _selects_all(data):
            steps.append(data)
        data = inner
    return data, steps[::-1] if all(map(function_of, steps)) else None
