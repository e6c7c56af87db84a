# SPDX-License-Identifier: Apache-2.0
"""Names and queues between programs, for which clients stand here."""

import subprocess
import sys

import folders
import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera.diagnostics import profile
from tessera.distributed import Client
from tessera.messages import lookup, publish, receive, send, unpublish


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("messages")) as daemons:
        daemons.scheduler("--queue-limit", "1MB")
        daemons.worker()
        yield daemons


def program(cluster):
    return Client(cluster.file, timeout=PATIENCE)


def worker_of(cluster):
    return cluster.status()["workers"][0]


def test_a_published_array_outlives_its_program_and_is_read_where_it_is(cluster):
    elements = np.arange(10_000.0)
    with program(cluster):
        publish(da.from_array(elements, chunks=3000), "data/1")
    fetched = worker_of(cluster)["fetched_bytes"]
    with program(cluster):
        x = lookup("data/1", timeout=0)
        with program(cluster):
            assert lookup("data/1").sum().compute() == elements.sum()
            publish("another", "data/1")
        assert lookup("data/1") == "another"
        unpublish("data/1")
        with pytest.raises(TimeoutError, match="data/1"):
            lookup("data/1", timeout=0.01)
        assert np.array_equal((x + 1).compute(), elements + 1)
        assert [(row.operation, row.tasks) for row in profile().rows] == [("add", 4)]
        assert worker_of(cluster)["fetched_bytes"] == fetched
        del x
        until(lambda: worker_of(cluster)["memory_bytes"] == 0)


def test_a_published_array_outlives_the_memory_that_its_input_came_from(cluster):
    publisher = (
        "import os, sys, numpy, tessera.array as da, tessera.distributed, tessera.messages\n"
        f"client = tessera.distributed.Client(sys.argv[1], timeout={PATIENCE})\n"
        "x = da.from_array(numpy.arange(1000), chunks=300).persist()\n"
        "tessera.messages.publish(x + 1, 'derived')\n"
        "os._exit(0)"
    )
    subprocess.run(
        [sys.executable, "-c", publisher, cluster.file], env=cluster.environment, check=True
    )
    until(lambda: cluster.status()["clients"] == 0)
    with program(cluster):
        assert lookup("derived").sum().compute() == 500_500
        unpublish("derived")


def test_arrays_of_every_kind_arrive_in_order(cluster):
    shapes = [(), (0,), (5, 0), (5, 3)]
    arrays = [np.arange(np.prod(s)).astype(t).reshape(s) for t in "?bHlefdFD" for s in shapes]
    with program(cluster):
        for array in arrays:
            send(da.from_array(array, chunks=2), "arrays")
    with program(cluster):
        for array in arrays:
            np.testing.assert_array_equal(receive("arrays").compute(), array, strict=True)


def test_a_receive_that_gave_up_swallows_nothing(cluster):
    with program(cluster):
        with pytest.raises(TimeoutError):
            receive("box", timeout=0)
        send(None, "box")
        send({"a": 7}, "box")
        assert [receive("box", timeout=0) for _ in range(2)] == [None, {"a": 7}]


def test_a_full_queue_refuses_until_it_is_read(cluster):
    with program(cluster):
        send(bytes(600_000), "large")
        with pytest.raises(RuntimeError, match="--queue-limit"):
            send(bytes(600_000), "large")
        assert len(receive("large")) == 600_000
        send(bytes(600_000), "large")
        receive("large")


def test_names_and_queues_survive_the_scheduler(tmp_path):
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler("--journal", tmp_path)
        daemons.worker()
        with program(daemons):
            publish(da.arange(1000, chunks=300), "data")
            for i in range(3):
                send(i, "numbers")
            assert receive("numbers") == 0
        scheduler.kill()
        scheduler.wait()
        daemons.scheduler("--journal", tmp_path)
        with program(daemons):
            assert [receive("numbers"), receive("numbers")] == [1, 2]
            assert lookup("data").sum().compute() == 499_500


def test_a_lost_array_is_made_again_unless_it_came_from_memory(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        worker = daemons.worker("--no-nanny")
        with program(daemons):
            publish(da.arange(1000, chunks=300), "expression")
            publish(da.from_array(np.arange(1000), chunks=300), "memory")
        worker.kill()
        until(lambda: not daemons.status()["workers"])
        daemons.worker()
        with program(daemons):
            assert lookup("expression").sum().compute() == 499_500
            with pytest.raises((OSError, RuntimeError, ValueError)):
                lookup("memory").compute()


def test_the_examples_find_the_scheduler_of_their_machine(tmp_path):
    examples = folders.SOURCE / "examples/cluster"
    with Daemons(tmp_path) as daemons:
        (tmp_path / "tessera").mkdir(mode=0o700)
        daemons.file = str(tmp_path / "tessera/scheduler.json")
        daemons.scheduler()
        daemons.worker("--python-module", examples / "tasks.py")
        until(lambda: (status := daemons.status())["functions"] and status["workers"])
        script = """$0 tasks.py; $0 message.py 0; $0 message.py 1
            $0 there_and_back.py 1 & $0 there_and_back.py 0; wait $!"""
        said = subprocess.check_output(
            ["sh", "-ec", script, sys.executable],
            cwd=examples,
            env={**daemons.environment, "TESSERA_SCHEDULER": ""},
            timeout=PATIENCE,
        )
    assert said == b"8\n9900\n1 has received 0 to 99\nthe sum ends with 2999997\n"
