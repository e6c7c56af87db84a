# SPDX-License-Identifier: Apache-2.0
"""A user's program, which test_types.py runs and gives to mypy and pyright.

The checkers must report each line that ends in `# wrong`, and no other.
"""

from typing import Any, assert_type

import numpy as np
import tessera
import tessera.array as da
from tessera.array import Array
from tessera.array.core import normalize_chunks
from tessera.array.core import rechunk as core_rechunk
from tessera.array.lib.stride_tricks import sliding_window_view


def operators(x: Array, y: Array) -> None:
    assert_type(2 * x, Array)
    assert_type(x @ y, Array)
    assert_type(-x, Array)
    assert_type(abs(x) ** 0.5, Array)
    assert_type(1 - x / 3 + 2 // (1 + x) % 2, Array)
    assert_type(x + np.ones(4), Array)
    assert_type(x == y, Array)
    assert_type(~(x > 0) & (x != y) | (1 < x), Array)  # noqa: SIM300
    assert_type(x[x > 0], Array)
    assert_type(divmod(x, 2), tuple[Array, Array])
    x[1:, None] += 1
    x *= 2
    print(sum([x, y]), pow(x, 2))
    print(
        np.asarray(x).sum(), np.sin(x), np.mean(x), float(x[0, 0]), len(x), [row.ndim for row in x]
    )


def methods(x: Array) -> None:
    assert_type(x.mean(), Array)
    assert_type(x.T, Array)
    assert_type(x.rechunk(5), Array)
    assert_type(x.sum(axis=(0, 1), dtype="f4", keepdims=True, split_every={0: 2}), Array)
    assert_type(x.std(0, ddof=1).max(split_every=4), Array)
    assert_type(x.argmax(axis=np.int64(0)), Array)
    assert_type(x.astype(np.float32).reshape(2, -1).ravel().cumsum(axis=0), Array)
    assert_type(x.clip(0, 1).round(2).conj().flatten().topk(2), Array)
    assert_type(x.map_blocks(np.add, 1, dtype=float), Array)
    assert_type(x.map_overlap(lambda block: block, depth={0: 1}, boundary="reflect"), Array)
    assert_type(x.blocks[0, 0].persist(), Array)
    assert_type(x.vindex[[0], [1]], Array)
    assert_type(x.nonzero(), tuple[Array, ...])
    assert_type(x.shape, tuple[int, ...])
    assert_type(x.name, str)
    x.store(np.empty(x.shape), lock=False)
    print(x.compute(scheduler="threads").tolist(), x.to_delayed().ravel())


def functions(x: Array) -> None:
    assert_type(da.sin(x), Array)
    assert_type(da.arctan2(x, 1, out=x.copy(), where=x > 0, dtype=float), Array)
    assert_type(da.add.reduce(x), Array)
    assert_type(da.multiply.outer(x, x), Array)
    assert_type(da.modf(x), tuple[Array, Array])
    assert_type(da.sum(x), Array)
    assert_type(da.nanmean(x, axis=[0], split_every=2, out=None), Array)
    assert_type(da.amax(x), Array)
    assert_type(da.cumsum(x, axis=0, method="blelloch"), Array)
    assert_type(da.percentile(x, [50]), Array)
    assert_type(da.sort(x), Array)
    assert_type(da.diag(x), Array)
    assert_type(da.where(x > 0, x, 0), Array)
    assert_type(da.where(x > 0), tuple[Array, ...])
    assert_type(da.unique(x), Array)
    assert_type(da.average(x, axis=0), Array)
    assert_type(da.atleast_2d(x), Array)
    assert_type(da.gradient(x, axis=0), Array)
    assert_type(da.concatenate([x, np.ones((1, 4))]), Array)
    assert_type(da.moveaxis(x, [0], [1]), Array)
    assert_type(sliding_window_view(x, 2, axis=0), Array)
    assert_type(core_rechunk(x), Array)
    assert_type(da.linalg.inv(x + da.eye(4)), Array)
    assert_type(da.fft.fft(x), Array)
    assert_type(da.random.normal(0, 1, size=(4, 4), chunks=2), Array)
    assert_type(da.random.default_rng(1).random(4), Array)
    values, counts = da.unique(x, return_counts=True)
    rows, columns = da.gradient(x)
    q, r = da.linalg.qr(x)
    print(tessera.compute(values + counts, rows * columns, q @ r), da.stats.skew(x))
    assert_type(da.ma.filled(x), Array)
    assert_type(da.ma.masked_less(x, 0).count(), Array)
    x = da.ma.masked_less(x, 0)
    print(2 * da.ma.masked_invalid(x).filled(0), (da.ma.masked_less(x, 1) + 1).mean())


def creation() -> None:
    by_axis = {0: "auto", 1: -1}
    listed = [(1, 3), 2]
    assert_type(da.ones(3), Array)
    assert_type(da.zeros((4, 4), chunks=(2, "auto"), dtype=da.float32), Array)
    assert_type(da.zeros([4, 4], chunks=((1, 3), (4,)), dtype="int8"), Array)
    assert_type(da.full((4, 4), da.nan, chunks=by_axis), Array)
    assert_type(da.empty((4, 4), chunks=listed), Array)
    assert_type(da.ones(1e3, chunks=1e2), Array)
    assert_type(da.from_array(np.ones((4, 4)), chunks=np.array([2, 2]), name=False), Array)
    assert_type(da.asarray([1], chunks="1MiB"), Array)
    assert_type(da.ones_like(a=np.ones(3), chunks=None), Array)
    assert_type(da.arange(np.datetime64("2020-01-01"), np.datetime64("2020-01-05")), Array)
    assert_type(da.linspace(start=0, stop=np.float32(1), num=3), Array)
    assert_type(da.from_delayed(tessera.delayed(np.ones)(2), (np.nan,), float), Array)
    assert_type(normalize_chunks(2, (4,)), tuple[tuple[int, ...], ...])
    assert_type(da.linspace(0, 1, retstep=True), Any)


def mistakes(x: Array) -> None:
    da.onse(3)  # wrong
    x.maen()  # wrong
    tessera.compte(x)  # wrong
    da.ma.masked_les(x, 0)  # wrong
    da.core.rechunks(x)  # wrong
    da.linalg.invert(x)  # wrong
    da.random.normall()  # wrong
    da.sin(x).compte()  # wrong
    da.sin(x, x, x)  # wrong
    da.hypot(x)  # wrong
    da.subtract.reduce(x)  # wrong
    da.sum(x, axes=0)  # wrong
    x.mean(axis="time")  # wrong
    x.swapaxes(0)  # wrong


if __name__ == "__main__":
    operators(da.ones((4, 4), chunks=2), da.ones((4, 4)))
    methods(da.ones((4, 4), chunks=2))
    functions(da.ones((4, 4), chunks=2))
    creation()
