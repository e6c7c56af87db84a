# SPDX-License-Identifier: Apache-2.0
"""A masked array is two arrays, of elements and of bool. So its operations are fused, and run on
workers without Python, as all others do. A third array tells where the mask is hard, unless it is
known to be soft."""

from __future__ import annotations

import contextlib
import operator
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Self

import numpy as np

import tessera.array
from tessera import _core
from tessera._graph.collections import Backing, has_grid
from tessera._graph.delayed import Delayed
from tessera._graph.task_graph import Deferred
from tessera._serialize.registry import registered
from tessera._serialize.tokens import tokenize
from tessera._util.nested import leaves
from tessera.array._base.adapt import MASKS, Masked, MaskError, has_mask, need_of
from tessera.array._base.dtypes import cast_exactly, constant
from tessera.array._base.encoded import cast
from tessera.array._base.mask_flags import CLEAR, PRESUMED
from tessera.array._classes import internal
from tessera.array._classes.array import Array
from tessera.array._classes.display import known_axes
from tessera.array._functions import marshal
from tessera.array._functions.apply import Task
from tessera.array._functions.fill_values import MIXED, FillSource
from tessera.array._functions.layouts import Axis
from tessera.array._functions.origins import is_recorded, with_fallback
from tessera.array._ops.convert import asarray, expression_of, is_container, masked_of_numpy


@registered
def _run_unmask(task: Task) -> list[Any]:
    if np.ma.is_masked(task.blocks[0]):
        raise MaskError(
            "a function that does not support masked arrays got masked elements; pass "
            "x.filled(value) instead"
        )
    return [task.blocks[0].data]


def _computed(data: Any, mask: Any, fill_value: Any, hardness: Any = None) -> Any:
    is_hard = hardness is not None and np.size(hardness) > 0 and bool(np.all(hardness))
    if np.ndim(fill_value) == 1:
        fill_value = next(iter(fill_value), None)
    made = np.ma.masked_array(data, mask, fill_value=fill_value, hard_mask=is_hard)
    return made if made.ndim > 0 else made[()]


def _fill_array(x: MaskedArray) -> Array:
    """Return a vector with the fill value, which is empty for the default."""
    return asarray(np.array([] if x._fill is None else [x._fill], x.dtype))


def _spread(truths: Any, data: Array) -> Array:
    """Return a new array of bool with the shape and the chunks of `data`."""
    made = expression_of(asarray(truths, bool), "masked_array").copy()
    if not data._is_counted and not made.ndim:
        made = internal.zeros_like(data, bool) | made
    elif (data._is_counted or made._is_counted) and made.chunks != data.chunks:
        made = internal.broadcast_to(made, data.shape).rechunk(data.chunks)
    return made


class _Parts(Backing):
    """The backing of a masked array."""

    hardness: Array | None = None
    fill_source: FillSource | None = None
    _checked_fill: tuple[Any, Array] | None = None  # with the `_node` for which it was made
    clear_mask: Array | None = None  # a copy of `mask` from when that was known to be all false

    def __init__(self, data: Array, mask: Array, fill: Any = None, was_clear: int = 0) -> None:
        self.data, self.mask, self.fill, self.was_clear = data, mask, fill, was_clear

    chunks, dtype_name, ndim, numblocks, shape, _is_counted = (
        property(operator.attrgetter(f"data.{name}"))
        for name in ("chunks", "dtype_name", "ndim", "numblocks", "shape", "_is_counted")
    )
    arrays = property(
        lambda self: [x for x in (self.data, self.mask, self.hardness) if x is not None]
    )
    name = property(lambda self: f"array-{tokenize(*self.arrays, self.fill)}")
    _node = property(lambda self: (*(x._node for x in self.arrays), repr(self.fill)))
    meta = property(lambda self: np.ma.masked_array(self.data._meta, False, fill_value=self.fill))

    @property
    def hides_nothing(self) -> bool:
        return self.clear_mask is not None and self.clear_mask._node == self.mask._node

    @hides_nothing.setter
    def hides_nothing(self, value: bool) -> None:
        self.clear_mask = self.mask.copy() if value else None

    def copy(self) -> _Parts:
        made = _Parts(self.data.copy(), self.mask.copy(), self.fill, self.was_clear)
        made.hardness = self.hardness  # which is never changed in place
        made.clear_mask, made.fill_source = self.clear_mask, self.fill_source
        return made

    def cast(self, dtype: Any) -> Array:
        return of_parts([cast(self.data, dtype), *self.arrays[1:]], self.fill, self.was_clear)

    def known_axes(self) -> tuple[Axis, ...]:
        return known_axes(self.data)

    def whole(self, *, as_array: bool = False) -> Deferred:
        # This builds no array: each step of a compute calls it, and would find a new size to count.
        mask = np.ma.nomask if self.hides_nothing else self.mask
        fill = self.fill if self.fill_source is None else self.checked_fill()
        return Deferred(_computed, self.data, mask, fill, self.hardness)

    def checked_fill(self) -> Any:
        """Return the fill value as an array that a compute corrects, if it can."""
        if not is_recorded(self.mask) or not self.mask._is_counted:
            return self.fill
        if self._checked_fill is None or self._checked_fill[0] != self._node:
            x = _core.backed(MaskedArray, self.copy())
            self._checked_fill = self._node, with_fallback(_fill_array(x), _fill_array, (x,))
        return self._checked_fill[1]


