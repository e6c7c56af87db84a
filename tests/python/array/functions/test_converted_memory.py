# SPDX-License-Identifier: Apache-2.0
"""An array in memory has the values from the time of its conversion, unless it is shared."""

import mmap
import os
import pickle
import tempfile
import tracemalloc

import numpy as np
import pytest
import scipy.sparse
import tessera.array as da
import xarray as xr
from numpy.lib.stride_tricks import sliding_window_view
from numpy.testing import assert_array_equal

LARGE = 2**21 + 1  # elements of a map that is not copied
CONVERSIONS = {
    "from_array": lambda a: da.from_array(a, -1),
    "getitem": lambda a: da.from_array(a, getitem=lambda source, key: source[key]),
    "masked": lambda a: da.from_array(np.ma.masked_array(a)).data,
    "buffer": lambda a: da.from_array(memoryview(a)),
    "asarray": da.asarray,
    "asanyarray": da.asanyarray,
    "array": lambda a: da.array(a, copy=None),
    "operand": lambda a: da.zeros(a.shape) + a,
    "stack": lambda a: da.stack([a, a])[0],
    "xarray": lambda a: xr.DataArray(a).chunk().data,
}


def peak_bytes(function):
    tracemalloc.start()
    try:
        return function(), tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("is_mapped", [False, True])
@pytest.mark.parametrize("convert", [*CONVERSIONS.values(), da.from_dlpack])
def test_a_buffer_may_be_filled_again(convert, is_mapped, tmp_path):
    buffer = np.memmap(tmp_path / "a", "f8", "w+", shape=3) if is_mapped else np.empty(3)
    steps = []
    for step in range(3):
        buffer[:] = step
        steps.append(convert(buffer))
    assert_array_equal(da.stack(steps)[:, 0].compute(), range(3))


@pytest.mark.parametrize("dtype", ["?", ">i4", "c8", "M8[s]", "U3", "O", "i2,f4"])
def test_any_dtype_is_copied(dtype):
    values = np.arange(4).astype(dtype)
    x, expected = da.from_array(values, 2), values.copy()
    values[:] = values[0]
    assert_array_equal(x.compute(), expected)


def test_a_sparse_matrix_is_copied():
    matrix = scipy.sparse.csr_array(np.eye(3))
    x = da.from_array(matrix)
    matrix.data[:] = 0
    assert_array_equal(x.compute().toarray(), np.eye(3))


@pytest.mark.parametrize(
    "view",
    [
        lambda a: a,
        lambda a: a.transpose(2, 0, 1),
        lambda a: a[None, ::-1, 1:, ::-1],
        lambda a: np.broadcast_to(a[:, :1], (3, 2, 2**18)),
        lambda a: sliding_window_view(a[0, ::-1, ::-1], 3, axis=1),
    ],
)
def test_a_large_copy_has_the_elements_of_any_layout(view):
    values = np.arange(6.0 * 2**18).reshape(3, 2, -1)
    x, expected = da.from_array(view(values)), view(values).copy()
    values[:] = 0
    assert_array_equal(x.compute(), expected)


@pytest.mark.parametrize(
    "values",
    [
        lambda: np.broadcast_to(np.ones(100), (10**5, 100)),
        lambda: sliding_window_view(np.ones(10**4), 1000),
        lambda: np.frombuffer(bytes(3 * 10**6)),
    ],
)
def test_repeated_and_constant_elements_take_no_memory(values):
    given = values()
    x, peak = peak_bytes(lambda: da.from_array(given))
    assert peak < 10**6 and x.sum().compute() == given.sum()


@pytest.mark.parametrize("convert", [da.from_array, da.asarray, da.array, da.from_dlpack])
def test_memory_is_shared_on_request(convert):
    x = convert(values := np.zeros(3), copy=False)
    values[:] = 7
    assert_array_equal(x.compute(), values)


@pytest.mark.parametrize("values", [[1, 2], np.ones(2, ">f8")])
def test_what_cannot_be_shared_is_refused(values):
    with pytest.raises(ValueError, match="needs a copy"):
        da.from_array(values, copy=False)


@pytest.fixture(params=["w+", "c", "r", "removed", "mmap", "in memory"])
def mapped(request, tmp_path):
    """Provide a large map of zeros, and a map through which it can be changed."""
    kind = request.param
    folder = "/dev/shm" if kind == "in memory" and os.access("/dev/shm", os.W_OK) else tmp_path
    opened = tempfile.TemporaryFile if kind == "removed" else tempfile.NamedTemporaryFile
    with opened(dir=folder) as file:
        writer = np.memmap(file, "f8", "w+", shape=LARGE)
        writer[-1] = 0  # so its page is dirty
        if kind == "mmap":
            writer = np.frombuffer(mmap.mmap(file.fileno(), 0))
        values = np.memmap(file.name, "f8", kind) if kind in ("c", "r") else writer
        yield values, writer if kind == "r" else values


@pytest.mark.sample(18)
@pytest.mark.parametrize("name", CONVERSIONS)
def test_a_large_map_is_not_copied_and_must_not_change(name, mapped):
    values, writer = mapped
    x = CONVERSIONS[name](values)
    last, kept = x[-2:] + 1, x[-2:].persist()
    assert_array_equal(last.compute(), [1, 1])
    writer[-1] = 5
    for use in (last.compute, last.persist, lambda: pickle.dumps(last)):
        with pytest.raises(ValueError, match=r"memory map .* has changed"):
            use()
    assert_array_equal(kept.compute(), [0, 0])
    assert CONVERSIONS[name](values)[-1].compute() == 5


def test_a_map_keeps_its_values_if_its_file_is_replaced(tmp_path):
    np.save(tmp_path / "a.npy", np.ones(2**18))
    x = da.from_array(np.load(tmp_path / "a.npy", "r"))
    np.save(tmp_path / "b.npy", np.zeros(2**18))
    os.replace(tmp_path / "b.npy", tmp_path / "a.npy")
    assert x.min().compute() == 1
