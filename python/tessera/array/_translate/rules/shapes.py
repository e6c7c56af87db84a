# SPDX-License-Identifier: Apache-2.0
"""Creating arrays, and moving their elements."""

import functools
import math
import operator
from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_index, normalize_axis_tuple
from numpy.typing import DTypeLike

from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import cast
from tessera.array._translate.callables import Raised
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Shape
from tessera.array._translate.registry import ATTRIBUTES, rule, rule_family
from tessera.array._translate.rules.elementwise import check_options, keeps_masks
from tessera.array._translate.rules.gathering import taken
from tessera.array._translate.rules.indexing import assigned, getitem
from tessera.array._translate.rules.reductions import count_of
from tessera.array._translate.values import (
    Flags,
    Form,
    Opaque,
    Tracer,
    Value,
    concrete,
    converted,
    each,
    is_concrete,
    node_of,
)

COPY_MODES = {mode: None if mode.value == 2 else mode.value for mode in np._CopyMode}

viewing = functools.partial(rule, folds=False)


def array_of(value: Any) -> Tracer:
    """Return what `numpy.asarray` does."""
    is_array = type(value) is Tracer and value.form is Form.ARRAY
    return value if is_array else Tracer(node_of(value))


def shape_of(given: Value) -> Shape:
    """Return a shape or a list of axes as a tuple."""
    return tuple(map(operator.index, np.atleast_1d(np.asarray(concrete(given), object))))


@viewing("numpy")
def _array(
    value: Any,
    /,
    dtype: Any = None,
    *,
    copy: Any = True,
    order: Value = "K",
    subok: bool = False,
    ndmin: int = 0,
    like: Value = None,
) -> Tracer:
    check_options(order, like=like)
    copy = COPY_MODES[copy.target] if type(copy) is Opaque else copy
    if type(value) is not Tracer and is_concrete(value):
        return Tracer(nodes.constant(np.array(concrete(value), dtype, copy=copy, ndmin=ndmin)))
    x = array_of(value)
    is_same = dtype is None or x.dtype == dtype
    is_checked = not is_same and np.dtype(dtype).kind in "iu" and x is not value
    require(not is_checked or np.can_cast(x.dtype, dtype), "converts an element to an integer")
    require(copy is not False or (is_same and x is value and order == "K"), "forbids a copy")
    if copy or not is_same:
        x = converted(x, x.dtype if is_same else dtype)
    elif order not in ("K", None):
        x = x.relative(node_of(x))
    return x if x.ndim >= ndmin else _expand_dims(x, tuple(range(ndmin - x.ndim)))


@viewing("numpy", ("asarray", "asanyarray"))
def _asarray(
    a: Value,
    dtype: DTypeLike | None = None,
    order: Value = None,
    *,
    copy: Value = None,
    **more: Value,
) -> Tracer:
    check_options(order, "CFAK", **more)
    return _array(a, dtype, copy=copy, order=order or "K")


@viewing("numpy", ("ascontiguousarray", "asfortranarray"))
def _contiguous(a: Value, dtype: DTypeLike | None = None) -> Tracer:
    return _array(a, dtype, copy=None, order="C", ndmin=1)


@viewing("numpy")
def _copy(a: Value, order: str = "K", subok: bool = False) -> Tracer:
    return _array(a, order=order)


@viewing("ndarray", "copy")
@viewing("copy", ("copy", "deepcopy"))
@keeps_masks
def _copy_method(a: Tracer, /, order: str = "C") -> Tracer:
    check_options(order)
    require(type(a) is Tracer, "copies an object that is not an array")
    return Tracer(a.elements, a.form)


@viewing("numpy")
def _full(
    shape: Value, fill_value: Value, dtype: DTypeLike | None = None, order: str = "C", **more: Value
) -> Tracer:
    check_options(order, "CF", **more)
    dtype = node_of(fill_value).dtype if dtype is None else np.dtype(dtype)
    require(min(sizes := shape_of(shape), default=0) >= 0, "makes an array of negative length")
    is_integer = type(fill_value) is int
    node = assigned(fill_value, dtype, 0) if is_integer else cast(node_of(fill_value), dtype)
    return Tracer(nodes.broadcast(node, sizes))


@rule_family("numpy", ("zeros", "ones", "empty"), folds=False)
def _filled(
    name: str, shape: Value, dtype: DTypeLike | None = None, order: str = "C", **more: Value
) -> Tracer:
    return _full(shape, name == "ones", np.dtype(dtype), order, **more)


