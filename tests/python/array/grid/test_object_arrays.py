# SPDX-License-Identifier: Apache-2.0
"""Arrays of Python objects read nothing before `compute`, and then give what NumPy gives."""

import os
import pickle
from fractions import Fraction

import numpy as np
import pytest
import tessera
import tessera.array as da
from places import Source
from tessera.base import tokenize
from tessera.distributed import Client

PARTS = np.array([Fraction(n * 7 % 11, 3) for n in range(35)], object).reshape(5, 7)
NUMBERS = np.arange(35).reshape(5, 7)
CUTS = [((2, 0, 3), (1, 4, 2)), (5, 7)]


def like(x, values):
    """Numbers that are lazy if `x` is."""
    return da.from_array(values, 3) if isinstance(x, da.Array) else values


def assigned(x, key, value):
    x = x.copy()
    x[key] = value
    return x


def on_blocks(x, function, **options):
    return x.map_blocks(function, **options) if isinstance(x, da.Array) else function(x)


def chained(x):
    for step in range(60):
        x = x[::-1] + step
    return x


WORK = {
    "slice": lambda x: x[1:, None, ::-2],
    "element": lambda x: x[3, -1, ...],
    "nothing": lambda x: x[:0] + 1,
    "lists": lambda x: x[[4, 0, 0], 1:][:, NUMBERS[0, 1:] % 2 == 0],
    "points": lambda x: x[[[0], [4]], [6, 1, 3]],
    "lazy index": lambda x: x[:, like(x, np.array([6, 0, 3, 3]))],
    "assignment": lambda x: assigned(assigned(x, np.s_[1:4, 2], None), (0, 0), [1, 2]),
    "assigned array": lambda x: assigned(x, np.s_[:2], like(x, NUMBERS)[3:]),
    "concatenate": lambda x: np.concatenate([x, like(x, NUMBERS), PARTS[:1]]),
    "stack": lambda x: np.stack([x, x[::-1]], 1),
    "transpose": lambda x: np.moveaxis(x[None], 0, 2).T,
    "reshape": lambda x: x.reshape(7, 5).ravel(),
    "broadcast": lambda x: np.broadcast_to(x[:, :1], (2, 5, 3)),
    "roll": lambda x: np.roll(np.repeat(x, 2, 0), 3, 1),
    "pad": lambda x: np.pad(np.pad(x, 1, constant_values="-"), (0, 2), "wrap"),
    "windows": lambda x: np.lib.stride_tricks.sliding_window_view(x, 3, 1),
    "arithmetic": lambda x: 1 - abs(-x) * x[0] + Fraction(1, 7),
    "with numbers": lambda x: like(x, NUMBERS) * x + NUMBERS[:, :1],
    "numbers with objects": lambda x: like(x, NUMBERS) + PARTS,
    "comparison": lambda x: np.maximum(x, 1) > x.T[:5, :1],
    "where": lambda x: np.where(x > 1, x, "small"),
    "isin": lambda x: np.isin(x, [1, Fraction(1, 3)]),
    "to floats": lambda x: x.astype(float).max(0),
    "to text": lambda x: np.concatenate([x.astype(str), np.array([["a"] * 7])]) + "!",
    "from numbers": lambda x: like(x, NUMBERS).astype(object) ** 30,
    "StringDType": lambda x: x.astype(str).astype(np.dtypes.StringDType())[1:] + "?",
    "full_like": lambda x: np.full_like(x, "a") + np.zeros_like(x).astype(str),
    "sum": lambda x: x.sum(0) + x.prod(1, keepdims=True) + x.mean(),
    "extremes": lambda x: x.min(1) - x.max(),
    "argmax": lambda x: x.argmax(0) + x.argmin(),
    "any": lambda x: x.all(1) ^ x.any(),
    "map_blocks": lambda x: on_blocks(x, np.frompyfunc(str, 1, 1), dtype=object),
    "inferred": lambda x: on_blocks(like(x, NUMBERS), np.frompyfunc(hex, 1, 1)),
    "cumsum": lambda x: x.cumsum(0),
    "dot": lambda x: np.dot(x, x.T),
    "count_nonzero": lambda x: np.count_nonzero(x, axis=0),
    "add.reduce": np.add.reduce,
    "block": lambda x: np.block([[x, x], [np.delete(np.append(x, x, 1), 1, 0)]]),
    "nancumsum": lambda x: np.nancumsum(x, 1),
    "long chain": lambda x: chained(x[:2, :2]),
}


