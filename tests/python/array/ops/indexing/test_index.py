# SPDX-License-Identifier: Apache-2.0
"""Keys of every kind, read and assigned to, against NumPy."""

import numpy as np
import pytest
import tessera.array as da
from cuts import cases, cut, elements, same


def _key(rng, shape):
    parts, left = [], list(shape)
    while left and rng.random() < 0.9:
        size = left[0]
        ends = [None if rng.random() < 0.6 else int(rng.integers(-9, 9)) for _ in range(2)]
        taken, part = [
            (1, slice(*ends, int(rng.choice([1, 1, 2, -1, -3])))),
            (1, slice(None)),
            (1, int(rng.integers(-size, size))),
            (1, rng.integers(-size, size, 3)),
            (1, rng.integers(-size, size, (2, 1))),
            (1, rng.random(size) < 0.6),
            (2, rng.random(left[:2]) < 0.5),
            (0, [None, None, np.array(rng.random() < 0.8)][rng.integers(3)]),
            (rng.integers(2), ...),
        ][rng.integers(9)]
        parts.append(part)
        left = left[taken:]
    return tuple(parts)


def _keys(count):
    """Cases with a key as NumPy gets it, and with some of its arrays as ours."""
    for rng, a, x in cases(count, ndim=(0, 4), least=1):
        key = _key(rng, a.shape)
        try:
            a[key]
        except IndexError:
            with pytest.raises(IndexError):
                x[key]
            continue
        is_lazy = [isinstance(part, np.ndarray) and rng.random() < 0.5 for part in key]
        ours = (cut(rng, p) * True if lazy else p for p, lazy in zip(key, is_lazy, strict=True))
        yield rng, a, x, key, tuple(ours)


@pytest.mark.usefixtures("numpy_index_order")
def test_any_key_reads_what_it_reads_in_numpy():
    for _, a, x, key, ours in _keys(600):
        same(x[ours], a[key])


@pytest.mark.usefixtures("numpy_index_order")
def test_any_key_assigns_where_it_does_in_numpy():
    for rng, a, x, key, ours in _keys(600):
        shape = [1 if rng.random() < 0.2 else size for size in a[key].shape[rng.integers(3) // 2 :]]
        values, want, before = elements(rng, shape, a.dtype), a.copy(), x.copy()
        x[ours] = cut(rng, values) if rng.random() < 0.7 else values
        want[key] = values
        same(x, want)
        assert x.chunks == before.chunks


def test_the_points_of_vindex_come_first():
    a = np.arange(60).reshape(3, 4, 5)
    same(da.from_array(a, 2).vindex[:, [0, 3], [4, 1]], a[:, [0, 3], [4, 1]].T)


def test_blocks_are_named_in_any_order():
    same(da.arange(7, chunks=2).blocks[[3, 0, 1]], np.array([6, 0, 1, 2, 3]))


def test_keys_and_values_may_change_once_they_were_used():
    x, indices, mask, values = da.arange(3), np.array([0, 2]), np.arange(3) == 1, np.array([7, 8])
    x[indices] = values
    x[mask] = 9
    indices[:], mask[:], values[:] = 1, True, 0
    same(x, np.array([7, 9, 8]))


def test_only_chunks_that_listed_indices_name_are_computed():
    x = da.arange(10**11, chunks=10**6)
    same(x[[-1, 5, 10**10, 5]], np.array([10**11 - 1, 5, 10**10, 5]))


@pytest.mark.direct
@pytest.mark.parametrize(
    "key", [[3], [0.5], 1.0, "a", [True], ([0, 1], [0, 1, 2]), (0, 0, 0), 2**70]
)
def test_a_wrong_key_is_refused_at_once(key):
    x = da.ones((3, 4), chunks=2)
    with pytest.raises(IndexError):
        x[key]
    with pytest.raises(IndexError):
        x[key] = 1


def test_a_computed_index_out_of_range_fails_the_compute():
    taken = da.ones(5, chunks=2)[da.arange(7)]
    with pytest.raises(IndexError, match=r"index 5 is out of bounds.*size 5"):
        taken.compute()


def _assign(x, key):
    x[key] = 1


OUT_OF_BOUNDS = [
    np.s_[3],
    np.s_[None, :, -5],
    np.s_[..., 5],
    np.s_[[0, 1], 9],
    np.s_[:, [1, 9]],
    np.s_[0, [1, -9]],
    np.s_[None, 0, :, [1, 9]],
    np.s_[0, ..., [[1, 9]]],
    np.s_[0, [0, 1], [1, 9]],
    np.s_[[0, 1], :, [1, 9]],
    np.s_[np.eye(3, 4, dtype=bool), [0, 1, 9]],
]


@pytest.mark.direct
@pytest.mark.parametrize("kind", ["plain", "masked", "M8[s]", "O"])
def test_an_index_out_of_bounds_is_described_as_by_numpy(kind):
    data = np.arange(60).reshape(3, 4, 5).astype(int if kind in ("plain", "masked") else kind)
    x = da.from_array(np.ma.masked_less(data, 9) if kind == "masked" else data, (2, 3, 2))
    calls = [lambda x, key=key: x[key] for key in OUT_OF_BOUNDS]
    calls += [lambda x, key=key: _assign(x.copy(), key) for key in OUT_OF_BOUNDS]
    calls += [lambda x: x[:, :0][0, [0]], lambda x: np.insert(x, 9, 1, axis=1)]
    calls += [lambda x, at=at: np.take(x, at, axis=2) for at in (5, [0, -6], [[7]])]
    calls += [lambda x: np.delete(x, 9, axis=1)] * (kind != "O")
    for call in calls:
        with pytest.raises(IndexError, match="out of bounds for axis") as expected:
            call(data)
        with pytest.raises(IndexError, match=str(expected.value)):
            call(x)


@pytest.mark.parametrize("index", [3, [0, 3], -4])
def test_a_chunk_index_out_of_bounds_is_described_as_by_numpy(index):
    with pytest.raises(IndexError) as expected:
        np.empty((2, 3))[:, index]
    with pytest.raises(IndexError, match=str(expected.value)):
        da.ones((4, 6), chunks=2).blocks[:, index]


@pytest.mark.parametrize("dtype", ["u1", "f2", "f8", "c16"])
@pytest.mark.parametrize("chunks", [-1, (7, 13)])
def test_a_chain_of_assignments_by_indices_is_applied_in_order(dtype, chunks):
    rng = np.random.default_rng(0)
    a = rng.integers(0, 99, (30, 40)).astype(dtype)
    x, early = da.from_array(a.copy(), chunks), None
    for step in range(45):
        rows, columns = (rng.permutation(size)[:3] for size in (3, 40))
        values = np.arange(step, step + 3).astype(dtype)
        lazy = (
            (rows, columns) if step // 10 % 2 else (da.asarray(rows) + 0, da.asarray(columns) + 0)
        )
        if step in (20, 21):
            x[:, lazy[1]] = a[:, columns] = values
        else:
            x[lazy] = a[rows, columns] = values
        early = (x.copy(), a.copy()) if step == 5 else early
    assert "scatters" in x.explain()
    for got, wanted in zip(da.compute(x, early[0]), (a, early[1]), strict=True):
        np.testing.assert_array_equal(got, wanted, strict=True)
    x[da.asarray([30]) + 0, [0]] = 1
    x[da.asarray([0]) + 0, [0]] = 1
    with pytest.raises(IndexError, match="index 30 is out of bounds"):
        x.compute()
