# SPDX-License-Identifier: Apache-2.0
"""Programs for celery_app.py. Each yields what it sees, and all of that is printed as JSON."""

import datetime
import decimal
import faulthandler
import fractions
import json
import os
import pathlib
import pickle
import re
import sys
import time
import uuid
from unittest import mock

from celery_app import *  # noqa: F403
from tessera.celery import chain, chord, group, signature
from tessera.celery.result import AsyncResult, GroupResult, ResultSet
from tessera.celery.schedules import crontab

# ruff: noqa: F405

PATIENCE = 60
UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}")


def until(look):
    end = time.monotonic() + PATIENCE
    while not (seen := look()) and time.monotonic() < end:
        time.sleep(0.01)
    return seen


def lines(name, count=1):
    path = pathlib.Path(name)
    until(lambda: path.exists() and path.read_text().count("\n") >= count)
    return path.read_text().splitlines()


def tried(function, *args, **kwargs):
    try:
        return function(*args, **kwargs)
    except Exception as error:
        return type(error).__name__


def ended(result):
    """The state and the result, once the task has ended."""
    until(result.ready)
    return result.state, result.result


def get(result):
    return result.get(timeout=PATIENCE)


def first_steps():
    result = add.delay(4, 4)
    yield get(result), result.ready(), result.successful(), result.failed(), result.state
    yield result.id, add.name, total.name, add(1, 2), add.run(1, 2), add.__name__
    yield get(AsyncResult(result.id, app=app)), get(pickle.loads(pickle.dumps(result)))
    yield get(app.send_task("celery_app.add", (1,), {"y": 2})), get(doubler.delay(4))
    yield tried(add.delay, 1), tried(add.delay, 1, 2, z=3), tried(add.delay, object(), 1)
    unknown = app.AsyncResult("no such task")
    yield unknown.state, unknown.result, unknown.ready(), tried(unknown.get, timeout=0.05)
    result.forget()
    yield app.AsyncResult(result.id).state, app.tasks["celery_app.annotated"].max_retries


def values():
    yield get(echo.delay((1, (2,)), {3: None, None: 2.5, True: "é"}, key=()))
    moment = datetime.datetime(2020, 1, 2, 3, tzinfo=datetime.UTC)
    yield get(echo.delay(moment.date(), decimal.Decimal("1.10"), uuid.UUID(int=5), b"\xff"))
    yield get(echo.delay(moment))[0] == [moment]
    yield get(kinds.apply_async((fractions.Fraction(1, 2), (1,)), serializer="pickle"))


def failures():
    result = fail.delay(1)
    yield tried(get, result), result.get(propagate=False), result.state, result.failed()
    yield "raise ValueError" in result.traceback
    error = refuse.delay().get(timeout=PATIENCE, propagate=False)
    yield type(error) is Refusal, error.args, error.who
    yield ended(join.delay(False))[0], get(join.delay(True))


def requests():
    yield get(about.apply_async((1,), {"a": 2}, task_id="mine", headers={"tag": "t"}))
    yield get(app.AsyncResult("mine"))["id"], about(1)["called_directly"]
    app.AsyncResult("mine").forget()
    again = about.apply_async((2,), task_id="mine")
    until(again.ready)  # Celery's get() can still find the forgotten result in its subscription.
    yield get(again)["args"]
    yield get(about.apply_async(queue="other"))["queue"], get(routed.delay())
    yield get(routed.apply_async(queue="celery")), tried(unserved.delay().get, timeout=0.2)


def times():
    now = time.time()
    naive = datetime.datetime.now(datetime.UTC).replace(tzinfo=None) + datetime.timedelta(
        seconds=0.3
    )
    delayed = [clock.apply_async(countdown=0.3), clock.apply_async(eta=naive)]
    yield [0.29 <= get(result) - now < PATIENCE for result in delayed]
    yield ended(add.apply_async((1, 1), countdown=0.2, expires=0.1))
    yield get(add.apply_async((1, 1), expires=3600))
    second = (clock.s() | clock.s().set(countdown=0.2))()
    yield get(second) - get(second.parent) >= 0.19


def retries():
    yield (
        get(flaky.delay(2)),
        flaky.delay(3).get(PATIENCE, False),
        tried(get, flaky.delay(3, False)),
    )
    yield get(automatic.delay(2)), automatic.delay(3).get(PATIENCE, False), tried(flaky, 1)
    result = count_down.delay(2)
    yield get(result) == [result.id, 2], get((count_down.s(2) | kinds.s())())
    result = later.delay()
    yield until(lambda: result.state == "RETRY"), result.result, result.ready()
    yield get(rejected.delay("rejected"))


