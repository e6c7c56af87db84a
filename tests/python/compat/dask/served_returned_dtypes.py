# SPDX-License-Identifier: Apache-2.0
"""Under `python -m tessera`, a chunk has the dtype and the shape that its producer returned."""

import sys

import cloudpickle
import dask
import dask.array as da
import netCDF4
import numpy as np
import pytest
import xarray as xr
import zarr
from numpy.testing import assert_array_equal
from xarray.coding.variables import lazy_elemwise_func
from xarray.core import indexing

cloudpickle.register_pickle_by_value(sys.modules[__name__])
pytestmark = pytest.mark.filterwarnings("error:compute")

VALUES, SIZES = np.array([0, 3, 100, 7, 0, 120, 9]), (3, 1, 3)


def lazy():
    return da.from_array(VALUES, (SIZES,))


class Decoded:
    shape, ndim = VALUES.shape, 1

    def __init__(self, function, dtype):
        self.function, self.dtype = function, np.dtype(dtype)

    def __getitem__(self, key):
        return self.function(VALUES[key])


def from_calls(function, dtype):
    parts = np.split(VALUES, [3, 4])
    return da.concatenate(
        [da.from_delayed(dask.delayed(function)(x), x.shape, dtype) for x in parts]
    )


def from_template(function, dtype):
    x = xr.DataArray(lazy(), dims="x")
    return x.map_blocks(function, template=x.astype(dtype)).data


def meta(dtype):
    return {"meta": np.empty(0, dtype)}


PRODUCERS = {
    "map_blocks": lambda f, dtype: lazy().map_blocks(f, **meta(dtype)),
    "blockwise": lambda f, dtype: da.blockwise(f, "i", lazy(), "i", **meta(dtype)),
    "map_overlap": lambda f, dtype: lazy().map_overlap(f, depth=1, boundary=0, **meta(dtype)),
    "gufunc": lambda f, dtype: da.apply_gufunc(f, "()->()", lazy(), **meta(dtype)),
    "unsized": lambda f, dtype: lazy().map_blocks(f, chunks=((np.nan,) * 3,), **meta(dtype)),
    "source": lambda f, dtype: da.from_array(Decoded(f, dtype), (SIZES,), **meta(dtype)),
    "delayed": from_calls,
    "template": from_template,
}
DTYPES = [("?", "i2"), ("f4", "f8"), ("i1", "f8"), ("f8", "i1"), ("u8", "i8"), ("m8[s]", "m8[ms]")]


@pytest.mark.sample(20)
@pytest.mark.parametrize(("returned", "declared"), DTYPES)
@pytest.mark.parametrize("producer", PRODUCERS)
def test_results_have_the_returned_dtype(anywhere, log, producer, returned, declared):
    x = PRODUCERS[producer](lambda block: log(block.astype(returned), block.size > 0), declared)
    expected = VALUES.astype(returned)
    doubled = x.map_blocks(lambda block: block + block, **meta(declared))
    found = dask.compute(x, x + x, doubled)
    for one, wanted in zip(
        found, [expected, expected + expected, expected + expected], strict=True
    ):
        assert_array_equal(one, wanted, strict=True)
    assert log.count("True") == len(SIZES)


@pytest.mark.parametrize("translate", ["always", False])
@pytest.mark.parametrize("producer", PRODUCERS)
def test_a_mask_that_is_declared_as_integers_can_be_inverted(producer, translate):
    with dask.config.set({"optimization.translate": translate}):
        assert (~PRODUCERS[producer](lambda block: block > 7, "i2")).sum().compute() == 4


@pytest.mark.parametrize("dtypes", ["? i2 i2", "i2 i2 ?", "? u1 ?", "f4 i2 ?", "u1 i1 u1"])
def test_chunks_of_different_dtypes_get_the_common_one(anywhere, log, dtypes):
    def convert(block, block_id=None):
        return log((block > 7).astype(dtypes.split()[block_id[0]]))

    found = lazy().map_blocks(convert, **meta("i2")).compute()
    assert_array_equal(found, (VALUES > 7).astype(np.result_type(*dtypes.split())), strict=True)
    assert log.count() == len(SIZES)


