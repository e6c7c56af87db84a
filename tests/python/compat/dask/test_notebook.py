# SPDX-License-Identifier: Apache-2.0
"""A notebook goes from files to files in a Jupyter kernel, despite errors and an interrupt."""

import json
import os
import re

import folders
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from daemons import PATIENCE, until
from jupyter_client import KernelManager
from jupyter_client.kernelspec import KernelSpecManager

NOTEBOOK = json.loads((folders.HELPERS / "stations.ipynb").read_text())
RNG = np.random.default_rng(0)
TABLE = pd.DataFrame({"station": np.arange(60) % 7, "rain": RNG.random(60)})
FIELD = xr.Dataset({"t": (("time", "x"), RNG.random((60, 5)))}, {"time": np.arange(60)})


@pytest.fixture
def kernel(tmp_path):
    """The kernel of this interpreter, with Unix sockets and without the user's settings."""
    manager = KernelManager(
        kernel_spec_manager=KernelSpecManager(kernel_dirs=[]),
        transport="ipc",
        ip=str(tmp_path / "k"),
    )
    manager.start_kernel(cwd=tmp_path, env=os.environ | {"IPYTHONDIR": str(tmp_path)})
    channels = manager.client()
    try:
        channels.start_channels()
        channels.wait_for_ready(PATIENCE)
        yield manager, channels
    finally:
        channels.stop_channels()
        manager.shutdown_kernel()


def shown_errors(channels, request):
    """Wait for the end of a cell. Errors in displaying its value count too."""
    lines = []
    while True:
        message = channels.get_iopub_msg(timeout=PATIENCE)
        if message["parent_header"].get("msg_id") == request:
            lines += message["content"].get("traceback", ())
            if message["content"].get("execution_state") == "idle":
                # With Pygments 3, IPython shows some of its own escapes as "^[".
                return re.sub(r"(\x1b|\^\[)\[[\d;]*m", "", "\n".join(lines))


def outputs(channels, code):
    """Run a cell, and return its messages as pairs of a type and a text."""
    request, found = channels.execute(code), []
    while True:
        message = channels.get_iopub_msg(timeout=PATIENCE)
        content = message["content"]
        if message["parent_header"].get("msg_id") != request:
            continue
        if content.get("execution_state") == "idle":
            return found
        if text := content.get("text") or content.get("evalue") or content.get("data"):
            found.append((message["msg_type"], text if type(text) is str else text["text/plain"]))


@pytest.mark.thorough
def test_the_extension_is_loaded_late_and_long_computes_show_a_bar(kernel):
    def run(code):
        return outputs(kernel[1], code)

    run("import dask, dask.array as da, numpy as np, time, xarray as xr, distributed")
    run("field = xr.DataArray(np.arange(4.0)); field")
    run("old = field.chunk(2); old")
    ((kind, text),) = run("%load_ext tessera")
    assert kind == "error" and "objects of Dask: old;" in text
    assert run("del old\n%load_ext tessera") == []
    assert run("print(type(field.chunk(2).data).__module__.split('.')[0])")[0][1] == "tessera\n"

    run("slow = da.ones(60, chunks=1).map_blocks(lambda b: time.sleep(0.1) or b, meta=np.ones(0))")
    assert run("_ = da.ones(4).sum().compute()") == []
    for code in ("slow.compute(num_workers=2)", "slow.persist(scheduler='sync')"):
        first, *updates = run(f"_ = {code}")
        assert first[0] == "display_data" and {kind for kind, _ in updates} == {
            f"update_{first[0]}"
        }
        assert updates[-1][1].startswith("100% Completed")
    failing = "dask.delayed(lambda _: 1 / 0)([dask.delayed(time.sleep)(0.1) for _ in range(60)])"
    assert "Stopped" in run(f"{failing}.compute(num_workers=2)")[-1][1]
    quiet = "with dask.config.set({'notebook.progress-bar': False}): slow.compute(num_workers=2)"
    assert run(quiet) == []

    run("client = distributed.Client(n_workers=1, threads_per_worker=1)")
    bag = "dask.bag.range(30, npartitions=30).map(lambda _: time.sleep(0.1))"
    assert run(f"_ = {bag}.persist()")[-1][1].startswith("100% Completed")
    assert run("client.submit(distributed.print, 'hello').result()") == [("stream", "hello\n")]


@pytest.mark.thorough(both_modes=True)
def test_a_notebook_continues_after_errors_and_an_interrupt(kernel, tmp_path):
    for start in (0, 20, 40):
        TABLE[start : start + 20].to_csv(tmp_path / f"readings-{start}.csv", index=False)
        FIELD.isel(time=slice(start, start + 20)).to_netcdf(tmp_path / f"field-{start}.nc")
    (manager, channels), errors = kernel, {}

    for cell in NOTEBOOK["cells"]:
        request = channels.execute("".join(cell["source"]), stop_on_error=False)
        if cell["id"] == "endless":
            until((tmp_path / "started").exists)
            manager.interrupt_kernel()
        if text := shown_errors(channels, request):
            errors[cell["id"]] = text

    assert "-> 2     return 100 / count" in errors.pop("failing-call")
    assert "KeyError" in errors.pop("failing-partition")
    assert "KeyboardInterrupt" in errors.pop("endless")
    assert errors == {}
    means = pd.read_parquet(tmp_path / "means").sort_index()
    pd.testing.assert_frame_equal(means, TABLE.groupby("station").mean())
    xr.testing.assert_allclose(xr.load_dataset(tmp_path / "anomaly.nc"), FIELD - FIELD.mean("time"))
