# SPDX-License-Identifier: Apache-2.0
"""Methods of Array that belong to no family of functions."""

from __future__ import annotations

import functools
import os
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph import compute as _compute
from tessera._graph.collections import arrays_of, has_grid, tasks_of
from tessera._graph.evaluation import with_corrections
from tessera._graph.layout.order import ordered
from tessera._graph.layout.parts import in_parts
from tessera._graph.plan import computed_directly, elements, explained, persisted_directly
from tessera._graph.scheduling import Scheduling, scheduling_of
from tessera._serialize.tokens import given_name, with_name
from tessera._util import versions
from tessera.array._base.adapt import become, has_mask
from tessera.array._base.dtypes import dtype_of, has_native_order
from tessera.array._base.encoded import cast
from tessera.array._base.mask_flags import with_invalid_as_nan
from tessera.array._functions.marshal import reinterpreted
from tessera.array._functions.origins import is_recorded, replayable
from tessera.array._ops import convert
from tessera.array._ops.convert import expression_of
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.indexing import select
from tessera.array._ops.io.npy import save_npy
from tessera.array._ops.manipulation import shape

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array


def item(self: Array) -> Any:
    """Compute an array that has one element, and return that as a Python scalar.

    Returns
    -------
    scalar
        The element.

    Raises
    ------
    TypeError
        If the array does not have exactly one element.

    Notes
    -----
    Dask does not have this method.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(4).sum().item()
    6
    """
    if self.size != 1:
        raise TypeError(f"item() needs an array of one element, not one of shape {self.shape}")
    return np.asarray(self.compute()).item()


def astype(
    self: Array,
    dtype: DTypeLike,
    copy: bool = True,
    *,
    casting: Any = "unsafe",
    order: str = "K",
    subok: bool = True,
) -> Array:
    """Cast the elements to another dtype.

    Parameters
    ----------
    dtype : dtype
        Dtype of the result.
    copy : bool, default True
        If false and the array already has the dtype and the layout, return the array itself.
    casting : {"no", "equiv", "safe", "same_kind", "unsafe"}, default "unsafe"
        The rule that the cast must satisfy, as in `numpy.can_cast`. A cast that breaks it raises
        TypeError.
    order : {"C", "F", "A", "K"}, default "K"
        Memory layout of the computed result. "A" and "K" keep the current one.
    subok : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    Array
        The cast array.

    Notes
    -----
    Casting complex numbers to a real dtype drops the imaginary part with a `ComplexWarning`, as in
    NumPy and Dask.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([1.7, -2.2]).astype("int32").compute()
    array([ 1, -2], dtype=int32)
    """
    if casting != "unsafe" and not np.can_cast(self.dtype, dtype, casting):
        raise TypeError(
            f"astype: cannot cast {self.dtype} to {np.dtype(dtype)} under the rule {casting!r}"
        )
    kind = dtype_of(dtype)
    if not copy and self.dtype == dtype:
        made = self
    elif not has_native_order(kind) and not has_mask(self):
        made = self._as_tasks().cast(kind)
    else:
        made = cast(self, kind)
    return ordered("astype", made, order, self)


def transpose(self: Array, *axes: Any) -> Array:
    """Reorder the axes.

    Parameters
    ----------
    *axes : int, or one sequence of int
        For each axis of the result, the axis that it comes from. By default the axes are reversed.

    Returns
    -------
    Array
        The transposed array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ones((2, 3, 4)).transpose(2, 0, 1).shape
    (4, 2, 3)
    """
    order = axes[0] if len(axes) == 1 and not isinstance(axes[0], int) else axes
    return shape.transpose(self, order or None)


def _viewed(x: Array, dtype: np.dtype[Any]) -> Any:
    from tessera.array._grid.arrays import viewed

    return viewed(x, dtype)


