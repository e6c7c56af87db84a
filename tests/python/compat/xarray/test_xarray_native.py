# SPDX-License-Identifier: Apache-2.0
"""What Tessera does in place of SciPy, bottleneck and zarr-python gives their results."""

import threading

import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from tessera._util import mode

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")


def maps(dtype="f4"):
    rng = np.random.default_rng(0)
    values = (50 * rng.random((9, 7, 11))).astype(dtype)
    if values.dtype.kind == "f":
        values[rng.random(values.shape) < 0.2] = np.nan
    coords = {"time": np.arange(9), "y": np.arange(7) ** 2, "x": np.linspace(-1, 1, 11, dtype="f4")}
    return xr.DataArray(values, coords, name="t", attrs={"units": "K"})


def lazy(x):
    return x.chunk({"time": 4, "y": 3, "x": 5}, chunked_array_type="tessera")


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize(
    "labels",
    [
        {"y": [36, -1, 0, 2.5, 4, 40, 2.5]},
        {"x": np.float32([-0.9, 0.33]), "time": [1, 7]},
        {"y": xr.DataArray([1.5, 30], dims="row"), "x": [0.1]},
        {"x": np.int16([0, 1])},
    ],
)
def test_linear_interpolation_on_a_grid_runs_no_python(dtype, labels):
    found = lazy(maps(dtype)).interp(labels)
    assert "map_blocks(" not in found.data.explain()
    xr.testing.assert_identical(found.compute(), maps(dtype).interp(labels))
    assert found.values.dtype == maps(dtype).interp(labels).dtype
    assert found.dtype == (dtype if mode.is_dask else found.values.dtype)


@pytest.mark.parametrize(
    "options",
    [
        {"y": [2.5, np.nan]},
        {"y": 2.5},
        {"y": [-3, 2], "kwargs": {"fill_value": "extrapolate"}},
        {"y": xr.DataArray([1.5, 30], dims="p"), "x": xr.DataArray([0.1, 0.5], dims="p")},
    ],
)
def test_other_interpolations_are_those_of_scipy(options):
    xr.testing.assert_allclose(lazy(maps()).interp(**options).compute(), maps().interp(**options))


def test_where_keeps_the_chunks_if_the_condition_is_in_memory():
    found = lazy(maps()).where(maps() > 20, -maps())
    assert found.chunks == lazy(maps()).chunks
    xr.testing.assert_identical(found.compute(), maps().where(maps() > 20, -maps()))


def with_gaps(dtype):
    """Complete columns, and others that lack one value, all but one or two, or all."""
    x = maps(dtype).fillna(1)
    x[3, 0, :4] = x[1:, 1, 1] = x[2:, 1, 2] = x[:, 5:, 7] = np.nan
    return x


@pytest.mark.filterwarnings("ignore:Polyfit may be poorly conditioned")
@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize(("dim", "degree"), [("time", 1), ("x", 3), ("y", 6)])
@pytest.mark.parametrize("chunks", [{"time": 4, "y": 3, "x": 5}, {"time": -1, "y": 2, "x": -1}])
def test_polyfit_skips_the_gaps_of_each_column(dtype, dim, degree, chunks):
    x = with_gaps(dtype)
    found = x.chunk(chunks, chunked_array_type="tessera").polyfit(dim, degree, full=True)
    xr.testing.assert_allclose(found.compute(), x.polyfit(dim, degree, full=True), atol=1e-9)


def test_polyfit_gives_numpy_only_the_columns_with_gaps(monkeypatch):
    x = with_gaps("f8")[:, 2:]
    expected = x.polyfit("time", 2), x[:, 0, 0].polyfit("time", 2)
    monkeypatch.delattr(np.linalg, "lstsq")
    xr.testing.assert_allclose(lazy(x).polyfit("time", 2).compute(), expected[0])
    xr.testing.assert_allclose(lazy(x)[:, 0, 0].polyfit("time", 2).compute(), expected[1])


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("width", [15, 16, 17, 35])
@pytest.mark.parametrize("limit", [None, 7, 8, 9])
def test_rows_of_any_width_are_filled(dtype, width, limit):
    rng = np.random.default_rng(width)
    values = np.where(rng.random((9, width)) < 0.6, np.nan, rng.random((9, width))).astype(dtype)
    values[0, -1], values[1:, -1] = -np.inf, np.nan
    expected = values.copy()
    for _ in range(limit or 9):
        expected[1:] = np.where(np.isnan(expected[1:]), expected[:-1], expected[1:])
    found = da.push(da.from_array(values, (2, -1)), limit, 0).compute()
    np.testing.assert_array_equal(found, expected, strict=True)


