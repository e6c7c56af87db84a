# SPDX-License-Identifier: Apache-2.0
"""What times, strings and records have in common, and what strings and records have of their own."""

import operator

import numpy as np
import pytest
import tessera.array as da
import zarr
from chunk_functions import chosen, copied
from test_times import agree, check, lazy, times

WORDS = np.random.default_rng(3).choice(["", "a", "ab", "abc", "b", "b a", "zürich", "𝄞"], (5, 7))
RECORDS = np.zeros(
    (5, 7), [("id", "i2"), ("at", "M8[s]"), ("name", "U3"), ("xy", "f4", 2), ("ok", "?")]
)
RECORDS["id"], RECORDS["at"] = np.arange(35).reshape(5, 7), np.arange(7)
RECORDS["name"], RECORDS["xy"], RECORDS["ok"] = WORDS, np.arange(14).reshape(7, 2), WORDS > "a"
SAMPLES = {
    "times": times("M8[ns]"),
    "text": WORDS,
    "bytes": np.char.encode(WORDS),
    "records": RECORDS,
}
MASK = np.arange(35).reshape(5, 7) % 3 == 0
ORDER = np.argsort(np.arange(35).reshape(5, 7) * 11 % 7)


@pytest.fixture(params=SAMPLES)
def data(request):
    return SAMPLES[request.param]


def assigned(key, source):
    def assign(x):
        y = x.copy()
        y[key] = x[source]
        return y

    return assign


MOVES = [
    *map(
        operator.itemgetter,
        [(1, -2, None), np.s_[::-2, None, 1:], np.s_[..., 3], np.s_[:, [6, 0, -1]]],
    ),
    *map(operator.itemgetter, [([0, 4], [1, 1]), MASK, np.s_[:, MASK[0]], np.s_[:0]]),
    *(assigned(np.s_[1:3], 0), assigned(MASK, (1, 1)), assigned(np.s_[:, [1, 5]], np.s_[:, :2])),
    lambda x: x[lazy(MASK) if isinstance(x, da.Array) else MASK],
    lambda x: (x.T, np.moveaxis(x[None], 0, -1), x.reshape(7, -1), x.ravel(), np.flip(x, -1)),
    lambda x: (np.concatenate([x, x[:, :2]], -1), np.stack([x, x], -1), np.block([[x, x], [x, x]])),
    lambda x: (
        np.roll(x, 3, -1),
        np.repeat(x, 2, -1),
        np.repeat(x, np.arange(5), 0),
        np.tile(x, 2),
    ),
    lambda x: (
        np.broadcast_to(x[0], (2, 3, 7)),
        np.diagonal(x, 1),
        np.atleast_3d(x),
        x[0, 0].reshape(1),
    ),
    lambda x: (np.take(x, [[1], [2]], -1), np.take_along_axis(x, ORDER, -1), np.delete(x, [1], -1)),
    lambda x: (
        np.insert(x, [1, 4], x[0, 0], -1),
        *np.array_split(x, 3, -1),
        np.where(MASK, x, x[0]),
    ),
    lambda x: [np.pad(x, ((1, 2), (0, 3)), mode) for mode in ("edge", "wrap", "reflect")],
    lambda x: np.lib.stride_tricks.sliding_window_view(x, (2, 3)),
    lambda x: (np.zeros_like(x), x.real, x.imag, x == x[::-1], x != x[0]),
]


@pytest.mark.parametrize("move", MOVES)
def test_elements_are_moved(data, move):
    check(move(lazy(data)), move(data))


def test_chunks_hide_the_width(data):
    x = lazy(data).rechunk((4, "auto"))
    assert (x.ndim, x.chunks, x.numblocks, x.nbytes) == (2, ((4, 1), (7,)), (2, 1), data.nbytes)
    check(x.vindex[[0, 4], [2, 3]], data[[0, 4], [2, 3]])
    check(x.blocks[1], data[4:])
    check(x.view("u1"), data.view("u1"))
    check(x.view("u1").rechunk(5).view(data.dtype), data)
    for too_far in (lambda: x[0, 0, 0], lambda: da.concatenate([x, x], 2), lambda: x.repeat(2, 2)):
        with pytest.raises((IndexError, ValueError)):
            too_far()


