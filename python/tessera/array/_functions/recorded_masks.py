# SPDX-License-Identifier: Apache-2.0
"""Calls on masked arrays of unknown size.

Such a call is recorded as one call on the arrays that they consist of. Otherwise it would count
the elements and the mask in separate computes, which may see different results of a function.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from functools import partial
from typing import Any

from tessera._graph.collections import Masked, arrays_of
from tessera._runtime.dry_run import ComputeNeeded, dry_run
from tessera._util import hooks
from tessera._util.nested import mapped
from tessera.array._base.adapt import dispatch
from tessera.array._functions.recorded import may_record, recorded


class _Slot:
    """Stands for a masked argument, whose arrays are the `number`-th list of a call."""

    def __init__(self, x: Any, number: int) -> None:
        self.details, self.number = _details(x), number


def _details(x: Any) -> tuple[Any, int]:
    """Return what a masked array has besides its arrays."""
    return x._fill, x._was_clear


def _on_parts(name: str, function: Callable[..., Any], parts: Any, args: Any, options: Any) -> Any:
    """Make the call. Returns the arrays and the details of a masked result, or the result and None."""

    def joined(x: Any) -> Any:
        return hooks.masked.of_parts(parts[x.number], *x.details) if type(x) is _Slot else x

    made = dispatch(name, function, *mapped(joined, (args, options)))
    return (arrays_of(made), _details(made)) if isinstance(made, Masked) else (made, None)


def apply_to_masked(
    name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]
) -> Any:
    """Call the public function `name`, or record the call if it would compute a size."""
    call = partial(hooks.grid.apply, name, function, args, options)
    is_in_place = name in ("__setitem__", "put", "put_along_axis") or "out" in options
    if is_in_place or not may_record(name, args, options):
        return call()
    with contextlib.suppress(ComputeNeeded):
        return dry_run(call)
    parts: list[Any] = []

    def split(x: Any) -> Any:
        if not isinstance(x, Masked):
            return x
        parts.append(list(arrays_of(x)))
        return _Slot(x, len(parts) - 1)

    with contextlib.suppress(ComputeNeeded):
        given, run = mapped(split, (args, options)), partial(_on_parts, name, function)
        made, details = recorded("masked", run, run, (parts, *given), {})
        return made if details is None else hooks.masked.of_parts(made, *details)
    return call()
