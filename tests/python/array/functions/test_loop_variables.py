# SPDX-License-Identifier: Apache-2.0
"""Calls that a loop has deferred give the values of the loop in memory, or raise."""

import functools
import io
import logging
import pathlib
import pickle

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from numpy.testing import assert_array_equal
from tessera.distributed import Client

GAIN = 1
META = np.empty(0)

# Each applies a function to two zeros.
CALLS = {
    "map_blocks": lambda f: da.zeros(2, chunks=1).map_blocks(f, meta=META),
    "partial": lambda f: da.zeros(2).map_blocks(functools.partial(f), meta=META),
    "map_overlap": lambda f: da.zeros(2, chunks=1).map_overlap(f, 1, "reflect", meta=META),
    "blockwise": lambda f: da.blockwise(f, "i", da.zeros(2), "i", meta=META),
    "apply_gufunc": lambda f: da.apply_gufunc(f, "()->()", da.zeros(2), meta=META),
    "vectorize": lambda f: da.apply_gufunc(f, "()->()", da.zeros(2), vectorize=True, meta=META),
    "apply_along_axis": lambda f: da.apply_along_axis(f, 0, da.zeros(2)),
    "delayed": lambda f: tessera.delayed(f)(np.zeros(2)),
    "from_delayed": lambda f: da.from_delayed(tessera.delayed(f)(np.zeros(2)), (2,), float),
    "xarray": lambda f: xr.DataArray(da.zeros(2)).map_blocks(f).data,
}


def refusal(name):
    return pytest.raises(RuntimeError, match=f"`{name}` has changed since the function")


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_only_the_last_call_of_a_loop_has_its_variable(call, anywhere):
    parts = [call(lambda block: block + i) for i in range(3)]  # noqa: B023

    with refusal("i"):
        tessera.compute(*parts)
    with refusal("i"):
        parts[1].compute()
    assert_array_equal(parts[2].compute(), [2, 2])


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_a_loop_may_compute_or_persist_each_call(call):
    kept = []
    for i in range(3):
        last = call(lambda block: block + i)  # noqa: B023
        assert_array_equal(last.compute(), [i, i])
        kept.append(last.persist())

    assert [x[0] for x in tessera.compute(*kept)] == [0, 1, 2]


@pytest.mark.parametrize("name", ["map_blocks", "delayed"])
def test_a_compute_in_the_background_has_the_variables_of_its_start(name):
    parts, futures = [], []
    with Client(n_workers=1, dashboard_address=None) as client:
        for i in range(3):
            parts.append(CALLS[name](lambda block: block - i))  # noqa: B023
            futures.append(client.compute(CALLS[name](lambda block: block + i)))  # noqa: B023

        assert [future.result()[0] for future in futures] == [0, 1, 2]
        with refusal("i"):
            client.compute(parts[0]).result()


def scaled(block):
    return block * GAIN


def test_equal_calls_with_other_globals_stay_apart(monkeypatch):
    x, parts = da.ones(2), []
    for gain in 2, 3:
        monkeypatch.setitem(globals(), "GAIN", gain)
        parts.append(x.map_blocks(scaled, meta=META))

    assert parts[1].sum().compute() == 6
    with refusal("GAIN"):
        parts[0].compute()
    monkeypatch.setitem(globals(), "GAIN", 2)
    assert parts[0].sum().compute() == 4


@pytest.mark.parametrize(
    "make",
    [
        np.float32,
        str,
        lambda n: pathlib.Path(str(n)),
        lambda n: np.array([np.nan, n]),
        lambda n: {"gains": [float("nan"), float(n)], "lock": object()},
        lambda n: (np.sin, np.cos)[n],
    ],
)
def test_values_are_compared_by_their_contents(make):
    def deferred(numbers):
        return [tessera.delayed(lambda: value is None)() for value in map(make, numbers)]  # noqa: B023

    assert tessera.compute(*deferred([1, 1])) == (False, False)
    with refusal("value"):
        tessera.compute(*deferred([0, 1]))


def test_functions_with_variables_of_their_own_are_not_refused():
    def adding(i):
        return lambda block: block + i

    parts = [da.zeros(1).map_blocks(adding(i), meta=META) for i in range(3)]

    assert_array_equal(da.concatenate(parts), range(3))
    assert_array_equal(pickle.loads(pickle.dumps(parts[1])), [1])


def test_a_function_may_use_the_layout_of_a_variable_or_count_its_calls():
    def step(block):
        nonlocal calls
        calls += 1
        return block + image.size

    x, calls = da.zeros(1), 0
    for number in range(3):
        image = np.full(2, number)
        x = x.map_blocks(step, meta=META)

    assert (x.compute()[0], calls) == (6, 3)


def added(block, weights):
    return block + weights


@pytest.mark.parametrize(
    "call",
    [
        lambda x, w: x.data.map_blocks(lambda block: block + w),
        lambda x, w: x.data.map_blocks(lambda block, w=w: block + w),
        lambda x, w: x.data.map_blocks(functools.partial(np.add, w)),
        lambda x, w: x.map_blocks(added, [w]).data,
        lambda x, w: x.map_blocks(added, kwargs={"weights": w}).data,
        lambda x, w: xr.apply_ufunc(added, x, kwargs={"weights": w}, dask="parallelized").data,
    ],
)
def test_an_array_that_a_function_holds_may_not_be_filled_again(call):
    x, weights, parts, copied = xr.DataArray(da.zeros(2)), np.zeros(1), [], []
    for i in range(3):
        weights[0] = i
        copied.append(call(x, weights.copy()))
        parts.append(call(x, weights))

    assert_array_equal(da.stack(copied)[:, 0], range(3))
    with refusal(".*"):
        parts[1].compute()
    assert_array_equal(parts[2], [2, 2])


def test_a_variable_may_change_if_it_is_only_reported():
    def step(block):
        print(f"step {t}", file=io.StringIO())
        logging.getLogger("steps").debug("at %d", t)
        if not np.isfinite(block).all():
            raise ValueError(f"diverged at {t}")
        return block + 1

    x = da.zeros(1)
    for t in range(3):  # noqa: B007
        x = x.map_blocks(step, meta=META)

    assert x.compute() == 3
