# SPDX-License-Identifier: Apache-2.0
"""Sources, cuts and views, against NumPy and Dask's rules for chunks."""

import numpy as np
import pytest
import tessera.array as da
from grids import check

DATA = np.arange(24.0).reshape(2, 3, 4)


@pytest.mark.parametrize(
    ("shape", "chunks", "want"),
    [
        ((6,), 4, ((4, 2),)),
        ((6,), (4,), ((4, 2),)),
        ((6,), (1, 5), ((1, 5),)),
        ((6, 5), 4, ((4, 2), (4, 1))),
        ((6, 5), (4, -1), ((4, 2), (5,))),
        ((6, 5), (None, 2), ((6,), (2, 2, 1))),
        ((6, 5), {1: 3}, ((6,), (3, 2))),
        ((6, 5), {-1: 3, 0: "auto"}, ((6,), (3, 2))),
        ((6, 5), ((1, 2, 3), 5), ((1, 2, 3), (5,))),
        ((6, 5), "auto", ((6,), (5,))),
        ((4, 4), "32B", ((2, 2), (2, 2))),
        ((4, 4), ("32B", -1), ((1, 1, 1, 1), (4,))),
        ((0, 3), (0, 2), ((0,), (2, 1))),
        ((), (), ()),
    ],
)
def test_chunks_are_as_dask_reads_them(shape, chunks, want):
    assert da.zeros(shape, chunks=chunks).chunks == want


@pytest.mark.parametrize("chunks", [(2,), ((1, 1), 5), "many", 0, 1.5, (2, 2, 2)])
def test_wrong_chunks_are_refused(chunks):
    with pytest.raises((ValueError, TypeError)):
        da.zeros((6, 5), chunks=chunks)


def test_rechunk_leaves_what_is_not_named():
    x = da.ones((6, 5), chunks=(4, 3))
    assert x.rechunk({0: 2}).chunks == ((2, 2, 2), (3, 2))
    assert x.rechunk((None, 5)).chunks == ((4, 2), (5,))
    assert x.rechunk(-1).chunks == ((6,), (5,))
    assert x.rechunk(((1, 5), (2, 3))).chunks == ((1, 5), (2, 3))


def test_sources_are_numpys():
    check(da.zeros((2, 3), dtype="int8"), np.zeros((2, 3), "int8"))
    check(da.full((2, 3), 7), np.full((2, 3), 7))
    check(da.full(3, 2.5, dtype="float32"), np.full(3, 2.5, "float32"))
    check(da.ones_like(da.zeros((4, 4), "u2", chunks=2)), np.ones((4, 4), "u2"))
    check(da.arange(10, chunks=3), np.arange(10))
    check(da.arange(3, 10, 2.5), np.arange(3, 10, 2.5))
    check(da.arange(10, 0, -3, dtype="int16"), np.arange(10, 0, -3, "int16"))
    check(da.arange(2**60 + 1, 2**60 + 9, 3), np.arange(2**60 + 1, 2**60 + 9, 3))
    check(da.arange(-(2**63), 2**63 - 1, 2**62), np.arange(-(2**63), 2**63 - 1, 2**62))
    top = 2**64 - 1
    check(da.arange(top - 4, top, dtype="uint64"), np.arange(top - 4, top, dtype="uint64"))
    check(da.arange(np.uint8(3), np.int16(9)), np.arange(np.uint8(3), np.int16(9)))
    check(da.linspace(0, 1, 11, chunks=4), np.linspace(0, 1, 11))
    check(da.linspace(0, 1, 10, endpoint=False), np.linspace(0, 1, 10, endpoint=False))
    check(da.eye(4, 5, k=1, chunks=2), np.eye(4, 5, k=1))
    check(da.tril(DATA, k=1), np.tril(DATA, k=1))
    check(da.triu(DATA, k=-1), np.triu(DATA, k=-1))
    for got, want in zip(
        da.meshgrid([1, 2], [3, 4, 5]), np.meshgrid([1, 2], [3, 4, 5]), strict=True
    ):
        check(got, want)