def view(self: Array, dtype: DTypeLike | None = None, order: str = "C") -> Array:
    """Reinterpret the bytes of the elements as another dtype.

    Parameters
    ----------
    dtype : dtype, optional
        The new dtype, in either byte order. The default is the current dtype.
    order : {"C", "F"}, default "C"
        Which axis changes its length if the item size changes: the last for "C", the first for "F".

    Returns
    -------
    Array
        An array with the same bytes. Unlike in NumPy, assigning to it does not change the original.

    Notes
    -----
    Unlike in Dask, an array that was created from memory in non-native byte order raises TypeError.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([-1, 1], dtype="int8").view("uint8").compute()
    array([255,   1], dtype=uint8)
    """
    if order not in ("C", "F"):
        raise ValueError(f"view: order must be 'C' or 'F', not {order!r}")
    kind = np.dtype(self.dtype if dtype is None else dtype)
    native = kind.newbyteorder("=")
    if convert.is_swapped(self):
        self = expression_of(_viewed(self, self.dtype.newbyteorder("=")), "view")
    elif kind != (self := expression_of(self, "view")).dtype:
        convert.refuse_swapped(self)
    made = reinterpreted(self, native) if order == "C" else reinterpreted(self.T, native).T
    are_numbers = self._encoded is None and made._encoded is None
    if is_recorded(self) and are_numbers:
        made = replayable(made, view, (self, native, order))
    return made if has_native_order(kind) else _viewed(made, kind)


def to_svg(self: Array, size: int = 500) -> str:
    """Draw the grid of chunks. Dashed lines stand for unknown sizes, or for too many chunks.

    Parameters
    ----------
    size : int, default 500
        The length of the longest edge in pixels.

    Returns
    -------
    str
        The drawing as SVG.
    """
    from tessera.array._classes import display

    return display.svg(self, size)


def to_device(self: Array, device: str, /, *, stream: None = None) -> Array:
    """Return the array itself, since the CPU is the only device.

    Parameters
    ----------
    device : str
        Must be "cpu".
    stream : None, optional
        Accepted for compatibility with the array API, and ignored.

    Returns
    -------
    Array
        This array.

    Notes
    -----
    Dask does not have this method.
    """
    convert.check_device(device)
    return self


def copy(self: Array, order: str = "C") -> Array:
    """Return a copy, which later assignments to either array do not affect.

    No elements are copied or computed.

    Parameters
    ----------
    order : {"C", "F", "A", "K"}, default "C"
        Memory layout of the computed result. "A" and "K" keep the current one.

    Returns
    -------
    Array
        The copy.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.zeros(2)
    >>> y = x.copy()
    >>> y[0] = 1
    >>> da.compute(x, y)
    (array([0., 0.]), array([1., 0.]))
    """
    if self._backing is None:
        return ordered("copy", _core.alias(self), order, self)
    made: Array = _core.backed(type(self) if has_mask(self) else None, self._backing.copy())
    made._alternative = self._alternative
    return ordered("copy", made, order, self)


def compute(self: Array, **options: Any) -> Any:
    """Compute the array and return its elements.

    The computation runs on the cluster of the current `Client`, or else on the threads of this
    process. The whole result must fit in the memory of this process. To compute several arrays that
    share inputs, use `tessera.compute`.

    Parameters
    ----------
    **options
        `scheduler` chooses where to compute: "threads" or "synchronous" in this process, or on the
        cluster of a `Client`. `num_workers` limits how many Python functions run at once in this
        process. `optimize_graph=False` turns the optimizer off.

    Returns
    -------
    numpy.ndarray or scalar
        The elements, or a NumPy scalar if the array has no axes.

    Notes
    -----
    Compiled operations always use all threads, whatever `scheduler` and `num_workers` say. With
    `scheduler="processes"`, they still run in this process, but Python functions are pickled and
    run in up to `num_workers` child processes. Each child first calls the option `initializer`.

    Examples
    --------
    >>> import tessera.array as da
    >>> (da.arange(4, chunks=2) ** 2).compute()
    array([0, 1, 4, 9])
    """
    if not options and (made := computed_directly(self)) is not None:
        return made
    if self._is_fortran or self._backing is not None or tasks_of(self):
        return _compute.compute(self, **options)[0]
    return elements((self,), scheduling_of(options))[0]


def persist(self: Array, **options: Any) -> Array:
    """Compute the array and keep its chunks for later computes.

    The chunks stay in this process, or on the workers if a `Client` is open. This array itself
    stays lazy.

    Parameters
    ----------
    **options
        The options of `compute`.

    Returns
    -------
    Array
        An array with the same shape and chunks that reads the stored result.

    Notes
    -----
    The call returns when all chunks have been computed. If the setting "persist.wait" is false, it
    returns at once and computes in the background, as Dask does with a cluster.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.sqrt(da.arange(5, chunks=2) ** 2).persist()
    >>> float(x.min()), float(x.max())
    (0.0, 4.0)
    """
    made = None if options else persisted_directly(self)
    return _compute.persist(self, **options)[0] if made is None else made  # type: ignore[no-any-return]


