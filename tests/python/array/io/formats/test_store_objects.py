# SPDX-License-Identifier: Apache-2.0
"""store() writes its region of a target and nothing else, or refuses before the first write."""

import h5py
import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from numpy.testing import assert_array_equal as same
from places import Source

DATA = np.arange(1, 13).reshape(3, 4)
CHUNKS = ((1, 0, 2), (3, 1))


@pytest.mark.parametrize(
    ("shape", "region"),
    [
        ((3, 6), np.s_[..., 1:5]),
        ((2, 3, 4), np.s_[-1, ...]),
        ((3, 2, 4), np.s_[..., np.int64(1), :]),
        ((9, 9), np.s_[-7:-1:2, 5:]),
        ((5, 4), np.s_[1:4]),
        ((3, 4), None),
    ],
)
def test_a_region_means_what_it_does_in_numpy(shape, region, anywhere):
    target, want = np.zeros(shape), np.zeros(shape)
    want[... if region is None else region] = DATA
    da.from_array(DATA, CHUNKS).store(target, regions=region)
    same(target, want)


@pytest.mark.parametrize(
    ("shape", "region"),
    [
        ((2, 4), None),
        ((3, 3), None),
        ((3, 4, 4), None),
        ((12,), None),
        ((5, 4), np.s_[3:]),
        ((5, 4), np.s_[3:6]),
        ((5, 4), np.s_[:2]),
        ((5, 4), np.s_[:-3]),
        ((5, 4), np.s_[::3]),
        ((5, 4), np.s_[::-1]),
        ((2, 3, 4), np.s_[2]),
        ((2, 3, 4), np.s_[0, :, 1:]),
        ((3, 4), np.s_[..., ...]),
    ],
)
def test_what_does_not_fit_is_refused_before_any_write(shape, region, tmp_path):
    x, fits = da.from_array(DATA, 1), np.zeros((3, 4))
    with h5py.File(tmp_path / "a.h5", "w") as file:
        for target in (np.zeros(shape), zarr.zeros(shape), file.create_dataset("x", shape, "f8")):
            with pytest.raises(ValueError, match="store: "):
                da.store([x, x], [fits, target], regions=[None, region])
            assert not fits.any() and not target[...].any()


def test_targets_that_cannot_be_written_are_refused():
    x = da.ones(3)
    with pytest.raises(ValueError, match="read-only"):
        x.store(np.broadcast_to(0.0, 3), compute=False)
    with pytest.raises(TypeError, match="cannot be a target"):
        x.store(da.zeros(3))
    with pytest.raises(NotImplementedError, match="slices and integers"):
        x.store(np.zeros(5), regions=([0, 2, 4],))


@pytest.mark.direct
def test_a_target_that_cannot_hold_a_mask_is_refused():
    with pytest.raises(ValueError, match="cannot hold masked elements"):
        da.ma.masked_equal(da.ones(3), 1).store(np.zeros(3))


def test_a_netcdf_variable_grows_and_takes_a_mask(tmp_path, anywhere):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        file.createDimension("time", None)
        file.createDimension("x", 4)
        variable = file.createVariable("v", "i4", ("time", "x"))
        da.ma.masked_equal(da.from_array(DATA, 2), 6).store(variable, regions=np.s_[1:])
        assert variable[1:].tolist() == np.ma.masked_equal(DATA, 6).tolist()
        with pytest.raises(ValueError, match="does not fit"):
            da.ones((1, 5)).store(variable)


SQUARE = np.arange(400.0).reshape(20, 20)


@pytest.mark.parametrize("use", [np.transpose, lambda x: x[::-1] + 1, lambda x: x - x.mean()])
def test_a_store_into_its_own_memory_is_right(use, anywhere):
    a = SQUARE.copy()
    x = da.from_array(a, 1)
    _, before = tessera.compute(use(x).store(a[:], compute=False), x.sum(axis=0))
    same(a, use(SQUARE))
    same(before, SQUARE.sum(axis=0))


