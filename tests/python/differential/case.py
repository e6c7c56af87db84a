# SPDX-License-Identifier: Apache-2.0
"""The state of one random program."""

import os
import random
from typing import Any

import dask
import numpy as np
import xarray as xr

IS_TESSERA = "tessera" in dask.compute.__module__


class Case(random.Random):
    """The random choices and the observations of one program."""

    def __init__(self, seed: str, has_client: bool = False) -> None:
        super().__init__(seed)
        self.has_client = has_client
        self.numbers = np.random.default_rng(self.getrandbits(32))
        self.choices, self.seen = {}, {}

    def pick(self, *options: Any) -> Any:
        return self.choice(options)

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def some(self, probability: float, **options: Any) -> dict[str, Any]:
        """Choose a value for each of the options, which is included with this probability."""
        return {key: self.choice(x) for key, x in options.items() if self.chance(probability)}

    def values(self, shape: Any, dtype: Any) -> np.ndarray:
        return (self.numbers.random(shape) * 100).astype(dtype)

    def see(self, name: str, dataset: xr.Dataset, chunks: bool = True) -> None:
        """Record the values and the metadata of a dataset."""

        def text(mapping):
            if "dtype" in mapping:  # Tessera converts arrays in memory to the native byte order
                mapping = mapping | {"dtype": np.dtype(mapping["dtype"]).name}
            return repr(sorted(mapping.items())).replace(os.getcwd(), "")

        self.seen[name] = repr((sorted(dataset.data_vars), sorted(dataset.coords)))
        self.seen[f"{name} attrs"] = text(dataset.attrs)
        for key, x in dataset.variables.items():
            self.seen[f"{name} {key} form"] = repr((x.dims, x.dtype.name, chunks and x.chunks))
            self.seen[f"{name} {key} attrs"] = text(x.attrs)
            self.seen[f"{name} {key} encoding"] = text(x.encoding)
        for key, x in dataset.compute().variables.items():
            self.seen[f"{name} {key} values"] = x.values
