# SPDX-License-Identifier: Apache-2.0
"""Under `python -m tessera`, the calls that Dask accepts work although the direct import refuses them."""

import dask
import dask.array as da
import numpy as np
import pytest
from numpy.testing import assert_array_equal

DAYS = np.arange("2001-01-01", "2001-01-11", dtype="M8[D]")


@pytest.mark.parametrize("module", [da, np])
def test_a_refused_call_goes_to_dask(anywhere, module):
    counts = module.histogram(da.from_array(DAYS, 4), bins=DAYS[[0, 3, 9]])[0]
    assert_array_equal((counts + 1).compute(), [4, 8])


def test_a_call_that_both_refuse_has_our_error():
    with pytest.raises(ValueError, match=r"^concatenate: "):
        da.concatenate([da.ones((2, 3)), da.ones((2, 4))])


def test_ufuncs_without_lazy_arguments_are_eager():
    assert type(da.logical_and(np.ones(3, bool), True)) is np.ndarray
    assert type(da.sqrt(4.0)) is np.float64
    assert type(da.add(np.ones(3), da.ones(3))) is da.Array


def test_whole_floats_are_indices():
    x = da.arange(10, chunks=3)
    x[len(x) / 2] = -1
    assert x[4.0:7.0][[1.0, 0.0]].compute().tolist() == [-1, 4]
    for index in 1.5, np.nan, [np.inf]:
        with pytest.raises(IndexError):
            x[index]


def test_a_scalar_mask_may_come_from_a_selection():
    x = da.ma.masked_less(da.arange(6.0, chunks=3), 2)
    counts = da.histogram(x[~da.ma.getmaskarray(x)], bins=np.array([0, 3, 6]))[0]
    assert da.ma.masked_array(counts, da.allclose(counts.sum(), 0)).compute().tolist() == [1, 3]


@pytest.mark.parametrize("translate", ["always", False])
def test_a_keyword_that_dask_passes_to_numpy_is_refused_by_the_compute(anywhere, translate):
    x = da.einsum("ij->i", da.ones((2, 3), chunks=2), foo=1)
    with (
        dask.config.set({"optimization.translate": translate}),
        pytest.raises(TypeError, match="foo"),
    ):
        x.compute()
