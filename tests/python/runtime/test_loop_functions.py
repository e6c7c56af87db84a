# SPDX-License-Identifier: Apache-2.0
"""Loops that call functions on chunks: changes of their variables, and the memory of old states."""

import contextlib
import functools
import gc
import types

import numpy as np
import pandas as pd
import pytest
import tessera
import tessera.array as da
import xarray as xr
from numpy.testing import assert_allclose
from tessera import _core
from tessera.distributed import Client

pytestmark = pytest.mark.filterwarnings("error::UserWarning")

VALUES = np.arange(48.0).reshape(8, 6)
META = np.empty((0, 0))
GAIN = 1.0


@pytest.fixture(scope="module", params=["embedded", "client"], autouse=True)
def session(request):
    with (
        Client(n_workers=2, threads_per_worker=1)
        if request.param == "client"
        else contextlib.nullcontext()
    ):
        yield


@pytest.fixture(params=[True, False], ids=["translated", "called"], autouse=True)
def translation(request):
    with tessera.config.set({"optimization.translate": request.param}):
        yield


def scalers(folder):
    """Return functions that multiply by a gain, each with a function that sets this gain."""

    class Model:
        def __init__(self):
            self.options = types.SimpleNamespace()

        @property
        def gain(self):
            return self.options.gain

        def __call__(self, block):
            return block * self.gain

    def set_cell(value):
        nonlocal cell
        cell = value

    def scaled(block, by):
        return block * by["gain"]

    def tagged(block):
        return block * tagged.gain

    model, settings, table, items, cell = Model(), {}, np.ones(6), [], 1.0
    series, frame, dataset = pd.Series({"k": 1.0}), pd.DataFrame({"name": ["a"]}), xr.Dataset()
    path = folder / "gain.txt"
    set_option = functools.partial(setattr, model.options, "gain")
    set_item = functools.partial(settings.__setitem__, "gain")
    return {
        "object": (model, set_option),
        "method": (model.__call__, set_option),
        "dict": (lambda block: block * settings["gain"], set_item),
        "whole dict": (lambda block: block * sum(settings.values()), set_item),
        "partial": (functools.partial(scaled, by=settings), set_item),
        "global": (lambda block: block * GAIN, lambda value: globals().update(GAIN=value)),
        "closure": (lambda block: block * cell, set_cell),
        "vectorized": (np.vectorize(lambda value: value * cell), set_cell),
        "attribute": (tagged, functools.partial(setattr, tagged, "gain")),
        "array": (lambda block: block * table, table.fill),
        "default": (lambda block, by=items: block * by[-1], items.append),
        "series": (lambda block: block * series["k"], functools.partial(series.__setitem__, "k")),
        "frame": (lambda block: block * frame.k[0], functools.partial(frame.__setitem__, "k")),
        "dataset": (lambda block: block * float(dataset.k), lambda k: dataset.update({"k": k})),
        "file": (
            lambda block: block * len(path.read_text()),
            lambda value: path.write_text("x" * int(value)),
        ),
    }


KINDS = ["object", "method", "dict", "whole dict", "partial", "global", "closure", "vectorized"]
KINDS += ["attribute", "array", "default", "series", "frame", "dataset", "file"]


def start():
    return da.from_array(VALUES, chunks=(5, -1))


def relaxed(source):
    state = 0 * source
    for _ in range(7):
        state = 0.5 * state + source
        float(state.sum())
    return state


@pytest.mark.sample(12)
@pytest.mark.parametrize("prepared", [np.positive, relaxed])
@pytest.mark.parametrize("kind", KINDS)
def test_an_array_that_a_loop_only_reads_follows_its_function(kind, prepared, tmp_path):
    function, set_gain = scalers(tmp_path)[kind]
    source = prepared(start()).map_blocks(function, meta=META) + 1
    for gain in (1.0, 2.0, 3.0):
        set_gain(gain)
        expected = prepared(VALUES) * gain + 1
        assert_allclose(source.compute(), expected)
        assert_allclose(relaxed(source).compute(), relaxed(expected))


