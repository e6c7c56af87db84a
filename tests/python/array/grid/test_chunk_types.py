# SPDX-License-Identifier: Apache-2.0
"""Sparse, masked and other chunks keep their type, and give the values that NumPy gives."""

import functools
import pickle

import numpy as np
import pint
import pytest
import scipy.sparse
import sparse
import tessera
import tessera.array as da
from places import Source
from tessera._graph.collections import is_expression
from tessera.distributed import Client

UNITS = pint.get_application_registry()
VALUES = (
    np.random.default_rng(0).integers(-9, 10, (6, 8)) * (np.arange(48).reshape(6, 8) % 5 < 2) / 2
)
CHUNKS = (2, 0, 1, 3), (3, 5)

KINDS = {
    "coo": sparse.COO.from_numpy,
    "csr": scipy.sparse.csr_matrix,
    "csc": scipy.sparse.csc_array,
    "pint": lambda x: UNITS.Quantity(x, "m"),
    "masked": lambda x: np.ma.masked_greater(x, 3),
    "object": lambda x: x.astype(object),
}


def dense(x):
    return np.asarray(x.todense()) if hasattr(x, "todense") else x


def assert_same(found, expected):
    assert getattr(found, "units", None) == getattr(expected, "units", None)
    found, expected = (dense(getattr(x, "magnitude", x)) for x in (found, expected))
    np.testing.assert_array_equal(
        np.ma.getmaskarray(found), np.ma.getmaskarray(expected), strict=True
    )
    found, expected = (np.ma.filled(x, 0).astype(complex) for x in (found, expected))
    np.testing.assert_allclose(found, expected, rtol=1e-6, atol=1e-12)


def assigned(x, key, value):
    x = x.copy()
    x[key] = value
    return x


def module(x):
    return np.ma if np.ma.isMaskedArray(x) else np


# Each row has a function, and the kinds of chunks that cannot do its work themselves.
SCIPY = "csr csc"
MOVES = {
    "slice": (lambda x: x[1:5, ::-3], ""),
    "nothing": (lambda x: x[3:3], ""),
    "axes": (lambda x: x[None, 4, 1:], SCIPY),
    "take": (lambda x: x[[5, 0, 0, 3, -1]][:, [7, 1, 2]], ""),
    "mask": (lambda x: x[VALUES[:, 0] >= 0], ""),
    "outer index": (lambda x: x[[[0], [5]], [6, 1, 3]], ""),
    "transpose": (lambda x: x.T, ""),
    "reshape": (lambda x: x.reshape(4, 12), ""),
    "split axes": (lambda x: x.reshape(3, 2, 1, 8).ravel(), SCIPY),
    "concatenate": (lambda x: module(x).concatenate([x, x[::-1, 2:]], 1), ""),
    "stack": (lambda x: module(x).stack([x, x[::-1]], 1), SCIPY),
    "append": (lambda x: module(x).append(x, x[:1], 0), ""),
    "roll": (lambda x: np.roll(np.flip(x, 0), 3, 1), ""),
    "repeat": (lambda x: np.tile(x.repeat(2, 0), (1, 2)), ""),
    "delete": (lambda x: np.delete(x, [1, 4], 0), "masked"),
    "assignment": (lambda x: assigned(x, np.s_[1:5, ::-2], x[:4, :4]), "coo"),
    "assigned rows": (lambda x: assigned(x, [4, 0], x[1:3]), ""),
    "arithmetic": (lambda x: abs(-x) * 3 - x[::-1] / 2, ""),
    "product": (lambda x: x * x[::-1] * VALUES[0], ""),
    "power": (lambda x: np.maximum(x**2, x * x[::-1]), ""),
    "sqrt": (lambda x: np.sqrt(abs(x)).astype("f4"), "object"),
    "diff": (lambda x: np.diff(x, 2, 1), ""),
    "matmul": (lambda x: module(x).dot(x, x.T), "pint"),
}
STATISTICS = {
    "sum": (lambda x: x.sum(0), ""),
    "total": (lambda x: x.sum(), ""),
    "mean": (lambda x: x.mean(1, keepdims=True), ""),
    "std": (lambda x: x.std(0, ddof=1), "object"),
    "var": (lambda x: x.var(), ""),
    "max": (lambda x: x.max(1) - x.min(1), ""),
    "argmax": (lambda x: x.argmax(0), ""),
    "any": (lambda x: (x > x[::-1]).any(1), ""),
    "cumsum": (lambda x: x.cumsum(0), f"coo {SCIPY}"),
    "points": (lambda x: x[[0, 5, 5], [6, 0, 1]], ""),
    "diagonal": (lambda x: x.diagonal(1), ""),
    "dense product": (lambda x: x @ VALUES.T, "pint masked"),
}
WORK = MOVES | STATISTICS
# pydata/sparse compiles each new kind of call for seconds, so it gets only some of them.
OF_COO = ("slice", "transpose", "reshape", "concatenate", "arithmetic", "sum", "mean", "matmul")
CASES = [
    (kind, name)
    for kind in KINDS
    for name, (_, unable) in WORK.items()
    if kind not in unable.split() and (kind != "coo" or name in OF_COO)
]


