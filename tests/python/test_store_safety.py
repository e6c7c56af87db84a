# SPDX-License-Identifier: Apache-2.0
"""Writes that are deferred, fail, meet another writer, or go over their own source."""

import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from test_zarr import A, equal

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def failing(a, chunks=5):
    """An array whose last chunk cannot be computed."""

    def fail(block):
        if block.flat[-1] == a.flat[-1]:
            raise OSError("stopped")
        return block

    return da.from_array(a, chunks).map_blocks(fail, meta=a[:0, :0])


def test_a_deferred_write_makes_its_array_and_has_its_arguments_as_they_were(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    x, attributes = da.from_array(A, 4) + 0, {"n": [1]}
    write = x.to_zarr("s", "g/a", compute=False, attributes=attributes, fill_value=-1)
    x[:2], attributes["n"][0] = 9, 2
    monkeypatch.chdir(tmp_path / "s")
    z = zarr.open_array(tmp_path / "s/g/a")
    da.to_zarr(A[:3], z, region=np.s_[7:])
    equal(z[...], np.vstack([np.full((7, 12), -1, "i4"), A[:3]]))
    for _ in range(2):
        write.compute()
        equal(z[...], A)
    assert z.attrs["n"] == [1]
    with pytest.raises(ValueError, match="already"):
        x.to_zarr(tmp_path / "s", "g/a", compute=False)
    with pytest.raises(ValueError, match="does not fit"):
        x.T.to_zarr(tmp_path / "s", "g/a", append_axis=0, compute=False)


@pytest.mark.parametrize("name", ["s", "s.zip"])
@pytest.mark.parametrize("how", [{"overwrite": True}, {"region": ()}])
def test_a_deferred_write_keeps_its_own_source_until_it_runs(tmp_path, name, how):
    da.to_zarr(A, tmp_path / name, "a", chunks=3)
    x = da.from_zarr(tmp_path / name, "a")
    write = x[::-1].to_zarr(tmp_path / name, "a", compute=False, **how)
    equal(x, A)
    write.compute()
    equal(da.from_zarr(tmp_path / name, "a"), A[::-1])


@pytest.mark.parametrize("name", ["s", "s.zip"])
def test_deferred_writes_to_one_store_are_computed_together(tmp_path, name):
    path = tmp_path / name
    da.to_zarr(A, path, "long", chunks=4)
    tessera.compute(
        *[da.to_zarr(A + i, path, f"g/{i}", compute=False) for i in range(3)],
        *[da.to_zarr(A * i, path, "long", append_axis=0, compute=False) for i in (2, 3)],
    )
    for i in range(3):
        equal(da.from_zarr(path, f"g/{i}"), A + i)
    parts = np.split(da.from_zarr(path, "long").compute(), 3)
    equal(sorted(parts, key=np.sum), [A, A * 2, A * 3])


def test_a_store_that_was_opened_read_only_is_not_written(tmp_path):
    da.to_zarr(A, tmp_path, "a")
    array = zarr.open_array(tmp_path / "a", mode="r")
    for target, name in (array, None), (zarr.storage.LocalStore(tmp_path, read_only=True), "b"):
        with pytest.raises(ValueError, match="read-only"):
            da.to_zarr(-A, target, name)
    equal(array[...], A)
    assert list(da.open_store(tmp_path)) == ["a"]


@pytest.mark.parametrize("stored_chunks", [None, (3, 5)])
def test_hdf5_is_written_into_the_file_that_it_is_computed_from(tmp_path, stored_chunks):
    path = tmp_path / "a.h5"
    with h5py.File(path, "w") as file:
        file.create_dataset("a", data=A, chunks=stored_chunks)
    x = da.from_hdf5(path, "a", 4)
    da.to_hdf5(path, {"a": x[::-1], "g/sum": x.sum(), "none": x[:0]})
    with h5py.File(path, "r+") as file:
        equal(file["a"], A[::-1])
        assert file["g/sum"][()] == A.sum() and file["none"].shape == (0, 12)
        da.from_array(file["a"], 2)[::-1].to_hdf5(path, "a")
        equal(file["a"], A)


def test_a_failed_write_of_hdf5_leaves_the_datasets_as_they_were(tmp_path):
    path = tmp_path / "a.h5"
    da.to_hdf5(path, "a", -A)
    for name in "a", "b":
        with pytest.raises(OSError, match="stopped"):
            failing(A).to_hdf5(path, name)
    with pytest.raises(TypeError, match="hapes"):
        da.to_hdf5(path, {"c": A, "a": A.T})
    with h5py.File(path) as file:
        assert list(file) == ["a"]
        equal(file["a"], -A)
    assert list(tmp_path.iterdir()) == [path]
