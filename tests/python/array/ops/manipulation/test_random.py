# SPDX-License-Identifier: Apache-2.0
"""Every law against NumPy's generator, by the distance of Kolmogorov and Smirnov and two moments.
Seeds are fixed; a right law would fail one comparison for one seed in ten thousand."""

import copy
import hashlib
import itertools
import os
import pickle

import numpy as np
import pytest
import tessera.array as da
from grids import GRIDS
from tessera.distributed import Client

COUNT = int(os.environ.get("TESSERA_TEST_VARIATES", "60000"))

# Parameters on both sides of each change of algorithm, and last some that are not allowed.
LAWS = {
    "beta": [(2, 5), (0.5, 0.3), (0.02, 0.09), (0, 1)],
    "binomial": [
        (9, 0.3),
        (20, 0.5),
        (500, 0.9),
        (10**15, 0.4),
        (10**12, 3e-12),
        (4, 1),
        (2.5, 0.5),
    ],
    "chisquare": [(1,), (7.5,), (0,)],
    "exponential": [(2.5,), (-1,)],
    "f": [(3, 12), (3, 0)],
    "gamma": [(0.1, 2), (1, 1), (3.5, 0.5), (1e9, 1), (0, 1), (-1, 1)],
    "geometric": [(0.3,), (1e-9,), (1,), (0,)],
    "gumbel": [(1, 2), (1, -2)],
    "hypergeometric": [
        (7, 5, 4),
        (70, 50, 90),
        (21, 10**4, 30),
        (10**8, 10**7, 10**6),
        (0, 5, 5),
        (2, 2, 5),
    ],
    "laplace": [(1, 2), (np.inf, 1)],
    "logistic": [(1, 2), (np.nan, 1)],
    "lognormal": [(1, 0.5), (1, -1)],
    "logseries": [(0.4,), (0.999,), (1,)],
    "negative_binomial": [(0.5, 0.4), (30, 0.2), (3, 1), (3, 0)],
    "noncentral_chisquare": [(0.5, 3), (1, 2), (4, 40), (1, -1)],
    "noncentral_f": [(3, 14, 2), (0, 1, 1)],
    "normal": [(1, 2), (1, -2)],
    "pareto": [(6,), (0,)],
    "poisson": [(0.2,), (9.9,), (10,), (300,), (1e10,), (0,), (1e19,)],
    "power": [(0.4,), (0,)],
    "rayleigh": [(2,), (-1,)],
    "standard_gamma": [(2,), (-2,)],
    "standard_t": [(1,), (9,), (0,)],
    "triangular": [(-1, 0, 3), (0, 0, 1), (0, 2, 1)],
    "uniform": [(-1, 3), (3, -1)],
    "vonmises": [(2.5, 1), (0, 0), (-9, 500), (0, 1e12), (0, -1)],
    "wald": [(2, 3), (1, 0.01), (0, 1)],
    "weibull": [(1.7,), (0,), (-1,)],
    "zipf": [(1.3,), (6,), (1,)],
    "integers": [(-3, 8), (0, 3 * 2**51), (3, 3)],
}
NORMAL = [1, -2, 0], [[2, 1, 3], [1, 1, 2], [3, 2, 5]]  # singular
VECTORS = [
    ("dirichlet", ([0.5, 2, 0, 7],)),
    ("multinomial", (70, [0.1, 0, 0.6, 0.3])),
    ("multivariate_hypergeometric", ([40, 0, 3, 90], 50)),
]


