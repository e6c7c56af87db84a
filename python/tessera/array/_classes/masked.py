# SPDX-License-Identifier: Apache-2.0
"""A masked array is two arrays, of elements and of bool. So its operations are fused, and run on
workers without Python, as all others do."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.delayed import Delayed
from tessera._graph.visualize import graph_of
from tessera._serialize.registry import registered
from tessera._util import hooks, mode
from tessera._util.nested import leaves
from tessera.array._base.adapt import JOINING, MOVING, PRODUCTS, Masked, MaskError, has_mask
from tessera.array._base.dtypes import cast_exactly, constant
from tessera.array._base.missing import attribute_error
from tessera.array._classes import protocol
from tessera.array._classes.array import METHODS, Array
from tessera.array._classes.operators import COMPARISONS, OPERATORS, SIGNS
from tessera.array._functions import marshal
from tessera.array._functions.apply import Task
from tessera.array._ops.apply.foreign_ufuncs import apply_foreign, is_foreign
from tessera.array._ops.convert import WEAK, asarray, is_operand, unusual_operand

da = hooks.array

# Results of these are masked where they are not defined.
DIVIDING = ("divide", "floor_divide", "fmod", "remainder")
PARTIAL = (*DIVIDING, "acos", "acosh", "asin", "atanh", "log", "log10", "log2", "power", "sqrt")

# The operators of numpy.ma that leave the first operand's elements under the mask.
PRESERVING = ("add", "subtract", "multiply", "divide", "floor_divide", "power")
CONVERTING = ("array", "asanyarray", "asarray", "from_array")

OF_DATA = (
    *("shape", "ndim", "size", "dtype", "itemsize", "nbytes"),
    *("chunks", "chunksize", "numblocks", "npartitions"),
)


# Values of `_was_clear`, with which functions that know no masks take a masked array. It is CLEAR
# if it is made only of NumPy's masked arrays in which nothing was masked. It is PRESUMED clear if
# its mask comes from a file or a function: netCDF4 returns masked arrays for every variable.
PRESUMED, CLEAR = 1, 2


@registered
def _run_unmask(task: Task) -> list[Any]:
    if np.ma.is_masked(task.blocks[0]):
        raise MaskError(
            "a function that does not support masked arrays got masked elements; pass "
            "x.filled(value) instead"
        )
    return [task.blocks[0].data]


def _computed(data: Any, mask: Any, fill_value: Any) -> Any:
    made: Any = np.ma.masked_array(data, mask, fill_value=fill_value)
    return made if made.ndim > 0 else made[()]


# Type checkers accept a class with an unknown base wherever an Array is expected, as isinstance()
# does.
_UNTYPED: Any = object


class MaskedArray(Masked, _UNTYPED):  # type: ignore[misc]
    """A lazy array in which some elements are marked as missing.

    It consists of two ordinary arrays, `data` and `mask`, and computes to a `numpy.ma.MaskedArray`.
    It supports operators, element-wise functions, reductions, matrix products, indexing, joining
    and changes of shape. For other functions, call `filled` or `compressed` first. `masked_array`
    is the usual way to create one.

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

    __slots__ = ("_fill", "_was_clear", "data", "mask")
    __array_priority__ = 16  # above that of NumPy's masked arrays
    __hash__ = None  # type: ignore[assignment]

    def __init__(self, data: Any, mask: Any = False, fill_value: Any = None) -> None:
        self.data = asarray(data).copy()
        self.mask: Array = da.broadcast_to(asarray(mask, bool), self.shape).rechunk(self.chunks)
        self.fill_value = fill_value
        self._was_clear = 0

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
        fill = None if self._fill is None else cast_exactly(np.asarray(self._fill), data.dtype)
        made = MaskedArray(data, mask, fill)
        made._was_clear = self._was_clear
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
        value = self.fill_value if fill_value is None else fill_value
        if fill_value is not None and np.isscalar(value):
            value = MaskedArray(self.data, False, value).fill_value  # which checks it
        made: Array = da.where(self.mask, asarray(value).astype(self.dtype), self.data)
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
        return self.like(self.data.astype(dtype, **options), self.mask)

    def delayed(self) -> Delayed:
        """Return the whole array as one delayed value.

        Returns
        -------
        Delayed
            A value that computes to the result of `compute`.
        """
        return Delayed(_computed, self.data, self.mask, self._fill)

    def compute(self, **options: Any) -> Any:
        """Compute the elements and the mask.

        Parameters
        ----------
        **options
            The options of `Array.compute`.

        Returns
        -------
        numpy.ma.MaskedArray or scalar
            The result. An array without axes gives a scalar or `numpy.ma.masked`.
        """
        return self.delayed().compute(**options)

    def persist(self, **options: Any) -> Any:
        """Compute the elements and the mask, and keep their chunks for later computes.

        Parameters
        ----------
        **options
            The options of `Array.compute`.

        Returns
        -------
        MaskedArray
            An array that reads the stored result.
        """
        return da.persist(self, **options)[0]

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

    def __copy__(self) -> MaskedArray:
        return self.like(self.data, self.mask)

    def __getattr__(self, name: str) -> Any:
        if name in OF_DATA:
            return getattr(self.data, name)
        if name in ("T", "mT"):
            return self.like(getattr(self.data, name), getattr(self.mask, name))
        if name in ("real", "imag"):
            return self.like(getattr(self.data, name), self.mask)
        if name in (*MOVING, "copy", "flatten") and hasattr(self.data, name):
            return lambda *args, **options: self.like(
                *(getattr(x, name)(*args, **options) for x in (self.data, self.mask))
            )
        if name in METHODS:
            return lambda *args, **options: getattr(da, name)(self, *args, **options)
        if name.startswith("__dask_"):
            return hooks.dask_protocol.attribute_of_array(self, name)
        if name in ("map_blocks", "map_overlap"):
            return partial(getattr(da.Array, name), self)
        if name == "dask":
            return graph_of(self)
        if name == "name":
            return f"masked-{self.data.name}-{self.mask.name}"
        if name == "_meta":
            return np.ma.masked_array(self.data._meta, fill_value=self._fill)
        if not name.startswith("_") and self._was_clear and hasattr(da.Array, name):
            return getattr(self._unmasked(), name)
        raise attribute_error("a masked array", name, (*dir(type(self)), *OF_DATA, *METHODS))

    def __getitem__(self, key: Any) -> MaskedArray:
        return self.like(self.data[_index(key)], self.mask[_index(key)])

    def __setitem__(self, key: Any, value: Any) -> None:
        key, data, mask = _index(key), self.data.copy(), self.mask.copy()
        if value is not np.ma.masked:
            data[key] = data_of(value)
        mask[key] = masked(value).mask
        self.data, self.mask = data, mask
        self._was_clear = clearness(self, value)

    def __len__(self) -> int:
        return len(self.data)

    def __iter__(self) -> Iterator[MaskedArray]:
        return (self[i] for i in range(len(self)))

    def __bool__(self) -> bool:
        return bool(self.filled(0))

    def __int__(self) -> int:
        return int(self.reshape(()).compute())

    def __float__(self) -> float:
        return float(self.astype(float).filled(np.nan))

    def __repr__(self) -> str:
        return f"masked {self.data!r}"

    if TYPE_CHECKING:  # the operators are added at the end of this module

        def _operate(self, other: Any) -> MaskedArray: ...

        __add__ = __radd__ = __sub__ = __rsub__ = __mul__ = __rmul__ = _operate
        __truediv__ = __rtruediv__ = __floordiv__ = __rfloordiv__ = __mod__ = __rmod__ = _operate
        __pow__ = __rpow__ = __and__ = __rand__ = __or__ = __ror__ = _operate
        __xor__ = __rxor__ = __lshift__ = __rlshift__ = __rshift__ = __rrshift__ = _operate
        __matmul__ = __rmatmul__ = __lt__ = __le__ = __gt__ = __ge__ = _operate

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Any:
        return np.asanyarray(self.compute(), dtype)

    def __array_ufunc__(self, ufunc: np.ufunc, method: str, *inputs: Any, **options: Any) -> Any:
        if is_foreign(ufunc):
            if method != "__call__" or ufunc.signature:
                return NotImplemented
            # The representation of a ufunc cannot be mistaken for the name of a NumPy function.
            return apply(repr(ufunc), partial(apply_foreign, ufunc, method), inputs, options)
        found = getattr(getattr(da, ufunc.__name__, None), method, None)
        return NotImplemented if found is None else found(*inputs, **options)

    def __array_function__(self, function: Any, types: Any, args: Any, options: Any) -> Any:
        return protocol.apply_function(function, set(types) - {MaskedArray}, args, options)


