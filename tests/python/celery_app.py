# SPDX-License-Identifier: Apache-2.0
"""An application that runs under Celery too, if its imports are changed. Tasks leave their traces
in files of the working directory."""

import os
import pathlib
import subprocess
import time

from tessera.celery import Celery, Task, current_task, group, shared_task, signals, signature
from tessera.celery.exceptions import Ignore, Reject, SoftTimeLimitExceeded
from tessera.celery.result import allow_join_result

app = Celery("celery_app", broker=os.environ["TEST_BROKER"], backend=os.environ["TEST_BROKER"])
app.conf.update(
    task_routes={"routed.*": {"queue": "other"}, "celery_app.unserved": "nowhere"},
    task_annotations={"celery_app.annotated": {"max_retries": 7}},
    accept_content=["json", "pickle"],
)


class Refusal(Exception):
    def __init__(self, who, why):
        super().__init__(who, why)
        self.who = who


def trace(name, *values):
    with open(name, "a") as file:
        print(*values, file=file)


@app.task
def add(x, y):
    return x + y


@app.task
def mul(x, y):
    return x * y


@shared_task
def total(numbers):
    return sum(numbers)


@app.task
def echo(*args, **kwargs):
    return args, kwargs


@app.task
def kinds(*args):
    return [type(one).__name__ for one in args]


@app.task
def clock(*unused):
    return time.time()


@app.task
def fail(*args):
    raise ValueError("bad", *args)


@app.task
def refuse():
    raise Refusal("it", "will not")


@app.task
def note(*values, name):
    trace(name, *values)


@app.task
def log_error(request, exc, traceback, name):
    trace(name, type(exc).__name__, request.task)


@app.task
def log_id(task_id):
    trace("errors-by-id", task_id)


@app.task(bind=True)
def about(self, *args, **kwargs):
    request = self.request
    names = ("id", "args", "kwargs", "retries", "is_eager", "called_directly", "task")
    told = {name: request.get(name) for name in names}
    queue = (request.delivery_info or {}).get("routing_key")
    return told | {"queue": queue, "current": current_task.name, "tag": request.get("tag")}


@app.task(bind=True, name="routed.about")
def routed(self):
    return self.request.delivery_info["routing_key"]


@app.task
def unserved():
    return 1


@app.task
def annotated():
    pass


@app.task(bind=True, max_retries=2, default_retry_delay=0.01)
def flaky(self, failures, with_reason=True):
    if self.request.retries < failures:
        raise self.retry(exc=KeyError(self.request.retries) if with_reason else None)
    return self.request.retries


@app.task(bind=True)
def count_down(self, left):
    if left:
        self.retry(args=[left - 1], countdown=0)
    return self.request.id, self.request.retries


@app.task(bind=True, autoretry_for=(OSError,), retry_kwargs={"max_retries": 2, "countdown": 0})
def automatic(self, failures):
    if self.request.retries < failures:
        raise OSError(self.request.retries)
    return self.request.retries


@app.task(bind=True)
def later(self):
    raise self.retry(exc=KeyError("why"), countdown=3600)


def hold(name):
    trace(name, "held")
    while os.path.exists(name):
        time.sleep(0.01)


@app.task(bind=True)
def progress(self, name):
    self.update_state(state="PROGRESS", meta={"done": 1, "of": (2, 3)})
    hold(name)
    return "finished"


@app.task(track_started=True)
def started(name):
    hold(name)
    return "finished"


@app.task(bind=True)
def own_state(self, state):
    self.update_state(state=state, meta=[1, 2])
    raise Ignore


@app.task(bind=True, acks_late=True)
def rejected(self, name):
    if not os.path.exists(name):
        pathlib.Path(name).touch()
        raise Reject("not yet", requeue=True)
    return self.request.retries


@app.task(ignore_result=True)
def silent(value):
    return value


@app.task(soft_time_limit=0.1)
def soft(catches):
    try:
        time.sleep(60)
    except SoftTimeLimitExceeded:
        if not catches:
            raise
    return "caught"


@app.task(time_limit=0.2)
def hard():
    subprocess.call(["sleep", "20"])


@app.task
def spawn(count):
    return group(add.s(i, i) for i in range(count))().id and count


@app.task
def call_back(callback):
    signature(callback).delay(5)


@app.task
def join(is_allowed):
    result = add.delay(1, 2)
    if not is_allowed:
        return result.get()
    with allow_join_result():
        return result.get(timeout=60)


@app.task(bind=True)
def replaced(self, kind):
    others = {"one": add.s(1, 2), "chain": add.s(1, 2) | mul.s(3), "fail": fail.s()}
    members = [add.s(1, 1), add.s(2, 2)] if kind == "group" else []
    return self.replace(others.get(kind) or group(members))


class Watched(Task):
    def before_start(self, task_id, args, kwargs):
        trace(args[0], "before")

    def on_success(self, retval, task_id, args, kwargs):
        trace(args[0], "success", retval)

    def on_retry(self, exc, task_id, args, kwargs, einfo):
        trace(args[0], "retry", repr(exc))

    def on_failure(self, exc, task_id, args, kwargs, einfo):
        trace(args[0], "failure", repr(exc), "ZeroDivisionError" in einfo.traceback)

    def after_return(self, status, retval, task_id, args, kwargs, einfo):
        trace(args[0], "after", status)

    def __call__(self, *args, **kwargs):
        trace(args[0], "call")
        return self.run(*args, **kwargs)


@app.task(base=Watched, bind=True)
def watched(self, name, divisor):
    if not self.request.retries:
        self.retry(exc=KeyError(1), countdown=0.2)
    return 6 // divisor


@signals.task_postrun.connect(sender=watched)
def after_run(args, state, **unused):
    trace(args[0], "postrun", state)


class Doubler(Task):
    name = "doubler"

    def run(self, value):
        return 2 * value


doubler = app.register_task(Doubler())


class InContext(Task):
    """As in the pattern for Flask, and it marks each call that it sends."""

    def __call__(self, *args, **kwargs):
        return self.run(*args, **kwargs)

    def apply_async(self, args=None, kwargs=None, **options):
        trace("sent", args[0])
        return super().apply_async(args, kwargs, **options)


@app.task(base=InContext, bind=True, autoretry_for=(KeyError,), default_retry_delay=0.1)
def in_context(self, failures):
    return {failures: "done"}[self.request.retries]


@app.task(bind=True)
def guard(self, goes_on):
    has_more = bool(self.request.chain)
    if not goes_on:
        self.request.chain = None
    return has_more


@app.task
def give_up():
    raise Reject("never", requeue=False)


@app.task
def unsendable():
    return object()
