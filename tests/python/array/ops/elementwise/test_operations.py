# SPDX-License-Identifier: Apache-2.0
"""Every operation and reduction of the C library's tables, on every dtype and awkward grids, against
NumPy."""

import itertools
import warnings
import zlib

import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, GRIDS, check, values, wide
from tessera import _core
from tessera._util import policy
from tessera.array._ops.elementwise.table import ALIASES


def numpy_function(name):
    """NumPy's function for a row, which may be one of its aliases."""
    names = [name, *(alias for alias, row in ALIASES.items() if row == name)]
    return next(getattr(np, found) for found in names if hasattr(np, found))


def expected(name, operands):
    """What NumPy says, in float64 where Tessera computes integers in that; None where it refuses."""
    function = numpy_function(name)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        try:
            want = function(*operands)
            is_exact = isinstance(function, np.ufunc)
            if want.dtype.kind == "f" and not is_exact:
                want = function(*(wide(x) if x.dtype.kind != "f" else x for x in operands))
        except TypeError, ValueError:
            return None
    return want


@pytest.mark.parametrize("name", _core.ELEMENTWISE)
def test_operation_is_numpys(name):
    arity = _core.ELEMENTWISE[name][1]
    rng = np.random.default_rng(zlib.crc32(name.encode()))
    for dtype, (shape, chunks) in itertools.product(DTYPES, GRIDS):
        operands = [values(rng, shape, dtype) for _ in range(arity)]
        if name == "where":
            operands[0] = operands[0] > 1
        want = expected(name, operands)
        arrays = [da.from_array(x, chunks=chunks) for x in operands]
        if (name, dtype) == ("round", "bool"):
            if policy.falls_back_to_dask:  # Dask declares bool, but computes NumPy's float16
                np.testing.assert_array_equal(da.round(*arrays).compute(), np.round(*operands))
                continue
            want = operands[0]
        if name in ("gcd", "lcm") and dtype == "bool":
            want = expected(name, [x.astype("int8") for x in operands])
        if want is None:
            with pytest.raises(TypeError, match=f"{name}.*not defined"):
                getattr(da, name)(*arrays)
            continue
        check(getattr(da, name)(*arrays), want)


def folds(shape):
    """All axes, each, and the first two together."""
    return [None, *range(len(shape)), *([(0, 1)] if len(shape) > 1 else [])]


@pytest.mark.direct
@pytest.mark.parametrize("name", _core.REDUCTIONS)
def test_reduction_is_numpys(name):
    rng = np.random.default_rng(zlib.crc32(name.encode()))
    for dtype, (shape, chunks) in itertools.product(DTYPES, GRIDS):
        data = values(rng, shape, dtype)
        for axis in folds(shape):
            if "arg" in name and isinstance(axis, tuple):
                continue
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                try:
                    exact = getattr(np, name)(wide(data), axis=axis, keepdims=True)
                    kind = getattr(np, name)(data, axis=axis, keepdims=True).dtype
                except TypeError:
                    with pytest.raises(TypeError, match=f"{name}.*not defined"):
                        getattr(da, name)(da.from_array(data, chunks=chunks), axis=axis)
                    continue
                except ValueError as error:
                    if "All-NaN" in str(error):
                        continue  # -1, which tests/api/test_reduce_nan.c tells
                    with pytest.raises((TypeError, ValueError), match=r"nothing to|not defined"):
                        getattr(da, name)(da.from_array(data, chunks=chunks), axis=axis)
                    continue
            got = getattr(da, name)(da.from_array(data, chunks=chunks), axis=axis, keepdims=True)
            if name.removeprefix("nan") in ("mean", "var", "std"):
                kind = np.float32 if dtype == "float32" else np.float64
            check(got, exact.astype(kind))


def test_numbers_of_python_take_the_dtype_of_the_array():
    for dtype in DTYPES[1:]:
        x = da.ones(3, dtype=dtype)
        assert (x + 1).dtype == (1 + x).dtype == dtype
        assert (x + 1.5).dtype == (dtype if dtype == "float32" else "float64")
        assert (x + True).dtype == dtype
    with pytest.raises(OverflowError):
        da.ones(3, dtype="uint8") + 300


@pytest.mark.parametrize(
    "name", ["nansum", "nanprod", "nanmean", "nanvar", "nanstd", "nanmin", "nanmax"]
)
def test_nan_is_skipped(name):
    rng = np.random.default_rng(5)
    for dtype, axis in itertools.product(("int32", "float32", "float64"), (None, 0, 1)):
        data = values(rng, (6, 5), dtype)
        if dtype != "int32":
            data[:, 1] = np.nan
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            want = np.asarray(getattr(np, name)(data, axis=axis))
        got = np.asarray(getattr(da, name)(da.from_array(data, chunks=(4, 2)), axis=axis).compute())
        assert got.dtype == want.dtype
        np.testing.assert_allclose(got, want, rtol=1e-5 if dtype == "float32" else 1e-13)
