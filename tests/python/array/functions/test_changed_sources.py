# SPDX-License-Identifier: Apache-2.0
"""Results whose sizes depend on values follow their sources, or warn that they do not."""

import gc
import weakref

import numpy as np
import pytest
import tessera.array as da
import zarr
from numpy.testing import assert_array_equal

WARNING = "a source has changed since a size was found"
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
    return values, da.from_array(values, chunks=2)


@pytest.mark.sample(8)
@pytest.mark.parametrize("call", CALLS)
def test_a_result_follows_lent_memory(call, anywhere, capfd):
    values, x = lent()
    result = call(x)
    for contents in (OLD, NEW, NEW, OLD):
        values[:] = contents
        assert_array_equal(result.compute(), call(values))
    assert WARNING not in capfd.readouterr().err


@pytest.mark.sample(8)
@pytest.mark.parametrize("call", CALLS)
def test_a_result_whose_size_was_asked_for_warns(call, anywhere, capfd):
    values, x = lent()
    result = call(x)
    assert result.shape == call(values).shape
    derived = result[::-1] + 1
    assert_array_equal(derived.compute(), call(values)[::-1] + 1)
    assert WARNING not in capfd.readouterr().err
    values[-1] = 9
    derived.compute()
    assert WARNING in capfd.readouterr().err


def test_a_function_of_unknown_size_warns(capfd):
    values, x = lent()
    result = x.map_blocks(np.unique, chunks=(np.nan,), dtype=x.dtype)
    assert len(result) == 3
    values[:] = NEW
    result.compute()
    assert WARNING in capfd.readouterr().err


def test_files_are_watched(tmp_path, anywhere, capfd):
    stored = zarr.create((6,), chunks=(2,), dtype="i8", store=str(tmp_path / "a.zarr"))
    stored[:] = OLD
    np.save(tmp_path / "a.npy", OLD)
    sources = da.from_zarr(tmp_path / "a.zarr"), da.from_npy(tmp_path / "a.npy")
    results = [da.unique(x).compute_chunk_sizes() for x in sources]
    assert_array_equal((results[0] + results[1]).compute(), [0, 2, 4])
    assert WARNING not in capfd.readouterr().err
    stored[:] = NEW
    np.save(tmp_path / "a.npy", NEW * 2)
    for result in results:
        result.compute()
        assert WARNING in capfd.readouterr().err


def test_the_state_of_a_loop_warns(capfd):
    values, x = lent()
    for _ in range(40):
        x = da.bincount(x % 6, minlength=6)
        x.sum().compute()
    assert WARNING not in capfd.readouterr().err
    values[:] = NEW
    x.compute()
    assert WARNING in capfd.readouterr().err


def test_other_changes_do_not_warn(capfd):
    (values, x), (others, y) = lent(), lent()
    kept, is_member = da.unique(x).compute_chunk_sizes().persist(), da.isin(y, da.unique([1, 3]))
    selected = y[da.asarray(OLD, chunks=2) > 0].compute_chunk_sizes()
    is_member.compute()
    values[:] = others[:] = NEW
    assert_array_equal((kept + 0).compute(), np.unique(OLD))
    assert_array_equal(is_member.compute(), np.isin(NEW, [1, 3]))
    assert_array_equal(selected.compute(), NEW[:4])
    assert WARNING not in capfd.readouterr().err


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
    wrap = compile("da.from_array(field, 50)", request.node.name, "eval")
    for step in range(1, 5):
        field[:] = step
        copied = copied + da.array(field)
        shared.append(eval(wrap))
        assert da.from_array(field).mean().compute() == step
    assert copied.mean().compute() == 10
    assert "overwritten" not in capfd.readouterr().err
    sum(shared).compute()
    assert "overwritten" in capfd.readouterr().err
