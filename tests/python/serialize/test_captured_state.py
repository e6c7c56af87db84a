# SPDX-License-Identifier: Apache-2.0
"""Many ways to hold a parameter, against each feature that depends on the state of a function."""

import array
import collections
import dataclasses
import enum
import functools
import io
import operator
import os
import queue
import tempfile
import time
import types

import numpy as np
import pandas as pd
import pytest
import scipy.sparse
import tessera
import tessera.array as da
import xarray as xr
import zarr
from daemons import PATIENCE
from tessera.distributed import Client

pytestmark = pytest.mark.filterwarnings("error::UserWarning")
META = np.empty(0)
SHIFT = 0.0


def item(holder, key):
    return (lambda b: b + float(holder[key])), functools.partial(operator.setitem, holder, key)


def attribute(holder):
    return (lambda b: b + holder.shift), functools.partial(setattr, holder, "shift")


def in_classes():
    @dataclasses.dataclass(slots=True)
    class Slots:
        shift: float = 0.0

    class Settings:
        shift = 0.0

    class Base:
        def __call__(self, block):
            return block + getattr(self, "_" + self.name)

    class Model(Base):
        name = "hidden"

        def __call__(self, block):
            return super().__call__(block)

    class Bunch(dict):
        def __getattr__(self, name):
            if name not in self:
                raise AttributeError(name)
            return self[name]

    model, bunch = Model(), Bunch()
    return {
        "slots": attribute(Slots()),
        "class": attribute(Settings),
        "computed name": (model, functools.partial(setattr, model, "_hidden")),
        "getattr": (lambda b: b + bunch.shift, lambda x: bunch.update(shift=x)),
    }


def holders():
    """Return functions that add a parameter to a chunk, each with a function that sets it."""
    field, frame, text = xr.DataArray([0.0]), pd.DataFrame({"k": [0.0]}), io.StringIO()
    deep, bound, members, line = {"a": [{"b": [[0.0]]}]}, {}, set(), np.poly1d([1.0, 0.0])
    return in_classes() | {
        "global": (lambda b: b + SHIFT, lambda x: globals().update(SHIFT=x)),
        "namespace": attribute(types.SimpleNamespace()),
        "module": attribute(types.ModuleType("made_up")),
        "function": attribute(lambda: None),
        "dataset": item(xr.Dataset(), "k"),
        "attrs": (lambda b: b + field.attrs["k"], lambda x: field.attrs.update(k=x)),
        "frame": (lambda b: b + frame.k[0], lambda x: operator.setitem(frame.loc, (0, "k"), x)),
        "series": item(pd.Series({"k": 0.0}), "k"),
        "large array": item(np.zeros(300_000), 123_457),
        "strided array": item(np.zeros((4, 6)).T[::2], (1, 2)),
        "masked array": item(np.ma.zeros(2), 1),
        "object array": item(np.zeros(2, object), 1),
        "sparse": item(scipy.sparse.csr_array(np.ones((2, 2))), (0, 1)),
        "long list": item([0.0] * 1000, 777),
        "long dict": item(dict.fromkeys(range(1000), 0.0), 777),
        "deque": item(collections.deque([0.0]), 0),
        "chain": item(collections.ChainMap(), "k"),
        "ordered": item(collections.OrderedDict(), "k"),
        "array module": item(array.array("d", [0]), 0),
        "bytearray": item(bytearray(2), 1),
        "set": (lambda b: b + max(members), members.add),
        "deep": (lambda b: b + deep["a"][0]["b"][0][-1], deep["a"][0]["b"][0].append),
        "stream": (lambda b: b + int(text.getvalue()[-1]), lambda x: text.write(str(x))),
        "library object": (line, functools.partial(operator.setitem, line, 0)),
        "partial": (
            functools.partial(lambda b, by: b + by["k"], by=bound),
            lambda x: bound.update(k=x),
        ),
    }


KINDS = list(holders())


@pytest.fixture(scope="module")
def cluster():
    with Client(n_workers=1, threads_per_worker=2, set_as_default=False) as client:
        yield client.cluster


@pytest.fixture
def client(cluster):
    with Client(cluster, allow_pickle=True) as client:
        yield client


def swept(start, build, assign, folder):
    """Start a compute for each of three values. All are planned after the last assignment."""

    def held(block):
        end = time.monotonic() + PATIENCE
        while not (folder / "go").exists() and time.monotonic() < end:
            time.sleep(0.002)
        return block

    started = []
    with tessera.config.set({"persist.wait": False}):
        x = da.zeros(4, chunks=2).map_blocks(held, meta=META).persist()
        for value in 1, 2, 3:
            assign(value)
            started.append(start(build(x)))
        assign(9)
        (folder / "go").touch()
        return [float(x.result()[0] if hasattr(x, "result") else x[0].compute()) for x in started]


