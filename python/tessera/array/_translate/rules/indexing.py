# SPDX-License-Identifier: Apache-2.0
"""Indexing and assignment: by slices, masks and arrays of integers."""

import functools
import operator
from typing import Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_index

from tessera.array._translate import arithmetic, nodes
from tessera.array._translate.arithmetic import BOOL, INT64, cast, combined
from tessera.array._translate.callables import running
from tessera.array._translate.declined import require
from tessera.array._translate.lowering import ALL
from tessera.array._translate.nodes import AxisMap, Node, Shape
from tessera.array._translate.registry import rule
from tessera.array._translate.rules.elementwise import (
    common_dtype,
    nonzero,
    operand,
    positions,
    written,
)
from tessera.array._translate.rules.gathering import taken, taken_along, taken_at_points
from tessera.array._translate.values import (
    Form,
    Symbolic,
    Tracer,
    Value,
    array_or_scalar,
    concrete,
    converted,
    is_concrete,
    node_of,
)

POSITIONS_MAX = 16  # that an array is assigned to one by one
ASSIGNED_SIZE_MAX = 2**20  # of an array for whose elements a plan lists the assigned values


def _entry(given: Any) -> Any:
    """Return an entry of a key as None, an ellipsis, a slice, an integer or a node."""
    if given is None or given is ... or type(given) is int:
        return given
    if type(given) is slice:
        return concrete(given)
    node = node_of(given)
    require(node.dtype.kind in "iu" or (node.dtype == BOOL and node.ndim), "has an invalid index")
    return node if node.ndim or node.value is None or type(given) is Tracer else int(node.value)


def _with_masks(entries: tuple[Value, ...]) -> tuple[Value, ...]:
    """Replace the results of `nonzero` in a key by their mask."""
    for at, entry in enumerate(entries):
        if type(entry) is Tracer and (mask := entry.mask) is not None:
            parts = entries[at : at + mask.ndim]
            found = [(x.mask, x.filled(0)) for x in parts if type(x) is Tracer]
            if found == [(mask, x.filled(0)) for x in nonzero(Tracer(mask))]:
                return (*entries[:at], Tracer(mask), *entries[at + mask.ndim :])
    return entries


def _width(entry: Any) -> int:
    """Return the number of axes that an entry indexes."""
    if isinstance(entry, Node):
        return entry.ndim if entry.dtype == BOOL else 1
    return int(entry is not None and entry is not ...)


class SelectedRows(Symbolic):
    """The rows of a matrix at which a mask is true. Only the rules of `lstsq` accept them."""

    __slots__ = ("matrix", "rows")

    def __init__(self, matrix: Node, rows: Node) -> None:
        self.matrix, self.rows = matrix, rows

    def description(self) -> str:
        return "whole rows that a mask has selected"


class _Key:
    """A key, as a view and the arrays that index it, by their first axes in the view."""

    def __init__(self, x: Tracer, key: Value) -> None:
        entries = list(map(_entry, _with_masks(key if type(key) is tuple else (key,))))
        ellipses = [i for i, entry in enumerate(entries) if entry is ...]
        missing = len(x.shape) - sum(map(_width, entries))
        require(missing >= 0 and len(ellipses) < 2, "has too many indices")
        self.is_element = not ellipses and not missing and all(type(one) is int for one in entries)
        advanced = [i for i, entry in enumerate(entries) if isinstance(entry, (int, Node))]
        self.comes_first = bool(advanced) and advanced[-1] - advanced[0] >= len(advanced)
        at = ellipses[0] if ellipses else len(entries)
        entries[at : at + 1] = [ALL] * missing
        self.arrays: dict[int, Node] = {}
        self._axis_maps, self._shape = list[AxisMap](), list[int]()
        for entry in entries:
            self._add(entry, x)
        self.view = x.view(self._axis_maps, tuple(self._shape))
        self.axis = min(self.arrays, default=0)

    def integer_arrays(self) -> dict[int, Node]:
        """Return an array of integers for each axis that arrays index."""
        found: dict[int, Node] = {}
        for first, entry in self.arrays.items():
            if entry.dtype == BOOL:
                require(entry.value is not None, "indexes by a mask and by another array at once")
                found.update(enumerate(map(nodes.constant, np.nonzero(entry.value)), first))
            else:
                found[first] = entry
        return found

    def ordered(self, x: Node, count: int) -> Node:
        """Move the `count` axes of the arrays to the front, if NumPy does."""
        own = range(self.axis, self.axis + count) if self.comes_first else ()
        return nodes.transposed(x, [*own, *(axis for axis in range(x.ndim) if axis not in own)])

    def _add(self, entry: Any, x: Tracer) -> None:
        if entry is None:
            self._shape.append(1)
        elif type(entry) is int:
            self._axis_maps.append((None, range(x.shape[len(self._axis_maps)])[entry], 1))
        elif type(entry) is slice:
            span = range(x.shape[len(self._axis_maps)])[entry]
            self._axis_maps.append((len(self._shape), span.start if span else 0, span.step))
            self._shape.append(len(span))
        else:
            self.arrays[first := len(self._shape)] = entry
            for _ in range(_width(entry)):
                self._add(ALL, x)
            fits = entry.dtype != BOOL or entry.shape == tuple(self._shape[first:])
            require(fits, "indexes with a mask of the wrong shape")


