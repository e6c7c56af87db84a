# SPDX-License-Identifier: Apache-2.0
"""Evaluates the expressions that tessera-bench sends (bench/expressions.def).

A job names the library, and ends in -cluster if it runs on two worker processes with one thread
each. The arrays are then persisted on the workers beforehand. SIZE is the length of `v`; the other
arrays grow with it. A time includes building the expression and bringing its result to the caller.
The first run of a row gets fresh memory for its result, and is compared with NumPy.
"""

import contextlib
import functools
import math
import os
import re
import time
import warnings

import code_paths
from peer import (
    JOB,
    SIZE,
    THREADS,
    assert_on_workers,
    assert_same,
    find_built_package,
    local_cluster,
    need,
    serve_sources,
    time_limit,
    wait_until_idle,
)

LIBRARY, _, PLACE = JOB.partition("-")
MODULES = {
    "numpy": "numpy",
    "dask": "dask.array",
    "tessera": "tessera.array",
    "frisky": "dask_array",
}
SCALE = SIZE / 16_000_000
PEER_SECONDS_MAX = 20


def scaled(size, power=0.5):
    return 4 * round(size * SCALE**power / 4)


def chunk(size, power=0.5):
    """Larger arrays have more chunks, and smaller ones smaller chunks."""
    return size if SCALE >= 1 else max(math.ceil(size * SCALE**power), 1)


def with_gaps(values):
    values[values < 0.05] = float("nan")
    return values


SIDE, ROWS = scaled(4000), scaled(500_000, 1)
ARRAYS = {
    "a": (lambda rng: rng.random((SIDE, SIDE)), chunk(1000)),
    "b": (lambda rng: rng.random((SIDE, SIDE)), chunk(1000)),
    "v": (lambda rng: rng.random(SIZE), chunk(1_000_000, 1)),
    "k": (lambda rng: rng.integers(0, 1000, SIZE), chunk(1_000_000, 1)),
    "t": (
        lambda rng: with_gaps(rng.random((730, scaled(180), scaled(240)), "f4")),
        (73, 180, 240),
    ),
    "img": (lambda rng: rng.integers(0, 256, (SIDE, SIDE, 3), "u1"), (chunk(1000), chunk(1000), 3)),
    "vol": (
        lambda rng: rng.integers(0, 4096, (128, scaled(512), scaled(512)), "u2"),
        (32, chunk(256), chunk(256)),
    ),
    "p": (lambda rng: rng.random((ROWS, 32)), (chunk(50_000, 1), 32)),
    "xyz": (lambda rng: rng.random((8 * ROWS, 3)), (chunk(500_000, 1), 3)),
    "m": (lambda rng: rng.random((scaled(1500),) * 2), chunk(500)),
    "small": (lambda rng: rng.random((ROWS, 3, 3)), (chunk(50_000, 1), 3, 3)),
    "z": (lambda rng: rng.random((scaled(2048), 2 * scaled(2048))).view("c16"), (chunk(256), -1)),
}


def repeat(count, step, x):
    for _ in range(count):
        x = step(x)
    return x


def opaque_negative(block):
    os.getpid()  # a system call prevents translation
    return -block


class Evaluator:
    def __init__(self, np, xp):
        self.np, self.xp = np, xp
        self.source, self.first = None, 0
        self.reuse = os.environ.get("TESSERA_REUSE_RESULTS", "1")
        self.values = functools.lru_cache(4)(self.make_values)
        self.arrays = functools.lru_cache(4)(self.make_array)
        rng = np.random.default_rng(0)
        self.names = {"np": np, "ndi": need("scipy.ndimage"), "repeat": repeat, "n": SIZE}
        self.names |= {"perm": rng.permutation(SIDE), "idx": rng.integers(0, SIZE, SIZE // 8)}
        self.names |= {"centres": rng.random((16, 32)), "month": np.arange(730) % 365 // 31}
        self.names["opaque_negative"] = opaque_negative

    def make_values(self, name):
        return ARRAYS[name][0](self.np.random.default_rng(1 + list(ARRAYS).index(name)))

    def make_array(self, name):
        x = self.xp.from_array(self.values(name), chunks=ARRAYS[name][1], name=False)
        if PLACE:
            x = x.persist()
            x.sum().compute()  # waits for all chunks
        return x

    def run(self, xp, source):
        """Return the seconds that `xp` takes, and its result."""
        is_lazy = xp is not self.np
        used = ARRAYS.keys() & re.findall(r"\w+", source)
        scope = self.names | {
            name: (self.arrays if is_lazy else self.values)(name) for name in used
        }
        scope |= {"xp": xp, "lazy": is_lazy, "keep": lambda x: x.persist() if is_lazy else x}
        *statements, last = source.split("; ")
        with time_limit(PEER_SECONDS_MAX) if xp is self.xp else contextlib.nullcontext():
            start = time.perf_counter()
            try:
                exec("\n".join(statements), scope)
                result = eval(last, scope)
            except (TypeError, ValueError) as error:  # it has the function, but not for this case
                raise NotImplementedError(error) from error
            result = (
                result.compute()
                if hasattr(result, "compute")
                else self.np.asarray(result, order="C")
            )
            return time.perf_counter() - start, result

    def __call__(self, source):
        os.environ["TESSERA_REUSE_RESULTS"] = self.reuse if source == self.source else "0"
        seconds, result = self.run(self.xp, source)
        if source != self.source:
            self.source, self.first = source, seconds
            if self.xp is not self.np:
                assert_same(result, self.run(self.np, source)[1], is_random="random." in source)
        wait_until_idle()
        return f"{seconds} first={self.first}s"


def main():
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
    os.environ.pop("TESSERA_SCHEDULER", None)
    warnings.simplefilter("ignore")
    if LIBRARY == "tessera":
        find_built_package()
    np, xp = need("numpy", MODULES[LIBRARY])
    code_paths.watch_functions()
    with contextlib.ExitStack() as stack:
        if PLACE:
            stack.enter_context(local_cluster(LIBRARY))
            assert_on_workers(xp)
        evaluator = Evaluator(np, xp)
        if xp is not np:  # Dask imports much on first use
            (xp.from_array(np.ones(4), chunks=2) + 1).sum().compute()
        serve_sources(evaluator)


if __name__ == "__main__":
    main()
