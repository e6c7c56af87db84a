# SPDX-License-Identifier: Apache-2.0
"""Stack a TIFF file for each plane into one Zarr array (light-sheet microscopy)."""

import io
from pathlib import Path

import dask.array as da
import dask.array.image
import numpy as np
import tifffile
from dask.diagnostics import ProgressBar

from ..synthetic import Size
from . import waves


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    for i in range(size(34, 3)):
        plane = waves(rng, (size(2400, 40), size(2000, 40)), 900, 600).astype("u2")
        tifffile.imwrite(folder / f"z{i:04}.tif", plane)


def run(folder: Path, out: Path) -> None:
    paths = sorted(map(str, folder.glob("z*.tif")))
    planes = [dask.array.image.imread(path, imread=tifffile.imread) for path in paths]
    volume = da.squeeze(da.stack(planes, axis=1)).astype("uint16")
    with ProgressBar(out=io.StringIO()):
        da.to_zarr(volume, str(out / "fused.zarr"), component="s0", overwrite=True)