def _counts(indices: Node, shape: Shape, layout: Shape, axis: int) -> bool:
    """Whether indices of this shape, when reshaped to `layout`, are the positions on an axis."""
    positions = np.arange(layout[axis]).reshape(nodes.with_length((1,) * len(layout), [axis], -1))
    value = nodes.broadcast(indices, shape).value
    return value is not None and bool((value.reshape(layout) == positions).all())


def _points(x: Tracer, key: Any) -> tuple[Node, int, Shape] | None:
    """Return the indices and the axis for `take_along_axis`, and the shape of the result.

    Return None unless there is an array for each axis, and all but one only count.
    """
    if not _has_points(x, key):
        return None
    indices = list(map(node_of, key))
    shape = np.broadcast_shapes(*(one.shape for one in indices))
    for axis, own in enumerate(indices):
        layout = shape if len(shape) == x.ndim else (*shape[:axis], 1, *shape[axis:])
        others = [a for a in range(x.ndim) if a != axis]
        if len(layout) == x.ndim and all(
            layout[a] == x.shape[a] and _counts(indices[a], shape, layout, a) for a in others
        ):
            places = nodes.reshaped(nodes.broadcast(cast(own, INT64), shape), layout)
            return places, axis, shape
    return None


def _is_scalar(entry: Value) -> bool:
    return type(entry) is Tracer and entry.form is not Form.ARRAY


def _has_points(x: Tracer, key: Value) -> bool:
    """Whether a key has an array of integers for each of several axes."""
    if type(key) is not tuple or not len(key) == x.ndim > 1:
        return False
    are_arrays = all(type(one) is Tracer and one.mask is None and one.ndim for one in key)
    return are_arrays and all(one.dtype != BOOL and np.can_cast(one.dtype, INT64) for one in key)


def _of_selection(x: Tracer, mask: Node, key: Any) -> Tracer:
    """Return the first or the last element of a selection, or select again."""
    if type(key) is Tracer and key.mask is mask and key.dtype == BOOL:
        return x.selected(key)
    require(type(key) is int and key in (0, -1), "indexes an array that a mask has selected")
    flat = (nodes.reshaped(one, (mask.size,)) for one in (x.filled(0), mask))
    line, chosen = (nodes.part(one, 0, -key * (mask.size - 1), mask.size, key or 1) for one in flat)
    result = taken_along(line, arithmetic.reduced("argmax", chosen, [0], INT64), 0)
    exists = arithmetic.reduced("any", chosen, [0], BOOL)
    result = running.get().required(result, exists, IndexError, "an index into an empty selection")
    return array_or_scalar(nodes.squeezed(result, [0]))


def getitem(x: Tracer, key: Any) -> Any:
    """Return `x[key]`."""
    require(x.form is not Form.NUMBER, "indexes a number")
    if x.mask is not None:
        return _of_selection(x, x.mask, key)
    if type(key) is tuple and len(key) > 1 and all(map(_is_scalar, key)):
        return functools.reduce(getitem, key, x)
    if (points := _points(x, key)) is not None:
        places, axis, shape = points
        return Tracer(nodes.reshaped(taken_along(x.elements, places, axis), shape))
    found = _Key(x, key)
    view, indices = found.view, found.arrays.get(found.axis)
    if len(found.arrays) > 1:
        arrays = found.integer_arrays()
        count = max(one.ndim for one in arrays.values())
        node = found.ordered(taken_at_points(view.elements, arrays), count)
        result = view.relative(node) if node.ndim and not count else array_or_scalar(node)
    elif indices is None:
        result = array_or_scalar(view.elements) if found.is_element else view
    elif indices.dtype == BOOL and indices.value is None:
        if (view.ndim, indices.ndim, found.axis) == (2, 1, 0):
            return SelectedRows(view.elements, indices)
        require(indices.ndim == view.ndim, "selects whole rows or columns by a mask")
        return Tracer(view.elements, mask=indices)
    else:
        node = view.elements
        if indices.dtype == BOOL:
            after = view.shape[found.axis + indices.ndim :]
            node = nodes.reshaped(node, (*view.shape[: found.axis], indices.size, *after))
            indices = nodes.constant(np.flatnonzero(indices.value))
        result = array_or_scalar(found.ordered(taken(node, indices, found.axis), indices.ndim))
        if result.ndim and not indices.ndim:  # NumPy returns a view for a scalar
            result = view.relative(result.elements)
    return concrete(result) if result.form is Form.SCALAR and is_concrete(result) else result