@pytest.mark.parametrize(
    ("name", "arguments"),
    [
        ("transpose", ()),
        ("transpose", ((2, 0, 1),)),
        ("swapaxes", (0, -1)),
        ("moveaxis", (0, -1)),
        ("moveaxis", ((0, 1), (2, 0))),
        ("expand_dims", (1,)),
        ("expand_dims", ((0, -1),)),
        ("flip", ()),
        ("flip", ((0, 2),)),
        ("fliplr", ()),
        ("rot90", ()),
        ("rot90", (3, (2, 1))),
        ("rot90", (2,)),
        ("broadcast_to", ((5, 2, 3, 4),)),
        ("diff", (2,)),
        ("diff", (1, 0)),
        ("clip", (3, 9)),
        ("ptp", (1,)),
        ("count_nonzero", (0,)),
        ("average", (2, np.array([1.0, 2, 3, 4]))),
        ("isclose", (DATA + 1e-9,)),
    ],
)
def test_function_is_numpys(name, arguments):
    x = da.from_array(DATA, chunks=(1, 2, 3))
    check(getattr(da, name)(x, *arguments), getattr(np, name)(DATA, *arguments))


def test_squeeze_drops_axes_of_one_element():
    x = da.ones((1, 3, 1))
    assert x.squeeze().shape == (3,) and x.squeeze(0).shape == (3, 1)
    with pytest.raises(ValueError, match="more than one element"):
        x.squeeze(1)


@pytest.mark.parametrize(("shape", "wanted"), [((0, 3), (3, 0, 2)), ((4, 0), (-1, 5)), ((0,), 0)])
def test_nothing_has_every_shape_of_no_elements(shape, wanted):
    got = da.zeros(shape, dtype="int16").reshape(wanted)
    check(got, np.zeros(shape, "int16").reshape(wanted))


@pytest.mark.parametrize("dtype", ["float32", "float64"])
def test_limits_of_floats_are_numbers_of_python(dtype):
    got, want = da.finfo(dtype), np.finfo(dtype)
    assert got.bits == want.bits and got.dtype == want.dtype
    for name in ("eps", "max", "min", "smallest_normal"):
        value = getattr(got, name)
        assert type(value) is float and value == getattr(want, name)


def test_products_are_numpys():
    rng = np.random.default_rng(1)
    a, b, v = rng.random((5, 4)), rng.random((4, 6)), rng.random(4)
    x, y, w = da.from_array(a, chunks=2), da.from_array(b, chunks=3), da.from_array(v, chunks=3)
    np.testing.assert_allclose((x @ y).compute(), a @ b)
    np.testing.assert_allclose(x.dot(w).compute(), a.dot(v))
    np.testing.assert_allclose(da.outer(w, w).compute(), np.outer(v, v))
    np.testing.assert_allclose((a @ y).compute(), a @ b)
    with pytest.raises(ValueError, match="inner sizes 4 and 5 differ"):
        x @ x


def test_memory_is_read_where_it_is():
    data = np.arange(40, dtype=">i4").reshape(5, 8)
    for view in (data, data.astype("i4")[::-2, 1::3], data.astype("i4").T, data[:0]):
        check(da.from_array(view, chunks=2), view.astype("i4"), exact=True)
    fixed = np.ones(5)
    fixed.flags.writeable = False
    check(da.from_array(fixed), fixed)


def test_npy_files_come_and_go(tmp_path):
    x = da.from_array(DATA, chunks=2)
    x.to_npy(tmp_path / "x.npy")
    np.testing.assert_array_equal(np.load(tmp_path / "x.npy"), DATA)
    check(da.from_npy(tmp_path / "x.npy", chunks=(1, 3, 4)), DATA)
    with pytest.raises(OSError, match="there"):
        x.to_npy(tmp_path / "not there" / "x.npy")


def test_random_arrays_do_not_depend_on_their_cut():
    x = da.random.random((100, 30), chunks=7)
    np.testing.assert_array_equal(x[10:20].compute(), x.compute()[10:20])
    assert float(x.min()) >= 0 and float(x.max()) < 1
    y = da.random.integers(3, 6, size=1000, dtype="int8")
    assert y.dtype == "int8" and sorted(set(y.compute())) == [3, 4, 5]
    assert da.random.standard_normal(5, dtype="float32").dtype == "float32"


def test_assigning_the_shape_reshapes_in_place():
    x = da.arange(6, chunks=2)
    before = x + 0
    for shape in [(2, 3), (2, 3), (3, -1), 6]:
        x.shape = shape
        np.testing.assert_array_equal(x.compute(), np.arange(6).reshape(shape), strict=True)
        assert before.shape == (6,)
    with pytest.raises(ValueError, match="reshape"):
        x.shape = 4