def check(work, chunks):
    source = Source(PARTS)
    x = da.from_array(source, chunks, meta=PARTS)
    found, expected = work(x), work(PARTS)
    assert isinstance(found, da.Array) and found.shape == expected.shape and source.count == 0
    np.testing.assert_array_equal(found.compute(), expected, strict=True)


@pytest.mark.parametrize("chunks", CUTS)
@pytest.mark.parametrize("name", WORK)
def test_values_are_those_of_numpy(name, chunks):
    check(WORK[name], chunks)


@pytest.mark.direct
@pytest.mark.parametrize("allow_pickle", [None, True])
def test_on_a_cluster(cluster, allow_pickle):
    with Client(cluster, allow_pickle=allow_pickle):
        for name in ("lazy index", "concatenate", "comparison", "extremes", "to text"):
            check(WORK[name], CUTS[0])
        x = da.from_array(PARTS, 3)
        ids = x.map_blocks(lambda b: np.full(b.shape, os.getpid(), object), dtype=object)
        assert (os.getpid() in ids.compute()) != bool(allow_pickle)
        np.testing.assert_array_equal((x.persist()[1:] > 1).compute(), PARTS[1:] > 1)


def test_result_of_many_chunks_goes_to_many_tasks(anywhere):
    x = da.arange(70, chunks=1).astype(object)
    assert x.sum().astype(int).compute() == 2415
    np.testing.assert_array_equal((x[:3] - x.max()).astype(int), [-69, -68, -67])


def test_large_array_is_moved_block_by_block():
    values = np.arange(70_000).astype(object).reshape(700, 100)
    np.testing.assert_array_equal(da.from_array(values, (300, 70)).T[::-1], values.T[::-1])


def test_only_needed_blocks_are_read_and_each_once():
    source = Source(PARTS)
    x = da.from_array(source, (1, 7), meta=PARTS)
    assert tessera.compute(x[0, 1], x[:2].sum(), (x[:2] > 1).sum()) == (
        PARTS[0, 1],
        PARTS[:2].sum(),
        (PARTS[:2] > 1).sum(),
    )
    assert source.count == 14
    kept = x.persist()
    source.reads.clear()
    np.testing.assert_array_equal(kept.rechunk(2), PARTS)
    assert source.count == 0 and kept.rechunk(2).chunks == ((2, 2, 1), (2, 2, 2, 1))


def test_functions_get_places_copies_and_shared_delayed_values():
    calls = []
    tag = tessera.delayed(lambda: calls.append(1) or "#")()

    def label(block, prefix, block_id=None):
        block[...] = f"{prefix}{block_id[0]}"
        return block

    values = np.array(list("abc"), object)
    made = da.from_array(values, 2).map_blocks(label, tag, dtype=object)
    assert made.compute().tolist() == ["#0", "#0", "#1"]
    assert calls == [1] and values.tolist() == list("abc")


def test_gufunc_has_results_of_both_kinds():
    def ends(lines):
        return lines[..., [0, -1]], lines.astype(float).max(-1)

    options = {"output_dtypes": [object, float], "output_sizes": {"j": 2}, "allow_rechunk": True}
    pairs, largest = da.apply_gufunc(ends, "(i)->(j),()", da.from_array(PARTS, 2), **options)
    np.testing.assert_array_equal(pairs, PARTS[:, [0, -1]])
    np.testing.assert_array_equal(largest, PARTS.max(1).astype(float), strict=True)


def test_blocks_cross_to_delayed_calls_and_back():
    block = da.from_array(PARTS, 3).to_delayed()[1, 2]
    np.testing.assert_array_equal(da.from_delayed(block, (2, 1), object), PARTS[3:, 6:])


def test_store_may_overwrite_its_source(anywhere):
    words, numbers = PARTS.copy(), np.zeros((6, 7))
    x = da.from_array(words, 2)
    later = da.store(
        [x[::-1], x.astype(float)], [words, numbers], regions=[None, np.s_[1:]], compute=False
    )
    np.testing.assert_array_equal(words, PARTS)
    later.compute()
    np.testing.assert_array_equal(words, PARTS[::-1])
    np.testing.assert_array_equal(numbers[1:], PARTS.astype(float))


