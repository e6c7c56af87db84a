# SPDX-License-Identifier: Apache-2.0
"""Finds out from the arguments or the result of a call what it computes and where it writes."""

from __future__ import annotations

import contextlib
import itertools
import os
from collections.abc import Iterable
from typing import Any, NamedTuple

from tessera._verify.calls import Call

# The position of the target among the arguments if it is not 1, and the names that it may have.
FUNCTION_TARGET_POSITIONS = {"to_hdf5": 0, "to_npy_stack": 0}
METHOD_TARGET_POSITIONS = {"to_sql": 2}
TARGET_NAMES = (
    *("path", "paths", "store", "url", "uri", "filename", "filepath"),
    *("dirname", "raster_path", "path_or_buf"),
)
STORE_POSITIONS = {"targets": 1, "regions": 3, "compute": 4, "return_stored": 5}
NAMES_MAX = 10_000  # of the strings of one result that are tried as paths


class Target(NamedTuple):
    """A local path, an array with a region, or else only a description."""

    description: str
    path: str = ""
    array: Any = None
    region: Any = None


def _argument(call: Call, position: int, *names: str, default: Any = None) -> Any:
    if position < len(call.args):
        return call.args[position]
    return next((call.keywords[name] for name in names if name in call.keywords), default)


def _is_method(call: Call) -> bool:
    """Whether the first argument of a call is the object that it belongs to."""
    method = getattr(type(call.args[0]), call.name, None) if call.args else None
    return getattr(method, "__wrapped__", None) is call.function


def computed_by(call: Call) -> Any:
    """Return the collections or futures of a call, in the containers in which it returns values."""
    if not _is_method(call):
        return call.args
    is_of_client = hasattr(type(call.args[0]), "gather")
    return _argument(call, 1, "collections", "futures") if is_of_client else call.args[0]


def _target_of(value: Any, region: Any = None) -> Target:
    if hasattr(type(value), "__getitem__") and hasattr(value, "shape"):
        return Target(f"a target of the type {type(value).__name__}", array=value, region=region)
    if type(value).__name__ in ("LocalStore", "DirectoryStore"):  # zarr-python 3 and 2
        value = getattr(value, "root", None) or value.path
    if not isinstance(value, (str, os.PathLike)):
        return Target(f"a target of the type {type(value).__name__}")
    text = os.fsdecode(value).removeprefix("file://")
    if "://" in text:
        return Target(f"a target on {text.partition('://')[0].rpartition(':')[2]}")
    return Target(text, os.path.abspath(os.path.expanduser(text)))


def of_write(call: Call) -> list[Target]:
    """Return the targets of a call that writes files."""
    positions = METHOD_TARGET_POSITIONS if _is_method(call) else FUNCTION_TARGET_POSITIONS
    value = _argument(call, positions.get(call.name, 1), *TARGET_NAMES)
    if value is None:
        return [Target("a target in memory")]
    return [_target_of(one) for one in (value if isinstance(value, (list, tuple)) else [value])]


def of_store(call: Call) -> list[Target]:
    """Return the targets of `store`."""
    targets = _argument(call, STORE_POSITIONS["targets"], "targets", "target")
    regions = _argument(call, STORE_POSITIONS["regions"], "regions")
    targets = targets if isinstance(targets, (list, tuple)) else [targets]
    is_one_region = not regions or isinstance(regions, slice) or isinstance(regions[0], slice)
    return list(map(_target_of, targets, [regions] * len(targets) if is_one_region else regions))


def of_names(values: Iterable[Any], start_ns: int) -> list[Target]:
    """Return the new files whose paths are among the values that tasks have returned."""
    found = []
    for value in itertools.islice((x for x in values if isinstance(x, str)), NAMES_MAX):
        with contextlib.suppress(OSError, ValueError):
            is_file = os.path.isfile(value) or (value.endswith(".zarr") and os.path.isdir(value))
            if is_file and os.stat(value).st_ctime_ns >= start_ns:
                found.append(_target_of(value))
    return found


def _option(call: Call, name: str, default: bool) -> bool:
    position = STORE_POSITIONS[name] if call.name == "store" else len(call.args)
    return bool(_argument(call, position, name, default=default))


def is_deferred(call: Call) -> bool:
    """Whether a call only prepares its write."""
    return not _option(call, "compute", True)


def returns_stored(call: Call) -> bool:
    """Whether a write returns arrays with the values that it stores."""
    return _option(call, "return_stored", False)


def replaces(call: Call) -> bool:
    """Whether a call discards what its targets held before."""
    if any(call.keywords.get(name) for name in ("component", "append", "append_dim", "region")):
        return False
    if call.name in ("to_zarr", "to_hdf5", "to_parquet", "to_hdf"):
        is_whole = call.keywords.get("mode") == "w" and not call.keywords.get("group")
        return is_whole or bool(call.keywords.get("overwrite"))
    return str(_argument(call, 2, "mode")) not in ("a", "at")