def _part(name: str, doc: str) -> Any:
    def assign(x: Array, value: Any) -> None:
        setattr(x._backing, name, value)
        x._alternative = x._alternative if name in ("was_clear", "hides_nothing") else None

    return property(operator.attrgetter(f"_backing.{name}"), assign, doc=doc)


# All methods of Array keep the mask, which their annotations cannot express. Type checkers accept a
# class with an unknown base wherever an Array is expected.
_ARRAY: Any = Array


class MaskedArray(_ARRAY, Masked):  # type: ignore[misc]
    """A lazy array in which some elements are marked as missing.

    It consists of two ordinary arrays, `data` and `mask`, and computes to a `numpy.ma.MaskedArray`.
    It has the operators and methods of `Array`. For functions that cannot keep a mask, such as
    Fourier transforms, call `filled` or `compressed` first. `masked_array` is the usual way to
    create one.

    Parameters
    ----------
    data : array_like
        The elements, without a mask.
    mask : array_like of bool, default False
        True where an element is missing. It is broadcast to the shape of `data`.
    fill_value : scalar, optional
        The default of `filled`. If you omit it, NumPy's default for the dtype is used.

    Notes
    -----
    Dask has no such class: its masked arrays are ordinary arrays with masked chunks. As there,
    `isinstance(x, Array)` is true.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.ma.masked_less(da.asarray([-1, 2, 4]), 0)
    >>> x.mask.compute()
    array([ True, False, False])
    >>> float(x.mean())
    3.0
    """

    if not TYPE_CHECKING:  # mypy would take the properties for missing slots
        __slots__ = ()
    __array_priority__ = 16  # above that of NumPy's masked arrays

    data: Array = _part("data", "The elements, without the mask.")
    mask: Array = _part("mask", "An array that is true where an element is missing.")
    _fill: Any = _part("fill", "The fill value, or None for NumPy's default.")
    _fill_source: Any = _part("fill_source", "The function from which the fill value is, or None.")
    _hardness: Any = _part("hardness", "An array that is true where the mask is hard, or None.")
    _was_clear: int = _part("was_clear", "0, PRESUMED, DERIVED or CLEAR.")
    _hides_nothing: bool = _part("hides_nothing", "Whether no element can be missing.")

    def __new__(cls, data: Any, mask: Any = False, fill_value: Any = None) -> Self:
        data = expression_of(asarray(data), "masked_array").copy()
        made: Self = _core.backed(cls, _Parts(data, _spread(mask, data)))
        made.fill_value = fill_value
        return made

    def _hardened(self, hardness: Any) -> Self:
        """Set the hardness of a new array, and return the array. None stands for a soft mask."""
        self._hardness = None if hardness is None else _spread(hardness, self.data)
        return self

    def _hardness_array(self) -> Any:
        return _spread(False, self.data) if self._hardness is None else self._hardness

    def _view(self, data: Any, mask: Any) -> MaskedArray:
        """Like `like`, but the result has the hardness too, which is broadcast to `data`."""
        return self.like(data, mask)._hardened(self._hardness)

    def _with_parts(self, change: Callable[[Any], Any]) -> MaskedArray:
        """Apply `change` to each of the arrays that this one consists of."""
        parts = list(map(change, self._backing.arrays))
        made = of_parts(parts, self._fill, self._was_clear)
        made._hides_nothing = self._hides_nothing and not has_mask(parts[0])
        made._fill_source = self._fill_source
        return made

    def _with_fill(self, fill: Any, source: FillSource | None) -> MaskedArray:
        made = of_parts(self._backing.arrays, fill, self._was_clear)
        made._fill_source = source
        return made

    def _confirmed_clear(self, fill_value: Any) -> MaskedArray:
        """The same elements, for a compute that starts again if a function masks one of them."""
        made = MaskedArray(self.data, nowhere(self.data))
        with contextlib.suppress(TypeError):  # the fill value may be that of another function
            made.fill_value = fill_value
        made._was_clear, made._hides_nothing = CLEAR, True
        return made

    def _unmasked(self) -> Any:
        """The elements for a function that knows no masks. Its compute fails if one is masked."""
        if self._was_clear == CLEAR or self._hides_nothing:
            return self.data
        return marshal.apply(_run_unmask, [self], [(self.dtype, self.chunks)])[0]

    @property
    def fill_value(self) -> Any:
        """The value that `filled` uses by default. You can assign to it."""
        return (
            np.ma.masked_array(0, dtype=self.dtype).fill_value if self._fill is None else self._fill
        )

    @fill_value.setter
    def fill_value(self, value: Any) -> None:
        if isinstance(value, _core.Array) or np.ndim(value) > 0:
            raise ValueError("a fill value must be a scalar")
        self._fill_source = None
        try:
            self._fill = None if value is None else constant(value, self.dtype)[()]
        except (OverflowError, ValueError) as error:
            raise TypeError(f"{value!r} is not a valid fill value for {self.dtype}") from error

    def like(self, data: Any, mask: Any) -> MaskedArray:
        """Return a masked array with other elements and the fill value of this one.

        Parameters
        ----------
        data : Array
            The elements. If their dtype cannot hold the fill value, its default is used.
        mask : array_like of bool
            True where an element is missing.

        Returns
        -------
        MaskedArray
            The new array.
        """
        made = _like(data, mask, self._fill, self._was_clear)
        made._fill_source = self._fill_source
        return made

    def filled(self, fill_value: Any = None) -> Array:
        """Replace the missing elements by a value.

        Parameters
        ----------
        fill_value : scalar or array_like, optional
            The replacement. The default is the attribute `fill_value`.

        Returns
        -------
        Array
            An array without a mask.
        """
        if fill_value is None and self._fill_source == MIXED:
            raise ValueError("filled: the chunks have different fill values; pass the one to use")
        value = self.fill_value if fill_value is None else fill_value
        if fill_value is not None and np.isscalar(value):
            value = MaskedArray(self.data, False, value).fill_value  # which checks it
        made: Array = internal.where(self.mask, asarray(value).astype(self.dtype), self.data)
        is_declared = fill_value is None and self._fill_source is not None
        if is_declared and is_recorded(made) and made._is_counted:
            return with_fallback(made, MaskedArray.filled, (self,))
        return made

    def compressed(self) -> Array:
        """Return the elements that are not missing.

        Returns
        -------
        Array
            A one-dimensional array without a mask.
        """
        return self.data[~self.mask]

    def count(self, axis: Any = None, keepdims: bool = False) -> Array:
        """Count the elements that are not missing along the given axes.

        Parameters
        ----------
        axis : int or tuple of int, optional
            The axes to reduce. The default is all axes.
        keepdims : bool, default False
            Keep the reduced axes in the result, with length 1.

        Returns
        -------
        Array
            The counts.
        """
        return (~self.mask).sum(axis, keepdims=keepdims)

    def astype(self, dtype: Any, **options: Any) -> MaskedArray:
        """Cast the elements to another dtype, and keep the mask.

        Parameters
        ----------
        dtype : dtype
            Dtype of the result.
        **options
            Options of `Array.astype`.

        Returns
        -------
        MaskedArray
            The cast array.
        """
        if has_grid(data := self.data.astype(dtype, **options)):
            return self._as_tasks().cast(data.dtype)  # type: ignore[no-any-return]
        made = self._view(data, self.mask)
        made._hides_nothing = self._hides_nothing
        return made

    def store(self, target: Any, **options: Any) -> Any:
        """Compute the array and write it into a target that can hold a mask.

        Parameters
        ----------
        target : object
            An object that supports slice assignment, such as a NumPy masked array or a variable of
            netCDF4.
        **options
            Options of `tessera.array.store`.

        Returns
        -------
        None, Delayed or MaskedArray
            What `tessera.array.store` returns.
        """
        return tessera.array.store(self, target, **options)

    def delayed(self) -> Delayed:
        """Return the whole array as one delayed value.

        Returns
        -------
        Delayed
            A value that computes to the result of `compute`.
        """
        return Delayed(_computed, self.data, self.mask, self._fill, self._hardness)

    def __bool__(self) -> bool:
        return bool(self.data if self.ndim else self.filled(0))  # only `masked` itself is false

    def __int__(self) -> int:
        return int(self.reshape(()).compute())

    def __float__(self) -> float:
        return float(self.astype(float).filled(np.nan))

    def __repr__(self) -> str:
        return f"masked {self.data!r}"

    if TYPE_CHECKING:

        def _operate(self, other: Any) -> MaskedArray: ...

        __add__ = __radd__ = __sub__ = __rsub__ = __mul__ = __rmul__ = _operate
        __truediv__ = __rtruediv__ = __floordiv__ = __rfloordiv__ = __mod__ = __rmod__ = _operate
        __pow__ = __rpow__ = __and__ = __rand__ = __or__ = __ror__ = _operate
        __xor__ = __rxor__ = __lshift__ = __rlshift__ = __rshift__ = __rrshift__ = _operate
        __matmul__ = __rmatmul__ = __lt__ = __le__ = __gt__ = __ge__ = _operate

        __getitem__ = _operate