def check_law(got, want):
    assert got.dtype == want.dtype and got.shape == want.shape
    both = np.sort([got, want]).astype(float)
    points = both[:, :: len(got) // 1000].ravel()
    below = [np.searchsorted(x, points, "right") for x in both]
    assert abs(below[0] - below[1]).max() < 2.3 * np.sqrt(2 * len(got))
    for moment in (both - both.mean(), (both - both.mean()) ** 2):
        assert np.ptp(moment.mean(1)) <= 4.5 * np.sqrt(moment.var(1).sum() / len(got))


def draw(name, *parameters, **options):
    return getattr(da.random.default_rng(7), name)(*parameters, **options)


def numpy_draw(name, *parameters):
    return getattr(np.random.default_rng(8), name)(*parameters, size=COUNT)


@pytest.mark.parametrize("name", LAWS)
def test_law_is_numpys_with_numbers_and_with_arrays(name):
    cases = LAWS[name][:-1]
    columns = [da.from_array(np.array(x), 2) for x in zip(*cases, strict=True)]
    mixed = draw(name, *columns, size=(COUNT, len(cases))).compute()
    for parameters, column in zip(cases, mixed.T, strict=True):
        want = numpy_draw(name, *parameters)
        got = draw(name, *parameters, size=COUNT).compute()
        check_law(got, want)
        check_law(column, want)
        check_law(np.diff(got)[::2], np.diff(want)[::2])  # neighbours are independent


@pytest.mark.parametrize("name", ["standard_cauchy", "standard_exponential", "random"])
def test_law_without_parameters_is_numpys(name):
    check_law(draw(name, size=COUNT).compute(), numpy_draw(name))


@pytest.mark.parametrize(("name", "parameters"), [*VECTORS, ("multivariate_normal", NORMAL)])
def test_vectors_are_numpys(name, parameters):
    got, want = draw(name, *parameters, size=COUNT).compute(), numpy_draw(name, *parameters)
    for i, k in itertools.combinations_with_replacement(range(want.shape[1]), 2):
        check_law(got[:, i] + 2 * got[:, k], want[:, i] + 2 * want[:, k])


@pytest.mark.parametrize(
    ("name", "parameters"), [*((name, cases[0]) for name, cases in LAWS.items()), *VECTORS]
)
def test_elements_follow_from_their_index(name, parameters):
    flat = draw(name, *parameters, size=1200).compute()
    for shape, chunks in (*GRIDS, ((400, 3), (399, 1)), ((20, 3, 20), (7, 3, 1))):
        got = draw(name, *parameters, size=shape, chunks=chunks).compute()
        np.testing.assert_array_equal(
            got, flat[: int(np.prod(shape))].reshape(shape + flat.shape[1:])
        )


@pytest.mark.parametrize("name", LAWS)
def test_wrong_numbers_are_refused_at_once_and_wrong_arrays_when_computed(name):
    with pytest.raises(ValueError, match=name.removeprefix("standard_")):
        draw(name, *LAWS[name][-1])
    lazy = draw(name, *zip(LAWS[name][0], LAWS[name][-1], strict=True))
    with pytest.raises(ValueError, match="but the distribution needs"):
        lazy.compute()


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        ("dirichlet", ([0, 0],)),
        ("dirichlet", ([[1, 2]],)),
        ("multinomial", (3, [0.7, 0.7, 0])),
        ("multivariate_normal", ([0, 0], [[1, 2], [2, 1]])),
        ("multivariate_normal", ([0, 0], [[1]])),
        ("multinomial", (-1, [1])),
        ("multivariate_hypergeometric", ([1, 2], 4)),
        ("multivariate_hypergeometric", ([1.5, 2], 1)),
    ],
)
def test_wrong_vectors_are_refused(name, parameters):
    with pytest.raises(ValueError, match=name):
        draw(name, *parameters).compute()


@pytest.mark.parametrize(
    ("low", "high", "dtype"), [(0, 2**64, "u8"), (-5, 2**63, "i8"), (0, 2, "?")]
)
def test_integers_reach_the_ends_of_their_type(low, high, dtype):
    want = np.random.default_rng(1).integers(low, high, COUNT, dtype)
    check_law(draw("integers", low, high, COUNT, dtype).compute(), want)


@pytest.mark.parametrize("bounds", [(0, 257), (0, [256, 257]), ([0, -1], 5)])
def test_integers_beyond_their_type_are_refused(bounds):
    with pytest.raises(ValueError, match="integers"):
        draw("integers", *bounds, dtype="uint8").compute()


def test_short_uniform_floats_stay_below_one():
    got = draw("random", COUNT, "float16").compute()
    assert got.dtype == "float16" and got.max() == 1 - 2**-11 and got.min() == 0


def test_each_array_has_its_own_stream_and_a_seed_repeats_them():
    found = []
    for _ in range(2):
        da.random.seed([1, 2])
        found += [da.random.gamma(2).compute(), da.random.gamma(2).compute()]
    assert found[:2] == found[2:] and found[0] != found[1]


def check_counts(counts, chances):
    """By chi-square, which is within five deviations of its mean."""
    expected = np.sum(counts) * np.asarray(chances)
    freedom = np.size(counts) - 1
    assert abs(((counts - expected) ** 2 / expected).sum() - freedom) < 5 * np.sqrt(2 * freedom)


def test_all_orders_of_few_elements_are_as_likely():
    rng = da.random.default_rng(1)
    orders = [rng.permutation(4).compute() for _ in range(1500)]
    found, counts = np.unique(orders, axis=0, return_counts=True)
    assert list(map(tuple, found)) == list(itertools.permutations(range(4)))
    check_counts(counts, 1 / 24)


@pytest.mark.parametrize("count", [COUNT, 2**63 - 1])
def test_a_long_permutation_has_no_pattern(count):
    got = draw("choice", count, COUNT, replace=False, chunks=7001).compute()
    assert len(np.unique(got)) == COUNT
    digits = got % 10, got // (count // 10)
    for x, y, lag in itertools.product(digits, digits, (1, 2, 256)):
        check_counts(np.bincount(x[lag:] * 10 + y[:-lag]), 1 / 100)


def test_shuffles_and_choices_take_whole_slices():
    data = np.arange(60, dtype="float16").reshape(3, 10, 2)
    x = da.from_array(data, (2, (3, 0, 7), 1))
    chosen = draw("choice", x, (2, 4), axis=1)
    np.testing.assert_array_equal(chosen, data[:, draw("choice", 10, (2, 4)).compute()])
    draw("shuffle", x, -2)
    np.testing.assert_array_equal(x, data[:, draw("permutation", 10).compute()])


