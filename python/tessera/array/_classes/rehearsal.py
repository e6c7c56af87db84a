# SPDX-License-Identifier: Apache-2.0
"""Applies the engine's limits to calls that Python tasks or Dask's functions will serve.

Those loop over an axis number, a count or a size as it is given, until memory is full. So a call
with a large integer is first built for plain arrays, which takes no time whatever the sizes are.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._runtime.dry_run import ComputeNeeded, dry_run, is_dry_run
from tessera._runtime.errors import DeclinedError
from tessera._runtime.limits import check_chunk_objects
from tessera._util.nested import leaves, mapped
from tessera.array._base.catalog import UNKNOWN, traits_of
from tessera.array._base.traits import Kind
from tessera.array._ops.creation.basic import zeros

LARGE = 2**16
ITEMS_MAX = 64  # of a sequence that may be a shape or a set of axes
# The integers of the other kinds are values or go to a function, or the call has an effect.
KINDS = (Kind.REDUCTION, Kind.SCAN, Kind.PRODUCT, Kind.MOVE, Kind.JOIN, Kind.OTHER)


def _is_large(x: Any) -> bool:
    if type(x) in (tuple, list):
        return len(x) <= ITEMS_MAX and any(type(n) is int and abs(n) > LARGE for n in x)
    return type(x) is int and abs(x) > LARGE


def _plain(x: Any) -> Any:
    if not isinstance(x, _core.Array):
        return x
    if not x._is_counted:
        raise ComputeNeeded
    lazy: Any = x
    return zeros(lazy.shape, lazy.dtype.name if lazy.dtype.kind in "biuf" else "int64", lazy.chunks)


def check_limits(name: str, function: Callable[..., Any], args: Any, options: Any) -> None:
    """Raise what the call raises for plain arrays, if an integer is invalid or past a limit."""
    traits = traits_of(name)
    if traits.kind not in KINDS or traits is UNKNOWN or is_dry_run():
        return
    if not any(map(_is_large, (*args, *options.values()))):
        return
    try:
        plain_args, plain_options = mapped(_plain, (args, options))
        made = dry_run(partial(function, *plain_args, **plain_options))
    except ComputeNeeded, DeclinedError, NotImplementedError, TypeError:
        return
    if any(map(has_grid, leaves(args, _core.Array))):
        counts = (x.npartitions for x in leaves(made, _core.Array) if x._is_counted)
        check_chunk_objects(name, sum(counts))