def states():
    for task in (progress, started):
        result = task.delay("held")
        lines("held")
        yield result.state, result.info if task is progress else sorted(result.info)
        os.unlink("held")
        yield get(result)
    yield get(own_state.delay("SUCCESS"))
    result = own_state.delay("MINE")
    yield until(lambda: result.state == "MINE"), result.info, result.ready()
    result = silent.delay(1)
    yield result.get(timeout=PATIENCE), get((silent.s(1) | add.s(1))()), result.state


def handlers():
    for name, divisor in (("watched-1", 2), ("watched-2", 0)):
        yield ended(watched.delay(name, divisor)), lines(name, 9)


def subclasses():
    yield get(in_context.delay(2)), lines("sent", 3)
    yield tried(get, unsendable.delay()), tried(get, give_up.delay())
    with mock.patch.object(app, "send_task") as sent:
        add.delay(1, 2)
    yield sent.call_args[0][:2], get(add.delay(1, 2))


def stopping_chains():
    yield get((guard.s(True) | echo.s())()), get(guard.delay(True))
    result = (guard.s(False) | note.s(name="too far"))()
    yield get(result.parent), tried(result.get, timeout=0.3), os.path.exists("too far")
    yield get((add.s(1, 1) | group([]) | echo.s())())


def limits():
    yield get(soft.delay(True)), tried(get, soft.delay(False))
    yield tried(get, app.send_task("celery_app.hard"))
    yield tried(get, hard.apply_async(link_error=log_error.s("killed"))), lines("killed")[:1]


def revoking():
    result = add.apply_async((1, 1), countdown=1)
    result.revoke()
    yield ended(result)[0], tried(get, result)
    result = started.delay("terminated")
    lines("terminated")
    result.revoke(terminate=True)
    yield ended(result)[0]


def signatures():
    one = add.s(2, 2)
    yield dict(one), repr(one), one(), ~one, one.set(countdown=0) is one, one.options
    yield get(add.s(2).delay(8)), get(add.si(1, 1).delay(8)), get(echo.s(a=1).delay(a=2, b=3))
    yield add.s(2).clone((4,), {"debug": True}), get(signature("celery_app.add", (1, 2)).delay())
    yield get(signature(json.loads(json.dumps(add.s(1, 2) | mul.s(4)))).delay())
    frozen = add.s(1, 2)
    result = frozen.freeze()
    yield result.state, frozen.delay().id == result.id == frozen.id, get(result)
    call_back.delay(note.s(name="called-back"))
    yield lines("called-back")


def links():
    result = add.apply_async((2, 2), link=[mul.s(16), note.s(name="linked")])
    yield get(result), get(result.children[0]), lines("linked")
    yield [value for _, value in result.collect()]
    yield ended(fail.s().on_error(log_error.s("errors")).delay()), lines("errors")
    fail.apply_async(task_id="failing", link_error=log_id.s(), link=note.s(name="never"))
    yield lines("errors-by-id"), os.path.exists("never")
    result = spawn.delay(3)
    yield get(result), get(result.children[0])


def chains():
    result = chain(add.s(4, 4), mul.s(8), mul.s(10))()
    yield get(result), get(result.parent), get(result.parent.parent), result.parent.parent.parent
    yield (
        get((add.s(4) | mul.s(8))(4)),
        get((add.si(2, 2) | add.si(4, 4))()),
        len((add.s(1) | mul.s(2)).tasks),
    )
    yield get(chain(add.s(1, 1), chain(mul.s(2), mul.s(3)), mul.s(5))())
    result = (add.s(1, 1) | fail.s() | mul.s(2)).on_error(log_error.s("chain-errors"))()
    yield tried(get, result), ended(result), ended(result.parent), lines("chain-errors")
    yield (add.s(1, 1) | mul.s(2)).apply_async(task_id="last").id, get(app.AsyncResult("last"))


def groups():
    result = group(add.s(i, i) for i in range(10))()
    yield get(result), result.ready(), result.successful(), result.completed_count(), len(result)
    yield get(group(add.s(i) for i in range(3))(10)), get(group([])())
    yield get(group(add.s(1, 1), group(add.s(2, 2), add.s(3, 3)))())
    yield get(group(add.s(1, 1) | mul.s(5), add.s(2, 2))())
    yield get((add.s(1, 1) | group(mul.s(i) for i in range(3)))())
    yield get((add.s(1, 1) | group(mul.s(3)) | echo.s())())
    result.save()
    yield get(GroupResult.restore(result.id, app=app)), GroupResult.restore("absent", app=app)
    result = group(add.s(1, 1), fail.s())()
    yield tried(get, result), result.get(timeout=PATIENCE, propagate=False), result.failed()


