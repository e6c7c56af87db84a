# SPDX-License-Identifier: Apache-2.0
"""A compute that reads a source twice sees one version of it, or fails."""

import contextlib
import os
import subprocess
import sys
from functools import partial

import h5py
import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
import tifffile
import xarray as xr
import zarr
from daemons import PATIENCE
from numpy.testing import assert_array_equal
from object_server import Server
from tessera.array import image

SHAPE = 80, 64, 64
VALUES = np.random.default_rng(0).integers(100, size=SHAPE).astype("f4")


def overwrite(path, offset):
    """Change one element in place, and move the time by more than the clock's resolution."""
    before = os.stat(path)
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(np.float32(500).tobytes())
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns + 10**9))


def of_h5py(folder):
    with h5py.File(folder / "x.h5", "w") as file:
        file["x"] = VALUES
        offset = file["x"].id.get_offset()
    x = da.from_array(h5py.File(folder / "x.h5")["x"], chunks=(4, -1, -1))
    return x, partial(overwrite, folder / "x.h5", offset)


def of_zarr(folder):
    zarr.create_array(folder / "x", data=VALUES, chunks=(4, *SHAPE[1:]), compressors=None)
    return da.from_zarr(str(folder / "x")), partial(overwrite, folder / "x/c/3/0/0", 0)


def of_npy(folder):
    np.save(folder / "x.npy", VALUES)
    x = da.from_npy_stack([folder / "x.npy"], chunks=(4, -1, -1))
    return x, partial(overwrite, folder / "x.npy", 1024)


def of_tiff(count, folder):
    for number, frame in enumerate(VALUES[:count]):
        tifffile.imwrite(folder / f"{number:02}.tif", frame)
    x = image.imread(str(folder / "*.tif"), tifffile.imread)
    return x, partial(overwrite, folder / "07.tif", 1024)


READERS = {
    "h5py": of_h5py,
    "zarr": of_zarr,
    "npy": of_npy,
    "few images": partial(of_tiff, 20),
    "many images": partial(of_tiff, 80),
}


def excess(x, between, reads_blocks):
    """The call is a result too, so it runs between two programs."""

    def maximum(*parts):
        between()
        return np.concatenate(parts).max(axis=0)

    blocks = x.rechunk({0: 4}).to_delayed().ravel()
    parts = blocks if reads_blocks else [x.max(axis=0, keepdims=True)]
    call = tessera.delayed(maximum)(*parts)
    return tessera.compute((x - da.from_delayed(call, SHAPE[1:], "f4")).max(), call)[0]


@pytest.mark.parametrize("reads_blocks", [False, True])
@pytest.mark.parametrize("reader", READERS)
def test_a_change_by_a_call_between_two_passes_is_an_error(
    anywhere, tmp_path, reader, reads_blocks
):
    x, change = READERS[reader](tmp_path)
    assert excess(x, lambda: None, reads_blocks) == 0
    with pytest.raises(ValueError, match="changed"):
        excess(x, change, reads_blocks)


@pytest.mark.parametrize("reader", ["h5py", "zarr", "few images"])
def test_a_change_while_a_size_is_found_is_an_error(anywhere, tmp_path, reader):
    x, change = READERS[reader](tmp_path)

    def levels(maxima):
        change()
        return np.unique(maxima)

    found = da.from_delayed(tessera.delayed(levels)(x.max(axis=0)), (np.nan,), "f4")
    with pytest.raises(ValueError, match="changed"):
        (x - found.max()).max().compute()


@pytest.mark.parametrize("reader", ["zarr", "few images", "many images"])
def test_a_change_between_two_computes_is_seen(anywhere, tmp_path, reader):
    x, change = READERS[reader](tmp_path)
    assert (excess(x, lambda: None, False), x.max().compute()) == (0, 99)
    change()
    assert (excess(x, lambda: None, False), x.max().compute()) == (0, 500)


