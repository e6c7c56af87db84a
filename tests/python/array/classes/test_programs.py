# SPDX-License-Identifier: Apache-2.0
"""Random programs, which NumPy runs too. A failure shrinks to the shortest program that still fails.

The examples are the same in every run. TESSERA_EXAMPLES=100000 tries others, by chance, that many.
"""

import math
import os

import numpy as np
import tessera.array as da
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

WANTED = int(os.environ.get("TESSERA_EXAMPLES", "0"))
DTYPES = ("int32", "int64", "float32", "float64", "bool", "uint8")

# Steps of an array, one of its axes and a small number.
ALONG = {
    "concatenate": lambda xp, x, axis, n: xp.concatenate([x, xp.flip(x, axis)], axis),
    "stack": lambda xp, x, axis, n: xp.stack([x, x * x], axis),
    "reshape": lambda xp, x, axis, n: x.reshape(math.prod(x.shape[:axis]), *x.shape[axis:][::-1]),
    "roll": lambda xp, x, axis, n: xp.roll(x, n, axis),
    "repeat": lambda xp, x, axis, n: xp.repeat(x, n % 3, axis),
    "take": lambda xp, x, axis, n: xp.take(x, np.arange(x.shape[axis]) // (n + 1), axis),
    "pad": lambda xp, x, axis, n: xp.pad(x, (n % 2, 1)),
    "cumsum": lambda xp, x, axis, n: xp.cumsum(x, axis),
    "sort": lambda xp, x, axis, n: xp.sort(x, axis),
    "select": lambda xp, x, axis, n: x[x > n + 0.123],
    "overlap": lambda xp, x, axis, n: (
        x + x if xp is np else x.map_overlap(lambda b: b + b, {axis: n})
    ),
}


@st.composite
def sources(draw):
    """An array of small whole numbers, cut anyhow."""
    shape = tuple(draw(st.lists(st.integers(0, 5), min_size=0, max_size=3)))
    seed = draw(st.integers(0, 99))
    dtype = draw(st.sampled_from(DTYPES))
    data = np.random.default_rng(seed).integers(0, 7, shape).astype(dtype)
    chunks = tuple(draw(st.integers(1, 6)) for _ in shape)
    return ("source", data, chunks)


def steps(programs):
    """One operation more on programs, as a tuple with its name first."""
    axis = st.integers(0, 2)
    number = st.integers(0, 4)
    return st.one_of(
        st.tuples(st.sampled_from(["add", "multiply", "minimum", "maximum"]), programs, programs),
        st.tuples(st.sampled_from(["less", "equal"]), programs, number),
        st.tuples(st.just("where"), programs, programs, number),
        st.tuples(st.sampled_from(["sum", "max", "any", "mean"]), programs, axis, st.booleans()),
        st.tuples(st.just("slice"), programs, axis, number, st.sampled_from([1, 2, -1, -2])),
        *(st.tuples(st.just(name), programs, axis, number) for name in ALONG),
        st.tuples(st.just("transpose"), programs),
        st.tuples(st.just("rechunk"), programs, st.integers(1, 6)),
        st.tuples(st.just("persist"), programs),
    )


def run(xp, program):
    """The program's array, by NumPy or by Tessera. What neither can do is left out."""
    name, *arguments = program
    if name == "source":
        return arguments[0] if xp is np else da.from_array(arguments[0], chunks=arguments[1])
    x, *rest = [run(xp, one) if isinstance(one, tuple) else one for one in arguments]
    if name in ("rechunk", "persist"):
        return x if xp is np else x.rechunk(*rest) if name == "rechunk" else x.persist()
    if name in ALONG:
        return ALONG[name](xp, x, rest[0] % x.ndim, rest[1]) if x.ndim > 0 else x
    if name == "transpose":
        return x.T
    if name == "slice":
        axis, start, step = rest
        return x[(slice(None),) * axis + (slice(start if step > 0 else None, None, step),)]
    if name in ("sum", "max", "any", "mean"):
        if rest[0] >= x.ndim or (name == "max" and x.size == 0):
            raise IndexError("an axis of no array, or the largest of nothing")
        return getattr(xp, name)(x, axis=rest[0], keepdims=rest[1])
    if name == "where":
        return xp.where(x, *rest)
    return getattr(xp, name)(x, *rest)


programs = st.recursive(sources(), steps, max_leaves=6)


@settings(
    max_examples=WANTED or 50,
    derandomize=WANTED == 0,
    deadline=None,
    database=None,
    suppress_health_check=list(HealthCheck),
)
@given(programs)
def test_a_program_gives_what_numpy_gives(program):
    with np.errstate(all="ignore"):
        try:
            want = np.asarray(run(np, program))
        except (ValueError, IndexError, TypeError) as error:
            wrong = type(error)
        else:
            wrong = None
    if wrong is not None:
        try:
            run(da, program)
        except ValueError, IndexError, TypeError:
            return
        raise AssertionError(f"NumPy refuses this with {wrong.__name__}")
    got = run(da, program)
    assert got.shape == want.shape and got.dtype == want.dtype
    np.testing.assert_allclose(np.asarray(got.compute()), want, rtol=1e-5)
