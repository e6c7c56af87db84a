# SPDX-License-Identifier: Apache-2.0
"""The class Array, with the attributes, methods and operators of NumPy's and Dask's arrays."""

from __future__ import annotations

import contextlib
import math
import sys
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, Self

import numpy as np

from tessera import _core
from tessera._graph import visualize as _visualize
from tessera._graph.collections import Tasks, has_grid, tasks_of
from tessera._graph.compute import compute
from tessera._runtime.chunk_sizes import largest
from tessera._runtime.sessions import current
from tessera._serialize import tokens
from tessera._util import hooks, policy
from tessera._util.warnings import PACKAGE
from tessera.array import overlap
from tessera.array._base import shortcuts
from tessera.array._base.adapt import become, has_mask
from tessera.array._base.chunk_types import is_foreign, is_scipy
from tessera.array._base.dtypes import dtype_of
from tessera.array._base.encoded import has_fixed_size
from tessera.array._base.missing import attribute_error
from tessera.array._chunking.calls import by_rule
from tessera.array._chunking.general import elementwise
from tessera.array._classes import methods
from tessera.array._classes import protocol as _protocol
from tessera.array._classes.dispatch import dispatch, method
from tessera.array._classes.operators import add_operators
from tessera.array._functions.layouts import declared_shape, layout_of
from tessera.array._functions.recorded import postponed
from tessera.array._functions.resolver import Resolver
from tessera.array._grid import dask_arrays
from tessera.array._ops.apply import map_blocks as _map_blocks
from tessera.array._ops.creation.basic import zeros_like
from tessera.array._ops.elementwise import composed
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.indexing import keys, select
from tessera.array._ops.indexing import take as _take
from tessera.array._ops.indexing.blocks import Blocks
from tessera.array._ops.io import dlpack, hdf5_write, zarr
from tessera.array._ops.io import store as _store
from tessera.array._ops.linalg import products
from tessera.array._ops.manipulation import join, routines, shape
from tessera.array._ops.manipulation import rechunk as _rechunk
from tessera.array._ops.reduction import extremes, sums
from tessera.array._ops.scan import scans
from tessera.array._ops.sort import sorting
from tessera.array._ops.statistics import descriptive

if TYPE_CHECKING:
    from types import ModuleType

    from numpy.typing import DTypeLike, NDArray

    from tessera._graph.delayed import Delayed
    from tessera.array._classes.masked import MaskedArray


__all__ = ["Array"]


