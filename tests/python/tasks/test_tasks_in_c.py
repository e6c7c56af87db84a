# SPDX-License-Identifier: Apache-2.0
"""Celery calls tasks in C, and a C program calls Celery's tasks, on real daemons."""

import os
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any

import by_name
import folders
import numpy as np
import offered_tasks as offered
import pytest
from daemons import PATIENCE, Daemons
from offered_tasks import app
from tessera._runtime.tickets import Keywords
from tessera.celery import Signature, _outcome, chord, exceptions
from tessera.celery.result import AsyncResult
from tessera.distributed import Client, get_client

LIBRARIES = pathlib.Path(os.environ["TESSERA_BIN"]).parent / "lib"
MODULES = ("examples/module/tasks.c", "tests/planted/unruly_tasks.c")
IN_C = {"queue": "tessera.functions"}

# Returns its last argument, which may be keywords.
LAST = r"""
#include <tessera.h>

static tess_status last(tess_request *request)
{
    return request->give(request, request->arguments[request->argument_count - 1]);
}

TESS_TASKS({.name = "last", .run = last})
"""

# call FUNCTION RETRIES INTEGER... prints the task's id, the status, and the result or the error.
CALLER = r"""
#include <stdio.h>
#include <stdlib.h>
#include <tessera.h>

int main(int count, char **words)
{
    tess_value arguments[8];
    char id[TESS_DETACHED_ID_BYTES];
    for (int i = 3; i < count; i++) {
        arguments[i - 3] = tess_value_int(atoi(words[i]));
    }
    tess_session *session = tess_session_open(NULL);
    const tess_call_options options = {.retries = atoi(words[2])};
    tess_ticket *ticket = tess_call_with(session, words[1], arguments, count - 3, &options);
    if (tess_ticket_detach(ticket, id) != TESS_OK) {
        return 1;
    }
    const tess_status status = tess_ticket_wait(ticket, -1);
    const tess_value *result = tess_ticket_result(ticket);
    printf("%s %s ", id, tess_status_name(status));
    if (result->kind == TESS_VALUE_INT) {
        printf("%lld", (long long)result->integer);
    } else if (result->kind == TESS_VALUE_REAL) {
        printf("%g", result->real);
    } else {
        printf("%s", tess_ticket_error(ticket));
    }
    tess_ticket_free(ticket);
    tess_session_close(session);
}
"""


def compiled(target: pathlib.Path, *words: Any) -> pathlib.Path:
    compiler = os.environ.get("CC", "cc")
    flags = ["-std=c23", "-D_DEFAULT_SOURCE", f"-I{folders.SOURCE}/include"]
    subprocess.run([compiler, *flags, "-o", target, *words], check=True)
    return target


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemons]:
    """One runner for C, and one for Python."""
    room = tmp_path_factory.mktemp("languages")
    (room / "call.c").write_text(CALLER)
    (room / "last.c").write_text(LAST)
    linking = f"-L{LIBRARIES}", f"-Wl,-rpath,{LIBRARIES}", "-ltessera"
    compiled(room / "call", room / "call.c", *linking)
    modules = [
        f"--module={compiled(room / f'{number}.so', '-shared', '-fPIC', folders.SOURCE / path)}"
        for number, path in enumerate((*MODULES, room / "last.c"))
    ]
    with Daemons(room) as daemons:
        daemons.scheduler()
        daemons.worker(*modules, "--python-module", offered.__file__)
        with Client(daemons.file, timeout=PATIENCE):
            yield daemons


def get(result: AsyncResult) -> Any:
    return result.get(PATIENCE)


def add_in_c(*args: Any) -> Signature:
    return app.signature("add", args, **IN_C)


def from_c(cluster: Daemons, name: str, *args: int, retries: int = 0) -> list[str]:
    """Return the id, the status, and the result or the error, as the C program has them."""
    words = [cluster.room / "call", f"offered_tasks.{name}", *map(str, (retries, *args))]
    environment = cluster.environment | {"TESSERA_SCHEDULER": cluster.file}
    printed = subprocess.check_output(words, env=environment, timeout=PATIENCE)
    return printed.decode(errors="replace").split(" ", 2)


