# SPDX-License-Identifier: Apache-2.0
"""Dask's data frames give pandas' results. These tests run only under `python -m tessera`."""

import contextlib
import io
import os
import signal
import threading
import time

import dask
import dask.array as da
import dask.bag as db
import dask.dataframe as dd
import numpy as np
import pandas as pd
import pytest
import tessera.array
from daemons import PATIENCE, until
from dask.diagnostics import ProgressBar
from dask.distributed import Client, futures_of, wait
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


def gated(kind, folder, count):
    """Return a collection whose partitions leave a mark, and then wait for the file "go"."""
    (folder / "marks").mkdir()

    def load(number):
        (folder / "marks" / f"{number}-{os.urandom(4).hex()}").touch()
        end = time.monotonic() + 120
        while not (folder / "go").exists() and time.monotonic() < end:
            time.sleep(0.01)
        time.sleep(0.02 * (count > 10))
        return pd.DataFrame({"a": [number]}) if kind == "frame" else number

    if kind == "frame":
        return dd.from_map(load, range(count), meta={"a": int}).a
    return db.from_sequence(range(count), npartitions=count).map(load)


def marks(folder):
    return len(os.listdir(folder / "marks"))


def settled_marks(folder):
    """Open the gate, and count the marks when later work of the same size has ended."""
    (folder / "go").touch()
    dask.compute([dask.delayed(time.sleep)(0.1) for _ in range(4)])
    return marks(folder)


@pytest.mark.parametrize("kind", ["frame", pytest.param("bag", marks=pytest.mark.thorough)])
def test_an_interrupt_stops_a_persist(place, kind, tmp_path):
    def interrupt():
        until(lambda: marks(tmp_path))
        os.kill(os.getpid(), signal.SIGINT)
        (tmp_path / "go").touch()

    lazy, usual = gated(kind, tmp_path, 200), signal.signal(2, signal.default_int_handler)
    threading.Thread(target=interrupt).start()
    with pytest.raises(KeyboardInterrupt):
        lazy.persist()
    signal.signal(2, usual)
    assert settled_marks(tmp_path) < 200


@pytest.mark.parametrize("kind", ["frame", "bag"])
def test_a_persist_may_return_at_once(place, kind, tmp_path):
    lazy = gated(kind, tmp_path, 3)
    with dask.config.set({"persist.wait": False}):
        held = lazy.persist()
    futures = futures_of(held)
    assert [one.status for one in futures] == ["pending"] * 3
    with pytest.raises(TimeoutError):
        wait(held, timeout=0.01)
    (tmp_path / "go").touch()
    assert len(wait(held, PATIENCE).done) == 3
    assert [list(one.result()) for one in futures] == [[0], [1], [2]]
    assert held.sum().compute() == 3 and marks(tmp_path) == 3


def test_a_persist_in_the_background_replaces_an_equal_one(place, tmp_path):
    lazy = gated("bag", tmp_path, 2)
    with dask.config.set({"persist.wait": False}):
        held = lazy.persist()
        until(lambda: marks(tmp_path))
        held = lazy.persist()
    (tmp_path / "go").touch()
    assert held.compute() == [0, 1]


@pytest.mark.thorough
def test_dropping_a_persisted_bag_stops_its_work(place, tmp_path):
    with dask.config.set({"persist.wait": False}):
        held = gated("bag", tmp_path, 200).persist()
    until(lambda: marks(tmp_path))
    del held
    (tmp_path / "go").touch()
    until(lambda: all(one.name != "tessera-persist" for one in threading.enumerate()))
    assert settled_marks(tmp_path) < 200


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


FORMATS = {
    "csv": lambda f, at: dd.read_csv(f.to_csv(f"{at}/*.csv", index=False), blocksize=100),
    "one csv": lambda f, at: dd.read_csv(f.to_csv(f"{at}/a.csv", single_file=True))[list(TABLE)],
    "gzip": lambda f, at: dd.read_table(
        f.to_csv(f"{at}/*.gz", sep="\t", index=False, compression="gzip"), blocksize=None
    ),
    "json": lambda f, at: dd.read_json(f.to_json(f"{at}/*.json"), blocksize=200),
    "hdf": lambda f, at: dd.read_hdf(f.to_hdf(f"{at}/a.h5", "/part*")[0], "/part*"),
}


