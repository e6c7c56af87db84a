# SPDX-License-Identifier: Apache-2.0
"""Functions that add axes on their way, of arrays that have as many as there may be."""

import numpy as np
import pytest
import tessera.array as da
from cuts import same

SHAPE = (2, 1, 1, 600, *(1,) * 10, 3, 2)
DATA = np.random.default_rng(1).integers(0, 50, SHAPE).astype(float)
LABELS = np.arange(600) % 3


def array():
    return da.from_array(DATA, (1, 1, 1, 70, *(1,) * 10, 2, 1))


ALIKE = {
    "sort": lambda x: np.sort(x, 3),
    "argsort": lambda x: np.argsort(x, 3, kind="stable"),
    "lexsort": lambda x: np.lexsort((x, x % 3), 3),
    "searchsorted": lambda x: np.searchsorted(np.arange(40.0), x),
    "isin": lambda x: np.isin(x, [1, 7]),
    "digitize": lambda x: np.digitize(x, [1, 7]),
    "unique": lambda x: np.unique(x, return_inverse=True)[1],
    "histogram": lambda x: np.histogram(x)[0],
    "median": lambda x: np.median(x, axis=(0, 3), keepdims=True),
    "median of all": np.median,
    "quantile": lambda x: np.quantile(x, np.arange(17) / 16, 3),
    "cumsum": lambda x: np.cumsum(x, 3),
    "cummax": lambda x: np.maximum.accumulate(x, 15),
    "diff": lambda x: np.diff(x, 2, 3),
    "gradient": lambda x: np.gradient(x, axis=3),
    "interp": lambda x: np.interp(x, [0, 64], [0, 32]),
    "windows": lambda x: np.lib.stride_tricks.sliding_window_view(x[0], 9, 2),
    "repeat": lambda x: np.repeat(x, 2, 3),
    "tile": lambda x: np.tile(x, (2, 2)),
    "roll": lambda x: np.roll(x, 99, 3),
    "take_along_axis": lambda x: np.take_along_axis(x, x.astype(int), 3),
    "matmul": lambda x: x @ x.mT,
    "trace": lambda x: np.trace(x, 0, 0, 3),
    "argwhere": lambda x: np.argwhere(x > 48),
}


@pytest.mark.parametrize("name", ALIKE)
def test_sixteen_axes_are_as_numpys(name):
    same(ALIKE[name](array()), ALIKE[name](DATA))


@pytest.mark.parametrize("name", ["sum", "max", "median"])
def test_groups_of_sixteen_axes(name):
    groups = [getattr(np, name)(DATA[:, :, :, g::3], 3) for g in range(3)]
    same(da.groupby(array(), LABELS, name, 3), np.stack(groups, 3))


def test_windows_of_sixteen_axes():
    windows = np.lib.stride_tricks.sliding_window_view(DATA, 100, 3)
    same(da.moving_sum(array(), 100, 3), windows.sum(-1))
    same(da.moving_min(array(), 100, 3), windows.min(-1))
    same(da.topk(array(), -4, 3), np.sort(DATA, 3)[:, :, :, :4])
    blocks = DATA.reshape(2, 1, 1, 30, 20, *SHAPE[4:]).sum(4).sum(-2, keepdims=True)
    same(da.coarsen(np.sum, array(), {3: 20, -2: 3}), blocks)
