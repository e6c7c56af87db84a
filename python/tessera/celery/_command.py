# SPDX-License-Identifier: Apache-2.0
"""The commands of `tessera -A APP`."""

import argparse
import contextlib
import json
import os
import pathlib
import signal
import sys
import threading
from collections.abc import Iterator
from typing import Any

from tessera.celery import _current, _startup, exceptions
from tessera.celery._beat import Beat
from tessera.celery._execution import queues_of, registrations_of
from tessera.celery._startup import SCRIPT, find_app
from tessera.celery._supervisor import Supervisor

LEVELS = ("DEBUG", "INFO", "WARNING", "WARN", "ERROR", "CRITICAL", "FATAL")
# Flags of Celery's worker that make no difference here, with and without a value.
IDLE_SWITCHES = (
    "--without-gossip",
    "--without-mingle",
    "--without-heartbeat",
    "-E",
    "--task-events",
)
IDLE_OPTIONS = ("-O", "--prefetch-multiplier", "--max-tasks-per-child", "--max-memory-per-child")
LACKING = ("amqp", "events", "flower", "graph", "list", "migrate", "multi", "report", "shell")


def _names(text: str) -> list[str]:
    return [name.strip() for name in text.split(",") if name.strip()]


def _add_daemon(commands: Any, name: str, summary: str) -> Any:
    parser = commands.add_parser(name, help=summary, allow_abbrev=False)
    parser.add_argument("-l", "--loglevel", default="WARNING", type=str.upper, choices=LEVELS)
    parser.add_argument("-f", "--logfile")
    parser.add_argument("--pidfile")
    parser.add_argument("-s", "--schedule", help="where beat keeps the times of the last runs")
    return parser


def _add_worker(commands: Any) -> None:
    parser = _add_daemon(commands, "worker", "run tasks")
    parser.add_argument("-c", "--concurrency", type=int, help="processes (default: processors)")
    parser.add_argument("-Q", "--queues", type=_names)
    parser.add_argument("-X", "--exclude-queues", type=_names, default=[])
    parser.add_argument("-I", "--include", type=_names, default=[], help="further modules")
    parser.add_argument("-n", "--hostname", default="celery@%h")
    parser.add_argument("-P", "--pool", choices=("prefork", "processes", "solo"))
    parser.add_argument("-B", "--beat", action="store_true", help="send periodic tasks too")
    parser.add_argument("--time-limit", type=float)
    parser.add_argument("--soft-time-limit", type=float)
    parser.add_argument("--memory-limit", default="0", help="as for tessera-worker")
    for flag in IDLE_SWITCHES:
        parser.add_argument(
            flag, dest="idle", action="append_const", const=flag, help=argparse.SUPPRESS
        )
    for flag in IDLE_OPTIONS:
        noted: Any = {"type": lambda value, flag=flag: flag, "help": argparse.SUPPRESS}
        parser.add_argument(flag, dest="idle", action="append", **noted)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        "tessera", description="Serve or use an application of tessera.celery."
    )
    parser.add_argument("-A", "--app", help="a module or package, or module:attribute")
    parser.add_argument("-b", "--broker", help="it is not contacted")
    parser.add_argument("--workdir")
    parser.add_argument("--scheduler-file", help="default: TESSERA_SCHEDULER, or this machine's")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    _add_worker(commands)
    _add_daemon(commands, "beat", "send periodic tasks")
    commands.add_parser("status", help="list the workers")
    purge = commands.add_parser("purge", help="drop the tasks that are waiting")
    purge.add_argument("-f", "--force", action="store_true")
    purge.add_argument("-Q", "--queues", type=_names)
    inspect = commands.add_parser(
        "inspect", help="active, active_queues, ping, registered or stats"
    )
    inspect.add_argument("what")
    inspect.add_argument("-d", "--destination", type=_names)
    control = commands.add_parser("control", help="revoke ID..., or terminate SIGNAL ID...")
    control.add_argument("what")
    control.add_argument("words", nargs="*")
    call = commands.add_parser("call", help="call a task and print its id")
    call.add_argument("name")
    for flags in (("-a", "--args"), ("-k", "--kwargs"), ("--countdown",)):
        call.add_argument(*flags, type=json.loads)
    call.add_argument("--queue")
    commands.add_parser("result", help="wait for a result and print it").add_argument("id")
    for name in LACKING:
        commands.add_parser(name, add_help=False, prefix_chars="\0").add_argument("rest", nargs="*")
    return parser


@contextlib.contextmanager
def _pid_file(path: str | None) -> Iterator[None]:
    if path:
        pathlib.Path(path).write_text(f"{os.getpid()}\n")
    try:
        yield
    finally:
        if path:
            pathlib.Path(path).unlink(missing_ok=True)


