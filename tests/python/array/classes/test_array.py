# SPDX-License-Identifier: Apache-2.0
"""The array that users hold: its attributes, keys, assignment, and NumPy's protocols."""

import copy

import numpy as np
import pytest
import tessera
import tessera.array as da
from grids import check

DATA = np.arange(60.0).reshape(3, 4, 5)


def make():
    return da.from_array(DATA, chunks=(2, 3, (1, 4)))


def test_the_mean_of_a_normal_array_is_small_and_its_deviation_follows():
    mean = da.random.normal(size=(1000, 100), chunks=(100, 30)).mean(axis=0).compute()
    assert mean.shape == (100,) and mean.dtype == np.float64
    assert np.all(np.abs(mean) < 5 / np.sqrt(1000))
    assert 0.5 < mean.std() * np.sqrt(1000) < 1.5


@pytest.mark.direct
def test_attributes_are_dasks():
    x = make()
    assert (x.shape, x.ndim, x.size, x.nbytes, len(x)) == ((3, 4, 5), 3, 60, 480, 3)
    assert x.chunks == ((2, 1), (3, 1), (1, 4)) and x.chunksize == (2, 3, 4)
    assert x.numblocks == (2, 2, 2) and x.npartitions == 8
    assert repr(x) == "tessera.Array<shape=(3, 4, 5), dtype=float64, chunksize=(2, 3, 4)>"
    assert "<svg" in x._repr_html_() and "480 B" in x._repr_html_()


@pytest.mark.parametrize(
    "key",
    [
        np.s_[0],
        np.s_[-1, 2],
        np.s_[..., 1:4:2],
        np.s_[:, ::-1, None],
        np.s_[None, ..., 3, None],
        np.s_[5:, -2:],
        np.s_[1, 2, 3],
        np.s_[np.int64(1), : np.uint8(2)],
        np.s_[: 10**30],
        (),
    ],
)
def test_keys_are_numpys(key):
    check(make()[key], DATA[key], exact=True)


@pytest.mark.direct
@pytest.mark.parametrize("key", [3, (0, 0, 0, 0), (Ellipsis, Ellipsis), 1.0, "a"])
def test_a_wrong_key_is_an_index_error(key):
    with pytest.raises(IndexError):
        make()[key]


@pytest.mark.parametrize(
    ("key", "value"),
    [
        (np.s_[1], 7),
        (np.s_[:, 1:3, ::2], -1.5),
        (np.s_[..., -1], 3),
        (np.s_[::-1, :, ::-1], np.arange(5)),
        (np.s_[:], DATA * 2),
        (np.s_[5:], 1),
        (np.s_[2:0:-1, 3], 9),
        (DATA > 20, 0),
    ],
)
def test_assignment_is_numpys(key, value):
    x, other, want = make(), make(), DATA.copy()
    same = x
    x[key] = value
    want[key] = value
    check(x, want, exact=True)
    assert same is x and x.chunks == other.chunks
    check(other, DATA, exact=True)


def test_operators_in_place_change_the_name_alone():
    x = y = make()
    x += 1
    check(x, DATA + 1, exact=True)
    check(y, DATA, exact=True)


@pytest.mark.direct
def test_numpy_finds_the_functions():
    x = make()
    check(np.sqrt(x), np.sqrt(DATA))
    check(np.mean(x, axis=1), DATA.mean(axis=1))
    check(DATA - x, DATA - DATA, exact=True)
    check(np.float32(2) * x, 2 * DATA, exact=True)
    np.testing.assert_array_equal(np.asarray(x), DATA)
    with pytest.raises(TypeError, match=r"numpy\.roots is not implemented"):
        np.roots(x)


def test_scalars_come_out():
    x = make()
    assert float(x.sum()) == 1770.0 and int(x.max()) == 59 and bool((x == x).all())
    assert isinstance(x.sum().compute(), np.float64)
    with pytest.raises(ValueError, match="ambiguous"):
        bool(x)


def test_an_error_tells_the_line_of_the_program():
    x = da.ones((3, 4))
    with pytest.raises(ValueError, match=r"sizes 4 and 5 on axis -1.*\(at .*test_array\.py:\d+\)"):
        x + np.ones(5)
    with pytest.raises(ValueError, match="axis 5 is out of bounds"):
        x.mean(axis=5)


def test_a_missing_method_points_to_the_function_of_its_name():
    x = make()
    masked = da.ma.masked_less(x, 0)
    for array, name, function in [
        (x, "sort", "da.sort"),
        (masked, "sort", "da.sort"),
        (x, "partition", "da.partition"),
        (x, "median", "da.median"),
        (x, "norm", "da.linalg.norm"),
        (x, "rfft", "da.fft.rfft"),
        (masked, "getmaskarray", "da.ma.getmaskarray"),
    ]:
        with pytest.raises(AttributeError, match=f"no {name}; use {function}") as caught:
            getattr(array, name)
        assert caught.value.obj is None  # or else Python would suggest a similar method too
    with pytest.raises(AttributeError, match=r"no tolist; call x\.compute"):
        x.tolist()
    with pytest.raises(AttributeError, match="did you mean reshape"):
        x.reshap(-1)
    with pytest.raises(AttributeError, match=r"no normalize(?!; use)"):  # a helper of da.fft
        x.normalize()