@pytest.mark.parametrize("name", FORMATS)
def test_a_frame_is_written_and_read_again(frame, name, tmp_path):
    assert_frame_equal(FORMATS[name](frame, tmp_path).compute().reset_index(drop=True), TABLE)


def test_a_file_that_has_changed_is_read_again(place, tmp_path):
    kept = []
    for count in (5, 9):
        TABLE[:count].to_csv(tmp_path / "a.csv")
        kept.append(dd.read_csv(tmp_path / "a.csv").persist())
    assert list(map(len, kept)) == [5, 9]


def test_bags_and_frames_take_named_delayed_values(frame):
    numbers = dask.delayed(sorted)([2, 1], dask_key_name="numbers")
    assert list(numbers.dask) == ["numbers"]
    assert db.range(4, 2).join(numbers, abs).compute() == [(1, 1), (2, 2)]
    assert frame.id.isin(numbers).sum().compute() == 2


SHUFFLES = {
    "sort": lambda f, **how: f.sort_values("x", **how),
    "index": lambda f, **how: f.set_index("id", **how),
    "merge": lambda f, **how: f.merge(f[f.group > 0], on="id", **how).set_index("id"),
    "duplicates": lambda f, **how: f.drop_duplicates("group", **how),
    "median": lambda f, **how: f.groupby("group").median(**how),
}


@pytest.mark.sample(8)
@pytest.mark.parametrize("is_setting", [False, True])
@pytest.mark.parametrize("name", SHUFFLES)
def test_an_operation_may_ask_for_a_p2p_shuffle(frame, name, is_setting):
    how = {} if is_setting else {"shuffle_method": "p2p"}
    with dask.config.set({"dataframe.shuffle.method": "p2p"} if is_setting else {}):
        found = SHUFFLES[name](frame, **how).compute()
    assert_frame_equal(found.sort_index(), SHUFFLES[name](TABLE).sort_index())


@pytest.mark.parametrize("method", ["p2p", "disk"])
def test_a_shuffle_puts_each_group_into_one_partition(frame, method):
    parts = dask.compute(*frame.shuffle("group", shuffle_method=method).to_delayed())
    assert sum(part.group.nunique() for part in parts) == 3
    assert_frame_equal(pd.concat(parts).sort_index(), TABLE)


@pytest.mark.filterwarnings("error")
def test_an_array_may_ask_for_a_p2p_rechunk(place):
    x = da.from_array(TABLE.to_numpy(), (7, 3))
    with dask.config.set({"array.rechunk.method": "p2p"}):
        for found in x.rechunk((40, 1)), x.rechunk((40, 1), method="p2p"):
            np.testing.assert_array_equal(found.blocks[0, 2][:, 0], TABLE.x)


def test_equal_keys_of_different_types_form_one_group_of_a_bag(place):
    keys = [1, 1.0, True, np.int8(1), "a", np.str_("a"), (2, "b"), (2.0, "b")]
    groups = db.from_sequence([{"key": key} for key in keys]).groupby("key", npartitions=3)
    assert groups.npartitions == 3
    assert {key: len(rows) for key, rows in groups} == {1: 4, "a": 2, (2, "b"): 2}


def test_rows_know_the_file_that_they_come_from(frame, tmp_path):
    paths = frame.to_csv(f"{tmp_path}/*.csv")
    found = dd.read_csv(paths, include_path_column=True, blocksize=100).path.compute()
    assert found.tolist() == np.repeat(paths, 10).tolist()


def test_an_elementwise_function_keeps_the_index(frame):
    assert_frame_equal(da.sqrt(frame[frame.id > 9]).compute(), np.sqrt(TABLE[TABLE.id > 9]))
    assert_frame_equal(da.add(TABLE, TABLE[::-1]), TABLE * 2)


def test_a_bag_reads_many_blocks_whose_lines_come_from_generators(place, tmp_path):
    paths = db.range(300, 2).map(str).to_textfiles(f"{tmp_path}/*.txt")
    lines = db.read_text(paths, blocksize=30, include_path=True)
    assert lines.pluck(0).map(int).sum().compute() == sum(range(300))
