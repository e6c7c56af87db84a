# SPDX-License-Identifier: Apache-2.0
"""Helpers for the rules whose operations work on whole series, which a mask may have selected."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, reduced
from tessera.array._translate.callables import Raised
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.rules.shapes import array_of
from tessera.array._translate.values import Tracer, Value
from tessera.array._translate.warning import warn_of

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter


def flat(x: Node) -> Node:
    """Return the elements as a vector."""
    return nodes.reshaped(x, (x.size,))


def with_shared_mask(name: str, *values: Value) -> tuple[list[Node], Node | None]:
    """Return real arrays and None, or else the vectors that a mask selects from and that mask."""
    arrays = list(map(array_of, values))
    mask = arrays[0].mask
    require(
        all(x.mask is mask for x in arrays),
        f"calls {name} on arrays that are not selected by the same mask",
    )
    require(
        all(x.dtype.kind in "iuf" for x in arrays),
        f"calls {name} with an argument that is boolean or complex",
    )
    if mask is None:
        return [x.elements for x in arrays], None
    return [flat(x._with_mask(None).elements) for x in arrays], flat(mask)


def _apply(
    arrays: Sequence[Any], axes: tuple[int], function: Callable[..., Any], *parameters: Hashable
) -> Any:
    return function([x.rechunk({axes[0]: -1}) for x in arrays], axes[0], *parameters)


def for_each_series(
    function: Callable[..., Any],
    operands: Sequence[Node],
    axis: int,
    length: int,
    *parameters: Hashable,
    call_ns: float = 4_000,
) -> Node:
    """Return `function(arrays, axis, *parameters)`, which has `length` floats for each series."""
    shape = np.broadcast_shapes(*(nodes.with_length(x.shape, [axis], length) for x in operands))
    whole = [nodes.broadcast(x, nodes.with_length(shape, [axis], x.shape[axis])) for x in operands]
    operation = Operation(
        _apply, (function, *parameters), (axis,), broadcasts=True, call_ns=call_ns
    )
    return nodes.operated(operation, whole, shape, float)


def anywhere(condition: Node) -> Node:
    """Return whether any element is true, without axes."""
    axes = range(condition.ndim)
    return nodes.squeezed(
        reduced("any", condition, axes, BOOL) if condition.size > 1 else condition, axes
    )


def raise_if(
    interpreter: Interpreter, condition: Node, error: type[Exception], message: str
) -> None:
    """Raise an exception in the traced function if any element is true."""
    if interpreter.truth(Tracer(anywhere(condition))):
        raise Raised(error(), message)


def warn_if(interpreter: Interpreter, condition: Node, name: str) -> None:
    """Give one of `warning.WARNINGS` if any element is true."""
    is_filtered = any(context.keeps_filters for context in interpreter.contexts)
    require(
        not is_filtered, "makes a call that may warn inside catch_warnings; set the filter outside"
    )
    interpreter.warn(Operation(warn_of, (name,)), anywhere(condition))
