# SPDX-License-Identifier: Apache-2.0
"""Random programs give NumPy's results with each pass of the optimizer on and off."""

import collections
import os
import re

import numpy as np
import tessera
import tessera.array as da
from cuts import ALL_DTYPES
from places import Source
from tessera.distributed import Client

PASSES = {"views", "constants", "assignments", "appends", "takes", "slices", "windows"}
PASSES |= {"transposes", "reads", "calls", "joins", "stacks", "gathers", "reshapes", "products"}
PASSES |= {"pairs", "chains", "bands", "segments", "functions"}
# These have tests of their own.
RARE_PASSES = {"recurrences", "scatters", "cuts", "lookups", "samples"}
SEEDS = int(os.environ.get("TESSERA_TEST_SEEDS", "300"))


class Program:
    """Builds the same random expression in NumPy and in Tessera. A value is such a pair."""

    def __init__(self, seed, folder):
        self.rng = np.random.default_rng(seed)
        self.folder = folder
        self.dtype = np.dtype(self.pick(ALL_DTYPES))
        self.values = [self.source(self.rng.integers(2, 14, self.rng.integers(1, 4)), stored=True)]

    def pick(self, choices):
        return choices[self.rng.integers(len(choices))]

    def sizes(self, size):
        """Regular chunks, or irregular ones of which some may be empty."""
        if self.rng.random() < 0.5:
            return int(self.rng.integers(1, size + 2))
        borders = np.sort(self.rng.integers(0, size + 1, self.rng.integers(0, 5)))
        return tuple(int(n) for n in np.diff([0, *borders, size]))

    def source(self, shape, dtype=None, stored=False):
        dtype = dtype or self.dtype
        shape = tuple(int(size) for size in shape)
        chunks = tuple(self.sizes(size) for size in shape)
        if self.rng.random() < 0.1:
            return np.full(shape, 1, dtype), da.full(shape, 1, dtype=dtype, chunks=chunks)
        if self.rng.random() < 0.1:
            x = da.random.default_rng(self.rng.integers(99)).integers(0, 3, shape, chunks=chunks)
            return np.asarray(x.compute()).astype(dtype), x.astype(dtype)
        a = np.asarray(self.rng.integers(0, 3, shape)).astype(dtype)
        a = a + 1j * a[..., ::-1] if dtype.kind == "c" and shape else a
        if stored and self.rng.random() < 0.1:
            np.save(path := self.folder / f"{self.rng.integers(1 << 60)}.npy", a)
            return a, da.from_npy(path, chunks=chunks)
        if stored and self.rng.random() < 0.15:
            path = str(self.folder / f"{self.rng.integers(1 << 60)}.zarr")
            da.to_zarr(da.from_array(a, chunks=2), path)
            return a, da.from_zarr(path, chunks=6)
        return a, da.from_array(Source(a) if stored and self.rng.random() < 0.3 else a, chunks)

    def key(self, shape):
        def one(size):
            kind = self.rng.random()
            if kind < 0.3 or size == 0:
                return slice(None)
            if kind < 0.5:
                return int(self.rng.integers(size))
            low, high = sorted(int(n) for n in self.rng.integers(0, size, 2))
            step = self.pick([1, 1, 1, 2, 3, 5, -1, -2])
            return slice(low, high + 1, step) if step > 0 else slice(high, low or None, step)

        return tuple(one(size) for size in shape)

    def index(self, a, x, axis):
        key = self.key(a.shape)
        return a[key], x[key]

    def take(self, a, x, axis):
        indices = self.rng.integers(0, a.shape[axis], self.rng.integers(2, 5))
        return np.take(a, indices, axis), da.take(x, indices, axis)

    def take_many(self, a, x, axis):
        """A long list from a long axis, with some steps between the two."""
        if a.size > 20 or self.rng.random() < 0.5:
            (b, y), (c, z) = self.source([200, *[1] * a.ndim], stored=True), self.source([1, 1])
            b, y = b @ c, y @ z
        else:
            b, y = self.long(a)
        pair = (np.moveaxis(a + b, 0, axis), da.moveaxis(x + y, 0, axis))
        self.values.append(pair)
        for _ in range(self.rng.integers(3)):
            step = self.pick([self.transpose, self.combine, self.by_constant, self.reduce_short])
            pair = step(*pair, 0)
        if pair[0].shape[-1] < 20 and self.rng.random() < 0.4:
            pair = self.product(*pair, 0)
        self.values.pop()
        axis = int(np.argmax(pair[0].shape))
        size = pair[0].shape[axis]
        indices = self.rng.integers(0, min(size, 200), self.rng.integers(18, 36))
        indices = indices + self.rng.integers(0, 3, len(indices)) * (size - 200) // 2 * (size > 200)
        indices = np.sort(indices) if self.rng.random() < 0.5 else indices
        return np.take(pair[0], indices, axis), da.take(pair[1], indices, axis)

    def long(self, a):
        b = self.rng.integers(0, 3, [100_000, *[1] * a.ndim]).astype(self.dtype)
        chunks = (self.pick([70_000, 100_000, (9, 0, 99_991)]), *[1] * a.ndim)
        return b, da.from_array(self.pick([Source(b), b]), chunks)

    def reduce_short(self, a, x, axis):
        return self.reduce(a, x, 0, (int(np.argmin(a.shape)),)) if a.ndim > 1 else (a, x)

    def select(self, a, x, axis):
        mask = self.rng.random(len(a)) < 0.6
        return a[mask], x[da.from_array(mask, chunks=3)]

    def transpose(self, a, x, axis):
        order = tuple(int(n) for n in self.rng.permutation(a.ndim))
        return a.transpose(order), x.transpose(order)

    def rechunk(self, a, x, axis):
        return a, x.rechunk(tuple(self.sizes(size) for size in a.shape))

    def reshape(self, a, x, axis):
        shape = (*a.shape[:axis], -1, *a.shape[axis + 2 :])
        return a.reshape(shape), x.reshape(shape)

    def combine(self, a, x, axis):
        alike = [pair for pair in self.values if pair[0].shape == a.shape]
        shape = [1 if self.rng.random() < 0.3 else size for size in a.shape[axis:]]
        b, y = self.pick([*alike, self.source(shape)])
        return a + b, x + y

    def by_constant(self, a, x, axis):
        functions = [lambda v: (v + 0) ** 2, lambda v: v / 4, lambda v: v * 3]
        if a.dtype.kind in "iu":
            functions += [lambda v: (v - 1) // 2, lambda v: (v - 1) % 4]
        function = self.pick(functions)
        return function(a), function(x)

    def reduce(self, a, x, axis, axes=None):
        names = ["sum", "mean", "any", "all", "nansum"]
        names += ["min", "max", "nanmax"] if a.dtype.kind != "c" else []
        if axes is None and a.dtype.kind in "biu" and self.rng.random() < 0.2:
            axis = self.pick([axis, None])
            return np.argmax(a, axis), da.argmax(x, axis)
        axes = axes or tuple({axis, int(self.rng.integers(a.ndim))})
        name, keepdims = self.pick(names), bool(self.rng.integers(2))
        return tuple(getattr(xp, name)(v, axes, keepdims=keepdims) for xp, v in ((np, a), (da, x)))

    def product(self, a, x, axis):
        b, y = self.source([a.shape[-1], self.rng.integers(1, 9)])
        if a.ndim > 1 and axis == 0:  # as a stack of vectors
            return (a[..., None, :] @ b)[..., 0, :], (x[..., None, :] @ y)[..., 0, :]
        return a @ b, x @ y

    def join(self, a, x, axis):
        for _ in range(self.rng.integers(1, 4)):
            shape = [*a.shape[:axis], self.rng.integers(0, 6), *a.shape[axis + 1 :]]
            b, y = self.source(shape, a.dtype)
            y = y.rechunk({n: x.chunks[n] for n in range(a.ndim) if n != axis})
            step = self.pick([1, -1])
            if self.rng.random() < 0.3:
                a, x = np.flip(a, axis), da.flip(x, axis)
            a, x = np.concatenate([a, b][::step], axis), da.concatenate([x, y][::step], axis)
        return a, x

    def stack(self, a, x, axis):
        axis = int(self.rng.integers(a.ndim + 1))
        b, y = self.source(a.shape, a.dtype)
        if self.rng.random() < 0.3:
            b, y = self.roll(a, x, 0)
        pair = np.stack([a, b, a], axis), da.stack([x, y, x], axis)
        for step in (self.by_constant, self.combine):
            pair = step(*pair, axis) if self.rng.random() < 0.3 else pair
        axis = self.pick([axis, axis, 0])
        return self.reduce(*pair, axis) if self.rng.random() < 0.6 else pair

    def roll(self, a, x, axis):
        shift = int(self.rng.integers(-9, 9))
        return np.roll(a, shift, axis), da.roll(x, shift, axis)

    def pad(self, a, x, axis):
        mode = self.pick(["constant", "edge", "wrap", "reflect"])
        return np.pad(a, (1, 2), mode), da.pad(x, (1, 2), mode)

    def scan(self, a, x, axis):
        return np.cumsum(a, axis), da.cumsum(x, axis)

    def windows(self, a, x, axis):
        axes = tuple({axis, self.pick([axis, a.ndim - 1])})
        sizes = tuple(int(self.rng.integers(1, min(a.shape[n], 4) + 1)) for n in axes)
        pair = tuple(
            xp.lib.stride_tricks.sliding_window_view(v, sizes, axes) for xp, v in ((np, a), (da, x))
        )
        pair = self.by_constant(*pair, axis) if self.rng.random() < 0.3 else pair
        inside = tuple(range(a.ndim, a.ndim + self.pick([1, len(axes)])))
        return self.reduce(*pair, axis, inside) if self.rng.random() < 0.8 else pair

    def assign(self, a, x, axis):
        a, x = a.copy(), x.copy()
        for _ in range(self.pick([2, 3, 5, 70])):
            key = list(self.key(a.shape))
            key[axis] = (
                int(self.rng.integers(a.shape[axis])) if self.rng.random() < 0.8 else key[axis]
            )
            b, y = self.source(a[tuple(key)].shape, a.dtype)
            a[tuple(key)], x[tuple(key)] = b, y
        return a, x

    def map_blocks(self, a, x, axis):
        functions = [np.copy, np.imag, lambda b: b != 1, lambda b: b.astype("c8"), lambda b: b + b]
        for _ in range(self.rng.integers(1, 4)):
            function = self.pick(functions)
            a, x = function(a), x.map_blocks(function, dtype=function(a).dtype)
        return a, x

    def iterate(self, a, x, axis):
        """Many element-wise steps on two arrays, whose values stay small."""
        steps, ending = self.pick([12, 30, 30, 300, 450]), self.pick(["add", "sum", "both"])
        results = []
        for xp, u, v in zip((np, da), (a, x), self.source(a.shape, a.dtype), strict=True):
            p, q = (u.real > 0.7).astype("i4"), v.real.astype("f4")
            for step in range(steps):
                p, q = (3 * p + (q > 1)) % 7, xp.where(p > step % 5, 2 - q, q * q % 3)
            results.append((p, {"add": p + q, "sum": (p * q).sum(axis), "both": q}[ending]))
        first, second = zip(*results, strict=True)
        self.values.append(first)
        return second

    def rotate(self, a, x, axis):
        """Many complex products, which are exact because their factors are small integers."""
        dtype, results = self.pick(["c8", "c16"]), []
        keys, mode = [self.key(a.shape) for _ in range(2)], self.pick(["constant", "edge", "wrap"])
        for xp, u, v in zip((np, da), (a, x), self.source(a.shape, a.dtype), strict=True):
            z = (u.real > 0.7).astype(dtype)
            for step in range(8):
                z = xp.where(z.real < 2, z * 1j + v.astype(dtype), z.conj() - z.imag)
                z = xp.flip(z, axis) if step == 3 else z
                z = xp.roll(z, step - 3, axis) if step in (1, 5) else z
                z = xp.pad(z, (2, 0), mode)[tuple(map(slice, a.shape))] if step == 4 else z
                for key in keys[: {2: 1, 6: 2}.get(step, 0)]:
                    z[key] = v.astype(dtype)[key] * 1j
            results.append(z)
        return results

    def persist(self, a, x, axis):
        return a, x.persist()

    STEPS = (
        *(index, index, index, take, transpose, transpose, rechunk, reshape, combine, combine),
        *(by_constant, reduce, reduce, product, join, stack, roll, pad, scan, windows, assign),
        *(select, map_blocks, persist, take_many, iterate, rotate),
    )

    def build(self):
        """Return the results: the last value, and slices of some others."""
        for _ in range(self.rng.integers(2, 8)):
            usable = [pair for pair in self.values if pair[0].ndim > 0 and pair[0].size > 0]
            a, x = usable[-1] if self.rng.random() < 0.8 else self.pick(usable)
            b, y = self.pick(self.STEPS)(self, a, x, int(self.rng.integers(a.ndim)))
            b = np.asarray(b)
            is_moderate = b.dtype.kind in "biu" or b.size == 0 or np.abs(b).max() < 1000
            if b.size <= 5000 and b.ndim <= 5 and is_moderate:
                self.values.append((b, y))
        results = [self.values[-1], *(self.pick(self.values) for _ in range(self.rng.integers(3)))]
        return [self.index(*pair, 0) if self.rng.random() < 0.7 else pair for pair in results]


def results_of(seed, folder):
    """Return Tessera's arrays, and a function that compares their elements with NumPy's."""
    program = Program(seed, folder)
    with np.errstate(all="ignore"):
        wanted, arrays = zip(*program.build(), strict=True)
    inexact = [a.dtype for a, _ in program.values if a.dtype.kind in "fc"]
    tolerance = 16 * max(float(np.finfo(dtype).eps) for dtype in [*inexact, "f8"])

    def check(computed, how):
        message = f"seed {seed}, {how}"
        for a, got in zip(wanted, computed, strict=True):
            assert (got.shape, got.dtype) == (a.shape, a.dtype), message
            if a.dtype.kind in "biu":
                np.testing.assert_array_equal(got, a, message)
            else:
                np.testing.assert_allclose(got, a, tolerance, tolerance, err_msg=message)

    return arrays, check


def test_each_pass_on_and_off_gives_the_results_of_numpy(tmp_path, rounds):
    applied = collections.Counter()
    for seed in range(rounds(SEEDS)):
        arrays, check = results_of(seed, tmp_path)
        plan = repr(tessera.visualize(*arrays, filename=None))
        names = re.findall(r"\w+", "".join(re.findall(r"optimizer passes: (.*)", plan)))
        applied.update(names)
        check(da.compute(*arrays), "all passes")
        check(da.compute(*arrays, optimize_graph=False), "no pass")
        for name in names:
            with tessera.config.set({"optimization.disable": [name]}):
                check(da.compute(*arrays), f"without {name}")
    assert set(applied) <= PASSES | RARE_PASSES, applied
    if rounds(SEEDS) == SEEDS:  # some passes are rare
        assert set(applied) >= PASSES, applied


def test_optimized_programs_run_on_a_cluster(tmp_path, rounds):
    with Client(n_workers=2, threads_per_worker=1, allow_pickle=True, dashboard_address=None):
        for seed in range(rounds(SEEDS // 6)):
            arrays, check = results_of(seed, tmp_path)
            check(da.compute(*arrays), "on a cluster")
