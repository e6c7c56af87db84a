# SPDX-License-Identifier: Apache-2.0
"""The program `tessera`, the page and /metrics, on real daemons."""

import collections
import http.client
import itertools
import json
import os
import pty
import re
import socket
import subprocess
import termios
import urllib.parse

import browser
import numpy as np
import pytest
import tessera
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera.distributed import Client

MARKUP = '<img src=x onerror="window.harmed=1"><script>window.harmed=1</script>\\'
UNPRINTABLE = os.fsdecode(b"\x1b[2J\xff\n\xc3\xa9")
NAMES = {MARKUP, "\ufffd[2J\ufffd\ufffd\xe9"}
CHUNKS, CHUNK = 12, 50_000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Two workers with odd names, which have computed one job and keep its chunks."""
    with Daemons(tmp_path_factory.mktemp("watch")) as daemons:
        daemons.scheduler()
        daemons.worker("--name", MARKUP, threads=2)
        daemons.worker("--name", UNPRINTABLE)
        until(lambda: len(daemons.status()["workers"]) == 2)
        with Client(daemons.file, timeout=PATIENCE):
            kept = da.sqrt(da.from_array(np.arange(CHUNKS * CHUNK * 1.0), chunks=CHUNK)).persist()
            until(lambda: total(daemons.status(), "memory_bytes") == kept.nbytes)
            yield daemons


def total(status, key):
    return sum(worker[key] for worker in status["workers"])


def get(link, path="", method="GET", **headers):
    parts = urllib.parse.urlsplit(urllib.parse.urljoin(link, path))
    connection = http.client.HTTPConnection(parts.netloc, timeout=PATIENCE)
    try:
        connection.request(method, parts.path, headers=headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def test_status_tells_of_workers_and_finished_jobs(cluster):
    status = cluster.status()
    assert {worker["name"] for worker in status["workers"]} == NAMES
    assert (status["threads"], status["clients"], status["jobs"]) == (3, 1, [])
    assert total(status, "tasks_done") == CHUNKS
    flows = sum(flow["bytes"] for worker in status["workers"] for flow in worker["fetched_from"])
    assert flows == total(status, "fetched_bytes") >= 8 * CHUNKS * CHUNK
    (job,) = status["finished"]
    assert (job["operation"], job["status"], job["tasks_done"]) == ("sqrt", "TESS_OK", CHUNKS)
    assert 8 * CHUNK <= job["peak_bytes_measured"] <= job["peak_bytes_predicted"]
    text = cluster.tessera("status")
    assert re.search(r"sqrt at test_watching.py:\d+ +ok", text)
    assert "\x1b" not in text


def test_a_trace_has_each_task_once_and_no_two_at_once_on_a_thread(cluster):
    trace = json.loads(cluster.tessera("trace"))
    threads = collections.defaultdict(list)
    for event in trace["traceEvents"]:
        if event["ph"] == "X":
            threads[event["tid"]].append(event)
    assert sum(event["args"]["tasks"] for lane in threads.values() for event in lane) == CHUNKS
    assert len(threads) <= 3
    for lane in threads.values():
        assert all(a["ts"] + a["dur"] <= b["ts"] for a, b in itertools.pairwise(lane))
    assert json.loads(get(cluster.status()["page"], "trace/1.json")[1]) == trace


def test_a_profile_shows_the_wait_for_the_memory_of_a_client(cluster):
    (row,) = json.loads(cluster.tessera("profile", "--json", "--job", 1))["operations"]
    assert (row["operation"], row["tasks_done"], row["disk_seconds"]) == ("sqrt", CHUNKS, 0)
    assert row["kernel_seconds"] > 0
    assert row["network_seconds"] > 0
    assert "sqrt at test_watching.py" in cluster.tessera("profile")


def test_prometheus_reads_the_metrics(cluster):
    from prometheus_client.parser import text_string_to_metric_families as parse

    for text in (get(cluster.status()["page"], "metrics")[1], cluster.tessera("metrics")):
        families = {family.name: family.samples for family in parse(text)}
        assert families["tessera_tasks"][0].value == CHUNKS
        memory = families["tessera_worker_memory_bytes"]
        assert {sample.labels["worker"] for sample in memory} == NAMES
        assert sum(sample.value for sample in memory) == 8 * CHUNKS * CHUNK


def test_the_page_wants_its_token_and_only_reads(cluster):
    link = cluster.status()["page"]
    token = link.split("/")[3]
    assert get(link)[0] == get(link, "/health")[0] == 200
    assert get(link, "/metrics", Authorization=f"Bearer {token}")[0] == 200
    for wrong in ("", token[:-1], token[:-1] + "x", token + "0"):
        assert get(link, "/metrics", Authorization=f"Bearer {wrong}")[0] == 403
        assert get(link, f"/{wrong or 'x'}/metrics")[0] == 403
    for path in ("nothing", "trace/99.json", "trace/.json", "trace/4294967297.json"):
        assert get(link, path)[0] == 404
    assert get(link, method="POST")[0] == 405


def test_a_visitor_who_stalls_holds_up_nobody(cluster):
    link = cluster.status()["page"]
    with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(link).port)) as visitor:
        visitor.sendall(b"GET / HT")
        assert len(json.loads(get(link, "status.json")[1])["workers"]) == 2


def test_a_page_at_a_named_port_of_loopback_needs_its_token(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--dashboard-address", ":0")
        link = daemons.status()["page"]
        assert (get(link)[0], get(link, "/metrics")[0]) == (200, 403)


def test_the_token_can_be_waived_on_loopback(tmp_path):
    with tessera.config.set({"tessera.cluster.dashboard-token": False}), Client(n_workers=0) as own:
        assert get(own.dashboard_link, "/metrics")[0] == 200
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--dashboard-address", ":0", "--no-dashboard-token")
        link = daemons.status()["page"]
        assert get(link, "/metrics")[0] == get(link, Host="localhost:1")[0] == 200
        assert get(link, Host="127.0.0.1.invalid")[0] == 403


def test_a_page_that_cannot_be_as_asked_is_an_error(cluster, tmp_path):
    taken = urllib.parse.urlsplit(cluster.status()["page"]).netloc
    token = tmp_path / "token"
    with Daemons(tmp_path) as daemons:
        assert "in use" in daemons.run("tessera-scheduler", "--dashboard-address", taken).stderr
        token.write_text("short\n")
        assert daemons.run("tessera-scheduler", "--dashboard-token-file", token).returncode == 1
        token.write_bytes(b"a-token-that-is-long-enough\r\n")
        daemons.scheduler("--dashboard-token-file", token)
        assert daemons.status()["page"].endswith("/a-token-that-is-long-enough/")


def test_a_job_says_what_it_waits_for(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--no-dashboard")
        with Client(daemons.file, timeout=PATIENCE) as client:
            future = client.compute(da.sqrt(da.arange(10, chunks=2)))
            (job,) = until(lambda: daemons.status()["jobs"])
            daemons.worker()
            future.exception()
        assert (job["waits_for"], job["seconds_left"]) == ("workers: there are none", None)
        assert (job["tasks_done"], job["tasks_total"]) == (0, 5)
        assert daemons.status()["page"] is None


def test_mistakes_are_told(cluster, tmp_path):
    absent = Daemons(tmp_path).run("tessera", "status", "--timeout", "10ms")
    assert absent.returncode == 1
    assert "scheduler.json" in absent.stderr
    assert "no such job" in cluster.run("tessera", "trace", "--job=9", "--timeout=99").stderr
    for words in ([], ["nothing"], ["top", "--interval=0"], ["trace", "--job=-1"], ["a", "b", "c"]):
        assert cluster.run("tessera", *words).returncode == 2


def test_top_refreshes_until_q_and_leaves_the_terminal_as_it_was(cluster):
    keyboard, terminal = pty.openpty()
    before = termios.tcgetattr(terminal)
    top = cluster.start("tessera", "top", "--interval=200ms", stdin=terminal, stdout=terminal)
    seen = b""
    while seen.count(b"WORKER") < 2:
        seen += os.read(keyboard, 4096)
    os.write(keyboard, b"q")
    while not seen.endswith(b"\x1b[?1049l"):
        seen += os.read(keyboard, 4096)
    assert top.wait(PATIENCE) == 0
    assert termios.tcgetattr(terminal) == before
    os.close(keyboard)
    os.close(terminal)


def test_top_into_a_pipe_is_a_document_a_line(cluster):
    flags = ("--json", "--interval=10ms", "--timeout=99")
    with cluster.start("tessera", "top", *flags, stdout=subprocess.PIPE).stdout as lines:
        first, second = (json.loads(next(lines)) for _ in range(2))
    assert first["seconds"] < second["seconds"]


@pytest.mark.browser
def test_the_page_in_a_browser(cluster, tmp_path):
    with browser.Browser(tmp_path) as page:
        page.call("Page.navigate", url=cluster.status()["page"])
        until(lambda: page.value("document.querySelectorAll('#stream path').length"))
        assert MARKUP in page.value("document.getElementById('workers').innerText")
        assert page.value("[window.harmed, document.images.length]") == [None, 0]
        inks = set()
        for width, scheme in ((1280, "light"), (360, "dark")):
            page.look(width, scheme)
            until(lambda width=width: page.value("innerWidth") == width)
            assert page.value("document.documentElement.scrollWidth") <= width
            inks.add(page.value("getComputedStyle(document.body).color"))
        assert len(inks) == 2
        page.press("Tab", 9)
        page.press("Enter", 13, "\r")
        until(lambda: page.value("document.getElementById('pause').ariaPressed") == "true")
