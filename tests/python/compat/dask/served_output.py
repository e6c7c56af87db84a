# SPDX-License-Identifier: Apache-2.0
"""`distributed.print` and `warn` reach the clients. These tests run only in Dask mode."""

import io
import subprocess
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor

import dask.array as da
import distributed
import numpy as np
import pytest
from daemons import PATIENCE, Daemons, until
from distributed import Client


@pytest.fixture(scope="module")
def daemons(tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("cluster")) as started:
        started.scheduler()
        silent = dict.fromkeys(("stdout", "stderr"), subprocess.DEVNULL)
        started.start("tessera-worker", "--nthreads=1", "--allow-pickle", **silent)
        yield started


@pytest.fixture
def client(daemons):
    with Client(scheduler_file=daemons.file, timeout=PATIENCE) as opened:
        opened.wait_for_workers(1)
        yield opened


def in_call(client, function):
    client.submit(function, pure=False).result()


def in_chunk(client, function):
    da.ones(1).map_blocks(lambda block: function() or block, meta=np.empty(0)).compute()


@pytest.mark.parametrize("run", [in_call, in_chunk])
def test_text_arrives_before_the_result(client, capsys, run):
    def speak():
        distributed.print("a", 1, None, sep="-", end="!")
        distributed.print("é" * 200_000, file=sys.stderr)

    run(client, speak)
    assert capsys.readouterr() == ("a-1-None!", "é" * 200_000 + "\n")


@pytest.mark.parametrize("run", [in_call, in_chunk])
def test_a_warning_keeps_its_class(client, run):
    class Own(FutureWarning):
        pass

    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        run(client, lambda: distributed.warn("one", Own) or distributed.warn(RuntimeWarning("two")))
    assert [(x.category, str(x.message)) for x in caught] == [(Own, "one"), (RuntimeWarning, "two")]


def test_every_open_client_prints(client, daemons, capsys):
    with Client(scheduler_file=daemons.file, set_as_default=False):
        in_call(client, lambda: distributed.print("both"))
    in_call(client, lambda: distributed.print("one"))
    assert capsys.readouterr().out == "both\nboth\none\n"


@pytest.mark.thorough
def test_clients_that_connect_at_once_all_print(client, daemons, capsys):
    def lines():
        in_call(client, lambda: distributed.print("line"))
        return capsys.readouterr().out.count("line")

    with ThreadPoolExecutor(4) as pool:
        others = list(pool.map(lambda file: Client(file, set_as_default=False), [daemons.file] * 4))
    until(lambda: lines() == 5)
    for other in others:
        other.close()


def test_only_the_standard_streams_can_be_chosen_on_a_worker(client):
    with pytest.raises(TypeError, match=r"sys\.stdout"):
        in_call(client, lambda: distributed.print("a", file=io.StringIO()))
    distributed.print("a", file=(own := io.StringIO()))
    assert own.getvalue() == "a\n"


@pytest.mark.thorough
def test_a_killed_client_does_not_hold_up_the_calls(client, daemons, capsys):
    code = f"import distributed, os; distributed.Client({daemons.file!r}); os._exit(0)"
    subprocess.run([sys.executable, "-m", "tessera", "-c", code], check=True, timeout=PATIENCE)
    in_call(client, lambda: [distributed.print(i) for i in range(100)])
    assert capsys.readouterr().out.split() == list(map(str, range(100)))


@pytest.mark.filterwarnings("always")
@pytest.mark.thorough
def test_a_local_cluster_shows_everything_once(capfd):
    def speak():
        distributed.print("text")
        distributed.warn("warning")

    with Client(n_workers=1, threads_per_worker=1, dashboard_address=None) as client:
        with pytest.warns(UserWarning, match="warning"):
            in_call(client, speak)
        in_chunk(client, lambda: distributed.print("chunk"))
    assert capfd.readouterr() == ("text\nchunk\n", "")


def test_a_client_that_only_listens_does_not_keep_an_idle_scheduler(tmp_path):
    with Daemons(tmp_path) as started:
        scheduler = started.scheduler("--idle-timeout=2s")
        with Client(scheduler_file=started.file, timeout=PATIENCE):
            assert scheduler.wait(PATIENCE) == 0


def test_a_closed_client_leaves_no_thread_that_could_block_the_exit(daemons):
    before = set(threading.enumerate())
    for _ in range(5):
        Client(scheduler_file=daemons.file, timeout=PATIENCE).close()
        assert "tessera-output" not in {one.name for one in set(threading.enumerate()) - before}
