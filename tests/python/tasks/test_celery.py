# SPDX-License-Identifier: Apache-2.0
"""`tessera -A`, and what tessera.celery has that cannot be compared with Celery."""

import contextlib
import datetime
import json
import os
import signal
import socket
import subprocess
import sys
import uuid
import zoneinfo

import folders
import pytest
from daemons import PATIENCE, until
from tessera._runtime.programs import path_of
from tessera.celery import Celery, _content, _ids, exceptions, schedules

EXAMPLE = folders.SOURCE / "examples" / "celery" / "tasks.py"
MORE = """
import os, time
from tessera.celery import chord

@app.task
def tick(name):
    with open(name, "a") as file:
        file.write("x")

@app.task
def hold(name):
    tick(name)
    while os.path.exists(name):
        time.sleep(0.01)
    return 1

@app.on_after_finalize.connect
def plan(sender, **unused):
    sender.add_periodic_task(0.1, tick.s("often"))
    sender.add_periodic_task(3600, tick.s("hourly"), name="hourly")

if __name__ == "__main__":
    app.worker_main(["worker", "-c", "1"])
"""


class Site:
    """The example with a few more tasks, on a machine of its own."""

    def __init__(self, room, stack):
        self.room, self.stack = room, stack
        (room / "tasks.py").write_text(EXAMPLE.read_text() + MORE)
        self.how = {"cwd": room, "text": True}
        self.how["env"] = {
            **os.environ,
            **dict.fromkeys(("XDG_RUNTIME_DIR", "XDG_STATE_HOME"), str(room)),
            **{"TESSERA_PYTHON": sys.executable, "TESSERA_SCHEDULER": ""},
        }

    def start(self, *words):
        process = subprocess.Popen(words, stdout=subprocess.PIPE, **self.how)
        for end in (process.stdout.close, process.wait, process.kill):
            self.stack.callback(end)
        assert any(line.endswith(" ready.\n") for line in process.stdout)
        return process

    def worker(self, *flags):
        return self.start(path_of("tessera"), "-A", "tasks", "worker", "-c", "1", *flags)

    def run(self, *words):
        return subprocess.run(words, capture_output=True, timeout=PATIENCE, check=False, **self.how)

    def tessera(self, *words):
        return self.run(path_of("tessera"), "-A", "tasks", *words)

    def python(self, code):
        done = self.run(sys.executable, "-c", f"from tasks import *; {code}")
        assert done.returncode == 0, done.stderr
        return done

    def count(self, name):
        return len((self.room / name).read_text()) if (self.room / name).exists() else 0


@pytest.fixture
def site(tmp_path):
    with contextlib.ExitStack() as stack:
        yield Site(tmp_path, stack)


def test_example_runs_and_its_broker_is_not_contacted(site):
    with socket.create_server(("127.0.0.1", 0)) as broker:
        url = f"pyamqp://guest:secret@127.0.0.1:{broker.getsockname()[1]}//"
        site.how["env"]["CELERY_BROKER_URL"] = url
        site.worker()
        done = site.python("print(add.delay(4, 4).get(), add.delay(1, 2).get())")
        broker.setblocking(False)
        with pytest.raises(BlockingIOError):
            broker.accept()
    assert done.stdout == "8 3\n"
    assert done.stderr == (
        "tessera.celery: the Tessera scheduler of this machine is used instead of pyamqp:// and rpc://\n"
    )
    name = site.tessera("call", "tasks.add", "--args", "[2, 5]").stdout.strip()
    assert site.tessera("result", name).stdout == "7\n"
    assert "1 node online" in site.tessera("status").stdout
    site.python("[add.apply_async((1, 1), countdown=3600) for _ in range(3)]")
    assert site.tessera("purge", "-f").stdout.startswith("Purged 3 ")
    site.python("add.apply_async((1, 1), task_id='a', countdown=3600)")
    refused = site.run(
        sys.executable, "-c", "import tasks; tasks.add.apply_async((1, 1), task_id='a')"
    )
    assert "still in use" in refused.stderr


