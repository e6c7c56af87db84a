# SPDX-License-Identifier: Apache-2.0
"""Persisted arrays keep their values when the only worker of a cluster is killed."""

import os
import threading

import numpy as np
import pytest
import tessera
import tessera.array as da
from daemons import PATIENCE, Daemons
from tessera.distributed import Client
from tessera.messages import lookup, publish, unpublish


def noise(block):
    return np.random.default_rng().random(block.shape)


class Site:
    def __init__(self, daemons):
        self.daemons = daemons
        self.worker = self.start_worker()

    def start_worker(self, *flags):
        flags = ("--nthreads", 1, "--no-nanny", *flags)
        return self.daemons.start("tessera-worker", *flags, start_new_session=True)

    def replace_worker(self, *flags):
        os.killpg(self.worker.pid, 9)
        self.worker.wait()
        self.worker = self.start_worker(*flags)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("recovery")) as daemons:
        daemons.scheduler()
        started = Site(daemons)
        with Client(daemons.file, timeout=PATIENCE):
            yield started


def same(ours, wanted):
    np.testing.assert_array_equal(ours.compute(), wanted, strict=True)


def test_a_loop_survives_kills_at_any_moment(site):
    wanted = np.arange(35 * 29).reshape(35, 29)
    x = da.from_array(wanted.copy(), ((1, 20, 14), 11)).persist()
    killer = None
    for step in range(400):
        x = ((da.roll(x, 1, 0) * 3 + x[::-1] + step) % 1009).persist()
        wanted = (np.roll(wanted, 1, 0) * 3 + wanted[::-1] + step) % 1009
        if step % 64 == 63 and not (killer and killer.is_alive()):
            killer = threading.Timer(step % 5 / 500, site.replace_worker)
            killer.start()
    killer.join()
    same(x, wanted)


def test_arrays_that_are_persisted_together_survive_with_one_of_them_released(site):
    a = np.arange(600.0)
    u, v = a.copy(), -a
    x, y = da.from_array(a, 250), da.from_array(-a, 250)
    norms = []
    for step in range(300):
        x, y, norm = tessera.persist(y + 1, x - 2, abs(x).sum())
        if step % 100 == 0:
            norms.append((norm, abs(u).sum()))
        u, v = v + 1, u - 2
    del y
    site.replace_worker()
    same(x, u)
    for norm, value in norms:
        assert norm.compute() == value


@pytest.mark.parametrize("dtype", ["bool", "int8", "float16", "complex64", "float64"])
def test_numpy_arrays_may_change_after_persist(site, dtype):
    wanted = (np.arange(60 * 70).reshape(60, 70) % 7).astype(dtype)
    source = np.asfortranarray(wanted)
    kept = tessera.persist(
        da.from_array(source, (25, 40), copy=False), da.from_array(source[::-2], 30, copy=False)
    )
    empty = da.from_array(source[:0], 30, copy=False).persist()
    source[:] = 0
    site.replace_worker()
    same(kept[0], wanted)
    same(kept[1], wanted[::-2])
    same(empty, wanted[:0])


def test_without_snapshots_a_loss_is_an_error(site, monkeypatch):
    monkeypatch.setenv("TESSERA_SNAPSHOTS", "0")
    source = np.arange(100_000)
    kept = da.from_array(source, 30_000, copy=False).persist()
    same(kept, source)
    source[:] = 0
    site.replace_worker()
    with pytest.raises(OSError, match="has no copy"):
        kept.compute()


def test_a_small_result_of_a_large_array_survives(site):
    source = np.arange(2000 * 1000.0).reshape(2000, 1000)
    wanted = source.sum(axis=0)
    kept = da.from_array(source, 500, copy=False).sum(axis=0).persist()
    source[:] = 0
    site.replace_worker()
    same(kept, wanted)


def test_a_loop_with_large_operands_survives(site):
    x = da.zeros(2**18, chunks=2**16)
    for step in range(60):
        x = (x + np.full(2**18, step)).persist()
    site.replace_worker()
    same(x, np.full(2**18, 59 * 30.0))


def test_a_store_that_is_unchanged_is_read_again(site, tmp_path):
    wanted = np.arange(4000.0)
    da.from_array(wanted, 1000).to_zarr(tmp_path / "a.zarr")
    kept = (da.from_zarr(tmp_path / "a.zarr") + 1).persist()
    site.replace_worker()
    same(kept, wanted + 1)


def test_a_store_that_was_rewritten_fails_but_not_what_is_still_there(site, tmp_path):
    path = tmp_path / "a.zarr"
    da.ones(4000, chunks=1000).to_zarr(path)
    kept = (da.from_zarr(path) + 1).persist()
    total = kept.sum().persist()  # so small that the scheduler has it
    later = kept
    for _ in range(30):
        later = (later * 1).persist()
    kept.to_zarr(path, region=(slice(0, 4000),))
    site.replace_worker()
    for array in (later, kept, later):
        with pytest.raises(RuntimeError, match="changed"):
            array.compute()
    assert total.compute() == 8000


def test_a_function_that_gives_other_values_fails(site):
    site.replace_worker("--python-module", __file__)
    kept = da.zeros(4000, chunks=1000).map_blocks(noise, dtype=float).persist()
    site.replace_worker("--python-module", __file__)
    with pytest.raises(RuntimeError, match="changed"):
        kept.compute()


def test_one_of_several_arrays_can_be_published(site):
    a = np.arange(20000.0)
    first, second = tessera.persist(da.from_array(a, 5000), da.from_array(a, 5000) * 2)
    publish(second, "second")
    site.replace_worker()
    same(lookup("second", PATIENCE), 2 * a)
    same(first, a)
    unpublish("second")
