# SPDX-License-Identifier: Apache-2.0
"""Random loops give NumPy's results when they are fused, and the bits of separate operations."""

import collections
import os
import re

import numpy as np
import tessera
import tessera.array as da
from cuts import ALL_DTYPES
from tessera.distributed import Client

SEEDS = int(os.environ.get("TESSERA_TEST_SEEDS", "200"))
UNFUSED = {"optimization.disable": ["chains", "bands"]}
SMALL = [(50,), (3000,), (9, 7), (90, 70), (20, 16, 18), (5, 6, 4, 5, 3)]
LARGE = [(200_000,), (700, 300), (60, 3000), (30_000, 5), (70, 50, 60), (3, 300, 250)]


class Loop:
    """A random loop over two arrays. The same seed gives the same loop for each module `xp`."""

    def __init__(self, xp, seed):
        self.xp = xp
        self.rng = np.random.default_rng(seed)
        self.shape = self.pick(self.pick([SMALL, LARGE]))
        self.dtype = np.dtype(self.pick([*ALL_DTYPES, *["f8", "f4"] * 4]))
        if self.dtype == "f2":
            self.shape = self.pick(SMALL)
        self.chunks = tuple(self.sizes(size) for size in self.shape)
        self.extras = []

    def pick(self, choices):
        return choices[self.rng.integers(len(choices))]

    def sizes(self, size):
        borders = np.sort(self.rng.integers(0, size + 1, 2))
        uneven = tuple(int(n) for n in np.diff([0, *borders, size]))
        return self.pick([size, size, size, size // 2 + 1, size // 4 + 1, uneven])

    def source(self, shape, chunks):
        a = (self.rng.random(shape) * 1.5).astype(self.dtype, order=self.pick("CCCF"))
        a = a + 0.5j * a[::-1] if self.dtype.kind == "c" else a
        is_persisted = self.rng.random() < 0.3
        if self.xp is np:
            return a
        x = da.from_array(a, chunks)
        return x.persist() if is_persisted else x

    def mix(self, *parts):
        """Combine arrays so that every element matters and the values stay bounded."""
        result = parts[0]
        for part in parts[1:]:
            if self.dtype.kind == "b":
                result = result ^ part
            else:
                result = 3 * result + part if self.dtype.kind in "iu" else 0.5 * (result + part)
        return result

    def window(self, margins):
        starts = [int(self.rng.integers(margin + 1)) for margin in margins]
        ends = np.add(starts, self.shape) - margins
        return tuple(slice(start, int(end)) for start, end in zip(starts, ends, strict=True))

    def stencil(self, u, v, axis):
        margins = self.rng.integers(0, 3, len(self.shape))
        parts = [self.pick([u, u, v])[self.window(margins)] for _ in range(3)]
        u = u.copy()
        u[self.window(margins)] = self.mix(*parts)
        return u

    def boundary(self, u, v, axis):
        before = (slice(None),) * axis
        u = u.copy()
        for _ in range(self.rng.integers(1, 3)):
            to, source = self.pick([(0, 1), (-1, -2), (0, -2), (-1, 1), (1, 1)])
            u[(*before, to)] = self.pick([1, u[(*before, source)], v[(*before, source)]])
        return u

    def roll(self, u, v, axis):
        other = int(self.rng.integers(u.ndim))
        shifted = self.xp.roll(u, self.pick([1, -1, 2, -5]), axis)
        return self.mix(v, shifted, self.xp.roll(self.pick([u, shifted]), -1, other))

    def pad(self, u, v, axis):
        widths = [(1, 1) if a == axis else (0, 0) for a in range(u.ndim)]
        wide = self.xp.pad(u, widths, self.pick(["constant", "edge", "wrap"]))
        before = (slice(None),) * axis
        return self.mix(v, wide[(*before, slice(2, None))], wide[(*before, slice(-2))])

    def broadcast(self, u, v, axis):
        line = self.source(self.shape[axis], self.sizes(self.shape[axis]))
        line = self.pick([line, (self.xp.arange(len(line)) % 2).astype(self.dtype)])
        return self.mix(u, line[(..., *[None] * (u.ndim - 1 - axis))])

    def stagger(self, u, v, axis):
        """Add a result that is a little longer or shorter, and use it again after a reduction."""
        before = (slice(None),) * axis
        shape = list(self.shape)
        shape[axis] += 2
        chunks = [-1 if isinstance(sizes, tuple) else sizes for sizes in self.chunks]
        faces = self.source(shape, chunks)
        faces[(*before, slice(1, -1))] = u
        other = self.pick([faces, self.mix(u[(*before, slice(-1))], v[(*before, slice(1, None))])])
        self.extras.append(self.pick([other, (other != 0).sum(), other * (u != 0).any()]))
        return self.mix(v, faces[(*before, slice(2, None))], faces[(*before, slice(-2))])

    def flip(self, u, v, axis):
        return self.mix(u, self.xp.flip(v, axis))

    def turn(self, u, v, axis):
        return self.mix(u * 1j, v)

    def reduce(self, u, v, axis):
        names = ["sum", "mean", "any", "var"] + ["max", "argmin"] * (self.dtype.kind in "biu")
        values = self.pick([u, self.mix(u, v)])
        name, axis = self.pick(names), self.pick([axis, None])
        self.extras.append(getattr(values.astype("f4") if u.dtype == "f2" else values, name)(axis))
        return u

    def normalize(self, u, v, axis):
        """Use a reduction of the last axes at once, as a softmax does."""
        axes = tuple(range(max(axis, 1) if u.ndim > 1 else 0, u.ndim))
        values = self.pick([u, self.mix(u, v)])
        if self.dtype.kind != "c" and self.rng.random() < 0.5:
            name = self.pick(["max", "min"])
        else:
            name, values = self.pick(["sum", "any", "all"]), (values.real > 0.5).astype("u1")
        rows = getattr(values, name)(axes, keepdims=True)
        if self.dtype.kind == "f" and self.dtype != "f2":
            spread = getattr(self.mix(u, v), self.pick(["sum", "mean", "var"]))(axes)
            self.extras += [spread * 2, spread, spread.max()][: self.rng.integers(4)]
        return self.mix(v, (rows % 2 if name == "sum" else rows).astype(self.dtype))

    def products(self, u, v, axis):
        if u.ndim == 2 and self.dtype != "f2":
            column = u @ self.source(self.shape[1], -1)
            column = self.pick([column, self.mix(column, u[:, 0])])
            self.extras += [self.pick([u.T @ column, column @ v]), column][: self.pick([1, 2])]
        return u

    STEPS = (
        *(stencil, stencil, stencil, boundary, roll, roll, pad, stagger),
        *(broadcast, flip, reduce, normalize, normalize, products),
    )

    def run(self):
        u, v = (self.source(self.shape, self.chunks) for _ in range(2))
        body = [self.pick(self.STEPS) for _ in range(self.rng.integers(1, 4))]
        body += [Loop.turn] * (self.dtype.kind == "c")
        for step in body * self.pick([1, 3, 6, 12 if self.shape in SMALL else 4]):
            u = step(self, u, v, int(self.rng.integers(u.ndim)))
            u, v = self.pick([(u, v), (v, u)])
        return [u, v][: self.pick([1, 2])] + self.extras


def check(seed, seen):
    loop = Loop(da, seed)
    arrays = loop.run()
    plan = repr(tessera.visualize(*arrays, filename=None))
    seen.update(set(re.findall(r"fused|in bands|pick", plan)))
    with tessera.config.set(UNFUSED):
        separate = da.compute(*arrays)
    fused = da.compute(*arrays)
    for got, alone, wanted in zip(fused, separate, Loop(np, seed).run(), strict=True):
        is_same = got.tobytes() == alone.tobytes()
        assert is_same, f"seed {seed}"
        if wanted.dtype.kind in "biu" or wanted.shape == loop.shape:
            np.testing.assert_array_equal(got, wanted, f"seed {seed}", strict=True)
        else:
            np.testing.assert_allclose(got, wanted, 1e-3, 1e-5, err_msg=f"seed {seed}")


def test_fused_loops_give_the_results_of_numpy(rounds):
    seen = collections.Counter()
    for seed in range(rounds(SEEDS)):
        check(seed, seen)
    assert min(seen[kind] for kind in ("fused", "in bands", "pick")) > rounds(SEEDS) // 10, seen


def test_fused_loops_run_on_a_cluster():
    seen = collections.Counter()
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None):
        for seed in range(SEEDS // 5):
            check(seed, seen)
    assert seen["in bands"] > 0
