# SPDX-License-Identifier: Apache-2.0
"""NumPy's short sliding windows, as shifted slices."""

import functools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_tuple

from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import cast, combined
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node
from tessera.array._translate.registry import rule, rule_family
from tessera.array._translate.rules.shapes import array_of, padded, shape_of
from tessera.array._translate.values import Tracer, Value, concrete, node_of

TERMS_MAX = 64  # in a window


def _windows(x: Node, axes: Sequence[int], sizes: Sequence[int]) -> Node:
    """The last axes of `x` have length 1, and receive the positions in the window."""
    if not axes:
        return x
    count = x.shape[axes[0]] - sizes[0] + 1
    require(count > 0, "has a window that is longer than the chunk")
    shifted = (nodes.part(x, axes[0], start, count) for start in range(sizes[0]))
    parts = [_windows(one, axes[1:], sizes[1:]) for one in shifted]
    return nodes.concatenated(parts, x.ndim - len(axes))


@rule("numpy.lib.stride_tricks")
def _sliding_window_view(x: Value, window_shape: Value, axis: Value = None) -> Tracer:
    base, sizes = array_of(x), shape_of(window_shape)
    axes = range(base.ndim) if axis is None else normalize_axis_tuple(concrete(axis), base.ndim)
    fits = len(axes) == len(sizes) and min(sizes) > 0 and math.prod(sizes) <= TERMS_MAX
    require(fits, f"has a window of more than {TERMS_MAX} elements")
    wide = nodes.reshaped(node_of(base), (*base.shape, *(1,) * len(sizes)))
    result = base.relative(_windows(wide, axes, sizes))
    result.is_writable = False
    return result


@rule_family("numpy", ("convolve", "correlate"))
def _convolve(name: str, a: Value, v: Value, mode: Any = None) -> Tracer:
    x, weights = node_of(a), node_of(v)
    dtype, size = np.result_type(x.dtype, weights.dtype), weights.size
    fits = (
        x.ndim == weights.ndim == 1 and dtype.kind in "iuf" and 0 < size <= min(x.size, TERMS_MAX)
    )
    require(fits, f"calls {name} with more than {TERMS_MAX} weights, or not on real vectors")
    mode = mode or ("full" if name == "convolve" else "valid")
    widths = {"valid": (0, 0), "same": (size // 2, (size - 1) // 2), "full": (size - 1, size - 1)}
    require(mode in widths, f"calls {name} in an unknown mode")
    is_finite = weights.value is not None and np.isfinite(weights.value).all()
    require(is_finite or mode == "valid", f"calls {name} with weights that may not be finite")
    wide = padded(cast(x, dtype), 0, widths[mode], "constant", [nodes.full((), 0, dtype)] * 2)
    terms = (
        combined(
            "multiply",
            nodes.part(wide, 0, i, wide.size - size + 1),
            nodes.part(cast(weights, dtype), 0, size - 1 - i if name == "convolve" else i, 1),
        )
        for i in range(size)
    )
    return Tracer(functools.reduce(functools.partial(combined, "add"), terms))
