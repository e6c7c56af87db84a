# SPDX-License-Identifier: Apache-2.0
"""Jobs that read 1 GB from a public bucket of S3 through s3fs, with xarray's own engines."""

from pathlib import Path
from typing import Any

import numpy as np
import xarray as xr

from ..synthetic import Size, dates, globe, gridded, server


def url_of(path: Path) -> str:
    return f"s3://bucket{path}"


def storage_options() -> dict[str, Any]:
    return {"anon": True, "endpoint_url": server()}


def daily_maps(rng: np.random.Generator, size: Size, year: int) -> xr.Dataset:
    days = dates(f"{year}-01-01", size(120, 2), "D")
    return gridded(rng, {"time": days} | globe(size(360, 180), size(720, 360)), tas=(280, 32))
