# SPDX-License-Identifier: Apache-2.0
"""Calls on clusters of their own, whose processes start, die and end."""

import os
import signal
import subprocess
import sys
import threading

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.array as da
from calling import LARGE, LOCAL, OFFERED
from daemons import PATIENCE, Daemons, until
from tessera import delayed
from tessera.distributed import Client, Event, fire_and_forget, wait

cloudpickle.register_pickle_by_value(sys.modules[__name__])


def test_calls_survive_their_runner(log):
    def die_once(value):
        if log(log.count()) == 0:
            os.kill(os.getpid(), signal.SIGKILL)
        return value

    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True, **LOCAL):
        assert delayed(die_once)(delayed(np.ones)(LARGE)).sum().compute() == LARGE
    assert log.count() == 2


def test_a_graph_survives_its_scheduler(tmp_path):
    gate, flags = tmp_path / "gate", ("--no-dashboard", "--journal", tmp_path)

    def held(x):
        gate.touch()
        while gate.exists():
            threading.Event().wait(0.01)
        return x

    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler(*flags)
        daemons.worker("--allow-pickle")
        with Client(daemons.file, timeout=PATIENCE, allow_pickle=True) as client:
            future = client.compute(delayed(held)(delayed(np.ones)(LARGE)).sum())
            until(gate.exists)
            scheduler.kill()
            scheduler.wait()
            daemons.scheduler(*flags)
            until(lambda: gate.unlink(missing_ok=True) or future.done())
            assert future.result() == LARGE


def test_a_failed_compute_or_task_is_retried(tmp_path):
    import offered_tasks as offered

    source, target = tmp_path / "source", tmp_path / "target"
    with Client(n_workers=1, python_modules=[OFFERED], **LOCAL) as client:
        computed = client.compute(delayed(source.read_text)())
        assert isinstance(computed.exception(), FileNotFoundError) and computed.traceback()
        named = client.submit(offered.rename, str(source), str(target))
        assert isinstance(named.exception(), FileNotFoundError)
        source.write_text("a")
        computed.retry()
        assert client.submit(offered.add, computed, client.submit(str, "b")).result() == "ab"
        client.retry([named])
        assert (named.exception(), target.read_text()) == (None, "a")


def test_a_restart_replaces_the_workers_and_cancels_the_futures():
    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True, **LOCAL) as client:
        before, started = client.submit(os.getpid), Event()
        pid = before.result()
        stuck = client.submit(lambda: (started.set(), threading.Event().wait()))
        started.wait(PATIENCE)
        client.restart()
        assert (before.status, stuck.status) == ("cancelled", "cancelled")
        assert client.submit(os.getpid).result() != pid
        started.clear()
        client.submit(lambda: (started.set(), threading.Event().wait()))
        started.wait(PATIENCE)
        pid = client.run(os.getpid).popitem()[1]
        with pytest.warns(UserWarning, match="1 unfinished"):
            client.close()
    until(lambda: not os.path.exists(f"/proc/{pid}"))


def test_results_survive_their_worker(tmp_path, log):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--no-dashboard")
        victim = daemons.worker("--allow-pickle", "--no-nanny")
        with Client(daemons.file, timeout=PATIENCE, allow_pickle=True) as client:
            given = client.scatter(np.ones(2**17))  # whose copies are stored apart from pickles
            fetched, read, chunked = (
                client.submit(np.add, client.submit(log, given), n) for n in (1, 2, 3)
            )
            wait([fetched, read, chunked])
            block = da.arange(LARGE).to_delayed()[0]
            slow = delayed(lambda: Event("go").wait(PATIENCE))()
            later = client.compute(delayed(lambda x, _: x[-1])(block, slow))
            until(lambda: any(row["running"] for row in daemons.status()["functions"]))
            victim.kill()
            victim.wait()
            daemons.worker("--allow-pickle")
            Event("go").set()
            assert later.result(PATIENCE) == LARGE - 1
            assert fetched.result(PATIENCE)[0] == 2
            assert client.submit(np.max, read).result(PATIENCE) == 3
            assert da.from_delayed(chunked, (2**17,), float).max().compute() == 4
            assert log.count() >= 6  # a runner that outlives its worker may leave a call half done


def test_annotated_priorities_order_the_calls(log):
    def first():
        while not log.count("go"):
            threading.Event().wait(0.01)

    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True, **LOCAL) as client:
        start = client.submit(first)
        calls = []
        for priority in (1, 3, 2):
            with tessera.annotate(priority=priority):
                calls.append(delayed(log)(start, priority))
        futures = client.compute(calls)
        fire_and_forget(futures)  # which waits until the scheduler has them
        log(None, "go")
        wait(futures)
    assert log.path.read_text().split() == ["go", "3", "2", "1"]


def test_a_program_may_end_without_closing_its_client():
    code = """if True:
        from tessera.distributed import Client
        client = Client(n_workers=0, dashboard_address=None)
        print(client.submit(lambda: 7).result())
    """
    assert subprocess.check_output([sys.executable, "-c", code], timeout=PATIENCE) == b"7\n"


@pytest.mark.thorough
def test_a_call_uses_the_served_modules_of_dask(tmp_path):
    (script := tmp_path / "script.py").write_text("""if True:
        import logging, dask, dask.array as da
        from dask.distributed import Client
        with Client(n_workers=1, dashboard_address=None) as client:
            total = client.submit(lambda: int(*dask.compute(da.ones(3).sum())))
            client.submit(print, total).result()
            client.submit(logging.warning, "of a call").result()
            da.ones(3).map_blocks(lambda b: logging.warning(b.size) or b, dtype=float).compute()
    """)
    words = [sys.executable, "-m", "tessera", script]
    done = subprocess.run(words, timeout=PATIENCE, capture_output=True, check=True)
    assert done.stdout == b"3\n"
    assert b"of a call" in done.stderr and b":3\n" in done.stderr and b"joined" not in done.stderr
