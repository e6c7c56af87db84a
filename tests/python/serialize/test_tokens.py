# SPDX-License-Identifier: Apache-2.0
"""Equal values and expressions have equal tokens, and different ones have different tokens."""

import dataclasses
import functools
import gc
import socket
import time

import numpy as np
import pytest
import tessera.array as da
from tessera import delayed
from tessera._serialize import step_hasher, tokens
from tessera._serialize.tokens import TokenizationError, key_of, normalize_token, tokenize


class Unreadable:
    shape, dtype, ndim = (6, 4), np.dtype("f8"), 2

    def __init__(self, label):
        self.label = label

    def __getitem__(self, key):
        raise AssertionError("the source was read")


@dataclasses.dataclass
class Point:
    x: object


def adder(amount):
    return lambda block: block + amount


def grid(chunks=3):
    return da.from_array(np.arange(24.0).reshape(6, 4), chunks)


def cycle():
    made = [1]
    made.append(made)
    return made


EXPRESSIONS = [
    grid,
    lambda: grid(2),
    lambda: grid() + 1,
    lambda: grid() + 2,
    lambda: grid() - grid()[::-1],
    lambda: grid()[::-1] - grid(),
    lambda: grid().T,
    lambda: grid().astype("f4"),
    lambda: grid().astype("c16"),
    lambda: grid().sum(0),
    lambda: grid().sum(1),
    lambda: grid().cumsum(0),
    lambda: grid()[[0, 2]],
    lambda: grid()[[0, 3]],
    lambda: grid()[grid() > 3],
    lambda: grid()[grid() > 4],
    lambda: grid().map_blocks(adder(1)),
    lambda: grid().map_blocks(adder(2)),
    lambda: grid().map_blocks(np.add, 1),
    lambda: grid().map_blocks(np.add, np.ones(1)),
    lambda: da.from_array(np.arange(1.0, 25).reshape(6, 4), 3),
    lambda: da.from_array(Unreadable("a"), 3),
    lambda: da.from_array(Unreadable("b"), 3),
    lambda: da.ones((6, 4), chunks=3),
    lambda: da.random.default_rng(1).random(5),
    lambda: da.random.default_rng(2).random(5),
    lambda: functools.reduce(lambda x, _: x + 1, range(3000), grid()),
]

VALUES = [
    *(lambda v=v: v for v in (1, 1.0, True, "1", b"1", None, slice(1), np.float32(1), np.sin, len)),
    *(lambda kind=kind: kind([1, 2]) for kind in (list, tuple, set, np.array, Point)),
    lambda: {"a": 1, "b": [2]},
    lambda: np.array([1, 2], "u8"),
    lambda: np.array([1, "a"], object),
    lambda: np.array([1, 2], "M8[s]"),
    lambda: np.array([1, 2], "M8[ms]"),
    lambda: np.ma.array([1, 2], mask=[0, 1]),
    lambda: np.ma.array([1, 2], mask=[1, 0]),
    lambda: np.arange(4).reshape(2, 2),
    lambda: np.arange(4).reshape(2, 2).T,
    lambda: np.zeros((0, 2)),
    lambda: functools.partial(max, 1),
    lambda: functools.partial(max, 2),
    lambda: adder(1),
    lambda: adder(grid()),
    lambda: Point(grid()),
    cycle,
]


@pytest.mark.parametrize("makers", [EXPRESSIONS, VALUES], ids=["expressions", "values"])
def test_tokens_are_equal_exactly_for_equal_arguments(makers):
    first, second = ([tokenize(make()) for make in makers] for _ in range(2))
    assert first == second
    assert len(set(first)) == len(makers)


def test_order_of_keywords_keys_and_memory_does_not_matter():
    x = np.arange(6).reshape(2, 3)
    assert tokenize(x, {1: 2, "a": 3}, p=1, q=2) == tokenize(x.copy("F"), {"a": 3, 1: 2}, q=2, p=1)
    assert tokenize(p=1) != tokenize(q=1)


