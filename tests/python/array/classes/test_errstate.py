# SPDX-License-Identifier: Apache-2.0
"""Under numpy.errstate, a compute raises FloatingPointError if the same call does so in memory."""

import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_allclose

KINDS = ["divide", "over", "under", "invalid"]
SAMPLES = {
    "plain": [[1.0, 2.0], [3.0, 0.5]],
    "zero": [[0.0, -1.0], [2.0, 1.0]],
    "missing": [[np.nan, 1.0], [np.nan, np.nan]],
    "infinite": [[np.inf, 1.0], [2.0, 3.0]],
    "opposite": [[np.inf, -np.inf], [np.nan, 1.0]],
    "large": [[1.5e308, 1.5e308], [np.nan, 1.0]],
    "small": [[1e-200, 1e-200], [1e-200, 1e-200]],
}
CALLS = {
    "log": np.log,
    "quotient": lambda x: 1 / x,
    "product": lambda x: x * x[0],
    "power": lambda x: x**0.5,
    "of NumPy's array": lambda x: np.array([0.0, 2.0]) * x,
    "where": lambda x: np.sqrt(x, out=np.zeros_like(x), where=x > 0),
    "out": lambda x: np.multiply(y := x.copy(), y, out=y),
    "divmod": lambda x: np.divmod(1, x)[1],
    "integers": lambda x: 1 // (x > 0).astype("i2"),
    "narrower": lambda x: x.astype("f4"),
    "round": lambda x: np.round(x, 2),
    "complex": lambda x: np.exp(x.astype(complex)),
    "sum": lambda x: x.sum(axis=1),
    "nansum": lambda x: np.nansum(x, axis=1),
    "mean": lambda x: np.mean(x, 1),
    "prod": lambda x: x.prod(1),
    "cumsum": lambda x: x.cumsum(1),
    "diff": np.diff,
    "matmul": lambda x: x[:1] @ x[:1].T,
    "gradient": lambda x: np.gradient(x, axis=0),
    "outer": lambda x: np.divide.outer(x, x),
    "reduce": lambda x: np.multiply.reduce(x, 1),
    "max": lambda x: x.max(),
    "function": lambda x: x.map_blocks(np.log) if hasattr(x, "chunks") else np.log(x),
}


@pytest.mark.parametrize("name", CALLS)
def test_a_compute_raises_where_numpy_does(name):
    call = CALLS[name]
    for sample, values in SAMPLES.items():
        for kind in KINDS:
            with np.errstate(all="ignore", **{kind: "raise"}):
                lazy = call(da.from_array(np.array(values), chunks=(2, 1)))
                try:
                    expected = call(np.array(values))
                except FloatingPointError:
                    expected = None
            with np.errstate(all="ignore"):
                if expected is None:
                    with pytest.raises(FloatingPointError, match="encountered in"):
                        lazy.compute()
                        pytest.fail(f"no error of the kind {kind} for {sample}")
                else:
                    assert_allclose(lazy.compute(), expected, err_msg=f"{kind}, {sample}")


@pytest.mark.filterwarnings("ignore:Mean of empty", "ignore:Degrees of freedom")
def test_values_that_the_package_discards_raise_nothing():
    values = np.array(SAMPLES["missing"])
    with np.errstate(all="raise"):
        x = da.from_array(values, chunks=1)
        for function in np.nanmean, np.nanvar, np.std, np.median, np.average:
            assert_allclose(function(x, axis=1).compute(), function(values, axis=1))
        assert da.ma.masked_invalid(x).mean(axis=1).compute().tolist() == [1, None]
        assert (1 / da.ma.masked_array(da.arange(2))).compute().tolist() == [None, 1]
        assert da.sinc(da.zeros(1)).compute() == 1


def test_the_settings_of_the_call_count():
    x = da.zeros(2)
    with np.errstate(all="raise"):
        with np.errstate(divide="ignore"):
            ignored = 1 / x
        assert ignored.compute().tolist() == [np.inf] * 2
        failing = [1 / x[x == 0], x[x > 0].mean()]
    for y in failing:
        with pytest.raises(FloatingPointError):
            y.compute()


def test_other_settings_add_nothing_to_a_plan():
    x = da.ones(4, chunks=2)
    with np.errstate(all="ignore"):
        quiet = np.log(x).sum()
    assert quiet.name == np.log(x).sum().name


def test_a_callback_is_refused():
    with np.errstate(all="call", call=print), pytest.raises(NotImplementedError, match="callback"):
        np.log(da.ones(2))


def test_the_functions_of_dask_are_checked_too():
    with np.errstate(divide="raise"), pytest.raises(FloatingPointError):
        pytest.importorskip("dask.array").log(da.zeros(2)).compute()