def clearness(*values: Any) -> int:
    """The lowest `_was_clear` of the masked arrays among the values."""
    found = leaves(values, (MaskedArray, np.ma.MaskedArray))
    each = (
        x._was_clear if isinstance(x, MaskedArray) else CLEAR * (not np.ma.is_masked(x))
        for x in found
    )
    return min(each, default=CLEAR)


def _of_numpy(x: Any, convert: Callable[[Any], Any]) -> MaskedArray:
    data = convert(np.asarray(x))
    made = MaskedArray(data, np.ma.getmask(x) if np.ma.is_masked(x) else False)
    if x is not np.ma.masked and x.fill_value != made.fill_value:
        made.fill_value = x.fill_value
    made._was_clear = clearness(x)
    return made


def masked(x: Any) -> MaskedArray:
    """Anything as a masked array."""
    if isinstance(x, np.ma.MaskedArray):
        return _of_numpy(x, asarray)
    if isinstance(x, (list, tuple)) and leaves(x, (MaskedArray, np.ma.MaskedArray)):
        x = da.stack([masked(part) for part in x])
    if isinstance(x, MaskedArray):
        return x
    made = MaskedArray(x)
    made._was_clear = CLEAR
    return made


def data_of(x: Any) -> Any:
    """An operand without its mask."""
    return False if x is np.ma.masked else masked(x).data if has_mask(x) else x


