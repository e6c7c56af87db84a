# SPDX-License-Identifier: Apache-2.0
"""Paths whose links differ between the client and a worker, which has a mount namespace of its own."""

import os
import subprocess
from pathlib import Path

import h5py
import numpy as np
import pytest
import tessera.array as da
import tifffile
import xarray as xr
import zarr
from daemons import PATIENCE, Daemons
from tessera.distributed import Client

A = np.arange(64.0).reshape(8, 8)

# The client has root/data as a link to disk. These commands give the worker its view.
MOUNTED = "mount -t tmpfs none root && mkdir root/data && mount --bind disk root/data"
VIEWS = {
    "a mount point": f"{MOUNTED} && mount -t tmpfs none disk",
    "another link": "mount --bind disk other && mount -t tmpfs none root && ln -s ../other root/data"
    " && mount --bind decoy disk",
    "no link": "mount -t tmpfs none root",
}


def put_inputs(folder, values):
    folder.mkdir()
    (folder / "sub").mkdir()
    zarr.create_array(folder / "a.zarr", data=values, chunks=(2, 8))
    zarr.open_group(folder / "group.zarr").create_array("a", data=values, chunks=(2, 8))
    np.save(folder / "a.npy", values)
    values.tofile(folder / "a.raw")
    tifffile.imwrite(folder / "a.tif", values, compression="zlib", rowsperstrip=2)
    with h5py.File(folder / "a.h5", "w") as file:
        file.create_dataset("a", data=values, chunks=(2, 8), compression="gzip")
        file["flat"] = values
        file["text"] = np.array(["one", "two"], h5py.string_dtype())
    for half in range(2):
        part = xr.Dataset({"a": (("t", "x"), values[4 * half : 4 * half + 4])})
        part.to_netcdf(folder / f"{half}.nc")
    (folder / "latest.zarr").symlink_to("a.zarr")


def start(daemons, view, *flags):
    room = daemons.room
    put_inputs(room / "disk", A)
    put_inputs(room / "decoy", -A)
    for name in "root", "other":
        (room / name).mkdir()
    (room / "root/data").symlink_to(room / "disk")
    daemons.scheduler()
    words = daemons.words("tessera-worker", "--nthreads=1", "--no-nanny", *flags)
    unshare = ["unshare", "--map-root-user", "--mount", "sh", "-c", f'{view} && exec "$@"', "sh"]
    daemons.started.append(subprocess.Popen([*unshare, *words], env=daemons.environment, cwd=room))
    client = Client(daemons.file)
    client.wait_for_workers(1, PATIENCE)
    return client


@pytest.fixture(scope="module", autouse=True)
def namespaces():
    if subprocess.run(["unshare", "--map-root-user", "--mount", "true"], check=False).returncode:
        pytest.skip("needs private namespaces")


@pytest.fixture(scope="module", params=VIEWS)
def cluster(request, tmp_path_factory):
    with (
        Daemons(tmp_path_factory.mktemp("paths")) as daemons,
        start(daemons, VIEWS[request.param], "--allow-pickle"),
    ):
        yield daemons.room


@pytest.fixture(params=["absolute", "relative", "with dots"])
def data(request, cluster, monkeypatch):
    """The folder, as the user types it."""
    typed = cluster / "root/data"
    if request.param == "relative":
        monkeypatch.chdir(typed / "sub")
        monkeypatch.setenv("PWD", str(typed / "sub"))
    return {"absolute": str(typed), "relative": "..", "with dots": f"{typed}/sub/.."}[request.param]


def joined(data):
    paths = [os.path.join(os.getenv("PWD", ""), data, f"{half}.nc") for half in range(2)]
    return xr.open_mfdataset(paths, engine="tessera", combine="nested", concat_dim="t").a.data


