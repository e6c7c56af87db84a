# SPDX-License-Identifier: Apache-2.0
"""Functions of Python's on a cluster: by name, in workers that have loaded their module."""

import os
import subprocess
import sys
from functools import partial

import chunk_functions as mine
import numpy as np
import pytest
import tessera.array as da
from grids import check
from tessera._runtime.programs import path_of
from tessera.array._functions.describe import describe, read
from tessera.distributed import Client, LocalCluster

pytestmark = pytest.mark.usefixtures("untranslated")

DATA = np.arange(24.0).reshape(6, 4)
ENVIRONMENT = {**os.environ, "TESSERA_PYTHON": sys.executable}


def worker(scheduler, module):
    return [path_of("tessera-worker"), scheduler, "--nthreads", "2", "--python-module", module]


@pytest.fixture(scope="module")
def x():
    with LocalCluster(n_workers=0) as cluster:
        words = worker(cluster.scheduler_file, mine.__file__)
        process = subprocess.Popen([*words, "--death-timeout", "60s"], env=ENVIRONMENT)
        try:
            with Client(cluster, timeout=120):
                yield da.from_array(DATA, (3, 2))
        finally:
            process.terminate()
            process.wait()


def test_functions_run_in_the_worker(x):
    assert os.getpid() not in x.map_blocks(mine.process).compute()
    shift = np.array([10, 20], "int8")
    want = DATA * 2j + np.tile(shift, 2) + np.arange(6)[:, None] // 3
    check(x.map_blocks(partial(mine.scaled, shift=shift), 2j), want)


def test_all_forms_run_there(x):
    check(x.map_overlap(mine.smooth, {0: 1}, "periodic"), mine.smooth(DATA))
    least, place = mine.extremes(x)
    check(least + place, DATA.min(1) + 3)
    check(da.reduction(x, mine.total, mine.total, dtype=float), DATA.sum())
    check(da.apply_along_axis(mine.smooth, 0, x), mine.smooth(DATA))
    check(da.from_delayed(mine.load(5), (5,), int), np.arange(5))


def test_a_target_of_this_process_is_written(x):
    target = np.zeros((8, 4))
    da.store(x + 1, target, regions=(slice(2, None),))
    np.testing.assert_array_equal(target, np.pad(DATA + 1, ((2, 0), (0, 0))))


def test_a_lambda_is_told_what_to_do(x):
    with pytest.raises(ValueError, match=r"lambda.*--python-module"):
        x.map_blocks(lambda block: block).compute()


@pytest.mark.parametrize("function", [mine.mean, mine._hidden, np.sort])
def test_nothing_else_is_offered(x, function):
    with pytest.raises(LookupError, match="--python-module"):
        x.map_blocks(function, dtype=float).compute()


def test_an_exception_has_its_kind_and_place(x):
    with pytest.raises(KeyError, match=r"(?s)no such band.*chunk_functions\.py\", line \d+"):
        x.map_blocks(mine.broken, dtype=float).compute()
    check(x.sum(), DATA.sum())


@pytest.mark.parametrize(
    ("python", "words"), [(sys.executable, "no file absent.py"), ("/absent", "does not run")]
)
def test_a_worker_that_cannot_load_ends_and_says_why(tmp_path, python, words):
    environment = ENVIRONMENT | {"TESSERA_PYTHON": python}
    command = worker(tmp_path / "scheduler.json", "absent.py")
    ended = subprocess.run(command, env=environment, capture_output=True, timeout=120, check=False)
    assert ended.returncode == 2 and ended.stderr.decode().count(words) == 1


def test_data_comes_back_from_its_description():
    data = [None, 2**70, -0.0, np.inf, "é", b"\0", 1j, ..., {(1, 2): [slice(3), range(4)]}]
    data += [np.float32(0.1), np.dtype("int16"), np.uint8, DATA.T, np.zeros((0, 2), bool)]
    assert repr(read(describe(data))) == repr(data)
    for local in (object(), lambda: 0, np.array([None]), DATA.sum):
        assert describe([local]) is None
