# SPDX-License-Identifier: Apache-2.0
"""What the status, the metrics and the page show of Python functions, runners and failures."""

import functools
import itertools
import json
import math
import re
import time
import urllib.request

import browser
import numpy as np
import pytest
import tessera.array as da
from by_name import app, id_in_queue, step
from daemons import PATIENCE, Daemons, until
from tessera import delayed
from tessera._distributed.calls import threads
from tessera.distributed import Client

pytestmark = pytest.mark.usefixtures("untranslated")

MODULE = """
import os, time

def quick(): pass

def inner(text): raise ValueError(text)

def fail(text): inner(text)

def fall(depth): return (fall if depth % 2 else tumble)(depth - 1) if depth else 1 / 0

def tumble(depth): return fall(depth)

def hold(path):
    ballast = b"x" * 2**26
    while time.process_time() < 0.5: pass
    open(path, "w").close()
    while os.path.exists(path): time.sleep(0.01)
"""
HOSTILE = '<img src=x onerror="window.harmed=1">\x1b[2J\r"\\'
SHOWN = '<img src=x onerror="window.harmed=1">\ufffd[2J\ufffd"\\'


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("watch")) as daemons:
        (daemons.room / "shown.py").write_text(MODULE)
        daemons.scheduler()
        daemons.worker("--name=w", "--allow-pickle", "--python-module", daemons.room / "shown.py")
        with Client(daemons.file, timeout=PATIENCE, allow_pickle=True) as daemons.client:
            app.send_task("shown.quick").get(PATIENCE)
            yield daemons


def spans_of(cluster, name):
    with urllib.request.urlopen(cluster.status()["page"] + "stream/0.json") as answer:
        return [span for span in json.load(answer)["spans"] if span[4] == name]


def named(name, body=lambda block: block):
    def function(*args):
        return body(*args)

    function.__name__ = name
    return function


@pytest.mark.parametrize(
    ("make", "label"),
    [
        (lambda x: x.map_blocks(lambda block: block), "lambda"),
        (lambda x: x.map_blocks(functools.partial(np.clip, a_min=0, a_max=1)), "clip"),
        (lambda x: x.map_blocks(type("Scale", (), {"__call__": lambda _, x: x})()), "Scale"),
        (lambda x: x.map_blocks(named("f")).map_blocks(named("g")), "f+g"),
        (lambda x: x.map_blocks(named("a\nb\udc80" + 99 * "é")), "a?b?" + 28 * "é"),
        (lambda x: da.ma.masked_less(x, 0).map_blocks(named("f")).astype("f4"), "f"),
        (lambda x: x.map_overlap(named("smooth"), 1, boundary="reflect"), "smooth"),
        (lambda x: da.apply_gufunc(named("f"), "()->()", x, vectorize=True), "f"),
        (lambda x: da.apply_along_axis(named("row"), 0, x), "row"),
        (lambda x: da.blockwise(named("f"), "i", x, "i", dtype=float), "f"),
    ],
)
def test_functions_on_chunks_have_their_names(cluster, make, label):
    make(da.ones(4, chunks=2)).compute()
    rows = json.loads(cluster.tessera("profile", "--json"))["operations"]
    assert (name := f"map_blocks({label})") in [row["operation"] for row in rows]
    assert name in [event["name"] for event in json.loads(cluster.tessera("trace"))["traceEvents"]]
    assert spans_of(cluster, name)


def test_a_long_chain_has_a_short_name():
    x = da.ones(4)
    for _ in range(9):
        x = x.map_blocks(named(30 * "f"))
    assert f"map_blocks({4 * (30 * 'f' + '+')}...)" in x.explain()


def test_the_stream_has_each_task_of_the_queue_once(cluster):
    before = sum(span[5] for span in spans_of(cluster, "shown.quick"))
    for result in [app.send_task("shown.quick") for _ in range(3000)]:
        result.get(PATIENCE)
    spans = spans_of(cluster, "shown.quick")
    assert sum(span[5] for span in spans) == before + 3000
    assert len(spans) < 3000
    (worker,) = cluster.status()["workers"]
    assert {(span[2], span[3]) for span in spans} == {(worker["id"], worker["threads"])}
    cluster.client.submit(named("submitted", time.sleep), 0.05).result(PATIENCE)
    delayed(named("postponed"))(1).compute()
    assert spans_of(cluster, "submitted")[0][1] >= 50_000
    assert spans_of(cluster, "postponed")


def test_a_running_task_and_what_it_takes_are_shown(cluster):
    path = cluster.room / "held"
    result = app.send_task("shown.hold", (str(path),))
    until(path.exists)
    until(lambda: cluster.status()["workers"][0]["runner_bytes"] > 2**26)
    (worker,) = until(lambda: [w for w in cluster.status()["workers"] if w["cpu_seconds"] > 0.4])
    (task,) = cluster.status()["tasks_running"]
    text, metrics = cluster.tessera("status"), cluster.tessera("metrics")
    path.unlink()
    assert task.pop("seconds") > 0
    assert task == {"id": id_in_queue(result), "name": "shown.hold", "worker": "w"}
    assert worker["process_bytes"] > worker["memory_bytes"]
    assert re.search(rf"{id_in_queue(result)} .* shown.hold +w\n", text)
    assert float(re.search(r"runner_memory_bytes{.*} (.*)", metrics)[1]) > 2**26
    assert float(re.search(r"cpu_seconds_total{.*} (.*)", metrics)[1]) > 0.4
    result.get(PATIENCE)
    assert cluster.status()["tasks_running"] == []