@pytest.mark.parametrize("reads_blocks", [False, True])
@pytest.mark.parametrize("key", [np.s_[40:], np.s_[:8, ::2], list(range(79, 19, -1))])
def test_a_call_may_write_to_a_part_that_is_not_read(anywhere, tmp_path, key, reads_blocks):
    x, change = of_zarr(tmp_path)
    part = da.repeat(x[key], SHAPE[1] // x[key].shape[1], axis=1)
    assert excess(part, change, reads_blocks) == 0


@pytest.mark.parametrize("reads_blocks", [False, True])
@pytest.mark.parametrize("key", [np.s_[:40], np.s_[12], np.s_[::12], list(range(30, 9, -1))])
def test_a_change_to_a_part_that_is_read_is_an_error(anywhere, tmp_path, key, reads_blocks):
    x, change = of_zarr(tmp_path)
    with pytest.raises(ValueError, match="changed between two passes"):
        excess(x[key].reshape(-1, *SHAPE[1:]), change, reads_blocks)


@pytest.mark.parametrize("shards", [None, (8, *SHAPE[1:])])
@pytest.mark.parametrize("values", [(0, 7), (7, 0)], ids=["created", "removed"])
def test_a_chunk_that_appears_or_disappears_is_a_change(tmp_path, shards, values):
    stored = zarr.create_array(
        tmp_path / "x", shape=SHAPE, dtype="f4", chunks=(4, *SHAPE[1:]), shards=shards
    )
    stored[16:24] = values[0]
    change = partial(stored.__setitem__, np.s_[16:24], values[1])
    with pytest.raises(ValueError, match="changed between two passes"):
        excess(da.from_zarr(str(tmp_path / "x"))[18:], change, False)


def test_new_permissions_of_a_chunk_are_no_change(tmp_path):
    x, _ = of_zarr(tmp_path)
    assert excess(x, partial(os.chmod, tmp_path / "x/c/3/0/0", 0o400), False) == 0


def test_a_change_among_very_many_files_is_an_error(tmp_path):
    x, change = of_zarr(tmp_path)
    (others := tmp_path / "x/c/99").mkdir()
    (tmp_path / "other").touch()
    for number in range(2**15 + 1):
        os.link(tmp_path / "other", others / str(number))
    with pytest.raises(ValueError, match="changed between two passes"):
        excess(x, change, False)


@pytest.mark.parametrize("reads_blocks", [False, True])
def test_a_change_on_a_server_is_an_error(anywhere, tmp_path, reads_blocks):
    _, change = of_zarr(tmp_path)
    with Server(tmp_path) as server:
        x = da.from_zarr(f"{server.url}/x")
        assert excess(x, lambda: None, reads_blocks) == 0
        with pytest.raises(ValueError, match="changed between two passes"):
            excess(x, change, reads_blocks)


def test_a_server_is_asked_twice_for_the_version_of_each_chunk_that_is_read_twice(tmp_path):
    _, change = of_zarr(tmp_path)
    with Server(tmp_path) as server:
        x = da.from_zarr(f"{server.url}/x")[40:48]
        assert excess(x, change, False) == 0
        probed = sorted(key for key, part in server.asked() if part == "bytes=0-0")
        x.sum().compute()
        assert "bytes=0-0" not in dict(server.asked()).values()
    assert [key.split("/")[-3] for key in probed] == ["10", "10", "11", "11"]


def test_a_call_may_set_attributes_and_append_chunks_between_passes(anywhere, tmp_path):
    x, _ = of_zarr(tmp_path)

    def extend():
        stored = zarr.open_array(tmp_path / "x")
        stored.attrs["note"] = "extended"
        stored.append(VALUES[:4] + 1000)

    assert excess(x, extend, False) == 0


def test_a_call_may_remove_a_file_that_its_library_has_open(tmp_path):
    x, _ = of_h5py(tmp_path)
    assert excess(x, (tmp_path / "x.h5").unlink, False) == 0


def netcdf_files(folder, count):
    """Each variable has 5 MiB, so tasks read it again after an append."""
    dataset = xr.Dataset({"v": (("t", "y", "x"), np.tile(VALUES, (4, 1, 1)))})
    paths = [folder / f"{number}.nc" for number in range(count)]
    for path in paths:
        dataset.to_netcdf(path, format="NETCDF3_64BIT", unlimited_dims="t")
    options = {"combine": "nested", "concat_dim": "t", "chunked_array_type": "tessera"}
    return xr.open_mfdataset(paths, chunks={"t": 64}, **options), paths


@pytest.mark.parametrize(("key", "is_read"), [(np.s_[:], 1), (np.s_[::300], 1), (np.s_[::650], 0)])
def test_a_write_that_looks_like_a_touch_is_an_error_between_passes(tmp_path, key, is_read):
    dataset, paths = netcdf_files(tmp_path, 3)
    change = partial(overwrite, paths[1], os.path.getsize(paths[1]) - 4)
    expected = pytest.raises(ValueError, match="changed") if is_read else contextlib.nullcontext()
    with dataset, expected:
        assert excess(dataset.v.data[key], change, False) == 0


def test_a_call_may_append_to_a_netcdf_file_between_passes(tmp_path):
    dataset, paths = netcdf_files(tmp_path, 2)

    def append():
        with netCDF4.Dataset(paths[1], "a") as file:
            file["v"][4 * len(VALUES)] = 1000

    dataset.close()
    assert excess(dataset.v.data, append, False) == 0


def run_with_little_memory(folder, program):
    limits = {
        "TESSERA_MEMORY_LIMIT": "12MB",
        "TESSERA_SPILL_LIMIT": "0",
        "TESSERA_NUM_THREADS": "2",
    }
    return subprocess.run(
        [sys.executable, "-c", f"import numpy as np, tessera, tessera.array as da\n{program}"],
        env=os.environ | limits,
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=False,
    )


CHANGE_WITHIN_A_PLAN = """
import h5py, os
with h5py.File("x.h5", "w") as file:
    file["x"] = np.ones((400, 128, 160), "f4")
def touch(maximum):
    os.utime("x.h5", (1, 1))
    return maximum
x = da.from_array(h5py.File("x.h5")["x"], chunks=(4, -1, -1))
(x - da.from_delayed(tessera.delayed(touch)(x.max(0)), x.shape[1:], "f4")).max().compute()
"""

TWO_PASSES_OVER_IMAGES = """
import tessera.array.image, tifffile
for number in range(200):
    tifffile.imwrite(f"{number:03}.tif", np.full((256, 256), number, "f4"))
x = tessera.array.image.imread("*.tif", tifffile.imread)
assert (x - x.mean(0)).max().compute() == 99.5
call = tessera.delayed(np.median)(x.mean(0))
assert tessera.compute((x - da.from_delayed(call, (), "f4")).max(), call) == (99.5, 99.5)
"""


TWO_PASSES_AFTER_SCIPY = """
import xarray as xr
values = np.arange(200, dtype="f4")[:, None, None] + np.zeros((256, 256), "f4")
xr.Dataset({"v": (("t", "y", "x"), values)}).to_netcdf("x.nc", engine="scipy")
x = xr.open_dataset("x.nc", engine="scipy", chunks={"t": 2}, chunked_array_type="tessera").v
assert (x - x.mean("t")).max().compute() == 99.5
"""


def test_a_file_that_scipy_has_opened_is_read_again_instead_of_spilling(tmp_path):
    done = run_with_little_memory(tmp_path, TWO_PASSES_AFTER_SCIPY)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("unlimited", [(), ("t",)])
@pytest.mark.parametrize("dtype", ["i1", "i2", "i4", "f4", "f8"])
def test_the_engine_reads_the_same_values_as_scipy(tmp_path, dtype, unlimited):
    variable = ("t", "y", "x"), np.where(VALUES == 7, np.nan, VALUES / 2)[:, :63, :63]
    packed = {"dtype": dtype, "scale_factor": 0.5, "_FillValue": -1}
    xr.Dataset({"u": variable, "v": variable}).to_netcdf(
        tmp_path / "x.nc", engine="scipy", encoding={"v": packed}, unlimited_dims=unlimited
    )
    expected = xr.load_dataset(tmp_path / "x.nc", engine="scipy").v.values
    options = {"chunks": {"t": 7}, "chunked_array_type": "tessera"}
    with xr.open_dataset(tmp_path / "x.nc", engine="scipy", **options) as found:
        assert "native reader" in found.v.data.explain()
        assert_array_equal(found.v.values, expected, strict=True)


def test_no_library_takes_over_a_file_that_has_changed_within_a_plan(tmp_path):
    done = run_with_little_memory(tmp_path, CHANGE_WITHIN_A_PLAN)
    assert done.returncode != 0
    assert "has changed" in done.stderr
    assert "starting again" not in done.stderr


def test_many_images_are_read_again_instead_of_spilling(tmp_path):
    done = run_with_little_memory(tmp_path, TWO_PASSES_OVER_IMAGES)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("key", [np.s_[:], np.s_[3:71], np.s_[70:2:-2]], ids=str)
def test_the_engine_reads_a_large_part_of_many_images(anywhere, tmp_path, monkeypatch, key):
    monkeypatch.setattr(image, "PART_BYTES_MIN", VALUES.nbytes // 4, raising=False)
    x = of_tiff(80, tmp_path)[0][key]
    result = (x - x.min(axis=0)).max(axis=0)
    assert "open_stack" in result.explain()
    assert_array_equal(result.compute(), np.ptp(VALUES[key], axis=0))


def test_a_part_of_many_images_does_not_open_the_others(tmp_path, monkeypatch):
    monkeypatch.setattr(image, "PART_BYTES_MIN", VALUES.nbytes // 4, raising=False)
    x, _ = of_tiff(80, tmp_path)
    for number in (*range(10), *range(70, 80)):
        os.remove(tmp_path / f"{number:02}.tif")
    assert "open_stack" in x[10:70].sum().explain()
    assert_array_equal(x[10:70].compute(), VALUES[10:70])


def test_the_library_reads_many_images_if_one_is_unusual(anywhere, tmp_path, monkeypatch):
    monkeypatch.setattr(image, "PART_BYTES_MIN", 1, raising=False)
    x, _ = of_tiff(80, tmp_path)
    tifffile.imwrite(tmp_path / "33.tif", VALUES[33].astype("u1"))
    assert_array_equal(x.compute(), VALUES)
