# SPDX-License-Identifier: Apache-2.0
"""Idle threads share large tasks. Results equal NumPy's, with the same bits for any threads."""

import contextlib
import random

import numpy as np
import pytest
import tessera
import tessera.array as da
from tessera import _core
from tessera._runtime import sessions
from tessera.distributed import Client

DTYPES = ["f8", "f8", "f8", "f4", "f4", "c16", "i8", "i4", "u2", "i1", "?"]
SHAPES = [
    (1_100_003,),
    (1031, 1009),
    (3, 400_001),
    (350_001, 3),
    (150, 7001),
    (70_001, 17),
    (9, 130_003),
    (97, 103, 101),
    (2, 700, 751),
    (5, 1, 3, 70_001),
]
REDUCTIONS = ["sum", "mean", "var", "min", "max", "any", "all", "nansum", "nanmean", "nanmax"]


@pytest.fixture(scope="module")
def teams():
    with contextlib.ExitStack() as stack:
        yield [
            stack.enter_context(contextlib.closing(_core.Session("embedded", threads)))
            for threads in (1, 2, 7, 64)
        ]


def values(rng, shape, dtype):
    numbers = np.random.default_rng(rng.getrandbits(32)).random(shape)
    kind = np.dtype(dtype).kind
    scaled = numbers < 0.5 if kind == "b" else numbers * {"f": 1, "c": 1 + 2j}.get(kind, 100)
    return scaled.astype(dtype, order=rng.choice("CCCF"))