def check(kind, name):
    whole, work = KINDS[kind](VALUES), WORK[name][0]
    lazy = work(da.from_array(whole, CHUNKS))
    found, expected = lazy.compute(), work(dense(whole))
    assert isinstance(lazy, da.Array) and lazy.shape == np.shape(expected)
    assert_same(found, expected)
    if lazy.ndim:
        assert type(lazy._meta) is type(found) and lazy.dtype == found.dtype == expected.dtype
    if name in MOVES:
        assert type(found).__module__.split(".")[:2] == type(whole).__module__.split(".")[:2]


@pytest.mark.sample(56)
@pytest.mark.parametrize(("kind", "name"), CASES)
def test_values_and_types(kind, name):
    check(kind, name)


@pytest.mark.parametrize("allow_pickle", [None, True])
def test_on_a_cluster(cluster, allow_pickle):
    with Client(cluster, allow_pickle=allow_pickle):
        for name in ("take", "reshape", "product", "matmul", "std", "max"):
            check("csr", name)
        x = da.from_array(VALUES, 3).map_blocks(scipy.sparse.csr_array).persist()
        assert_same((x * 2)[1:].compute(), VALUES[1:] * 2)


@pytest.mark.parametrize("dtype", ["?", "i1", "u2", "i8", "f4", "c8", "c16"])
@pytest.mark.parametrize("name", ["sum", "mean", "var", "count_nonzero", "all"])
def test_reductions_of_every_kind_of_dtype(name, dtype):
    values = (abs(VALUES * 2) + (VALUES[::-1] * 1j if dtype[0] == "c" else 0)).astype(dtype)
    found = getattr(da, name)(da.from_array(scipy.sparse.csr_array(values), CHUNKS), axis=0)
    expected = getattr(np, name)(values, axis=0)
    assert found.dtype == expected.dtype
    assert_same(found.compute(), expected)


@pytest.mark.parametrize("kind", ["csr", "pint"])
@pytest.mark.parametrize("name", ["nansum", "nanmean", "nanstd", "nanmax"])
def test_reductions_skip_nan(name, kind):
    whole = KINDS[kind](np.where(VALUES > 2, np.nan, VALUES))
    found = getattr(da, name)(da.from_array(whole, (4, 1)), axis=1)
    assert_same(found.compute(), getattr(np, name)(dense(whole), axis=1))


@pytest.mark.usefixtures("numpy_index_order")
def test_random_indices_and_chunkings(rounds):
    rng = np.random.default_rng(1)

    def entry(size):
        ends = rng.integers(-size - 1, size + 2, 2).tolist()
        choices = (
            int(rng.integers(size)),
            slice(*ends, int(rng.choice([-3, -1, 1, 2]))),
            slice(None),
        )
        return [*choices, rng.integers(-size, size, 4)][rng.integers(4)]

    for _ in range(rounds(150)):
        shape = tuple(rng.integers(1, 7, 3).tolist())
        values = np.arange(np.prod(shape)).reshape(shape).astype(object)
        chunks = [np.diff([0, *sorted(rng.integers(0, n + 1, 2)), n]) for n in shape]
        x, key, other = (
            da.from_array(values, chunks),
            tuple(map(entry, shape)),
            rng.permutation(shape),
        )
        found = tessera.compute(x[key], assigned(x, key, -1), x.reshape(other), x.rechunk(2))
        expected = values[key], assigned(values, key, -1), values.reshape(other), values
        for pair in zip(found, expected, strict=True):
            np.testing.assert_array_equal(*pair, f"{chunks} {key} {other}", strict=True)