def test_name_is_not_reused_after_an_array_is_freed():
    names = set()
    for i in range(50):
        x = da.from_array(np.full(3, i))
        names |= {x.name, x.persist().name, (x.persist() + 1).name}
        del x
    gc.collect()
    assert len(names) == 150


def test_persisted_array_differs_from_its_changed_source():
    source = np.zeros(4)
    kept = da.from_array(source, copy=False).persist()
    source += 1
    assert kept.name == kept.copy().name != da.from_array(source).name


def test_same_file_opened_twice_has_one_name(tmp_path):
    for name in "ab":
        grid().to_zarr(tmp_path / name)
        np.save(tmp_path / name, np.arange(2**18))  # a smaller map is copied
    for read in (da.from_zarr, lambda path: da.from_array(np.load(f"{path}.npy", mmap_mode="r"))):
        first = read(tmp_path / "a").name
        time.sleep(0.02)
        again, other = (read(tmp_path / name).name for name in "ab")
        assert first == again != other


def test_a_file_keeps_its_name_when_the_clock_is_set_back(tmp_path, monkeypatch):
    grid().to_zarr(tmp_path / "a")
    x, earlier = da.from_zarr(tmp_path / "a"), time.time_ns() - 60 * 10**9
    name = tokenize(x)
    monkeypatch.setattr(time, "time_ns", lambda: earlier)
    assert tokenize(x) == name


def test_classes_choose_their_tokens():
    class ByMethod(Point):
        def __dask_tokenize__(self):
            return self.x % 2

    class ByRule(Point):
        pass

    normalize_token.register(ByRule)(lambda point: point.x % 2)
    for kind in (ByMethod, ByRule):
        assert tokenize(kind(1)) == tokenize(kind(3)) != tokenize(kind(2))


def test_opaque_object_equals_only_itself():
    with socket.socket() as one, socket.socket() as other:
        assert tokenize(one) == tokenize(one) != tokenize(other)
        with pytest.raises(TokenizationError):
            tokenize([one], ensure_deterministic=True)


def test_given_name_lasts_until_the_array_changes():
    x, y = (da.from_delayed(delayed(np.full)(2, n), (2,), int, name="a") for n in (1, 2))
    assert x.name == y.name == "a" and tokenize(x) != tokenize(y)
    x[0] = 5
    assert x.name != "a"


def test_a_class_that_reaches_countless_objects_still_gets_a_key():
    class Holder:
        shared = functools.reduce(lambda inner, _: Point([inner, inner]), range(40), 0)

    assert key_of(Holder()) != key_of(Holder())


def test_a_token_hashes_only_the_new_steps(monkeypatch):
    def chain(x, asks):
        for _ in range(200):
            x = da.sin(x) * 0.5 + x
            names = [x.name] if asks else []
        return x, names

    start, calls, digest = da.arange(64.0, chunks=32), [], step_hasher.digest
    at_once = chain(start, False)[0].name
    monkeypatch.setattr(tokens._token_hasher, "_known", {})
    monkeypatch.setattr(step_hasher, "digest", lambda text: calls.append(text) or digest(text))
    assert chain(start, True)[1] == [at_once] and len(calls) < 200 * 8


def test_a_token_changes_when_an_input_is_persisted():
    x = da.arange(64.0, chunks=32) + 0.125
    before = (x * 2).name
    assert (x.persist() * 2).name != before


def test_a_function_of_many_complex_arrays_has_a_token(untranslated):
    def total(offset):
        operands = [da.from_array(np.full(4, offset + number * 1j), 2) for number in range(60)]
        return da.map_blocks(lambda *blocks: sum(blocks), *operands, dtype=complex)

    assert total(0).name == total(0).name != total(1).name
    np.testing.assert_array_equal(total(0).compute(), np.full(4, 1770j))
