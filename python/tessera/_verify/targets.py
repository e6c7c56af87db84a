# SPDX-License-Identifier: Apache-2.0
"""Finds out from the arguments or the result of a call what it computes and where it writes."""

import contextlib
import hashlib
import inspect
import itertools
import os
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple

from tessera._util.urls import split_url
from tessera._verify.calls import Call

# The position of the target among the arguments if it is not 1, and the names that it may have.
FUNCTION_TARGET_POSITIONS = {"to_hdf5": 0, "to_npy_stack": 0}
METHOD_TARGET_POSITIONS = {"to_sql": 2}
TARGET_NAMES = (
    *("path", "paths", "store", "url", "uri", "filename", "filepath"),
    *("dirname", "raster_path", "path_or_buf"),
)
STORE_POSITIONS = {"targets": 1, "regions": 3, "compute": 4, "return_stored": 5}
UNNAMED_VARIABLE = "__xarray_dataarray_variable__"
NAMES_MAX = 10_000  # of the strings of one result that are tried as paths


class Target(NamedTuple):
    """A local path, an array, or else only a description.

    The region of an array is a tuple of slices, and that of a path maps dimensions to slices.
    `contents` has the collections that are written, by the names of their parts.
    """

    description: str
    path: str = ""
    array: Any = None
    region: Any = None
    contents: Mapping[str, Any] = MappingProxyType({})


def _argument(call: Call, position: int, *names: str, default: Any = None) -> Any:
    if position < len(call.args):
        return call.args[position]
    return next((call.keywords[name] for name in names if name in call.keywords), default)


def _named(call: Call, name: str) -> Any:
    """Return an argument by the name of its parameter, or None."""
    with contextlib.suppress(TypeError, ValueError):
        if name not in call.keywords:
            return inspect.signature(call.function).bind_partial(*call.args).arguments.get(name)
    return call.keywords.get(name)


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


def of_path(text: str) -> Target:
    """Return the target for a local path."""
    return Target(text, os.path.realpath(os.path.expanduser(text)))


def _target_of(value: Any, region: Any = None) -> Target:
    if hasattr(type(value), "__getitem__") and hasattr(value, "shape"):
        return Target(f"a target of the type {type(value).__name__}", array=value, region=region)
    if type(value).__name__ == "LocalStore":
        value = value.root
    if not isinstance(value, (str, os.PathLike)):
        return Target(f"a target of the type {type(value).__name__}")
    text = os.fsdecode(value).removeprefix("file://")
    if scheme := split_url(text).scheme:
        return Target(f"a target on {scheme.rpartition(':')[2]}")
    return of_path(text)


def _inner_path(call: Call) -> str:
    """Return the group or array of its target that a call writes, as the name of a part."""
    inner = str(_named(call, "group") or _named(call, "component") or "").strip("/")
    return f"/{inner}" if inner else ""


def _contents(call: Call, source: Any) -> dict[str, Any]:
    """Return what a call writes to one target. The name "" stands for all of the target."""
    inner, kind = _inner_path(call), type(source).__name__
    if call.name == "to_hdf5":
        arguments = call.args[1:]
        if _is_method(call):
            arguments = (_argument(call, 2, "datapath"), source)
        pairs = [arguments] if len(arguments) == 2 else dict(*arguments).items()
        return {f"/{str(name).strip('/')}": array for name, array in pairs}
    if call.name in ("to_zarr", "to_netcdf", "save_mfdataset") and kind == "Dataset":
        return {f"{inner}/{name}": variable for name, variable in source.variables.items()}
    if call.name in ("to_zarr", "to_netcdf") and kind == "DataArray":
        variables = {source.name or UNNAMED_VARIABLE: source.variable, **source.coords.variables}
        return {f"{inner}/{name}": variable for name, variable in variables.items()}
    return {inner: source}


def of_write(call: Call) -> list[Target]:
    """Return the targets of a call that writes files."""
    positions = METHOD_TARGET_POSITIONS if _is_method(call) else FUNCTION_TARGET_POSITIONS
    value = _argument(call, positions.get(call.name, 1), *TARGET_NAMES)
    if value is None:
        return [Target("a target in memory")]
    source, region = _argument(call, 0, "arr", "datasets"), _named(call, "region")
    if call.name == "to_npy_stack":
        source = _argument(call, 1, "x")
    if not isinstance(value, (list, tuple)):
        target = _target_of(value, region)
        has_slices = isinstance(region, Mapping) and "auto" not in region.values()
        target = target._replace(region=region) if has_slices else target
        return [target._replace(contents=_contents(call, source))]
    is_paired = isinstance(source, (list, tuple)) and len(source) == len(value)
    pairs = zip(value, source if is_paired else [source] * len(value), strict=True)
    return [_target_of(path)._replace(contents=_contents(call, x)) for path, x in pairs]


def of_store(call: Call) -> list[Target]:
    """Return the targets of `store`."""
    sources = _argument(call, 0, "sources")
    targets = _argument(call, STORE_POSITIONS["targets"], "targets", "target")
    regions = _argument(call, STORE_POSITIONS["regions"], "regions")
    if not isinstance(sources, (list, tuple)):
        sources, targets = [sources], [targets]
    if not regions or not isinstance(regions, list):
        regions = [regions] * len(targets)
    return [
        _target_of(target, region)._replace(contents={"": source})
        for source, target, region in zip(sources, targets, regions, strict=False)
    ]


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


def replaced_path(call: Call, target: Target) -> str:
    """Return the file or folder whose earlier contents a call discards, if there is one."""
    mode = _named(call, "mode")
    if not target.path or any(_named(call, x) for x in ("append", "append_dim", "region")):
        return ""
    if call.name == "to_zarr":
        return target.path + _inner_path(call) if mode == "w" or _named(call, "overwrite") else ""
    if call.name in ("to_hdf5", "to_hdf"):
        return target.path if mode == "w" else ""
    return "" if str(mode).startswith(("a", "r")) else target.path


def digest(call: Call, target: Target) -> int:
    """Return a hash of which elements a call writes, as far as its arguments show that."""
    indexes = getattr(call.args[0], "indexes", None) if call.name == "to_zarr" and call.args else {}
    labels = [(len(index), index[:1].tolist()) for index in (indexes or {}).values()]
    names = sorted(target.contents)
    text = repr((call.site.line, target.region, labels, names))
    return int.from_bytes(hashlib.blake2b(text.encode(), digest_size=6).digest(), "little")
