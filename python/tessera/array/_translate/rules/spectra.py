# SPDX-License-Identifier: Apache-2.0
"""The functions of `scipy.signal` that use Fourier transforms, and those of `scipy.fft` for many axes."""

from __future__ import annotations

import operator
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np
from numpy.lib.array_utils import normalize_axis_index, normalize_axis_tuple

from tessera.array._base.calls import make, number_of
from tessera.array._ops.fft import many_axes
from tessera.array._ops.fft.spectra import SEGMENT_SIZE, Estimator, estimator, power_dtype
from tessera.array._ops.signal.filters import MODES
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, cast, checked, combined, mapped
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation, Shape
from tessera.array._translate.registry import rule, rule_family
from tessera.array._translate.rules.series import warn_if
from tessera.array._translate.values import Tracer, Value, concrete, node_of

if TYPE_CHECKING:
    from tessera.array._classes.array import Array
    from tessera.array._translate.interpreter import Interpreter

MODULE = "scipy.signal"
TRANSFORMS_NS = 20  # for each element


def _floating(x: Node) -> Node:
    return x if x.dtype.kind in "fc" else cast(x, float)


def _whole(x: Array, axes: Sequence[int]) -> Array:
    return x.rechunk(dict.fromkeys(axes, -1))


def _axes(x: Node, axes: Value) -> tuple[int, ...]:
    return normalize_axis_tuple(range(x.ndim) if axes is None else concrete(axes), x.ndim)


def _estimate(arrays: Sequence[Array], axes: tuple[int, ...], method: Estimator) -> Array:
    return method.power(arrays[0], arrays[1], axes[0])


@rule(MODULE)
def _welch(
    x: Value,
    fs: Value = 1.0,
    window: Value = "hann",
    nperseg: Value = None,
    noverlap: Value = None,
    nfft: Value = None,
    detrend: Value = "constant",
    return_onesided: Value = True,
    scaling: str = "density",
    axis: int = -1,
    average: str = "mean",
) -> tuple[Tracer, Tracer]:
    node, weights, size = node_of(x), concrete(window), concrete(nperseg)
    axis, is_named = normalize_axis_index(axis, node.ndim), isinstance(weights, (str, tuple))
    if size is None:
        size = SEGMENT_SIZE if is_named else len(weights)
    size = int(size)
    require(size <= node.shape[axis], f"needs an nperseg of at most {node.shape[axis]}")
    weights = np.array(sys.modules[MODULE].get_window(weights, size) if is_named else weights)
    is_real = weights.dtype.kind in "iuf" and np.isfinite(weights).all() and weights.sum() != 0
    require(is_real and weights.shape == (size,), "needs a window of nperseg real weights")
    is_one_sided = concrete(return_onesided) and node.dtype.kind != "c"
    rate, overlap, length, trend = concrete((fs, noverlap, nfft, detrend))
    require(trend or trend is False or trend is None, "needs a name or False as detrend")
    method = estimator(size, rate, overlap, length, trend, is_one_sided, scaling, average)
    frequencies = nodes.constant(method.frequencies())
    shape = nodes.with_length(node.shape, [axis], frequencies.size)
    operation = Operation(
        _estimate,
        (method,),
        (axis,),
        tables=1,
        cost_ns=TRANSFORMS_NS,
        call_ns=500_000,
        speed_up=2.3,
    )
    power = nodes.operated(operation, [node, nodes.constant(weights)], shape, float)
    if trend == "linear":  # SciPy's fit refuses the samples that make the power NaN
        power = checked(
            power, combined("equal", power, power, BOOL), "array must not contain infs or NaNs"
        )
    return Tracer(frequencies), Tracer(cast(power, power_dtype(node.dtype)))


@rule(MODULE)
def _periodogram(
    x: Value,
    fs: Value = 1.0,
    window: Value = "boxcar",
    nfft: int | None = None,
    detrend: Value = "constant",
    return_onesided: Value = True,
    scaling: str = "density",
    axis: int = -1,
) -> tuple[Tracer, Tracer]:
    node = node_of(x)
    axis = normalize_axis_index(axis, node.ndim)
    size = node.shape[axis] if nfft is None else min(node.shape[axis], operator.index(nfft))
    segment, window = (
        Tracer(nodes.part(node, axis, 0, size)),
        "boxcar" if window is None else window,
    )
    return _welch(segment, fs, window, size, 0, nfft, detrend, return_onesided, scaling, axis)


def _analytic(arrays: Sequence[Array], axes: tuple[int, ...], length: int) -> Array:
    return make.hilbert(_whole(arrays[0], axes), length, axes[0])


@rule(MODULE)
def _hilbert(x: Value, N: int | None = None, axis: int = -1) -> Tracer:
    node = _floating(node_of(x))
    axis = normalize_axis_index(axis, node.ndim)
    length = node.shape[axis] if N is None else operator.index(N)
    require(node.dtype.kind == "f" and length > 0, "needs real samples and a positive N")
    shape, dtype = nodes.with_length(node.shape, [axis], length), np.result_type(node.dtype, "F")
    return Tracer(
        nodes.operated(
            Operation(_analytic, (length,), (axis,), cost_ns=TRANSFORMS_NS, call_ns=50_000),
            [node],
            shape,
            dtype,
        )
    )


