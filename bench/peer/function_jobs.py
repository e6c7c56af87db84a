# SPDX-License-Identifier: Apache-2.0
"""Applies the functions of function_programs.py as tessera-bench asks (bench/suite_functions.c).

A job names the library. SIZE is the number of elements of `a`, and the other arrays grow with it. A
time includes building the expression. The first result of a row is compared with NumPy's.
"""

import functools
import math
import os
import re
import time
import warnings

import code_paths
from peer import (
    IS_TESSERA,
    JOB,
    SIZE,
    THREADS,
    assert_same,
    find_built_package,
    need,
    serve_sources,
    timed,
)

np, programs = need("numpy", "function_programs")
SIDE = math.isqrt(SIZE) // 16 * 16


def with_gaps(values):
    values[values < 0.05] = np.nan
    return values


# What makes each array, and its number of chunks along each axis.
ARRAYS = {
    **dict.fromkeys("ab", (lambda rng: rng.random((SIDE, SIDE)), (4, 4))),
    **dict.fromkeys("fg", (lambda rng: rng.random((SIDE, SIDE), "f4"), (4, 4))),
    **dict.fromkeys("rs", (lambda rng: rng.random((SIDE, SIDE)), (16, 1))),
    "t": (lambda rng: rng.random((256, SIDE // 16, SIDE // 16), "f4"), (1, 2, 5)),
    "gaps": (lambda rng: with_gaps(rng.random((256, SIDE // 16, SIDE // 16), "f4")), (1, 2, 5)),
    "k": (lambda rng: rng.integers(0, 4096, (SIDE, SIDE), "u2"), (4, 4)),
    "img": (lambda rng: rng.integers(0, 256, (SIDE // 2, SIDE, 3), "u1"), (2, 4, 1)),
}


@functools.lru_cache(4)
def values(name):
    return ARRAYS[name][0](np.random.default_rng(list(ARRAYS).index(name)))


def chunk_shape(name):
    pairs = zip(values(name).shape, ARRAYS[name][1], strict=True)
    return tuple(-(-n // count) for n, count in pairs)


class Eager:
    """NumPy calls a function on the whole array, unless it depends on the chunks."""

    def mapped(self, function, *names, **_):
        return function(*map(values, names))

    def rows(self, function, *names):
        return self.mapped(function, *names)

    def blocks(self, function, name):
        x, shape, out = values(name), chunk_shape(name), None
        for index in np.ndindex(ARRAYS[name][1]):
            key = tuple(slice(i * n, (i + 1) * n) for i, n in zip(index, shape, strict=True))
            block = function(x[key])
            out = np.empty(x.shape, block.dtype) if out is None else out
            out[key] = block
        return out

    def overlap(self, function, name, boundary):
        if boundary == "none":
            return function(values(name))
        mode = {"periodic": "wrap", "reflect": "symmetric"}[boundary]
        return function(np.pad(values(name), 1, mode))[1:-1, 1:-1]


class Lazy:
    def __init__(self, xp):
        self.xp = xp

    def array(self, name):
        return self.xp.from_array(values(name), chunk_shape(name), name=False)

    def dtype(self, function, *names):
        return function(*(values(name)[:8, :8] for name in names)).dtype

    def mapped(self, function, *names, shrink=1, **options):
        if shrink > 1:
            options["chunks"] = tuple(n // shrink for n in chunk_shape(names[0]))
        dtype = self.dtype(function, *names)
        return self.xp.map_blocks(function, *map(self.array, names), dtype=dtype, **options)

    blocks = mapped

    def rows(self, function, *names):
        signature, dtype = ",".join(["(i)"] * len(names)) + "->()", self.dtype(function, *names)
        arrays = map(self.array, names)
        return self.xp.apply_gufunc(function, signature, *arrays, output_dtypes=dtype)

    def overlap(self, function, name, boundary):
        dtype = self.dtype(function, name)
        return self.array(name).map_overlap(function, depth=1, boundary=boundary, dtype=dtype)


def evaluated(library, source):
    calls = {name: getattr(library, name) for name in ("mapped", "rows", "blocks", "overlap")}
    return eval(source, vars(programs) | calls | {name: name for name in ARRAYS})


class Runner:
    def __init__(self, library):
        self.library, self.source, self.first = library, None, 0

    def run(self, source):
        result = evaluated(self.library, source)
        return result.compute() if hasattr(result, "compute") else result

    def __call__(self, source):
        if source != self.source:
            for name in ARRAYS.keys() & re.findall(r"\w+", source):
                values(name)
            start = time.perf_counter()
            result = self.run(source)
            self.source, self.first = source, time.perf_counter() - start
            if isinstance(self.library, Lazy):
                assert_same(result, evaluated(Eager(), source))
            return f"{self.first} first={self.first}s"
        return f"{timed(lambda: self.run(source))} first={self.first}s"


def main():
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
    os.environ.pop("TESSERA_SCHEDULER", None)
    warnings.simplefilter("ignore")
    if IS_TESSERA:
        find_built_package()
    library = JOB.partition("-")[0]
    runner = Runner(Eager() if library == "numpy" else Lazy(need(f"{library}.array")))
    code_paths.watch_functions()
    serve_sources(runner)


if __name__ == "__main__":
    main()