def _cast_fill(fill: Any, dtype: np.dtype[Any]) -> Any:
    """Return a fill value for another dtype, or None if that cannot hold it."""
    kinds = fill.dtype.kind + dtype.kind
    is_truth = kinds[0] in "iuf" and kinds[1] == "b"
    return fill.astype(dtype) if is_truth or kinds in ("mf", "Mf") else cast_exactly(fill, dtype)


def _like(data: Any, mask: Any, fill: Any, was_clear: int) -> MaskedArray:
    own = None if fill is None else _cast_fill(np.asarray(fill), data.dtype)
    made = MaskedArray(data, mask, own)
    made._was_clear = was_clear
    return made


def of_parts(parts: Sequence[Any], fill: Any, was_clear: int) -> MaskedArray:
    """Return the masked array that consists of elements, a mask and possibly a hardness."""
    data, mask, *hardness = parts
    if has_mask(data):  # a function has returned a mask that it had not declared
        data, mask = data.data, data.mask | data_of(mask)
    return _like(data, mask, fill, was_clear)._hardened(hardness[0] if hardness else None)


def are_known_to_differ(x: Any, y: Any) -> bool:
    """Compare two shapes. Unknown sizes are left to the compute, which may find other ones."""
    if getattr(x, "_is_counted", True) and getattr(y, "_is_counted", True):
        return bool(internal.shape(x) != internal.shape(y))
    return np.ndim(x) != np.ndim(y)


