# SPDX-License-Identifier: Apache-2.0
"""A resumed write notices changes of the files that its tasks have read, or warns that it cannot."""

import contextlib
import functools
import os
import pathlib
import shutil
import socket
import sqlite3
import subprocess

import h5py
import netCDF4
import numpy as np
import pytest
import rasterio
import rasterio.shutil
import tessera
import tessera.array as da
import xarray
import zarr
from tessera.distributed import Client
from test_resume import in_a_room  # noqa: F401

pytestmark = pytest.mark.filterwarnings("error::UserWarning", "ignore:Consolidated metadata")


def save_text(stem, value):
    pathlib.Path(f"{stem}.json").write_text(str(value))


def load_text(stem):
    return int(pathlib.Path(f"{stem}.json").read_text())


def save_netcdf(stem, value):
    with netCDF4.Dataset(f"{stem}.new", "w") as file:
        file.createVariable("v", "i4")[...] = value
    os.replace(f"{stem}.new", f"{stem}.nc")


def load_variable(opener, stem):
    with opener(f"{stem}.nc") as file:
        return int(file["v"][...])


def save_mosaic(stem, value):
    options = {"dtype": "uint8", "transform": rasterio.Affine.scale(2)}
    with rasterio.open(f"{stem}.tif", "w", "GTiff", 1, 1, 1, **options) as file:
        file.write(np.full((1, 1, 1), value, "u1"))
    if not os.path.exists(f"{stem}.vrt"):
        rasterio.shutil.copy(f"{stem}.tif", f"{stem}.vrt", driver="VRT")


def load_mosaic(stem):
    with rasterio.open(f"{stem}.vrt") as file:
        return file.read().item()


def query(stem, text):
    with contextlib.closing(sqlite3.connect(f"{stem}.db")) as database:
        return database.execute(text).fetchone()


def save_zarr(stem, value):
    """The value 1 is the fill value, so its chunk is missing."""
    zarr.open_array(f"{stem}.zarr", mode="a", shape=1, dtype="i4", fill_value=1)[:] = value


def save_link(stem, value):
    save_text(f"{stem}{value}", value)
    pathlib.Path(f"{stem}.json").unlink(missing_ok=True)
    os.symlink(f"{stem}{value}.json", f"{stem}.json")


def save_unless_default(stem, value):
    if value != 1:
        save_text(stem, value)


FORMATS = {
    "optional": (
        save_unless_default,
        lambda stem: load_text(stem) if os.path.exists(f"{stem}.json") else 1,
    ),
    "text": (save_text, load_text),
    "link": (save_link, load_text),
    "mapped": (np.save, lambda stem: int(np.load(f"{stem}.npy", mmap_mode="r"))),
    "h5py": (save_netcdf, functools.partial(load_variable, h5py.File)),
    "netCDF4": (save_netcdf, functools.partial(load_variable, netCDF4.Dataset)),
    "mosaic": (save_mosaic, load_mosaic),
    "sqlite": (
        lambda stem, value: query(stem, f"pragma user_version = {value}"),
        lambda stem: query(stem, "pragma user_version")[0],
    ),
    "zarr-python": (save_zarr, lambda stem: zarr.open_array(f"{stem}.zarr", mode="r")[0]),
}


@pytest.fixture(scope="module", params=["embedded", "client"])
def anywhere(request):
    is_embedded = request.param == "embedded"
    with (
        contextlib.nullcontext()
        if is_embedded
        else Client(n_workers=1, threads_per_worker=1, allow_pickle=True)
    ):
        yield


def source(load, way="function"):
    """Return four chunks with the result of `load`. The last fails while the file "fail" exists."""
    flag = os.path.abspath("fail")

    def fragile(block, block_id=None):
        if block_id == (3,) and os.path.exists(flag):
            raise InterruptedError
        return block

    x, meta = da.zeros(4, chunks=1), np.empty(0)
    if way == "function":
        x = x + da.zeros(1).map_blocks(lambda block: block + load(), meta=meta)
    elif way == "argument":
        x = x.map_blocks(np.add, tessera.delayed(load)(), meta=meta)
    else:
        x = x + da.from_delayed(tessera.delayed(load)(), (), float)
    return x.map_blocks(fragile, meta=meta)