def _index(key: Any) -> Any:
    """A condition that is missing does not hold. Dask ignores its mask."""
    if isinstance(key, tuple):
        return tuple(map(_index, key))
    if mode.is_dask and has_mask(key):
        return data_of(key)
    return masked(key).filled(False) if has_mask(key) and key.dtype == bool else key


def _of_elements(name: str, function: Any, args: Any, options: dict[str, Any]) -> Any:
    made = function(
        *map(data_of, args),
        **{key: x if key == "out" else data_of(x) for key, x in options.items()},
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
        tuple(first.like(x, mask) for x in made)
        if isinstance(made, tuple)
        else first.like(made, mask)
    )


def _reduced(name: str, function: Any, x: MaskedArray, args: Any, options: dict[str, Any]) -> Any:
    options = dict(zip(function.__code__.co_varnames[1:], args, strict=False)) | options
    options["where"] = there = ~x.mask & options.get("where", True)
    plain = name.removeprefix("nan")
    if plain in ("min", "max"):
        options.setdefault(
            "initial", np.inf if plain == "min" else 0 if x.dtype == bool else -np.inf
        )
        there = there if plain == name else there & ~da.isnan(x.data)
    made = function(x.data, **options)
    if plain in ("argmin", "argmax", "count_nonzero"):
        return da.maximum(made, 0)
    count = da.sum(there, options.get("axis"), keepdims=options.get("keepdims", False))
    return x.like(made, count <= max(options.get("correction") or options.get("ddof", 0), 0))


def _multiplied(function: Any, args: Any, options: dict[str, Any]) -> MaskedArray:
    """Sums of the products whose factors are both there; missing where there is none."""
    x, y = masked(args[0]), masked(args[1])
    pairs = function(*((~one.mask).astype("float32") for one in (x, y)), *args[2:], **options)
    return x.like(function(x.filled(0), y.filled(0), *args[2:], **options), pairs == 0)


