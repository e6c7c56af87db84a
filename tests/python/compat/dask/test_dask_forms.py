# SPDX-License-Identifier: Apache-2.0
"""Calls whose results have another form in Dask than in NumPy, or that Dask leaves to NumPy.

The file imports only Dask. It runs on Dask itself, which shows that the expectations are Dask's,
and under `python -m tessera`.
"""

import dask.array as da
import numpy as np
import pytest

pytestmark = pytest.mark.any_dask

CUBE = np.arange(24.0).reshape(2, 3, 4) ** 2


def assert_same(lazy, want):
    np.testing.assert_array_equal(lazy.compute(), want, strict=True)
    assert lazy.dtype == want.dtype


def test_a_function_of_scalars_gives_objects():
    halved = da.frompyfunc(lambda v: v / 2 if v > 1 else 0, 1, 1)(da.arange(5, chunks=2))
    assert_same(halved, np.array([0, 0, 1.0, 1.5, 2.0], object))


@pytest.mark.parametrize("gradient", [da.gradient, np.gradient])
def test_a_gradient_is_a_list_unless_the_axis_is_a_number(gradient):
    line, cube = da.from_array(CUBE.ravel(), 7), da.from_array(CUBE, (2, 3, 2))
    assert_same(gradient(line)[0], np.gradient(CUBE.ravel()))
    assert_same(gradient(cube, axis=[2])[0], np.gradient(CUBE, axis=2))
    assert_same(gradient(line, axis=0), np.gradient(CUBE.ravel()))


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_transforms_without_axes_take_those_of_dask():
    x = da.from_array(CUBE, -1)
    np.testing.assert_allclose(da.fft.fftn(x, s=(4,)), np.fft.fft(CUBE, 4, axis=0))
    np.testing.assert_allclose(da.fft.rfft2(x, axes=None), np.fft.rfft2(CUBE), atol=1e-9)


def test_an_axis_that_is_named_twice_is_shifted_twice():
    assert_same(da.fft.fftshift(da.arange(5, chunks=2), (0, -1)), np.roll(np.arange(5), 4))


def test_einsum_adds_the_chunks_of_short_integers_in_64_bits():
    x = da.full((1, 4), 10_000, dtype="i2", chunks=2)
    assert_same(da.einsum("ij->i", x), np.array([40_000]))


def test_rounding_short_integers_wraps_around():
    values = np.array([126, -128, 14], "i1")
    assert_same(da.round(da.from_array(values, 2), -1), np.round(values, -1))


@pytest.mark.parametrize(
    ("call", "values"),
    [
        (lambda x: np.inner(x, x), np.arange(3).astype("m8[s]")),
        (lambda x: np.setdiff1d(x, np.array(["b"])), np.array(["c", "b", "a"])),
        (lambda x: np.kron(x, [1, 2]), np.ma.masked_equal([1, 2, 3], 2)),
    ],
)
@pytest.mark.parametrize("is_from_function", [False, True])
def test_numpy_gets_what_neither_library_can_do_lazily(call, values, is_from_function):
    x = da.from_array(values, 2)
    x = x.map_blocks(lambda block: block.copy(), meta=x._meta) if is_from_function else x
    with pytest.warns(FutureWarning, match="numpy"):
        made = call(x)
    assert made.tolist() == call(values).tolist()


def test_the_ends_of_ediff1d_promote_its_dtype():
    assert_same(da.ediff1d(da.arange(3, dtype="u1", chunks=2), to_end=-1), np.array([1, 1, -1]))


@pytest.mark.parametrize("name", ["sort", "argsort"])
def test_a_sorted_axis_is_one_chunk(name):
    assert getattr(da, name)(da.ones((4, 6), chunks=2), axis=0).chunks == ((4,), (1,) * 6)


def test_the_moment_of_order_zero_is_one_whatever_the_degrees_of_freedom():
    assert_same(da.moment(da.from_array(CUBE, 2), 0, axis=(0, 1), ddof=1), np.ones(4))


@pytest.mark.filterwarnings("ignore::FutureWarning")
def test_multi_dot_keeps_short_integers():
    x = da.ones((3, 3), dtype="i2", chunks=2)
    np.testing.assert_array_equal(np.linalg.multi_dot([x, x, x]), np.full((3, 3), 9, "i2"))
    assert np.linalg.multi_dot([x, x, x]).dtype == "i2"
