# SPDX-License-Identifier: Apache-2.0
"""Objects that pickle refuses reach the workers through the serializers of distributed."""

import threading

import h5py
import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
from distributed.protocol import dask_deserialize, dask_serialize
from numpy.testing import assert_array_equal
from tessera.distributed import Client

pytestmark = pytest.mark.any_dask

VALUES = np.arange(35, dtype="i2").reshape(7, 5)


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True) as client:
        yield client


@pytest.mark.parametrize("opener", [h5py.File, netCDF4.Dataset])
def test_open_files_groups_and_variables(client, opener, tmp_path):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        dimensions = [file.createDimension(*pair) for pair in zip("yx", VALUES.shape, strict=True)]
        file.createGroup("g").createVariable("v", "i2", dimensions)[:] = VALUES
    with opener(tmp_path / "a.nc") as file:
        group, variable = file["g"], file["g/v"]
        shifted = da.zeros(2).map_blocks(lambda b: b + group["v"][1, 1], meta=np.empty(0))

        assert_array_equal(da.from_array(variable, (3, 2)).compute(), VALUES)
        assert_array_equal(client.compute(shifted).result(), [6, 6])
        assert client.submit(lambda x: int(x[0]["g/v"][2, 0]), [file]).result() == 10
        assert tessera.delayed(lambda x: x.shape)(variable).compute() == (7, 5)
        assert client.submit(len, client.scatter([variable])[0]).result() == 7


def test_a_file_that_is_being_written_is_refused(client, tmp_path):
    with h5py.File(tmp_path / "a.h5", "w") as file, pytest.raises(TypeError, match="read-only"):
        da.zeros(2).map_blocks(lambda b: b + len(file), meta=np.empty(0)).compute()


def test_a_class_that_the_program_registers(client):
    class Table:
        def __init__(self, values):
            self.values, self.lock = values, threading.Lock()

    dask_serialize.register(Table)(lambda x: ({"dtype": x.values.dtype.str}, [x.values.data]))
    dask_deserialize.register(Table)(lambda head, frames: Table(np.frombuffer(frames[0], **head)))
    table = Table(VALUES[1])

    x = da.zeros(5).map_blocks(lambda b: b + table.values.tolist(), meta=np.empty(0))

    assert_array_equal(x.compute(), VALUES[1])
    assert client.submit(lambda x: x.values.sum(), table).result() == 35
