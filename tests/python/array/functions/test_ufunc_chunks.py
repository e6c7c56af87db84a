# SPDX-License-Identifier: Apache-2.0
"""Ufuncs as functions on chunks, which read and write the library's memory directly."""

import importlib
import pickle
import traceback
import tracemalloc

import numpy as np
import pytest
import scipy.special
import tessera.array as da
from grids import DTYPES, GRIDS, check, values
from tessera.distributed import Client

pytestmark = pytest.mark.usefixtures("untranslated")

DATA = np.random.default_rng(1).random((6, 8))
CHUNKINGS = [(2, 8), (4, (1, 4, 3))]  # without and with gaps in the caller's memory


@pytest.mark.sample(2)
@pytest.mark.parametrize(("shape", "chunks"), GRIDS)
def test_a_chain_has_numpys_values_and_leaves_its_input_alone(anywhere, shape, chunks):
    for dtype in (*DTYPES, "float16", "complex64", "complex128"):
        data = np.asarray(values(np.random.default_rng(2), shape, dtype))
        x = da.from_array(data.copy(), chunks)
        doubled = da.map_blocks(np.add, x, x)
        chain = doubled.map_blocks(np.absolute).map_blocks(np.greater, 3).map_blocks(np.invert)
        check(chain, ~(abs(data + data) > 3), exact=True)
        check(x, data, exact=True)


@pytest.mark.parametrize("chunks", CHUNKINGS)
def test_ufuncs_and_other_functions_alternate(anywhere, chunks):
    x = da.from_array(DATA, chunks).persist()
    chain = scipy.special.dawsn(x).map_blocks(lambda block: np.add(block, 1, out=block))
    chain = scipy.special.agm(2.0, chain.map_blocks(np.sqrt))
    check(chain, scipy.special.agm(2.0, np.sqrt(scipy.special.dawsn(DATA) + 1)), exact=True)
    check(x, DATA, exact=True)


@pytest.mark.parametrize("chunks", CHUNKINGS)
def test_a_chunk_that_a_function_keeps_is_not_overwritten(chunks):
    kept = []
    x = da.from_array(DATA, chunks).map_blocks(lambda b: kept.append(b) or b, dtype=float)
    check(x.map_blocks(np.negative).map_blocks(np.floor), np.floor(-DATA))
    assert kept and all((block > 0).all() for block in kept)


@pytest.mark.parametrize("chunks", CHUNKINGS)
def test_operands_are_broadcast_and_keywords_are_passed(anywhere, chunks):
    x = da.from_array(DATA, chunks)
    check(da.map_blocks(np.subtract, x[:1], x), DATA[:1] - DATA)
    check(scipy.special.agm(x[0], x), scipy.special.agm(DATA[0], DATA))
    check(x.map_blocks(np.add, np.float32(2)), DATA + 2)
    with pytest.raises(TypeError, match="casting rule 'no'"):
        x.map_blocks(np.add, x.astype("int8"), casting="no", dtype=float).compute()


def test_a_result_may_differ_from_its_declared_dtype_or_shape():
    x = da.from_array(DATA, (2, 8))
    for dtype in ("float32", "int16"):
        found = x.map_blocks(np.sqrt, dtype=dtype).compute()
        np.testing.assert_array_equal(found, np.sqrt(DATA), strict=True)
    np.testing.assert_array_equal(x.map_blocks(np.sqrt, chunks=(3, 8)).compute(), np.sqrt(DATA))


def test_masks_and_times_pass_through():
    masked = np.ma.masked_less(DATA, 0.5)
    got = da.from_array(masked, (2, 8)).map_blocks(np.negative).compute()
    assert got.tolist() == (-masked).tolist()
    times = np.arange(6).astype("m8[s]")
    np.testing.assert_array_equal(da.from_array(times, 4).map_blocks(np.negative).compute(), -times)


def test_an_exception_keeps_no_view_of_a_chunk():
    x = da.arange(-4, 4, chunks=4)
    with pytest.raises(ValueError, match="negative integer powers") as caught:
        da.map_blocks(np.power, x, x).compute()
    frames = [frame for frame, _ in traceback.walk_tb(caught.tb)]
    assert [frame.f_locals for frame in frames if frame.f_code.co_name == "call_ufunc"] == [{}]


def test_numpy_allocates_no_chunk():
    x = da.ones(2**21, chunks=2**20).persist()
    total = scipy.special.exprel(x).sum()
    tracemalloc.start()
    try:
        assert total.compute() == pytest.approx(2**21 * (np.e - 1))
        assert tracemalloc.get_traced_memory()[1] < 2**20
    finally:
        tracemalloc.stop()


def test_a_ufunc_is_the_first_function_of_a_new_worker():
    with Client(n_workers=1, threads_per_worker=1):
        check(da.from_array(DATA, 4).map_blocks(np.negative), -DATA)


@pytest.mark.parametrize("name", ["round", "exp2", "cbrt", "log1p", "expm1"])
def test_functions_that_numpy_also_has_keep_scipys_dtypes(name):
    function = getattr(scipy.special, name)
    for dtype in (*DTYPES, "float16"):
        data = np.array([0, 2.5, 20], dtype)
        check(function(da.from_array(data, 2)), function(data))


def test_python_numbers_adapt_to_the_arrays(anywhere):
    special = scipy.special
    for function in (special.boxcox, special.jv, special.eval_legendre):
        for dtype in ("uint8", "int64", "float32", "float64"):
            data = (DATA * 9 + 1).astype(dtype)
            x = da.from_array(data, 4)
            check(function(x, 0.3), function(data, 0.3), exact=True)
            check(function(2, x), function(2, data), exact=True)
            check(function(x, 0.3, dtype="f8"), function(data, 0.3, dtype="f8"), exact=True)


def test_scipys_ufuncs_keep_masks(anywhere):
    data = np.ma.masked_less(DATA, 0.5)
    for function in (
        scipy.special.dawsn,
        scipy.special.round,
        lambda x: scipy.special.sici(x)[1],
        lambda x: scipy.special.agm(x[0], x),
        lambda x: scipy.special.agm(x.data, x),
    ):
        assert function(da.from_array(data, 4)).compute().tolist() == function(data).tolist()


def test_pickle_finds_a_ufunc_beside_the_signals_of_celery():
    assert not hasattr(importlib.import_module("tessera.celery.signals"), "erf")
    assert pickle.loads(pickle.dumps(scipy.special.erf)) is scipy.special.erf


def test_a_failure_outside_the_function_is_described(monkeypatch):
    x = da.ones(4).map_blocks(lambda block: block)
    monkeypatch.delattr("tessera.array._functions.execution.run_stages")
    with pytest.raises(ValueError, match=r"Python cannot run it: AttributeError.*run_stages"):
        x.compute()