def test_a_long_chain_keeps_single_precision(log):
    x = lazy().astype("f4")
    for _ in range(50):
        x = x.map_blocks(log, **meta("f8"))
    largest, total = dask.compute(x.max(), x.sum())
    assert (largest.dtype, total.dtype, log.count()) == ("f4", "f8", 50 * len(SIZES))


def test_a_source_may_return_other_shapes_and_is_read_in_part(anywhere):
    assert_array_equal(PRODUCERS["source"](lambda x: x[x > 0], int).compute(), VALUES[VALUES > 0])
    halves = PRODUCERS["source"](lambda x: x / 2, int)
    assert_array_equal((halves[:2] + halves[5:]).compute(), (VALUES[:2] + VALUES[5:]) / 2)


@pytest.mark.sample(10)
@pytest.mark.parametrize("writer", ["array", "store", "to_zarr", "to_netcdf"])
@pytest.mark.parametrize("producer", ["map_blocks", "delayed", "source"])
@pytest.mark.parametrize(
    "settings", [{}, {"array.resume": True}, {"optimization.translate": "always"}]
)
def test_a_write_computes_with_the_returned_dtype(anywhere, tmp_path, writer, producer, settings):
    path, x = tmp_path / "out", (~PRODUCERS[producer](lambda block: block > 7, "i2")).rechunk(2)
    with dask.config.set(settings):
        if writer.startswith("to_"):
            getattr(xr.Dataset({"v": ("x", x)}), writer)(path)
            found = xr.load_dataset(path, engine="zarr" if writer == "to_zarr" else None).v.values
        elif writer == "store":
            x.store(found := zarr.create_array(path, shape=x.shape, chunks=(2,), dtype=x.dtype))
        else:
            x.to_zarr(path)
            found = zarr.open_array(path)
    assert_array_equal(found[:], (VALUES <= 7).astype("i2"), strict=True)


@pytest.mark.parametrize("chunks", [(7, 100_000), (2, 70_000)])
def test_a_write_is_corrected_if_its_parts_are_not_its_chunks(tmp_path, chunks):
    is_low = ~PRODUCERS["map_blocks"](lambda block: block > 7, "i8")
    x = da.broadcast_to(is_low[:, None], (7, 1_000_000))
    x.store(target := zarr.create_array(tmp_path, shape=x.shape, chunks=chunks, dtype=x.dtype))
    assert_array_equal(target[:, -1], VALUES <= 7)


@pytest.mark.parametrize(
    "call",
    [
        lambda x: x.cumsum(axis=0),
        lambda x: x @ x,
        lambda x: np.pad(x, 1, constant_values=np.nan),
        lambda x: xr.DataArray(x, dims="x").shift(x=1).data,
        lambda x: xr.DataArray(x, dims="x").rolling(x=2).mean().data,
    ],
)
def test_sums_and_padding_have_the_declared_dtype(call):
    x = PRODUCERS["map_blocks"](lambda block: block > 7, "f8")
    assert_array_equal(call(x).compute(), call((VALUES > 7).astype("f8")), strict=True)


def test_a_constant_boundary_has_the_declared_dtype():
    x = PRODUCERS["map_blocks"](lambda block: block.astype("i1"), "f8")
    found = x.map_overlap(lambda block: block + block, 1, boundary=np.nan)
    assert_array_equal(found.compute(), VALUES * 2.0, strict=True)


def inverted(x, count):
    for _ in range(count):
        x = ~x
    return x


def test_hundreds_of_operations_use_the_returned_dtype(anywhere):
    x = inverted(PRODUCERS["map_blocks"](lambda block: block > 7, "i2"), 255)
    assert_array_equal(x.map_blocks(np.copy, **meta("i2")).compute(), VALUES <= 7, strict=True)


