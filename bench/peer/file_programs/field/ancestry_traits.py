# SPDX-License-Identifier: Apache-2.0
"""Count alleles by ancestry, and simulate traits one chunk at a time (statistical genetics)."""

import itertools
from pathlib import Path

import dask.array as da
import numpy as np
import xarray as xr

from ..synthetic import Size


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    shape = size(36864, 60), size(2000, 20), 2
    alleles = rng.random(shape, "f4") < rng.uniform(0.05, 0.5, (shape[0], 1, 1))
    origins = np.cumsum(rng.integers(0, 2000, shape, "i2") == 0, 0, "i1") + rng.integers(
        0, 2, shape[1:], "i1"
    )
    dims = ["snp", "person", "copy"]
    data = xr.Dataset({"alleles": (dims, alleles.astype("i1")), "origins": (dims, origins % 2)})
    data.to_zarr(
        folder / "cohort.zarr", encoding={name: {"chunks": (1024, *shape[1:])} for name in data}
    )


def run(folder: Path, out: Path) -> None:
    def by_ancestry(alleles: np.ndarray, origins: np.ndarray) -> np.ndarray:
        counts = np.zeros(alleles.shape)
        for copy in range(2):
            allele, origin = alleles[:, :, copy], origins[:, :, copy]
            for group in range(2):
                counts[:, :, group][origin == group] += allele[origin == group]
        return counts

    cohort, rng = xr.open_zarr(folder / "cohort.zarr"), np.random.default_rng(1)
    inputs = (x.data.rechunk({2: 2}) for x in (cohort.alleles, cohort.origins))
    counts = da.map_blocks(lambda a, b: by_ancestry(a, b), *inputs, dtype=np.float64)
    effects, traits = rng.normal(size=(len(counts), 2, 10)), np.zeros((counts.shape[1], 10))
    for start, stop in itertools.pairwise(np.cumsum([0, *counts.chunks[0]])):
        block = counts[start:stop, :, :].compute()
        for group in range(2):
            traits += np.dot(block[:, :, group].T, effects[start:stop, group])
    np.save(out / "traits.npy", traits / traits.std(axis=0) + rng.normal(size=traits.shape))
