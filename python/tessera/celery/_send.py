# SPDX-License-Identifier: Apache-2.0
"""Turns a call with Celery's options into a task of the queue.

What only the worker needs travels in a *header*: a dict under the keyword "". A call without
options has none. Its "feed" is the result that the task waits for: a ticket, or a list for a group.
A task in a queue is the function "task@queue" of the scheduler.

The queue FUNCTIONS stands for the functions that workers offer under their bare names, such as
tasks in C. They take no header, and return no envelope.
"""

import datetime
import fnmatch
import math
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from tessera._runtime import tickets
from tessera.celery import _content, _ids, signals
from tessera.celery._current import local, say_once
from tessera.celery._settings import imported
from tessera.celery.exceptions import EncodeError, NotSupported, OperationalError, QueueNotFound
from tessera.celery.result import AsyncResult, ResultSet

FUNCTIONS = "tessera.functions"


def milliseconds(seconds: float) -> int:
    if not 0 <= 1000 * seconds <= tickets.UINT32_MAX:
        raise ValueError(f"a duration must be from 0 seconds to 49 days, not {seconds} seconds")
    return math.ceil(1000 * seconds)


def function_name(task: str, queue: str) -> str:
    return f"{task}@{queue}"


def declared(conf: Any) -> dict[str, Any]:
    """Return the routing keys of `task_queues` by the names of the queues."""
    queues = conf.task_queues or ()
    if isinstance(queues, Mapping):
        return {name: (one or {}).get("routing_key", name) for name, one in queues.items()}
    for one in queues:
        if type(one).__name__ == "Broadcast":
            raise NotSupported("broadcast queues")
    return {getattr(one, "name", one): getattr(one, "routing_key", one) for one in queues}


def _routers(routes: Any) -> list[Any]:
    routes = routes or []
    listed = routes if isinstance(routes, (list, tuple)) else [routes]
    return [dict(one) if isinstance(one, (list, tuple)) else imported(one) for one in listed]


def is_static(conf: Any) -> bool:
    """Whether a route depends on nothing but the name of the task."""
    return all(isinstance(router, Mapping) for router in _routers(conf.task_routes))


def _matches(table: Mapping[Any, Any], name: str) -> Iterator[Any]:
    if name in table:
        yield table[name]
    for pattern, route in table.items():
        is_regular = isinstance(pattern, re.Pattern)
        if pattern.match(name) if is_regular else fnmatch.fnmatchcase(name, pattern):
            yield route


def route_of(conf: Any, name: str, call: tuple[Any, ...], task: Any) -> dict[str, Any]:
    """Return the options that `task_routes` has for a call: its args, kwargs and options."""
    for router in _routers(conf.task_routes):
        if isinstance(router, Mapping):
            route = next(_matches(router, name), None)
        elif hasattr(router, "route_for_task"):
            instance = router() if isinstance(router, type) else router
            route = instance.route_for_task(name, *call[:2])
        else:
            route = router(name, *call, task=task)
        if route is not None:
            return {"queue": route} if isinstance(route, str) else dict(route)
    return {}


def take_queue(conf: Any, options: dict[str, Any]) -> str:
    """Remove the options that choose a queue, and return its name."""
    queue, key = options.pop("queue", None), options.pop("routing_key", None)
    exchange, known = options.pop("exchange", None), declared(conf)
    if queue is None and key is not None:
        queue = next((name for name, one in known.items() if key in (one, name)), None)
        if queue is None and (known or exchange):
            raise NotSupported(f"exchanges, and no queue has exactly the routing key {key!r}")
    elif queue is None and exchange:
        raise NotSupported("exchanges: name a queue")
    name = str(getattr(queue, "name", queue) or key or conf.task_default_queue)
    is_known = name in (*known, conf.task_default_queue, FUNCTIONS)
    if not is_known and not conf.task_create_missing_queues:
        raise QueueNotFound(f"Queue {name!r} missing from task_queues")
    return name


def usual_queue(task: Any) -> str:
    """Return the queue of a task's calls, without asking routers that look at the arguments."""
    conf = task.app.conf
    own = {key: value for key in OF_QUEUES if (value := getattr(task, key, None)) is not None}
    route = route_of(conf, task.name, (), task) if is_static(conf) else {}
    return take_queue(conf, route | own)