def assigned(value: Value, dtype: np.dtype[Any], ndim: int) -> Node:
    """Return what an assignment makes of a value, for a place with this number of axes."""
    if type(value) is not Tracer and is_concrete(value):
        holder = np.empty(np.shape(concrete(value)), dtype)
        holder[()] = concrete(value)
        node = nodes.constant(holder)
    else:
        node = node_of(value)
        is_element = getattr(value, "form", None) is not Form.ARRAY or ndim == 0
        fits = node.dtype.kind in "biu" and nodes.is_within(node.bounds, nodes.bounds_of(dtype))
        require(
            not is_element or dtype.kind not in "iu" or fits, "converts an element to an integer"
        )
    surplus = range(max(node.ndim - ndim, 0))
    require(all(node.shape[axis] == 1 for axis in surplus), "assigns an array that does not fit")
    return nodes.squeezed(cast(node, dtype), surplus)


def _assign_by_mask(view: Tracer, mask: Node, axis: int, value: Value) -> None:
    after = view.ndim - axis - mask.ndim
    if type(value) is Tracer and value.mask is not None:
        require(
            value.mask is mask and mask.ndim == view.ndim, "assigns what another mask has selected"
        )
        view.write(converted(value, view.dtype).filled(view.elements))
        return
    new = assigned(value, view.dtype, after)
    condition = nodes.broadcast(nodes.reshaped(mask, (*mask.shape, *(1,) * after)), view.shape)
    view.write(arithmetic.where(condition, nodes.broadcast(new, view.shape), view.elements))


def _assign_by_positions(view: Tracer, positions: Any, axis: int, value: Tracer) -> None:
    require(positions.ndim == 1 and len(positions) <= POSITIONS_MAX, "assigns to many positions")
    shape = nodes.with_length(view.shape, [axis], len(positions))
    new = nodes.broadcast(assigned(value, view.dtype, view.ndim), shape)
    for i, position in enumerate(positions.tolist()):
        getitem(view, (*[ALL] * axis, position, None)).write(nodes.part(new, axis, i, 1))


def _assign_to_points(x: Tracer, places: Node, axis: int, shape: Shape, value: Value) -> None:
    fits = places.shape[axis] == 1 and nodes.is_within(places.bounds, (0, x.shape[axis] - 1))
    require(fits, "assigns to positions that depend on the elements")
    new = nodes.broadcast(assigned(value, x.dtype, len(shape)), shape)
    is_hit = combined("equal", positions(x.shape, axis), places, BOOL)
    x.write(arithmetic.where(is_hit, nodes.reshaped(new, places.shape), x.elements))


def _assign_to_constant_key(x: Tracer, key: Any, value: Value) -> None:
    """NumPy assigns the numbers of the new elements, which tells where each of them goes."""
    require(x.elements.size <= ASSIGNED_SIZE_MAX, "assigns through several arrays to a large chunk")
    sources = np.full(x.shape, -1, np.int32)
    new = assigned(value, x.dtype, sources[key].ndim)
    sources[key] = np.arange(new.size).reshape(new.shape)
    if new.size == 1:
        new = nodes.reshaped(new, ())
    else:
        new = taken(nodes.reshaped(new, (new.size,)), nodes.constant(sources), 0)
    x.write(arithmetic.where(nodes.constant(sources >= 0), new, x.elements))


