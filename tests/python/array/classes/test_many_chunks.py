# SPDX-License-Identifier: Apache-2.0
"""Axes with very many chunks share their tuples of sizes, and behave like short axes."""

import contextlib
import pickle

import numpy as np
import pytest
import tessera.array as da
from tessera._runtime import chunk_sizes
from tessera.array._ops.io.destination import Destination

AXES = {
    "equal": (3,) * 2000,
    "short last": (3,) * 2000 + (1,),
    "short first": (2,) + (3,) * 2000,
    "short ends": (1,) + (3,) * 2000 + (2,),
    "long first": (4,) + (3,) * 2000,
    "long last": (3,) * 2000 + (4,),
    "uneven middle": (3,) * 1500 + (2, 4) + (3,) * 500,
    "empty chunk": (3,) * 2000 + (0,),
}


@pytest.mark.parametrize("name", AXES)
def test_sizes_survive_a_round_trip(name):
    sizes = AXES[name]
    x = da.ones((sum(sizes), 2), chunks=(sizes, 1))
    assert type(x.chunks[0]) is tuple
    assert x.chunksize == (max(sizes), 1)
    assert f"shape={x.shape}, dtype=float64, chunksize={x.chunksize}" in repr(x)
    for chunks in (
        x.chunks,
        pickle.loads(pickle.dumps(x.chunks)),
        [np.array(sizes, float), [1, 1]],
    ):
        assert da.core.normalize_chunks(chunks) == (sizes, (1, 1))
        assert da.zeros(x.shape).rechunk(chunks).chunks == (sizes, (1, 1))
    assert x[::-1].chunks[0] == tuple(filter(None, sizes[::-1]))
    assert x.map_blocks(np.copy).chunks == (sizes, (1, 1))


def test_sizes_of_another_length_are_refused():
    chunks = da.ones(6000, chunks=3).chunks
    for length in (5999, 6003):
        with pytest.raises(ValueError, match="add up"):
            da.zeros(length, chunks=chunks)
        with pytest.raises(ValueError, match="add up"):
            da.core.normalize_chunks(chunks, (length,))


def test_equal_axes_share_a_tuple_until_others_displace_it():
    sizes = da.ones(100_001, chunks=2).chunks[0]
    assert da.zeros((3, 100_001), chunks=2).chunks[1] is sizes
    assert da.core.normalize_chunks(2, (100_001,))[0] is sizes
    for length in range(2000, 2000 + chunk_sizes.TUPLES_MAX):
        assert da.ones(length, chunks=1).chunks == ((1,) * length,)
    assert chunk_sizes.closed_form(sizes) is None
    assert da.ones(100_001, chunks=(sizes,)).chunks == (sizes,)


@pytest.mark.parametrize("name", ["short ends", "uneven middle"])
def test_each_block_gets_its_own_coordinates(anywhere, name):
    xarray = pytest.importorskip("xarray")
    sizes = AXES[name]
    times = np.arange(sum(sizes))
    x = xarray.DataArray(da.zeros(len(times), chunks=(sizes,)), {"time": times})
    made = x.map_blocks(lambda block: block + block.indexes["time"][0], template=x)
    expected = np.repeat(np.cumsum(sizes) - sizes, sizes)
    for part in (slice(7), slice(4495, 4510), slice(-7, None)):
        np.testing.assert_array_equal(made[part], expected[part])


@pytest.mark.parametrize(("start", "unit"), [(0, 3), (3, 3), (1, 3), (0, 2), (0, 6)])
def test_many_chunks_are_stored_with_any_alignment(start, unit):
    zarr = pytest.importorskip("zarr")
    values = np.arange(3 * chunk_sizes.SHARED_MIN + 1)
    target = zarr.create_array({}, shape=start + len(values), chunks=(unit,), dtype=int)
    x = da.from_array(values, 3)
    place = Destination(x, target, (slice(start, None),), contextlib.nullcontext(), None)
    boundaries = start + np.cumsum(place.aligned().chunks[0])[:-1]
    assert not np.any(boundaries % unit)
    assert (place.aligned() is place) == (start % unit == 3 % unit == 0)