def test_celery_calls_a_task_in_c(cluster):
    assert get(app.send_task("add", (4, 4, 34), **IN_C)) == 42
    assert get(by_name.app.send_task("add", (1, 2), countdown=0.01, priority=1)) == 3
    values = [None, 1.5, "ä", b"\0", {"k": [1]}]
    *back, array = get(app.send_task("echo", (*values, np.arange(3)), **IN_C))
    assert (back, array.tolist()) == (values, [0, 1, 2])


def test_celery_raises_the_failure_of_a_task_in_c(cluster):
    result = app.send_task("add", (1, "one"), **IN_C)
    with pytest.raises(RuntimeError, match="argument 1 is no integer") as caught:
        get(result)
    assert isinstance(caught.value, exceptions.TaskError)
    assert result.state == "FAILURE"
    with pytest.raises(exceptions.TimeLimitExceeded):
        get(app.send_task("linger", (1,), time_limit=0.05, **IN_C))


@pytest.mark.parametrize(
    ("retries", "state"),
    [
        ({}, "FAILURE"),
        ({"max_retries": 1}, "FAILURE"),
        ({"max_retries": 2}, "SUCCESS"),
        ({"max_retries": None}, "SUCCESS"),
    ],
)
def test_a_task_in_c_is_retried_as_the_call_says(cluster, retries, state):
    result = app.send_task("third_time", default_retry_delay=0, **retries, **IN_C)
    result.get(PATIENCE, propagate=False)
    assert result.state == state


def test_workflows_mix_the_languages(cluster):
    assert get((add_in_c(1, 2) | offered.add.s(3) | add_in_c(4))()) == 10
    assert get((offered.with_child.s(1) | add_in_c(2))()) == 3
    assert get((offered.replaced.s(1) | add_in_c(2) | offered.add.s(3))()) == 106
    assert get((add_in_c(1, 2) | add_in_c(5, 5).set(immutable=True))()) == 10
    assert get(chord(add_in_c(i, i) for i in range(10))(offered.total.s())) == 90
    echo = app.signature("echo", **IN_C)
    assert get(chord([add_in_c(1, 1), offered.with_child.s(3)])(echo)) == [[2, 3]]


def test_a_failure_ends_a_workflow_in_either_language(cluster):
    with pytest.raises(offered.Refusal):
        (offered.refuse.s() | add_in_c(1))().get(PATIENCE, follow_parents=False)
    for later in (offered.add.s(1), add_in_c(1)):
        with pytest.raises(RuntimeError, match="argument 0 is no integer"):
            (add_in_c("one") | later)().get(PATIENCE, follow_parents=False)


def test_a_workflow_in_c_needs_no_worker_of_celery(cluster, monkeypatch):
    monkeypatch.setitem(app.conf, "task_default_queue", "unserved")
    assert get((add_in_c(1, 2) | add_in_c(3))()) == 6
    assert get(chord([add_in_c(1, 1), add_in_c(2, 2)])(app.signature("echo", **IN_C))) == [[2, 4]]


@pytest.mark.parametrize(
    "option",
    [{"expires": 5}, {"link": offered.add.s(1)}, {"soft_time_limit": 1}, {"serializer": "pickle"}],
)
def test_options_that_a_task_in_c_cannot_follow_are_refused(option):
    with pytest.raises(exceptions.NotSupported, match=r"in the queue tessera\.functions"):
        app.send_task("add", **option, **IN_C)


@pytest.mark.parametrize(
    ("name", "args", "result"),
    [
        ("add", (4, 38), "42"),
        ("with_child", (7,), "7"),
        ("bounded", (1, 4), "0.25"),
        ("replaced", (1,), "101"),
        ("unheard", (0,), "5"),
        ("unheard", (2,), "7"),
        ("unheard_and_bounded", (), "5"),
        ("replaced_by_unheard", (), "5"),
    ],
)
def test_c_gets_the_bare_result_of_a_task_of_celery(cluster, name, args, result):
    assert from_c(cluster, name, *args)[1:] == ["TESS_OK", result]


@pytest.mark.parametrize(
    ("name", "args", "text"),
    [
        ("refuse", (), "offered_tasks:Refusal: it will not"),
        ("add", (1,), "missing 1 required positional argument"),
        ("bounded", (1, 0), "ZeroDivisionError"),
    ],
)
def test_c_gets_the_exception_of_a_task_of_celery(cluster, name, args, text):
    _, status, error = from_c(cluster, name, *args, retries=5)
    assert status == "TESS_EINVAL"
    assert text in error


