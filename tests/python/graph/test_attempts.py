# SPDX-License-Identifier: Apache-2.0
"""Retries and crashes of all kinds of tasks. Tests that take `api` also run on Dask, the oracle."""

import builtins
import contextlib
import ctypes
import multiprocessing
import os
import pickle
import signal
import subprocess
import sys
import time
import traceback
import types
import uuid

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.array as da
import tessera.distributed
from calling import LOCAL
from daemons import PATIENCE, until
from numpy.testing import assert_array_equal
from tessera._util import mode

cloudpickle.register_pickle_by_value(sys.modules[__name__])
pytestmark = pytest.mark.usefixtures("untranslated")

VALUES = np.arange(1.0, 5.0)
META = np.empty(0)
PLACES = [pytest.param("dask", marks=pytest.mark.direct), "cluster", "embedded"]


class Flaky:
    """Raises an exception in the first `failures` calls for each chunk, and counts all calls."""

    def __init__(self, folder, failures):
        self.folder, self.failures = folder / uuid.uuid4().hex, failures
        self.folder.mkdir()

    def count(self, chunk):
        with open(self.folder / str(chunk), "a") as file:
            file.write("x")
            return file.tell()

    def __call__(self, block):
        if np.size(block) and (count := self.count(np.max(block))) <= self.failures:
            raise LookupError(f"attempt {count}")
        return block

    @property
    def counts(self):
        return [len(path.read_text()) for path in sorted(self.folder.iterdir())]


class Source:
    shape, dtype, ndim = VALUES.shape, VALUES.dtype, 1

    def __init__(self, flaky):
        self.flaky = flaky

    def __getitem__(self, key):
        return self.flaky(VALUES[key])

    def __setitem__(self, key, block):
        self.flaky(block)


@pytest.fixture(scope="module", params=PLACES)
def api(request):
    if request.param == "dask":
        top, array = pytest.importorskip("dask"), pytest.importorskip("dask.array")
        client = pytest.importorskip("distributed").Client(
            n_workers=1, host="127.0.0.1", dashboard_address="127.0.0.1:0"
        )
    else:
        top, array, client = tessera, da, contextlib.nullcontext()
    if request.param == "cluster":
        client = tessera.distributed.Client(
            n_workers=1, threads_per_worker=2, allow_pickle=True, **LOCAL
        )
    with client:
        yield types.SimpleNamespace(
            da=array, delayed=top.delayed, annotate=top.annotate, place=request.param
        )


def numbers(api):
    return api.da.arange(1.0, 5.0, chunks=2)


def from_delayed(api, f):
    calls = [api.delayed(f)(part) for part in np.split(VALUES, 2)]
    return api.da.concatenate([api.da.from_delayed(call, (2,), float) for call in calls])


def of_objects(api, f):
    x = api.da.from_array(VALUES.astype(object), chunks=2)
    return x.map_blocks(f, meta=np.empty(0, object)).astype(float)


def through_tasks(api, f):
    calls = numbers(api).map_blocks(f, meta=META).to_delayed()
    parts = [api.da.from_delayed(api.delayed(np.copy)(call), (2,), float) for call in calls]
    return api.da.concatenate(parts)


def by_xarray(api, f):
    xr = pytest.importorskip("xarray")
    x = xr.DataArray(numbers(api), dims="x")
    return x.map_blocks(lambda block: block.copy(data=f(block.values)), template=x).data


KINDS = {
    "map_blocks": lambda api, f: numbers(api).map_blocks(f, meta=META),
    "chain": lambda api, f: numbers(api).map_blocks(f, meta=META).map_blocks(np.copy, meta=META),
    "map_overlap": lambda api, f: numbers(api).map_overlap(f, 1, boundary=0, meta=META),
    "blockwise": lambda api, f: api.da.blockwise(f, "i", numbers(api), "i", meta=META),
    "apply_gufunc": lambda api, f: api.da.apply_gufunc(f, "()->()", numbers(api), meta=META),
    "from_array": lambda api, f: api.da.from_array(Source(f), chunks=2, meta=META, name=False),
    "unknown size": lambda api, f: (x := numbers(api))[x > 0].map_blocks(f, meta=META),
    "from_delayed": from_delayed,
    "objects": of_objects,
    "through tasks": through_tasks,
    "xarray": by_xarray,
}


@pytest.mark.parametrize("how", ["keyword", "annotation"])
@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_task_is_retried(api, tmp_path, kind, how):
    flaky = Flaky(tmp_path, 2)
    with api.annotate(retries=2) if how == "annotation" else contextlib.nullcontext():
        x = KINDS[kind](api, flaky)
    # Dask's optimizer drops the annotations of some layers.
    options = {"retries": 2} if how == "keyword" else {"optimize_graph": api.place != "dask"}
    assert_array_equal(x.compute(**options), VALUES)
    assert flaky.counts == [3, 3]


