# SPDX-License-Identifier: Apache-2.0
"""The attributes of an array that another reader has opened with `decode_cf`.

The rules are those of engine/storage/netcdf/packing.c, which applies them to the library's entries.
"""

from typing import Any

import numpy as np

APPLIED = ("_FillValue", "missing_value", "scale_factor", "add_offset", "_Unsigned")
# A negative scale swaps the first and the last.
LIMITS = ("valid_min", "valid_range", "valid_max")


def _decoded(limit: Any, packing: dict[str, Any], stored: np.dtype[Any]) -> Any:
    """Return a limit of the packed values as one of the decoded values, or None if it is both."""
    values = np.asarray(limit)
    if values.dtype.kind not in ("iuf" if stored.kind == "f" else "iu"):
        return None
    kind = {("i", "true"): "u", ("u", "false"): "i"}.get(
        (stored.kind, str(packing.get("_Unsigned")))
    )
    factors = [np.asarray(packing[name]).flat[0] for name in APPLIED[2:4] if name in packing]
    if kind is not None:
        values = values.astype(stored).astype(f"{kind}{stored.itemsize}")
    if not factors:
        return None if kind is None else values[()]
    is_single = all(factor.dtype == np.float32 for factor in factors)
    if "add_offset" in packing:
        is_single &= len(factors) == 2 and (stored.kind == "f" or stored.itemsize != 4)
    real: Any = np.float32 if is_single else np.float64
    scale = real(factors[0] if "scale_factor" in packing else 1)
    values = values.astype(real) * scale + real(factors[-1] if "add_offset" in packing else 0)
    return np.flip(values)[()] if scale < 0 else values[()]


def without_packing(
    attrs: dict[str, Any], stored: np.dtype[Any]
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the attributes of the decoded array, and the stored ones that differ from them."""
    packing = {name: attrs[name] for name in APPLIED if name in attrs}
    if any(np.asarray(packing.get(name, 0)).dtype.kind not in "iuf" for name in APPLIED[2:4]):
        return attrs, {}  # decoding will fail
    limits = {name: _decoded(attrs[name], packing, stored) for name in LIMITS if name in attrs}
    encoding = packing | {name: attrs[name] for name, new in limits.items() if new is not None}
    is_reversed = np.any(np.asarray(packing.get("scale_factor", 1)) < 0)
    names = dict(zip(LIMITS, LIMITS[:: -1 if is_reversed else 1], strict=True))
    kept = {name: value for name, value in attrs.items() if name not in encoding}
    return kept | {names[name]: new for name, new in limits.items() if new is not None}, encoding