def test_a_pickled_call_is_cancelled_by_its_name(cluster):
    future = cluster.client.submit(named("endless", time.sleep), PATIENCE)
    until(lambda: [task["name"] for task in cluster.status()["tasks_running"]] == ["endless"])
    before = [failure["id"] for failure in cluster.status()["failures"]]
    assert cluster.tessera("cancel", "--function=endl*") == "cancelled 1 task\n"
    until(future.cancelled)
    assert [failure["id"] for failure in cluster.status()["failures"]] == before


def test_a_failed_task_shows_its_traceback_and_nothing_of_its_caller_s(cluster):
    last = (step("shown.fail", HOSTILE) | step("shown.quick"))()
    last.get(PATIENCE, propagate=False)
    name = id_in_queue(last.parent)
    failure = cluster.status()["failures"][0]
    assert (failure["kind"], failure["id"], failure["worker"]) == ("task", name, "w")
    assert failure["error"] == f"raised builtins:ValueError: {SHOWN}"
    assert re.findall(r", in (\w+)", failure["traceback"]) == ["fail", "inner"]
    assert failure["traceback"].endswith(f"ValueError: {SHOWN}\n")
    for command in ("status", "failures"):
        text = cluster.tessera(command)
        assert "in inner\n" in text
        assert "\x1b" not in text
    assert json.loads(cluster.tessera("failures", "--json"))[0]["id"] == name
    cluster.client.submit(named("divide", lambda: 1 / 0)).exception(PATIENCE)
    failure = cluster.status()["failures"][0]
    assert failure["name"] == "divide"
    assert cluster.client._dispatcher.secret not in json.dumps(failure)


def test_an_outcome_that_is_only_for_its_caller_is_not_listed(cluster):
    def end_with(text):
        raise threads.Failed(text)

    runner = threads.Worker("own", cluster.file, {"end_with": threads.Registration(end_with)})
    runner._add_thread()
    for text in (b"shown \xff\fhidden", b"\fhidden"):
        app.send_task("end_with", (text,)).get(PATIENCE, propagate=False)
    runner._close()
    failures = [row for row in cluster.status()["failures"] if row["name"] == "end_with"]
    assert [(row["error"], row["traceback"]) for row in failures] == [("shown \ufffd", None)]
    assert {span[6] for span in spans_of(cluster, "end_with")} == {"own"}


def test_a_failed_job_shows_its_traceback(cluster):
    def reciprocal(block):
        return 1 / 0

    with pytest.raises(ZeroDivisionError) as raised:
        da.ones(2).map_blocks(reciprocal, dtype=float).compute()
    assert "\n" not in str(raised.value)
    assert "in reciprocal" in raised.value.__notes__[-1]
    status = cluster.status()
    failure, job = status["failures"][0], status["finished"][0]
    assert (failure["kind"], failure["id"], failure["error"]) == ("job", job["id"], job["error"])
    assert failure["name"] == "map_blocks(reciprocal)"
    assert "in reciprocal\n    return 1 / 0" in failure["traceback"]


def test_failures_are_bounded(cluster):
    for number in range(22):
        cluster.client.submit(named(f"f{number}", lambda: 1 / 0)).exception(PATIENCE)
    for _ in range(9):
        app.send_task("shown.fall", (200,)).get(PATIENCE, propagate=False)
    failures = cluster.status()["failures"]
    names = 5 * ["shown.fall"] + [f"f{number}" for number in range(21, 6, -1)]
    assert [failure["name"] for failure in failures] == names
    assert len(failures[0]["traceback"]) < 4096
    assert re.fullmatch(r"\.\.\.\n.*division by zero\n", failures[0]["traceback"], re.DOTALL)


@pytest.mark.browser
def test_failures_in_a_browser(cluster, tmp_path):
    def text_of(name):
        return page.value(f"document.getElementById('{name}')?.innerText") or ""

    app.send_task("shown.fail", (HOSTILE,)).get(PATIENCE, propagate=False)
    with browser.Browser(tmp_path) as page:
        page.look(360, "light")
        page.call("Page.navigate", url=cluster.status()["page"])
        until(lambda: SHOWN in text_of("failures"))
        assert "shown.fail" in text_of("stream")
        page.value("document.querySelector('#failures summary').click()")
        cluster.client.submit(named("<b>later", lambda: 1 / 0)).exception(PATIENCE)
        until(lambda: "b>later" in text_of("failures"))
        assert "in inner" in text_of("failures")
        assert page.value("[window.harmed, document.images.length]") == [None, 0]
        assert page.value("document.documentElement.scrollWidth") <= 360


@pytest.mark.browser
def test_each_operation_has_its_own_colour(cluster, tmp_path):
    def colours_after(names):
        for name in names:
            cluster.client.submit(named(name, lambda: None)).result(PATIENCE)
        until(lambda: set(names) <= dict(page.value(legend) or ()).keys())
        return dict(page.value(legend))

    legend = """[...document.querySelectorAll('#stream li')].map(item =>
        [item.textContent.split(' ')[0], item.querySelector('rect').getAttribute('fill')])"""
    with browser.Browser(tmp_path) as page:
        page.call("Page.navigate", url=cluster.status()["page"])
        first = colours_after(["kind"])
        shown = colours_after([f"kind{i}" for i in range(30)])
    assert shown["kind"] == first["kind"]
    channels = [bytes.fromhex(colour[1:]) for colour in shown.values()]
    assert min(math.dist(*pair) for pair in itertools.combinations(channels, 2)) > 15