class Array(_core.Array):
    """A lazy n-dimensional array that is divided into chunks.

    An array has a shape, a dtype and chunk sizes, and describes how to compute its elements.
    Operators, indexing, methods and NumPy's functions return new lazy arrays. The elements are
    computed by `compute`, `persist` or a write to a store, or when you convert the array with
    `numpy.asarray`, `float` or `bool`.

    Create arrays with functions such as `from_array`, `from_zarr` and `ones`. Calling the class
    makes an array from a task graph in Dask's format.

    Parameters
    ----------
    dask : mapping
        The task graph.
    name : str
        The chunk with the index `(i, j, ...)` is the result of the task `(name, i, j, ...)`.
    chunks : tuple
        For each axis, the lengths of its chunks. NaN stands for an unknown length.
    dtype : dtype, optional
        The dtype of the chunks. The default is that of `meta`.
    meta : ndarray, optional
        An example of a chunk. It may be a masked array, a sparse array or another array type.
    shape : tuple of int, optional
        The shape, if `chunks` does not list all lengths.

    Notes
    -----
    There are no views. An assignment such as `x[0] = 1` is lazy and changes only `x`, not arrays
    that were derived from it earlier.

    Unlike in Dask, operations do not build a graph of tasks; `explain` and `visualize` show their
    plan. An unknown length is computed when you ask for `shape`, unless a task graph declared it as
    NaN. Indexing follows NumPy, also with several lists. An array has at most 16 axes.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(12, chunks=4).reshape(3, 4)
    >>> y = (2 * x + 1)[1:, ::2]
    >>> y.shape
    (2, 2)
    >>> y.compute()
    array([[ 9, 13],
           [17, 21]])
    """

    __slots__ = ("__weakref__", "_assigned_meta", "_given_name")
    __array_priority__ = 11  # above NumPy's, so that its operators leave the work to these
    __hash__ = None  # type: ignore[assignment]

    def __new__(
        cls,
        dask: Any = None,
        name: str | None = None,
        chunks: Any = None,
        dtype: Any = None,
        meta: Any = None,
        shape: Any = None,
    ) -> Self:
        if dask is None or name is None or chunks is None:
            raise TypeError("Array: a graph, a name and chunks are required; see also from_array")
        from tessera.array._grid.from_graph import array_from_graph

        made = array_from_graph(dask, name, chunks, dtype, meta, shape)
        if cls is not Array:
            plain, made = made, _core.backed(cls, None)
            _core.replace(made, plain._as_tasks().declared() if has_mask(plain) else plain)
        return tokens.with_name(made, name)  # type: ignore[no-any-return]

    @property
    def dtype(self) -> np.dtype[Any]:
        """The NumPy dtype of the elements."""
        return dtype_of(self.dtype_name)

    @property
    def _meta(self) -> Any:
        """An empty array of the type, dtype and number of axes that the chunks have."""
        if self._backing is not None:
            return self._backing.meta
        meta = np.zeros((0,) * self.ndim, self.dtype)
        with contextlib.suppress(AttributeError):  # getattr would search for similar names
            meta = object.__getattribute__(self, "_assigned_meta")
        return meta

    @_meta.setter
    def _meta(self, meta: Any) -> None:
        if not isinstance(meta, (np.ndarray, np.generic)) and not is_foreign(meta):
            raise TypeError(
                f"_meta: chunks must be NumPy arrays or arrays like them, not {type(meta).__name__}"
            )
        if type(meta) is not type(self._meta) and not isinstance(meta, np.generic):
            self._redeclare(self._chunks, meta)
        elif meta.dtype != self.dtype:  # Dask takes the dtype of an array from here
            self._become(self.astype(meta.dtype))
        if type(meta) is np.ndarray:
            self._assigned_meta = meta

    @property
    def _chunks(self) -> Any:
        """The chunks. Libraries assign this when they know the sizes better than a graph did."""
        return self.chunks if self._is_counted else self._as_tasks().grid.chunks

    @_chunks.setter
    def _chunks(self, chunks: Any) -> None:
        if tuple(map(tuple, chunks)) != self._chunks:
            self._redeclare(chunks, self._meta)

    def _set_shape(self, shape: Any) -> None:
        """Carry out `x.shape = shape`."""
        become(self, self.reshape(shape))

    def _redeclare(self, chunks: Any, meta: Any) -> None:
        from tessera.array._grid.from_graph import redeclared

        self._become(redeclared(self, chunks, meta))

    def _become(self, made: Array) -> None:
        name = tokens.given_name(self)
        become(self, made)
        tokens.with_name(self, name)

    @property
    def _name(self) -> str:
        return self.name

    @property
    def _key_array(self) -> Any:
        return np.array(hooks.ArrayProtocol(self).__dask_keys__(), object)

    _resolver = Resolver

    def _converted(self, dtype: np.dtype[Any]) -> Array:
        """Cast the elements, where the array has an origin or either dtype is encoded."""
        return hooks.cast_encoded(self, dtype)  # type: ignore[no-any-return]

    def _postponed(self, make: Callable[[], Array]) -> Array:
        """Return a placeholder for the result of `make`, which has the layout of this array."""
        made: Array = postponed(make, (), layout_of(self))
        made._is_fortran = self._is_fortran
        return made

    def _with_mask(self, mask: Any = False, fill_value: Any = None) -> MaskedArray:
        """Return a masked array with these elements."""
        return hooks.MaskedArray(self, mask, fill_value)  # type: ignore[no-any-return]

    def _as_tasks(self) -> Tasks:
        """Return the chunks as Python tasks, whatever makes them."""
        from tessera.array._grid.arrays import Backing, grid_of

        return self._backing if has_grid(self) else Backing(grid_of(self))

    def _chunk_task(self, index: tuple[int, ...]) -> Delayed:
        """Return a task for one chunk. The array must not be assigned to afterwards."""
        from tessera.array._grid.arrays import block_of

        return block_of(self, index)

    @property
    def size(self) -> int:
        """The number of elements."""
        return math.prod(self.shape)

    @property
    def itemsize(self) -> int:
        """The size of one element in bytes."""
        return self.dtype.itemsize

    @property
    def nbytes(self) -> int:
        """The size of all elements in bytes, if they were computed."""
        return self.size * self.itemsize

    @property
    def chunksize(self) -> tuple[int, ...]:
        """The length of the largest chunk along each axis.

        Examples
        --------
        >>> import tessera.array as da
        >>> da.ones((5, 3), chunks=(2, -1)).chunksize
        (2, 3)
        """
        return tuple(map(largest, self.chunks))

    @property
    def npartitions(self) -> int:
        """The total number of chunks."""
        return math.prod(self.numblocks)

    @property
    def blocks(self) -> Blocks:
        """An indexer that selects chunks by their numbers. `partitions` is another name for it.

        Examples
        --------
        >>> import tessera.array as da
        >>> x = da.arange(6, chunks=2)
        >>> x.blocks[1].compute()
        array([2, 3])
        >>> x.blocks[[2, 0]].compute()
        array([4, 5, 0, 1])
        """
        return Blocks(self)

    partitions = blocks

    @property
    def vindex(self) -> keys.Points:
        """An indexer that selects or assigns individual points.

        It works like NumPy's indexing with integer arrays, except that the axes of the points
        always come first in the result.

        Examples
        --------
        >>> import tessera.array as da
        >>> da.arange(9).reshape(3, 3).vindex[[0, 2], [1, 2]].compute()
        array([1, 8])
        """
        return keys.Points(self)

    @property
    def name(self) -> str:
        """A string that identifies the expression of the array.

        Unlike in Dask, most functions ignore their parameter `name`, so this is usually a hash.
        """
        from tessera._graph.explicit import named_arrays

        name = tokens.given_name(self) or tokens.array_name(self)
        if not self._is_counted:  # a graph may refer to it before and after it is counted
            tokens.with_name(self, name)
        named_arrays[name] = self
        return name

    dask = property(_visualize.graph_of)
    __dask_optimize__ = _protocol.OfClass()
    __dask_scheduler__ = _protocol.OfClass()

    @property
    def device(self) -> str:
        """The device that holds the computed elements, which is always "cpu"."""
        return "cpu"

    @property
    def T(self) -> Array:
        """The array with its axes in reverse order.

        Examples
        --------
        >>> import tessera.array as da
        >>> da.ones((2, 3)).T.shape
        (3, 2)
        """
        made = shortcuts.BY_NAME["transpose"](self)
        return self.transpose() if made is None else made

    @property
    def mT(self) -> Array:
        """The array with its last two axes swapped."""
        return hooks.array.matrix_transpose(self)  # type: ignore[no-any-return]

    @property
    def real(self) -> Array:
        """The real part of the elements. For a real dtype, this is the array itself."""
        return by_rule(elementwise, FUNCTIONS["real"], self) if self.dtype.kind == "c" else self

    @property
    def imag(self) -> Array:
        """The imaginary part of the elements. For a real dtype, this is an array of zeros."""
        return by_rule(
            elementwise, zeros_like if self.dtype.kind in "mMSUV" else FUNCTIONS["imag"], self
        )

    def __array_namespace__(self, *, api_version: str | None = None) -> ModuleType:
        return _protocol.namespace(api_version)

    def __array_ufunc__(self, ufunc: np.ufunc, method: str, *inputs: Any, **options: Any) -> Any:
        return _protocol.apply_ufunc(ufunc, method, inputs, options)

    def __array_function__(
        self, function: Callable[..., Any], types: Any, args: Any, options: Any
    ) -> Any:
        return _protocol.apply_function(function, types, args, options)

    def __array__(self, dtype: DTypeLike | None = None, copy: bool | None = None) -> NDArray[Any]:
        if copy is False:
            raise ValueError(
                "copy=False is not possible, because computing an array always allocates new memory"
            )
        if (tasks := tasks_of(self)) is None:
            return (
                np.asanyarray(self.compute(), dtype)
                if self._backing
                else np.asarray(self.compute(), dtype)
            )
        if is_scipy(whole := compute(tasks.whole(as_array=True))[0]):
            raise TypeError(
                "a sparse array is not converted implicitly; call x.compute().toarray()"
            )
        return np.asanyarray(whole, dtype)

    def __getitem__(self, key: Any) -> Array:
        return dispatch("__getitem__", keys.getitem, (self, key), {})  # type: ignore[no-any-return]

    def __setitem__(self, key: Any, value: Any) -> None:
        dispatch("__setitem__", keys.setitem, (self, key, value), {})

    def __delitem__(self, key: Any) -> None:
        raise ValueError("cannot delete array elements; use delete(), which returns a new array")

    def __len__(self) -> int:
        if self.ndim == 0:
            raise TypeError("len() of an array without axes")
        if self._backing is None and not math.isnan(length := declared_shape(self)[0]):
            return int(length)
        if math.isnan(self.shape[0]):
            raise ValueError(
                "Cannot call len() on an array with unknown chunk sizes; call x.compute_chunk_sizes() first"
            )
        return self.shape[0]

    def __iter__(self) -> Iterator[Array]:
        if self.ndim == 1 and not has_fixed_size(self.dtype):  # the objects, a chunk at a time
            return (item for block in self.to_delayed() for item in block.compute())
        return (self[i] for i in range(len(self)))

    def __contains__(self, value: Any) -> bool:
        return bool(np.any(self == value))

    def __copy__(self) -> Array:
        return self.copy("K")

    def __deepcopy__(self, memo: Any) -> Array:
        return self.copy("K")

    def __reduce_ex__(self, protocol: Any) -> Any:
        from tessera.array._classes.transport import reduced

        return reduced(self)

    def __format__(self, form: str) -> str:
        return format(self.compute() if form and self.ndim == 0 else str(self), form)

    def __dask_tokenize__(self) -> str:
        return tokens.array_name(self)

    if not TYPE_CHECKING:  # so that type checkers report misspelt attributes

        def __getattr__(self, name):
            if name.startswith("__dask_"):
                return _protocol.dask_attribute(self, name)
            if policy.falls_back_to_dask and name in ("A", *dask_arrays.BORROWED_METHODS):
                return hooks.attribute_of_dask(self, name)
            if name in dask_arrays.BORROWED_METHODS and dask_arrays.has_dask():
                return dask_arrays.borrowed_method(self, name)
            if self._backing is not None and name[0] != "_" and not has_fixed_size(self.dtype):
                if name == "tolist":
                    return lambda: np.asarray(self).tolist()
                kinds = str, getattr(sys.modules.get("cftime"), "datetime", str)
                if not self.ndim and any(hasattr(kind, name) for kind in kinds):  # as in x[0].year
                    return getattr(self.compute(), name)
            raise attribute_error("an array", name, () if name[:1] == "_" else dir(type(self)))

    def __repr__(self) -> str:
        from tessera.array._classes import display

        return display.text(self)

    def _repr_html_(self) -> str:
        from tessera.array._classes import display

        return display.html(self)

    def __divmod__(self, other: Any) -> tuple[Array, Array]:
        return self // other, self % other

    def __rdivmod__(self, other: Any) -> tuple[Array, Array]:
        return other // self, other % self

    def _scalar(self, kind: type) -> Any:
        if self.size != 1:
            raise TypeError(
                f"{kind.__name__}() needs an array of one element, not one of shape {self.shape}"
            )
        return kind(np.asarray(self.compute()).item())

    def __bool__(self) -> bool:
        if self.size != 1:
            raise ValueError(
                f"the truth value of an array of shape {self.shape} is ambiguous; use any() or "
                "all()"
            )
        return bool(self._scalar(bool))

    def __int__(self) -> int:
        return int(self._scalar(int))

    def __float__(self) -> float:
        return float(self._scalar(float))

    def __complex__(self) -> complex:
        return complex(self._scalar(complex))

    def __index__(self) -> int:
        if self.dtype.kind not in "iu":
            raise TypeError(f"an array of {self.dtype} cannot be used as an integer index")
        return int(self)

    def __dlpack__(
        self,
        *,
        stream: None = None,
        max_version: tuple[int, int] | None = None,
        dl_device: tuple[int, int] | None = None,
        copy: bool | None = None,
    ) -> Any:
        return dlpack.to_capsule(self, stream, max_version, dl_device, copy)

    def __dlpack_device__(self) -> tuple[int, int]:
        return dlpack.CPU

    all = method(sums.all)
    any = method(sums.any)
    argmax = method(extremes.argmax)
    argmin = method(extremes.argmin)
    argpartition = method(sorting.argpartition)
    argsort = method(sorting.argsort)
    argtopk = method(sorting.argtopk)
    astype = method(methods.astype)
    choose = method(composed.choose)
    clip = method(routines.clip)
    compress = method(methods.compress)
    compute = method(methods.compute)
    compute_chunk_sizes = method(methods.compute_chunk_sizes)
    conj = method(methods.conj)
    conjugate = method(methods.conj, "conjugate")
    copy = method(methods.copy)
    cumprod = method(scans.cumprod)
    cumsum = method(scans.cumsum)
    diagonal = method(join.diagonal)
    dot = method(products.dot)
    explain = method(methods.explain)
    flatten = method(shape.ravel, "flatten")
    item = method(methods.item)
    map_blocks = method(_map_blocks._map_blocks, "map_blocks")
    map_overlap = method(overlap._map_overlap, "map_overlap")
    max = method(extremes.max)
    mean = method(sums.mean)
    min = method(extremes.min)
    moment = method(descriptive.moment)
    nonzero = method(select.nonzero)
    persist = method(methods.persist)
    prod = method(sums.prod)
    put = method(_take.put)
    ravel = method(shape.ravel)
    rechunk = method(_rechunk.rechunk)
    repeat = method(join.repeat)
    reshape = method(shape._reshape_method, "reshape")
    round = method(composed.around, "round")
    searchsorted = method(sorting.searchsorted)
    shuffle = method(_take.shuffle)
    squeeze = method(shape.squeeze)
    std = method(sums.std)
    store = method(_store.store)
    sum = method(sums.sum)
    swapaxes = method(shape.swapaxes)
    take = method(_take._take_method, "take")
    to_dask_dataframe = method(methods.to_dask_dataframe)
    to_delayed = method(_store.to_delayed)
    to_device = method(methods.to_device)
    to_hdf5 = method(hdf5_write._to_hdf5, "to_hdf5")
    to_npy = method(methods.to_npy)
    to_svg = method(methods.to_svg)
    to_zarr = method(zarr.to_zarr)
    topk = method(sorting.topk)
    trace = method(products.trace)
    transpose = method(methods.transpose)
    var = method(sums.var)
    view = method(methods.view)
    visualize = method(_visualize.visualize_one, "visualize")

    if TYPE_CHECKING:  # add_operators() creates these

        def __add__(self, other: Any) -> Array: ...
        def __radd__(self, other: Any) -> Array: ...
        def __sub__(self, other: Any) -> Array: ...
        def __rsub__(self, other: Any) -> Array: ...
        def __mul__(self, other: Any) -> Array: ...
        def __rmul__(self, other: Any) -> Array: ...
        def __truediv__(self, other: Any) -> Array: ...
        def __rtruediv__(self, other: Any) -> Array: ...
        def __floordiv__(self, other: Any) -> Array: ...
        def __rfloordiv__(self, other: Any) -> Array: ...
        def __mod__(self, other: Any) -> Array: ...
        def __rmod__(self, other: Any) -> Array: ...
        def __pow__(self, other: Any) -> Array: ...
        def __rpow__(self, other: Any) -> Array: ...
        def __and__(self, other: Any) -> Array: ...
        def __rand__(self, other: Any) -> Array: ...
        def __or__(self, other: Any) -> Array: ...
        def __ror__(self, other: Any) -> Array: ...
        def __xor__(self, other: Any) -> Array: ...
        def __rxor__(self, other: Any) -> Array: ...
        def __lshift__(self, other: Any) -> Array: ...
        def __rlshift__(self, other: Any) -> Array: ...
        def __rshift__(self, other: Any) -> Array: ...
        def __rrshift__(self, other: Any) -> Array: ...
        def __matmul__(self, other: Any) -> Array: ...
        def __rmatmul__(self, other: Any) -> Array: ...
        def __eq__(self, other: Any) -> Array: ...  # type: ignore[override]
        def __ne__(self, other: Any) -> Array: ...  # type: ignore[override]
        def __lt__(self, other: Any) -> Array: ...
        def __le__(self, other: Any) -> Array: ...
        def __gt__(self, other: Any) -> Array: ...
        def __ge__(self, other: Any) -> Array: ...
        def __neg__(self) -> Array: ...
        def __pos__(self) -> Array: ...
        def __abs__(self) -> Array: ...
        def __invert__(self) -> Array: ...


add_operators(Array, FUNCTIONS | {"matmul": products.matmul})
_core.setup(Array, current, PACKAGE)
