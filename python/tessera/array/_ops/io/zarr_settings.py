# SPDX-License-Identifier: Apache-2.0
"""The settings of `to_zarr` as options of the library."""

from __future__ import annotations

import importlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera.array._base.chunks import AxisChunks, Chunks, listed_sizes, normalize

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

CREATE, REPLACE, REGION, APPEND = range(4)
DEFAULT_KEYS = {"name": "default", "separator": "/"}
# Arguments of zarr.create_array that only zarr-python can follow.
FOREIGN_SETTINGS = {"config", "dtype", "order", "serializer"}


class Options(NamedTuple):
    """tess_store_options."""

    mode: int = CREATE
    start: tuple[int, ...] = ()
    axis: int = 0
    durable: bool = False
    keep_fill: bool = False
    server: tuple[Any, ...] = ()
    format: int = 0
    chunks: AxisChunks = ()
    shards: AxisChunks = ()
    codecs: str | None = None
    level: int = 0
    fill_value: bytes = b""
    attributes: str | None = None
    nested_keys: bool = False
    time_type: str | None = None
    resume_key: str | None = None  # the write is resumable if it has one


def _plain(value: Any) -> Any:
    """Numbers of NumPy, and codecs of zarr-python and numcodecs, as JSON has them."""
    for way in ("tolist", "to_dict", "get_config"):
        if hasattr(value, way):
            return getattr(value, way)()
    raise TypeError(f"to_zarr: {type(value).__name__} cannot be written as JSON")


def as_json(value: Any) -> str | None:
    import json

    return None if value is None else json.dumps(value, default=_plain)


def _listed(codecs: Any) -> list[Any]:
    if codecs is None:
        return []
    return list(codecs) if isinstance(codecs, (list, tuple)) else [codecs]


def _fitted(codec: Any, dtype: Any) -> Any:
    """Let zarr-python choose the size of elements and the shuffle that a BloscCodec leaves open."""
    if type(codec).__name__ != "BloscCodec":
        return codec
    zarr = importlib.import_module("zarr")
    return zarr.create_array({}, shape=(1,), dtype=dtype, compressors=[codec]).compressors[0]


def with_codecs(**settings: Any) -> dict[str, Any]:
    """Makes `codecs` of zarr-python's filters and compressors. Those of numcodecs mean format 2."""
    if not settings.keys() & {"filters", "compressor", "compressors"}:
        return settings
    if "codecs" in settings:
        raise TypeError("to_zarr: codecs cannot be combined with filters or compressors")
    filters = [one for one in _listed(settings.pop("filters", None)) if one != "auto"]
    compressors = _listed(settings.pop("compressors", settings.pop("compressor", "auto")))
    if not filters and not compressors:
        return settings | {"codecs": None}
    is_old = any(hasattr(one, "get_config") for one in filters + compressors)
    settings["zarr_format"] = settings.get("zarr_format") or (2 if is_old else 3)
    if settings["zarr_format"] == 2:
        usual: Any = {"id": "zstd", "level": 0}
        compressors = compressors or [None]
    else:
        usual = {"name": "zstd", "configuration": {"level": 0, "checksum": False}}
        filters.append({"name": "bytes", "configuration": {"endian": "little"}})
    return settings | {"codecs": filters + ([usual] if compressors == ["auto"] else compressors)}


def _grid(x: Array, wish: Chunks, options: Options) -> AxisChunks:
    """As in zarr-python, only an empty axis may list sizes that it has yet to grow into."""
    if wish is None:
        return ()
    for axis, sizes in listed_sizes(wish, x.shape).items():
        if options.mode in (CREATE, REPLACE) and x.shape[axis] not in (0, sum(sizes)):
            raise ValueError(
                f"to_zarr: the stored sizes on axis {axis} add up to {sum(sizes)}, not to its "
                f"length {x.shape[axis]}"
            )
    return normalize(wish, x.shape, x.itemsize)


def with_settings(
    x: Array,
    options: Options,
    *,
    zarr_format: int | None = None,
    chunks: Chunks = None,
    shards: Chunks = None,
    codecs: str | Sequence[Any] | None = "zstd",
    level: int = 0,
    fill_value: Any = None,
    attributes: Mapping[str, Any] | None = None,
    write_empty_chunks: bool = False,
    durable: bool = False,
    chunk_key_encoding: Mapping[str, Any] | None = None,
    **unknown: Any,
) -> Options:
    if unknown:
        raise TypeError(f"to_zarr: unexpected keyword argument {min(unknown)!r}")
    if x._encoded is not None and fill_value is None:
        fill_value = "NaT"  # as in zarr-python
    if codecs is not None and not isinstance(codecs, str):
        codecs = [_fitted(codec, x.dtype) for codec in codecs]
    keys = dict(chunk_key_encoding or {})
    keys |= keys.pop("configuration", {})
    is_old = (
        zarr_format == 2 and keys.get("name") == "v2" and keys.get("separator", ".") in (".", "/")
    )
    if keys and not is_old and (zarr_format == 2 or {"separator": "/"} | keys != DEFAULT_KEYS):
        error = ValueError(f"to_zarr: the chunk_key_encoding {chunk_key_encoding} is not supported")
        vars(error)["is_unsupported"] = True  # as the library marks what zarr-python may write
        raise error
    return options._replace(
        durable=durable,
        keep_fill=write_empty_chunks,
        format=zarr_format or 0,
        chunks=_grid(x, chunks, options),
        shards=_grid(x, shards, options),
        codecs=codecs if isinstance(codecs, str) else as_json(codecs) or "none",
        level=level,
        fill_value=b"" if fill_value is None else np.full((), fill_value, x.dtype).tobytes(),
        attributes=as_json(attributes),
        nested_keys=keys.get("separator") == "/",
        time_type=None if x._encoded is None else str(x.dtype),
    )


def dimension_arguments(names: Sequence[str | None] | None, ndim: int) -> tuple[Any, ...]:
    """The last argument of _core.store_begin(), if there is one."""
    if names is not None and len(names) != ndim:
        raise ValueError(
            f"to_zarr: dimension_names {names} must have one name for each of the {ndim} axes"
        )
    return () if names is None else (tuple(None if one is None else one.encode() for one in names),)
