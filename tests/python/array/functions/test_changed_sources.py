# SPDX-License-Identifier: Apache-2.0
"""Results whose sizes depend on values follow their sources, or raise if they cannot."""

import gc
import pickle
import weakref

import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from numpy.testing import assert_array_equal

CHANGED = "has changed since"
OLD, NEW = [1, 1, 2, 2, 0, 0], [0, 7, 3, 3, 1, 5]
CALLS = [
    np.unique,
    np.bincount,
    np.argwhere,
    lambda x: np.bincount(x, minlength=9),
    lambda x: np.unique(x + 1, return_counts=True)[1].cumsum()[::-1],
    lambda x: np.unique(x * 1j),
    lambda x: x[x > 0],
    lambda x: x[x > 0].astype("f2"),
    lambda x: np.sort(x[x > 0]),
]


def lent(values=OLD):
    values = np.array(values)
    return values, da.from_array(values, chunks=2, copy=False)


@pytest.mark.sample(8)
@pytest.mark.parametrize("call", CALLS)
def test_a_result_follows_lent_memory(call, anywhere):
    values, x = lent()
    result = call(x)
    for contents in (OLD, NEW, NEW, OLD):
        values[:] = contents
        assert_array_equal(result.compute(), call(values))


@pytest.mark.sample(8)
@pytest.mark.parametrize("call", CALLS)
def test_a_result_whose_size_was_asked_for_raises(call, anywhere):
    values, x = lent()
    result = call(x)
    assert result.shape == call(values).shape
    derived = result[::-1] + 1
    assert_array_equal(derived.compute(), call(values)[::-1] + 1)
    values[-1] = 9
    with pytest.raises(ValueError, match=CHANGED):
        derived.compute()


class Sliced:
    """A source whose changes show only when it is read."""

    def __init__(self, values):
        self.values, self.reads = np.array(values), 0
        self.shape, self.dtype = self.values.shape, self.values.dtype

    def __getitem__(self, key):
        self.reads += self.values[key].size
        return self.values[key].copy()


@pytest.fixture(params=["sliced", "h5py", "zarr", "zarr in memory", "zarr by path"])
def source(request, tmp_path):
    """Provide an array of OLD, and the object through which it can be changed."""
    if request.param == "sliced":
        yield (own := Sliced(OLD)).values, da.from_array(own, 2)
    elif request.param == "h5py":
        with h5py.File(tmp_path / "a.h5", "w") as file:
            yield (own := file.create_dataset("a", data=OLD)), da.from_array(own, 2)
    else:
        path = {} if "memory" in request.param else tmp_path / "a.zarr"
        own = zarr.create_array(path, data=np.array(OLD), chunks=(2,))
        yield own, da.from_zarr(path if "path" in request.param else own)


@pytest.mark.sample(24)
@pytest.mark.parametrize("call", CALLS)
def test_a_known_size_is_checked_for_any_source(call, source):
    values, x = source
    result = call(x).compute_chunk_sizes()
    assert_array_equal(result.compute(), call(np.array(OLD)))
    values[-1] = 9
    with pytest.raises(ValueError, match=CHANGED):
        result.compute()


USES = {
    "slice": lambda y: y[2:].compute(),
    "persist": lambda y: y.persist(),
    "delayed": lambda y: tessera.delayed(len)(y).compute(),
    "chunk": lambda y: y.to_delayed()[1].compute(),
    "store": lambda y: da.store(y[2:], np.empty(2)),
    "unique": lambda y: da.unique(y[2:]).compute(),
    "many": lambda y: sum([y[2:], *(lent()[1][:2] for _ in range(70))]).compute(),
    "pickle": lambda y: pickle.loads(pickle.dumps(y[2:])).compute(),
}


@pytest.mark.parametrize("use", USES)
def test_a_chunk_that_is_not_read_is_counted_too(use):
    x = da.from_array(own := Sliced(OLD), 2)
    selected = x[x > 0].compute_chunk_sizes()
    own.values[0] = 0
    with pytest.raises(ValueError, match=CHANGED):
        USES[use](selected)