@viewing("numpy")
def _full_like(
    a: Value,
    fill_value: Value,
    dtype: DTypeLike | None = None,
    order: str = "K",
    subok: bool = True,
    shape: Value = None,
    *,
    device: Value = None,
) -> Tracer:
    check_options(order, device=device)
    model = array_of(a)
    dtype = model.dtype if dtype is None else dtype
    if shape is not None:
        return _full(shape, fill_value, dtype)
    return each(lambda x, fill: _full(x.shape, fill, dtype), model, fill_value)


@rule_family("numpy", ("zeros_like", "ones_like", "empty_like"), folds=False)
def _filled_like(name: str, a: Any, /, *args: Any, **options: Any) -> Tracer:
    return _full_like(a, name == "ones_like", *args, **options)


@viewing("numpy")
def _shape(a: Value) -> Shape:
    return array_of(a).shape


@viewing("numpy")
def _size(a: Any, axis: Any = None) -> Value:
    if (mask := getattr(a, "mask", None)) is not None and axis is None:
        return Tracer(count_of(mask), Form.NUMBER)
    return math.prod(_shape(a)) if axis is None else _shape(a)[axis]


def _moved(x: Tracer, order: Sequence[int]) -> Tracer:
    require(sorted(order) == list(range(len(x.shape))), "transposes with invalid axes")
    return x.view([(order.index(a), 0, 1) for a in range(x.ndim)], tuple(x.shape[a] for a in order))


@viewing("numpy", ("transpose", "permute_dims"))
def _transpose(a: Value, axes: Value = None) -> Tracer:
    x = array_of(a)
    order = range(x.ndim)[::-1] if axes is None else normalize_axis_tuple(shape_of(axes), x.ndim)
    return a if type(a) is Tracer and a.form is Form.SCALAR else _moved(x, order)


@viewing("ndarray", "transpose")
def _transpose_method(a: Tracer, /, *axes: Value) -> Tracer:
    return _transpose(a, axes[0] if len(axes) == 1 else axes or None)


@viewing(("numpy", "ndarray"))
def _swapaxes(a: Value, /, axis1: int, axis2: int) -> Tracer:
    order = list(range(array_of(a).ndim))
    order[axis1], order[axis2] = order[axis2], order[axis1]
    return _moved(array_of(a), order)


@viewing("numpy")
def moveaxis(a: Value, source: Value, destination: Value) -> Tracer:
    """Return a view with some axes in other places."""
    x = array_of(a)
    old, new = (normalize_axis_tuple(shape_of(axes), x.ndim) for axes in (source, destination))
    order = [axis for axis in range(x.ndim) if axis not in old]
    for place, axis in sorted(zip(new, old, strict=True)):
        order.insert(place, axis)
    return _moved(x, order)


ATTRIBUTES.update(
    shape=_shape,
    size=_size,
    ndim=lambda x: x.ndim,
    dtype=lambda x: x.dtype,
    itemsize=lambda x: x.dtype.itemsize,
    nbytes=lambda x: node_of(x).size * x.dtype.itemsize,
    flags=Flags,
    T=_transpose,
    mT=lambda x: _swapaxes(x, -1, -2),
)


@viewing("numpy")
def _expand_dims(a: Value, axis: Value) -> Tracer:
    x, given = array_of(a), shape_of(axis)
    new = normalize_axis_tuple(given, x.ndim + len(given))
    return getitem(x, (*(None if i in new else slice(None) for i in range(x.ndim + len(new))), ...))  # type: ignore[no-any-return]


@viewing(("numpy", "ndarray"))
def _squeeze(a: Any, /, axis: Value = None) -> Tracer:
    x = array_of(a)
    units = [i for i, n in enumerate(x.shape) if n == 1]
    axes = units if axis is None else normalize_axis_tuple(shape_of(axis), x.ndim)
    if not set(axes) <= set(units):
        raise Raised(ValueError())
    key = (*(0 if i in axes else slice(None) for i in range(x.ndim)), ...)
    return a if type(a) is Tracer and a.form is Form.SCALAR else getitem(x, key)