def write(load, way="function"):
    source(load, way).to_zarr("out", overwrite=True, resume=True)
    return zarr.open_array("out")[:].tolist()


def interrupt(function, *args):
    pathlib.Path("fail").touch()
    with pytest.raises(InterruptedError):
        function(*args)
    os.remove("fail")


def from_server():
    with socket.create_server(("127.0.0.1", 0)) as server:
        socket.create_connection(server.getsockname(), timeout=5).close()
    return 1


@pytest.mark.parametrize(
    ("load", "words"),
    [
        (lambda: int(os.environ.get("NO_SUCH_NAME", "1")), "reads environment variables"),
        (lambda: subprocess.call(["false"]), "starts another process"),
        (from_server, "uses the network"),
        (functools.cache(lambda: 1), "has a cache"),
        (lambda: min(1, len(os.listdir())), "has other files now"),
    ],
)
def test_reusing_the_results_of_unknown_inputs_warns(load, words):
    interrupt(write, load)
    with pytest.warns(UserWarning, match=f"may have changed.*{words}"):
        assert write(load) == [1] * 4


def test_a_missing_or_damaged_log_warns():
    interrupt(write, int)
    next(pathlib.Path("out").rglob("all.jsonl")).write_text("[1]\n")
    with pytest.warns(UserWarning, match="is damaged"):
        write(int)
    shutil.rmtree("out/.tessera-reads")
    for _ in range(2):
        with pytest.warns(UserWarning, match="is missing"):
            write(int)


def test_a_named_file_counts_if_reads_are_hidden():
    def load():
        return int(subprocess.check_output(["cat", "in.json"]))

    save_text("in", 1)
    interrupt(write, load)
    save_text("in", 22)
    with pytest.raises(ValueError, match="cannot resume"):
        write(load)


def test_a_file_that_was_open_before_counts():
    save_text("in", 1)
    with open("in.json") as file:
        load = functools.partial(lambda number: int(os.pread(number, 9, 0)), file.fileno())
        assert write(load) == [1] * 4
        save_text("in", 22)
        assert write(load) == [22] * 4


def test_a_compute_inside_a_function_counts():
    for value in 2, 22:
        save_zarr("in", value)
        assert write(lambda stem="in": da.from_zarr(f"{stem}.zarr").compute()[0]) == [value] * 4


def test_the_outputs_of_a_function_do_not_count():
    def load():
        save_text("scratch", 1)
        with open("progress.log", "a") as file:
            file.write("x")
        return load_text("scratch")

    interrupt(write, load)
    os.remove("scratch.json")
    assert write(load) == [1] * 4


def test_a_finished_dataset_is_written_again_after_a_change():
    for value in 1, 22:
        save_text("in", value)
        with tessera.config.set({"array.resume": True}):
            xarray.Dataset({"v": ("t", source(lambda: load_text("in")))}).to_zarr("s", mode="w")
        assert zarr.open_array("s/v")[:].tolist() == [value] * 4


@pytest.mark.sample(8)
@pytest.mark.usefixtures("anywhere")
@pytest.mark.parametrize("way", ["function", "argument", "source"])
@pytest.mark.parametrize("name", FORMATS)
def test_a_file_whose_name_a_function_builds(name, way, tmp_path):
    save, load = (functools.partial(function, f"{tmp_path}/in") for function in FORMATS[name])
    save(1)
    interrupt(write, load, way)
    assert write(load, way) == [1] * 4
    save(22)
    interrupt(write, load, way)
    save(133)

    with pytest.raises(ValueError, match=r"(?s)cannot resume.*/in\..* has changed"):
        write(load, way)

    shutil.rmtree("out/.tessera-unfinished")
    assert write(load, way) == [133] * 4
