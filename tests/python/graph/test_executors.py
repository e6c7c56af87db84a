# SPDX-License-Identifier: Apache-2.0
"""What holds for every executor: threads, child processes and the workers of a cluster."""

import contextlib
import operator
import traceback

import pytest
import tessera
from daemons import PATIENCE
from tessera import config, delayed
from tessera.distributed import Client


@pytest.fixture(autouse=True, params=["synchronous", "threads", "processes", "cluster"])
def executor(request):
    with contextlib.ExitStack() as stack:
        if request.param == "cluster":
            stack.enter_context(Client(request.getfixturevalue("cluster"), timeout=PATIENCE))
        else:
            stack.enter_context(config.set(scheduler=request.param, num_workers=2))
        yield


def counted(path, function):
    """Return a delayed function that adds a character to a file each time it runs."""

    def run(*args):
        with open(path, "a") as file:
            file.write("x")
        return function(*args)

    return delayed(run)


def test_each_task_of_chains_and_diamonds_runs_once(tmp_path):
    add = counted(tmp_path / "runs", operator.add)
    top = add(add(1, 2), 4)
    left, right = add(add(top, 10), 100), add(top, 1000)
    assert tessera.compute(add(left, right), left) == (1124, 117)
    assert (tmp_path / "runs").read_text() == "x" * 6


def test_a_failure_keeps_its_cause_and_frames_and_stops_its_readers(tmp_path):
    def fail(value):
        try:
            return {}[value]
        except KeyError as error:
            raise ValueError("no such entry", value) from error

    reader = counted(tmp_path / "runs", abs)
    with pytest.raises(ValueError) as caught:
        reader(delayed(fail)(delayed(abs)(-7))).compute()
    assert caught.value.args == ("no such entry", 7)
    assert repr(caught.value.__cause__) == "KeyError(7)"
    last = traceback.extract_tb(caught.value.__traceback__)[-1]
    assert (last.name, last.line) == ("fail", 'raise ValueError("no such entry", value) from error')
    assert not (tmp_path / "runs").exists()
    assert reader(-1).compute() == 1


def test_the_end_of_a_chain_is_retried(tmp_path):
    runs = tmp_path / "runs"

    def succeed_third(value):
        if len(runs.read_text()) < 3:
            raise OSError("not yet")
        return [*value, "last"]

    chain = counted(runs, succeed_third)(delayed(operator.add)(delayed(list)("a"), ["b"]))
    assert chain.compute(retries=2) == ["a", "b", "last"]
    assert runs.read_text() == "xxx"
