# SPDX-License-Identifier: Apache-2.0
"""A masked array is two arrays, of elements and of bool. So its operations are fused, and run on
workers without Python, as all others do. A third array tells where the mask is hard, unless it is
known to be soft."""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Self

import numpy as np

import tessera.array as da
from tessera import _core
from tessera._graph.collections import Backing, has_grid
from tessera._graph.delayed import Delayed
from tessera._graph.task_graph import Deferred
from tessera._serialize.registry import registered
from tessera._serialize.tokens import tokenize
from tessera._util import policy
from tessera._util.nested import leaves, mapped
from tessera.array._base.adapt import MASKS, Masked, MaskError, become, has_mask, need_of
from tessera.array._base.calls import make
from tessera.array._base.dtypes import cast_exactly, constant
from tessera.array._base.encoded import cast
from tessera.array._base.mask_flags import CLEAR, clearness
from tessera.array._classes.array import Array
from tessera.array._classes.dispatch import dispatch, where_with_masks
from tessera.array._classes.display import known_axes
from tessera.array._functions import marshal
from tessera.array._functions.apply import Task
from tessera.array._functions.layouts import Axis
from tessera.array._ops.convert import (
    WEAK,
    asarray,
    expression_of,
    is_container,
    masked_of_numpy,
    without_mask,
)
from tessera.array._ops.elementwise.table import FUNCTIONS, assigned_to_out
from tessera.array._ops.indexing.keys import warn_of_masked_condition

# Results of these are masked where they are not defined.
DIVIDING = ("divide", "floor_divide", "fmod", "remainder")
PARTIAL = (*DIVIDING, "acos", "acosh", "asin", "atanh", "log", "log10", "log2", "power", "sqrt")

# The operators of numpy.ma that leave the first operand's elements under the mask.
PRESERVING = ("add", "subtract", "multiply", "divide", "floor_divide", "power")
PRODUCTS = ("dot", "matmul", "outer", "tensordot")
UNMASKING = ("histogram", "linalg.", "stats.")  # their formulas assume that nothing is missing
ASSIGNING = ("assign", "put", "put_along_axis", "setitem")
OF_ELEMENTS = {*FUNCTIONS, "around", "isclose", "nan_to_num", "ufunc"}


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
    made = np.ma.masked_array(data, mask, fill_value=fill_value, hard_mask=is_hard)
    return made if made.ndim > 0 else made[()]


def _spread(truths: Any, data: Array) -> Array:
    """Return a new array of bool with the shape and the chunks of `data`."""
    made = expression_of(asarray(truths, bool), "masked_array").copy()
    if not data._is_counted and not made.ndim:
        made = da.zeros_like(data, bool) | made
    elif (data._is_counted or made._is_counted) and made.chunks != data.chunks:
        made = da.broadcast_to(made, data.shape).rechunk(data.chunks)
    return made


class _Parts(Backing):
    """The backing of a masked array."""

    hardness: Array | None = None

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

    def copy(self) -> _Parts:
        made = _Parts(self.data.copy(), self.mask.copy(), self.fill, self.was_clear)
        made.hardness = self.hardness  # which is never changed in place
        return made

    def cast(self, dtype: Any) -> Array:
        return of_parts([cast(self.data, dtype), *self.arrays[1:]], self.fill, self.was_clear)

    def known_axes(self) -> tuple[Axis, ...]:
        return known_axes(self.data)

    def whole(self, *, as_array: bool = False) -> Deferred:
        # This builds no array: each step of a compute calls it, and would find a new size to count.
        return Deferred(_computed, self.data, self.mask, self.fill, self.hardness)


def _part(name: str, doc: str) -> Any:
    def assign(x: Array, value: Any) -> None:
        setattr(x._backing, name, value)
        x._alternative = x._alternative if name == "was_clear" else None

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
    _hardness: Any = _part("hardness", "An array that is true where the mask is hard, or None.")
    _was_clear: int = _part("was_clear", "0, PRESUMED or CLEAR.")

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
        return of_parts(list(map(change, self._backing.arrays)), self._fill, self._was_clear)

    def _unmasked(self) -> Any:
        """The elements for a function that knows no masks. Its compute fails if one is masked."""
        if self._was_clear == CLEAR:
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
        return _like(data, mask, self._fill, self._was_clear)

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
        value = self.fill_value if fill_value is None else fill_value
        if fill_value is not None and np.isscalar(value):
            value = MaskedArray(self.data, False, value).fill_value  # which checks it
        made: Array = where_with_masks(self.mask, asarray(value).astype(self.dtype), self.data)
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
        return self._view(data, self.mask)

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
        return da.store(self, target, **options)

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