@pytest.mark.parametrize("translate", ["always", False])
@pytest.mark.parametrize("producer", ["map_blocks", "delayed", "source", "template"])
def test_a_chain_that_is_too_long_to_correct_is_refused(producer, translate):
    right, wrong = (PRODUCERS[producer](lambda block: block > 7, dtype) for dtype in ("?", "i2"))
    with dask.config.set({"optimization.translate": translate}):
        assert_array_equal(inverted(right, 301).compute(), VALUES <= 7, strict=True)
        x = inverted(wrong, 301)
        for run in x.compute, (x + wrong).compute, lambda: x.store(np.empty(x.shape)):
            with pytest.raises(TypeError, match=r"returned bool, but .* the declared int16"):
                run()


@pytest.mark.parametrize("options", [{}, {"meta": np.ndarray}])
@pytest.mark.parametrize("is_masked", [True, False])
@pytest.mark.parametrize(
    "packing", [{"scale_factor": 0.5}, {"add_offset": 1.0}, {"_Unsigned": "true"}], ids=str
)
def test_netcdf4_unpacks_to_another_dtype(tmp_path, packing, is_masked, options):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        variable = file.createVariable("v", "i1", [file.createDimension("x", len(VALUES))])
        variable[:] = VALUES
        variable.setncatts(packing)
        variable.set_auto_mask(is_masked)
        x = da.from_array(variable, (SIZES,), lock=True, **options)
        assert_array_equal((x + x).compute(), variable[:] + variable[:], strict=True)


class Misreported(xr.backends.BackendArray):
    shape, dtype = VALUES.shape, np.dtype("i2")

    def __getitem__(self, key):
        return VALUES[key.tuple] > 7


@pytest.mark.parametrize(
    "data", [Misreported(), lazy_elemwise_func(VALUES, lambda x: x > 7, np.dtype("i2"))]
)
def test_a_backend_of_xarray_may_report_another_dtype(anywhere, data):
    x = xr.Variable("x", indexing.LazilyIndexedArray(data)).chunk(3)
    assert_array_equal((~x).values, VALUES <= 7, strict=True)


@pytest.mark.parametrize("stored", ["i2", "f8"])
def test_the_target_of_a_store_converts_wider_chunks(stored):
    target = np.zeros(8, stored)
    da.arange(8, chunks=3).map_blocks(lambda block: block / 3, dtype="i2").store(target)
    np.testing.assert_array_equal(target, (np.arange(8) / 3).astype(stored))


def test_interpolation_of_unsigned_chunks_does_not_wrap_around():
    values = da.from_array(np.array([[200], [100], [50], [10]], "u2"), 2)
    x = xr.DataArray(values.map_blocks(np.copy, dtype="f4"), {"t": range(4)}, ("t", "x"))
    assert x.interp(t=[0.5, 1.5]).values.tolist() == [[150], [75]]


@pytest.mark.parametrize("producer", ["map_blocks", "delayed", "source"])
@pytest.mark.parametrize(
    "call",
    [np.modf, np.frexp, lambda x: np.nonzero(x != x.astype("f4")), lambda x: [x.view("i8")[...]]],
)
def test_all_results_of_an_operation_are_corrected(anywhere, log, producer, call):
    x = PRODUCERS[producer](lambda block: log(block / 7, block.size > 0), "i8")
    for found, expected in zip(dask.compute(*call(x)), call(VALUES / 7), strict=True):
        assert_array_equal(found, expected, strict=True)
    assert log.count("True") == len(SIZES)


def sevenths(producer="map_blocks"):
    return PRODUCERS[producer](lambda block: block / 7, "f4")


def test_factorizations_and_distributions_use_the_returned_dtype(anywhere):
    q, r = da.linalg.qr(sevenths()[:, None])
    np.testing.assert_allclose((q @ r).compute()[:, 0], VALUES / 7, atol=1e-13, rtol=0)
    found, expected = (da.random.default_rng(1).normal(x) for x in (sevenths(), VALUES / 7))
    assert_array_equal(found.compute(), expected.compute())


@pytest.mark.parametrize("producer", ["map_blocks", "delayed", "source", "template"])
def test_an_unpickled_array_refuses_another_dtype(producer):
    right, wrong = PRODUCERS[producer](lambda block: block / 7, "f8") + 1, sevenths(producer) + 1
    for _ in range(2):
        right, wrong = cloudpickle.loads(cloudpickle.dumps((right, wrong)))
        assert_array_equal(right.compute(), VALUES / 7 + 1)
        with pytest.raises(TypeError, match=r"returned float64, but .* the declared float32"):
            wrong.compute()


