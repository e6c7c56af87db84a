# SPDX-License-Identifier: Apache-2.0
"""Compares the files that a job wrote under Tessera with those that it wrote on Dask.

Arrays are compared as they are stored, without masking or scaling, together with the attributes
that give them their meaning.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import netCDF4
import numpy as np
import rasterio
import zarr
from two_sides import TOLERANCE

# The values of an array, which are read by indexing, and what describes them.
Stored = tuple[Any, dict[str, Any]]


def arrays_in(path: Path) -> Iterator[tuple[str, Stored]]:
    if path.suffix == ".zarr":
        node = zarr.open(path, mode="r")
        members = node.members(max_depth=None) if isinstance(node, zarr.Group) else [("", node)]
        for name, x in members:
            if isinstance(x, zarr.Array):
                yield name, (x, {**x.attrs})
    elif path.suffix == ".nc":
        with netCDF4.Dataset(path) as file:
            file.set_auto_maskandscale(False)
            for name, x in file.variables.items():
                yield name, (x[...], {"dimensions": x.dimensions, **x.__dict__})
    elif path.suffix == ".tif":
        with rasterio.open(path) as image:
            yield (
                "",
                (
                    image.read(),
                    {"crs": image.crs, "transform": image.transform, "nodata": image.nodata},
                ),
            )
    else:
        yield "", (np.load(path), {})


def arrays_under(folder: Path) -> dict[str, Stored]:
    return {
        f"{path.name}/{name}".rstrip("/"): stored
        for path in sorted(folder.iterdir())
        for name, stored in arrays_in(path)
    }


def compare_values(name: str, found: np.ndarray, expected: np.ndarray) -> None:
    if (found.shape, found.dtype) != (expected.shape, expected.dtype):
        raise ValueError(
            f"{name} is {found.dtype} {found.shape}, not {expected.dtype} {expected.shape}"
        )
    if np.array_equal(found, expected):
        return
    if expected.dtype.kind not in "fc":
        raise ValueError(f"{name} differs from Dask's")
    limit = TOLERANCE * np.max(abs(expected), where=np.isfinite(expected), initial=0)
    if not np.allclose(found, expected, 0, limit, equal_nan=True):
        raise ValueError(f"{name} differs from Dask's by more than {limit:.3g}")


def compare_attributes(name: str, found: dict[str, Any], expected: dict[str, Any]) -> None:
    for key in sorted(found.keys() | expected.keys()):
        if repr(found.get(key)) != repr(expected.get(key)):  # unlike the values, also for NaN
            raise ValueError(f"{key} of {name} is {found.get(key)!r}, not {expected.get(key)!r}")


def compare(our_folder: Path, their_folder: Path) -> None:
    """Raise ValueError for the first array that differs, or that only one folder has."""
    ours, theirs = arrays_under(our_folder), arrays_under(their_folder)
    if not theirs:
        raise ValueError("Dask wrote no arrays")
    if unmatched := ours.keys() ^ theirs.keys():
        raise ValueError(f"only one side wrote {', '.join(sorted(unmatched))}")
    for name, (expected, attributes) in theirs.items():
        compare_values(name, np.asarray(ours[name][0][...]), np.asarray(expected[...]))
        compare_attributes(name, ours[name][1], attributes)
