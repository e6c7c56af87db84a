# SPDX-License-Identifier: Apache-2.0
"""Other libraries see what the workers have written, and tasks that read through them see the client's."""

import os

import h5py
import numpy as np
import zarr
from hosts import check, cluster, da, finish, folders, outcome
from tessera.base import tokenize

STEPS = [1, 2, 3]
ONES = da.ones((4, 10), chunks=(1, 10))


def empty(path):
    """An array whose folders exist. The client looks for all its chunks."""
    array = zarr.create_array(path, shape=(4, 40), chunks=(1, 10), dtype="f8")
    array[:, :10] = 1
    assert array[:].sum() == 40
    return array


def filled_by(write, path):
    array = empty(path)
    for step in STEPS:
        write(array, path, np.s_[:, 10 * step : 10 * step + 10])
        yield int(array[:].sum())


def read_in_python(path):
    array = empty(path)
    for step in STEPS:
        array[:, 10 * step : 10 * step + 10] = 1
        yield int(da.from_array(array, chunks=(1, 10), getitem=lambda x, key: x[key]).sum())


def zeroed(path):
    array = empty(path)
    for _ in STEPS:
        int(da.from_zarr(path).sum())
        array[:] = 1
        da.zeros(array.shape, chunks=(1, 10)).to_zarr(array)
        yield int(array[:].sum())


def stacked(path):
    for step in STEPS:
        da.to_npy_stack(path, ONES * step)
        yield int(sum(np.load(f"{path}/{row}.npy").sum() for row in range(4))) // 40


def replaced_hdf5(path):
    for step in STEPS:
        with h5py.File(f"{path}.new", "w") as file:
            file.create_dataset("x", data=np.full(1000, step), chunks=(250,), compression="gzip")
        os.replace(f"{path}.new", path)
        yield int(da.from_hdf5(path, "x", 250).mean())


def repointed(path):
    for step in STEPS:
        np.save(f"{path}-{step}.npy", np.full(1000, step))
        os.symlink(f"{path}-{step}.npy", f"{path}.new")
        os.replace(f"{path}.new", path)
        yield int(da.from_npy(path, chunks=250).mean())


WRITES = {
    "to_zarr(path)": lambda array, path, region: ONES.to_zarr(path, region=region),
    "to_zarr(array)": lambda array, path, region: ONES.to_zarr(array, region=region),
}
sums = [40 + 40 * step for step in STEPS]

with cluster("host2", "host3", flags="--allow-pickle"):
    for folder in folders():
        for number, (name, write) in enumerate(WRITES.items()):
            check(name, sums, outcome(list, filled_by(write, f"{folder}/{number}.zarr")))
        check("read in Python", sums, outcome(list, read_in_python(f"{folder}/read.zarr")))
        check("zeros", [0, 0, 0], outcome(list, zeroed(f"{folder}/zeros.zarr")))
        names = {tokenize(da.from_zarr(f"{folder}/read.zarr") + 1) for _ in STEPS}
        check("tokens of one store", 1, len(names))
        for loop in stacked, replaced_hdf5, repointed:
            check(loop.__name__, STEPS, outcome(list, loop(f"{folder}/{loop.__name__}")))
finish()
