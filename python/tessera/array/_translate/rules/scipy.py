# SPDX-License-Identifier: Apache-2.0
"""The special functions and the filters of SciPy.

SciPy's filters are Python functions that prepare weights and call a few compiled ones. Only those
have rules. A rule pads its input and then takes the windows that lie inside, so that the padding
disappears where `map_overlap` trims it.
"""

from __future__ import annotations

import functools
import operator
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_tuple

from tessera.array._base.calls import make, routine
from tessera.array._ops.elementwise.special import ROUTINES
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, cast, combined, mapped
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.registry import rule, rule_family
from tessera.array._translate.rules.elementwise import applied, check_options
from tessera.array._translate.rules.shapes import padded
from tessera.array._translate.rules.windows import TERMS_MAX
from tessera.array._translate.values import (
    Tracer,
    Unknown,
    Value,
    array_or_scalar,
    concrete,
    node_of,
)

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

SUMMED_TERM_NS, RANKED_TERM_NS = 0.5, 10.0  # for each element of each window
COMPILED = "scipy.ndimage._nd_image"
MODES = {
    "nearest": "edge",
    "wrap": "wrap",
    "reflect": "symmetric",
    "mirror": "reflect",
    "constant": "constant",
}

compiled = functools.partial(rule, COMPILED, folds=False)


@rule("scipy._lib.array_api_compat.common._helpers", "_check_device", folds=False)
@rule("scipy._external.array_api_compat.common._helpers", "_check_device", folds=False)
def _check_device(_: Value, device: Value, /) -> None:
    """SciPy's own version reads `sys.modules`."""
    check_options(None, device=device)


def _special_node(name: str, operands: Sequence[Node], dtype: np.dtype[Any], _: bool) -> Node:
    require(dtype.kind == "f", f"applies {name} to complex numbers")
    return mapped(ROUTINES[name], operands, dtype)


@rule_family("scipy.special", ROUTINES, takes_interpreter=True)
def _special(name: str, interpreter: Interpreter, /, *args: Any, **options: Any) -> Tracer:
    special = sys.modules["scipy.special"]
    modes = {
        mode
        for kind, mode in interpreter.environment.state(special, "geterr").items()
        if kind != "memory"
    }
    require(modes == {"ignore"}, "runs under scipy.special.errstate")
    return applied(getattr(special, name), functools.partial(_special_node, name), *args, **options)


def _normalize(arrays: Sequence[Any], axes: tuple[int, ...], name: str) -> Any:
    from tessera.array import special

    options = {"keepdims": True} if name == "logsumexp" else {}
    return getattr(special, name)(arrays[0], axes, **options)


@rule_family("scipy.special", ("softmax", "log_softmax", "logsumexp"))
def _normalized(name: str, x: Value, /, axis: Value = None, *, keepdims: Value = None) -> Tracer:
    node, is_reduced = node_of(x), name == "logsumexp"
    axes = range(node.ndim) if axis is None else normalize_axis_tuple(concrete(axis), node.ndim)
    fits = node.dtype.kind == "f" and axes and (is_reduced or keepdims is None)
    require(fits, f"applies {name} to numbers that are not floats")
    shape = nodes.with_length(node.shape, axes if is_reduced else (), 1)
    result = nodes.operated(Operation(_normalize, (name,), tuple(axes)), [node], shape, node.dtype)
    return array_or_scalar(nodes.squeezed(result, axes) if is_reduced and not keepdims else result)