@viewing("numpy")
def _reshape(a: Value, /, shape: Value, order: str = "C") -> Tracer:
    x = array_of(a)
    require(order == "C", "reshapes in another order than C's")
    sizes = np.broadcast_to(False, x.shape).reshape(shape_of(shape)).shape
    if sizes == x.shape:
        return x.view(nodes.identity(x.ndim), sizes)
    axis_maps = nodes.unit_maps(x.shape, sizes)
    return (
        x.relative(nodes.reshaped(x.elements, sizes))
        if axis_maps is None
        else x.view(axis_maps, sizes)
    )


@viewing("ndarray", "reshape")
def _reshape_method(a: Tracer, /, *shape: Value, order: str = "C") -> Tracer:
    return _reshape(a, shape[0] if len(shape) == 1 else shape, order)


@viewing(("numpy", "ndarray"))
def _ravel(a: Value, /, order: str = "C") -> Tracer:
    x = array_of(a)
    return x.relative(_reshape(x, -1, order).elements)


@viewing("ndarray")
def _flatten(a: Tracer, /, order: str = "C") -> Tracer:
    return Tracer(_reshape(a, -1, order).elements)


@viewing("numpy", ("may_share_memory", "shares_memory"))
def _shares_memory(a: Tracer, b: Tracer, /) -> bool:
    is_apart = a.storage.relatives is not b.storage.relatives and (
        a.storage.is_own or b.storage.is_own
    )
    require(is_apart or a is b, "asks whether two views overlap")
    return not is_apart


@viewing("numpy")
def _broadcast_to(array: Value, shape: Value, subok: bool = False) -> Tracer:
    x, sizes = array_of(array), shape_of(shape)
    result = x.view(nodes.broadcast_maps(x.shape, sizes), sizes)
    result.is_writable = False
    return result


@viewing("numpy")
def _broadcast_arrays(*args: Value, subok: bool = False) -> tuple[Tracer, ...]:
    arrays = list(map(array_of, args))
    shape = np.broadcast_shapes(*(x.shape for x in arrays))
    return tuple(x if x.shape == shape else _broadcast_to(x, shape) for x in arrays)


@rule("ndarray")
def _item(a: Tracer, /) -> Tracer:
    node = nodes.reshaped(node_of(a), ())
    require(node.size == node_of(a).size and node.dtype != np.uint64, "takes the item of an array")
    return Tracer(cast(node, type(np.zeros((), node.dtype).item())), Form.NUMBER)


def _parts(arrays: Any) -> list[Node]:
    given = (
        [getitem(arrays, i) for i in range(arrays.shape[0])] if type(arrays) is Tracer else arrays
    )
    require(type(given) in (list, tuple), "joins arrays that are not in a list")
    return list(map(node_of, given))


def _joined(parts: Sequence[Node], axis: Any, out: Any, dtype: Any, casting: Any) -> Tracer:
    dtype = np.result_type(*(x.dtype for x in parts)) if dtype is None else dtype
    require(
        all(np.can_cast(x.dtype, dtype, casting) for x in parts) and out is None,
        "joins arrays into another",
    )
    axis = normalize_axis_index(axis, parts[0].ndim)
    return Tracer(nodes.concatenated([cast(x, dtype) for x in parts], axis))


@rule("numpy", ("concatenate", "concat"))
@rule("numpy._core._multiarray_umath")
def _concatenate(
    arrays: Any,
    /,
    axis: Any = 0,
    out: Value = None,
    *,
    dtype: DTypeLike | None = None,
    casting: str = "same_kind",
) -> Tracer:
    parts = [nodes.reshaped(x, (x.size,)) if axis is None else x for x in _parts(arrays)]
    require(
        axis is not None or all(type(x) is Tracer for x in arrays), "flattens and joins numbers"
    )
    return _joined(parts, axis or 0, out, dtype, casting)


@rule("numpy")
def _stack(
    arrays: Value,
    axis: int = 0,
    out: Value = None,
    *,
    dtype: DTypeLike | None = None,
    casting: str = "same_kind",
) -> Tracer:
    parts = [_expand_dims(Tracer(x), axis).elements for x in _parts(arrays)]
    return _joined(parts, axis, out, dtype, casting)


@rule("numpy")
def _insert(arr: Value, obj: int, values: Value, axis: int) -> Tracer:
    x = node_of(arr)
    at = normalize_axis_index(axis, x.ndim)
    fits = type(obj) is int and abs(obj) <= x.shape[at] and node_of(values).ndim == 0
    require(fits, "inserts more than one number")
    new = nodes.broadcast(assigned(values, x.dtype, 0), nodes.with_length(x.shape, [at], 1))
    cut = obj + x.shape[at] * (obj < 0)
    parts = [nodes.part(x, at, 0, cut), new, nodes.part(x, at, cut, x.shape[at] - cut)]
    return Tracer(nodes.concatenated(parts, at))