@pytest.mark.sample(6)
@pytest.mark.parametrize("declared", ["U1", "U3", "U9"])
@pytest.mark.parametrize("producer", ["map_blocks", "delayed", "source"])
def test_strings_have_the_returned_width(anywhere, producer, declared):
    for convert in lambda x: x.astype("U4"), lambda x: np.array(list(map(str, x)), str):
        found = PRODUCERS[producer](convert, declared)[::-1].compute()
        assert_array_equal(found, convert(VALUES)[::-1], strict=True)


@pytest.mark.parametrize("producer", ["map_blocks", "delayed", "source"])
def test_a_store_keeps_the_digits_that_its_target_holds(anywhere, tmp_path, producer):
    for target in np.zeros(7), zarr.create_array(tmp_path, shape=(7,), chunks=(2,), dtype="f8"):
        sevenths(producer)[::-1].store(target)
        assert_array_equal(target[:], VALUES[::-1] / 7)


def test_a_store_that_returns_its_chunks_keeps_their_digits():
    found = sevenths().store(target := np.zeros(7), compute=False, return_stored=True).compute()
    assert_array_equal([found, target], [VALUES / 7] * 2)


@pytest.mark.parametrize("producer", ["map_blocks", "delayed"])
def test_an_undeclared_mask_is_treated_as_in_memory(anywhere, tmp_path, producer):
    x = PRODUCERS[producer](lambda block: np.ma.masked_greater(block * 1.0, 50), "f8")
    found, plain = (
        xr.DataArray(x, dims="x"),
        xr.DataArray(np.ma.masked_greater(VALUES * 1.0, 50), dims="x"),
    )
    assert da.where(x > 3, x, -1).compute().tolist() == [-1, -1, 100, 7, -1, 120, 9]
    assert da.ma.where(x > 3, x, -1).compute().tolist() == [-1, -1, None, 7, -1, None, 9]
    for name in "mean", "std", "count":
        rolled = (getattr(one.rolling(x=3), name)().values for one in (found, plain))
        np.testing.assert_allclose(*rolled)
    (shifted,) = dask.compute(found.shift(x=1))
    assert_array_equal(shifted.values, plain.shift(x=1).values)
    found.to_netcdf(tmp_path / "a.nc")
    assert_array_equal(xr.load_dataarray(tmp_path / "a.nc").values, plain.values)


@pytest.mark.parametrize("method", ["linear", "cubic"])
def test_interpolation_declares_single_precision(anywhere, tmp_path, method):
    data = xr.DataArray(np.outer(VALUES, [1, 2, 3]).astype("f4"), {"t": range(7)}, ("t", "x"), "v")
    found, expected = (x.interp(t=[0.1, 4.7], method=method) for x in (data.chunk(t=3, x=2), data))
    assert found.dtype == "f4"
    for one in found, found.persist(), found.map_blocks(lambda x: x, template=found):
        np.testing.assert_allclose(one.values, expected.values, rtol=1e-13, strict=True)
    found.to_netcdf(tmp_path / "a.nc")
    found.to_zarr(tmp_path / "a.zarr", consolidated=False)
    for stored in xr.load_dataarray(tmp_path / "a.nc").values, zarr.open(tmp_path / "a.zarr/v")[:]:
        assert_array_equal(stored, expected.values.astype("f4"), strict=True)


def test_insert_gives_the_common_dtype():
    for value in 1.5, da.full(1, 1.5):
        found = da.insert(lazy(), [2], value, 0).compute()
        assert_array_equal(found, np.insert(VALUES * 1.0, 2, 1.5), strict=True)


@pytest.mark.parametrize(
    "call",
    [
        lambda: da.asarray([1, 2], copy=False),
        lambda: da.fft.fft(da.ones(4), 0),
        lambda: da.histogram(lazy(), 0, (0, 1)),
    ],
)
def test_a_mistake_that_dask_refuses_too_gives_no_result(call):
    with pytest.raises(ValueError):
        call()
