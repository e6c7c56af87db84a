# SPDX-License-Identifier: Apache-2.0
"""Resumable writes to a bucket of MinIO."""

import os

import fsspec
import pytest
import tessera
import tessera.array as da
import xarray
from numpy.testing import assert_array_equal
from tessera import _core
from tessera._runtime.sessions import current
from tessera.array._ops.io.storage_options import server_of
from tessera.array._ops.io.zarr_settings import Options
from test_minio import bucket, minio, pytestmark  # noqa: F401
from test_resume import ALL, WAYS, A, budget  # noqa: F401
from test_resume_xarray import DATA, later, lazy
from test_worker_buckets import options, url  # noqa: F401

# ruff: noqa: F811


@pytest.fixture(autouse=True)
def own_logs(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


def objects(url, options):
    system, path = fsspec.url_to_fs(url, **options)
    system.invalidate_cache()
    return {key.removeprefix(path): system.cat_file(key) for key in system.find(path)}


def done_among(keys):
    names = (key.rpartition("/")[2].partition("-")[0] for key in keys if "/receipts/" in key)
    return {(int(name[0]) % 4, int(name[2])) for name in names}


@pytest.mark.sample(2)
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.usefixtures("untranslated")
def test_only_the_missing_objects_are_computed(budget, url, options, way):
    def write(name):
        x = budget.on(da.from_zarr(f"{url}/source", None, options, (3, 5)))
        x.to_zarr(f"{url}/{name}", None, options, resume=True, **WAYS[way])

    da.from_array(A, (3, 5)).to_zarr(f"{url}/source", None, options)
    for name in ("resumed", "whole") if way.startswith(("overwrite", "region", "append")) else ():
        da.ones((12, 10), chunks=(3, 5)).to_zarr(f"{url}/{name}", None, options)
    budget.interrupt(lambda: write("resumed"), (3, 1))
    done = done_among(objects(f"{url}/resumed", options))

    write("resumed")

    assert sorted(budget.calls) == sorted(ALL - done)
    write("whole")
    assert objects(f"{url}/resumed", options) == objects(f"{url}/whole", options)
    assert_array_equal(da.from_zarr(f"{url}/resumed", None, options)[-12:], A)
    budget.calls.clear()
    if way != "append":
        write("resumed")
    assert not budget.calls


@pytest.mark.usefixtures("untranslated")
def test_a_changed_object_of_a_source_is_refused(budget, url, options):
    def write():
        x = budget.on(da.from_zarr(f"{url}/source", None, options, (3, 5)))
        x.to_zarr(f"{url}/a", None, options, region=slice(12), resume=True)

    for name in "source", "a":
        da.from_array(A, (3, 5)).to_zarr(f"{url}/{name}", None, options)
    budget.interrupt(write, (3, 1))
    da.ones((1, 10)).to_zarr(f"{url}/source", None, options, region=slice(1))

    with pytest.raises(ValueError, match="cannot resume"):
        write()
    with pytest.raises(ValueError, match="has an unfinished write"):
        da.from_zarr(f"{url}/a", None, options).compute()


def test_the_newer_of_two_runs_takes_over(url, options):
    x, how = da.from_array(A, (3, 5)), Options(server=server_of(options, url), resume_key="")
    how = how._replace(mode=2, start=(0, 0))
    da.ones((12, 10), chunks=(3, 5)).to_zarr(url, None, options)
    runs = [_core.store_begin(current(), os.fsencode(url), b"", how, x) for _ in range(2)]
    tessera.compute([written for _, written in runs])

    with pytest.raises(OSError, match="has taken over"):
        _core.store_commit(current(), runs[0][0])
    _core.store_commit(current(), runs[1][0])

    assert_array_equal(da.from_zarr(url, None, options), A)
    assert not any("unfinished" in key for key in objects(url, options))


@pytest.mark.thorough
@pytest.mark.usefixtures("untranslated")
def test_xarray_resumes_an_append(budget, url, options):
    def program():
        lazy(DATA).to_zarr(url, mode="w", storage_options=options)
        lazy(later(DATA, 1), budget).to_zarr(url, append_dim="t", storage_options=options)

    with tessera.config.set({"array.resume": True}):
        budget.interrupt(program, (3, 1))
        done = done_among(key for key in objects(url, options) if key.startswith("/b/"))
        with pytest.raises(ValueError, match="has an unfinished write"):
            xarray.open_zarr(url, storage_options=options, chunks=None).load()
        program()

    assert sorted(budget.calls) == sorted(ALL - done)
    stored = xarray.load_dataset(url, engine="zarr", storage_options=options)
    xarray.testing.assert_identical(stored, xarray.concat([DATA, later(DATA, 1)], "t"))


@pytest.mark.thorough
@pytest.mark.usefixtures("untranslated")
def test_xarray_rolls_back_an_append_and_repeats_a_changed_write(budget, url, options):
    def write(data, **how):
        data.to_zarr(url, storage_options=options, **how)
        return xarray.load_dataset(url, engine="zarr", storage_options=options)

    with tessera.config.set({"array.resume": True}):
        write(lazy(DATA), mode="w")
        da.ones((3, 5)).to_zarr(url, "a", options, region=(slice(3), slice(5)), resume=False)
        xarray.testing.assert_identical(write(lazy(DATA), mode="w"), DATA)
        budget.interrupt(lambda: write(lazy(later(DATA, 1), budget), append_dim="t"), (3, 1))
        stored = write(lazy(later(DATA, 2)), append_dim="t")

    xarray.testing.assert_identical(stored, xarray.concat([DATA, later(DATA, 2)], "t"))


def test_a_changed_file_of_a_function_repeats_the_write(url, options, tmp_path):
    x = da.zeros(2).map_blocks(lambda b: b + int((tmp_path / "k").read_text()), meta=A[0, :0])
    for value in 1, 22:
        (tmp_path / "k").write_text(str(value))
        x.to_zarr(url, None, options, overwrite=True, resume=True)
        assert_array_equal(da.from_zarr(url, None, options), [value] * 2)