@pytest.mark.parametrize("how", ["keyword", "annotation", "around"])
def test_a_python_target_is_retried(api, tmp_path, how):
    flaky = Flaky(tmp_path, 1)
    with api.annotate(retries=1) if how == "annotation" else contextlib.nullcontext():
        write = api.da.store(numbers(api), Source(flaky), lock=False, compute=False)
    with api.annotate(retries=1) if how == "around" else contextlib.nullcontext():
        write.compute(retries=int(how == "keyword"), optimize_graph=False)
    assert flaky.counts == [2, 2]


def test_store_passes_retries_to_its_compute(api, tmp_path):
    flaky = Flaky(tmp_path, 1)
    api.da.store(numbers(api), Source(flaky), lock=False, retries=1)
    assert flaky.counts == [2, 2]


@pytest.mark.parametrize(
    ("own", "keyword", "around", "runs"),
    [(None, 0, None, 1), (None, 2, 4, 3), (None, 0, 1, 2), (1, 3, None, 2), (0, 3, 3, 1)],
)
def test_the_last_attempt_raises_its_exception(api, tmp_path, own, keyword, around, runs):
    def annotated(retries):
        return contextlib.nullcontext() if retries is None else api.annotate(retries=retries)

    flaky, x = Flaky(tmp_path, 99), api.da.ones(2, chunks=2)
    with annotated(own):
        x = x.map_blocks(flaky, meta=META)
    with pytest.raises(LookupError, match=f"attempt {runs}") as raised, annotated(around):
        x.compute(retries=keyword, optimize_graph=False)
    assert flaky.counts == [runs]
    assert "in __call__" in "".join(traceback.format_exception(raised.value))


def test_an_annotation_applies_only_to_its_own_operation(api, tmp_path):
    with api.annotate(retries=lambda key: 1):
        x = numbers(api).map_blocks(Flaky(tmp_path, 1), meta=META)
    assert (x + 1).sum().compute(optimize_graph=False) == 14
    with pytest.raises(LookupError):
        (x + 1).map_blocks(Flaky(tmp_path, 1), meta=META).compute(optimize_graph=False)


def test_retries_end_with_their_compute(api, tmp_path):
    steady = Flaky(tmp_path, 0)
    numbers(api).map_blocks(steady, meta=META).persist(retries=3).compute()
    assert steady.counts == [1, 1]
    with pytest.raises(LookupError):
        numbers(api).map_blocks(Flaky(tmp_path, 1), meta=META).compute()


def test_a_function_of_keys_chooses_the_retries_of_calls(api, tmp_path):
    with api.annotate(retries=lambda key: int(key.startswith("lucky"))):
        lucky, other = (
            api.delayed(Flaky(tmp_path, 1))(1, dask_key_name=f"{name}-{uuid.uuid4().hex}")
            for name in ("lucky", "other")
        )
    assert lucky.compute() == 1
    with pytest.raises(LookupError):
        other.compute()


def beyond_dask(test):
    """Run a test with the fixture `api`, but not on Dask, which lacks what it checks."""
    places = pytest.mark.parametrize("api", PLACES[1:], indirect=True)
    return places(pytest.mark.usefixtures("api")(test))


@beyond_dask
def test_a_retry_gets_the_inputs_that_its_function_has_overwritten(tmp_path):
    flaky = Flaky(tmp_path, 1)

    def spoil(block):
        block += 1
        flaky(0)
        return block

    x = (da.arange(2.0**20, chunks=-1) * 2).map_blocks(spoil, meta=META)
    assert_array_equal(x.compute(retries=1), np.arange(2.0**20) * 2 + 1)


@beyond_dask
def test_annotations_survive_pickling_and_the_correction_of_a_declaration(tmp_path):
    first, second = Flaky(tmp_path, 1), Flaky(tmp_path, 1)
    with tessera.annotate(retries=1):
        x = da.ones(2, chunks=2).map_blocks(first, meta=META)
    assert pickle.loads(pickle.dumps(x)).sum().compute() == 2
    masking = Flaky(tmp_path, 0)
    y = da.ones(2, chunks=2).map_blocks(lambda b: np.ma.masked_less(masking(b), [0, 2]), meta=META)
    with tessera.annotate(retries=1):
        y = y.map_blocks(second, meta=META)
    assert y.compute(retries=0).tolist() == [1, None]
    assert (first.counts, masking.counts, second.counts) == ([2], [1], [2])


@beyond_dask
def test_a_false_declaration_uses_no_retries(tmp_path):
    steady = Flaky(tmp_path, 0)
    x = da.ones(2, chunks=2).map_blocks(lambda b: np.ma.masked_less(steady(b), [0, 2]), meta=META)
    assert x.compute(retries=5).tolist() == [1, None]
    assert steady.counts == [1]


def test_retries_that_cannot_be_honoured_are_refused():
    x = da.ones(4, chunks=2)
    for retries, kind in (({"key": 1}, TypeError), (1.5, TypeError), (-1, ValueError)):
        with pytest.raises(kind, match="retries"):
            x.compute(retries=retries)
        with pytest.raises(kind, match="retries"), tessera.annotate(retries=retries):
            pass
    with pytest.raises(NotImplementedError), tessera.annotate(retries=lambda key: key[1]):
        x.map_blocks(np.copy, meta=META)


