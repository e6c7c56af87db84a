# SPDX-License-Identifier: Apache-2.0
"""The options of Client and LocalCluster, and where and how often a client computes."""

import logging
import re
import socket

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, until
from tessera.distributed import Client, LocalCluster, _seconds


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(1, 1) as made:
        yield made


def finished(client):
    return {job["id"] for job in client.scheduler_info()["finished"]}


def test_a_list_is_one_compute_on_the_client_s_own_cluster(cluster):
    x = da.arange(10, chunks=3)
    with Client(cluster, set_as_default=False, timeout="2 minutes") as client:
        before = finished(client)
        futures = client.compute([x.sum(), (x + 1, x)])
        x[0] = 100
        total, (shifted, plain) = client.gather(futures)
        assert (total, shifted.tolist(), plain.tolist()) == (45, [*range(1, 11)], [*range(10)])
        assert len(until(lambda: finished(client) - before)) == 1
        assert client.compute(x.max(), sync=True) == 100
        until(lambda: len(finished(client) - before) == 2)
        kept = client.persist(da.ones(100_000) * 2)
        until(lambda: client.scheduler_info()["workers"][0]["memory_bytes"] >= kept.nbytes)
        np.testing.assert_array_equal(client.compute(kept).result(), np.full(100_000, 2.0))


@pytest.mark.usefixtures("untranslated")
def test_a_failure_reaches_every_future_of_a_compute(cluster):
    with Client(cluster, timeout=PATIENCE, allow_pickle=False) as client:
        futures = client.compute([da.ones(2).map_blocks(lambda block: block), da.ones(2)])
        assert all("cannot run on a cluster" in str(one.exception(PATIENCE)) for one in futures)


@pytest.mark.direct
@pytest.mark.parametrize(
    "text", ["5", "30s", "1.5 s", "500ms", "2m", "2 minutes", "1h", "1 second"]
)
def test_a_timeout_means_what_it_does_in_dask(text):
    from dask.utils import parse_timedelta

    assert _seconds(text) == parse_timedelta(text)


def test_options_without_effect_are_named(cluster):
    with pytest.warns(UserWarning, match="'n_workers'"), Client(cluster, n_workers=5, name="a"):
        pass
    for option in ({"processes": False}, {"worker_class": object}):
        with pytest.warns(UserWarning, match=next(iter(option))), LocalCluster(0, **option):
            pass
    with pytest.raises(ValueError, match="not a duration"):
        Client(cluster, timeout="soon")


def test_a_local_cluster_listens_and_logs_where_it_is_told(tmp_path, capfd):
    with (
        socket.create_server(("127.0.0.1", 0)) as one,
        socket.create_server(("127.0.0.1", 0)) as two,
    ):
        port, page = one.getsockname()[1], two.getsockname()[1]
    options = {"scheduler_port": port, "dashboard_address": f"127.0.0.1:{page}"}
    options |= {"local_directory": tmp_path / "spill", "silence_logs": logging.INFO}
    with Client(n_workers=1, timeout=PATIENCE, **options) as client:
        assert client.cluster.scheduler_address == f"tcp://127.0.0.1:{port}"
        assert client.dashboard_link.startswith(f"http://127.0.0.1:{page}/")
        assert da.ones(4).sum().compute() == 4
        with open(f"/proc/{client.scheduler_info()['workers'][0]['pid']}/cmdline") as words:
            assert f"--spill-dir={tmp_path}/spill" in words.read()
        with pytest.warns(UserWarning, match="dashboard_address"):
            LocalCluster(0, dashboard_address=options["dashboard_address"]).close()
        with pytest.raises(OSError, match="did not start"):
            LocalCluster(0, scheduler_port=port)
    assert "scheduler started" in capfd.readouterr().err
    with Client(n_workers=0, dashboard_address=None, timeout=PATIENCE) as client:
        assert client.dashboard_link is None


def test_a_client_warns_if_its_cluster_ends_with_unfinished_tasks():
    with pytest.warns(UserWarning, match="2 unfinished tasks"), Client(n_workers=0) as client:
        client.map("nobody.offers_this", [1, 2])


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("n_workers", "two"),
        ("n_workers", 2.0),
        ("threads_per_worker", "two"),
        ("memory_limit", ["1GB"]),
        ("scheduler_port", [80]),
        ("dashboard_address", ("localhost", 0)),
        ("silence_logs", 1.5),
        ("host", 127),
        ("local_directory", 3),
        ("python_modules", "tasks.py"),
        ("modules", None),
        ("allow_pickle", "no"),
        ("insecure", "no"),
        ("address", 4),
        ("scheduler_file", 4),
        ("timeout", [1]),
    ],
)
def test_an_argument_of_the_wrong_type_is_named(name, value):
    with pytest.raises(TypeError, match=f"{name} must be .*, not {re.escape(repr(value))}"):
        Client(**{name: value})


@pytest.mark.parametrize("count", ["3", 3.0])
def test_the_number_of_threads_may_come_from_the_environment_or_a_division(count):
    with Client(n_workers=1, threads_per_worker=count, dashboard_address=None) as client:
        assert list(client.nthreads().values()) == [3]


def test_a_negative_number_of_workers_is_refused():
    with pytest.raises(ValueError, match="n_workers must not be negative"):
        Client(n_workers=-1)


def test_a_cluster_takes_integers_of_numpy():
    with LocalCluster(np.int64(0), np.int32(1), np.float64(0.1)) as cluster:
        assert cluster.worker_count == 0
