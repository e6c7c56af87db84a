# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks that are element-wise ufuncs, such as those of `scipy.special`.

A ufunc neither changes nor keeps its arguments, and it can write where it is told to. It therefore
needs no private copies of its chunks.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.task_graph import ArrayReference, Call, run_all
from tessera._serialize.registry import registered

if TYPE_CHECKING:
    from tessera.array._functions.apply import Task


def is_ufunc_call(calls: Sequence[Call]) -> bool:
    """Whether the only call is that of a ufunc with one result, on chunks and numbers."""
    function, args, keywords = calls[-1]
    return (
        type(function) is np.ufunc
        and (len(calls), len(args), len(keywords)) == (1, function.nin, 0)
        and (function.nout, function.signature) == (1, None)
        and all(type(one) in (ArrayReference, bool, int, float, complex) for one in args)
    )


@registered
def run_ufunc(calls: Sequence[Call], task: Task) -> list[Any]:
    """The kernel of such a call. A task recognizes it, and uses `call_ufunc` where it can."""
    return [run_all(calls, task.blocks)]


def call_ufunc(call: Call, blocks: Sequence[Any], out: Any = None) -> Any:
    """Return the result of the ufunc on these chunks."""
    function, args, _ = call
    return function(
        *(blocks[one.number] if type(one) is ArrayReference else one for one in args), out=out
    )
