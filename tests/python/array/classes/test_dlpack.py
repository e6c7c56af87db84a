# SPDX-License-Identifier: Apache-2.0
"""DLPack, with NumPy as the other library."""

import gc
import weakref

import ml_dtypes
import numpy as np
import pytest
import tessera.array as da
from places import Source
from tessera import delayed

DTYPES = "bhilBHILefdFD?"
KEYS = [np.s_[...], np.s_[1:, ::-2], np.s_[:, None, 2], np.s_[1, 2, 3, ...], np.s_[:, :0]]


class Legacy:
    """A producer that knows no keywords, and always returns the same capsule."""

    def __init__(self, capsule):
        self.capsule = capsule

    def __dlpack__(self):
        return self.capsule

    def __dlpack_device__(self):
        return 1, 0


def assert_same(have, want):
    assert (have.dtype, have.shape, have.tobytes()) == (want.dtype, want.shape, want.tobytes())


@pytest.mark.parametrize("dtype", DTYPES)
@pytest.mark.parametrize("producer", [lambda x: x, lambda x: Legacy(x.__dlpack__())])
def test_every_dtype_and_layout_goes_in_and_out(dtype, producer):
    whole = (np.arange(60).reshape(3, 4, 5) * (1 + 2j if dtype in "FD" else 1)).astype(dtype)
    for want in [whole.T, *(whole[key] for key in KEYS)]:
        assert_same(da.from_dlpack(producer(want)).compute(), want)
        assert_same(np.from_dlpack(producer(da.from_array(want, 2))), want)


@pytest.mark.parametrize("dtype", [ml_dtypes.bfloat16, bool])
@pytest.mark.parametrize("version", [None, (0, 8), (1, 0), (2, 0)])
def test_types_that_numpy_may_lack_pass_in_the_requested_version(dtype, version):
    want = np.arange(6).reshape(2, 3).astype(dtype)
    capsule = da.from_array(want).__dlpack__(max_version=version, dl_device=(1, 0))
    assert ("versioned" in repr(capsule)) == (version in [(1, 0), (2, 0)])
    assert_same(da.from_dlpack(Legacy(capsule)).compute(), want)
    with pytest.raises(ValueError, match="not an unused DLPack capsule"):
        da.from_dlpack(Legacy(capsule))


def test_a_result_of_unknown_size_is_exported(anywhere):
    data = np.arange(100_000.0)[::-3]
    x = da.from_dlpack(data).rechunk(10_000)
    assert_same(np.from_dlpack(x[x > 9]), data[data > 9])


@pytest.mark.parametrize("copy", [None, False, True])
def test_memory_is_copied_unless_that_is_forbidden(copy):
    data = np.zeros(5)
    alive = weakref.ref(data)
    x = da.from_dlpack(data, copy=copy) + 1
    data[:] = 1
    del data
    assert (alive() is None) == (copy is not False)
    assert x.sum().compute() == (10 if copy is False else 5)
    del x
    gc.collect()
    assert alive() is None


def test_the_producer_is_asked_for_the_device():
    asked = {}

    class Producer:
        def __dlpack__(self, **options):
            asked.update(options)
            return np.ones(1).__dlpack__()

    da.from_dlpack(Producer(), device="cpu", copy=False)
    assert asked == {"max_version": (1, 0), "dl_device": (1, 0), "copy": False}


def test_a_lazy_array_stays_lazy():
    source = Source(np.arange(6))
    x = da.from_dlpack(da.from_array(source, 2))
    assert (source.count, x.chunks) == (0, ((2, 2, 2),))
    assert_same(x.compute(), source.data)


def test_an_export_does_not_share_the_memory_of_its_source():
    data = np.arange(100_000)
    for x in (da.from_array(data), da.from_delayed(delayed(lambda: data)(), data.shape, int)):
        assert not np.shares_memory(np.from_dlpack(x), data)
        assert not np.from_dlpack(x, copy=False).flags.writeable


@pytest.mark.parametrize("consumer", [Legacy, lambda capsule: np.from_dlpack(Legacy(capsule))])
def test_an_export_is_freed_whether_or_not_it_is_used(consumer, monkeypatch):
    results = [np.ones(3)]
    alive = weakref.ref(results[0])
    monkeypatch.setattr(da.Array, "__array__", lambda _: results.pop())
    held = consumer(da.ones(3).__dlpack__())
    assert alive() is not None
    del held
    assert alive() is None


def test_the_other_byte_order_is_converted():
    assert_same(np.from_dlpack(da.arange(3).astype(">i4")), np.arange(3, dtype="i4"))


def test_what_cannot_be_exchanged_raises():
    x = da.arange(3)
    with pytest.raises(ValueError, match="stream"):
        x.__dlpack__(stream=1)
    with pytest.raises(BufferError, match="dl_device"):
        x.__dlpack__(dl_device=(2, 0))
    with pytest.raises(BufferError, match="datetime64"):
        x.astype("M8[s]").__dlpack__()
    with pytest.raises(BufferError, match="masks"):
        da.ma.masked_equal(x, 1).__dlpack__()
    with pytest.raises(BufferError, match="17 axes"):
        da.from_dlpack(np.ones((1,) * 17))
    with pytest.raises(ValueError, match="device"):
        da.from_dlpack(x, device="cuda")
    with pytest.raises(AttributeError, match="__dlpack__"):
        da.from_dlpack([1])
