# SPDX-License-Identifier: Apache-2.0
"""flox would load our arrays or build Dask graphs of them, so they go to Tessera's group-by."""

from typing import Any

import numpy as np

import tessera.array  # noqa: F401 - before its modules
from tessera._compat.patches import Function, wraps
from tessera._graph.collections import ARRAYS, has_grid
from tessera._runtime.fast_paths import DeclinedError, FastPath
from tessera._util import policy
from tessera.array._chunking.calls import by_rule
from tessera.array._chunking.general import resized


def _group_in_engine(name: str, array: Any, by: Any, keywords: dict[str, Any]) -> Any:
    from tessera._compat.flox import functions

    if (reason := functions.refusal(name, array, by, keywords)) is not None:
        raise DeclinedError(reason)
    if name == "groupby_scan":
        return by_rule(resized, functions.groupby_scan, array, *by, **keywords)
    return functions.groupby_reduce(array, *by, **keywords)


@wraps("flox:groupby_reduce", "flox:groupby_scan", everywhere=True)
def _group(usual: Function, /, array: Any, *by: Any, **keywords: Any) -> Any:
    if not any(isinstance(one, ARRAYS) for one in (array, *by)):
        return usual(array, *by, **keywords)
    name = usual.__name__
    if (made := FastPath.GROUPBY.choose(_group_in_engine, name, array, by, keywords)) is not None:
        return made
    from tessera._compat.flox.functions import refusal
    from tessera.array._grid.dask_arrays import call_with_dask_arrays, has_dask

    message = f"{name}: {refusal(name, array, by, keywords) or 'this call needs Dask'}"
    if not has_dask():
        raise NotImplementedError(message)
    try:
        return call_with_dask_arrays(usual, array, *by, **keywords)
    except NotImplementedError as error:  # flox does not always give a reason
        raise NotImplementedError(str(error) or message) from error


@wraps("flox:is_supported_aggregation", everywhere=True, when=not policy.passes_for_dask)
def _is_supported(usual: Function, /, array: Any, *args: Any, **keywords: Any) -> Any:
    if has_grid(array) and not isinstance(array._meta, np.ndarray):
        return False  # xarray then reduces each group on its own
    like = np.empty(0) if isinstance(array, ARRAYS) else array
    return usual(like, *args, **keywords)
