# SPDX-License-Identifier: Apache-2.0
"""Recursive filters along an axis."""

from __future__ import annotations

import operator
from typing import TYPE_CHECKING, Any, NamedTuple, overload

import numpy as np
from numpy.lib.array_utils import normalize_axis_index

from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray, optional

if TYPE_CHECKING:
    from numpy.typing import ArrayLike, NDArray

    from tessera.array._classes.array import Array

FIR, IIR, SECTIONS = range(3)  # tess_filter_form
PAD_MODES = {"odd": 6, "even": 4, "constant": 2, None: 0}  # tess_pad_mode


class Filter(NamedTuple):
    """The coefficients of a filter as the engine takes them, and the dtype that they had."""

    form: int
    coefficients: tuple[float, ...]
    order: int
    dtype: np.dtype[Any]

    def result_dtype(self, *others: np.dtype[Any]) -> np.dtype[Any]:
        return np.result_type(self.dtype, *others, np.float32)


def _real(name: str, coefficients: ArrayLike) -> NDArray[Any]:
    values = np.atleast_1d(np.asarray(coefficients))
    if not np.can_cast(values.dtype, float):
        raise NotImplementedError(f"{name}: coefficients of dtype {values.dtype} are not supported")
    return values


def transfer_function(name: str, b: ArrayLike, a: ArrayLike) -> Filter:
    """Return the filter with a numerator and a denominator. `name` is for errors."""
    b, a = _real(name, b), _real(name, a)
    if b.ndim != 1 or a.ndim != 1 or b.size == 0 or a.size == 0:
        raise ValueError(f"{name}: b and a must be vectors that are not empty")
    if a[0] == 0:
        raise ValueError(f"{name}: a[0] must not be zero")
    rows = np.zeros((2, max(b.size, a.size)))
    rows[0, : b.size], rows[1, : a.size] = b, a
    form, values = (FIR, rows[0] / a[0]) if a.size == 1 else (IIR, rows.ravel())
    return Filter(form, tuple(values.tolist()), rows.shape[1] - 1, np.result_type(b, a))


def sections(name: str, sos: ArrayLike) -> Filter:
    """Return the filter with these second-order sections. `name` is for errors."""
    rows = np.atleast_2d(_real(name, sos))
    if rows.shape[1:] != (6,) or (rows[:, 3] != 1).any():
        raise ValueError(f"{name}: sos must have the shape (n, 6), and sos[:, 3] must be 1")
    return Filter(SECTIONS, tuple(map(float, rows.flat)), 2 * len(rows), rows.dtype)


def padding(name: str, padtype: str | None, padlen: int | None) -> tuple[int, int]:
    """Return the engine's mode and length of the padding."""
    number_of(f"{name}: padtype", padtype, list(PAD_MODES))
    if padtype is None:
        length = 0
    elif padlen is None:
        length = -1
    else:
        length = max(operator.index(padlen), 0)
    return PAD_MODES[padtype], length


def _forward(design: Filter, x: Array, axis: int, state: Array | None) -> Array:
    dtype = design.result_dtype(x.dtype, (x if state is None else state).dtype)
    return make.lfilter(x, design.form, design.coefficients, axis, state, dtype.name)


def _split_state(both: Array, axis: int, length: int) -> tuple[Array, Array]:
    before = (slice(None),) * (axis % both.ndim)
    return both[*before, :length], both[*before, length:]


def _both_ways(design: Filter, x: Array, axis: int, pad: tuple[int, int]) -> Array:
    if x.dtype.kind == "b" and pad[0] == PAD_MODES["odd"] and pad[1] != 0:
        x = x.astype(int)  # the dtype of the extension, which decides that of the result
    dtype = design.result_dtype(x.dtype, np.result_type(design.dtype, 1.0))
    return make.filtfilt(x, design.form, design.coefficients, axis, *pad, (), dtype.name)


@overload
def lfilter(b: ArrayLike, a: ArrayLike, x: Any, axis: int = -1, zi: None = None) -> Array: ...
@overload
def lfilter(
    b: ArrayLike, a: ArrayLike, x: Any, axis: int = -1, zi: ArrayLike = ...
) -> tuple[Array, Array]: ...
def lfilter(
    b: ArrayLike, a: ArrayLike, x: Any, axis: int = -1, zi: ArrayLike | None = None
) -> Array | tuple[Array, Array]:
    """Apply an IIR or FIR filter along an axis.

    Parameters
    ----------
    b, a : array_like
        The real coefficients of the numerator and the denominator. Lazy ones are computed at once.
    x : array_like
        The samples.
    axis : int, default -1
        The axis to filter along.
    zi : array_like, optional
        The initial state, with `max(len(a), len(b)) - 1` elements along `axis`. Its other axes have
        the sizes of `x`, or size 1. By default the filter starts at rest.

    Returns
    -------
    y : Array
        The filtered samples, in the common floating-point dtype of all arguments.
    zf : Array
        The final state. It is returned only if `zi` is given.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.signal.lfilter([1], [1, -0.5], da.ones(4, chunks=2)).compute()
    array([1.   , 1.5  , 1.75 , 1.875])
    """
    x = asarray(x)
    y = _forward(transfer_function("lfilter", b, a), x, axis, optional(zi))
    return y if zi is None else _split_state(y, axis, x.shape[axis])