def test_a_loop_does_not_freeze_random_draws():
    noise = start().map_blocks(lambda block: np.random.default_rng().random(block.shape), meta=META)
    relaxed(noise)
    assert (noise.compute() != noise.compute()).all()


@pytest.mark.sample(16)
@pytest.mark.parametrize("kind", KINDS)
def test_a_change_behind_the_state_of_a_loop_raises(kind, tmp_path):
    function, set_gain = scalers(tmp_path)[kind]
    set_gain(2.0)
    state, unrelated = start(), relaxed(start())
    for _ in range(7):
        state = state.map_blocks(function, meta=META)
        float(state.sum())
    later = relaxed(state)
    set_gain(3.0)
    unrelated.compute()
    for look in (state.compute, later.sum().compute, later.persist):
        with pytest.raises(RuntimeError, match="has changed since the function"):
            look()


def test_a_state_remembers_which_version_of_its_source_it_has_read(tmp_path):
    function, set_gain = scalers(tmp_path)["dict"]
    source, states = start().map_blocks(function, meta=META), []
    for gain in (1.0, 2.0):
        set_gain(gain)
        states.append(relaxed(source))
    states[1].compute()
    with pytest.raises(RuntimeError, match=r"settings\['gain'\]"):
        states[0].compute()


def test_outputs_arguments_and_unread_variables_may_change():
    def step(block, shift):
        calls.append(block.shape)
        return block * settings["gain"] * model.gain + shift

    calls, settings, model = [], {"gain": 2}, types.SimpleNamespace(gain=0.5, losses=[])
    state, shift = start(), np.zeros(6)
    for i in range(24):
        settings["round"] = model.round = shift[:] = i
        state = state.map_blocks(step, shift=shift, meta=META)
        model.losses.append(float(state.sum()))
    assert_allclose(state.compute(), VALUES + sum(range(24)))


def through_xarray(function, x):
    return xr.apply_ufunc(
        function, xr.DataArray(x), dask="parallelized", output_dtypes=[float]
    ).data


STEPS = {
    "map_blocks": lambda f, x: x.map_blocks(f, meta=META),
    "twice": lambda f, x: x.map_blocks(f, meta=META).map_blocks(np.positive, meta=META),
    "arithmetic": lambda f, x: x - x.map_blocks(f, meta=META),
    "transposed": lambda f, x: x.T.map_blocks(f, meta=META).T,
    "map_overlap": lambda f, x: x.map_overlap(f, 1, "reflect", meta=META),
    "no boundary": lambda f, x: x.map_overlap(f, 1, "none", meta=META),
    "blockwise": lambda f, x: da.blockwise(f, "ij", x, "ij", meta=META),
    "apply_gufunc": lambda f, x: da.apply_gufunc(f, "(i)->(i)", x, output_dtypes=float),
    "two results": lambda f, x: da.apply_gufunc(
        lambda a: (f(a), a), "(i)->(i),(i)", x, output_dtypes=[float, float]
    )[0],
    "apply_along_axis": lambda f, x: da.apply_along_axis(f, 1, x),
    "keyword": lambda f, x: x.map_blocks(lambda a, top: f(a) + 0 * top, top=x.max(), meta=META),
    "masked": lambda f, x: (
        x if isinstance(x, da.ma.MaskedArray) else da.ma.masked_less(x, 0)
    ).map_blocks(f),
    "apply_ufunc": through_xarray,
    "xarray's map_blocks": lambda f, x: xr.DataArray(x).map_blocks(f).data,
}


def cached_nodes():
    arrays = (x for x in gc.get_objects() if issubclass(type(x), da.Array) and x._backing is None)
    return {x._node for x in arrays if _core.is_cached(x)}


@pytest.mark.sample(12)
@pytest.mark.parametrize("looks_ahead", [True, False])
@pytest.mark.parametrize("name", STEPS)
def test_a_loop_lets_go_of_its_earlier_states(name, looks_ahead):
    state, others = start(), cached_nodes()
    for _ in range(16):
        old, state = state, STEPS[name](lambda block: block / 2, state)
        float((state if looks_ahead else old).sum())
    assert 0 < len(cached_nodes() - others) <= 9  # a masked state has three
    assert_allclose(state.compute(), VALUES / 2**16)
