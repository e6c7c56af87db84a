# SPDX-License-Identifier: Apache-2.0
"""Sums of products over named axes, against NumPy's."""

import numpy as np
import pytest
import tessera.array as da
from cuts import ALL_DTYPES, cases, cut, elements, same
from tessera._graph.layout.parts import in_parts
from tessera._util import mode

SIZES = {"a": 2, "b": 3, "i": 4, "j": 5, "k": 6, "l": 1}
SUBSCRIPTS = [
    *(
        "ij,jk->ik",
        "ij,jk",
        "ij,jk->ki",
        "aij,ajk->aik",
        "ij,ij->",
        "ij,ij->ij",
        "ij,j->i",
        "i,j->ij",
    ),
    *("ij->ji", "ij->", "ij->j", "ji", "ii->i", "ii", "iij->ij", "ai,bi->ab", "i,i", "i,ij,j->"),
    *("ij,jk,k->i", "aij,bjk->abik", "abi,ij->abj", "ab,ij->ijab", "...ij,jk->...ik", "...i->..."),
    *("i...,i...->...", "a,a,a->a", "ij,k->j", "il,lj->ij"),
]


def own_dtype(dtype):
    """Return the keywords that keep Dask mode from adding short integers in 64 bits."""
    return {"dtype": dtype} if mode.is_dask and np.dtype(dtype).kind in "biu" else {}


def check(subscripts, dtype="float64"):
    rng = np.random.default_rng(4)
    terms = subscripts.partition("->")[0].split(",")
    shapes = [[SIZES[name] for name in term.replace("...", "ba")] for term in terms]
    data = [rng.integers(-4, 5, shape).astype(dtype) for shape in shapes]
    arrays = [da.from_array(x, chunks=tuple(2 for _ in x.shape)) for x in data]
    got, want = da.einsum(subscripts, *arrays, **own_dtype(dtype)), np.einsum(subscripts, *data)
    assert got.dtype == want.dtype and got.shape == want.shape
    np.testing.assert_array_equal(got.compute(), want)


@pytest.mark.parametrize("subscripts", SUBSCRIPTS)
def test_sum_of_products_is_numpys(subscripts):
    for dtype in ("float64", "int32", "complex64"):
        check(subscripts, dtype)


def test_tensor_products_are_numpys():
    rng = np.random.default_rng(5)
    a, b = rng.integers(-4, 5, (3, 4, 5)), rng.integers(-4, 5, (5, 4, 2))
    x, y = da.from_array(a, chunks=2), da.from_array(b, chunks=(5, 3, 1))
    for axes in (0, 1, (2, 0), ([1], [1]), ([1, -1], [1, 0])):
        np.testing.assert_array_equal(da.tensordot(x, y, axes).compute(), np.tensordot(a, b, axes))


@pytest.mark.direct
def test_wrong_names_are_errors():
    x = da.ones((3, 4))
    for call in (
        lambda: da.einsum("ij", x, x),
        lambda: da.einsum("ijk", x),
        lambda: da.einsum("ij->ik", x),
        lambda: da.einsum("ij->ii", x),
        lambda: da.einsum("ij,ij->", x, da.ones((3, 5))),
        lambda: da.einsum("ii", x),
        lambda: da.einsum("ij,jk", x),
        lambda: da.einsum("ij$", x),
        lambda: da.einsum("...j->j", x),
        lambda: da.einsum("...i...", x),
        lambda: da.einsum(x, [0, 52]),
        lambda: da.einsum("ij"),
        lambda: da.einsum("ij,ij", x, x, optimize=["einsum_path", (0, 2)]),
        lambda: da.tensordot(x, x, ([0, 0], [0, 0])),
        lambda: da.tensordot(da.ones((1,) * 9), da.ones((1,) * 9), 0),
        lambda: da.vdot(x, x[1:]),
        lambda: da.vecdot(x, x[:, :1]),
        lambda: da.cross(x, x),
        lambda: da.linalg.outer(x, x),
        lambda: da.tensordot(x, x, 1),
        lambda: da.tensordot(x, x, ([0, 1], [0])),
    ):
        with pytest.raises(ValueError):
            call()


def test_random_subscripts_on_random_grids():
    for seed in range(200):
        rng = np.random.default_rng(seed)
        sizes = dict(zip("abcdeZ", rng.integers(seed % 7 > 0, 5, 6), strict=True))
        terms = ["".join(rng.choice(list(sizes), rng.integers(5))) for _ in range(1 + seed % 4)]
        named = sorted(set("".join(terms)))
        output = "".join(rng.permutation(named)[: rng.integers(len(named) + 1)])
        subscripts = ",".join(terms) + ("->" + output if seed % 3 else "")
        dtype = ALL_DTYPES[seed % len(ALL_DTYPES)]
        data = []
        for term in terms:
            own = {name: 1 if rng.random() < 0.1 else size for name, size in sizes.items()}
            parts = rng.integers(0, 3, (2, *(own[name] for name in term)))
            data.append(
                np.asarray(parts[0] + 1j * parts[1] if dtype[0] == "c" else parts[0], dtype)
            )
        print(seed, subscripts)
        got = da.einsum(subscripts, *(cut(rng, a) for a in data), **own_dtype(dtype))
        same(got, np.einsum(subscripts, *data))


def test_products_of_two_arrays_are_numpys():
    for rng, a, x in cases(40, (0, 3)):
        dtype, last = rng.choice(ALL_DTYPES), a.shape[-1:] or (2,)
        shapes = {"dot": (2, *last, 3), "inner": (3, *last), "vdot": a.shape[::-1]}
        shapes |= {"outer": (2, 3), "kron": (2, 3)}
        shapes |= {"vecdot": last, "vecmat": (*last, 2)} if a.ndim > 0 else {}
        shapes |= {"matvec": last} if a.ndim > 1 else {}
        for name, shape in shapes.items():
            b = elements(rng, shape, dtype)
            same(getattr(da, name)(x, cut(rng, b)), getattr(np, name)(a, b))


def test_cross_products_and_traces_are_numpys():
    rng = np.random.default_rng(1)
    a, b = elements(rng, (4, 3, 3), "int16"), elements(rng, (3, 3), "complex64")
    for options in ({}, {"axis": -2}, {"axisa": 1, "axisb": 0, "axisc": 0}):
        same(da.cross(cut(rng, a), cut(rng, b), **options), np.cross(a, b, **options))
    same(cut(rng, a).trace(-1, dtype="int8"), a.trace(-1, dtype="int8"))


def test_the_order_of_products_is_the_paths_or_a_cheap_one():
    factors = [da.asarray([value]) for value in (1e200, 1e200, 1e-200)]
    for path, is_finite in (([(0, 1), (0, 1)], False), ([(0,), (0, 1, 2)], True)):
        total = da.einsum("i,i,i", *factors, optimize=["einsum_path", *path])
        assert np.isfinite(total.compute()) == is_finite
    tall = da.ones((10**6, 2))
    for optimize in (False, "optimal"):
        chain = da.einsum(tall, [0, 1], tall, [2, 1], tall, [2, 3], [0, 3], optimize=optimize)
        assert chain.min().compute() == 2e6
    same(da.linalg.multi_dot([tall[:, 0], tall, tall[:2]]), [2e6, 2e6])


def test_chunks_of_products_do_not_grow():
    x = da.ones((1000, 1000, 2), chunks=-1)
    for made in (da.outer(x, x), da.inner(x, x), da.kron(x[..., 0], x[:50, :50, 0])):
        assert np.prod(in_parts(made).chunksize) <= 2**21