@rule("numpy")
def _meshgrid(*xi: Value, indexing: str = "xy") -> tuple[Tracer, ...]:
    lines = [nodes.reshaped(x, (x.size,)) for x in map(node_of, xi)]
    require(indexing in ("xy", "ij"), "has an invalid indexing")
    axes = [1, 0, *range(2, len(xi))] if indexing == "xy" and len(xi) > 1 else range(len(xi))
    shape = tuple(lines[axis].size for axis in axes)
    return tuple(
        Tracer(nodes.view(x, [(a, 0, 1)], shape)) for x, a in zip(lines, axes, strict=True)
    )


@rule("numpy")
def _roll(a: Value, shift: Value, axis: Value = None) -> Tracer:
    x = node_of(a)
    node = nodes.reshaped(x, (x.size,)) if axis is None else x
    for steps, own in np.broadcast(shape_of(shift), shape_of(0 if axis is None else axis)):
        length = node.shape[at := normalize_axis_index(own, node.ndim)]
        cut = int(-steps % length)
        node = nodes.concatenated(
            [nodes.part(node, at, cut, length - cut), nodes.part(node, at, 0, cut)], at
        )
    return Tracer(nodes.reshaped(node, x.shape))


@rule(("numpy", "ndarray"))
def _repeat(a: Value, /, repeats: Any, axis: Any = None) -> Tracer:
    x = node_of(a)
    x = nodes.reshaped(x, (x.size,)) if axis is None else x
    at, counts = normalize_axis_index(axis or 0, x.ndim), shape_of(repeats)
    if len(counts) > 1 or counts[0] < 0:
        return Tracer(taken(x, nodes.constant(np.arange(x.shape[at]).repeat(counts)), at))
    axis_maps = [(i + (i > at), 0, 1) for i in range(x.ndim)]
    wide = nodes.view(x, axis_maps, (*x.shape[: at + 1], counts[0], *x.shape[at + 1 :]))
    return Tracer(nodes.reshaped(wide, nodes.with_length(x.shape, [at], x.shape[at] * counts[0])))


def _margin(x: Node, axis: int, width: int, mode: str, is_before: bool) -> Node:
    length = x.shape[axis]
    if mode == "edge":
        edge = nodes.part(x, axis, 0 if is_before else length - 1, 1)
        return nodes.broadcast(edge, nodes.with_length(x.shape, [axis], width))
    indices = np.pad(np.arange(length), (width, 0) if is_before else (0, width), mode)  # type: ignore[call-overload]
    return taken(x, nodes.constant(indices[:width] if is_before else indices[length:]), axis)


def padded(
    x: Node, axis: int, widths: Sequence[int], mode: str, values: Sequence[Node] = ()
) -> Node:
    """Return `x` extended along one axis, by one of the modes of `numpy.pad` that copy elements."""
    require(min(widths) >= 0, "pads by a negative width")
    margins = []
    for side, width in enumerate(widths):
        if width == 0:
            margin = nodes.part(x, axis, 0, 0)
        elif mode == "constant":
            margin = nodes.broadcast(values[side], nodes.with_length(x.shape, [axis], width))
        else:
            margin = _margin(x, axis, width, mode, side == 0)
        margins.append(margin)
    return nodes.concatenated([margins[0], x, margins[1]], axis)


@rule("numpy")
def _pad(array: Value, pad_width: Value, mode: str = "constant", **options: Value) -> Tracer:
    x = node_of(array)
    widths = np.broadcast_to(concrete(pad_width), (x.ndim, 2))
    values = np.broadcast_to(
        concrete(options.pop("constant_values", 0) if mode == "constant" else 0), widths.shape
    )
    is_copy = mode in ("constant", "edge", "reflect", "symmetric", "wrap") and not options
    require(is_copy and widths.dtype.kind == "i", "pads in a mode that is not translated")
    for axis, (own, ends) in enumerate(zip(widths.tolist(), values, strict=True)):
        is_short = mode == "constant" or mode == "edge" or max(own) < x.shape[axis]
        require(is_short, "pads by more than the length of an axis")
        x = padded(x, axis, own, mode, [assigned(end, x.dtype, 0) for end in ends])
    return Tracer(x)
