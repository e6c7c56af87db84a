# SPDX-License-Identifier: Apache-2.0
"""Reductions whose partial results are so large that they are merged in chains."""

import re

import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from numpy.testing import assert_allclose
from scipy import stats
from test_local_operations import computed, labelled, noise, predicted_peak

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


@pytest.mark.sample(12)
@pytest.mark.parametrize("name", ["sum", "std", "argmax", "min", "any"])
@pytest.mark.parametrize("dtype", ["u1", "f4"])
@pytest.mark.parametrize(
    ("shape", "rows"), [((7,), 1), ((17,), 1), ((275,), 1), ((71,), 2), ((7, 6), 1)]
)
def test_reductions(anywhere, name, dtype, shape, rows):
    values = noise(*shape, 65537, dtype=dtype)
    axis = 0 if name == "argmax" else tuple(range(len(shape)))
    found = getattr(computed(values, (*[rows] * len(shape), -1)), name)(axis=axis)
    assert_allclose(found.compute(), getattr(values, name)(axis=axis), rtol=1e-5)


STEPS = np.arange(571)
LABELS = {
    "one": STEPS * 0,
    "rising": STEPS // 100,
    "uneven": np.minimum(STEPS // 2, 30),
    "gaps": np.where(STEPS % 200 < 70, np.nan, STEPS // 300),
    "recurring": STEPS // 20 % 3,
    "alternating": STEPS % 2,
    "sorted": STEPS // 3 % 40,
}


@pytest.fixture(scope="module")
def maps():
    values = noise(len(STEPS), 257, 260)
    values[values < 5] = np.nan
    return values


@pytest.mark.sample(14)
@pytest.mark.parametrize("name", ["mean", "std", "last", "max"])
@pytest.mark.parametrize("rows", [1, 3, 11])
@pytest.mark.parametrize("labels", LABELS)
def test_groups(maps, name, rows, labels):
    def reduce(data):
        x = labelled(data).assign_coords(label=("time", LABELS[labels]))
        return getattr(x.groupby("label"), name)().values

    found = reduce(da.from_array(maps, (rows, -1, -1)) + 1)
    with xr.set_options(use_flox=False):
        assert_allclose(found[:, ::64], reduce(maps[:, ::64].astype("f8") + 1), rtol=1e-6)


@pytest.mark.parametrize(("scale", "offset"), [(1, 0), (1, 1e9), (1e-200, 0), (1e200, 0)])
def test_regressions_of_long_series(scale, offset):
    values, x = noise(2500, 4301, dtype="f8"), np.arange(2500.0) ** 1.1
    values[:, 0], values[:1000, 1], values[700, 2] = 7, 7, np.nan
    y = da.stack([computed(values * scale + offset, (3, -1))] * 13)
    line = da.stats.linregress(x[None, :, None], y, axis=1)
    assert re.search(r"linregress.* chunks of \(1, 10, ", line.slope.explain()), "it has states"
    fields = line.slope / scale, line.rvalue, line.pvalue, line.stderr / scale
    found = da.stack([field[0] for field in fields]).compute()
    assert found[0, 0] == 0 and np.isnan(found[:, 2]).all()
    for column in 1, 3, -1:
        slope, _, *rest = stats.linregress(x, values[:, column])
        assert_allclose(found[:, column], [slope, *rest], rtol=1e-10)


@pytest.mark.parametrize(
    "reduce",
    [
        lambda x: x.mean("time"),
        lambda x: x.std("time"),
        lambda x: x.groupby("time.month").mean(),
        lambda x: x.resample(time="YS").max(),
        lambda x: x.resample(time="YS").median(),
        lambda x: x.polyfit("time", 1).polyfit_coefficients,
    ],
)
def test_memory_does_not_follow_the_length(reduce):
    def peak(steps):
        x = da.zeros((steps, 721, 1440), dtype="f4", chunks=(1, -1, -1))
        return predicted_peak(reduce(labelled(x.map_blocks(memoryview, meta=x._meta))).data)

    assert peak(10_000) <= 1.3 * peak(1000)
