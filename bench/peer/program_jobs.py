# SPDX-License-Identifier: Apache-2.0
"""Runs the calls that tessera-bench sends for bench/suite_programs.c and bench/suite_solvers.c.

A job names the library and the suite. SIZE is the length of `u`, and the other arrays grow with it.
A number in a call is the length of a loop, which is cut short at the quick size. Tessera's time
includes building and planning the expression. The times of JAX and Numba exclude compilation, and
they are absent from a row whose source they cannot compile.
"""

import math
import os
import re
import time
import types
import warnings

from peer import (
    JOB,
    SIZE,
    THREADS,
    assert_same,
    find_built_package,
    need,
    serve_sources,
    timed,
    wait_until_idle,
)

PROGRAMS = "solver_programs" if JOB.endswith("solvers") else "numerical_programs"
STEPS_MAX = 8 if SIZE <= 10_000 else math.inf
SIDE = math.isqrt(SIZE)
# The shape of each array, and its number of chunks along the first axis.
ARRAYS = {
    **dict.fromkeys("uvw", ((SIZE,), 8)),
    "grid": ((SIDE, SIDE), 4),
    "small": ((SIDE // 10, SIDE // 10), 1),
    "image": ((SIDE // 2, SIDE // 2), 4),
    "points": ((SIZE // 10, 16), 8),
    "bodies": ((SIDE, 3), 4),
    "batch": ((16, SIDE * 32 // 125, SIDE * 32 // 125), 8),
}


def with_module(program, xp):
    return types.FunctionType(program.__code__, {"np": xp})


def prepare_numpy(np, program, arrays, numbers):
    return lambda: program(*arrays.values(), *numbers)


def prepare_tessera(xp, program, arrays, numbers):
    def run():
        lazy = (
            xp.from_array(x, (math.ceil(len(x) / ARRAYS[name][1]), *x.shape[1:]))
            for name, x in arrays.items()
        )
        return with_module(program, xp)(*lazy, *numbers).compute()

    return run


def prepare_jax(jax, program, arrays, numbers):
    jax.config.update("jax_platforms", "cpu")
    jax.config.update("jax_enable_x64", True)
    inputs = [jax.numpy.asarray(x) for x in arrays.values()]
    try:
        traced = jax.jit(lambda *xs: with_module(program, jax.numpy)(*xs, *numbers)).lower(*inputs)
    except TypeError as error:  # its arrays cannot be assigned to
        raise NotImplementedError("JAX cannot trace this source") from error
    compiled = traced.compile()
    return lambda: compiled(*inputs).block_until_ready()


def prepare_numba(numba, program, arrays, numbers):
    inputs = *arrays.values(), *numbers
    try:
        compiled = numba.njit(tuple(map(numba.typeof, inputs)), parallel=JOB.endswith("parallel"))(
            program
        )
    except numba.NumbaError as error:
        raise NotImplementedError("Numba cannot compile this source") from error
    return lambda: compiled(*inputs)


LIBRARIES = {
    "tessera": ("tessera.array", prepare_tessera),
    "numpy": ("numpy", prepare_numpy),
    "jax": ("jax", prepare_jax),
    "numba": ("numba", prepare_numba),
}


class Runner:
    def __init__(self, module, prepare):
        self.np, self.programs, self.library = need("numpy", PROGRAMS, module)
        self.prepare = prepare
        self.source, self.run, self.first = None, None, 0

    def begin(self, source):
        """Compile and run a new program, and check its result."""
        name, *words = re.findall(r"\w+", source)
        program, rng = getattr(self.programs, name), self.np.random.default_rng(0)
        arrays = {word: rng.random(ARRAYS[word][0]) for word in words if word in ARRAYS}
        numbers = [min(int(word), STEPS_MAX) for word in words if word not in ARRAYS]
        start = time.perf_counter()
        run = self.prepare(self.library, program, arrays, numbers)
        result = run()
        self.first = time.perf_counter() - start
        if self.library is not self.np:
            assert_same(result, program(*arrays.values(), *numbers))
        self.source, self.run = source, run
        wait_until_idle()

    def __call__(self, source):
        if source != self.source:
            self.begin(source)
        seconds = timed(self.run)
        wait_until_idle()
        return f"{seconds} first={self.first}s"


def main():
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:THREADS])
    os.environ.pop("TESSERA_SCHEDULER", None)
    warnings.simplefilter("ignore")
    library = JOB.partition("-")[0]
    if library == "tessera":
        find_built_package()
    serve_sources(Runner(*LIBRARIES[library]))


if __name__ == "__main__":
    main()
