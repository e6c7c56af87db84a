# SPDX-License-Identifier: Apache-2.0
"""The special functions have the values and dtypes of scipy.special."""

import itertools
import math
import re

import numpy as np
import pytest
import scipy.special
import tessera.array as da

OF_TWO = ["beta", "betaln", "xlogy", "xlog1py"]
OF_AXES = ["softmax", "log_softmax", "logsumexp"]
OF_ONE = sorted({*da.special.__all__} - {*OF_TWO, *OF_AXES})
POINTS = [0.0, 0.5, 1, 1.5, 2, 3, 7.5, 14, 27, 40, 172, 200.5, 201.5, 1e-30, 1e30, np.inf]
POINTS = np.array([*POINTS, *np.negative(POINTS), np.nan])

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


def check(made, want, ulps, floor=0):
    """`floor` is the magnitude below which the error is absolute."""
    found, info = np.asarray(made.compute()), np.finfo(want.dtype)
    np.testing.assert_allclose(
        found, want, ulps * info.eps, max(ulps * info.eps * floor, info.tiny), strict=True
    )
    is_zero = (want == 0) & (found == 0)
    np.testing.assert_array_equal(np.signbit(found[is_zero]), np.signbit(want[is_zero]))


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("name", OF_ONE)
def test_functions_of_one_operand(name, dtype):
    rng = np.random.default_rng(0)
    ours, theirs = getattr(da.special, name), getattr(scipy.special, name)
    near = np.concatenate([rng.uniform(-1, 2, 2000), rng.uniform(-3, 3, 500)]).astype(dtype)
    wide = 10 ** rng.uniform(-300, 300, 500)
    far = np.concatenate([rng.uniform(-40, 40, 2000), rng.uniform(-200, 200, 500), wide, POINTS])
    floor = name in ("gammaln", "psi", "digamma")
    # SciPy's digamma loses digits just above the negative integers.
    near = near[~((near < 0) & (near % 1 < 0.1))] if name in ("psi", "digamma") else near
    check(ours(da.from_array(near, 333)), theirs(near), 24, floor)
    # SciPy's error in the tails grows with the square of the argument.
    far = far.astype(dtype)
    far = far[~((far < 0) & (far % 1 > 0) & (far % 1 < 0.01))]
    check(ours(da.from_array(far, 333)), theirs(far), 2000 if dtype == "f8" else 4, floor)


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("name", OF_TWO)
def test_functions_of_two_operands(name, dtype):
    points = POINTS[~(np.isfinite(POINTS) & ((abs(POINTS) > 100) | (abs(POINTS) == 1e-30)))]
    a = np.concatenate([points, np.random.default_rng(0).uniform(-9, 60, 60)]).astype(dtype)
    made = getattr(da.special, name)(da.from_array(a[:, None], 17), a)
    check(
        made,
        getattr(scipy.special, name)(a[:, None], a),
        1e4 if dtype == "f8" else 4,
        name == "betaln",
    )


def test_exact_values():
    whole = np.arange(1, 24)
    assert da.special.gamma(whole).compute().tolist() == [math.factorial(n - 1) for n in whole]
    assert da.special.gammaln([1, 2]).compute().tolist() == [0, 0]
    large = 10.0 ** np.arange(0, 300, 0.5)
    check(da.special.beta(large, 1), 1 / large, 64)
    check(da.special.betaln(2, large), -np.log(large) - np.log1p(large), 4)


def test_a_result_does_not_depend_on_its_neighbours():
    a = np.random.default_rng(0).permutation([*POINTS, *np.linspace(-9, 9, 31)])
    for name in [*OF_ONE, "beta", "betaln"]:
        operands = [a, a[::-1]][: 1 + (name in OF_TWO)]
        together = getattr(da.special, name)(*operands).compute()
        apart = getattr(da.special, name)(*(np.repeat(x, 8) for x in operands)).compute()
        assert together.tobytes() == apart[::8].tobytes(), name


@pytest.mark.parametrize("name", ["erf", "ndtri", "psi", "expit", "beta", "xlogy"])
def test_scipys_ufuncs_run_in_the_engine_with_their_dtypes(name):
    ufunc = getattr(scipy.special, name)
    others = (
        [(2,), (0.5,), (True,), (np.float32(2),), (np.ones(3, "i1"),)] if ufunc.nin == 2 else [()]
    )
    for dtype, rest in itertools.product("?bHiLefd", others):
        a = np.array([0.25, 1, 2]).astype(dtype)
        # Since 1.18, SciPy computes small integers in float32, whereas `da.special` keeps its rule.
        operands = [np.asarray(x) for x in (a, *rest)]
        typed = [np.asarray(x) for x in (a, *rest) if type(x) not in (bool, int, float)]
        is_short = all(x.dtype == "f4" for x in typed) or (name == "ndtri" and dtype in "?bHe")
        own = ufunc(*(x.astype("f4" if is_short else "f8") for x in operands))
        for function, want in (ufunc, ufunc(a, *rest)), (getattr(da.special, name), own):
            made = function(da.from_array(a, 2), *rest)
            check(made, want, 8)
            assert not re.search(r"^%\d+ +call", str(made.explain()), re.M)


def test_other_kinds_of_arrays():
    a = np.linspace(-2, 2, 9)
    x = da.from_array(a, 4)
    check(scipy.special.erf(x + 1j).real, scipy.special.erf(a + 1j).real, 0)
    check(scipy.special.erf(x, dtype="f4"), scipy.special.erf(a, dtype="f4"), 0)
    for erf in scipy.special.erf, da.special.erf:
        check(erf(x[x > 0]), scipy.special.erf(a[a > 0]), 4)
        assert erf(da.ma.masked_less(x, 0)).compute().mask.tolist() == (a < 0).tolist()
    for function in da.special.erf, da.special.softplus, da.special.softmax, da.special.logsumexp:
        with pytest.raises(TypeError, match="complex"):
            function(x + 1j)


@pytest.mark.parametrize("name", OF_AXES)
def test_functions_along_axes(name):
    a = np.random.default_rng(0).normal(0, 300, (7, 5, 4))
    a[0, 0], a[1, 1, 1], a[2, 2, 2], a[3, 3], a[4, 4] = (
        -np.inf,
        np.inf,
        np.nan,
        5,
        [0, -50, -60, -70],
    )
    for data, axis in itertools.product((a, a.astype("f4"), a[5:].astype(int)), (None, -1, (0, 1))):
        made = getattr(da.special, name)(da.from_array(data, 3), axis)
        check(made, np.asarray(getattr(scipy.special, name)(data, axis)), 8, name == "log_softmax")


def test_logsumexp_keeps_axes_and_takes_empty_ones():
    made = da.special.logsumexp(da.ones((2, 0)), 1, keepdims=True)
    assert made.compute().tolist() == [[-np.inf]] * 2
    check(da.special.logsumexp(da.zeros((2, 3)), 0, keepdims=True), np.full((1, 3), np.log(2)), 1)