ERRBACK_TASK = "celery.errback"
RELAY_TASK = "celery.relay"

# The worker decides about retries, and any time limit is final.
FLAGS = tickets.FINAL_LIMIT | tickets.HARD_LIMIT | tickets.CONFIRM

# Attributes of a task that are the defaults of its calls.
OF_QUEUES = ("queue", "routing_key", "exchange")
OF_TASKS = (
    *OF_QUEUES,
    "priority",
    "expires",
    "serializer",
    "time_limit",
    "soft_time_limit",
)
# Options that the header carries as they are.
CARRIED = (
    "time_limit",
    "soft_time_limit",
    "priority",
    "shadow",
    "retries",
    "parent_id",
    "root_id",
    "group_id",
    "group_index",
    "is_fed",
    "is_input",
    "headers",
    "ignore_result",
    "next",
    "body",
)
# Options that only a worker of Celery can carry out.
NOT_FOR_FUNCTIONS = ("expires", "headers", "link", "link_error", "soft_time_limit")


def timestamp(moment: Any) -> float:
    """As in Celery, a datetime without a time zone is in UTC."""
    if isinstance(moment, str):
        moment = datetime.datetime.fromisoformat(moment)
    aware = moment if moment.tzinfo else moment.replace(tzinfo=datetime.UTC)
    return float(aware.timestamp())


def listed(links: Any) -> list[Any]:
    if isinstance(links, (list, tuple)):
        return list(links)
    return [links] if links else []


def _tickets_of(feed: Any) -> Any:
    return [_tickets_of(one) for one in feed] if isinstance(feed, ResultSet) else feed._ticket()


def _ids_of(feed: Any) -> Any:
    return [_ids_of(one) for one in feed] if isinstance(feed, ResultSet) else feed._name


def _take_times(options: dict[str, Any], header: dict[str, Any]) -> None:
    countdown, eta = options.pop("countdown", None), options.pop("eta", None)
    expires = options.pop("expires", None)
    if countdown and "feed" in header:
        header["countdown"] = countdown
    elif countdown or eta:
        header["eta"] = time.time() + countdown if countdown else timestamp(eta)
    if not isinstance(expires, (int, float, type(None))):
        header["expires"] = timestamp(expires)
    elif expires is not None and "feed" in header:
        say_once(
            "`expires` in seconds has no effect on a task that follows another; use a datetime"
        )
    elif expires is not None:
        header["expires"] = time.time() + expires


def _take_header(options: dict[str, Any]) -> dict[str, Any]:
    header = {key: options.pop(key) for key in CARRIED if key in options}
    for key in ("link", "link_error"):
        if links := listed(options.pop(key, None)):
            header[key] = _content.as_json(links)
    if (feed := options.pop("feed", None)) is not None:
        header["feed"] = _tickets_of(feed)
        header["is_marked"] = True  # the envelopes in the feed have _outcome.MARK
        if isinstance(feed, ResultSet):
            header["feed_ids"] = _ids_of(feed)
            if feed.parent is not None and ("link_error" in header or not feed.results):
                header["before"] = _tickets_of(feed.parent)
    _take_times(options, header)
    if header.get("soft_time_limit", -math.inf) > header.get("time_limit", math.inf):
        raise ValueError("soft_time_limit must be less than or equal to time_limit")
    return header


def queue_options(app: Any, header: Mapping[str, Any], is_kept: bool) -> tickets.Options:
    """Return the options of the queue for a task with this header."""
    flags = FLAGS | (tickets.DETACHED if is_kept else 0)
    start = max(0, header.get("countdown") or header.get("eta") or 0)
    flags |= tickets.AFTER_INPUTS if "countdown" in header else 0
    flags |= tickets.ANY_OUTCOME if "feed_ids" in header or "watched" in header else 0
    priority = int(header.get("priority", 0))
    if priority and str(app.conf.broker_url).startswith(("redis", "sentinel")):
        priority = -priority  # with Redis, 0 is the highest
    start_ms = min(math.ceil(1000 * start), tickets.START_MS_MAX)
    limit_ms = milliseconds(header.get("time_limit", 0))
    retries, first_ms, most_ms = header.get("retrying", (tickets.UINT32_MAX, 0, 0))
    return priority, retries, first_ms, most_ms, limit_ms, start_ms | flags


