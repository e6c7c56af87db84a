# SPDX-License-Identifier: Apache-2.0
"""The array of Python objects that users hold. It borrows from Array whatever fits both."""

from __future__ import annotations

import operator
import os
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Objects
from tessera._graph.compute import compute, persist
from tessera._graph.delayed import Delayed
from tessera._graph.task_graph import Deferred
from tessera._serialize.tokens import given_name
from tessera._util import hooks
from tessera.array._base.adapt import ObjectsError, refusal
from tessera.array._classes import protocol
from tessera.array._classes.array import METHODS, Array
from tessera.array._classes.operators import COMPARISONS, OPERATORS, SIGNS
from tessera.array._objects.grid import Grid, boxed
from tessera.array._objects.moves import gathered, moved
from tessera.array._objects.rules import cast, elementwise, in_memory

BORROWED = (
    *("size", "itemsize", "nbytes", "chunksize", "npartitions", "device", "item", "_scalar"),
    *("__array_namespace__", "__len__", "__bool__", "__int__"),
    *("__float__", "__copy__", "__deepcopy__", "__repr__", "_repr_html_", "__array_priority__"),
    *("dask", "visualize", "map_blocks", "store", "to_zarr"),
)
NOT_BY_COPY = ("fill", "partition", "put", "sort", "view")  # which change or share an array


def _assigned(key: Any, positions: Any, values: Any) -> Any:
    positions[key] = values
    return positions


class _Points:
    def __init__(self, x: ObjectArray) -> None:
        self._x = x

    def __getitem__(self, key: Any) -> Any:
        return moved(lambda positions: positions.vindex[key], [self._x], key)