@pytest.mark.direct
def test_what_is_missing_names_the_nearest():
    x = make()
    with pytest.raises(AttributeError, match="no from_tiledb; use from_array"):
        da.from_tiledb(x)
    with pytest.raises(AttributeError, match="did you mean zeros"):
        da.zerows(3)
    with pytest.raises(AttributeError, match="explain"):
        x.optimize()
    assert not hasattr(x, "__dask_graph__")


def test_several_arrays_are_computed_at_once():
    x = make()
    total, (low, nothing), named = da.compute(x.sum(), [x.min(), None], {"a": x[0, 0]})
    assert (total, low, nothing) == (1770.0, 0.0, None)
    np.testing.assert_array_equal(named["a"], DATA[0, 0])


def test_copies_are_arrays_of_their_own():
    x = make()
    for other in (copy.copy(x), copy.deepcopy(x), x.copy(), da.asarray(x, copy=True)):
        other[0] = -1
    check(x, DATA, exact=True)
    assert (
        da.asarray(x) is x and da.asarray(x, dtype=float) is x and x.astype(float, copy=False) is x
    )


@pytest.mark.direct
def test_memory_is_shared_where_it_can_be():
    data = np.zeros(3)
    shared, own = da.asarray(data, copy=False), da.asarray(data, copy=True)
    data[0] = 5
    assert (float(shared[0]), float(own[0])) == (5, 0)
    assert da.asarray(np.zeros(0), copy=False).shape == (0,)
    for given, dtype in (([1, 2], None), (data, "float32")):
        with pytest.raises(ValueError, match=r"cannot convert .* without a copy"):
            da.asarray(given, dtype, copy=False)


def test_elements_are_found_and_formatted():
    x = make()
    assert 59.0 in x and 60 not in x
    assert f"{x.mean():.2f}" == "29.50" and f"{x}" == repr(x)


def test_the_package_computes_several_arrays_too():
    assert tessera.compute(make().sum(), 3) == (1770.0, 3)
    with pytest.raises(AttributeError, match="'tessera' has no attribute 'dataframe'"):
        tessera.dataframe  # noqa: B018


def test_blocks_are_chunks():
    x = make()  # in chunks of (2, 1), (3, 1), (1, 4)
    assert (x.blocks.shape, x.blocks.size) == ((2, 2, 2), 8)
    check(x.blocks[1], DATA[2:], exact=True)
    check(x.partitions[:, -1, 0], DATA[:, 3:, :1], exact=True)
    check(x.blocks[..., :0], DATA[..., :0], exact=True)
    assert [block.shape for block in x[0].blocks.ravel()] == [(3, 1), (3, 4), (1, 1), (1, 4)]
    with pytest.raises(IndexError, match="index 2 is out of bounds for axis 1"):
        x.blocks[0, 2]


def test_an_assigned_mask_is_kept():
    for value in (np.ma.masked, np.ma.masked_all(5)):
        x, expected = make(), np.ma.array(DATA, copy=True)
        x[0, 0] = expected[0, 0] = value
        assert x.compute().tolist() == expected.tolist()


def test_functions_of_numpys_modules_are_found():
    x = make()
    check(np.linalg.norm(x), np.linalg.norm(DATA))
    assert np.fft.rfft(x).shape == (3, 4, 3) and np.ndim(x) == 3 and np.shape(x) == (3, 4, 5)
    assert da.array(x, ndmin=4).shape == (1, 3, 4, 5) and not np.iscomplexobj(x)


def test_defaults_are_of_the_library_that_is_called():
    x = da.eye(4, 2, chunks=2)
    assert da.linalg.svd(x).U.shape == (4, 2) and np.linalg.svd(x).U.shape == (4, 4)
    (found,) = da.compute(x.__array_namespace__().linalg.svd(x))
    assert isinstance(found.U, np.ndarray) and found.U.shape == (4, 4)


def test_meta_is_an_empty_chunk_and_can_be_assigned():
    x = da.ones((4, 3), "int16", chunks=2)
    assert (type(x._meta), x._meta.shape, x._meta.dtype) == (np.ndarray, (0, 0), "int16")
    x._meta = meta = np.empty((0, 0), "float32")
    assert x._meta is meta
    assert x.dtype == x.compute().dtype == "float32"
    with pytest.raises(TypeError, match="NumPy arrays"):
        x._meta = []


def test_an_array_shares_memory_only_with_itself():
    data = np.arange(4)
    x = da.from_array(data)
    assert np.may_share_memory(x, x)
    assert not np.may_share_memory(np.asarray(x), x)
    assert not np.shares_memory(x, x[1:])
    assert da.may_share_memory(data[::2], data[1::2])
    assert not da.shares_memory(data[::2], data[1::2])


@pytest.mark.parametrize(
    "combine",
    [
        lambda a, x: a - x,
        lambda a, x: a > x,
        lambda a, x: np.add(a, x, dtype="f4"),
        lambda a, x: np.where(a > 9, x, 0),
        lambda a, x: np.where(a > 9, a, x),
        lambda a, x: np.isclose(a, x),
    ],
)
def test_a_numpy_operand_takes_the_chunks_of_a_lazy_one(combine):
    a = np.arange(35.0).reshape(5, 7)
    x = da.from_array(a[::-1].copy(), chunks=((1, 4), (3, 3, 1)))
    found = combine(a, x)
    assert found.chunks == x.chunks
    np.testing.assert_array_equal(found.compute(), combine(a, a[::-1]), strict=True)