def test_a_store_into_its_own_stored_source_is_right(tmp_path):
    path, mapped = tmp_path / "a.zarr", tmp_path / "a.npy"
    zarr.create_array(path, data=SQUARE, chunks=(2, 2))
    np.save(mapped, SQUARE)
    plain = Source(SQUARE.copy())
    with h5py.File(tmp_path / "a.h5", "w") as file:
        file["x"] = SQUARE
        for make, target in [
            (lambda: da.from_array(plain, 2), plain),
            (lambda: da.from_array(file["x"], 2), file["x"]),
            (lambda: da.from_array(np.load(mapped, "r"), 2), np.load(mapped, "r+")),
            (lambda: da.from_npy(mapped, 2), np.load(mapped, "r+")),
            (lambda: da.from_array(zarr.open_array(path), 2), zarr.open_array(path)),
            (lambda: da.from_zarr(path), zarr.open_array(path)),
        ]:
            want = np.array(target[...]).T
            make().T.store(target)
            same(target[...], want)


def test_arrays_that_write_when_computed_do_not_read_what_they_wrote():
    a = SQUARE.copy()
    passed = da.from_array(a, 2).T.store(a, compute=False, return_stored=True)
    same(a, SQUARE)
    same(passed.compute(), SQUARE.T)
    same(a, SQUARE.T)


def test_writers_of_one_zarr_chunk_take_turns(tmp_path):
    target = zarr.create_array(tmp_path / "a.zarr", shape=(60,), chunks=(50,), dtype=int)
    x = da.arange(1, 61, chunks=1)
    halves = [slice(0, 30), slice(30, 60)]
    tessera.compute([x[s].store(target, lock=False, regions=s, compute=False) for s in halves])
    same(target, np.arange(1, 61))


@pytest.mark.parametrize("open_source", [da.from_zarr, lambda z: da.from_array(z, (1, 20))])
def test_a_zarr_array_is_rewritten_while_others_read_it(open_source, tmp_path):
    z = zarr.create_array(tmp_path / "a.zarr", data=SQUARE, chunks=(1, 20))
    open_source(z)[::-1].to_zarr(z)
    same(z, SQUARE[::-1])
    before, _ = tessera.compute(open_source(z), da.zeros_like(SQUARE).to_zarr(z, compute=False))
    same(before, SQUARE[::-1])
    same(z, 0)


def test_a_store_between_different_objects_streams():
    source, seen = Source(SQUARE), []

    class Target(Source):
        def __setitem__(self, key, value):
            seen.append(source.count)

    da.from_array(source, 2).store(Target(SQUARE.copy()))
    assert len(seen) == 100 and seen[0] < SQUARE.size


def test_a_deferred_overwrite_keeps_the_old_array_until_it_succeeds(tmp_path, anywhere):
    paths = [tmp_path / name for name in ("a.zarr", "b.zarr")]
    for k, path in enumerate(paths):
        zarr.create_array(path, data=DATA + k, chunks=(2, 2))
    a, b = map(da.from_zarr, paths)
    with pytest.raises(ValueError, match="nothing is selected"):
        a[a < 0].max().to_zarr(paths[1], overwrite=True, compute=False).compute()
    tessera.compute(
        [x.to_zarr(p, overwrite=True, compute=False) for x, p in zip((b, a), paths, strict=True)]
    )
    same([zarr.open_array(path)[...] for path in paths], [DATA + 1, DATA])


def test_deferred_stores_can_be_computed_together_or_one_by_one():
    x = da.from_array(DATA, CHUNKS)
    targets = [np.zeros_like(DATA), np.zeros((4, 4), int), np.zeros_like(DATA)]
    regions = [None, np.s_[1:], None]
    writes = da.store([x, x + 1, x + 2], targets, regions=regions, compute=False)
    first, *others = writes
    assert len(writes) == 3 and len(writes[1:]) == 2
    writes[-2].compute()
    same(targets[1][1:], DATA + 1)
    assert not targets[0].any() and not targets[2].any()
    tessera.compute(first, *others)
    same(targets[::2], [DATA, DATA + 2])
    targets[0][:] = 0
    writes.compute()
    same(targets[0], DATA)
