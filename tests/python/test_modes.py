# SPDX-License-Identifier: Apache-2.0
"""The differences between a direct import and Dask mode, and how a real Dask sees our objects."""

import subprocess
import sys
import types

import dask
import dask.graph_manipulation
import pytest
import tessera
import tessera.array as da


def output(*words):
    command = [sys.executable, "-W", "error::UserWarning", *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize(
    "imports",
    ["from dask import compute, delayed; import tessera", "import tessera; tessera.delayed"],
)
def test_dask_computes_a_delayed_value_whichever_is_imported_first(imports):
    code = f"""{imports}
from dask import compute, delayed
value = tessera.delayed(abs)(-2)
print(delayed(str)(value).compute(), compute(value))"""
    assert output("-c", code) == "2 (2,)\n"


@pytest.mark.parametrize("module", ["program", "dask.base", "dask._expr", "xarray.core"])
def test_attributes_do_not_depend_on_who_asks(module):
    value = tessera.delayed(types.SimpleNamespace)(dask=1, expr=2, optimize=3)
    scope = {"__name__": module, "x": da.ones(2), "value": value}
    assert tessera.compute(*eval("value.dask, value.expr, value.optimize", scope)) == (1, 2, 3)
    assert eval("hasattr(x, '__dask_graph__'), len(x.dask) > 0", scope) == (False, True)


def test_a_function_that_dask_delays_gets_arrays_as_they_are():
    kinds = dask.delayed(lambda *values: [type(one) for one in values])
    assert kinds(da.ones(2), tessera.delayed(abs)(-2)).compute() == [da.Array, int]


def test_a_function_on_partitions_gets_a_delayed_value():
    frames = pytest.importorskip("dask.dataframe")
    frame = frames.from_dict({"a": [1, 2, 3]}, npartitions=2)
    value = tessera.delayed(abs)(-2)  # which only some releases of Dask compute first
    made = frame.map_partitions(
        lambda part, k: part + (k if type(k) is int else k.compute()), value
    )
    assert made.compute().a.tolist() == [3, 4, 5]


def test_dask_cannot_make_an_array_wait():
    with pytest.raises(NotImplementedError, match="cannot bind"):
        dask.graph_manipulation.bind(da.ones(2), dask.delayed(abs)(1))


def test_dask_persists_our_objects_on_its_own_cluster():
    distributed = pytest.importorskip("distributed")
    with distributed.Client(processes=False, n_workers=1, dashboard_address=None):
        x, value = dask.persist(da.arange(3, chunks=2), tessera.delayed(abs)(-2))
    assert (x.compute().tolist(), value.compute()) == ([0, 1, 2], 2)
