# SPDX-License-Identifier: Apache-2.0
"""The settings of zarr-python that the engine follows. Any other that a program changes declines."""

import os
import sys
from collections.abc import Iterator, Mapping
from importlib import import_module
from typing import Any

from tessera import config
from tessera._runtime.fast_paths import require
from tessera._runtime.machine import processors
from tessera._runtime.settings_known import SYNCHRONOUS
from tessera._util import versions
from tessera.array._ops.io.clients.common import class_of, require_known

# The engine follows these, or they affect only how fast zarr-python is and how it lays out JSON.
KNOWN = (
    "array.order",
    "array.read_missing_chunks",
    "array.rectilinear_chunks",
    "array.sharding_coalesce_max_bytes",
    "array.sharding_coalesce_max_gap_bytes",
    "array.write_empty_chunks",
    "async.concurrency",
    "async.timeout",
    "codec_pipeline.batch_size",
    "codec_pipeline.max_workers",
    "default_zarr_format",
    "json_indent",
    "threading.max_workers",
)
PIPELINE = "codec_pipeline.path"
CODEC_PACKAGES = ("zarr", "numcodecs")


def _may_be_configured() -> bool:
    """zarr-python is slow to import, so that is done only if something may change its settings."""
    folders = "/etc/zarr", f"{sys.prefix}/etc/zarr", os.path.expanduser("~/.config/zarr")
    has_sources = any(name.startswith("ZARR_") for name in os.environ)
    may_differ = "zarr" in sys.modules or has_sources or any(map(os.path.exists, folders))
    return may_differ and versions.is_usable("zarr")


def _differences(now: Any, usual: Any, name: str) -> Iterator[tuple[str, Any]]:
    if now == usual:
        return
    if not isinstance(now, Mapping) or not isinstance(usual, Mapping):
        yield name, now
        return
    for key, value in now.items():
        if key in usual:  # zarr-python reads no other
            yield from _differences(value, usual[key], f"{name}.{key}".lstrip("."))


def changed_settings() -> dict[str, Any]:
    """Return the settings that differ from their defaults, or decline."""
    if not _may_be_configured():
        return {}
    own = import_module("zarr").config
    changed = dict(_differences(own.config, own.defaults[0], ""))
    if str(changed.get(PIPELINE)).startswith("zarr."):
        del changed[PIPELINE]
    require_known("settings of zarr-python", changed, KNOWN)
    return changed


def _codecs_in(owner: Any) -> Iterator[Any]:
    for name in "codecs", "index_codecs", "filters":
        for codec in getattr(owner, name, None) or ():
            yield codec
            if class_of(codec)[1] == "ShardingCodec":
                yield from _codecs_in(codec)
    if getattr(owner, "compressor", None) is not None:
        yield owner.compressor


def require_usual(array: Any) -> None:
    """Decline unless zarr-python codes the chunks of `array` with its own classes and settings."""
    changed_settings()
    store = array.store
    replaced = [
        name for name in getattr(store, "__dict__", ()) if callable(getattr(type(store), name, 0))
    ]
    require(not replaced, f"the program has replaced the methods {replaced} of its store")
    foreign = [x for x in _codecs_in(array.metadata) if class_of(x)[0] not in CODEC_PACKAGES]
    require(not foreign, f"it has the codecs {[type(x).__name__ for x in foreign]}")
    has_no_size = any(getattr(x, "elementsize", None) == 0 for x in _codecs_in(array.metadata))
    is_clear = not has_no_size or "_nczarr_array" in array.attrs
    require(is_clear, "it has a shuffle of size 0, which NetCDF and numcodecs define differently")


def configured_workers() -> int | None:
    """Return how many tasks the program lets Dask run at once, if its configuration says so."""
    is_synchronous = str(config.get("scheduler", None)).lower() in SYNCHRONOUS
    return 1 if is_synchronous else config.get("num_workers", None)


def with_limits(options: Mapping[str, Any], workers: int | None) -> dict[str, Any]:
    """Add the program's limits on zarr-python's requests to the engine's options for a server."""
    changed, limited = changed_settings(), dict(options)
    if workers or "async.concurrency" in changed:
        each = import_module("zarr").config.get("async.concurrency")
        limits = [options.get("requests_max"), each and each * (workers or processors())]
        limited["requests_max"] = min(filter(None, limits), default=0)
    if seconds := changed.get("async.timeout"):
        limited["timeout"] = min(seconds, options.get("timeout") or seconds)
    return limited


def with_defaults(settings: Mapping[str, Any], is_new: bool) -> dict[str, Any]:
    """Add zarr-python's configuration to the settings of `to_zarr`, or decline."""
    changed, defaults = changed_settings(), {}
    if "array.write_empty_chunks" in changed:
        defaults["write_empty_chunks"] = changed["array.write_empty_chunks"]
    is_ordered = is_new and settings.get("zarr_format") == 2 and "array.order" in changed
    require(not is_ordered, "zarr-python is set to another order")
    return defaults | dict(settings)