def _convolve_fully(arrays: Sequence[Array], axes: tuple[int, ...]) -> Array:
    return make.fftconvolve(*(_whole(x, axes) for x in arrays), MODES.index("full"), axes)


def _replaced(shape: Shape, lengths: dict[int, int]) -> Shape:
    return tuple(lengths.get(axis, n) for axis, n in enumerate(shape))


@rule(MODULE)
def _fftconvolve(in1: Value, in2: Value, mode: str = "full", axes: Value = None) -> Tracer:
    x, y = _floating(node_of(in1)), _floating(node_of(in2))
    require(x.ndim == y.ndim, "convolves arrays with different numbers of axes")
    along = tuple(a for a in sorted(_axes(x, axes)) if 1 not in (x.shape[a], y.shape[a]))
    require(along, "convolves only along axes of length 1")
    excess = {a: x.shape[a] - y.shape[a] for a in along}
    is_covered = min(excess.values()) >= 0 or max(excess.values()) <= 0
    require(is_covered or mode != "valid", "needs one array to cover the other in the mode 'valid'")
    others = np.broadcast_shapes(*(nodes.with_length(z.shape, along, 1) for z in (x, y)))
    full = _replaced(others, {a: x.shape[a] + y.shape[a] - 1 for a in along})
    valid = _replaced(others, {a: abs(excess[a]) + 1 for a in along})
    kept = (full, x.shape, valid)[number_of("mode", mode, MODES)]
    operands = [
        nodes.broadcast(z, _replaced(others, {a: z.shape[a] for a in along})) for z in (x, y)
    ]
    operation = Operation(
        _convolve_fully, along=along, broadcasts=True, cost_ns=TRANSFORMS_NS, call_ns=50_000
    )
    result = nodes.operated(operation, operands, full, np.result_type(x.dtype, y.dtype))
    centre = [(a, (full[a] - n) // 2, 1) for a, n in enumerate(kept)]
    return Tracer(nodes.view(result, centre, kept))


@rule(MODULE, takes_interpreter=True)
def _convolve(
    interpreter: Interpreter, /, in1: Value, in2: Value, mode: str = "full", method: str = "auto"
) -> Tracer:
    operands = node_of(in1), node_of(in2)
    require(
        all(x.dtype.kind in "fc" for x in operands), "convolves integers; convert them to floats"
    )
    samples = [np.broadcast_to(x.dtype.type(), x.shape) for x in operands]
    excess = np.subtract(operands[0].shape, operands[1].shape)
    require(
        mode != "valid" or excess.min() >= 0, "needs the larger array first in the mode 'valid'"
    )
    chosen = sys.modules[MODULE].choose_conv_method(*samples, mode)
    require(
        (chosen if method == "auto" else method) == "fft", "convolves directly; pass method='fft'"
    )
    result = node_of(_fftconvolve(in1, in2, mode))
    is_finite = mapped("isfinite", [nodes.view(result, [(None, 0, 1)] * result.ndim, ())], BOOL)
    warn_if(interpreter, mapped("logical_not", [is_finite]), "convolve")
    return Tracer(result)


def _transform(
    arrays: Sequence[Array], axes: tuple[int, ...], name: str, lengths: Shape, norm: str | None
) -> Array:
    result: Array = getattr(many_axes, name)(_whole(arrays[0], axes), lengths, axes, norm)
    return result


@rule_family(
    "scipy.fft",
    ("fft2", "ifft2", "rfft2", "irfft2", "fftn", "ifftn", "rfftn", "irfftn"),
    folds=False,
)
def _fourier_of_axes(
    name: str, x: Value, s: Value = None, axes: Value = ..., norm: str | None = None
) -> Tracer:
    node, kind = _floating(node_of(x)), name[:-1]
    given = None if s is None else [operator.index(n) for n in np.atleast_1d(concrete(s))]
    if axes is ...:
        axes = (-2, -1) if name.endswith("2") else None
    along = _axes(node, range(-len(given), 0) if axes is None and given else axes)
    require(along, "transforms along no axis")
    pairs = zip(along, [-1] * len(along) if given is None else given, strict=True)
    lengths, last = {a: node.shape[a] if n == -1 else n for a, n in pairs}, along[-1]
    if kind == "irfft" and given is None:
        lengths[last] = 2 * (lengths[last] - 1)
    require(min(lengths.values()) > 0, "transforms to a length of less than 1")
    dtype = getattr(sys.modules["scipy.fft"], kind)(np.zeros(2, node.dtype), norm=norm).dtype
    operation = Operation(
        _transform,
        (f"{kind}n", tuple(lengths.values()), norm),
        along,
        cost_ns=TRANSFORMS_NS,
        call_ns=50_000,
    )
    if kind == "rfft":
        lengths[last] = lengths[last] // 2 + 1
    return Tracer(nodes.operated(operation, [node], _replaced(node.shape, lengths), dtype))
