# SPDX-License-Identifier: Apache-2.0
"""Average each square window of a GeoTIFF file that is stored in strips."""

from pathlib import Path

import numpy as np
import rioxarray

from . import write_scene

write_inputs = write_scene


def run(folder: Path, out: Path) -> None:
    band = rioxarray.open_rasterio(folder / "scene.tif", chunks=256)[0]
    starts = range(0, len(band), 256)
    means = [float(band[i : i + 256, j : j + 256].mean()) for i in starts for j in starts]
    np.save(out / "means.npy", means)
