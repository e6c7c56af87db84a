# SPDX-License-Identifier: Apache-2.0
"""`%load_ext tessera` in an interpreter that has imported Dask. Each test is a process."""

import textwrap

import pytest
from test_served import output

LOAD = """
def load():
    import tessera
    try:
        tessera.load_ipython_extension(None)
    except RuntimeError as error:
        print(str(error).partition(": ")[2].partition(";")[0].partition(". ")[0])
"""


def printed(code, folder=None):
    words = "-W", "error::UserWarning", "-c", LOAD + textwrap.dedent(code)
    return output(*words, cwd=folder).splitlines()


def test_names_and_settings_are_taken_over(tmp_path):
    (tmp_path / "mine.py").write_text("from dask.array import ones\ndef made(): return ones(2)")
    code = """
    import dask, dask.array as da, mine, numpy as np
    from dask import delayed as later
    from dask.array import float64, random, zeros
    dask.config.set({"array.chunk-size": "80B", "mine.level": 3})
    load(); load()
    import tessera.array
    arrays = da.ones(20), zeros(2), random.random(2), mine.made(), dask.array.ones(2)
    print({type(x) for x in arrays} == {tessera.array.Array}, later is tessera.delayed)
    print(arrays[0].chunks, dask.config.get("mine.level"), float64 is np.float64)
    """
    assert printed(code, tmp_path) == ["True True", "((10, 10),) 3 True"]


@pytest.mark.thorough
def test_objects_of_dask_prevent_it_until_they_are_gone(tmp_path):
    (library := tmp_path / "site-packages").mkdir()
    (library / "theirs.py").write_text("import dask")
    code = """
    import dask, sys
    from dask.callbacks import Callback
    usual = dask.delayed
    nested, table = {"a": [dask.delayed(1)]}, [dask.compute]
    class Mine(Callback): pass
    load()
    print(dask.delayed is usual is sys.modules["dask"].delayed, nested["a"][0].compute())
    del nested, table, Mine
    Callback().register()
    load()
    Callback.active.clear()
    sys.path.append("site-packages")
    import theirs
    load()
    del sys.modules["theirs"]
    load()
    print(dask.delayed is usual is sys.modules["tessera"].delayed)
    """
    assert printed(code, tmp_path) == [
        "these variables hold objects of Dask: nested, table, Mine",
        "True 1",
        "a client or a callback of Dask is active",
        "these libraries have imported it: theirs",
        "True",
    ]


@pytest.mark.thorough
@pytest.mark.parametrize("first", ["sys", "tessera.array"])
def test_clients_frames_and_xarray_are_taken_over(first):
    code = """
    import FIRST
    import dask.bag, dask.dataframe as dd, numpy as np, xarray as xr, flox.xarray, pint
    from dask.distributed import Client, wait
    field = xr.DataArray(np.arange(6.0), {"g": ("x", [0, 1] * 3)}, "x")
    def sums(): return field.copy(data=field.chunk(2).data).groupby("g").sum()
    field._repr_html_(), repr(field.chunk(2).to_dataset(name="a")), sums().compute()
    local = {"host": "127.0.0.1", "protocol": "tcp", "dashboard_address": None}
    old = Client(processes=False, n_workers=1, **local)
    load()
    old.close()
    load()
    import tessera.array, tessera.distributed
    with Client(n_workers=1, dashboard_address=None) as client:
        lazy = sums()
        print(isinstance(client, tessera.distributed.Client), type(lazy.data) is tessera.array.Array)
        print(lazy.values, "dask.array<" in repr(lazy.to_dataset(name="a")))
        print(pint.Quantity(lazy.data, "m").to("cm").persist().compute().m)
        frame = dd.from_dict({"a": [1, 2, 3]}, npartitions=2).persist()
        print(frame.a.sum().compute(), dask.bag.range(4, 2).sum().compute())
    """
    assert printed(code.replace("FIRST", first))[1:] == [
        "True True",
        "[6. 9.] True",
        "[600. 900.]",
        "6 6",
    ]
