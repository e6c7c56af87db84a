# SPDX-License-Identifier: Apache-2.0
"""Which rule gives the chunks of each public operation.

An operation without a rule works on the chunks themselves. That is right for all that show chunks
to a function or a store, or whose results have unknown sizes.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from tessera import _core
from tessera.array._chunking import general, joins, reshapes, selections, windows
from tessera.array._chunking.calls import Call, Rule

# By the start of the name of a function's module. The first match counts.
FAMILIES: dict[str, Rule] = {
    "_ops.elementwise": general.elementwise,
    "_ops.fft": general.resized,
    "_ops.linalg": general.inherited,
    "_ops.manipulation.axes": general.viewed,
    "_ops.reduction": general.folded,
    "_ops.scan.cumulative": general.scanned,
    "_ops.signal": general.resized,
    "_ops.sort": general.resized,
    "_ops.statistics.histogram": general.single,
    "_ops.statistics.quantile": general.ranked,
    "_ops.statistics": general.inherited,
}

NAMES: dict[Rule | None, str] = {
    None: "argwhere coarsen piecewise reduction unique_all unique_inverse linalg.sfqr linalg.tsqr",
    general.along_lines: "apply_along_axis",
    general.converted: "array asarray asanyarray from_array",
    general.coordinates: "indices",
    general.created: "arange empty full linspace ones tri zeros fft.fftfreq fft.rfftfreq",
    general.created_like: "empty_like full_like ones_like zeros_like",
    general.einsum: "einsum",
    general.elementwise: "Array.astype Array.conj Array.conjugate astype clip ufunc",
    general.identity: "eye identity",
    general.inherited: "__setitem__ diag diagflat put put_along_axis take_along_axis",
    general.matmul: "matmul",
    general.reduced: "average moment linalg.norm linalg.vector_norm",
    general.resized: "digitize push tril triu",
    general.searched: "searchsorted",
    general.single: "intersect1d setdiff1d setxor1d union1d unique unique_counts unique_values",
    general.top: "argtopk topk",
    general.tensordot: "dot tensordot",
    general.viewed: "Array.transpose atleast_1d atleast_2d atleast_3d",
    joins.appended: "append",
    joins.blocked: "block",
    joins.broadcast: "broadcast_to",
    joins.broadcast_together: "broadcast_arrays",
    joins.centered: "fft.fftshift fft.ifftshift",
    joins.concatenated: "concat concatenate",
    joins.differenced: "diff",
    joins.dstacked: "dstack",
    joins.hstacked: "column_stack hstack",
    joins.inserted: "insert",
    joins.padded: "pad",
    joins.repeated: "repeat",
    joins.rolled: "roll",
    joins.stacked: "stack",
    joins.tiled: "tile",
    joins.vstacked: "vstack",
    reshapes.meshed: "meshgrid",
    reshapes.outer: "outer",
    reshapes.reshaped: "Array.reshape ravel reshape",
    selections.indexed: "__getitem__",
    selections.taken: "Array.take take",
    windows.sliding: "sliding_window_view",
}

_rules: dict[str, Rule | None] = {
    **dict.fromkeys(_core.ELEMENTWISE, general.elementwise),
    **dict.fromkeys(_core.REDUCTIONS, general.folded),
    **{name: rule for rule, names in NAMES.items() for name in names.split()},
}


def _has_lazy_mask(key: Any) -> bool:
    entries = key if isinstance(key, tuple) else (key,)
    return any(isinstance(x, _core.Array) and x.dtype_name == "bool" for x in entries)


def _has_given_chunks(name: str, args: Any, options: Any) -> bool:
    """Whether a call creates an array with explicit chunks, which are then also its parts."""
    if name == "from_array" and args and type(args[0]) is np.ndarray:
        chunks = args[1] if len(args) > 1 else options.get("chunks")
    else:
        chunks = options.get("chunks") if name in ("arange", "empty", "ones", "zeros") else None
    return type(chunks) is int or (type(chunks) is tuple and all(type(x) is int for x in chunks))


def rule_of(name: str, function: Callable[..., Any], args: Any, options: Any) -> Rule | None:
    """Return the rule for a call of the public function `name`, which `function` implements."""
    if name not in _rules:
        module = str(getattr(function, "__globals__", {}).get("__name__"))
        matches = (key for key in FAMILIES if module.startswith(f"tessera.array.{key}"))
        _rules[name] = FAMILIES.get(next(matches, ""))
    if _has_given_chunks(name, args, options):
        return None
    if name == "unique" and Call(function, args, options)["return_inverse"]:
        return None
    return None if name == "__getitem__" and _has_lazy_mask(args[1]) else _rules[name]