@pytest.mark.sample(1)
def test_functions_and_stores(data, anywhere, tmp_path):
    x, target = lazy(data).persist(), np.empty_like(data)
    check(da.map_blocks(copied, x), data)
    check(da.map_blocks(chosen, lazy(MASK), x, x[:1]), np.where(MASK, data, data[:1]))
    check(x.map_overlap(copied, 1, boundary="reflect"), data)
    x.store(target)
    np.testing.assert_array_equal(target, data)
    x.to_npy(tmp_path / "ours.npy")
    np.testing.assert_array_equal(np.load(tmp_path / "ours.npy"), data, strict=True)
    np.save(tmp_path / "theirs.npy", data.T)
    check(da.from_npy(tmp_path / "theirs.npy", 3), data.T)
    da.to_npy_stack(tmp_path / "stack", x)
    check(da.from_npy_stack(tmp_path / "stack"), data)


@pytest.mark.filterwarnings("ignore:The data type")
@pytest.mark.parametrize("zarr_format", [2, 3])
@pytest.mark.parametrize("kind", ["text", "bytes"])
def test_strings_in_zarr(tmp_path, kind, zarr_format):
    data = SAMPLES[kind]
    lazy(data).to_zarr(tmp_path, "words", zarr_format=zarr_format)
    np.testing.assert_array_equal(zarr.open_array(tmp_path / "words")[...], data, strict=True)
    da.from_zarr(tmp_path, "words")[::-1].to_zarr(
        tmp_path, "words", overwrite=True, zarr_format=zarr_format
    )
    check(da.from_zarr(tmp_path, "words"), data[::-1])


@pytest.mark.parametrize("kind", ["text", "bytes"])
def test_strings_of_different_widths(kind):
    long = SAMPLES[kind]
    short = long[::-1].astype(f"{long.dtype.kind}2")
    for compare in (operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge):
        agree(compare, long, short)
        agree(compare, short, long[0, 0].item())
    agree(
        lambda a, b: (np.concatenate([b, a]), np.where(MASK, b, a), np.isin(a, b[0])), long, short
    )
    agree(
        lambda x: (np.sort(x, 0), np.argsort(x, kind="stable"), *np.unique(x, True, True, True)),
        long,
    )
    agree(lambda x: (x.astype(short.dtype), x.astype(f"{x.dtype.kind}20"), x.astype(bool)), long)
    agree(lambda x: (np.pad(x, 1), np.pad(x, 2, constant_values=long[1, 1])), long)


def test_strings_are_created_formatted_and_parsed():
    check(da.full((3, 2), "abc", chunks=2), np.full((3, 2), "abc"))
    check(da.zeros(3, "S2"), np.zeros(3, "S2"))
    agree(lambda x: (x.astype(str), x.astype("S3").astype("f4")), np.arange(-3, 9))
    agree(lambda x: x.astype("M8[D]"), np.array(["2001-02-03", "NaT", "1999"]))
    check(lazy(WORDS).map_blocks(np.char.upper), np.char.upper(WORDS))
    assert lazy(WORDS).map_blocks(copied, dtype="U2").compute().tolist() == WORDS.tolist()


def test_fields_are_selected():
    for key in (*RECORDS.dtype.names, ["name", "id"]):
        check(lazy(RECORDS)[key], RECORDS[key])
    with pytest.raises(ValueError, match="no field"):
        lazy(RECORDS)["missing"]


def test_arithmetic_on_strings_is_refused():
    for refused in (da.sum, da.max, da.sqrt, da.cumsum, lambda x: x * 2, lambda x: x < 1):
        with pytest.raises(TypeError, match="not supported for <U6"):
            refused(lazy(WORDS))