def test_equal_expressions_have_equal_tokens():
    def tokens():
        x = da.from_array(PARTS.copy(), 2)
        made = x, x[1:], x[:-1], x + 1, x + 2, x > 1, x > 2, x.rechunk(3), x.min(0), x.max(0)
        return list(map(tokenize, (*made, da.from_array(PARTS + 1, 2))))

    assert tokens() == tokens() and len(set(tokens())) == 11


def test_pickle_and_assignment_leave_other_handles_alone():
    x = da.from_array(PARTS, 2)[1:] * 2
    copy, later = pickle.loads(pickle.dumps(x)), x + 0
    x[...] = None
    for other in (copy, later):
        np.testing.assert_array_equal(other, PARTS[1:] * 2)


IN_MEMORY = {
    "sort": np.sort,
    "pad": lambda x: np.pad(x, 1, "maximum"),
    "argsort": lambda x: x.argsort(1),
    "sum": lambda x: x.sum(0, initial=1),
}


@pytest.mark.direct
@pytest.mark.parametrize("name", IN_MEMORY)
def test_functions_of_numpy_without_a_lazy_form_compute_with_a_warning(name):
    with pytest.warns(UserWarning, match=f"{name}: this operation is not lazy"):
        found = IN_MEMORY[name](da.from_array(PARTS, 2))
    np.testing.assert_array_equal(found.compute(), IN_MEMORY[name](PARTS), strict=True)


REFUSED = {
    "view": lambda x: x.view("i8"),
    "fft": da.fft.fft,
    "moving_sum": lambda x: da.moving_sum(x, 2),
}


@pytest.mark.direct
@pytest.mark.parametrize("name", REFUSED)
def test_other_operations_are_refused_by_name(name):
    with pytest.raises(TypeError, match=name):
        REFUSED[name](da.from_array(PARTS, 2))


@pytest.mark.direct
def test_mistakes_raise():
    x = da.from_array(PARTS, 2)
    with pytest.raises(IndexError):
        x[5]
    with pytest.raises(IndexError, match="plain integers"):
        da.take(x, x)
    with pytest.raises(ValueError, match="different lengths"):
        x + x.T
    with pytest.raises(ValueError, match="chunk of shape"):
        x.map_blocks(np.ravel, dtype=object).compute()
    with pytest.raises(ZeroDivisionError):
        (1 / x).compute()


def test_a_lazy_mask_selects_objects():
    data = np.arange(12).astype(object).reshape(3, 4)
    x = da.from_array(data, (2, 3))
    for select in (lambda a: a[a % 3 == 1], lambda a: a[:, a[0] > 1], lambda a: a[a < 0]):
        np.testing.assert_array_equal(select(x).compute(), select(data), strict=True)


@pytest.mark.direct
def test_functions_of_numpy_without_a_lazy_form_compute_objects():
    data = np.array(["a", "bc", "d"], object)
    with pytest.warns(UserWarning, match="array_equal: this operation is not lazy"):
        assert np.array_equal(da.from_array(data, 2), data)


def test_from_array_keeps_a_name_until_the_array_changes():
    x, y = (da.from_array(np.array([word, "b"], object), 1, name="words") for word in "az")
    assert x.name == y.name == "words" and x[:1].name != "words"
    assert (x + y).compute().tolist() == ["az", "bb"]
    x[0] = "c"
    assert x.name != "words"


def test_two_selections_are_combined_by_position():
    i = da.arange(8, chunks=4)
    x = i.astype(object)
    first, last = x[i < 5], x[i > 2]
    assert (first + last).compute().tolist() == [3, 5, 7, 9, 11]
    assert (i[i < 5] * last).compute().tolist() == [0, 4, 10, 18, 28]
    assert first[last > 4].compute().tolist() == [2, 3, 4]
    assert da.dot(first, last).compute() == 60
    assert da.concatenate([first[None], last[None]]).compute()[:, 1].tolist() == [1, 4]
    with pytest.raises(ValueError, match="different lengths"):
        (first + x[i > 4]).compute()


def test_selections_by_one_mask_are_combined_without_counting():
    source = Source(np.arange(8))
    i = da.from_array(source, 3)
    x, y = i.astype(object)[i > 1], (-2 * i).astype(object)[i > 1]
    made = (x + y * x)[x > 5]
    assert source.count == 0
    assert made.compute().tolist() == [-66, -91]


def test_the_method_take_flattens_objects_too():
    values = np.arange(6).reshape(2, 3).astype(object)
    assert da.from_array(values, 2).take([1, 4]).compute().tolist() == [1, 4]
