# SPDX-License-Identifier: Apache-2.0
"""What can be said about the plan of an array whose size is unknown, without computing the size."""

from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import arrays_of, is_expression
from tessera._graph.expressions import zeros
from tessera._graph.layout.parts import in_parts

REMARK = "a size is unknown, so this is only the plan of the arrays from which it is found\n"


def is_unknown(x: Any) -> bool:
    return not all(part._is_counted for part in arrays_of(x))


def known_inputs(x: Any) -> list[Any]:
    """Return the nearest expressions of known size that `x` is made from, and at least one."""
    found: dict[int, Any] = {}
    steps: set[Any] = set()
    stack = [x]
    while stack:
        for part in arrays_of(stack.pop()):
            if not part._is_counted and (selection := _core.selection_operands(part)):
                stack += reversed(selection[:2])
            elif part._is_pending and (step := part._origin.step) not in steps:
                steps.add(step)
                stack += reversed(step.made or step.arrays)
            elif not part._is_pending and is_expression(part):
                found[part._node] = _core.annotated(in_parts(part))
    return [*found.values()] or [zeros([], np.dtype(bool))]