def has_only_masks(values: Any) -> bool:
    """Whether some of the values are masked, and none needs a grid."""
    return need_of(values) == MASKS


def may_have_mask(x: Any) -> bool:
    """Whether `x` is masked, or comes from a function that may return a mask after all."""
    return has_mask(x) or (is_recorded(x) and x._is_counted)


def _mask_of(x: Any) -> Array:
    return masked(x).mask


def nowhere(x: Any) -> Any:
    """Return a mask that is false, but reads `x`. Only a function that runs can show its mask."""
    return (x != x) & False


def presumed_clear(x: Any) -> Any:
    """Return a masked array whose mask has to be looked at, even if its sources hide nothing."""
    if not isinstance(x, MaskedArray) or x._was_clear != CLEAR:
        return x
    made = x.copy()
    made._was_clear = PRESUMED
    return made


def hide_nothing(values: Any) -> bool:
    """Whether no element of the arrays among these values can be missing."""
    return all(
        isinstance(x, MaskedArray) and x._hides_nothing
        for x in leaves(values, (_core.Array, np.ndarray))
        if may_have_mask(x)
    )


def _with_possible_mask(x: Array) -> MaskedArray:
    """Split the result of a function, which may turn out to have a mask that it has not declared."""
    made = MaskedArray(with_fallback(x, data_of, (x,)), with_fallback(nowhere(x), _mask_of, (x,)))
    made._was_clear = PRESUMED
    return made


def masked(x: Any) -> MaskedArray:
    """Anything as a masked array."""
    if isinstance(x, np.ma.MaskedArray):
        return masked_of_numpy(x, asarray)
    x = asarray(x) if is_container(x) else x
    if isinstance(x, (list, tuple)) and leaves(x, (MaskedArray, np.ma.MaskedArray)):
        x = internal.stack([masked(part) for part in x])
    if isinstance(x, MaskedArray):
        return x
    if may_have_mask(x):
        return _with_possible_mask(x)
    made = MaskedArray(x)
    made._was_clear = CLEAR
    return made


def data_of(x: Any) -> Any:
    """An operand without its mask."""
    if x is np.ma.masked:
        return False
    return masked(x).data if may_have_mask(x) else x
