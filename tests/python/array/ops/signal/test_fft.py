# SPDX-License-Identifier: Apache-2.0
"""Fourier transforms against NumPy's: lengths, norms, axes, dtypes and cuts."""

import itertools
import os
import subprocess
import sys

import numpy as np
import pytest
import tessera.array as da
from cuts import cases, same, some_axis
from tessera._graph.layout.parts import in_parts

OF_ONE_AXIS = ("fft", "ifft", "rfft", "irfft", "hfft", "ihfft")
OF_SEVERAL = ("fftn", "ifftn", "rfftn", "irfftn", "fft2", "ifft2", "rfft2", "irfft2")
OF_REAL = ("rfft", "ihfft", "rfftn", "rfft2")


def numbers(shape, name, dtype="float64"):
    rng = np.random.default_rng(5)
    data = rng.normal(size=shape)
    return (data if name in OF_REAL else data + 1j * rng.normal(size=shape)).astype(dtype)


def check(got, want, size, eps=2.0**-52):
    found = got.compute()
    assert got.dtype == found.dtype == want.dtype and got.shape == found.shape == want.shape
    np.testing.assert_allclose(found, want, rtol=0, atol=8 * size * eps * (1 + abs(want).max()))


@pytest.mark.parametrize("norm", [None, "backward", "ortho", "forward"])
@pytest.mark.parametrize("name", OF_ONE_AXIS)
def test_transform_along_one_axis_is_numpys(name, norm):
    for size, n, axis in itertools.product((2, 7, 30), (None, 5, 12, 33), (0, -1)):
        dtype = "float64" if name in OF_REAL else "complex128"
        data = numbers((size, 3) if axis == 0 else (3, size), name, dtype)
        x = da.from_array(data, chunks=(2, 4))
        want = getattr(np.fft, name)(data, n, axis, norm)
        check(getattr(da.fft, name)(x, n, axis, norm), want, max(size, n or 0))


@pytest.mark.parametrize("name", OF_SEVERAL)
def test_transform_along_several_axes_is_numpys(name):
    data = numbers((4, 6, 5), name, "float64" if name in OF_REAL else "complex128")
    x = da.from_array(data, chunks=(3, 2, 5))
    check(getattr(da.fft, name)(x), getattr(np.fft, name)(data), 120)
    check(getattr(da.fft, name)(x, s=(4, 7)), getattr(np.fft, name)(data, (4, 7), (-2, -1)), 120)
    check(getattr(da.fft, name)(x, axes=(2, 0)), getattr(np.fft, name)(data, axes=(2, 0)), 120)


def test_float32_stays_small_and_integers_are_floats():
    data = np.arange(24).reshape(4, 6)
    for name in OF_ONE_AXIS:
        small = data.astype("float32" if name in OF_REAL else "complex64")
        want = getattr(np.fft, name)(small)
        check(getattr(da.fft, name)(da.from_array(small, chunks=4)), want, 6, 2.0**-23)
    check(da.fft.fft(da.from_array(data, chunks=4)), np.fft.fft(data), 6)


def test_frequencies_are_numpys():
    for n in (1, 2, 7, 8):
        check(da.fft.fftfreq(n, 0.1), np.fft.fftfreq(n, 0.1), 1)
        check(da.fft.rfftfreq(n, d=3), np.fft.rfftfreq(n, 3), 1)


@pytest.mark.direct
def test_wrong_arguments_are_errors():
    x = da.ones((3, 4))
    for call in (
        lambda: da.fft.fft(x, 0),
        lambda: da.fft.fft(x, norm="none"),
        lambda: da.fft.irfft(da.ones((3, 1))),
        lambda: da.fft.fftn(x, (2, 3), (0,)),
        lambda: da.fft.fft(x, axis=2),
    ):
        with pytest.raises(ValueError):
            call()
    with pytest.raises(TypeError, match="fft"):
        da.fft.rfft(x + 1j)
    with pytest.raises(AttributeError, match="did you mean"):
        da.fft.ftf(x)


def check_error(name, data, chunks, n, axis):
    """The error in the mean is a few ulps, against NumPy in float64."""
    got = getattr(da.fft, name)(da.from_array(data, chunks=chunks), n, axis)
    want = getattr(np.fft, name)(data.astype(np.result_type(data, float)), n, axis)
    assert got.shape == want.shape and got.real.dtype == data.real.dtype
    error = np.linalg.norm(got.compute() - want) / np.linalg.norm(want)
    assert error < 8 * np.finfo(data.dtype).eps, (n, axis)
    return got


@pytest.mark.sample(2)
@pytest.mark.parametrize("types", [("float32", "complex64"), ("float64", "complex128")])
@pytest.mark.parametrize("name", OF_ONE_AXIS[:4])
def test_every_kind_of_length(name, types):
    """Each radix, primes beyond them, and lines too long for the cache."""
    for n in (*range(1, 36), 127, 131, 262, 360, 1001, 1024, 4099, 8192, 9 * 1001, 2**15, 20014):
        data = numbers((2, n, 19 if n < 2000 else 1), name, types[name not in OF_REAL])
        check_error(name, data, -1, n, 1)
        check_error(name, data.T, -1, n, 1)
        check_error(name, data[0].T, -1, n, 1)


