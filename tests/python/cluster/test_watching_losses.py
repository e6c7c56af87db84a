# SPDX-License-Identifier: Apache-2.0
"""Traffic and lost workers in the status, the metrics and the dashboard."""

import os
import re
import signal
import time

import browser
import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera.distributed import Client

MARKUP = '<img src=x onerror="window.harmed=1">'
CHUNKS, CHUNK = 6, 50_000
VALUES = np.arange(CHUNKS * CHUNK * 1.0)


@pytest.fixture
def cluster(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        yield daemons


def add_worker(cluster, name, *flags):
    process = cluster.worker("--no-nanny", "--name", name, *flags)
    until(lambda: name in [worker["name"] for worker in cluster.status()["workers"]])
    return process


def lose(cluster, process):
    before = cluster.status()["workers_lost"]
    process.kill()
    until(lambda: cluster.status()["workers_lost"] > before)


def persist_values():
    """The workers fetch each chunk once from this process."""
    return da.sqrt(da.from_array(VALUES, chunks=CHUNK)).persist()


def test_a_lost_worker_is_listed_with_its_work(cluster):
    doomed, start = add_worker(cluster, MARKUP), int(time.time())
    with Client(cluster.file, timeout=PATIENCE):
        kept = persist_values()
        np.testing.assert_array_equal(kept.compute(), np.sqrt(VALUES))
        lose(cluster, doomed)
        status, text, metrics = cluster.status(), *map(cluster.tessera, ("status", "metrics"))
    (loss,) = status["lost_workers"]
    assert (loss["name"], loss["chunks_lost"], loss["tasks_retried"]) == (MARKUP, CHUNKS, 0)
    assert start <= loss["time"] <= time.time()
    assert (status["chunks_lost"], status["fetched_bytes"]) == (CHUNKS, VALUES.nbytes)
    assert loss["cause"] != ""
    assert re.search(rf"{re.escape(MARKUP)} .* {CHUNKS} +0 +{re.escape(loss['cause'])}", text)
    assert f"worker {MARKUP} was lost" in cluster.tessera("failures")
    assert f"\ntessera_chunks_lost_total {CHUNKS}\n" in metrics
    assert f"\ntessera_fetched_bytes_total {VALUES.nbytes}\n" in metrics


def test_the_tasks_of_a_lost_worker_count_as_retried(cluster):
    doomed = add_worker(cluster, "doomed")
    with Client(cluster.file, timeout=PATIENCE) as client:
        doomed.send_signal(signal.SIGSTOP)
        total = client.compute(da.arange(10, chunks=10).sum())
        until(lambda: cluster.status()["workers"][0]["tasks_assigned"])
        lose(cluster, doomed)
        add_worker(cluster, "heir")
        assert total.result(PATIENCE) == 45
    status = cluster.status()
    assert status["tasks_retried"] == status["lost_workers"][0]["tasks_retried"] == 1


def test_a_call_whose_runner_dies_counts_as_retried(cluster, tmp_path):
    def die_once(marker=str(tmp_path / "marker")):
        if not os.path.exists(marker):
            os.mkdir(marker)
            os.kill(os.getpid(), signal.SIGKILL)

    add_worker(cluster, "host", "--allow-pickle", "--run-calls=runners")
    with Client(cluster.file, timeout=PATIENCE) as client:
        client.submit(die_once).result(PATIENCE)
    assert cluster.status()["calls_retried"] == 1


def test_a_worker_that_leaves_is_not_lost_and_its_traffic_remains(cluster):
    leaver = add_worker(cluster, "leaver")
    with Client(cluster.file, timeout=PATIENCE):
        da.sqrt(da.from_array(VALUES, chunks=CHUNK)).sum().compute()
    leaver.terminate()
    leaver.wait(PATIENCE)
    until(lambda: not cluster.status()["workers"])
    status = cluster.status()
    assert (status["lost_workers"], status["fetched_bytes"]) == ([], VALUES.nbytes)


@pytest.mark.browser
def test_the_page_shows_losses_and_hides_empty_panels(cluster, tmp_path):
    panels = "[...document.querySelectorAll('section')].filter(s => s.offsetHeight).map(s => s.id)"
    doomed = add_worker(cluster, MARKUP)
    with browser.Browser(tmp_path / "profile") as page:
        page.look(360, "light")
        page.call("Page.navigate", url=cluster.status()["page"])
        until(lambda: page.value(panels) == ["workers"])
        with Client(cluster.file, timeout=PATIENCE):
            da.sqrt(da.from_array(VALUES, chunks=CHUNK)).sum().compute()
        lose(cluster, doomed)
        until(lambda: page.value(panels) == ["lost_workers", "stream", "flows", "finished"])
        text = page.value("document.body.innerText")
        assert page.value("[window.harmed, document.images.length]") == [None, 0]
        assert page.value("document.documentElement.scrollWidth") <= 360
    for expected in MARKUP, "Workers lost: 1", "fetched 2.3 MiB", "There are no workers":
        assert expected in text
