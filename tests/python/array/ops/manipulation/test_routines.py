# SPDX-License-Identifier: Apache-2.0
"""Functions that are made of others, against NumPy's."""

import numpy as np
import pytest
import tessera.array as da
from tessera._util import mode


@pytest.mark.parametrize("dtype", ["int32", "float64", "complex128"])
def test_covariances_are_numpys(dtype):
    rng = np.random.default_rng(6)
    data = (rng.normal(size=(4, 30)) * (9 + 3j if dtype[0] == "c" else 9)).astype(dtype)
    data[0] += data[1]
    for a in (data, data[0]):
        x = da.from_array(a, chunks=7)
        for options in ({}, {"bias": True}, {"ddof": 3}, {"rowvar": False}):
            want = np.cov(a, **options)
            np.testing.assert_allclose(da.cov(x, **options).compute(), want, rtol=1e-10, atol=1e-10)
        np.testing.assert_allclose(da.corrcoef(x).compute(), np.corrcoef(a), rtol=1e-10, atol=1e-10)


@pytest.mark.direct
def test_a_function_runs_over_axes_in_turn():
    data = np.arange(24.0).reshape(2, 3, 4)
    x = da.from_array(data, chunks=2)
    for axes in (1, (0, -1), [2, 1]):
        got, want = da.apply_over_axes(da.sum, x, axes), np.apply_over_axes(np.sum, data, axes)
        np.testing.assert_array_equal(got.compute(), want)
    with pytest.raises(ValueError, match="must keep all axes or remove one"):
        da.apply_over_axes(lambda part, axis: part.sum(), x, 0)


@pytest.mark.direct
def test_parameters_have_dasks_names_too():
    x = da.linspace(start=0, stop=3, num=4)
    assert da.allclose(arr1=da.tensordot(lhs=x, rhs=da.ones_like(a=x), axes=1), arr2=6)
    assert da.random.standard_normal(6, 4).chunks == ((4, 2),)
    assert da.eye(3, "auto").shape == (3, 3)
    assert da.arange(2**56 + 1, 2**56 + 8, 1.5).size == np.arange(2**56 + 1, 2**56 + 8, 1.5).size
    assert da.frompyfunc(max, 2, 1)(x, 2.0).compute().tolist() == [2, 2, 2, 3]


def test_log1p_of_the_smallest_numbers_is_these():
    tiny = np.array([5e-324, -5e-324, -0.0, 1e-310, -1e-30])
    assert da.log1p(tiny).compute().tobytes() == tiny.tobytes()


def test_pictures_are_stacked_by_their_names(tmp_path):
    for i in (2, 0, 1):
        np.save(tmp_path / f"{i}.npy", np.full((2, 3), i))
    x = da.image.imread(f"{tmp_path}/*.npy", np.load, np.transpose)
    assert (x.chunks, x[:, 0, 0].compute().tolist()) == (((1, 1, 1), (3,), (2,)), [0, 1, 2])
    with pytest.raises(ValueError, match="no file matches"):
        da.image.imread(f"{tmp_path}/*.png")


def test_tensors_are_solved_and_matrices_compressed():
    rng = np.random.default_rng(1)
    a, b = rng.normal(size=(2, 3, 6)), rng.normal(size=6)
    assert da.allclose(da.linalg.tensorsolve(a, b, (0, 1)), np.linalg.tensorsolve(a, b, (0, 1)))
    assert da.allclose(da.linalg.tensorinv(a), np.linalg.tensorinv(a))
    low = rng.normal(size=(50, 3)) @ rng.normal(size=(3, 40))
    rows = da.linalg.compression_matrix(low, 3, seed=1)
    assert rows.shape == (20, 50) and da.allclose(rows.T @ rows @ low, low)


def test_tolerances_may_be_arrays_and_triangles_vectors():
    a, b = np.array([1, 2, np.inf, 4, np.nan]), np.array([1.5, 2.5, np.inf, np.inf, np.nan])
    atol = np.array([[1], [0.1]])
    np.testing.assert_array_equal(
        da.isclose(a, b, atol=atol).compute(), np.isclose(a, b, atol=atol)
    )
    np.testing.assert_array_equal(da.triu(a, 1).compute(), np.triu(a, 1))


def test_numbers_out_of_range_are_refused():
    x = da.arange(4, dtype="int8")
    with pytest.raises(ValueError, match="an index is negative"):
        da.compute(da.unravel_index(x - 1, (2, 2)))
    with pytest.raises(OverflowError, match="initial=300 does not fit int8"):
        x.max(initial=300)
    with pytest.raises(ValueError, match="has fewer than"):
        da.tensordot(x, x, 99 if mode.is_dask else 2**62)  # Dask would list all those axes


