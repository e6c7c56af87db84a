# SPDX-License-Identifier: Apache-2.0
"""The blocks that one attempt traces at once, and their elements as arrays of the interpreter."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Any

import numpy as np
import xarray

import tessera.array as da
from tessera._graph.collections import with_arrays_changed
from tessera.array._base.dtypes import has_native_order
from tessera.array._translate import nodes
from tessera.array._translate.cropping import crop
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node
from tessera.array._translate.tiling import Input, Tiling, spans_of
from tessera.array._translate.values import Tracer, node_of

SAMPLE_SIZE_MAX = 2**24


class Uneven(BaseException):
    """The function needs the size of its block, which varies along `dim`."""

    def __init__(self, dim: Hashable) -> None:
        self.dim = dim


def input_of(x: Any) -> Input:
    """Describe an array whose chunks a function receives as they are."""
    return Input(x.dtype, x.chunks, tuple(map(spans_of, x.chunks)))


class Blocks:
    """Blocks with the sizes `chunks`, which stand side by side in lazy objects.

    `named` collects the dimensions that the function works along or takes the size of.
    """

    def __init__(self, chunks: Mapping[Hashable, tuple[int, ...]]) -> None:
        self.order = list(chunks)
        self.chunked = {dim: sizes for dim, sizes in chunks.items() if len(sizes) > 1}
        self.named: set[Hashable] = set()
        self._arrays: list[Any] = []  # that the placeholders stand for

    def entered(self, obj: Any) -> Any:
        """Return what the function gets for an argument, or for an object that it reads."""
        return obj.copy(deep=False)

    def work_along(self, dims: Iterable[Hashable]) -> None:
        """Decline if one of these dimensions is divided among the blocks."""
        for dim in sorted(dims, key=str):
            require(dim not in self.chunked, f"works along {dim!r}, which has several chunks")
            self.named.add(dim)

    def size(self, obj: Any, dim: Hashable) -> int:
        """Return the size that a dimension of an object has in each block."""
        self.named.add(dim)
        first, *others = set(self.chunked.get(dim) or [obj.sizes[dim]])
        if others:
            raise Uneven(dim)
        return int(first)

    def elements(self, variable: Any) -> Tracer:
        """Return the NumPy array that one block of a variable has. It cannot be written to."""
        dtype, own = variable.dtype, variable.dims
        is_number = (
            isinstance(dtype, np.dtype) and dtype.char in nodes.DTYPES and has_native_order(dtype)
        )
        require(is_number, f"reads values of the dtype {dtype}")
        sizes = {dim: self.size(variable, dim) for dim in own}
        if isinstance(variable.data, da.Array) or self.chunked.keys() & own:
            dims = [*(dim for dim in own if dim not in self.order), *self.order]
            wide = nodes.placeholder(len(self._arrays), tuple(sizes.get(d, 1) for d in dims), dtype)
            self._arrays.append((variable, dims))
            axis_maps = [(own.index(dim) if dim in own else None, 0, 1) for dim in dims]
            result = Tracer(nodes.view(wide, axis_maps, tuple(sizes.values())))
        else:
            result = Tracer(nodes.constant(np.array(variable.values)))
        result.storage.is_own = False
        return result

    def _chunks(self, sizes: Mapping[Hashable, int]) -> tuple[tuple[int, ...], ...]:
        return tuple(self.chunked.get(dim, (size,)) for dim, size in sizes.items())

    def _side_by_side(self, node: Node, dims: Sequence[Hashable]) -> Any:
        arrays = []
        for variable, order in self._arrays:
            wide = variable.set_dims(order)
            chunks = dict(zip(variable.dims, self._chunks(variable.sizes), strict=True))
            arrays.append(da.asarray(wide.data).rechunk([chunks.get(d, (1,)) for d in order]))
        loop = self._chunks(dict.fromkeys(self.order, 1))  # in case no input has all its axes
        arrays.append(da.zeros(tuple(map(sum, loop)), chunks=loop))
        result_chunks = self._chunks(dict(zip(dims, node.shape, strict=True)))
        tiling = Tiling(list(map(input_of, arrays)), [result_chunks], (), lambda _: crop([node]))
        return tiling.results(arrays)[0]

    def data(self, chunk: Tracer, dims: Any) -> Any:
        """Return the data of a variable in which each block has the elements of `chunk`."""
        node, dims = node_of(chunk), [dims] if type(dims) is str else list(dims)
        sizes = dict(zip(dims, node.shape, strict=True))
        self.named.update(dims)
        for one in chunk.storage.relatives:  # the variable would see a later write
            one.is_own = False
        if node.value is not None and not self.chunked.keys() & sizes:
            return np.array(node.value)
        fits = [(d, n) for d, n in sizes.items() if d in self.chunked] == [
            (dim, self.size(None, dim)) for dim in self.chunked
        ]
        require(fits, "makes an array that lacks the chunked dimensions of its block")
        return self._side_by_side(node, dims)


class Sample(Blocks):
    """A corner of the first block in memory, on which xarray shows its dtypes and its errors."""

    def __init__(self, blocks: Blocks) -> None:
        super().__init__({dim: blocks.chunked.get(dim, ()) for dim in blocks.order})
        self._whole = blocks.named

    def entered(self, obj: Any) -> Any:
        short = {dim: slice(2) for dim in obj.dims if dim not in self._whole}
        corner = obj.isel(short | dict.fromkeys(self.chunked.keys() & obj.dims, slice(1)))
        return with_arrays_changed(lambda x: _ones(x.shape, x.dtype), corner)

    def _side_by_side(self, node: Node, dims: Sequence[Hashable]) -> Any:
        shape = [1 if dim in self.chunked else n for dim, n in zip(dims, node.shape, strict=True)]
        return _ones(shape, node.dtype)


def _ones(shape: Sequence[int], dtype: Any) -> Any:
    require(np.prod(shape) <= SAMPLE_SIZE_MAX, "works along dimensions that are too large to try")
    return np.ones(shape, dtype)


def variables_of(obj: Any) -> dict[Hashable, Any]:
    """Return the variables with the data of a DataArray or a Dataset."""
    if isinstance(obj, xarray.DataArray):
        return {None: obj.variable}
    return {name: obj.variables[name] for name in obj.data_vars}