def _extended(
    x: Node,
    sizes: Sequence[int],
    origins: Sequence[int],
    code: int,
    cval: Value,
    is_line: bool = False,
) -> Node:
    """Pad an array for windows of these sizes. SciPy's codes for modes are private.

    Only its filters of lines repeat a short axis as often as `numpy.pad` does.
    """
    code_of = sys.modules["scipy.ndimage._ni_support"]._extend_mode_to_code
    modes = [own for name, own in MODES.items() if code_of(name) == code]
    require(modes and x.dtype.kind in "iuf", "filters in a mode or a dtype that is not translated")
    value = np.array(concrete(cval) if modes[0] == "constant" else 0, float)
    is_exact = np.array_equal(value.astype(x.dtype), value, equal_nan=True)
    require(is_exact, "filters with a constant that the dtype cannot hold")
    for axis, (size, origin) in enumerate(zip(sizes, origins, strict=True)):
        widths = size // 2 + origin, (size - 1) // 2 - origin
        is_short = is_line or modes[0] in ("constant", "edge") or max(widths) < x.shape[axis]
        require(is_short, "filters with a window that is longer than the chunk")
        x = padded(x, axis, widths, modes[0], [nodes.constant(value.astype(x.dtype))] * 2)
    return x


def _on_axis(x: Node, axis: int, value: int, otherwise: int) -> tuple[int, ...]:
    return nodes.with_length((otherwise,) * x.ndim, [axis], value)


def _extended_along(x: Node, axis: int, size: int, origin: int, code: int, cval: Value) -> Node:
    sizes, origins = _on_axis(x, axis, size, 1), _on_axis(x, axis, origin, 0)
    return _extended(x, sizes, origins, code, cval, is_line=True)


def _slide(arrays: Sequence[Any], _: Any, name: str, *parameters: Any) -> Any:
    x, window = arrays
    return routine(name)(x, make.slice(window, (None,) * (x.ndim - window.ndim)), *parameters)


def _slide_line(arrays: Sequence[Any], _: Any, from_end: int, dtype: str) -> Any:
    return make.window_correlate1d(*arrays, arrays[0].ndim + from_end, dtype)


def _write(
    output: Tracer, operation: Operation, operands: Sequence[Node], dtype: Any, bounds: Any = None
) -> None:
    require(output.dtype.kind in "iuf", "filters into a dtype that is not translated")
    terms = operands[1].size if operation.tables else 1
    term_ns = RANKED_TERM_NS if "window_rank" in operation.parameters else SUMMED_TERM_NS
    operation = operation._replace(cost_ns=operation.cost_ns + terms * term_ns)
    result = nodes.operated(operation, operands, output.shape, dtype, bounds)
    require(
        nodes.is_within(result.bounds, nodes.bounds_of(output.dtype))
        or output.dtype.kind == "f"
        or dtype == output.dtype,
        "filters into a narrower dtype",
    )
    output.write(cast(result, output.dtype))


def _summed(x: Value, cval: Value) -> Node:
    """Sums are of float64, so the input can be widened for a constant that it cannot hold."""
    node = node_of(x)
    return node if np.array(concrete(cval)).astype(node.dtype) == cval else cast(node, float)


@compiled()
def _correlate1d(
    x: Value, weights: Value, axis: int, output: Tracer, mode: int, cval: Value, origin: int, /
) -> None:
    node, line = _summed(x, cval), np.asarray(concrete(weights), float)
    wide = _extended_along(node, axis, len(line), origin, mode, cval)
    parameters, reach = (
        (axis - node.ndim, output.dtype.name),
        _on_axis(node, axis, len(line) - 1, 0),
    )
    _write(
        output,
        Operation(_slide_line, parameters, (), reach, 1),
        [wide, nodes.constant(line)],
        output.dtype,
    )


@compiled()
def _correlate(
    x: Value, weights: Value, output: Tracer, mode: int, cval: Value, origins: Value, /
) -> None:
    window = nodes.constant(np.asarray(concrete(weights), float))
    wide = _extended(_summed(x, cval), window.shape, concrete(origins), mode, cval)
    reach = tuple(size - 1 for size in window.shape)
    _write(
        output,
        Operation(_slide, ("window_correlate", output.dtype.name), (), reach, 1),
        [wide, window],
        output.dtype,
    )


