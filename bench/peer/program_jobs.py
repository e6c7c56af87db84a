# SPDX-License-Identifier: Apache-2.0
"""Runs the calls that tessera-bench sends for bench/suite_programs.c and bench/suite_solvers.c.

A job names the library and the suite. SIZE is the length of `u`, and the other arrays grow with it.
A number in a call is the length of a loop, which is cut short at the quick size. Tessera's time
includes building and planning the expression. The times of JAX and Numba exclude compilation.
They run the function of the same name in jax_programs.py, numba_programs.py or numba_solvers.py.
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
    shared_room,
    timed,
    wait_until_idle,
)

PROGRAMS = "solver_programs" if JOB.endswith("solvers") else "numerical_programs"
NUMBA_PROGRAMS = "numba_solvers" if JOB.endswith("solvers") else "numba_programs"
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
            xp.from_array(x, (math.ceil(len(x) / ARRAYS[name][1]), *x.shape[1:]), copy=False)
            for name, x in arrays.items()
        )
        return with_module(program, xp)(*lazy, *numbers).compute()

    return run


def prepare_jax(jax, program, arrays, numbers):
    jax.config.update("jax_platforms", "cpu")
    jax.config.update("jax_enable_x64", True)
    inputs = [jax.numpy.asarray(x) for x in arrays.values()]
    function = getattr(need("jax_programs"), program.__name__, with_module(program, jax.numpy))
    compiled = jax.jit(lambda *xs: function(*xs, *numbers)).lower(*inputs).compile()
    return lambda: compiled(*inputs).block_until_ready()


def prepare_numba(loops, program, arrays, numbers):
    function = getattr(loops, program.__name__)
    return lambda: function(*arrays.values(), *numbers)


LIBRARIES = {
    "tessera": ("tessera.array", prepare_tessera),
    "numpy": ("numpy", prepare_numpy),
    "jax": ("jax", prepare_jax),
    "numba": (NUMBA_PROGRAMS, prepare_numba),
}


class Runner:
    def __init__(self, module, prepare):
        self.np, self.programs, self.library = need("numpy", PROGRAMS, module)
        self.prepare = prepare
        self.source, self.run, self.first = None, None, 0

    def expected(self, source, compute):
        """Return NumPy's result, which the first contestant computes and saves for the others."""
        path = shared_room("programs", lambda room: None) / f"{source}.npy"
        if not path.exists():
            for previous in path.parent.iterdir():
                previous.unlink()
            self.np.save(path, compute())
        return self.np.load(path)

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
            assert_same(result, self.expected(source, lambda: program(*arrays.values(), *numbers)))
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