def crash(flaky, block, *unused):
    if flaky.count(0) <= flaky.failures:
        ctypes.string_at(0)
    return block


def start(**options):
    return tessera.distributed.Client(
        n_workers=1, threads_per_worker=1, run_calls="threads", **options, **LOCAL
    )


@pytest.mark.parametrize("how", ["setting", "keyword"])
@pytest.mark.thorough(both_modes=True)
def test_allowed_failures_limit_the_crashes_of_all_tasks(tmp_path, how):
    setting = {"distributed.scheduler.allowed-failures": 1 if how == "setting" else 7}
    with tessera.config.set(setting):
        client = start(scheduler_kwargs={"allowed_failures": 1} if how == "keyword" else None)
    with client:
        once, always, in_call = Flaky(tmp_path, 1), Flaky(tmp_path, 99), Flaky(tmp_path, 99)
        # The call comes first, since calls are not blamed just after a function on chunks crashed.
        with pytest.raises(tessera.distributed.KilledWorker):
            client.submit(crash, in_call, 1).result(PATIENCE)
        x = da.ones(2, chunks=2)
        assert x.map_blocks(lambda block: crash(once, block), meta=META).sum().compute() == 2

        def fragile(block):
            return crash(always, block)

        with pytest.raises(tessera.distributed.KilledWorker) as raised:
            x.map_blocks(fragile, meta=META).compute(retries=5)
        assert "fragile" in raised.value.task and raised.value.allowed_failures == 1
        assert (once.counts, always.counts, in_call.counts) == ([2], [2], [2])
        assert "fragile" in client.scheduler_info()["lost_workers"][0]["cause"]


def test_a_source_that_keeps_crashing_is_named(tmp_path):
    class Fragile(Source):
        def __getitem__(self, key):
            return crash(always, VALUES[key])

    always = Flaky(tmp_path, 99)
    with start(), pytest.raises(tessera.distributed.KilledWorker, match=r"\(Fragile\)"):
        da.from_array(Fragile(always), chunks=-1, meta=META).compute()


def test_terminating_a_forked_child_spares_its_worker():
    def fork_and_terminate():
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=[PATIENCE])
        child.start()
        child.terminate()
        child.join()
        return child.exitcode, os.getpid()

    with start() as client:
        status, worker = client.submit(fork_and_terminate).result(PATIENCE / 2)
        assert (status, worker) == (-signal.SIGTERM, client.submit(os.getpid).result(PATIENCE))


@pytest.mark.parametrize("source", ["persisted", "scattered", "delayed", "argument"])
@pytest.mark.thorough(both_modes=True)
def test_a_crash_that_loses_the_inputs_of_its_task(tmp_path, source):
    def mapped(flaky):
        large = tessera.delayed(np.ones)(2**18)
        x = da.from_delayed(large, (2**18,), float) if source == "delayed" else da.ones(2**18)
        x = da.from_array(np.ones(2**18)) if source == "scattered" else x
        x = x.persist() if source in ("persisted", "scattered") else x
        more = [large] if source == "argument" else []
        return x.map_blocks(lambda block, *_: crash(flaky, block), *more, meta=META).sum()

    with start(scheduler_kwargs=None if mode.is_dask else {"allowed_failures": 3}):
        assert mapped(Flaky(tmp_path, 1)).compute() == 2**18
        with pytest.raises(tessera.distributed.KilledWorker):
            mapped(Flaky(tmp_path, 99)).compute()


@pytest.mark.parametrize("wait", ["sleep", "run", "pipe", "system"])
def test_cancelling_kills_only_the_programs_that_belong_to_the_call(tmp_path, wait):
    began, ended = tmp_path / "began", tmp_path / "ended"
    command = f"echo $$ > {began}.part; mv {began}.part {began}; exec sleep {2 * PATIENCE}"

    def work():
        builtins.servers = {"cat": subprocess.Popen(["cat"], stdin=-1, stdout=-1)}
        try:
            if wait == "system":
                os.system(command)
            elif wait == "run":
                subprocess.run(["sh", "-c", command], capture_output=True, check=False)
            else:
                own = subprocess.Popen(["sh", "-c", command], stdout=subprocess.PIPE)
                own.stdout.read() if wait == "pipe" else time.sleep(2 * PATIENCE)
        finally:
            ended.touch()

    def is_gone(pid):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/stat") as file:
            return file.read().rpartition(")")[2].split()[0] == "Z"
        return True

    with start() as client:
        future = client.submit(work)
        until(began.exists)
        future.cancel()
        until(ended.exists)
        until(lambda: is_gone(int(began.read_text())))
        answer = client.submit(lambda: builtins.servers["cat"].communicate(b"x")[0])
        assert answer.result(PATIENCE) == b"x"
