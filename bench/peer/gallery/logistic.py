# SPDX-License-Identifier: Apache-2.0
"""examples/gallery/logistic.c with Dask, for comparing lines and times."""

import sys

import dask.array as da
import numpy as np
from scipy.special import expit

FEATURES, CHUNK_ROWS, STEPS = 32, 65536, 7


def make_input(features: str, labels: str, rows: int) -> None:
    rng = da.random.default_rng(0)
    x = rng.normal(size=(rows, FEATURES), chunks=(CHUNK_ROWS, FEATURES))
    chance = expit(x @ np.linspace(-1, 1, FEATURES))
    y = rng.uniform(size=rows, chunks=chance.chunks) < chance
    targets = [
        np.lib.format.open_memmap(p, "w+", a.dtype, a.shape)
        for p, a in ((features, x), (labels, y))
    ]
    da.store([x, y], targets, lock=False)


def newton_step(x: da.Array, y: da.Array, weights: np.ndarray) -> np.ndarray:
    p = expit(x @ weights)
    hessian = x.T @ (x * (p * (1 - p))[:, None])
    gradient = (y - p) @ x
    return weights + np.linalg.solve(*da.compute(hessian, gradient))


if len(sys.argv) < 3:
    sys.exit("usage: logistic.py FEATURES.npy LABELS.npy [ROWS]")
if len(sys.argv) > 3:
    make_input(sys.argv[1], sys.argv[2], int(sys.argv[3]))
x = da.from_array(np.load(sys.argv[1], mmap_mode="r"), chunks=(CHUNK_ROWS, -1), name=False)
y = da.from_array(np.load(sys.argv[2], mmap_mode="r"), chunks=CHUNK_ROWS, name=False)
weights = np.zeros(x.shape[1])
for _ in range(STEPS):
    weights = newton_step(x, y, weights)
print(weights)