def _worker(app: Any, given: Any) -> int:
    host = os.uname().nodename
    name = given.hostname if "@" in given.hostname else f"celery@{given.hostname}"
    for mark, text in zip(("%h", "%n", "%d"), (host, *host.partition(".")[::2]), strict=True):
        name = name.replace(mark, text)
    limits = {"task_time_limit": given.time_limit, "task_soft_time_limit": given.soft_time_limit}
    settings = {key: value for key, value in limits.items() if value}
    if given.include:
        settings["include"] = [*app.conf.include, *given.include]
    options = {"settings": settings, "loglevel": given.loglevel, "logfile": given.logfile}
    _startup.load(app, options)
    app._announce()
    for flag in given.idle or ():
        _current.say_once(f"the flag {flag} has no effect")
    count = given.concurrency or app.conf.worker_concurrency or len(os.sched_getaffinity(0))
    queues = [one for one in given.queues or queues_of(app) if one not in given.exclude_queues]
    if count < 1 or not queues:
        raise exceptions.ImproperlyConfigured("a worker needs at least one process and one queue")
    registrations_of(app, queues)  # to find bad rate limits here, and not in each runner
    options |= {"app": given.app, "name": name, "queues": queues, "path": sys.path[:1]}
    options |= {
        "concurrency": 1 if given.pool == "solo" else count,
        "memory_limit": given.memory_limit,
    }
    beat = [sys.executable, "-m", "tessera.celery", "-A", given.app, "beat", "-l", given.loglevel]
    for flag, value in (("-s", given.schedule), ("-f", given.logfile)):
        beat += [flag, value] if value else []
    with _pid_file(given.pidfile):
        return Supervisor(app, options).run(beat if given.beat else None)


def _beat(app: Any, given: Any) -> int:
    _startup.load(app, {"settings": {}, "loglevel": given.loglevel, "logfile": given.logfile})
    beat, stop = Beat(app, given.schedule or app.conf.beat_schedule_filename), threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *unused: stop.set())
    with _pid_file(given.pidfile):
        beat.run(stop)
    return 0


def _inspect(app: Any, given: Any) -> int:
    inspect = app.control.inspect(getattr(given, "destination", None))
    answers = getattr(inspect, getattr(given, "what", "ping"))()
    if answers is None:
        raise exceptions.OperationalError("no worker is online")
    for name, answer in answers.items():
        details = f"\n{json.dumps(answer, indent=4)}" if given.command == "inspect" else ""
        print(f"->  {name}: OK{details}")
    noun = "nodes" if len(answers) > 1 else "node"
    print(f"\n{len(answers)} {noun} online.")
    return 0


def _purge(app: Any, given: Any) -> int:
    queues = given.queues or queues_of(app)
    question = f"Drop all tasks that are waiting in {', '.join(queues)}? [y/N] "
    if not given.force and input(question).lower() not in ("y", "yes"):
        return 1
    print(f"Purged {app.control.purge(queues)} messages from {len(queues)} queues.")
    return 0


def _control(app: Any, given: Any) -> int:
    if given.what == "terminate":
        app.control.terminate(given.words[1:], *given.words[:1])
    elif given.what == "revoke":
        app.control.revoke(given.words)
    else:
        raise exceptions.NotSupported(f"control {given.what}")
    return 0


def _call(app: Any, given: Any) -> int:
    options = {"countdown": given.countdown, "queue": given.queue}
    print(app.send_task(given.name, given.args, given.kwargs, **options).id)
    return 0


def _result(app: Any, given: Any) -> int:
    print(app.AsyncResult(given.id).get())
    return 0


COMMANDS = {
    "worker": _worker,
    "beat": _beat,
    "status": _inspect,
    "inspect": _inspect,
    "purge": _purge,
    "control": _control,
    "call": _call,
    "result": _result,
}


def main(words: list[str], app: Any = None) -> int:
    """Run a command line. With `app`, the main program is the module of the application."""
    parser = _parser()
    given = parser.parse_args(words)
    if given.workdir:
        os.chdir(given.workdir)
    if given.scheduler_file:
        os.environ["TESSERA_SCHEDULER"] = given.scheduler_file
    if app is not None and not given.app:
        given.app = SCRIPT + os.path.abspath(sys.argv[0])
    if not given.app:
        parser.error("the option -A is needed")
    try:
        if given.command in LACKING:
            raise exceptions.NotSupported(f"the command {given.command}")
        app = app or find_app(given.app)
        if given.broker:
            app.conf.broker_url = given.broker
        return COMMANDS[given.command](app, given)
    except ModuleNotFoundError as error:
        if not given.app.startswith(str(error.name)):
            raise
        parser.error(f"cannot load the application {given.app}: {error}")
    except (exceptions.CeleryError, exceptions.NotSupported, ConnectionError, EOFError) as error:
        print(f"tessera: {error}", file=sys.stderr)
    return 1