def test_a_selection_with_the_same_counts_has_the_new_values_after_one_pass():
    x = da.from_array(own := Sliced(OLD), 2)
    selected = x[x > 0].compute_chunk_sizes()
    own.values[:4], own.reads = [5, 6, 7, 8], 0
    assert_array_equal(selected.compute(), [5, 6, 7, 8])
    assert own.reads == len(OLD)


@pytest.mark.parametrize("dtype", ["M8[s]", "U2", "c8", "i2,f4"])
@pytest.mark.parametrize("call", [lambda x, mask: x[mask], lambda x, mask: np.repeat(x, mask * 2)])
def test_the_size_of_any_dtype_is_checked(call, dtype):
    values, own = np.arange(6).astype(dtype), Sliced(OLD)
    result = call(da.from_array(Sliced(values), 2), da.from_array(own, 2) > 0)
    expected = call(values, own.values > 0)
    assert len(result) == len(expected)
    assert_array_equal(pickle.loads(pickle.dumps(result)).compute(), expected)
    own.values[-1] = 9
    with pytest.raises(ValueError, match=CHANGED):
        result.compute()


def assigned(x, key, values):
    x[key] = values
    return x


@pytest.mark.parametrize(
    "call",
    [
        lambda x, by: np.insert(x, by * 2 // 2, 9),
        lambda x, by: np.repeat(x, by),
        lambda x, by: assigned(x, by > 0, np.arange(4)),
    ],
)
def test_an_operand_that_is_computed_at_the_call_is_checked(call):
    values, by = lent()
    result = call(da.arange(6, chunks=2), by)[2:]
    assert_array_equal(result.compute(), call(np.arange(6), values)[2:])
    values[0] = 0
    with pytest.raises(ValueError, match=CHANGED):
        result.compute()


def test_indices_that_were_counted_for_a_shuffle_are_checked():
    size = 2**21 + 5  # more than one task gathers from
    values, lazy = lent([size - 1, 3, 0, size // 2, 7, 3])
    taken = da.arange(size, chunks=2**19)[lazy + 0]
    values[1] = 4
    assert_array_equal(taken.compute(), values)
    values[1] = size - 2
    with pytest.raises(ValueError, match=CHANGED):
        taken.compute()


def test_a_delayed_source_is_counted_in_passing():
    def load(number):
        calls.append(number)
        return values[2 * number : 2 * number + 2].copy()

    calls, values = [], np.array(OLD)
    x = da.concatenate([da.from_delayed(tessera.delayed(load)(i), (2,), int) for i in range(3)])
    selected = x[x > 0].compute_chunk_sizes()
    calls.clear()
    assert_array_equal(selected.compute(), OLD[:4])
    assert sorted(calls) == [0, 1, 2]
    values[-1] = 9
    with pytest.raises(ValueError, match=CHANGED):
        selected.compute()


@pytest.mark.parametrize("then", [lambda y: y.compute_chunk_sizes(), lambda y: y[::-1][::-1]])
@pytest.mark.parametrize("first", [len, lambda y: np.sort(y).compute()])
def test_a_count_that_is_shared_is_not_trusted_after_a_change(first, then):
    values, x = lent()
    mask = x > 0
    one, other = x[mask], (x + 1)[mask]
    first(one)
    values[-1] = 9
    assert_array_equal(then(other).compute(), [2, 2, 3, 3, 10])


@pytest.mark.parametrize("selects", [False, True])
def test_the_input_of_a_function_is_checked_without_calling_it(source, selects):
    def distinct(block):
        calls.append(1)
        return block if selects else np.unique(block)

    calls, (values, x) = [], source
    result = x.map_blocks(distinct, chunks=None if selects else (np.nan,), meta=np.empty(0, int))
    result = result[result > 0] if selects else result
    assert len(result) == len(result.compute()) == 3 + selects and len(calls) == 3
    values[:] = NEW
    with pytest.raises(ValueError, match=CHANGED):
        result.compute()


def test_files_are_watched(tmp_path, anywhere):
    stored = zarr.create((6,), chunks=(2,), dtype="i8", store=str(tmp_path / "a.zarr"))
    stored[:] = OLD
    np.save(tmp_path / "a.npy", OLD)
    sources = da.from_zarr(tmp_path / "a.zarr"), da.from_npy(tmp_path / "a.npy")
    results = [da.unique(x).compute_chunk_sizes() for x in sources]
    assert_array_equal((results[0] + results[1]).compute(), [0, 2, 4])
    stored[:] = NEW
    np.save(tmp_path / "a.npy", NEW * 2)
    for result in results:
        with pytest.raises(ValueError, match="changed"):
            result.compute()


@pytest.mark.parametrize("step", [lambda x: da.bincount(x % 6, minlength=6), lambda x: x[x != 0]])
def test_the_state_of_a_loop_raises(step):
    values, x = lent()
    for _ in range(40):
        x = step(x)[::-1]
        x.sum().compute()
    values[-1] = 9
    with pytest.raises(ValueError, match=CHANGED):
        x.compute()


def test_other_changes_are_allowed():
    (values, x), (others, y) = lent(), lent()
    kept, is_member = da.unique(x).compute_chunk_sizes().persist(), da.isin(y, da.unique([1, 3]))
    selected = y[da.asarray(OLD, chunks=2) > 0].compute_chunk_sizes()
    is_member.compute()
    values[:] = others[:] = NEW
    assert_array_equal((kept + 0).compute(), np.unique(OLD))
    assert_array_equal(is_member.compute(), np.isin(NEW, [1, 3]))
    assert_array_equal(selected.compute(), NEW[:4])


@pytest.mark.parametrize("opened", [da.from_zarr, lambda z: da.from_array(z, (3, 2))])
def test_an_array_keeps_its_shape_if_its_store_grows(opened, tmp_path):
    values = np.arange(15).reshape(5, 3)
    stored = zarr.create_array(tmp_path / "a.zarr", data=values, chunks=(2, 2))
    x = opened(stored)
    stored.append(values)
    stored.resize((10, 6))
    da.store(x * 2, stored, regions=np.s_[:5, 3:])
    assert_array_equal(x.compute(), values)
    assert_array_equal(stored[:5, 3:], values * 2)
    stored.resize((4, 6))
    with pytest.raises(ValueError, match="open it again"):
        x.compute()


def test_watched_memory_is_given_back():
    values, x = lent()
    reference, result = weakref.ref(values), x[x > 0].compute_chunk_sizes() + 1
    result.compute()
    del values, x, result
    gc.collect()
    da.ones(1).compute()
    assert reference() is None


@pytest.mark.parametrize("dtype", ["f8", "c8", "u1"])
def test_a_sum_over_a_reused_buffer_warns_unless_it_is_copied(anywhere, capfd, request, dtype):
    field = np.empty((90, 200), dtype)[:, 1:-1]
    copied, shared = 0, []
    # The warning is printed once for each source line.
    wrap = compile("da.from_array(field, 50, copy=False)", request.node.name, "eval")
    for step in range(1, 5):
        field[:] = step
        copied = copied + da.array(field)
        shared.append(eval(wrap))
        assert da.from_array(field, copy=False).mean().compute() == step
    assert copied.mean().compute() == 10
    assert "overwritten" not in capfd.readouterr().err
    sum(shared).compute()
    assert "overwritten" in capfd.readouterr().err


@pytest.mark.parametrize(
    "change", [lambda x: x.rechunk((1, 4)), lambda x: x.astype("i8"), lambda x: x[:, :2]]
)
@pytest.mark.parametrize("opened", [da.from_zarr, lambda p: da.from_array(zarr.open_array(p))])
def test_an_array_is_not_decoded_with_the_metadata_of_the_one_before(opened, change, tmp_path):
    da.from_array(np.arange(16.0).reshape(4, 4), (4, 1)).to_zarr(path := str(tmp_path / "a"))
    x = opened(path)
    change(x).to_zarr(path, overwrite=True)
    with pytest.raises(ValueError, match=CHANGED):
        x.compute()


def test_the_views_of_a_dataset_of_h5py_are_sources(tmp_path):
    with h5py.File(tmp_path / "a.h5", "w") as file:
        file["v"], file["r"], file["s"] = OLD, np.ones(3, "i2,f4"), ["a", "bc"]
        for view in file["v"].astype("f4"), file["r"].fields("f1"), file["s"].asstr():
            assert_array_equal(da.from_array(view, 2).compute(), view[:], strict=True)
