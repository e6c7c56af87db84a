# SPDX-License-Identifier: Apache-2.0
"""Resumable writes whose targets have changed, and appends that have failed or share a chunk."""

import contextlib
import json
import os
import pathlib
import time

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray
import zarr
from tessera.distributed import Client
from test_resume import Budget, as_in_a_new_process, budget, contents, in_a_room  # noqa: F401
from test_resume_xarray import pytestmark, resuming  # noqa: F401

# ruff: noqa: F811


def full(value, size=5):
    return da.full(size, float(value), chunks=2)


def dataset(x, **attrs):
    return xarray.Dataset({"v": ("t", x)}, attrs=attrs)


def stored():
    return zarr.open_array("s/v")[:].tolist()


def without_resuming():
    return tessera.config.set({"array.resume": False})


def by_array(x, how):
    options = {"w": {"mode": "w"}, "a": {"append_axis": 0}, "r": {"region": slice(len(x))}}
    x.to_zarr("s", "v", **options[how])


def by_xarray(x, how):
    options = {"w": {"mode": "w"}, "a": {"append_dim": "t"}, "r": {"region": {"t": slice(len(x))}}}
    dataset(x).to_zarr("s", safe_chunks=False, **options[how])


def assign(*_):
    zarr.open_array("s/v")[0] = 7


CHANGES = {
    "assigned": assign,
    "removed": lambda _: os.remove("s/v/c/1"),
    "resized": lambda _: zarr.open_array("s/v").resize(9),
    "attribute": lambda _: zarr.open_array("s/v").attrs.update(scale_factor=2),
    "region": lambda write: write(full(2), "r"),
    "region of zeros": lambda write: write(full(0, 2), "r"),
    "interrupted region": lambda write: (budget := Budget()).interrupt(
        lambda: write(budget.on(full(2)), "r"), (2,)
    ),
    "before an append": lambda write: (assign(), write(full(2), "a")),
    "after an append": lambda write: (write(full(2), "a"), assign()),
}


@pytest.mark.sample(9)
@pytest.mark.parametrize("write", [by_array, by_xarray])
@pytest.mark.parametrize("change", CHANGES)
def test_an_overwrite_of_a_changed_target_is_repeated(change, write):
    write(full(1), "w")
    time.sleep(0.02)  # a tick of the file system's clock
    CHANGES[change](write)
    as_in_a_new_process()

    write(full(1), "w")

    assert stored() == [1] * 5
    assert "scale_factor" not in zarr.open_array("s/v").attrs


@pytest.mark.parametrize("write", [by_array, by_xarray])
def test_a_process_may_overwrite_what_it_has_appended_to(write):
    for _ in range(2):
        write(full(1), "w")
        assert stored() == [1] * 5
        write(full(2), "a")
        assert stored() == [1] * 5 + [2] * 5


@pytest.mark.parametrize("write", [by_array, by_xarray])
def test_appends_that_share_chunks_are_not_repeated(budget, write):
    def program():
        for value, how in enumerate("waa", 1):
            write(budget.on(full(value, 3 + 2 * value)), how)

    budget.interrupt(program, (4,))
    times = [os.stat(f"s/v/c/{i}").st_mtime_ns for i in range(6)]
    program()

    assert stored() == [1] * 5 + [2] * 7 + [3] * 9
    assert times == [os.stat(f"s/v/c/{i}").st_mtime_ns for i in range(6)]


@pytest.mark.parametrize("write", [by_array, by_xarray])
def test_a_finished_append_whose_elements_have_changed_is_refused(write):
    write(full(1), "w")
    write(full(2), "a")
    time.sleep(0.02)
    zarr.open_array("s/v")[-1] = 7
    as_in_a_new_process()
    with pytest.raises(ValueError, match="its elements have changed"):
        write(full(2), "a")


def test_a_region_that_an_interrupted_write_has_changed_is_not_skipped(budget):
    by_array(full(0, 8), "w")
    by_array(full(1, 8), "r")
    time.sleep(0.02)
    budget.interrupt(lambda: by_array(budget.on(full(2, 8)), "r"), (3,))
    with contextlib.suppress(ValueError):
        by_array(full(1, 8), "r")
        assert stored() == [1] * 8


def test_a_new_history_is_accepted_and_stored(budget):
    def write(history):
        dataset(budget.on(full(1)), history=history).to_zarr("s", mode="w")
        return xarray.open_zarr("s").attrs["history"]

    budget.interrupt(lambda: write("10:00"), (2,))
    assert write("11:00") == "11:00"
    budget.calls.clear()
    assert write("12:00") == "12:00" and not budget.calls


def test_an_array_accepts_a_new_history(budget):
    def write(history):
        budget.on(full(1)).to_zarr("a", attributes={"history": history})

    budget.interrupt(lambda: write("10:00"), (2,))
    write("11:00")
    assert zarr.open_array("a").attrs["history"] == "11:00"


@pytest.mark.parametrize("zarr_format", [2, 3])
def test_a_failed_append_is_rolled_back(budget, zarr_format):
    def timed(x, first):
        return dataset(x).assign_coords(t=np.arange(len(x)) + first)

    for path in "s", "plain":
        timed(full(1, 4), 0).to_zarr(path, zarr_format=zarr_format)
    budget.interrupt(lambda: timed(budget.on(full(2, 12)), 4).to_zarr("s", append_dim="t"), (5,))

    with pytest.warns(UserWarning, match="rolling back"):
        timed(full(3, 2), 4).to_zarr("s", append_dim="t")

    with without_resuming():
        timed(full(3, 2), 4).to_zarr("plain", append_dim="t")
    assert contents("s", with_records=False) == contents("plain", with_records=False)
    assert xarray.open_zarr("s").v.values.tolist() == [1] * 4 + [3] * 2


@pytest.mark.parametrize("since", ["appended", "repaired", "earlier release"])
def test_a_rollback_that_could_lose_data_is_refused(budget, since):
    by_xarray(full(1, 4), "w")
    budget.interrupt(lambda: by_xarray(budget.on(full(2, 4)), "a"), (1,))
    path = pathlib.Path("s/.tessera-unfinished/dataset.json")
    if since == "appended":
        zarr.open_array("s/v").append(np.ones(4))
    elif since == "repaired":
        full(5, 4).to_zarr("s", "v", region=slice(4, 8), resume=False)
    else:
        fields = "version", "id", "resumable", "mode", "is_new", "documents"
        path.write_text(json.dumps({name: json.loads(path.read_text())[name] for name in fields}))
    before = contents("s")

    with pytest.raises(ValueError, match=r"cannot resume.*keeps the data"):
        by_xarray(full(3, 4), "a")

    assert contents("s") == before


@pytest.mark.parametrize("workers", [0, pytest.param(2, marks=pytest.mark.thorough)])
@pytest.mark.parametrize("dtype", ["f8", "U2"])
@pytest.mark.parametrize("together", [True, False])
def test_deferred_appends_that_share_a_chunk_lose_nothing(workers, dtype, together):
    values = np.arange(1, 18).astype(dtype)
    first, *rest = (
        dataset(da.from_array(x)) for x in np.split(values, [4, 5, 7, 8, 9, 10, 12, 15])
    )
    cluster = Client(n_workers=workers) if workers else contextlib.nullcontext()
    with without_resuming(), cluster:
        first.to_zarr("s", zarr_format=2)
        writes = [x.to_zarr("s", append_dim="t", compute=False, safe_chunks=False) for x in rest]
        for some in [writes[::-1]] if together else writes[::-1]:
            tessera.compute(some)

    assert stored() == values.tolist()
