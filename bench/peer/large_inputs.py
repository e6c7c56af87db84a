# SPDX-License-Identifier: Apache-2.0
"""The noisy inputs of large_programs.py. Each is written when a program first opens it."""

import math
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import dask.array as da
import numpy as np
import xarray as xr
import zarr

DAYS = 4383
CUBE = 64


class Inputs:
    """Opens variables of about `size` bytes. `opened` has their sizes without compression."""

    def __init__(self, folder: Path, size: int, form: str, **options: Any) -> None:
        self._folder, self._size, self._form, self._options = folder, size, form, options
        self.opened: dict[Path, int] = {}
        rows = round(math.sqrt(size / DAYS / 8)) | 1  # an odd number, as in most global grids
        self._grid = rows, 2 * rows - 2

    def _path(self, name: str, write: Callable[[Path], object]) -> Path:
        if not (path := self._folder / name).exists():
            draft = self._folder / f"{name}.{os.getpid()}"
            draft.mkdir(parents=True)
            write(draft)
            draft.rename(path)
        return path

    def _noted(self, path: Path, x: Any) -> Any:
        self.opened[path] = x.nbytes
        return x

    def _noise(self, names: list[str], days: int) -> xr.Dataset:
        coords = {
            "time": xr.date_range("1981-01-01", periods=days),
            "lat": np.linspace(90, -90, self._grid[0]),
            "lon": np.linspace(0, 360, self._grid[1], endpoint=False),
        }
        generator = da.random.default_rng(ord(names[0][0]))

        def draw() -> Any:
            return generator.normal(280, 10, (days, *self._grid), chunks=(1, -1, -1)).astype("f4")

        return xr.Dataset({name: (list(coords), draw()) for name in names}, coords)

    def _dataset(self, names: list[str], days: int) -> Any:
        def write(path: Path) -> None:
            dataset = self._noise(names, days)
            if self._form == "zarr":
                dataset.to_zarr(path, mode="w", consolidated=False)
                return
            encoding = {name: {"chunksizes": (1, *self._grid)} for name in names}
            for year, part in dataset.groupby("time.year"):
                part.to_netcdf(path / f"{year}.nc", encoding=encoding)

        path = self._path(f"{names[0]}.{self._form}", write)
        if self._form == "zarr":
            dataset = xr.open_zarr(path, consolidated=False, **self._options)
        else:
            dataset = xr.open_mfdataset(sorted(path.iterdir()), **self._options)
        return self._noted(path, dataset.drop_encoding())

    def maps(self, name: str = "u") -> Any:
        """Return twelve years of daily maps, with one map in each chunk."""
        return self._dataset([name], DAYS)[name]

    def fifty_variables(self) -> Any:
        return self._dataset([f"x{i}" for i in range(50)], DAYS // 50)

    def volume(self) -> Any:
        def write(path: Path) -> None:
            side = CUBE * round((self._size / 2) ** (1 / 3) / CUBE)
            x = da.random.default_rng(0).integers(0, 4096, (side,) * 3, "u2", chunks=CUBE)
            x.to_zarr(str(path), overwrite=True)

        path = self._path("volume.zarr", write)
        return self._noted(path, da.from_zarr(zarr.open(path, mode="r")))
