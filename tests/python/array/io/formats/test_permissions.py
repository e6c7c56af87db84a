# SPDX-License-Identifier: Apache-2.0
"""A write keeps private data private, keeps modes, and honours write protection."""

import os
import pathlib
import stat
import subprocess
import sys

import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from test_store_program import in_a_room  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

WRITERS = {
    "a.npy": lambda x: x.to_npy("a.npy"),
    "complex.npy": lambda x: (x * 1j).to_npy("complex.npy"),
    "times.npy": lambda x: x.astype("i8").astype("M8[s]").to_npy("times.npy"),
    "stack": lambda x: da.to_npy_stack("stack", x),
    "a.zarr": lambda x: x.to_zarr("a.zarr", overwrite=True),
    "a.zip": lambda x: x.to_zarr("a.zip", "v", overwrite=True),
    "a.h5": lambda x: x.to_hdf5("a.h5", f"v{x.size}"),
    "a.nc": lambda x: xr.Dataset({"v": ("t", x)}).to_netcdf("a.nc"),
    "dataset.zarr": lambda x: xr.Dataset({"v": ("t", x)}).to_zarr("dataset.zarr", mode="w"),
}


@pytest.fixture(autouse=True)
def usual_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


def files():
    return [pathlib.Path(folder, name) for folder, _, names in os.walk(".") for name in names]


def modes():
    return {stat.S_IMODE(path.stat().st_mode) for path in files()}


def exposed():
    """Return the files with contents that any other user could read."""
    found = []
    for path in files():
        try:
            is_open = all(folder.stat().st_mode & 0o011 for folder in path.parents[:-1])
            found += (
                [path] if is_open and path.stat().st_mode & 0o044 and path.stat().st_size else []
            )
        except FileNotFoundError:
            continue
    return found


@pytest.mark.parametrize("write", WRITERS.values(), ids=WRITERS)
def test_a_private_target_stays_private_during_and_after_a_write(write, tmp_path_factory):
    write(da.ones(4, chunks=2))
    assert modes() == {0o644}
    for path in files():
        path.chmod(0o600)
    log = tmp_path_factory.mktemp("log") / "exposed"

    def watch(block):
        with log.open("a") as file:
            file.write("".join(map(str, exposed())))
        return block

    write(da.arange(40.0, chunks=1).map_blocks(watch, meta=np.empty(0)))

    assert log.read_text() == "" and modes() == {0o600}


def dataset(x):
    return xr.Dataset({"v": ("t", x)})


CHANGES = {
    "deferred": lambda: (
        dataset(da.zeros(4, chunks=2) + 2).to_zarr("s", mode="w", compute=False).compute()
    ),
    "loaded region": lambda: dataset(np.full(2, 2.0)).to_zarr("s", region={"t": slice(2)}),
    "attribute": lambda: xr.Dataset(attrs={"title": "new"}).to_zarr("s", mode="a"),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_the_files_of_a_dataset_keep_their_modes(change):
    dataset(da.ones(4, chunks=2)).to_zarr("s")
    for path in files():
        path.chmod(0o640)

    change()

    assert modes() == {0o640}


def test_a_region_keeps_the_modes_of_its_chunks():
    da.ones(4, chunks=2).to_zarr("a.zarr")
    for path in files():
        path.chmod(0o660)

    da.full(4, 2.0, chunks=2).to_zarr("a.zarr", region=slice(4), attributes={"a": 1})

    assert modes() == {0o660}


@pytest.mark.parametrize("write", WRITERS.values(), ids=WRITERS)
def test_a_new_target_follows_the_umask(write):
    os.umask(0o002)
    write(da.ones(4, chunks=2))
    assert modes() == {0o664}


PROTECTED = """
import pytest, tessera.array as da, test_permissions as t
for write in *t.WRITERS.values(), lambda x: x.to_zarr("a.zarr", region=slice(4)):
    with pytest.raises(OSError, match="Permission denied|write-protected"):
        write(da.full(4, 2.0, chunks=2))
for how in {"append_dim": "t"}, {"region": {"t": slice(2)}}:
    with pytest.raises(PermissionError, match="write-protected"):
        t.dataset([2.0, 2.0]).to_zarr("dataset.zarr", **how)
with pytest.raises(PermissionError, match="write-protected"):  # which deletes a chunk
    t.dataset([float("nan")] * 2).to_zarr("dataset.zarr", region={"t": slice(2)})
"""


def test_a_write_protected_target_is_not_replaced():
    for write in WRITERS.values():
        write(da.ones(4, chunks=2))
    for path in files():
        path.chmod(0o444)
    before = {path: path.read_bytes() for path in files()}
    unprivileged = ["setpriv", "--bounding-set=-dac_override"] if os.geteuid() == 0 else []
    variables = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}

    subprocess.run(
        [*unprivileged, sys.executable, "-c", PROTECTED], env=variables, check=True, timeout=120
    )

    assert {path: path.read_bytes() for path in before} == before
