# SPDX-License-Identifier: Apache-2.0
"""Runs flox's own reduction in memory, on chunks that are whole along the reduced axes.

This serves the calls for which the engine is not sure to have flox's meaning.
"""

import functools
import warnings
from typing import Any

import numpy as np
import pandas as pd  # type: ignore[import-untyped]

import tessera.array as da
from tessera._compat.flox.outcomes import Request
from tessera.array._base.encoded import has_fixed_size

COUNTING = ("all", "any", "argmax", "argmin", "count")


def _in_memory(x: Any, by: Any, size: int, given: Request, **options: Any) -> Any:
    import flox

    groups = pd.RangeIndex(size)
    return flox.groupby_reduce(x, by, expected_groups=groups, **given._asdict(), **options)[0]


def _example(x: Any, ndim: int, given: Request, options: dict[str, Any]) -> Any:
    """Return flox's result for one element. It has the dtype, and an axis for any quantiles."""
    sample, by = np.ones((1,) * x.ndim, x.dtype), np.zeros((1,) * ndim, np.int64)
    is_counting = str(options["func"]).removeprefix("nan") in COUNTING
    is_end = str(options["func"]).endswith(("first", "last"))  # which casts nothing
    if not (has_fixed_size(x.dtype) or is_counting or (given.dtype is not None and not is_end)):
        return sample.astype(object)[(0,) * (len(options["axis"]) - 1)]
    # For sorted labels, as the sample's are, flox would choose an engine that takes fewer dtypes.
    if given.dtype is not None and str(options["func"]).endswith(("mean", "median")):
        options = options | {"engine": options["engine"] or "numpy"}
    with warnings.catch_warnings(action="ignore"):
        return _in_memory(
            sample, by, 1, given._replace(min_count=min(given.min_count, 1)), **options
        )


def reduce_lines(
    x: Any, codes: Any, size: int, axes: Any, func: Any, given: Request, engine: str | None
) -> Any:
    """Return the reduction of `axes` by groups, in the layout of `groups.reduce_groups`."""
    options = {"func": func, "axis": axes, "engine": engine}
    example = _example(x, codes.ndim, given, options)
    x = x.rechunk({a: -1 if a in axes else "auto" for a in range(x.ndim)})
    inner, kept = tuple(range(x.ndim)), tuple(a for a in range(x.ndim) if a not in axes)
    labelled = inner[x.ndim - codes.ndim :]
    chunks = [x.chunks[a] if n > 1 else -1 for a, n in zip(labelled, codes.shape, strict=True)]
    leading = dict(enumerate(example.shape[: -len(kept) - 1], x.ndim + 1))
    return da.blockwise(
        functools.partial(_in_memory, size=size, given=given, **options),
        (*leading, *kept, x.ndim),
        x,
        inner,
        da.asarray(codes).rechunk(tuple(chunks)),
        labelled,
        new_axes={**leading, x.ndim: size},
        concatenate=True,
        dtype=example.dtype,
    )