def _differences(x: MaskedArray, n: int = 1, axis: int = -1) -> MaskedArray:
    windows = da.lib.stride_tricks.sliding_window_view(x.mask, n + 1, axis)
    return x.like(da.diff(x.data, n, axis), windows.any(-1))


def _chosen(condition: Any, x: Any = None, y: Any = None) -> Any:
    holds = masked(condition)
    if x is None or y is None:
        return da.where(holds.filled(0), x, y)
    masks = (False if type(one) in WEAK else masked(one).mask for one in (x, y))
    return MaskedArray(
        da.where(holds.data, data_of(x), data_of(y)), da.where(holds.data, *masks) | holds.mask
    )


def apply(name: str, function: Any, args: Any, options: dict[str, Any]) -> Any:
    """`function`, which knows no masks, of arguments that have some."""
    is_clear = clearness(args, options)
    if options.get("out") is not None:
        if is_clear:
            return function(*args, **options)
        raise TypeError(f"{name}: out= cannot be used with masked arrays")
    made = _apply(name, function, args, options)
    for part in leaves(made, MaskedArray):
        part._was_clear = is_clear
    return made


def _moved(name: str, function: Any, x: Any, args: Any, options: dict[str, Any]) -> Any:
    if not has_mask(x) and not isinstance(x, (list, tuple)):
        return function(x, *args, **options)  # which refuses masked indices
    if name in CONVERTING and isinstance(x, np.ndarray):
        return _of_numpy(x, lambda data: function(data, *args, **options))
    whole = masked(x)
    data = function(whole.data, *args, **options)
    if name in CONVERTING:  # whose dtype is not for the mask
        return whole.like(data, whole.mask.reshape(data.shape))
    return whole.like(data, function(whole.mask, *args, **options))


def _apply(name: str, function: Any, args: Any, options: dict[str, Any]) -> Any:
    first, *rest = args
    if name == "where":
        return _chosen(*args, **options)
    if name in JOINING:
        parts = [masked(part) for part in first]
        return parts[0].like(
            function([x.data for x in parts], *rest, **options),
            function(
                [x.mask for x in parts],
                *rest,
                **{k: options[k] for k in options.keys() - {"dtype"}},
            ),
        )
    if name in MOVING:
        return _moved(name, function, first, rest, options)
    if name in (*_core.REDUCTIONS, "median"):
        return _reduced(name, function, masked(first), rest, options)
    if name == "diff":
        return _differences(masked(first), *rest, **options)
    if name in PRODUCTS:
        return _multiplied(function, args, options)
    if name in ("cumsum", "cumprod"):
        x = masked(first)
        made = function(x.filled(name == "cumprod"), *rest, **options)
        return x.like(made, x.mask.reshape(made.shape))
    if name in ("ndim", "shape", "size"):
        return function(data_of(first), *rest, **options)
    return _of_elements(name, function, args, options)


def operate(name: str, *operands: Any) -> Any:
    """The operator of the operation `name`, where an operand is masked."""
    made = getattr(da, name)(*operands)
    if name not in PRESERVING or made._was_clear == CLEAR:
        return made
    before = asarray(data_of(operands[0])).astype(made.dtype)
    return made.like(da.where(made.mask, before, made.data), made.mask)


def _operator(name: str, order: int) -> Callable[..., Any]:
    def method(*operands: Any) -> Any:
        known = [x if is_operand(x) or has_mask(x) else unusual_operand(x) for x in operands]
        is_unknown = any(x is NotImplemented for x in known)
        return NotImplemented if is_unknown else operate(name, *known[::order])

    return method


for _sign, _name in (OPERATORS | COMPARISONS | SIGNS).items():
    setattr(MaskedArray, f"__{_sign}__", _operator(_name, 1))
for _sign, _name in OPERATORS.items():
    setattr(MaskedArray, f"__r{_sign}__", _operator(_name, -1))