def test_choices_follow_their_weights():
    p = np.array([0, 0.1, 0.25, 0, 0.6, 0.05, 0])
    counts = np.bincount(draw("choice", 7, COUNT, p=p).compute(), minlength=7)
    assert not counts[p == 0].any()
    check_counts(counts[p > 0], p[p > 0])
    p = np.arange(COUNT) / np.arange(COUNT).sum()
    got = draw("choice", COUNT, COUNT // 2, False, p).compute()
    want = np.random.default_rng(2).choice(COUNT, COUNT // 2, False, p)
    assert len(np.unique(got)) == len(got)
    for halves in zip(np.split(got, 2), np.split(want, 2), strict=True):
        check_law(*halves)


@pytest.mark.parametrize("replace", [True, False])
def test_choices_do_not_depend_on_cuts(replace):
    weights = np.random.default_rng(3).random(50)
    flat = draw("choice", 50, 24, replace, da.asarray(weights)).compute()
    for shape, chunks in GRIDS:
        got = draw("choice", 50, shape, replace, da.from_array(weights, 7), chunks=chunks)
        np.testing.assert_array_equal(got, flat[: got.size].reshape(shape))


@pytest.mark.parametrize(
    ("text", "arguments"),
    [
        ("cannot be drawn from 0", (0, 1)),
        ("cannot be drawn from 3", (3, 4, False)),
        ("neither an integer", (1.5,)),
        ("add up to 2", (2, 1, True, [1, 1])),
        ("for 3 elements", (3, 1, True, [1, 0])),
        ("negative", (2, 1, True, [2, -1])),
        ("not finite", (2, 1, False, [1, np.nan])),
        ("too few", (2, 2, False, [1, 0])),
    ],
)
def test_wrong_choices_are_refused(text, arguments):
    with pytest.raises(ValueError, match=f"choice.*{text}"):
        draw("choice", *arguments).compute()


def test_normal_vectors_depend_on_cuts_by_rounding_alone():
    flat = draw("multivariate_normal", *NORMAL, 24).compute()
    for shape, chunks in GRIDS:
        got = draw("multivariate_normal", NORMAL[0], da.asarray(NORMAL[1], chunks=2), shape, chunks)
        np.testing.assert_allclose(got, flat[: got.size // 3].reshape(*shape, 3), atol=1e-6)


def test_workers_of_another_instruction_set_make_the_same_bits(monkeypatch):
    cases = [*((name, x) for name in LAWS for x in LAWS[name][:-1]), *VECTORS]
    arrays = [draw(name, *parameters, size=600, chunks=400) for name, parameters in cases]
    arrays.append(draw("permutation", da.sort(arrays[0].astype("float16"))))
    here = [x.tobytes() for x in da.compute(*arrays)]
    monkeypatch.setenv("TESSERA_ISA", "baseline")
    with Client(n_workers=2):
        assert [x.tobytes() for x in da.compute(*arrays)] == here


@pytest.mark.parametrize(
    ("name", "parameters", "digest"),
    [
        ("pareto", (2.5,), "47b4d71f6e31"),
        ("standard_cauchy", (), "c2d71d48c0bf"),
        ("geometric", (3e-15,), "46990831a8d5"),
        ("poisson", (5,), "27c2fecb2065"),
        ("poisson", (9.99,), "04b72fd2994d"),
        ("poisson", (0.01,), "4abfda49e74a"),
        ("poisson", (10,), "529be95daeae"),
        ("poisson", (900,), "cb8bbcabeb9a"),
        ("poisson", (1e6,), "8f1e6d2dbd52"),
        ("binomial", (100, 0.3), "37d1acce789b"),
        ("binomial", (7, 0.6), "0a13742ebefd"),
        ("binomial", (10000, 0.35), "daf93893916c"),
        ("binomial", (1000000, 9e-6), "055a3df9bf06"),
        ("binomial", (5, 1.0), "f4817e39de1b"),
        ("gamma", (1.0,), "139502048d2c"),
        ("gamma", (2.0,), "8ea4a9792ac0"),
        ("gamma", (0.3,), "e67015e31159"),
        ("gamma", (50.0,), "ecf584ff4fd4"),
        ("beta", (2, 3), "a961d49ba866"),
        ("negative_binomial", (4, 0.3), "2efa2e58183f"),
    ],
)
def test_a_seed_keeps_its_numbers(name, parameters, digest):
    """The digests were recorded before the samplers had tables and shortcuts."""
    x = getattr(da.random.default_rng(1), name)(*parameters, size=400_000).compute()
    assert hashlib.sha256(x.tobytes()).hexdigest()[:12] == digest


@pytest.mark.parametrize("kind", [da.random.default_rng, da.random.RandomState])
@pytest.mark.parametrize("copied", [copy.deepcopy, lambda x: pickle.loads(pickle.dumps(x))])
def test_a_copy_of_a_generator_continues_where_it_was(kind, copied):
    untouched, generator = kind(5), kind(5)
    wanted = [untouched.normal(size=4).compute() for _ in range(2)]
    generator.normal(size=4)

    twin = copied(generator)

    for one in twin, generator:
        np.testing.assert_array_equal(one.normal(size=4).compute(), wanted[1])
    assert not np.array_equal(*wanted)