@pytest.mark.parametrize("dtype", ["f2", "f4", "i1", "u2", "i4", "u4"])
@pytest.mark.parametrize("axis", [0, (0, 2), None])
def test_quantiles_of_narrow_dtypes_are_interpolated_in_float64(dtype, axis):
    values, shares = maps(dtype).values, np.array([0, 0.37, 0.9])
    found = da.nanquantile(da.from_array(values, (4, 3, 5)).astype("f8"), shares, axis).compute()
    expected = np.nanquantile(values.astype("f8"), shares, axis)
    np.testing.assert_allclose(found, expected, rtol=1e-14, strict=True)


@pytest.mark.parametrize("dims", [("y", "x"), ("time", "y"), ("time", "x"), ("y",)])
@pytest.mark.parametrize("points", [[6, 0, 3, 3], [[1, 5, 2], [0, 6, 0]]])
def test_points_are_picked_from_any_axes(dims, points):
    places = xr.DataArray(points)
    key = {dim: (places + shift) % 7 for shift, dim in enumerate(dims)}
    found = lazy(maps()).isel(key)
    assert isinstance(found.data, da.Array)
    xr.testing.assert_identical(found.compute(), maps().isel(key))


def documents(root):
    """The names of all files of a store, with the contents of those that are not chunks."""
    files = (path for path in root.rglob("*") if path.is_file())
    return {
        path.relative_to(root): path.read_text() if path.name[0] in ".z" else None for path in files
    }


@pytest.fixture
def assigned(monkeypatch):
    """The names of the arrays that zarr-python is asked to write."""
    names, usual = set(), zarr.Array.__setitem__

    def assign(self, key, value):
        names.add(self.basename)
        usual(self, key, value)

    monkeypatch.setattr(zarr.Array, "__setitem__", assign)
    return names


@pytest.mark.sample(6)
@pytest.mark.parametrize("keeps_empty", [False, True])
@pytest.mark.parametrize(
    ("dtype", "zarr_format", "encoding"),
    [
        ("f4", 2, {}),
        ("f8", 3, {"compressors": None}),
        ("f4", 3, {"dtype": "i2", "scale_factor": 0.5, "_FillValue": -1}),
        ("f4", 3, {"chunks": (2, 3, 5), "shards": (4, 3, 5)}),
        *((dtype, 3, {}) for dtype in ("?", "u1", "i8", "f2", "c16")),
    ],
)
def test_zarr_is_written_as_from_memory(
    tmp_path, assigned, dtype, zarr_format, encoding, keeps_empty
):
    x = maps(dtype)
    x[:4] = np.nan if x.dtype.kind == "f" else 0
    options = {"zarr_format": zarr_format, "write_empty_chunks": keeps_empty}
    options["encoding"] = {"t": {"chunks": (4, 3, 5)} | encoding}
    lazy(x).to_zarr(tmp_path / "ours", **options)
    assert "t" not in assigned
    x.to_zarr(tmp_path / "theirs", **options)
    assert documents(tmp_path / "ours") == documents(tmp_path / "theirs")
    found, expected = (zarr.open_array(tmp_path / name / "t")[...] for name in ("ours", "theirs"))
    np.testing.assert_array_equal(found, expected, strict=True)


@pytest.mark.parametrize(
    ("start", "lock", "is_native"),
    [(4, True, True), (3, True, False), (4, threading.Lock(), False)],
)
def test_only_whole_chunks_without_a_lock_bypass_zarr_python(
    tmp_path, assigned, start, lock, is_native
):
    target = zarr.create_array(
        tmp_path, name="t", shape=(14,), chunks=(4,), dtype="i8", fill_value=7
    )
    expected = np.full(14, 7)
    expected[start:] = np.arange(14 - start)
    da.store(da.arange(14 - start, chunks=4), target, lock, (slice(start, None),))
    assert ("t" not in assigned) == is_native
    np.testing.assert_array_equal(target[:], expected)
