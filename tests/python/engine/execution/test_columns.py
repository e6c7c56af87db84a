# SPDX-License-Identifier: Apache-2.0
"""A stencil along all axes of a volume needs no scratch space, even if no layer of chunks fits."""

import contextlib
import re

import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from numpy.testing import assert_allclose, assert_array_equal
from scipy import ndimage
from tessera import _core
from tessera._runtime import sessions

SHAPE = 250, 270, 230  # no axis is a multiple of its chunks
CHUNKS = 20, 24, 22
INNER = slice(1, -1)


def thorough(*values):
    return pytest.param(*values, marks=pytest.mark.thorough)


def laplace(x):
    ends = slice(2, None), slice(None, -2)
    neighbours = [x[(*[INNER] * a, end, *[INNER] * (2 - a))] for a in range(3) for end in ends]
    return sum(neighbours) - 6 * x[INNER, INNER, INNER]


def store(path, dtype):
    values = np.random.default_rng(0).integers(100, size=SHAPE, dtype="i1").astype(dtype)
    if values.dtype.kind == "c":
        values.imag = values.real[::-1]
    zarr.create_array(path, data=values, chunks=CHUNKS, compressors=None)
    return values


@pytest.fixture(scope="module")
def volume(tmp_path_factory):
    path = tmp_path_factory.mktemp("columns") / "x.zarr"
    return path, store(path, "f4")


def in_columns(path, build, layers=1.25):
    """Compute an array with less memory than the layers of chunks that its stencil would hold."""
    x = zarr.open_array(path)
    limit = int(layers * x.nbytes / x.cdata_shape[0])
    session = _core.Session("embedded", 2, limit, spill_limit=limit // 2)
    with contextlib.closing(session), sessions.using(session):
        lazy = build(da.from_zarr(path))
        plan = lazy.explain()
        found = lazy.compute()
    assert re.search(r"pass +columns", plan)
    assert "on disk" not in plan
    return found


@pytest.mark.parametrize("dtype", [thorough("i4"), thorough("f8"), "c8"])
def test_a_stencil_of_slices_has_numpys_values(tmp_path, dtype):
    values = store(tmp_path / "x.zarr", dtype)
    assert_array_equal(in_columns(tmp_path / "x.zarr", laplace), laplace(values))


@pytest.mark.parametrize("names", [["mean"], ["mean", "std", "max"]])
def test_reductions_of_a_stencil_have_the_bits_that_they_have_in_memory(volume, names):
    def statistics(x):
        y = laplace(x) / 7
        return np.stack([getattr(abs(y), name)() for name in names])

    path, values = volume
    found = in_columns(path, statistics)
    assert_array_equal(found, statistics(da.from_zarr(path)).compute())
    assert_allclose(found, statistics(values.astype("f8")), rtol=1e-5)


def test_the_magnitude_of_a_gradient_has_numpys_values(volume):
    def magnitude(x):
        return sum(part * part for part in np.gradient(x))

    path, values = volume
    assert_array_equal(in_columns(path, magnitude, layers=3), magnitude(values))


@pytest.mark.parametrize("boundary", [thorough("reflect"), thorough("periodic"), "none"])
def test_a_function_with_a_halo_runs_once_for_each_chunk(volume, tmp_path, boundary):
    def dilate(block):
        with (tmp_path / "calls").open("a") as file:
            file.write("x")
        return ndimage.maximum_filter(block, 3)

    path, values = volume
    meta = values[:0, :0, :0]
    found = in_columns(path, lambda x: x.map_overlap(dilate, 1, boundary, meta=meta))
    mode = "wrap" if boundary == "periodic" else "reflect"
    assert_array_equal(found, ndimage.maximum_filter(values, 3, mode=mode))
    assert (tmp_path / "calls").stat().st_size == zarr.open_array(path).nchunks


@pytest.mark.parametrize(
    ("function", "settings"),
    [(ndimage.uniform_filter, {"size": 3}), thorough(ndimage.gaussian_filter, {"sigma": 0.5})],
)
def test_a_translated_filter_is_repeated_for_a_threshold(tmp_path, function, settings):
    zarr.create_array(tmp_path, shape=(512, 1024, 1024), chunks=(64, 64, 64), dtype="f4")
    session = _core.Session("embedded", 2, 120 << 20)
    always = tessera.config.set({"optimization.translate": "always"})
    with contextlib.closing(session), sessions.using(session), always:
        x = da.from_zarr(tmp_path)
        smooth = x.map_overlap(function, 2, "none", meta=x._meta, **settings)
        plan = (smooth > smooth.mean()).sum().explain()
    assert re.search(r"pass +columns", plan)
    assert "on disk" not in plan