def test_arange_takes_stop_by_name():
    for options in ({"stop": 5}, {"stop": 7.5, "step": 2}, {"stop": np.timedelta64(3, "D")}):
        got = da.arange(**options, chunks=2).compute()
        np.testing.assert_array_equal(got, np.arange(**options), strict=True)
    for options in ({}, {"start": 1, "stop": 4}):
        with pytest.raises(TypeError, match="arange: pass stop"):
            da.arange(**options)


@pytest.mark.parametrize(
    ("bounds", "dtype"),
    [
        ((2**64 - 3, 2**64), "u8"),
        ((2**64 - 3, 2**64), "f8"),
        ((0, 2**64, 2**64 // 10), "u8"),
        ((2 - 2**63, -1 - 2**63, -1), "i8"),
        ((2**64 - 1, 0, 1 - 2**64), "u8"),
        ((-5, 7, 2**70), "i1"),
        ((2**70, 0), "i4"),
        ((0, 2**80, 2**77), "f4"),
    ],
)
def test_arange_with_arguments_beyond_64_bits(bounds, dtype):
    got = da.arange(*bounds, dtype=dtype, chunks=2).compute()
    np.testing.assert_array_equal(got, np.array(range(*bounds), dtype), strict=True)


@pytest.mark.parametrize("bounds", [(2**64 - 1, 2**64 + 1), (0, 2**70)])
def test_arange_refuses_values_and_lengths_beyond_64_bits(bounds):
    with pytest.raises(OverflowError, match=r"arange: .* does not fit"):
        da.arange(*bounds, dtype="u8")


@pytest.mark.parametrize("size", [2**15 - 4, 2**15 - 1, 2**31 - 4, 2**31 - 1])
def test_corners_of_large_triangles(size):
    for k in (-2 * size, 2 - size, 0, 1, 2 * size):
        x = da.tri(size, 3, k=k, dtype=bool, chunks=size // 3)
        for row in (0, size - 3):
            got = x[row : row + 3].compute()
            wanted = np.arange(3) - np.arange(row, row + 3)[:, None] <= k
            np.testing.assert_array_equal(got, wanted)


def test_a_function_of_scalars_does_not_cut_its_results():
    def halved(value):
        return value / 2 if value > 1 else 0

    x = da.arange(5, chunks=2)
    expected = np.frompyfunc(halved, 1, 1)(np.arange(5))
    np.testing.assert_array_equal(da.frompyfunc(halved, 1, 1)(x).compute(), expected, strict=True)
    assert da.frompyfunc(halved, 1, 1, dtype=float)(x).compute().tolist() == [0, 0, 1, 1.5, 2]
    quotient, rest = da.frompyfunc(divmod, 2, 2)(x[3], 2)
    assert da.compute(quotient, rest) == (1, 1)


@pytest.mark.direct
def test_numpys_take_flattens_and_size_takes_several_axes():
    values = np.arange(24).reshape(2, 3, 4)
    x = da.from_array(values, 2)
    assert np.take(x, [1, 13]).compute().tolist() == [1, 13]
    assert np.take(x, [1], 2).compute().tolist() == np.take(values, [1], 2).tolist()
    assert [np.size(x, axis) for axis in (None, 1, (0, -1), ())] == [24, 3, 8, 1]


def test_numpys_functions_take_their_arguments_in_numpys_order():
    values = np.arange(24).reshape(2, 3, 4) % 5
    x = da.from_array(values, 2)
    for function, rest in [
        (np.any, (1, None, True)),
        (np.max, (1, None, True)),
        (np.sum, (1, "f4", None, True)),
        (np.std, (1, None, None, 1, True)),
        (np.median, (1, None, False, True)),
    ]:
        want = function(values, *rest)
        np.testing.assert_allclose(function(x, *rest).compute(), want, strict=True)


def test_unique_counts_takes_times_unless_it_has_to_keep_several_nat_apart():
    times = np.array([3, "NaT", 1, 3], "M8[h]")
    got = da.compute(*da.unique_counts(da.from_array(times, 3)))
    for found, want in zip(got, np.unique_counts(times), strict=True):
        np.testing.assert_array_equal(found, want, strict=True)
    with pytest.raises(ValueError, match="several NaT"):
        da.unique_counts(da.from_array(times[[1, 1]]))[1].compute()