class ObjectArray(Objects):
    """A lazy array of Python objects, or of strings whose width is not known."""

    __slots__ = ("_given_name", "_grid")
    _grid: Grid
    __hash__ = None  # type: ignore[assignment]
    _is_pending = _is_fortran = False

    def __init__(self, grid: Grid) -> None:
        self._grid = grid

    shape = property(lambda self: self._grid.shape)
    ndim = property(lambda self: len(self._grid.shape))
    dtype = property(lambda self: self._grid.dtype)
    chunks = property(lambda self: self._grid.chunks)
    numblocks = property(lambda self: self._grid.numblocks)
    name = property(lambda self: given_name(self) or self._grid.name)
    _node = property(lambda self: self._grid)  # which a given name belongs to
    vindex = property(_Points)
    T = property(lambda self: self.transpose())
    _meta = property(lambda self: np.empty((0,) * self.ndim, self.dtype))

    def __dask_tokenize__(self) -> str:
        return self._grid.name

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__dask_"):
            return hooks.dask_protocol.attribute_of_array(self, name)
        if name in (*METHODS, "take"):
            return partial(_method, name, self)
        if not name.startswith("_") and callable(getattr(Array, name, None)):
            if hasattr(np.ndarray, name) and name not in NOT_BY_COPY:
                return lambda *args, **options: in_memory(
                    name, getattr(np.ndarray, name), (self, *args), options
                )
            return partial(_refuse, name)
        if _is_of_elements(name) and self.dtype.hasobject and not self.ndim:
            return getattr(self.compute(), name)
        raise AttributeError(f"an array of objects has no attribute {name!r}")

    def __getitem__(self, key: Any) -> Any:
        return moved(operator.itemgetter(key), [self], key)

    def __iter__(self) -> Iterator[Any]:
        """The rows, or the objects themselves of an array with one axis, a chunk at a time."""
        if self.ndim != 1:
            return (self[i] for i in range(self.shape[0]))
        return (item for block in self._grid.blocks() for item in block.compute())

    def tolist(self) -> Any:
        """Compute the elements, and return them in nested lists."""
        return np.asarray(self).tolist()

    def __setitem__(self, key: Any, value: Any) -> None:
        if not isinstance(value, (Objects, _core.Array)):
            is_element = (
                self.dtype.hasobject and not isinstance(value, np.ndarray) and not self[key].ndim
            )
            value = boxed(value) if is_element else np.array(value, self.dtype)
        self._grid = moved(partial(_assigned, key), [self, value], key, self.dtype)._grid

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Any:
        if copy is False:
            raise ValueError(
                "copy=False is not possible, because computing an array always allocates new memory"
            )
        return np.asarray(compute(self.delayed())[0], dtype)

    def __array_ufunc__(self, ufunc: np.ufunc, method: str, *inputs: Any, **options: Any) -> Any:
        if any(map(_is_wrapper, inputs)):
            return NotImplemented
        if method != "__call__" or options or ufunc.nout > 1 or ufunc.signature:
            raise refusal(f"{ufunc.__name__}.{method}({', '.join(options)})")
        return elementwise(ufunc, *inputs)

    def __array_function__(self, function: Any, types: Any, args: Any, options: Any) -> Any:
        try:
            return protocol.apply_function(function, types, args, options)
        except ObjectsError:
            pass
        return in_memory(function.__name__, function, args, options)

    def astype(
        self,
        dtype: Any,
        copy: bool = True,
        *,
        casting: Any = "unsafe",
        order: str = "K",
        subok: bool = True,
    ) -> Any:
        """The elements in another dtype. With a fixed size, the result is an ordinary array."""
        if not np.can_cast(self.dtype, dtype, casting):
            raise TypeError(
                f"astype: cannot cast {self.dtype} to {np.dtype(dtype)} under the rule {casting!r}"
            )
        return cast(self.copy(order), dtype)

    def transpose(self, *axes: Any) -> Any:
        """The array with its axes in another order, by default reversed."""
        return moved(lambda positions: positions.transpose(*axes), [self])

    def reshape(self, *shape: Any, **options: Any) -> Any:
        """The elements in another shape."""
        return moved(lambda positions: positions.reshape(*shape, **options), [self])

    def flatten(self, order: str = "C") -> Any:
        """The elements along one axis."""
        return self.ravel(order)

    def copy(self, order: str = "C") -> ObjectArray:
        """Another handle of the same expression."""
        if order == "F":
            raise refusal("order='F'")
        return ObjectArray(self._grid)

    def compute(self, **options: Any) -> Any:
        """The elements: a NumPy array, or the object itself where there are no axes."""
        return compute(self, **options)[0]

    def persist(self, **options: Any) -> Any:
        """Compute the blocks, and keep them in this process or on the workers."""
        return persist(self, **options)[0]

    def to_delayed(self, optimize_graph: bool = True) -> Any:
        """A NumPy array of objects that has each chunk as a delayed value."""
        blocks = self._grid.blocks()
        if not optimize_graph:
            blocks = [Delayed(np.asarray, block)._without_optimizer() for block in blocks]
        return np.fromiter(blocks, object).reshape(self.numblocks)

    def delayed(self) -> Deferred:
        """A call that joins all blocks to a NumPy array."""
        keys = [((...,), (*self._grid.box(index), ...)) for index in self._grid.places()]
        return Delayed(gathered, self.shape, self.dtype, keys, *self._grid.blocks())

    def with_blocks(self, blocks: Sequence[Delayed]) -> ObjectArray:
        """Return an array with these chunks that is made of other blocks, and equals only itself."""
        built = dict(zip(self._grid.places(), blocks, strict=True))
        grid = Grid(self.chunks, self.dtype, built.__getitem__)
        grid.name, grid.has_dates = f"array-{os.urandom(16).hex()}", self._grid.has_dates
        return ObjectArray(grid)


def _method(name: str, *args: Any, **options: Any) -> Any:
    try:
        return getattr(hooks.array, name)(*args, **options)
    except ObjectsError:
        if not hasattr(np.ndarray, name):
            raise
    return in_memory(name, getattr(np.ndarray, name), args, options)


def _is_of_elements(name: str) -> bool:
    """Whether strings or dates of cftime have this attribute, as in `x[0].year`."""
    kinds = str, getattr(sys.modules.get("cftime"), "datetime", str)
    return not name.startswith("_") and any(hasattr(kind, name) for kind in kinds)


def _refuse(name: str, *args: Any, **options: Any) -> Any:
    raise refusal(name)


def _is_wrapper(value: Any) -> bool:
    return not isinstance(value, Objects) and protocol._has_own_way(value)


def _operator(name: str, order: int) -> Callable[..., Any]:
    def operate(*operands: Any) -> Any:
        if any(map(_is_wrapper, operands)):
            return NotImplemented
        return elementwise(getattr(operator, f"__{name}__"), *operands[::order])

    return operate


for _name in BORROWED:
    setattr(ObjectArray, _name, vars(Array)[_name])
for _name in (OPERATORS.keys() - {"matmul"}) | COMPARISONS.keys() | SIGNS.keys():
    setattr(ObjectArray, f"__{_name}__", _operator(_name, 1))
    if _name in OPERATORS:
        setattr(ObjectArray, f"__r{_name}__", _operator(_name, -1))
