# SPDX-License-Identifier: Apache-2.0
"""Compute three statistics of each band of a GeoTIFF file, one after the other."""

from pathlib import Path

import numpy as np
import rioxarray

from . import write_scene

write_inputs = write_scene


def run(folder: Path, out: Path) -> None:
    scene = rioxarray.open_rasterio(folder / "scene.tif", chunks=True)
    table = [[float(x) for x in (band.mean(), band.std(), band.max())] for band in scene]
    np.save(out / "statistics.npy", table)
