# SPDX-License-Identifier: Apache-2.0
"""Norms, traces and powers against NumPy's; linear algebra on workers."""

import numpy as np
import pytest
import tessera.array as da
from tessera.distributed import Client, LocalCluster

DTYPES = ("float32", "float64", "complex64", "complex128")


def matrices(shape, dtype):
    rng = np.random.default_rng(3)
    data = rng.normal(size=shape)
    return (data + 1j * rng.normal(size=shape) if dtype[0] == "c" else data).astype(dtype)


def check(got, want):
    found, expected = np.asarray(got.compute()), np.asarray(want)
    assert got.dtype == found.dtype == expected.dtype and got.shape == found.shape == expected.shape
    np.testing.assert_allclose(found, expected, rtol=64 * np.finfo(expected.dtype).eps)


@pytest.mark.parametrize("dtype", DTYPES)
def test_norms_are_numpys(dtype):
    data = matrices((3, 5, 4), dtype)
    x = da.from_array(data, chunks=(2, 2, 3))
    for order in (2, 1, 0, -1, 3, np.inf, -np.inf):
        for axis in (None, 0, (1, 2)):
            want = np.linalg.vector_norm(data, axis=axis, ord=order, keepdims=True)
            check(da.linalg.vector_norm(x, axis=axis, ord=order, keepdims=True), want)
        check(da.linalg.norm(x, order, 1), np.linalg.norm(data, order, 1))
    for order in ("fro", "nuc", 2, -2, 1, -1, np.inf, -np.inf):
        for keepdims in (False, True):
            want = np.linalg.matrix_norm(data, ord=order, keepdims=keepdims)
            check(da.linalg.matrix_norm(x, ord=order, keepdims=keepdims), want)
        want = np.linalg.norm(data, order, (2, 0), keepdims=True)
        check(da.linalg.norm(x, order, (2, 0), keepdims=True), want)
    check(da.linalg.norm(x), np.linalg.norm(data))


@pytest.mark.parametrize("dtype", DTYPES)
def test_traces_and_powers_are_numpys(dtype):
    data = matrices((2, 4, 4), dtype)
    data[0, 0, 1] = np.nan
    x = da.from_array(data, chunks=(1, 3, 2))
    for offset in (0, 2, -3, 9):
        want = np.trace(data[1:, :, :3], offset, -2, -1)
        check(da.linalg.trace(x[1:, :, :3], offset=offset), want)
    check(da.linalg.trace(x), np.trace(data, 0, -2, -1))
    for times in range(-1, 6):
        check(da.linalg.matrix_power(x[1], times), np.linalg.matrix_power(data[1], times))


def test_the_trace_of_small_integers_is_a_large_one():
    total = da.linalg.trace(da.eye(200, dtype="int8")).compute()
    assert total == 200 and total.dtype == np.int64


def test_norms_of_nothing_of_integers_and_of_large_numbers():
    for order in (1, 2, np.inf):
        check(da.linalg.vector_norm(da.ones((2, 0)), axis=1, ord=order), np.zeros(2))
        check(da.linalg.matrix_norm(da.ones((2, 0)), ord=order), 0.0)
    check(da.linalg.norm(np.int8([-128, 96])), 160.0)
    check(da.linalg.norm(np.float32([3e30, 4e30])), np.float32(5e30))


def test_conditions_are_numpys():
    data = matrices((2, 4, 4), "float64")
    for p in (None, -2, 1, "fro"):
        check(da.linalg.cond(da.from_array(data, chunks=3), p), np.linalg.cond(data, p))


@pytest.mark.direct
def test_wrong_norms_are_errors():
    x = da.ones((2, 3))
    for wrong in ((x, 3), (x[0], "fro"), (x[None], 1), (x, 1, (0, 0)), (x, 1, 2)):
        with pytest.raises(ValueError, match="norm"):
            da.linalg.norm(*wrong)


def test_workers_give_the_bits_of_this_process():
    x = da.from_array(matrices((140, 140), "complex128"), chunks=50)
    made = (da.linalg.inv(x), da.linalg.pinv(x[:, :70]), da.linalg.cholesky(x @ x.conj().T))
    made += (da.fft.fft2(x), da.convolve(x, x[:3, :3]), da.tensordot(x[None], x, 1))
    want = da.compute(*made)
    with LocalCluster(n_workers=2, threads_per_worker=1) as cluster, Client(cluster):
        for got, wanted in zip(da.compute(*made), want, strict=True):
            assert got.tobytes() == wanted.tobytes()


def test_the_norm_of_a_matrix_keeps_half_precision():
    data = np.array([[1, 2], [2, 4]], "f2")
    found, expected = da.linalg.matrix_norm(da.asarray(data)).compute(), np.linalg.norm(data)
    assert (found, found.dtype) == (expected, expected.dtype)


def test_the_method_conjugate_keeps_booleans():
    data = np.array([True, False])
    assert da.asarray(data).conjugate().compute().dtype == data.conjugate().dtype