@pytest.mark.sample(10)
@pytest.mark.parametrize("translate", [False, "always"])
@pytest.mark.parametrize("method", ["compute", "persist"])
@pytest.mark.parametrize("kind", KINDS)
def test_the_background_has_the_state_of_its_start(client, kind, method, translate, tmp_path):
    function, assign = holders()[kind]
    start = getattr(client, method)
    with tessera.config.set({"optimization.translate": translate}):
        found = swept(start, lambda x: x.map_blocks(function, meta=META), assign, tmp_path)
    assert found == [1, 2, 3]
    assert function(np.zeros(1)) == 9


@pytest.mark.parametrize("translate", [False, "always"])
@pytest.mark.parametrize("way", ["map_blocks", "delayed", "xarray", "apply_ufunc"])
def test_the_background_has_the_arguments_of_its_start(client, way, translate, tmp_path):
    mode, marker = enum.Enum("Mode", "A B"), object()
    by = {"inner": types.SimpleNamespace(), "mode": mode.A, "marker": marker}

    def shifted(block, by):
        is_same = by["mode"] is mode.A and (way == "delayed" or by["marker"] is marker)
        return block + is_same * (by["k"] + by["inner"].k) / 2

    def assign(value):
        by["k"] = by["inner"].k = value

    def build(x):
        named, field = {"by": by}, xr.DataArray(x)
        if way == "map_blocks":
            return x.map_blocks(shifted, meta=META, **named)
        if way == "delayed":
            return tessera.delayed(shifted)(x, by)
        if way == "xarray":
            ready = xr.DataArray(da.zeros(4, chunks=2))  # map_blocks would wait for `x`
            return field + ready.map_blocks(shifted, kwargs=named, template=ready)
        return xr.apply_ufunc(shifted, field, kwargs=named, dask="parallelized")

    with tessera.config.set({"optimization.translate": translate}):
        assert swept(client.compute, build, assign, tmp_path) == [1, 2, 3]


def looped(function):
    state = da.zeros(4, chunks=2)
    for _ in range(7):
        state = state.map_blocks(function, meta=META)
        float(state.sum())
    return state


@pytest.mark.parametrize("kind", KINDS)
def test_a_loop_raises_only_after_a_change(kind):
    function, assign = holders()[kind]
    assign(1)
    state = looped(function)
    assert state.max().compute() == 7
    assign(2)
    with pytest.raises(RuntimeError, match="has changed since the function"):
        state.compute()


def test_a_loop_notices_the_environment(monkeypatch):
    state = looped(lambda b: b + int(os.environ.get("LOOP_SHIFT", "1")))
    monkeypatch.setenv("LOOP_SHIFT", "2")
    with pytest.raises(RuntimeError, match=r"`os\.environ` has changed"):
        state.compute()


def test_a_loop_is_repeated_if_it_cannot_compare_a_variable():
    opaque = queue.SimpleQueue()
    state = looped(lambda b: b + opaque.qsize())
    opaque.put(None)
    assert state.max().compute() == 7
    assert not tessera._core.is_cached(looped(lambda b: b + globals()["SHIFT"]))


@pytest.mark.parametrize("parent", [None, "/dev/shm"])
def test_a_loop_follows_a_write_to_a_page_that_was_dirty(parent):
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        da.to_npy_stack(folder, da.zeros(8))
        mapped = np.load(f"{folder}/0.npy", mmap_mode="r+")
        mapped[:] = 1
        time.sleep(0.05)  # until then, the file counts as changed anyway
        state = da.from_npy_stack(folder)
        for _ in range(8):
            state = state + 1
            float(state.sum())
        mapped[:] = 100
        mapped.flush()
        assert state.max().compute() == 108


@pytest.mark.parametrize("kind", KINDS)
def test_a_finished_write_is_repeated_only_after_a_change(kind, tmp_path):
    function, assign = holders()[kind]

    def write():
        x = da.zeros(4, chunks=2).map_blocks(function, meta=META)
        x.to_zarr(tmp_path / "a", overwrite=True, resume=True)
        return (tmp_path / "a/c/0").stat().st_mtime_ns

    assign(1)
    function(META)  # a library may fill a cache when it is first used
    assert write() == write()
    assign(2)
    write()
    assert zarr.open_array(tmp_path / "a")[:].tolist() == [2] * 4


def test_a_set_of_strings_has_the_order_of_the_workers(client):
    letters = "abcdefghijkl"
    weights = {letter: float(i) for i, letter in enumerate(letters)}
    orders = [
        lambda: set(letters),
        lambda: list(set(letters)),
        lambda: [*{letter + "" for letter in letters}],
        lambda: "".join(frozenset(letters)),
        lambda: sorted(set(letters), key=len),
        lambda: dict.fromkeys(set(letters)),
    ]
    for order in orders:

        def weighted(block, order=order):
            for letter in order():
                block = block * 12 + weights[letter]
            return block

        with tessera.config.set({"optimization.translate": "always"}):
            found = da.zeros(2).map_blocks(weighted, meta=META).compute()
        assert found[0] == client.submit(weighted, 0.0).result()