def _like(data: Any, mask: Any, fill: Any, was_clear: int) -> MaskedArray:
    made = MaskedArray(
        data, mask, None if fill is None else cast_exactly(np.asarray(fill), data.dtype)
    )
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
        return bool(da.shape(x) != da.shape(y))
    return np.ndim(x) != np.ndim(y)


def has_only_masks(values: Any) -> bool:
    """Whether some of the values are masked, and none needs a grid."""
    return need_of(values) == MASKS


def masked(x: Any) -> MaskedArray:
    """Anything as a masked array."""
    if isinstance(x, np.ma.MaskedArray):
        return masked_of_numpy(x, asarray)
    x = asarray(x) if is_container(x) else x
    if isinstance(x, (list, tuple)) and leaves(x, (MaskedArray, np.ma.MaskedArray)):
        x = da.stack([masked(part) for part in x])
    if isinstance(x, MaskedArray):
        return x
    made = MaskedArray(x)
    made._was_clear = CLEAR
    return made


def data_of(x: Any) -> Any:
    """An operand without its mask."""
    if x is np.ma.masked:
        return False
    return masked(x).data if has_mask(x) else x


def as_index(x: Any) -> Any:
    """Remove the mask of an index. A condition that is missing does not hold."""
    if not isinstance(x, MaskedArray):
        return x
    if policy.ignores_index_masks:
        return x.data
    if x.dtype != bool:
        return without_mask(x, "x[…]")
    warn_of_masked_condition()
    return x.filled(False)


def _protected(old: MaskedArray, new: MaskedArray) -> MaskedArray:
    """Undo an assignment where the mask is hard, and the element was or has become missing."""
    is_kept = old._hardness & (old.mask | new.mask)
    made = old._view(where_with_masks(is_kept, old.data, new.data), new.mask | is_kept)
    made._was_clear = new._was_clear
    return made


def moved(name: str, letters: str, args: Any) -> Any:
    """Apply an operation that only moves elements to the data and to the masks.

    `letters` is its row of SIGNATURES in array/_encodings/moves.py.
    """
    pairs = [
        (x if letter in "xXv" else mapped(as_index, x), letter in "xXv")
        for x, letter in zip(args, letters, strict=True)
    ]

    def call(part: Callable[[Any], Any]) -> Any:
        return getattr(make, name)(*(mapped(part, x) if moves else x for x, moves in pairs))

    if not (found := leaves(pairs, MaskedArray)):
        return call(data_of)

    def joined(data: Array, mask: Array, hardness: Array | None = None) -> Any:
        made = found[0].like(data, mask)._hardened(hardness)
        made._was_clear = clearness(*found)
        may_reset = letters[0] == "X" and policy.resets_fill_values
        if may_reset and len({repr(x.fill_value) for x in found}) > 1:
            made.fill_value = None
        return made

    parts = [call(data_of), call(lambda x: masked(x).mask)]
    if name in ASSIGNING:
        is_soft = getattr(args[0], "_hardness", None) is None
        return joined(*parts) if is_soft else _protected(args[0], joined(*parts))
    if any(x._hardness is not None for x in found):
        parts.append(call(lambda x: masked(x)._hardness_array()))
    return tuple(map(joined, *parts)) if type(parts[0]) is tuple else joined(*parts)


def _assign(function: Any, x: Any, key: Any, value: Any) -> None:
    if value is np.ma.masked:  # NumPy leaves the elements as they are
        made: Any = masked(x).copy()
        (mask := made.mask)[key] = True
        made.mask, made._was_clear = mask, 0
        become(x, made)
    else:
        stays_plain = not has_mask(x) and has_mask(value) and clearness(value) == CLEAR
        function(x, key, data_of(value) if stays_plain else value)


def _of_elements(name: str, function: Any, args: Any, options: dict[str, Any]) -> Any:
    args = [masked(x) if type(x) in (list, tuple) else x for x in args]
    made = dispatch(
        name, function, tuple(map(data_of, args)), {key: data_of(x) for key, x in options.items()}
    )
    first, *others = (masked(x) for x in (*args, *options.values()) if has_mask(x))
    mask = first.mask
    for other in others:
        mask = mask | other.mask
    if name in PARTIAL:
        mask = mask | ~da.isfinite(made)
    if name in DIVIDING:
        mask = mask | da.equal(data_of(args[1]), 0)
    return (
        tuple(first._view(x, mask) for x in made)
        if isinstance(made, tuple)
        else first._view(made, mask)
    )


