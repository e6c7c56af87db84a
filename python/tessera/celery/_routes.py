# SPDX-License-Identifier: Apache-2.0
"""Which queue a call goes to. A task in a queue is the function "task@queue" of the scheduler."""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Iterator, Mapping
from typing import Any

from tessera.celery._settings import imported
from tessera.celery.exceptions import NotSupported, QueueNotFound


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
    listed = routes if isinstance(routes, (list, tuple)) else [routes] if routes else []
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
    if not conf.task_create_missing_queues and name not in (*known, conf.task_default_queue):
        raise QueueNotFound(f"Queue {name!r} missing from task_queues")
    return name
