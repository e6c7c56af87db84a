# SPDX-License-Identifier: Apache-2.0
"""Functions whose chunks have sizes that are unknown, or not the declared ones."""

import threading
from functools import partial

import numpy as np
import pytest
import tessera
import tessera.array as da
from chunk_functions import every_other_row, load, masked_below, odd
from places import Source
from tessera.array._grid import measurement

LINE = np.array([1, 2, 3, 5, 2, 4, 6, 8, 7, 9])
ODD = odd(LINE)
GRID = np.arange(60).reshape(10, 6)


def same(got, want):
    np.testing.assert_array_equal(got, want, strict=True)


def test_chunks_of_unknown_length(anywhere):
    y = da.from_array(LINE, 4).map_blocks(odd, chunks=(np.nan,))
    same(y.compute(), ODD)
    same(((y - y.mean()) * 2)[1:].compute(), ((ODD - ODD.mean()) * 2)[1:])
    same((y + ODD).persist().compute(), 2 * ODD)
    assert y.compute_chunk_sizes().chunks == ((3, 0, 2),)
    rows = da.from_array(GRID, 4).map_blocks(every_other_row, chunks=(np.nan, (4, 2)))
    same(rows.sum(1).compute(), GRID[::2].sum(1))
    assert rows.chunks == ((2, 2, 1), (4, 2))


def test_delayed_values_of_unknown_length(anywhere):
    parts = [da.from_delayed(tessera.delayed(load)(n), (np.nan,), int) for n in (3, 0, 5)]
    same(da.concatenate(parts).compute(), np.r_[:3, :5])
    assert parts[2].shape == (5,)


def test_nothing_runs_before_the_compute_and_then_once():
    source = Source(LINE)
    y = da.from_array(source, 4).map_blocks(odd, chunks=(np.nan,), dtype=int)
    total, joined = (y.astype(float) ** 2).sum(), da.concatenate([y, y[:2]])
    assert "not known" in repr(y) and (total.shape, joined.ndim, total.dtype) == ((), 1, float)
    assert y.name != (y + 1).name and source.count == 0
    got = tessera.compute(total, joined, y)
    assert got[0] == (ODD**2).sum() and source.count == LINE.size
    same(got[1], np.r_[ODD, ODD[:2]])
    same(da.fft.rfft(y).shape, (3,))  # after which the arrays keep the results
    assert source.count == 3 * LINE.size  # one pass is for a checksum, which computes compare
    same(joined.compute(), got[1])
    assert source.count == 4 * LINE.size


def test_sizes_are_found_with_the_options_of_the_compute():
    threads = set()

    def noting(block):
        threads.add(threading.current_thread())
        return odd(block)

    for run in (tessera.compute, tessera.persist):
        y = da.from_array(LINE, 4).map_blocks(noting, chunks=(np.nan,), dtype=int)
        same(np.asarray(run(y, scheduler="synchronous")[0]), ODD)
    assert threads == {threading.current_thread()}


def test_chunks_without_room_go_to_a_file(monkeypatch):
    monkeypatch.setattr(measurement, "MEMORY_BYTES_MAX", 30)
    source = Source(LINE)
    same(da.from_array(source, 4).map_blocks(odd, chunks=(np.nan,)).compute(), ODD)
    assert source.count == LINE.size


@pytest.mark.parametrize("dtype", ["M8[D]", "U3", "f2", "c8"])
def test_unknown_lengths_of_any_dtype(dtype):
    y = da.blockwise(
        every_other_row, "i", da.from_array(LINE.astype(dtype), 4), "i", adjust_chunks={"i": np.nan}
    )
    same(y[::-1].compute(), LINE.astype(dtype)[::2][::-1])


def test_a_long_chain_of_operations():
    y = da.from_array(LINE, 4).map_blocks(odd, chunks=(np.nan,))
    for _ in range(50):
        y = y + y
    same(y.compute(), ODD << 50)


def test_a_shape_that_was_not_declared_is_found(anywhere):
    x = da.from_array(GRID, (4, 6))
    for y in (x.map_blocks(every_other_row), x.map_blocks(every_other_row, chunks=(2, 6))):
        same(y.compute(), GRID[::2])
        same((y + 1).mean(0).compute(), (GRID[::2] + 1).mean(0))
        same(tessera.compute([y, x])[0][0], GRID[::2])
        same(y.persist()[1:].compute(), GRID[2::2])
        for relying_on_the_declaration in (
            y[1:].compute,
            partial(y.store, np.zeros(y.shape)),
        ):
            with pytest.raises(ValueError, match="was declared"):
                relying_on_the_declaration()


def test_scalars_and_masks_that_were_not_declared():
    x = da.from_array(LINE, 4)
    same(x.map_blocks(np.sum).compute(), np.array([11, 20, 16]))
    with pytest.raises(ValueError, match="0 axes, not 1"):
        x.map_blocks(np.sum, enforce_ndim=True).compute()
    y = x.map_blocks(masked_below, 3, dtype=int)
    assert y.compute().tolist() == masked_below(LINE, 3).tolist()
    assert da.stack([y, y]).sum().compute() == 2 * LINE[LINE >= 3].sum()


def test_chunks_that_do_not_fit_together_are_refused():
    x = da.from_array(GRID, 4)
    with pytest.raises(ValueError, match="cannot be joined"):
        x.map_blocks(lambda block: block[: block.shape[1]], chunks=(np.nan, np.nan)).compute()
    with pytest.raises(ValueError, match="new_axis"):
        x.map_blocks(lambda block: np.stack([block, block])).compute()
    sevenths = x.map_blocks(lambda block: block / 7, chunks=(np.nan, np.nan), dtype=int)
    np.testing.assert_array_equal(sevenths.compute(), GRID / 7)


def test_a_histogram_does_not_count_a_selection():
    source = Source(GRID / 2)
    x = da.from_array(source, 4)
    mask, chosen = x % 2 > 0, GRID % 4 > 0
    options = ({}, {"density": True}, {"weights": (x * 3)[mask]})
    counts = [da.histogram(x[mask], 4, (0, 25), **more)[0] for more in options]
    assert source.count == 0
    options[2]["weights"] = (GRID * 1.5)[chosen]
    for got, more in zip(counts, options, strict=True):
        want = np.histogram((GRID / 2)[chosen], 4, (0, 25), **more)[0]
        assert got.dtype == want.dtype
        np.testing.assert_allclose(got.compute(), want)


OF_SELECTIONS = {
    "concatenate": lambda x: np.concatenate([x[x > 50], x[x < 9] * 0.5, x[0], x[x > 99]]),
    "rows": lambda x: np.vstack([x[x[:, 0] > 20], x])[:, 4].sum(),
    "twice": lambda x: np.append(np.hstack([x[x > 55]] * 2), x[x < 2]),
    "zeros_like": lambda x: np.zeros_like(x[x[:, 0] > 20], bool),
    "ones_like": lambda x: np.ones_like(x[x % 7 == 0]) + x[x % 7 == 0],
    "full_like": lambda x: np.full_like(np.concatenate([x[x > 50]] * 2), 2.5, float),
}


def test_selections_are_joined_and_filled_without_a_count(anywhere):
    for work in OF_SELECTIONS.values():
        source = Source(GRID)
        made = work(da.from_array(source, (3, 4)))
        assert source.count == 0
        same(made.compute(), work(GRID))


def test_selections_that_do_not_fit_are_refused_at_the_compute():
    x = da.from_array(GRID, 4)
    with pytest.raises(ValueError, match="concatenate"):
        da.concatenate([x[x[:, 0] > 20], x[x[:, 0] > 40]], 1).compute()