def call(
    app: Any, function: str, args: Sequence[Any], kwargs: Any, options: Any, number: int = 0
) -> AsyncResult:
    """Submit to the queue, and return the result."""
    result = AsyncResult.__new__(AsyncResult)
    result.app, result._is_confirmed, result._may_be_old = app, False, False
    result._number = number = number or _ids.new_number()
    try:
        result._home = home = tickets.session()
        result._handle = tickets.call(home, function, args, kwargs, options, number)
    except ConnectionError as error:
        raise OperationalError(f"{error}; `tessera -A APP worker` starts a scheduler") from error
    except TypeError as error:
        raise EncodeError(f"{function.rpartition('@')[0]}: {error}") from error
    return result


def _gives_bare_values(feed: Any) -> bool:
    if isinstance(feed, ResultSet):
        return bool(feed.results) and all(map(_gives_bare_values, feed))
    return bool(feed._is_bare)


def _take_for_function(options: dict[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the header of a call in the queue FUNCTIONS. It never reaches the function."""
    refused = [key for key in NOT_FOR_FUNCTIONS if options.get(key)]
    if refused or options.get("serializer") == "pickle":
        raise NotSupported(f"{', '.join(refused) or 'pickle'} in the queue {FUNCTIONS}")
    options["serializer"] = "json"
    # None means no limit, but resolved() drops it.
    count = options.pop("max_retries", given.get("max_retries", 0))
    delay, backoff = options.pop("default_retry_delay", 1), options.pop("retry_backoff", False)
    most = milliseconds(options.pop("retry_backoff_max", 600) if backoff else delay)
    retrying = tickets.retry_count(count), min(milliseconds(backoff or delay), most), most
    is_direct = "feed" not in options or (
        "is_fed" in options and _gives_bare_values(options["feed"])
    )
    return _take_header(options) | {"retrying": retrying, "is_direct": is_direct}


def _submit_function(
    app: Any, name: str, message: tuple[Any, Any, dict[str, Any]], is_kept: bool, number: int
) -> AsyncResult:
    """Submit a call in the queue FUNCTIONS.

    A function can neither open an envelope nor wait for a result that it does not take. In those
    cases, RELAY_TASK waits for the feed on a worker of Celery, and then calls the function.
    """
    args, kwargs, header = message
    if header.pop("is_direct"):
        header.pop("feed_ids", None)
        args = [header["feed"], *args] if "feed" in header else args
        queued = _ids.of_function(number := number or _ids.new_number())
        result = call(app, name, args, kwargs, queue_options(app, header, is_kept), queued)
        result._number, result._followed, result._is_bare = number, queued, True
        return result
    own = {"priority": header.get("priority", 0)}
    for key in header.keys() & {"retrying", "time_limit"}:
        own[key] = header.pop(key)
    header["function"] = name, queue_options(app, own, is_kept)
    return submit(app, RELAY_TASK, app.conf.task_default_queue, message, number)


def relay(task: Any, /, *args: Any, **kwargs: Any) -> None:
    """The body of RELAY_TASK. The function's result takes the place of its own."""
    name, options = task.request._header["function"]
    task.request._forward = call(task.app, name, args, kwargs, options)


def submit(
    app: Any, name: str, queue: str, message: tuple[Any, Any, dict[str, Any]], number: int = 0
) -> AsyncResult:
    """Submit the args, kwargs and header of a task.

    A task that is killed cannot call its error callbacks, so another task watches its outcome.
    """
    args, kwargs, header = message
    is_kept = not header.get("ignore_result") or header.get("is_input", False)
    if queue == FUNCTIONS:
        return _submit_function(app, name, message, is_kept, number)
    options = queue_options(app, header, is_kept)
    keywords = {**kwargs, "": header} if header else kwargs
    result = call(app, function_name(name, queue), args, keywords, options, number)
    if "link_error" in header:
        watch = {"watched": result._ticket(), "link_error": header["link_error"]}
        watch |= {"id": header.get("id", result._name), "task": name, "before": header.get("feed")}
        function = function_name(ERRBACK_TASK, queue)
        call(app, function, (), {"": watch}, queue_options(app, watch, False))
    return result


def resolved(
    app: Any, name: str, task: Any, call: tuple[Any, Any], given: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the options of a call: those given, else the task's, else those of its route."""
    options: dict[str, Any] = {key: getattr(task, key, None) for key in OF_TASKS}
    options["ignore_result"] = getattr(task, "_hides_errors", False) or None
    options = {key: value for key, value in (*options.items(), *given.items()) if value is not None}
    route = route_of(app.conf, options.pop("route_name", name), (*call, options), task)
    options = route | options
    if (parent := local.served) is not None:
        options = {"parent_id": parent.id, "root_id": parent.root_id} | options
        if app.conf.task_inherit_parent_priority and "priority" in parent._header:
            options.setdefault("priority", parent._header["priority"])
    return options


def _take_number(app: Any, options: dict[str, Any], header: dict[str, Any]) -> int:
    """A task that replaces another has that one's id as an alias, and a number of its own."""
    alias, given = options.pop("alias", None), options.pop("task_id", None)
    if alias is not None:
        header["id"] = alias
    if given is None or alias is not None:
        return _ids.new_number()
    AsyncResult(str(given), app=app)._vacate()
    number = _ids.number_of(str(given))
    if _ids.text_of(number) != given:
        header["id"] = str(given)
    return number


def send(
    app: Any, name: str, task: Any, args: Any, kwargs: Any, given: Mapping[str, Any]
) -> AsyncResult:
    """Call the task `name`, whose object is `task` if this process has one."""
    if not isinstance(args, (list, tuple)) or not isinstance(kwargs, Mapping):
        raise TypeError(f"{name}: args must be a list or a tuple, and kwargs a mapping")
    app.finalize()
    app._announce()
    options = resolved(app, name, task, (args, kwargs), given)
    queue = take_queue(app.conf, options)
    header = _take_for_function(options, given) if queue == FUNCTIONS else _take_header(options)
    number = _take_number(app, options, header)
    serializer = options.pop("serializer", app.conf.task_serializer)
    is_child = options.pop("add_to_parent", True)
    if serializer not in ("json", "pickle"):
        options[f"serializer={serializer!r}"] = None
    for key in options:
        say_once(f"the option {key} has no effect")
    own = {"id": header.get("id") or _ids.text_of(number), "task": name}
    told = {"body": (args, kwargs, {}), "exchange": "", "routing_key": queue}
    headers = dict(header.pop("headers", ())) | own
    signals.before_task_publish.send(name, headers=headers, properties={}, **told)
    if extra := {key: value for key, value in headers.items() if key not in own}:
        header["headers"] = _content.as_json(extra)
    if serializer == "pickle":
        header["pickled"], args, kwargs = _content.pickled((args, kwargs)), (), {}
    args, kwargs = _content.as_json((args, kwargs))
    result = submit(app, name, queue, (args, kwargs, header), number)
    result._id = None if given.get("alias") else own["id"]
    result.ignored = bool(header.get("ignore_result", task is not None and task.ignore_result))
    signals.after_task_publish.send(name, headers=headers, **told)
    if is_child and local.served is not None and local.served._task.trail:
        local.served.children.append(result)
    return result


def plan_of(task: Any) -> tuple[Any, ...] | None:
    """Return what all calls of `task` without options have in common, unless those need a header.

    That is the application, the name and the options for the queue, and the usual `send_task`.
    """
    app, conf = task.app, task.app.conf
    app.finalize()
    is_watched = signals.before_task_publish.receivers or signals.after_task_publish.receivers
    if conf.task_always_eager or is_watched or not is_static(conf):
        return None
    options = resolved(app, task.name, task, ((), {}), {})
    queue = take_queue(conf, options)
    if options != {"serializer": "json"} or task.ignore_result or queue == FUNCTIONS:
        return None
    function = function_name(task.name, queue)
    app._announce()
    is_usual = getattr(app.send_task, "__module__", None) == "tessera.celery._app"
    return (app, function, queue_options(app, {}, True), app.send_task) if is_usual else None
