# SPDX-License-Identifier: Apache-2.0
"""Names the libraries through which tasks read, for `explain`."""

from __future__ import annotations

from typing import Any

from tessera._sources import Sources

LIBRARIES = {"zarr": "zarr-python", "h5py": "h5py", "netCDF4": "netCDF4", "rioxarray": "rioxarray"}
BACKEND_ARRAYS = {
    "NetCDF4ArrayWrapper": "netCDF4",
    "H5NetCDFArrayWrapper": "h5netcdf",
    "ScipyArrayWrapper": "SciPy",
}


def _package(value: Any) -> str:
    return type(value).__module__.partition(".")[0]


def _reader(source: Any) -> str | None:
    """Paths are left out, since a URL may hold a secret."""
    if _package(source) == "tessera":
        source = getattr(source, "source", source)
    if _package(source) == "tessera":
        return getattr(source, "reader", None)
    if _package(source) != "zarr":
        return BACKEND_ARRAYS.get(type(source).__name__) or LIBRARIES.get(_package(source))
    store = source.store
    through = "fsspec" if hasattr(store, "fs") else _package(store)
    return "zarr-python" if through in ("zarr", "tessera") else f"zarr-python with {through}"


def lines(x: Any) -> list[str]:
    """Return a line for each other reader that a compute of `x` calls."""
    found = {_reader(source) for source in Sources([x]).objects} - {None}
    return [f"reader: {name}, called from Python tasks\n" for name in sorted(map(str, found))]