@overload
def sosfilt(sos: ArrayLike, x: Any, axis: int = -1, zi: None = None) -> Array: ...
@overload
def sosfilt(sos: ArrayLike, x: Any, axis: int = -1, zi: ArrayLike = ...) -> tuple[Array, Array]: ...
def sosfilt(
    sos: ArrayLike, x: Any, axis: int = -1, zi: ArrayLike | None = None
) -> Array | tuple[Array, Array]:
    """Apply a cascade of second-order filters along an axis.

    For a high order, this is more accurate than `lfilter`.

    Parameters
    ----------
    sos : array_like
        One real row `b0, b1, b2, 1, a1, a2` for each section. A lazy array is computed at once.
    x : array_like
        The samples.
    axis : int, default -1
        The axis to filter along.
    zi : array_like, optional
        The initial state. `zi[i]` belongs to section i, and has the shape of `x` with 2 elements
        along `axis`. By default the filter starts at rest.

    Returns
    -------
    y : Array
        The filtered samples, in the common floating-point dtype of all arguments.
    zf : Array
        The final state. It is returned only if `zi` is given.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.signal.sosfilt([[1, 0, 0, 1, -0.5, 0]], da.ones(4)).compute()
    array([1.   , 1.5  , 1.75 , 1.875])
    """
    x, design = asarray(x), sections("sosfilt", sos)
    axis = normalize_axis_index(axis, x.ndim, "sosfilt")
    if zi is None:
        return _forward(design, x, axis, None)
    state, before, after = asarray(zi), x.shape[:axis], x.shape[axis + 1 :]
    if state.shape != (shape := (design.order // 2, *before, 2, *after)):
        raise ValueError(f"sosfilt: zi must have the shape {shape}, not {state.shape}")
    state = make.moveaxis(state, (0,), (axis,))
    both = _forward(design, x, axis, state.reshape(*before, design.order, *after))
    y, final = _split_state(both, axis, x.shape[axis])
    return y, make.moveaxis(final.reshape(state.shape), (axis,), (0,))


def filtfilt(
    b: ArrayLike,
    a: ArrayLike,
    x: Any,
    axis: int = -1,
    padtype: str | None = "odd",
    padlen: int | None = None,
    method: str = "pad",
    irlen: int | None = None,
) -> Array:
    """Apply `lfilter` forward and then backward, which cancels its phase shift.

    Parameters
    ----------
    b, a, x, axis
        As in `lfilter`.
    padtype : {"odd", "even", "constant", None}, default "odd"
        How the ends are extended first: by a point reflection, by a mirror image, by the outermost
        sample, or not at all.
    padlen : int, optional
        The length of each extension, which must be less than that of the axis. The default is
        three times the number of taps.
    method : {"pad"}, default "pad"
        SciPy's method "gust" is not supported.
    irlen : None
        Not supported, since it belongs to the method "gust".

    Returns
    -------
    Array
        The filtered samples, with the shape of `x`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.signal.filtfilt([0.5, 0.5], 1, da.asarray([0, 0, 4, 0, 0]), padlen=1).compute()
    array([0., 1., 2., 1., 0.])
    """
    if number_of("filtfilt: method", method, ("pad", "gust")) or irlen is not None:
        raise NotImplementedError("filtfilt: the method 'gust' and its irlen are not supported")
    design = transfer_function("filtfilt", b, a)
    return _both_ways(design, asarray(x), axis, padding("filtfilt", padtype, padlen))


def sosfiltfilt(
    sos: ArrayLike, x: Any, axis: int = -1, padtype: str | None = "odd", padlen: int | None = None
) -> Array:
    """Apply `sosfilt` forward and then backward, which cancels its phase shift.

    Parameters
    ----------
    sos, x, axis
        As in `sosfilt`.
    padtype, padlen
        As in `filtfilt`.

    Returns
    -------
    Array
        The filtered samples, with the shape of `x`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.signal.sosfiltfilt([[0.5, 0, 0, 1, -0.5, 0]], da.ones(8)).compute()
    array([1., 1., 1., 1., 1., 1., 1., 1.])
    """
    design = sections("sosfiltfilt", sos)
    return _both_ways(design, asarray(x), axis, padding("sosfiltfilt", padtype, padlen))
