# SPDX-License-Identifier: Apache-2.0
"""scheduler="processes". The program processes_program.py compares it with Dask's."""

import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures.process import BrokenProcessPool

import folders
import numpy as np
import pytest
import tessera
import tessera.array as da
from calling import Refused, refuse
from tessera import config, delayed
from tessera.distributed import Client

pytestmark = pytest.mark.usefixtures("untranslated")

PROGRAM = folders.HELPERS / "processes_program.py"


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def wait_until(condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


def test_calls_and_functions_on_chunks_run_in_a_child_that_ends_with_the_compute():
    effects = []

    def pid(block=0, shift=0):
        effects.append(1)
        return np.full(np.shape(block), os.getpid() + shift)

    x = da.zeros(4, chunks=2, dtype=int)
    lazy = [
        delayed(pid)(),
        delayed(lambda locked: os.getpid())(delayed(threading.Lock)()),  # a chain needs no pickle
        x.map_blocks(pid, meta=np.empty(0, int)),
        x.map_blocks(pid, delayed(pid)(0, delayed(pid)() * -1), meta=np.empty(0, int)),
        da.apply_gufunc(pid, "()->()", x, meta=np.empty(0, int), vectorize=True),
        da.from_delayed(delayed(pid)([0, 0]), (2,), int) + 0,
    ]
    effects.clear()
    with config.set(scheduler="processes", num_workers=1):
        (child,) = set(np.hstack(tessera.compute(*lazy)))
    assert child != os.getpid() and not effects
    assert not pathlib.Path(f"/proc/{child}").exists()


def test_sources_and_targets_stay_in_this_process():
    class Locked:
        def __init__(self):
            self.data, self.lock = np.arange(6), threading.Lock()
            self.shape, self.dtype = self.data.shape, self.data.dtype

        def __getitem__(self, key):
            return self.data[key]

        def __setitem__(self, key, value):
            self.data[key] = value

    source, target = Locked(), Locked()
    x = da.from_array(source, 3).map_blocks(lambda b: b + os.getppid(), dtype=int)
    da.store(x, target, compute=False).compute(scheduler="multiprocessing", num_workers=1)
    assert list(target.data) == list(source.data + os.getpid())


@pytest.mark.thorough
def test_an_exception_keeps_its_type_and_attributes():
    with pytest.raises(Refused) as caught:
        delayed(refuse)(7, "why").compute(scheduler="processes")
    with pytest.raises(Refused) as expected:
        refuse(7, "why")
    assert caught.traceback[-1].name == "refuse"
    assert (caught.value.args, vars(caught.value)) == (expected.value.args, vars(expected.value))
    with pytest.raises(KeyError, match="absent"):
        da.ones(2).map_blocks(lambda b: {}["absent"], dtype=int).compute(scheduler="processes")
    with pytest.raises(TypeError, match="pickle"):
        delayed(threading.Lock)().compute(scheduler="processes")
    with pytest.raises(TypeError, match="pickle"):
        delayed(str)(threading.Lock()).compute(scheduler="processes")
    with pytest.raises(BrokenProcessPool, match="status 3"):
        delayed(os._exit)(3).compute(scheduler="processes")


@pytest.mark.thorough
def test_as_many_children_as_workers_run_at_once_beside_a_client(tmp_path, cluster):
    def meet(_):
        (tmp_path / str(os.getpid())).touch()
        while len(list(tmp_path.iterdir())) < 3:
            time.sleep(0.01)
        return os.getppid()

    with Client(cluster):
        calls = map(delayed(meet), range(9))
        assert set(tessera.compute(*calls, scheduler="processes", num_workers=3)) == {os.getpid()}
    assert len(list(tmp_path.iterdir())) == 3


@pytest.mark.thorough
def test_a_function_runs_once_although_its_declaration_is_corrected(log):
    x = da.arange(4, chunks=2).map_blocks(
        lambda b: np.ma.masked_equal(log(b), 1), meta=np.empty(0, int)
    )
    chain = delayed(abs)(delayed(log)(-2, "chain"))
    assert tessera.compute(da.ma.count(x), chain, scheduler="processes") == (3, 2)
    assert (log.count(), log.count("chain")) == (2, 1)


@pytest.mark.thorough
def test_a_program_prints_the_same_as_with_dask():
    theirs, ours = (
        subprocess.run(
            [sys.executable, *words, PROGRAM], capture_output=True, text=True, check=True
        )
        for words in ([], ["-m", "tessera"])
    )
    assert (ours.stdout, ours.stderr) == (theirs.stdout, "")


@pytest.mark.thorough
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
@pytest.mark.parametrize(
    "lazy",
    [
        "[delayed(stall)(0)]",
        "map(delayed(stall), 'ab')",
        "[da.ones(2).map_blocks(stall, meta=np.ones(0))]",
    ],
)
def test_a_signal_ends_the_children_too(lazy, number):
    code = f"""if True:
        import os, signal, time, numpy as np, tessera.array as da
        from tessera import compute, delayed
        signal.signal(signal.SIGINT, signal.default_int_handler)
        def stall(_):
            os.write(1, b"%d\\n" % os.getpid())
            time.sleep(600)
        compute(*{lazy}, scheduler="processes")
    """
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", code], text=True, **pipes) as parent:
        child = int(parent.stdout.readline())
        parent.send_signal(number)
        errors = parent.communicate(timeout=60)[1]
    assert errors.count("KeyboardInterrupt") == (number == signal.SIGINT)
    wait_until(lambda: not is_running(child))