def explain(self: Array, optimize_graph: bool = True) -> str:
    """Describe how the array would be computed.

    Parameters
    ----------
    optimize_graph : bool, default True
        If false, describe the plan without the optimizer.

    Returns
    -------
    str
        The operations of the plan with their chunks and tasks, and the predicted use of memory.

    Notes
    -----
    Dask does not have this method.

    Examples
    --------
    >>> import tessera.array as da
    >>> "tasks" in da.ones(100, chunks=10).sum().explain()
    True
    """
    from tessera._graph.visualize import Explanation

    return Explanation(explained(in_parts(expression_of(self, "explain")), optimize_graph))


def to_npy(self: Array, path: str | os.PathLike[str], quick: bool = False) -> None:
    """Compute the array and write it to an NPY file, chunk by chunk.

    The file gets its name only when it is complete.

    Parameters
    ----------
    path : str or path-like
        The file to write. An existing file is replaced.
    quick : bool, default False
        Return without waiting for the data to reach the disk, as `numpy.save` does.

    Notes
    -----
    Dask does not have this method.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> da.arange(4, chunks=2).to_npy("x.npy")
    >>> np.load("x.npy")
    array([0, 1, 2, 3])
    """

    def save(real: Any, how: Scheduling | None) -> None:
        from tessera.array._functions.resolver import without_cutting

        x = expression_of(real if has_mask(self) else with_invalid_as_nan(real), "to_npy")
        x = without_cutting(x, self.dtype)
        save_npy(in_parts(x if x.dtype == self.dtype else cast(x, self.dtype)), path, quick, how)

    if is_recorded(self) and self._is_counted:
        with_corrections(self, save)
    else:
        save_npy(in_parts(expression_of(self, "to_npy")), path, quick)


def conj(
    x: Array, /, out: Any = None, *, where: Any = True, dtype: DTypeLike | None = None
) -> Array:
    """Return the complex conjugate of each element.

    Parameters
    ----------
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    where : array_like of bool, default True
        Where this is false, the result has the element of `out`, or zero if there is no `out`.
    dtype : dtype, optional
        Dtype in which the result is computed.

    Returns
    -------
    Array
        The conjugates. Real numbers are unchanged.
    """
    if x.dtype == bool and out is None and where is True and dtype is None:
        return x.copy()  # NumPy's method keeps booleans, unlike its function
    return FUNCTIONS["conj"](x, out, where=where, dtype=dtype)


def compress(self: Array, condition: Any, axis: int | None = None) -> Array:
    """Select the slices along an axis for which a condition is true.

    Parameters
    ----------
    condition : array_like of bool
        A one-dimensional mask. If it is shorter than the axis, the remaining slices are dropped.
    axis : int, optional
        The axis to select along. By default the array is flattened first.

    Returns
    -------
    Array
        The selected slices.

    Notes
    -----
    Dask does not have this method.
    """
    return select.compress(condition, self, axis)


@functools.wraps(select.compute_chunk_sizes)
def compute_chunk_sizes(x: Any) -> Array:
    name = given_name(x)
    if has_grid(x):
        become(x, x._backing.grid.counted.as_array())
    else:
        for part in arrays_of(x)[:2]:
            select.compute_chunk_sizes(part)
    return with_name(x, name)  # type: ignore[no-any-return]


def to_dask_dataframe(self: Array, columns: Any = None, index: Any = None, meta: Any = None) -> Any:
    """Convert the array to a data frame of Dask, with one partition for each chunk of rows.

    Dask must be installed. Unless you use `python -m tessera`, Dask's scheduler computes each chunk
    separately. Persist the array first if its chunks share work, as those of `x - x.mean()` do.

    Parameters
    ----------
    columns : list or str, optional
        The names of the columns, or the name of the series.
    index : dask.dataframe.Index, optional
        The index of the result.
    meta : object, optional
        An example of a partition.

    Returns
    -------
    dask.dataframe.DataFrame or dask.dataframe.Series
        A frame for an array with two axes or with fields, and otherwise a series.
    """
    from tessera.array._grid.dask_arrays import to_dask, warn_of_shared_work

    frames = versions.supported("dask.dataframe")
    warn_of_shared_work("to_dask_dataframe", self)
    return frames.from_dask_array(to_dask(self), columns, index, meta)
