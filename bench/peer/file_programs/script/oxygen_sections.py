# SPDX-License-Identifier: Apache-2.0
"""Plot six sections of an ocean budget, and compute the same contours four times for each."""

from pathlib import Path

import numpy as np
import xarray as xr

from ..synthetic import Size
from . import mask_land, model_output

TERMS = {"mean": ["tendency", "advection", "diffusion", "sources"], "eddy": ["steady", "varying"]}


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    sizes = {"z": size(40, 3), "j": size(400, 8), "i": size(700, 30)}
    lon, lat = np.meshgrid(np.linspace(160, 290, sizes["i"]), np.linspace(-20, 20, sizes["j"]))
    coords = {dim: np.arange(count) for dim, count in sizes.items()}
    for file, terms in TERMS.items():
        names = [*terms, "oxygen", "volume"] if file == "mean" else terms
        data = model_output(rng, coords, **dict.fromkeys(names, (100, 40))).drop_vars(["j", "i"])
        for name in names:
            mask_land(data[name].values)
        data = data.astype("f8").assign_coords(lon=(("j", "i"), lon), lat=(("j", "i"), lat))
        data.to_netcdf(folder / f"{file}.nc")


def nearest_column(data: xr.Dataset, lon: float, lat: float) -> int:
    squares = ((data.lon - lon) ** 2 + (data.lat - lat) ** 2).values
    return int(squares.argmin()) % squares.shape[1]


def run(folder: Path, out: Path) -> None:
    data = xr.open_mfdataset([folder / f"{file}.nc" for file in TERMS])
    columns = slice(nearest_column(data, 200, 6), nearest_column(data, 260, 2))
    lat, plotted = data.lat[:, columns.stop], []
    for name in TERMS["mean"] + TERMS["eddy"]:
        total, volume = (data[x].isel(i=columns).sum("i") for x in (name, "volume"))
        layers = [total * 1e-9 / (volume * 1e-6) * 1e5]
        layers += [data.oxygen.isel(i=columns).mean("i") for _ in range(4)]
        plotted += [np.vstack([lat.values, layer.values]) for layer in layers]
    np.save(out / "plotted.npy", plotted)
