# SPDX-License-Identifier: Apache-2.0
"""Made-up data for the inputs of the jobs.

Libraries are imported where they are used, so that a job loads only those that it needs.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

if TYPE_CHECKING:
    import xarray as xr

Size = Callable[[int, int], int]


def server() -> str:
    """Return what stands before the paths of the inputs: the URL of their server, or nothing."""
    return os.environ.get("BENCH_SERVER", "")


def field(rng: np.random.Generator, shape: Sequence[int], mean: float, spread: float) -> np.ndarray:
    """Return waves over the last two axes plus noise, with the precision of a measurement."""
    y, x = (np.linspace(0, 9, count, dtype="f4") + rng.random() for count in shape[-2:])
    values = rng.integers(256, size=shape, dtype="u1").astype("f4")
    values += np.round(1024 * np.outer(np.sin(y), np.cos(x)))
    values *= spread / 1024
    values += mean
    return values


def globe(
    rows: int, columns: int, names: Sequence[str] = ("latitude", "longitude")
) -> dict[str, np.ndarray]:
    axes = np.linspace(-90, 90, rows), np.linspace(0, 360, columns, endpoint=False)
    return dict(zip(names, axes, strict=True))


def gridded(
    rng: np.random.Generator, coords: Mapping[str, Any], **variables: tuple[float, float]
) -> xr.Dataset:
    """Return a dataset with a field for each pair of a mean and a spread."""
    import xarray as xr

    shape = [len(labels) for labels in coords.values()]
    fields = {name: (list(coords), field(rng, shape, *x)) for name, x in variables.items()}
    return xr.Dataset(fields, coords)


def dates(start: Any, count: int, step: str, **options: Any) -> Any:
    import xarray as xr

    return xr.date_range(start, periods=count, freq=step, **options)


def archive(dataset: xr.Dataset, path: Path, **chunks: int) -> None:
    """Write Zarr 2 with Blosc and LZ4, as most public archives do."""
    import numcodecs

    encoding = {
        name: {
            "chunks": [min(chunks.get(dim, count), count) for dim, count in x.sizes.items()],
            "compressors": [numcodecs.Blosc("lz4")],
        }
        for name, x in dataset.items()
    }
    dataset.to_zarr(path, encoding=encoding, zarr_format=2)


def write_geotiff(path: Path, values: np.ndarray) -> None:
    import rasterio

    profile = {"driver": "GTiff", "count": 1, "dtype": values.dtype, "nodata": 0}
    profile |= {"height": len(values), "width": values.shape[1], "crs": "epsg:32632"}
    profile |= {"tiled": True, "blockxsize": 512, "blockysize": 512}
    profile |= {"compress": "deflate", "zlevel": 1, "predictor": 2}
    profile["transform"] = rasterio.Affine(20, 0, 600_000, 0, -20, 5_400_000)
    with rasterio.open(path, "w", **profile) as file:
        file.write(values, 1)