def _is_exact_as_float(x: Node) -> bool:
    """SciPy compares elements as float64."""
    return x.dtype.kind == "f" or max(map(abs, x.bounds)) <= 2**53


@compiled()
def _rank_filter(
    x: Value, rank: int, footprint: Value, output: Tracer, mode: int, cval: Value, origins: Value, /
) -> None:
    window = nodes.constant(np.asarray(concrete(footprint), BOOL))
    wide = _extended(node_of(x), window.shape, concrete(origins), mode, cval)
    require(_is_exact_as_float(wide), "orders integers of 64 bits in a filter")
    operation = Operation(
        _slide, ("window_rank", int(rank)), (), tuple(n - 1 for n in window.shape), 1
    )
    _write(output, operation, [wide, window], wide.dtype, wide.bounds)


@compiled()
def _min_or_max_filter(
    x: Value,
    footprint: Value,
    structure: Value,
    output: Tracer,
    mode: int,
    cval: Value,
    origins: Value,
    is_minimum: int,
    /,
) -> None:
    require(structure is None, "filters with a structure")
    rank = 0 if is_minimum else int(np.count_nonzero(concrete(footprint))) - 1
    _rank_filter(x, rank, footprint, output, mode, cval, origins)


def _run_along(
    arrays: Sequence[Any], _: Any, name: str, size: int, from_end: int, *dtype: str
) -> Any:
    return routine(name)(arrays[0], size, arrays[0].ndim + from_end, *dtype)


@compiled()
def _uniform_filter1d(
    x: Value, size: int, axis: int, output: Tracer, mode: int, cval: Value, origin: int, /
) -> None:
    node = _summed(x, cval)
    wide = _extended_along(node, axis, size, origin, mode, cval)
    parameters = "window_mean", int(size), axis - node.ndim, output.dtype.name
    _write(output, Operation(_run_along, parameters, (axis,)), [wide], output.dtype)


@compiled()
def _min_or_max_filter1d(
    x: Value,
    size: int,
    axis: int,
    output: Tracer,
    mode: int,
    cval: Value,
    origin: int,
    is_minimum: int,
    /,
) -> None:
    node = node_of(x)
    wide = _extended_along(node, axis, size, origin, mode, cval)
    require(_is_exact_as_float(wide), "orders integers of 64 bits in a filter")
    parameters = "window_minimum" if is_minimum else "window_maximum", int(size), axis - node.ndim
    # After a NaN, SciPy's results depend on the earlier elements of the line.
    places: Any = (
        ((axis,), ()) if node.dtype.kind == "f" else ((), _on_axis(node, axis, size - 1, 0))
    )
    _write(output, Operation(_run_along, parameters, *places), [wide], wide.dtype, wide.bounds)


@compiled()
def _binary_erosion(
    x: Value,
    structure: Value,
    mask: Value,
    output: Tracer,
    border: Any,
    origins: Value,
    is_inverted: int,
    _: Value,
    returns_places: int,
    /,
) -> Unknown:
    """A dilation is an inverted erosion."""
    window, node = np.asarray(concrete(structure), BOOL), cast(node_of(x), BOOL)
    fits = mask is None and not returns_places and 0 < window.sum() <= TERMS_MAX
    require(fits, "erodes with a mask, repeatedly or with a large structure")
    shape, ends = node.shape, [nodes.constant(bool(operator.index(border)))] * 2
    for axis, (size, origin) in enumerate(zip(window.shape, concrete(origins), strict=True)):
        node = padded(node, axis, (size // 2 + origin, (size - 1) // 2 - origin), "constant", ends)
    shifted = (
        nodes.view(node, [(axis, start, 1) for axis, start in enumerate(starts)], shape)
        for starts in np.argwhere(window).tolist()
    )
    name = "logical_or" if is_inverted else "logical_and"
    output.write(cast(functools.reduce(functools.partial(combined, name), shifted), output.dtype))
    return Unknown("whether an erosion has changed an element")
