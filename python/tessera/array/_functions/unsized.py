# SPDX-License-Identifier: Apache-2.0
"""Arrays of unknown size, and the operations on arrays that have an origin.

The engine needs all sizes before it runs. An array whose size it cannot find by itself is
*pending*: a placeholder, whose origin tells `resolver.py` how to make the real array. `recorded.py`
turns calls on it into further placeholders.
"""

import contextlib
import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from tessera import _core
from tessera._graph.collections import is_expression
from tessera._graph.evaluation import lasting
from tessera._graph.evaluation import resolve as resolve
from tessera._runtime.dry_run import ComputeNeeded
from tessera.array._base.mask_flags import without_its_mask
from tessera.array._functions.apply import Kernel, Result
from tessera.array._functions.layouts import Layout, Output, axes_of_chunks, is_pending, placeholder
from tessera.array._functions.marshal import MaskedType, plain_type
from tessera.array._functions.origins import (
    Build,
    Function,
    arrays_in,
    bare,
    declared,
    is_recorded,
    replayable,
)
from tessera.array._functions.origins import with_fallback as with_fallback  # in old pickles
from tessera.array._functions.recorded import postponed, recorded


def derived(
    name: str,
    function: Callable[..., Any],
    args: Any,
    replay: Callable[..., Any] | None,
    *,
    moves: bool = False,
) -> Any:
    """Return `function(*args)`, where an array among the arguments has an origin.

    `replay` does the same for the real arrays, and None means that the call needs them now.
    """
    arrays = arrays_in(args)
    if any(map(is_pending, arrays)):
        if replay is not None:
            with contextlib.suppress(ComputeNeeded):
                return recorded(name, function, replay, args, {})
        resolve(*arrays)
    elif replay and any(map(is_recorded, arrays)):
        return replayable(function(*bare(args)), replay, args, moves=moves)
    return function(*bare(args))


def without_undeclared_mask(name: str, x: Any) -> Any:
    """Return `x` for the function `name`, which drops masks. A compute may yet find one."""
    if not is_recorded(x):
        return x
    return derived("positive", _core.alias, (x,), partial(without_its_mask, name), moves=True)


def _applied_to(
    build: Build, kernel: Kernel, result: Result, in_tasks: Any, arrays: Sequence[Any]
) -> Any:
    if not math.isnan(sum(map(sum, result[1]))):
        return declared(build, kernel, arrays, [result], in_tasks)[0]
    made = placeholder(Output(Function(build, kernel, arrays, [result], in_tasks), 0))
    # A masked array needs its shape at once.
    return lasting([made], None)[0] if isinstance(result[0], MaskedType) else made


def applied(
    build: Build, kernel: Kernel, arrays: Sequence[Any], result: Result, in_tasks: Any
) -> Any:
    """Like `declared` for one result, in whose chunks NaN stands for an unknown size."""
    make = partial(_applied_to, build, kernel, result, in_tasks)
    must_wait = any(is_expression(x) and not x._is_counted for x in arrays)
    if must_wait and not isinstance(result[0], MaskedType):
        return postponed(
            make, [list(arrays)], Layout(plain_type(result[0]), axes_of_chunks(result[1]))
        )
    return make(arrays)
