# SPDX-License-Identifier: Apache-2.0
"""Dask's data frames give pandas' results. These tests run only under `python -m tessera`."""

import contextlib
import io
import os

import dask
import dask.array as da
import dask.dataframe as dd
import numpy as np
import pandas as pd
import pytest
import tessera.array
from dask.diagnostics import ProgressBar
from dask.distributed import Client
from pandas.testing import assert_frame_equal

RNG = np.random.default_rng(0)
TABLE = pd.DataFrame({"id": RNG.permutation(40), "group": np.arange(40) % 3, "x": RNG.random(40)})
QUERIES = {
    "filter": lambda f: f[f.x > f.x.mean()].assign(y=1),
    "groups": lambda f: f.groupby("group", sort=True).agg({"x": "std", "id": "max"}),
    "sort": lambda f: f.sort_values("x"),
    "join": lambda f: f.merge(f[f.group > 0], on="id").sort_values("id").set_index("id"),
    "windows": lambda f: f.rolling(3).sum().cumsum(),
}


@pytest.fixture(scope="module", params=["threads", "workers"])
def place(request):
    with contextlib.ExitStack() as stack:
        if request.param == "workers":
            stack.enter_context(Client(n_workers=2, dashboard_address=None, timeout=120))
        yield request.param


@pytest.fixture
def frame(place):
    return dd.from_pandas(TABLE, npartitions=4)


@pytest.mark.sample(1)
@pytest.mark.parametrize("name", QUERIES)
def test_a_query_gives_what_pandas_does(frame, name):
    assert_frame_equal(QUERIES[name](frame).compute(), QUERIES[name](TABLE))


def test_partitions_are_computed_on_the_workers_of_a_client(frame, place):
    pids = frame.x.map_partitions(lambda x: x * 0 + os.getpid()).compute()
    assert set(pids == os.getpid()) == {place == "threads"}


def test_a_persisted_frame_does_not_need_its_files(frame, tmp_path):
    frame.to_parquet(tmp_path / "table")
    kept = dd.read_parquet(tmp_path / "table").persist()
    (tmp_path / "table").rename(tmp_path / "moved")
    assert_frame_equal(kept.compute(), TABLE)


@pytest.mark.parametrize("lengths", [True, None])
def test_a_frame_becomes_an_array(frame, lengths):
    x = frame[frame.group > 0].to_dask_array(lengths=lengths)
    assert isinstance(x, tessera.array.Array)
    np.testing.assert_allclose(x.sum(0).compute(), TABLE[TABLE.group > 0].sum())


def test_an_array_becomes_a_frame(place):
    x = da.from_array(TABLE.to_numpy(), (10, 3)) * 2
    found = dd.from_dask_array(x, columns=list(TABLE))
    assert_frame_equal(found.compute(), TABLE * 2.0)


def test_frames_arrays_and_delayed_calls_are_computed_together(frame):
    found = dask.compute(frame.id.max(), da.ones(3).sum(), dask.delayed(len)(frame))
    assert found == (39, 3, 40)


def test_the_error_of_a_partition_reaches_the_caller(frame):
    with pytest.raises(KeyError, match="absent"):
        frame.map_partitions(lambda part: part[["absent"]], meta=TABLE).compute()


def test_the_progress_bar_is_also_drawn_with_a_client(place):
    with ProgressBar(out=(text := io.StringIO())):
        da.ones(100, chunks=10).sum().compute()
    assert "100% Completed" in text.getvalue()
