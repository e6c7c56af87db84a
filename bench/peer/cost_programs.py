# SPDX-License-Identifier: Apache-2.0
"""Random programs for which translation may not pay: loops, branches, windows and many chunks."""

import linecache
import math
import random
from typing import Any, NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from scipy import ndimage

# Each statement gives `x` new values and keeps its shape. {n} is a count, and {w} an odd width.
PLAIN = [
    "x = 0.5 * x + 0.25",
    "x = np.sin(x) + np.exp(-x * x)",
    "x = np.where(x > 0.5, x, x * x)",
    "x = x - x.mean()",
    "x = x / (1 + x.std(axis=-1, keepdims=True))",
    "x = np.cumsum(x, axis=0) / len(x)",
    "x = np.sort(x, axis=-1)",
    "x = x - np.median(x, axis=-1, keepdims=True)",
    "x = x + np.roll(x, 1, 0)",
    "x = abs(np.fft.fft(x)) / 9",
    "x = x.copy(); x[1:-1] = (x[2:] + x[:-2]) / 2",
]
WINDOWS = [
    "x = ndimage.gaussian_filter(x, {w} / 6)",
    "x = ndimage.gaussian_laplace(x, 1)",
    "x = ndimage.uniform_filter(x, {w})",
    "x = ndimage.median_filter(x, 3)",
    "x = windows(x, {w}).mean(axis=-1)",
    "x = windows(x, {w}).std(axis=-1)",
    "x = windows(x, {w}) @ np.hanning({w}) / {w}",
]
LOOPS = [
    "for _ in range({n}):\n    {plain}",
    "x = x.copy()\nfor i in range(1, min(len(x), 4 * {n})):\n    x[i] = 0.5 * (x[i - 1] + x[i])",
    "x = x.copy()\nfor i in range(len(x)):\n    x[i] = x[i] - np.max(x[i])",
]
BRANCHES = [
    "if x.max() < 1e30:\n    return x\n{any}",
    "if np.isnan(x).any():\n    {any}",
    "for _ in range({n}):\n    {plain}\n    if abs(x).max() < 1e30:\n        break",
]
OF_SERIES = [
    "x = x - np.percentile(x[DRAWS[: 5 * {n}, : len(x)] % len(x)].mean(axis=1), 95)",
    "x = x + np.sign(x[:, None] - x[None, :]).mean()",
    "x = x + np.median(x[:, None] - x[None, :24])",
    "x = np.convolve(x, np.ones({w}) / {w}, 'same')",
]
DRAWS = np.random.default_rng(0).integers(1000, size=(200, 400))
CHUNK_LENGTH_MIN = 12


def windows(x: Any, width: int) -> Any:
    margins = [(0, 0)] * (x.ndim - 1) + [(width // 2, width // 2)]
    return sliding_window_view(np.pad(x, margins, "edge"), width, -1)


class Program(NamedTuple):
    """A function, how it is applied to an array, and how many times in succession."""

    source: str
    call: str  # "blocks", "series", or the boundary of map_overlap
    shape: tuple[int, ...]
    chunks: tuple[int, ...]
    repeats: int

    def applied(self, da: Any, values: Any) -> Any:
        path, names = f"<program {hash(self.source)}>", {"ndimage": ndimage, **globals()}
        linecache.cache[path] = len(self.source), None, self.source.splitlines(True), path
        exec(compile(self.source, path, "exec"), names)
        function, x = names["function"], da.from_array(values, self.chunks, name=False)
        meta = np.empty((0,) * x.ndim)
        for _ in range(self.repeats):
            if self.call == "blocks":
                x = x.map_blocks(function, meta=meta)
            elif self.call == "series":
                x = da.apply_gufunc(function, "(t)->(t)", x, vectorize=True, output_dtypes=float)
            else:
                x = x.map_overlap(function, depth=2, boundary=self.call, meta=meta)
        return x


def _source(draw: random.Random, kinds: list[list[str]]) -> str:
    lines = []
    for _ in range(draw.randint(1, 3)):
        sizes = {"n": draw.choice([2, 8, 30]), "w": draw.choice([3, 9, 31])}
        inner = {"plain": draw.choice(PLAIN), "any": draw.choice(PLAIN + WINDOWS).format(**sizes)}
        lines += draw.choice(draw.choice(kinds)).format(**sizes, **inner).splitlines()
    return "def function(x):\n" + "".join(f"    {line}\n" for line in [*lines, "return x"])


def program(seed: int) -> Program:
    draw = random.Random(seed)
    call = draw.choice(["blocks", "blocks", "series", "none", "reflect"])
    size = draw.choice([10_000, 200_000, 200_000 if call == "series" else 3_000_000])
    if call == "series":
        length = draw.choice([40, 365])
        shape = (size // length, length)
        chunks = (math.ceil(shape[0] / draw.choice([1, 2, 7, 50])), length)
        source = _source(draw, [PLAIN, WINDOWS, LOOPS[:1], BRANCHES, OF_SERIES, OF_SERIES])
    else:
        ndim = draw.choice([2, 2, 3])
        side, count = size ** (1 / ndim), draw.choice([1, 9, 60, 2000]) ** (1 / ndim)
        length = max(CHUNK_LENGTH_MIN, round(side / count))
        shape = (round(side / length) * length + draw.choice([0, length // 2]),) * ndim
        chunks, source = (length,) * ndim, _source(draw, [PLAIN, WINDOWS, LOOPS, BRANCHES])
    return Program(source, call, shape, chunks, draw.choice([1, 40]) if size == 10_000 else 1)
