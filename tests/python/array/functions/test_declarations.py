# SPDX-License-Identifier: Apache-2.0
"""Chunks that contradict their declaration give the result of the program in memory, or an error."""

import pickle

import numpy as np
import pandas as pd
import pytest
import tessera
import tessera.array as da
import xarray as xr
from numpy.testing import assert_allclose, assert_array_equal
from places import Source

MASKED_META = np.ma.array([])
OF_XARRAY = {
    "rolling": lambda x: x.rolling(t=2, min_periods=1).mean(),
    "mean": lambda x: x.mean(),
    "std": lambda x: (x + 1).std(),
    "count": lambda x: x.count(),
    "fillna": lambda x: x.fillna(0),
    "quantile": lambda x: x.quantile(0.5),
    "coarsen": lambda x: x.coarsen(t=2).mean(),
    "cumsum": lambda x: x.cumsum(),
    "ffill": lambda x: x.ffill("t"),
    "shift": lambda x: x - x.shift(t=1),
    "interpolate_na": lambda x: whole(x).interpolate_na("t", use_coordinate=False),
    "where": lambda x: x.where(x > 2),
    "rank": lambda x: whole(x).rank("t"),
}
REFUSED_FOR_INTEGERS = {
    "groupby": lambda x: x.groupby("t").mean(),
    "weighted": lambda x: x.weighted(x.t + 1).mean(),
    "idxmax": lambda x: x.idxmax(),
}


def whole(x):
    return x.chunk(t=-1) if x.chunks else x


def with_gap(dtype):
    """Return a variable whose mask is not declared, and the same in memory."""
    data = np.ma.masked_equal(np.array([1, -999, 3, 5], dtype), -999)
    lazy = da.from_delayed(tessera.delayed(lambda: data)(), (4,), dtype)
    return [xr.DataArray(x, {"t": [0, 0, 1, 1]}, "t", "v") for x in (lazy, data)]


@pytest.mark.parametrize("dtype", ["f8", "i4"])
@pytest.mark.parametrize("name", [*OF_XARRAY, *REFUSED_FOR_INTEGERS])
def test_xarray_skips_the_elements_under_an_undeclared_mask(name, dtype):
    function, (lazy, loaded) = (OF_XARRAY | REFUSED_FOR_INTEGERS)[name], with_gap(dtype)
    if name in REFUSED_FOR_INTEGERS and dtype == "i4":
        with pytest.raises(ValueError, match="declared as integers are missing"):
            function(lazy).compute()
        lazy = lazy.astype(float)
    assert_allclose(function(lazy).values, function(loaded).values)


def test_xarray_saves_an_undeclared_mask_as_nan(tmp_path):
    lazy, loaded = with_gap("f8")
    lazy.to_netcdf(tmp_path / "a.nc")
    lazy.to_zarr(tmp_path / "a.zarr")
    assert_array_equal(xr.load_dataarray(tmp_path / "a.nc"), loaded)
    assert_array_equal(xr.open_zarr(tmp_path / "a.zarr").v, loaded)


def test_the_year_of_a_missing_time_is_missing(tmp_path):
    times = xr.DataArray(np.array(["2000", "NaT", "2002", "2004"], "M8[ns]"), dims="t", name="v")
    times.to_netcdf(tmp_path / "a.nc")
    with xr.open_dataarray(
        tmp_path / "a.nc", chunks={"t": 2}, chunked_array_type="tessera"
    ) as lazy:
        for function in OF_XARRAY.values():
            assert_allclose(function(lazy.dt.year).values, function(times.dt.year).values)


def mask_ones(block):
    return np.ma.masked_array(block, block == 1, fill_value=-9.0)


def test_the_fill_value_is_that_of_the_chunks(anywhere):
    x = da.arange(4.0, chunks=2).map_blocks(
        lambda block: np.ma.masked_array(block, block == 1, fill_value=-9.0), meta=MASKED_META
    )
    expected = mask_ones(np.arange(4.0))
    assert_array_equal(x.filled(), expected.filled())
    assert_array_equal((2 * x[:3]).filled(), (2 * expected[:3]).filled())
    assert_array_equal(x.map_blocks(np.ma.filled, meta=np.array([])), expected.filled())
    assert x.compute().fill_value == x.persist().fill_value == -9


def test_a_fill_value_that_the_program_sets_outranks_that_of_the_chunks():
    x = da.from_delayed(tessera.delayed(mask_ones)(np.arange(3.0)), (3,), meta=MASKED_META)
    assert x.filled().compute().tolist() == [0, -9, 2]
    x.fill_value = 7
    assert x.filled().compute().tolist() == [0, 7, 2]


def test_chunks_with_different_fill_values_are_not_filled():
    x = da.arange(4.0, chunks=2).map_blocks(
        lambda block: np.ma.masked_equal(block, block.max()), meta=MASKED_META
    )
    assert x.compute().tolist() == [0, None, 2, None]
    with pytest.raises(ValueError, match="different fill values"):
        x.filled().compute()


def test_a_row_of_masked_elements_has_no_count():
    data = np.ma.masked_equal([[1, 1], [1, 2]], 1)
    found = da.count_nonzero(da.from_array(data, 1), axis=1).compute()
    assert found.tolist() == np.count_nonzero(data, axis=1).tolist() == [None, 1]


@pytest.mark.usefixtures("untranslated")
def test_a_false_dtype_that_cannot_be_corrected_is_refused():
    def result():
        return da.full(2, 16777217.0).map_blocks(lambda block: block + 0, dtype="f4")

    x = result()
    for _ in range(300):
        x = x + 0
    for uncorrectable in (x, pickle.loads(pickle.dumps(result()))):
        with pytest.raises(TypeError, match="uses the declared float32"):
            uncorrectable.compute()