@pytest.mark.direct
def test_a_huge_sparse_matrix_is_never_dense():
    n = 2**20
    x = da.from_array(scipy.sparse.eye_array(n, format="csr") * 3, (n // 4, n))
    normalized = x / x.sum(1, keepdims=True)
    assert normalized[::2].T.rechunk(n // 3).sum().compute() == n // 2
    with pytest.raises(TypeError, match="exp: the result would not be sparse"):
        da.exp(x)
    with pytest.raises(TypeError, match="not converted implicitly"):
        np.asarray(x[:2, :2])
    with pytest.raises(TypeError, match=r"sort: .* chunks of type csr_array"):
        da.sort(x)


def test_dense_chunks_return_to_the_engine():
    source = Source(VALUES)
    x = da.from_array(source, (2, 8), meta=VALUES).map_blocks(scipy.sparse.csr_array)
    back = x.map_blocks(lambda chunk: chunk.toarray())
    assert is_expression(back) and is_expression(x.sum(0)) and source.count == 0
    assert_same(da.sort(back[:2] + 1).compute(), np.sort(VALUES[:2] + 1))
    assert source.count == 16


def test_units_are_converted_and_checked():
    x, y = (da.from_array(UNITS.Quantity(VALUES, unit), 3) for unit in ("m", "km"))
    assert (x * y)._meta.units == UNITS("m * km").units
    assert_same((x + y).mean(0).compute(), UNITS.Quantity(VALUES.mean(0) * 1001, "m"))
    assert_same(da.concatenate([x, y]).max().compute().to("km"), VALUES.max() * UNITS.km)
    with pytest.raises(pint.DimensionalityError):
        x + x * y


@pytest.mark.parametrize("kind", ["csr", "pint"])
def test_a_type_that_was_not_declared_is_kept(kind):
    x = da.from_array(VALUES, 3).map_blocks(KINDS[kind], dtype=float)
    for found, expected in (
        (x, VALUES),
        (x * 2, VALUES * 2),
        (x.to_delayed()[0, 0], VALUES[:3, :3]),
    ):
        made = found.compute()
        assert type(made) is type(KINDS[kind](VALUES))
        assert_same(made, KINDS[kind](expected))


def test_meta_can_be_assigned():
    x = da.from_array(VALUES, 3).map_blocks(scipy.sparse.csr_matrix, dtype=float)
    x._meta = scipy.sparse.csr_matrix((0, 0))
    assert type(x) is da.Array and scipy.sparse.issparse(x[1:].compute())


@pytest.mark.parametrize("kind", ["csr", "masked", "object"])
def test_all_kinds_are_arrays_that_can_be_pickled(kind):
    which = functools.singledispatch(lambda x: "other")
    which.register(da.Array, lambda x: "array")
    x = da.from_array(KINDS[kind](VALUES), 3)[1:]
    assert which(x) == "array"
    assert_same(pickle.loads(pickle.dumps(x)).compute(), KINDS[kind](VALUES[1:]))


@pytest.mark.direct
@pytest.mark.parametrize("boundary", ["none", "reflect", "periodic", "nearest", 0])
@pytest.mark.parametrize("kind", ["csr", "object"])
def test_overlap(kind, boundary):
    import dask.array

    x = da.from_array(KINDS[kind](VALUES), (3, 4))
    expected = dask.array.overlap.overlap(dask.array.from_array(VALUES, (3, 4)), (1, 2), boundary)
    assert_same(da.overlap.overlap(x, (1, 2), boundary).compute(), expected.compute())
    assert_same(x.map_overlap(abs, (1, 2), boundary).compute(), abs(VALUES))


def test_a_selection_reads_nothing_until_its_size_is_asked_for():
    source = Source(VALUES)
    x = da.from_array(source, 3, meta=VALUES).map_blocks(scipy.sparse.csr_array)
    rows, expected = x[x.sum(1) > 0], VALUES[VALUES.sum(1) > 0]
    made = (rows * 2)[:, 1:].map_blocks(abs).mean(0)
    assert made.shape == (7,) and "csr_array" in repr(rows) and source.count == 0
    assert_same(made.compute(), abs(expected * 2)[:, 1:].mean(0))
    assert rows.shape == expected.shape


def test_a_reduction_may_have_partial_results_of_any_type(anywhere):
    def distinct(chunk, axis, keepdims):
        return set(chunk.flat)

    def united(parts, axis, keepdims):
        return set().union(*(part for row in parts for part in row))

    def sums(chunk, axis, keepdims):
        given = chunk if type(chunk) is dict else {"n": np.ones_like(chunk), "total": chunk}
        return {key: x.sum(axis, keepdims=keepdims) for key, x in given.items()}

    def mean(parts, axis, keepdims):
        return np.divide(*reversed(sums(parts, axis, keepdims).values()))

    x = da.from_array(VALUES, (1, 3))
    found = da.reduction(x, distinct, united, dtype=object, concatenate=False, split_every=4)
    assert found.compute() == set(VALUES.flat)
    found = da.reduction(x, sums, mean, 0, dtype=float, combine=sums, split_every=2)
    assert_same((found + 1).compute(), VALUES.mean(0) + 1)


def test_blockwise_passes_lists_of_chunks_and_takes_repeated_labels():
    x = da.from_array(scipy.sparse.csr_array(VALUES), (2, 3))
    found = da.blockwise(lambda row: sum(part.sum(1) for part in row), "i", x, "ij", dtype=float)
    assert_same(found.compute(), VALUES.sum(1))
    found = da.blockwise(np.diagonal, "i", da.from_array(VALUES[:, :6], 2), "ii", dtype=float)
    assert_same(found.compute(), VALUES.diagonal())


def test_store_can_give_the_targets_of_its_tasks():
    targets = [np.zeros_like(VALUES), np.zeros_like(VALUES)]
    options = {"compute": False, "return_stored": True, "load_stored": False}
    stored = da.store([da.from_array(VALUES, 3)] * 2, targets, **options)
    assert not targets[0].any()
    found = tessera.compute(*(list(x.to_delayed().flat) for x in stored))
    for target, chunks in zip(targets, found, strict=True):
        assert all(chunk is target for chunk in chunks)
        assert_same(target, VALUES)


def test_an_array_becomes_masked_by_an_assignment():
    x = assigned(da.from_array(VALUES, 3), np.s_[1, 2:], np.ma.masked)
    expected = assigned(np.ma.array(VALUES), np.s_[1, 2:], np.ma.masked)
    assert_same(x.vindex[[1, 1], [0, 4]].compute(), expected[[1, 1], [0, 4]])
    assert_same(da.unique(x).compute(), np.unique(expected))
    assert_same(da.block([[x], [x]]).compute(), np.ma.vstack([expected] * 2))


@pytest.mark.parametrize("kind", ["csr", "masked"])
def test_an_undeclared_type_survives_indexing_and_persist(kind):
    x = da.from_array(VALUES, 3).map_blocks(KINDS[kind], dtype=float)
    for made in (x[1:, [7, 0, 3]], x.rechunk(2).persist()[1:, [7, 0, 3]]):
        found = made.map_blocks(abs, dtype=float).compute()
        assert type(found) is type(KINDS[kind](VALUES))
        assert_same(found, abs(KINDS[kind](VALUES[1:, [7, 0, 3]])))


@pytest.mark.direct
def test_a_quantity_around_a_lazy_array_does_the_work():
    wrapped = UNITS.Quantity(x := da.from_array(VALUES, 3), "m")
    found = da.where(x > 0, wrapped, 2 * wrapped)
    assert found.units == UNITS.m
    assert_same(found.magnitude.compute(), np.where(VALUES > 0, VALUES, 2 * VALUES))
    with pytest.raises(TypeError, match="Quantity that wraps a lazy array"):
        da.apply_gufunc(abs, "()->()", wrapped)


def test_like_chooses_the_type_of_new_chunks():
    like = da.from_array(scipy.sparse.csr_array(VALUES), 3)
    for x in (da.asarray(VALUES, like=like), da.zeros((2, 2), like=like), da.zeros_like(like)):
        assert type(x._meta) is type(x.compute()) is scipy.sparse.csr_array


@pytest.mark.parametrize("order", [0, 1, 2, np.inf])
def test_a_norm_of_small_integers_does_not_overflow(order):
    values = abs(VALUES * 50).astype("u1")
    found = da.linalg.norm(da.from_array(scipy.sparse.csr_array(values), CHUNKS), order, 1)
    assert_same(found.compute(), np.linalg.norm(values, order, 1))


@pytest.mark.thorough
def test_two_selections_of_sparse_rows_are_combined_by_position():
    x, i = da.from_array(sparse.COO.from_numpy(VALUES), CHUNKS), da.arange(6, chunks=CHUNKS[:1])
    made = (x[i < 3] - x[i > 2]).compute()
    np.testing.assert_array_equal(made.todense(), VALUES[:3] - VALUES[3:])