READERS = {
    "zarr": lambda data: da.from_zarr(f"{data}/a.zarr"),
    "member": lambda data: da.from_zarr(f"{data}/group.zarr", "a"),
    "link in the folder": lambda data: da.from_zarr(f"{data}/latest.zarr"),
    "zarr-python": lambda data: da.from_array(zarr.open_array(f"{data}/a.zarr", mode="r")),
    "npy": lambda data: da.from_npy(f"{data}/a.npy", chunks=2),
    "stack": lambda data: da.from_npy_stack([f"{data}/a.npy"]),
    "raw": lambda data: da.from_raw(f"{data}/a.raw", "f8", A.shape),
    "tiff": lambda data: da.open_store(f"{data}/a.tif").array(),
    "hdf5": lambda data: da.from_hdf5(f"{data}/a.h5", "a"),
    "contiguous hdf5": lambda data: da.from_hdf5(f"{data}/a.h5", "flat"),
    "netcdf": joined,
}


@pytest.mark.parametrize("reader", READERS)
def test_a_worker_reads_what_the_user_typed(data, reader):
    assert np.array_equal((READERS[reader](data) + 1).compute(), A + 1)


def test_a_python_task_reads_what_the_user_typed(data):
    assert da.from_hdf5(f"{data}/a.h5", "text").compute().tolist() == [b"one", b"two"]


def test_a_worker_writes_where_the_user_typed(data, cluster):
    x, name = da.from_array(A, (2, 8)) + 1, os.urandom(4).hex()
    path, real = f"{data}/{name}", cluster / "disk" / name
    x.to_npy(f"{path}.npy")
    assert np.array_equal(np.load(f"{real}.npy"), A + 1)
    da.to_npy_stack(f"{path}.stack", x)
    assert np.array_equal(np.load(f"{real}.stack/1.npy"), A[2:4] + 1)
    x.to_zarr(path)
    assert np.array_equal(zarr.open_array(real)[:], A + 1)
    (x + 1).to_zarr(path, overwrite=True, resume=True)
    x[:2].to_zarr(path, region=np.s_[:2])
    assert np.array_equal(zarr.open_array(real)[:], np.concatenate([A[:2] + 1, A[2:] + 2]))
    write = da.store(x + 2, zarr.open_array(path), compute=False)
    assert "written by the workers" in write.explain()
    write.compute()
    assert np.array_equal(zarr.open_array(real)[:], A + 3)


def test_a_link_that_is_pointed_elsewhere_has_no_effect(cluster):
    link = cluster / "root/data/moving.npy"
    np.save(cluster / "disk/next.npy", A + 1)
    link.symlink_to("a.npy")
    x = da.from_npy(link)
    link.unlink()
    link.symlink_to("next.npy")
    assert np.array_equal(x.compute(), A)


def test_a_path_that_another_library_has_made_absolute_is_found(tmp_path, monkeypatch):
    with Daemons(tmp_path) as daemons, start(daemons, VIEWS["a mount point"]):
        monkeypatch.chdir(tmp_path / "root/data")
        monkeypatch.setenv("PWD", str(tmp_path / "root/data"))
        assert np.array_equal(da.from_zarr(os.path.abspath("a.zarr")).compute(), A)


def test_allowed_paths_confine_a_worker_whatever_the_links(tmp_path):
    allowed = tmp_path / "root/data/sub"
    with (
        Daemons(tmp_path) as daemons,
        start(daemons, VIEWS["a mount point"], "--allow-path", allowed),
    ):
        x = da.from_array(A, (2, 8))
        x.to_npy(allowed / "a.npy")
        x.to_zarr(allowed / "a.zarr")
        assert (
            da.from_npy(allowed / "a.npy") + da.from_zarr(allowed / "a.zarr")
        ).sum() == 2 * A.sum()
        Path(allowed / "up").symlink_to("..")
        for folder in allowed.parent, allowed / "up":
            for attempt in (
                da.from_npy(folder / "a.npy").sum().compute,
                da.from_zarr(folder / "a.zarr").sum().compute,
                lambda folder=folder: x.to_npy(folder / "new.npy"),
                lambda folder=folder: x.to_zarr(folder / "new.zarr", overwrite=True),
            ):
                with pytest.raises(PermissionError, match="outside the directories"):
                    attempt()
