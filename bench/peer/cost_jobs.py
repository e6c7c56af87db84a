# SPDX-License-Identifier: Apache-2.0
"""Computes SIZE programs of cost_programs.py with and without translation (bench/suite_functions.c).

Each compute is the first of its function, in a process of its own. The result is the largest share
of a bound that any program takes: 1.2 times the time without translation plus 50 ms, or twice the
growth of memory plus 32 MB.
"""

import multiprocessing
import re
import statistics
import time
import warnings
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

from peer import SIZE, find_built_package, need, serve

np, programs = need("numpy", "cost_programs")
RUNS = 3  # of which the best counts


class Cost(NamedTuple):
    seconds: float
    growth_bytes: int
    is_translated: bool


def status_bytes(name: str) -> int:
    return int(re.findall(rf"{name}:\s*(\d+)", Path("/proc/self/status").read_text())[0]) << 10


def measure(seed: int, translates: bool) -> Cost:
    tessera, da = need("tessera", "tessera.array")
    program = programs.program(seed)
    da.ones(4, chunks=2).map_blocks(lambda block: block + 1).compute()  # for the imports
    x = program.applied(da, np.random.default_rng(seed).random(program.shape))
    with tessera.config.set({"optimization.translate": translates}):
        Path("/proc/self/clear_refs").write_text("5")
        before, start = status_bytes("VmRSS"), time.perf_counter()
        x.compute()
        seconds, growth = time.perf_counter() - start, status_bytes("VmHWM") - before
        return Cost(seconds, growth, "is translated" in x.explain())


def best(seed: int, translates: bool) -> Cost:
    runs = []
    for _ in range(RUNS):
        with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
            runs.append(pool.submit(measure, seed, translates).result())
    return Cost(*map(min, zip(*runs, strict=True)))


def summary() -> str:
    pairs = [(best(seed, True), best(seed, False)) for seed in range(SIZE)]
    times = [on.seconds / (1.2 * off.seconds + 0.05) for on, off in pairs]
    memories = [on.growth_bytes / (2 * off.growth_bytes + 32e6) for on, off in pairs]
    gains = [off.seconds / on.seconds for on, off in pairs if on.is_translated]
    beyond = sum(max(shares) > 1 for shares in zip(times, memories, strict=True))
    return (
        f"{max(*times, *memories)} time={max(times)} memory={max(memories)} beyond={beyond} "
        f"translated={len(gains)} median={statistics.median(gains or [1])} "
        f"slowest={times.index(max(times))}"
    )


def main() -> None:
    warnings.simplefilter("ignore")
    find_built_package()
    need("tessera.array")
    serve(summary)


if __name__ == "__main__":
    main()