def _is_tangled(view: Tracer, value: Value) -> bool:
    """NumPy assigns overlapping lines without a copy, which is only right for equal steps."""
    if type(value) is not Tracer or value.storage is not view.storage or view.ndim != 1:
        return False
    axis_maps = (x.axis_maps or nodes.identity(x.ndim) for x in (view, value))
    steps = [
        [(at, step) for at, (axis, _, step) in enumerate(one) if axis is not None]
        for one in axis_maps
    ]
    is_reversed = len(steps[0]) == len(steps[1]) == 1 and steps[0][0][1] * steps[1][0][1] < 0
    return bool(steps[1]) and steps[0] != steps[1] and not is_reversed


def setitem(x: Tracer, key: Any, value: Any) -> None:
    """Do `x[key] = value`."""
    require(x.is_writable, "writes to a read-only array")
    if not is_concrete(key) and (points := _points(x, key)) is not None:
        _assign_to_points(x, *points, value)
        return
    found = _Key(x, key)
    view, indices = found.view, found.arrays.get(found.axis)
    if len(found.arrays) > 1:
        require(is_concrete(key), "assigns to positions that depend on the elements")
        _assign_to_constant_key(x, concrete(key), value)
        return
    if indices is None:
        require(not found.is_element or node_of(value).ndim == 0, "assigns an array to an element")
        require(not _is_tangled(view, value), "assigns a line to another that overlaps it")
        view.write(nodes.broadcast(assigned(value, x.dtype, view.ndim), view.shape))
        return
    require(not found.comes_first, "assigns through an array that is separated from an integer")
    if indices.dtype != BOOL:
        require(indices.value is not None, "assigns to positions that depend on the elements")
        if type(value) is Tracer and value.ndim >= view.ndim - found.axis:
            _assign_by_positions(view, indices.value, found.axis, value)
            return
        chosen = np.zeros(view.shape[found.axis], bool)
        chosen[indices.value] = True
        indices = nodes.constant(chosen)
    _assign_by_mask(view, indices, found.axis, value)


@rule("ndarray", folds=False)
def _fill(a: Tracer, value: Value, /) -> None:
    require(node_of(value).ndim == 0, "fills an array with another")
    setitem(a, ..., value)


def confined(places: Node, length: int, mode: str) -> Node:
    """Return indices after NumPy's mode "wrap" or "clip". The mode "raise" changes nothing."""
    if mode == "clip":
        return combined("minimum", combined("maximum", cast(places, INT64), 0), length - 1)
    return combined("remainder", cast(places, INT64), length) if mode == "wrap" else places


@rule(("numpy", "ndarray"))
def _choose(a: Any, /, choices: Any, *, mode: str = "raise") -> Tracer:
    fits = type(choices) in (list, tuple) and 0 < len(choices) <= 32
    fits = fits and np.can_cast(node_of(a).dtype, INT64) and mode in ("raise", "wrap", "clip")
    require(fits, "calls choose without integer indices and a list of at most 32 choices")
    places = confined(cast(node_of(a), INT64), len(choices), mode)
    places = arithmetic.within(places, 0, len(choices) - 1, "invalid entry in choice array")
    result, *others = (operand(x, common_dtype(*choices)) for x in choices)
    require(others, "calls choose with only one choice")
    for i, other in enumerate(others, 1):
        result = arithmetic.where(combined("equal", places, i, BOOL), other, result)
    return array_or_scalar(result)


@rule("numpy")
def _delete(arr: Value, obj: Value, axis: int) -> Tracer:
    x = node_of(arr)
    at = normalize_axis_index(axis, x.ndim)
    return Tracer(taken(x, nodes.constant(np.delete(np.arange(x.shape[at]), concrete(obj))), at))


@rule(("numpy", "ndarray"), "take")
def _numpy_take(
    a: Value, /, indices: Value, axis: Any = None, out: Value = None, mode: str = "raise"
) -> Tracer:
    x, places = node_of(a), node_of(indices)
    x = nodes.reshaped(x, (x.size,)) if axis is None else x
    axis = normalize_axis_index(operator.index(axis or 0), x.ndim)
    require(places.dtype.kind in "iu" and mode in ("raise", "wrap", "clip"), "has an invalid index")
    return written(
        array_or_scalar(taken(x, confined(places, x.shape[axis], mode), axis)), out, casting="no"
    )


@rule("numpy")
def _take_along_axis(arr: Tracer, indices: Tracer, axis: Any = -1) -> Tracer:
    x, places = node_of(arr), node_of(indices)
    fits = x.ndim == places.ndim and places.dtype != BOOL and np.can_cast(places.dtype, INT64)
    require(fits, "has an invalid index")
    return Tracer(taken_along(x, cast(places, INT64), normalize_axis_index(axis, x.ndim)))