def test_c_limits_the_retries_that_a_task_of_celery_asks_for(cluster):
    assert from_c(cluster, "flaky", 2, retries=2)[1:] == ["TESS_OK", "2"]
    _, status, error = from_c(cluster, "flaky", 2, retries=1)
    assert (status, "OSError: try 1" in error) == ("TESS_EIO", True)
    _, status, error = from_c(cluster, "flaky", 9, retries=100)
    assert (status, "OSError: try 3" in error) == ("TESS_EINVAL", True)


def test_celery_reads_a_result_by_the_id_that_c_has(cluster):
    name, *_ = from_c(cluster, "add", 20, 22)
    assert get(app.AsyncResult(name)) == 42
    own = offered.add.apply_async((1, 1), task_id=16 * "a")
    assert get(app.AsyncResult(own.id)) == 2


def test_only_the_workers_of_its_queue_offer_a_task_by_its_bare_name(cluster):
    get(offered.add.delay(0, 0))
    names = {row["name"] for row in cluster.status()["functions"] if row["runners"]}
    assert {"total", "total@celery", "routed@celery"} <= names
    assert "routed" not in names


def test_the_time_limit_of_a_task_holds_for_a_call_from_c(cluster):
    _, status, error = from_c(cluster, "deaf", retries=2)
    assert (status, "TimeLimitExceeded" in error) == ("TESS_EINVAL", True)


@pytest.mark.parametrize("retries", [0, 1])
def test_a_future_without_retries_left_raises_the_reason_for_the_retry(
    cluster: Daemons, retries: int
) -> None:
    with pytest.raises(OSError, match=f"^try {retries}"):
        get_client().submit(offered.flaky, 9, retries=retries).result(PATIENCE)
    with pytest.raises(ValueError, match=f"^{retries}"):
        get_client().submit(offered.insistent, retries=retries).result(PATIENCE)


@pytest.mark.parametrize(
    "keywords",
    [
        {"a": 1},
        {"value": 1},
        {"state": "FAILURE", "value": 7},
        {"forward": "x"},
        {"state": "HALF", "stops": True, "value": 1},  # an envelope of 0.6.0 had this form
    ],
)
@pytest.mark.parametrize("task_id", [None, "own"])
def test_keywords_from_c_are_a_dict_also_by_id(cluster, keywords, task_id):
    sent = app.send_task("last", (), keywords, task_id=task_id, **IN_C)
    for result in (sent, app.AsyncResult(sent.id)):
        assert (get(result), type(get(result)), result.state) == (keywords, dict, "SUCCESS")


@pytest.mark.parametrize("keywords", [{"a": 1}, {"state": "PENDING", "stops": True}])
def test_keywords_from_c_are_a_dict_in_workflows(
    cluster: Daemons, keywords: dict[str, Any]
) -> None:
    last = app.signature("last", (), keywords, **IN_C)
    assert get(last.delay()) == keywords
    assert get((last | offered.described.s())()) == ["dict", keywords]
    assert get(chord([last, offered.replaced.s(1)])(offered.described.s()))[1] == [keywords, 101]
    relayed = (offered.add.s(1, 1) | last)()
    assert get(relayed) == get(app.AsyncResult(relayed.id)) == keywords


@pytest.mark.parametrize(
    "fields",
    [
        {"forward": "00000000-0000-49e3-8779-b97f4a7c0001"},
        {"failure": ["TESS_EINVAL", "no"]},
        {"state": "PENDING", "stops": True},
        {"state": "HALF", "stops": True, "value": 1},
        {"state": "PENDING", "value": None},
        {"stops": True, "children": [[["id", None], None]], "value": 1},
        {"pickled": b"."},
    ],
)
def test_envelopes_of_earlier_releases_are_recognized(fields: dict[str, Any]) -> None:
    assert type(_outcome.recognized(Keywords(fields), may_be_old=True)) is _outcome.Envelope


def test_a_future_gets_the_result_that_celery_ignores(cluster: Daemons) -> None:
    assert get_client().submit(offered.unheard, 0).result(PATIENCE) == 5
    assert get(offered.unheard.delay(0)) is None