def _reduced(name: str, function: Any, x: MaskedArray, args: Any, options: dict[str, Any]) -> Any:
    options = dict(zip(function.__code__.co_varnames[1:], args, strict=False)) | options
    options["where"] = there = ~x.mask & options.get("where", True)
    plain = name.removeprefix("nan")
    if plain in ("min", "max"):
        lowest = 0 if x.dtype == bool else -np.inf
        options.setdefault("initial", np.inf if plain == "min" else lowest)
        there = there if plain == name else there & ~da.isnan(x.data)
    made = function(x.data, **options)
    if plain in ("argmin", "argmax", "count_nonzero"):
        return da.maximum(made, 0)
    count = da.sum(there, options.get("axis"), keepdims=options.get("keepdims", False))
    mask = count <= max(options.get("correction") or options.get("ddof", 0), 0)
    keeps_fill = (
        name in ("var", "std") and not policy.resets_fill_values
    )  # as only these do in NumPy
    return x.like(made, mask) if keeps_fill else MaskedArray(made, mask)


def _multiplied(function: Any, args: Any, options: dict[str, Any]) -> MaskedArray:
    """Sums of the products whose factors are both there; missing where there is none."""
    x, y = masked(args[0]), masked(args[1])
    pairs = function(*((~one.mask).astype("float32") for one in (x, y)), *args[2:], **options)
    return MaskedArray(function(x.filled(0), y.filled(0), *args[2:], **options), pairs == 0)


def _chosen(condition: Any, x: Any = None, y: Any = None) -> Any:
    holds = masked(condition)
    if x is None or y is None:
        return da.where(holds.filled(0), data_of(x), data_of(y))
    masks = (False if type(one) in WEAK else masked(one).mask for one in (x, y))
    return MaskedArray(
        where_with_masks(holds.data, data_of(x), data_of(y)),
        da.where(holds.data, *masks) | holds.mask,
    )


def apply(name: str, function: Any, args: Any, options: dict[str, Any]) -> Any:
    """Call a public function, which knows no masks, with arguments that have some."""
    if name == "__setitem__":
        return _assign(function, *args)
    if name.startswith(UNMASKING):
        args, options = mapped(
            lambda x: without_mask(masked(x), name) if has_mask(x) else x, (args, options)
        )
        return function(*args, **options)
    if name == "isin":  # which ignores masks in NumPy too
        return function(*map(data_of, args), **options)
    is_reduction = name in (*_core.REDUCTIONS, "median")
    if not args or not (is_reduction or name in (*OF_ELEMENTS, *PRODUCTS, "cumsum", "cumprod")):
        return function(*args, **options)  # its operations come to array/_grid/primitives.py
    if (out := options.get("out")) is not None:
        rest = {key: x for key, x in options.items() if key != "out"}
        where = True if is_reduction else rest.pop("where", True)
        made = dispatch(name, function, args, rest)
        is_plain = clearness(args, options) == CLEAR and not leaves(out, MaskedArray)
        return assigned_to_out(name, data_of(made) if is_plain else made, out, where)
    if is_reduction:
        made = _reduced(name, function, masked(args[0]), args[1:], options)
    elif name == "where":
        made = _chosen(*args, **options)
    elif name in OF_ELEMENTS:
        made = _of_elements(name, function, args, options)
    elif name in PRODUCTS:
        made = _multiplied(function, args, options)
    else:
        x = masked(args[0])
        made = function(x.filled(name == "cumprod"), *args[1:], **options)
        made = MaskedArray(made, x.mask.reshape(made.shape))
    for part in leaves(made, MaskedArray):
        part._was_clear = clearness(args, options)
    return made


def operate(name: str, *operands: Any) -> Any:
    """The operator of the operation `name`, where an operand is masked."""
    made = getattr(da, name)(*operands)
    if name not in PRESERVING or made._was_clear == CLEAR:
        return made
    before = asarray(data_of(operands[0])).astype(made.dtype)
    return made._view(where_with_masks(made.mask, before, made.data), made.mask)
