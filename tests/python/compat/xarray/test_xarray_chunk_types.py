# SPDX-License-Identifier: Apache-2.0
"""xarray keeps sparse chunks and units. These tests also run under `python -m tessera`."""

import numpy as np
import pandas as pd
import pint
import pytest
import sparse
import tessera.array as da
import xarray as xr

UNITS = pint.get_application_registry()
VALUES = np.arange(24.0).reshape(6, 4) % 5
OURS = {"chunked_array_type": "tessera"}


def labelled(data):
    return xr.DataArray(data, {"t": np.arange(6), "label": ("t", [0, 1, 0, 1, 2, 2])}, ("t", "x"))


def grouped(x):
    with xr.set_options(use_flox=False):
        return x.groupby(x.label.compute()).sum(skipna=False)


KINDS = {
    "sparse": lambda: labelled(sparse.COO.from_numpy(VALUES)).chunk(t=3, **OURS),
    "chunked quantity": lambda: labelled(UNITS.Quantity(VALUES, "m")).chunk(t=3, **OURS),
    "units outside": lambda: labelled(UNITS.Quantity(da.from_array(VALUES, (3, 4)), "m")),
    "units inside": lambda: labelled(da.from_array(UNITS.Quantity(VALUES, "m"), (3, 4))),
}
OPERATIONS = {
    "persist": lambda x: x.persist(),
    "rechunk": lambda x: x.chunk(t=2, **OURS),
    "outer index": lambda x: x.isel(t=[0, 4], x=[1, 2]),
    "groups": grouped,
    "map_blocks": lambda x: x.map_blocks(lambda block: block * 2),
    "template": lambda x: x.map_blocks(lambda block: block * 2, template=x),
    "apply_ufunc": lambda x: xr.apply_ufunc(np.negative, x, dask="parallelized"),
}


@pytest.mark.parametrize("name", OPERATIONS)
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.sample(3)
def test_the_result_is_lazy_and_keeps_its_type(kind, name):
    lazy = OPERATIONS[name](KINDS[kind]())
    assert lazy.chunks is not None
    found = lazy.compute().data
    values = found.todense() if kind == "sparse" else found.m_as("m")
    np.testing.assert_array_equal(values, OPERATIONS[name](labelled(VALUES)).values)


def test_filling_keeps_the_units():
    x = xr.DataArray(UNITS.Quantity(da.from_array(np.array([1, np.nan, 3]), 1), "m"), dims="t")
    assert x.ffill("t").compute().data.m_as("m").tolist() == [1, 1, 3]


def test_a_mask_becomes_nan():
    x = labelled(da.ma.masked_less(da.from_array(VALUES, 3), 1))
    xr.testing.assert_equal(x.ffill("t"), labelled(np.where(VALUES < 1, np.nan, VALUES)).ffill("t"))


def test_a_multi_index_can_be_chunked():
    index = pd.MultiIndex.from_product([["a", "b"], [0, 1]])
    assert xr.Variable("x", index).chunk(2, **OURS).values.tolist() == list(index)


def test_times_are_encoded_if_only_units_are_given():
    times = da.from_array(np.array(["2000-01-02", "2000-01-04"], "M8[ns]"), 1)
    found = xr.coding.times.encode_cf_datetime(times, "days since 2000-01-01")[0]
    np.testing.assert_array_equal(found, [1, 3])