def test_a_function_for_its_effects_declares_objects():
    x = da.ones(4, chunks=2)
    with pytest.raises(TypeError, match="pass dtype=object"):
        x.map_blocks(lambda block: None, dtype=float).compute()
    assert not x.map_blocks(lambda block: None, dtype=object).compute().any()


def test_objects_in_another_shape_have_no_indices():
    x = da.arange(4, chunks=2).map_blocks(lambda _: np.array([1, 2, 3], object), dtype=object)
    with pytest.raises(ValueError, match=r"shape \(3,\)"):
        x[2].compute()


@pytest.mark.parametrize("argument", [1, tessera.delayed(1)], ids=["plain", "delayed"])
def test_the_blocks_along_a_reduced_dimension_must_agree(argument):
    def mean_of(x):
        lazy = x.chunk(t=2, chunked_array_type="tessera")
        template = lazy.mean("t")
        return lazy.map_blocks(lambda b, _: b.mean("t"), [argument], template=template).values

    x = xr.DataArray(np.arange(8.0).reshape(4, 2), dims=("t", "x"))
    with pytest.raises(ValueError, match="differs between the blocks along 't'"):
        mean_of(x)
    assert_array_equal(mean_of(x.where(x % 2 == 1) * 0), [np.nan, 0])


@pytest.mark.parametrize("dtype", ["f8", "M8[s]", "U2"])
def test_a_plain_target_takes_a_masked_array_only_without_gaps(dtype):
    data, target = np.arange(3).astype(dtype), Source(np.zeros(3, dtype))
    da.ma.masked_array(da.from_array(data, 2), da.arange(3) > 5).store(target)
    assert_array_equal(target.data, data)
    with pytest.raises(ValueError, match="cannot hold masked elements"):
        da.ma.masked_array(da.from_array(data, 2), da.arange(3) > 1).store(target)


def test_positional_chunks_of_a_draw_are_kept():
    assert da.random.standard_normal(6, 4).chunks == ((4, 2),)


def peaks(block):
    return pd.DataFrame({"height": block[block % 5 == 0], "area": block.size})


@pytest.mark.parametrize(
    "function", [peaks, lambda b: peaks(b).assign(kind="peak"), lambda b: peaks(b).height]
)
@pytest.mark.parametrize(
    "declared",
    [
        {"drop_axis": 1, "dtype": float},
        {"drop_axis": 1, "dtype": object},
        {"drop_axis": 1, "dtype": float, "chunks": ((np.nan, np.nan),)},
        {"dtype": float},
    ],
)
def test_a_table_from_each_chunk_gives_one_table(function, declared):
    image, blocks = np.arange(36.0).reshape(6, 6), []
    x = da.from_array(image, (3, 6)).map_blocks(
        lambda b: blocks.append(b) or function(b), **declared
    )
    expected = pd.concat([function(image[:3]), function(image[3:])])
    assert expected.equals(x.compute()) and sum(x.size for x in blocks) == image.size
    assert_array_equal(x.persist().compute(), expected)


def test_a_chunk_that_lacks_a_declared_axis_is_refused():
    movie = da.ones((3, 5, 6, 7), chunks=(1, 5, 6, 7))
    with pytest.raises(ValueError, match=r"shape \(1, 6, 7\) where \(1, 5, 6, 7\) was declared"):
        movie.map_blocks(lambda block: block[0, :1].copy(), dtype=float).compute()


WRITES = {
    "to_zarr": lambda x, path: x.to_zarr(path),
    "to_hdf5": lambda x, path: x.to_hdf5(path, "v"),
    "to_npy_stack": lambda x, path: da.to_npy_stack(path, x),
    "to_netcdf": lambda x, path: xr.Dataset({"v": ("t", x)}).to_netcdf(path),
    "dataset": lambda x, path: xr.Dataset({"v": ("t", x)}).to_zarr(path),
    "to_npy": lambda x, path: x.to_npy(path),
}


@pytest.mark.parametrize("name", WRITES)
def test_a_write_does_not_cut_floats_that_were_declared_as_integers(name, tmp_path):
    halves = da.arange(4, chunks=2).map_blocks(lambda block: block / 2, dtype=int)
    with pytest.raises(TypeError, match="does not fit the declared int64"):
        WRITES[name](halves, tmp_path / "out")
    halves.store(target := np.zeros(4))
    assert target.tolist() == [0, 0.5, 1, 1.5]


@pytest.mark.parametrize(
    ("declared", "function"),
    [
        ("i2", lambda block: np.where(block == 2, np.nan, block * 1000.5)),
        ("?", lambda block: block * 0.25),
        ("f4", lambda block: block.astype("f8") + 1.7e9),
    ],
)
def test_xarray_does_not_cut_a_wider_dtype_than_declared(declared, function):
    values = np.array([1, 2, 0, 100], declared)
    made = da.from_array(values, 2).map_blocks(function, dtype=declared)
    lazy, loaded = (xr.DataArray(x, dims="t") for x in (made, function(values)))
    for name in ("ffill", "shift", "interpolate_na", "fillna", "mean"):
        found, expected = (OF_XARRAY[name](x).values for x in (lazy, loaded))
        assert_allclose(found.astype(float), expected, 1e-14, err_msg=name)
    assert_array_equal(lazy.astype("f4"), loaded.astype("f4"), strict=True)


def test_a_write_does_not_drop_an_undeclared_imaginary_part(tmp_path):
    x = da.ones(4, chunks=2).map_blocks(lambda block: block * 1j, dtype=float)
    with pytest.raises(TypeError, match="does not fit the declared float64"):
        WRITES["dataset"](x, tmp_path / "out")
