# SPDX-License-Identifier: Apache-2.0
"""Fields of times, such as `dt.year`. They are integers, unless NaT makes some of them NaN."""

from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

import tessera.array as da
from tessera import _core
from tessera._compat.flox.groups import NAT
from tessera._runtime.errors import UndeclaredValueError
from tessera.array._functions.origins import or_instead


def _has_nat(x: da.Array) -> bool:
    """Whether NaT is among the values in memory that `x` is made of. Files are not read."""
    sources = (one for one in _core.lenders(x.session, (x,)) if isinstance(one, np.ndarray))
    return any(one.dtype == np.int64 and one.size and one.min() == NAT for one in sources)


def _integers(access: Callable[..., Any], block: Any, name: str) -> Any:
    if np.isnat(block).any():
        raise UndeclaredValueError(
            f"dt.{name}: the times contain NaT, for which there is no integer; use fillna first"
        )
    return access(block, name).astype(np.int64, copy=False)


def _floats(access: Callable[..., Any], block: Any, name: str) -> Any:
    return access(block, name).astype(np.float64, copy=False)


def _field(access: Callable[..., Any], name: str, times: da.Array, has_nat: bool) -> Any:
    form: Any = {"new_axis": 0, "chunks": (3, *times.chunks)} if name == "isocalendar" else {}
    function, dtype = (_floats, np.float64) if has_nat else (_integers, np.int64)
    return da.map_blocks(partial(function, access), times, name, dtype=dtype, **form)


def date_field(access: Callable[..., Any], times: da.Array, name: str) -> Any:
    """Apply xarray's function `access`. A compute that meets NaT starts again with floats."""
    if _has_nat(times):
        return _field(access, name, times, True)
    made = _field(access, name, times, False)
    return or_instead(made, partial(_field, access, name, has_nat=True))