def chunked(rng, x):
    """One chunk or a few unequal ones, in the caller's memory or persisted."""
    chunks = [size if rng.random() < 0.6 else rng.randint(size // 3 + 1, size) for size in x.shape]
    lazy = da.from_array(x, tuple(chunks), name=False)
    return lazy if rng.random() < 0.6 else (lazy * x.dtype.type(1)).persist()


def reduce(rng, x):
    if rng.random() < 0.2 and x.dtype.kind != "c":
        return rng.choice([np.argmin, np.argmax])(x, axis=rng.choice([None, *range(x.ndim)]))
    axes = tuple(sorted(rng.sample(range(x.ndim), rng.randint(1, x.ndim))))
    name = rng.choice(REDUCTIONS[:3] if x.dtype.kind == "c" else REDUCTIONS)
    if isinstance(x, np.ndarray) and x.dtype == "f4":  # NumPy adds these less accurately
        x = x.astype("f8")
    return getattr(np, name)(x, axis=axes)


def elementwise(rng, x, y):
    return rng.choice(
        [
            lambda: x,
            lambda: x.T,
            lambda: x * y + x,
            lambda: x[::-1] + y,
            lambda: x.T * y.T,
            lambda: x * y[..., :1] + y[:1],
            lambda: np.where(x.real > y.real, x, y)[..., 1:],
            lambda: np.concatenate([x[..., 1:], y[..., :1]], axis=-1) * y,
        ]
    )()


def stores(rng, x, y):
    return [elementwise(rng, x, y)]


def reductions(rng, x, y):
    return [reduce(rng, elementwise(rng, x, y))]


def sweeps(rng, x, y):
    z = elementwise(rng, x, y)
    return [reduce(rng, z) for _ in range(rng.randint(2, 3))] + [z] * rng.randint(0, 1)


def stencils(rng, x, y):
    x, y = x.real.astype("f8"), y.real.astype("f8")
    is_periodic = rng.random() < 0.5
    for _ in range(rng.randint(2, 8)):
        old = x
        if is_periodic:
            x = 0.25 * (np.roll(x, 1, 0) + np.roll(x, -2, 0) + np.roll(x, 1, -1) + y)
        else:
            x = x.copy()
            x[1:-1] = 0.25 * (x[2:] + x[:-2] + x[1:-1] + y[1:-1])
    results = [x, reduce(rng, abs(x - old)), reduce(rng, x[1:] + x[:-1]), x[1:] + old[:-1]]
    return rng.sample(results, rng.randint(1, 3))


def products(rng, x, y):
    return [x @ y, x @ x.T] if 1 < len(x) < 2000 and rng.random() < 0.4 else [x @ y]


PRODUCTS = [
    (701, 530, 649),
    (2100, 70, 1003),
    (130, 9001, 131),
    (1100, 801, 290),
    (2003, 1001, 1),
    (1, 1001, 2003),
    (90_001, 19, 1),
    (1, 19, 90_001),
    (50_001, 21, 33),
    (200_001, 3, 3),
]


def case(program, seed):
    """Returns NumPy's results, and a function that computes Tessera's in the current session."""
    rng = random.Random(f"{program.__name__} {seed}")
    m, k, n = PRODUCTS[seed % len(PRODUCTS)]
    shapes = [(m, k), (k, n)] if program is products else [SHAPES[seed % len(SHAPES)]] * 2
    dtype = rng.choice(DTYPES[:6] if program is products and m * k * n > 1e8 else DTYPES)
    inputs = [values(rng, shape, dtype) for shape in shapes]

    def compute():
        chunking = random.Random(-seed)
        return tessera.compute(
            *program(random.Random(seed), *[chunked(chunking, x) for x in inputs])
        )

    return program(random.Random(seed), *inputs), compute


def bits(results):
    return [hash(np.asarray(result).tobytes()) for result in results]


def in_each(teams, compute):
    for session in teams:
        with sessions.using(session):
            results = compute()
        yield results


PROGRAMS = [stores, reductions, sweeps, stencils, products]


@pytest.mark.parametrize("seed", range(60))
@pytest.mark.parametrize("program", PROGRAMS)
@pytest.mark.sample(15)
def test_random_programs_have_the_same_bits_for_any_threads(teams, program, seed):
    expected, compute = case(program, seed)

    first, *others = in_each(teams, compute)

    for result, wanted in zip(first, expected, strict=True):
        tolerance = {"float32": 1e-4, "float64": 1e-9, "complex128": 1e-9}.get(result.dtype.name, 0)
        np.testing.assert_allclose(result, wanted, rtol=tolerance, atol=tolerance / 100)
    assert [bits(results) for results in others] == [bits(first)] * 3


@pytest.mark.sample(6)
@pytest.mark.parametrize("seed", range(30))
def test_fusion_keeps_the_bits_of_partial_reductions(teams, seed):
    _, compute = case(stencils, seed)
    with sessions.using(teams[2]):
        fused = compute()
        with tessera.config.set({"optimization.disable": ["bands"]}):
            assert bits(compute()) == bits(fused)


@pytest.mark.parametrize(
    ("shape", "chunks", "axis"),
    [
        ((1500, 1001), -1, 0),
        ((40, 30_001), -1, 0),
        ((3, 500, 700), -1, (0, 1)),
        ((9100, 700), (140, 700), 0),
    ],
)
def test_sums_of_random_numbers_have_the_same_bits_for_any_threads(teams, shape, chunks, axis):
    def draw():
        return da.random.default_rng(5).normal(size=shape, chunks=chunks)

    first, *others = in_each(teams, lambda: draw().sum(axis=axis).compute())

    np.testing.assert_allclose(first, draw().compute().sum(axis=axis), atol=1e-10)
    assert bits(others) == bits([first]) * 3


def test_the_first_extreme_and_the_first_nan_win_across_sections(teams):
    x = np.zeros((3, 500_000))
    x[0, 499_000] = x[1, 7] = x[2, 250_000] = 1
    y = np.where(x == 1, np.nan, x)

    def compute():
        return [int(da.from_array(z, -1, name=False).argmax()) for z in (x, y)]

    assert list(in_each(teams, compute)) == [[499_000] * 2] * 4


def test_a_worker_of_many_threads_has_the_bits_of_one_thread(teams, rounds):
    computes = [case(program, seed)[1] for program in PROGRAMS for seed in range(rounds(12))]
    with sessions.using(teams[0]):
        expected = [bits(compute()) for compute in computes]

    with Client(n_workers=1, threads_per_worker=64, dashboard_address=None):
        assert [bits(compute()) for compute in computes] == expected


def test_the_buffers_of_products_leave_memory_to_a_worker_of_many_threads():
    x = np.random.default_rng(0).integers(-9, 9, (1500, 1500)).astype(float)

    with Client(n_workers=1, threads_per_worker=64, memory_limit="400MB", dashboard_address=None):
        for chunks in (-1, (100, -1)):
            lazy = da.from_array(x, chunks)
            np.testing.assert_array_equal((lazy[:600] @ lazy.T).compute(), x[:600] @ x.T)
        np.testing.assert_array_equal((da.from_array(x, -1) + 2).compute(), x + 2)