@pytest.mark.thorough
def test_workflow_outlives_the_worker_that_ran_the_scheduler(site):
    first = site.worker("-n", "first")
    code = "print(chord([hold.s('held'), add.s(1, 1)])(add.s([3])).id)"
    name = site.python(code).stdout.strip()
    until(lambda: site.count("held"))
    second = site.worker("-n", "second")
    first.kill()
    (site.room / "held").unlink()
    finished = subprocess.Popen([path_of("tessera"), "-A", "tasks", "result", name], **site.how)
    while finished.poll() is None:  # the task may run again
        (site.room / "held").unlink(missing_ok=True)
        with contextlib.suppress(subprocess.TimeoutExpired):
            finished.wait(0.05)
    second.send_signal(signal.SIGINT)
    assert second.wait(PATIENCE) == 0
    site.start(sys.executable, "tasks.py")
    assert site.tessera("result", name).stdout == "[1, 2, 3]\n"
    assert site.python("print(add.delay(1, 1).get())").stdout == "2\n"


@pytest.mark.thorough
def test_call_waits_while_there_is_no_scheduler(site):
    worker = site.worker()
    code = "from tasks import *; add.delay(1, 1).get(); print(flush=True); input(); "
    code += "tick.delay('late'); os.kill(os.getpid(), 9)"
    pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
    with subprocess.Popen([sys.executable, "-c", code], **pipes, **site.how) as caller:
        caller.stdout.readline()
        worker.terminate()
        worker.wait(PATIENCE)
        site.tessera("--help")  # meanwhile the caller notices that the scheduler is gone
        print(file=caller.stdin, flush=True)
        site.worker()
    until(lambda: site.count("late"))


def test_beat_sends_what_is_due_and_remembers_it(site):
    stored = site.room / "celerybeat-schedule.json"
    long_ago = {"version": 1, "last_runs": {"hourly": "2020-01-01T00:00:00+00:00"}}
    stored.write_text(json.dumps(long_ago))
    worker = site.worker("-B")
    until(lambda: site.count("often") >= 3)
    worker.terminate()
    assert worker.wait(PATIENCE) == 0
    assert site.count("hourly") == 1
    assert json.loads(stored.read_text())["last_runs"]["hourly"] > "2020-02"


def test_commands_name_what_they_cannot_do(site):
    for words, text in (
        (["multi", "start", "-x"], "does not support the command multi"),
        (["worker", "-P", "gevent"], "gevent"),
        (["-A", "absent", "worker"], "cannot load the application absent"),
    ):
        done = site.tessera(*words)
        assert done.returncode != 0
        assert text in done.stderr


def test_settings_without_effect_are_named(caplog):
    class Config:
        CELERY_TASK_TIME_LIMIT = 5
        CELERY_WORKER_PREFETCH_MULTIPLIER = 1
        CELERY_TASK_ACKS_LATE = False
        DEBUG = True

    app = Celery("a", set_as_current=False)
    app.config_from_object(Config, namespace="CELERY")
    app.conf.update(CELERY_ALWAYS_EAGER=True, CELERYD_CONCURRENCY=3, BROKER_HEARTBEAT=1, mine=1)
    assert (app.conf.task_time_limit, app.conf.task_always_eager) == (5, True)
    assert (app.conf.worker_concurrency, app.conf.mine) == (3, 1)
    app._announce()
    names = "BROKER_HEARTBEAT, task_acks_late=False, worker_prefetch_multiplier"
    assert caplog.messages == [f"tessera.celery: these settings have no effect: {names}"]
    with pytest.raises(NotImplementedError, match="control rate_limit"):
        app.control.rate_limit("a", "1/s")


def test_pickle_needs_acceptance():
    with pytest.raises(exceptions.ContentDisallowed):
        _content.unpickled(_content.pickled(1), Celery(set_as_current=False).conf.accept_content)


def test_ids_are_uuids_that_hold_their_number():
    for number in (1, 2**64 - 1, *(_ids.new_number() for _ in range(1000))):
        text = _ids.text_of(number)
        assert (uuid.UUID(text).version, str(uuid.UUID(text))) == (4, text)
        assert _ids.number_of(text) == number
    assert len({_ids.number_of(text) for text in ("", "a", text.upper(), text + "0", text)}) == 5


@pytest.mark.parametrize(
    ("day", "hour", "runs"), [(29, 2, 1), (29, "*", 23), (25, 2, 1), (25, "*", 25)]
)
def test_crontab_across_daylight_saving_time(day, hour, runs):
    zone = zoneinfo.ZoneInfo("Europe/Berlin")
    now = datetime.datetime(2020, 3 if day == 29 else 10, day, tzinfo=zone)
    when, count = schedules.crontab(30, hour, nowfun=lambda: now), 0
    while True:
        stamp = now.timestamp() + when.remaining_estimate(now).total_seconds()
        if (now := datetime.datetime.fromtimestamp(stamp, zone)).day != day:
            break
        count += 1
    assert count == runs