def result_sets():
    first, second, third = (add.delay(i, i) for i in (1, 2, 3))
    # Celery returns None for a result that was still pending when it was added to a set.
    yield get(first), get(second), get(third)
    results = ResultSet([first], app=app)
    results.add(second)
    results.add(first)
    results.update([second, third])
    yield len(results), results[1] == second, results.get(timeout=PATIENCE), results.waiting()
    yield sorted(meta["result"] for _, meta in results.iter_native(timeout=PATIENCE))
    seen = []
    results.get(timeout=PATIENCE, callback=lambda _, value: seen.append(value))
    yield sorted(seen), results == ResultSet([first, second, third], app=app)
    results.remove(second)
    results.discard(second)
    yield tried(results.remove, second), [result.result for result in results]
    yield results.maybe_throw(), results.completed_count()
    results.clear()
    yield len(results), results.ready()


def chords():
    result = chord(add.s(i, i) for i in range(10))(total.s())
    yield get(result), get(result.parent), get(chord([], total.s())())
    yield get((group(add.s(i, i) for i in range(3)) | total.s() | mul.s(2))())
    yield get((add.s(1, 1) | group(mul.s(2), mul.s(3)) | total.s())())
    yield get(chord([add.s(1), add.s(2)], total.s()).delay(10))
    yield get(chord([chord([add.s(1, 1), add.s(2, 2)], total.s()), add.s(3, 3)], total.s())())
    yield get((group(add.s(1, 1), add.s(2, 2)) | group(total.s(), kinds.s()))())
    result = chord([add.s(1, 1), fail.s()], total.s().on_error(log_error.s("chord-errors")))()
    yield ended(result), [line.split()[0] for line in lines("chord-errors")]


def maps():
    yield ~total.map([[1, 2], [3]]), ~add.starmap([(1, 2), (3, 4)])
    pairs = [(i, i) for i in range(5)]
    yield get(add.chunks(pairs, 2)()), get(add.chunks(pairs, 3).group().apply_async())


def replacing():
    yield [get(replaced.delay(kind)) for kind in ("one", "chain", "group", "empty")]
    yield ended(replaced.delay("fail")), get((replaced.s("chain") | mul.s(2))())
    yield get(chord([replaced.s("one"), add.s(1, 1)], total.s())())


def eager():
    result = add.apply((1, 2))
    yield result.get(), result.state, fail.apply().state, flaky.apply((2,)).get()
    yield (add.s(1, 1) | mul.s(4)).apply().get(), group(add.s(1, 1), add.s(2, 2)).apply().get()
    yield replaced.apply(("chain",)).get()
    app.conf.task_always_eager = True
    yield about.delay((1,)).get()["is_eager"], kinds.delay((1,)).get(), fail.delay().state
    yield chord([add.s(1, 1), add.s(2, 2)])(total.s()).get()
    app.conf.task_eager_propagates = True
    yield tried(fail.delay), tried(echo.delay, object())


def schedules():
    now = datetime.datetime(2024, 2, 27, 23, 59, 30, tzinfo=datetime.UTC)
    for fields in (
        {},
        {"minute": "*/15", "hour": "3,17-22/2"},
        {"minute": 0, "hour": 7, "day_of_week": "sat-mon"},
        {"minute": 5, "hour": 0, "day_of_month": "1-7,29", "day_of_week": "thu"},
        {"minute": [1, 2], "hour": 0, "day_of_month": 31, "month_of_year": "*/3"},
    ):
        when = crontab(**fields, nowfun=lambda: now, app=app)
        yield sorted(when.hour), sorted(when.day_of_week), sorted(when.month_of_year)
        yield when.remaining_estimate(now), when.is_due(now - datetime.timedelta(days=400))[0]
    yield tried(crontab, minute=60), tried(crontab, day_of_week="soon"), tried(crontab, hour=None)


def control():
    inspect = app.control.inspect(["celery@here"], timeout=PATIENCE)
    yield inspect.ping(), "celery_app.add" in inspect.registered()["celery@here"]
    result = started.delay("inspected")
    lines("inspected")
    rows = inspect.active()["celery@here"]
    yield [(row["name"], row["hostname"]) for row in rows if row["id"] == result.id]
    os.unlink("inspected")


PROGRAMS = (
    *(first_steps, values, failures, requests, times, retries, states, handlers, revoking),
    *(signatures, links, chains, groups, chords, maps, replacing, schedules, control, limits),
    *(subclasses, stopping_chains, result_sets),
    eager,  # it changes the settings
)


def report(program):
    faulthandler.dump_traceback_later(2 * PATIENCE, exit=True)
    seen = []
    try:
        seen.extend(UUID.sub("UUID", repr(one)) for one in program())
    except Exception as error:
        seen.append(f"raised {error!r}")
    return seen


if __name__ == "__main__":
    pathlib.Path(sys.argv[1]).write_text(
        json.dumps({one.__name__: report(one) for one in PROGRAMS})
    )