@pytest.mark.parametrize(
    ("name", "n", "dtype"),
    [
        ("fft", 300_000, "complex128"),
        ("ifft", 262_147, "complex128"),
        ("rfft", 262_147, "float32"),
        ("irfft", 3**12, "complex64"),
        ("hfft", 600_000, "complex128"),
    ],
)
def test_no_chunk_holds_a_long_line(name, n, dtype):
    got = check_error(name, numbers((290_000, 2), name, dtype), (70_000, 1), n, 0)
    assert np.prod(in_parts(got).chunksize) <= 2**18


@pytest.mark.parametrize("types", [("float32", "complex64"), ("float64", "complex128")])
@pytest.mark.parametrize("name", OF_ONE_AXIS[:4])
def test_long_columns_have_the_bits_of_long_rows(name, types):
    for n in (9 * 1001, 20014, 20480):
        data = numbers((n, 11), name, types[name not in OF_REAL])
        transform = getattr(da.fft, name)
        rows = transform(da.from_array(data.T.copy(), chunks=(1, -1)), n, 1).compute()
        columns = transform(da.from_array(data, chunks=(-1, 10)), n, 0)
        check(columns, getattr(np.fft, name)(data, n, 0), 20, np.finfo(types[0]).eps)
        same(columns, rows.T)


def test_any_grid_and_dtype_gives_the_bits_of_one_chunk():
    for rng, a, x in cases(40):
        axis = some_axis(rng, a.ndim)
        whole = da.fft.fft(a, 6, axis).compute()
        np.testing.assert_allclose(whole, np.fft.fft(a, 6, axis), atol=1e-3)
        same(da.fft.fft(x, 6, axis), whole)
        same(da.fft.fftshift(x), np.fft.fftshift(a))
        same(da.fft.ifftshift(x, axis), np.fft.ifftshift(a, axis))


def test_a_nan_stays_in_its_line():
    data = np.ones((5, 9))
    data[2, 3] = np.nan
    assert np.isnan(da.fft.rfft(data).compute()).any(axis=1).tolist() == [0, 0, 1, 0, 0]


BITS = """
import hashlib, numpy as np, tessera.array as da
digest = hashlib.sha256()
for dtype in ("float32", "float64"):
    for n in (62, 105, 262, 1280, 20020):
        x = np.random.default_rng(n).normal(size=(9, n)).astype(dtype)
        for made in (da.fft.irfft2(da.fft.rfft2(x)), da.fft.fft(x), da.convolve(x, x[:2, :5])):
            digest.update(made.compute().tobytes())
print(digest.hexdigest())
"""


def test_all_instruction_sets_give_the_same_bits():
    digests = {
        subprocess.check_output([sys.executable, "-c", BITS], env=os.environ | {"TESSERA_ISA": isa})
        for isa in ("baseline", "avx2", "avx512")
    }
    assert len(digests) == 1


def assert_symmetric(spectrum, axes):
    mirrored = np.roll(np.flip(spectrum, axes), 1, axes).conj()
    np.testing.assert_array_equal(spectrum, mirrored)


@pytest.mark.parametrize("name", ["fftn", "ifftn"])
def test_the_spectrum_of_real_samples_is_exactly_symmetric(name, anywhere):
    for rng, data, x in cases(24, least=1, dtypes=("float64", "float32", "int32")):
        axes = tuple(rng.permutation(x.ndim)[: rng.integers(1, x.ndim + 1)].tolist())
        options = (
            rng.integers(1, 13, len(axes)).tolist(),
            axes,
            rng.choice(["ortho", "forward", "backward"]).item(),
        )
        got, want = getattr(da.fft, name)(x, *options), getattr(np.fft, name)(data, *options)
        check(got, want, 12, np.finfo(want.dtype).eps)
        assert_symmetric(got.compute(), axes)
        assert got.chunks == getattr(da.fft, name)(x + 0j, *options).chunks


@pytest.mark.parametrize("size", [131, 262, 256, 300_000])
@pytest.mark.parametrize("name", ["fft", "ifft"])
def test_each_method_gives_a_real_line_a_symmetric_spectrum(name, size):
    data = numbers(size, "rfft")
    got = getattr(da.fft, name)(da.from_array(data, chunks=size // 3))
    check(got, getattr(np.fft, name)(data), 20)
    assert_symmetric(got.compute(), 0)


@pytest.mark.parametrize("shape", [(600, 501), (63, 70, 72)])
def test_a_spectrum_is_symmetric_across_chunks(shape):
    data = numbers(shape, "rfft")
    got = da.fft.ifftn(da.from_array(data, chunks=(20, *shape[1:])))
    assert got.npartitions > 1
    check(got, np.fft.ifftn(data), 1)
    assert_symmetric(got.compute(), tuple(range(data.ndim)))
