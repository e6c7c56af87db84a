# SPDX-License-Identifier: Apache-2.0
"""The configuration of an application: `app.conf`."""

import datetime
import importlib
import os
from collections.abc import Callable, Iterator, Mapping, MutableMapping
from typing import Any

from tessera.celery import _current

# The settings that have an effect.
DEFAULTS: dict[str, Any] = {
    "accept_content": ("json",),
    "beat_max_loop_interval": 0,
    "beat_schedule": {},
    "beat_schedule_filename": "celerybeat-schedule",
    "broker_url": None,
    "enable_utc": True,
    "imports": (),
    "include": (),
    "result_accept_content": None,
    "result_backend": None,
    "result_expires": datetime.timedelta(days=1),
    "result_serializer": "json",
    "task_acks_late": True,
    "task_always_eager": False,
    "task_annotations": None,
    "task_create_missing_queues": True,
    "task_default_priority": None,
    "task_default_queue": "celery",
    "task_default_rate_limit": None,
    "task_eager_propagates": False,
    "task_ignore_result": False,
    "task_inherit_parent_priority": False,
    "task_queues": None,
    "task_reject_on_worker_lost": True,
    "task_routes": None,
    "task_serializer": "json",
    "task_soft_time_limit": None,
    "task_store_errors_even_if_ignored": False,
    "task_time_limit": None,
    "task_track_started": False,
    "timezone": None,
    "worker_concurrency": None,
    "worker_disable_rate_limits": False,
    "worker_hijack_root_logger": True,
    "worker_log_format": "[%(asctime)s: %(levelname)s/%(processName)s] %(message)s",
    "worker_task_log_format": (
        "[%(asctime)s: %(levelname)s/%(processName)s] %(task_name)s[%(task_id)s]: %(message)s"
    ),
}
# Those of them that only take some values.
VALUES = {
    "result_serializer": ("json", "pickle"),
    "task_acks_late": (True,),
    "task_reject_on_worker_lost": (True,),
    "task_serializer": ("json", "pickle"),
}
# Other keys that begin so are Celery's, and the rest are the application's own.
PREFIXES = (
    "beat_",
    "broker_",
    "cache_",
    "cassandra_",
    "control_",
    "database_",
    "event_",
    "mongodb_",
    "redis_",
    "result_",
    "s3_",
    "security_",
    "task_",
    "worker_",
    "BROKER_",
    "CELERY_",
    "CELERYBEAT_",
    "CELERYD_",
)
VARIABLES = {"broker_url": "CELERY_BROKER_URL", "result_backend": "CELERY_RESULT_BACKEND"}


def _new_name(key: str) -> str:
    """Translate an upper-case name of Celery 3, such as CELERY_ALWAYS_EAGER."""
    if not key.isupper() or not key.startswith(PREFIXES):
        return key
    head, _, rest = key.lower().partition("_")
    group = {"celerybeat": "beat", "celeryd": "worker", "celery": "task"}.get(head, head)
    names = (f"{group}_{rest}", rest, rest.removeprefix("task_"))
    return next((name for name in names if name in DEFAULTS), key)


def imported(name: Any) -> Any:
    """Return what "module", "module:attribute" or "module.attribute" names. Objects pass."""
    if not isinstance(name, str):
        return name
    module, _, attribute = name.partition(":")
    try:
        found = importlib.import_module(module)
    except ModuleNotFoundError as error:
        if attribute or error.name != module or "." not in module:
            raise
        module, _, attribute = module.rpartition(".")
        found = importlib.import_module(module)
    for part in filter(None, attribute.split(".")):
        found = getattr(found, part)
    return found


def entries_of(source: Any, namespace: str | None) -> dict[str, Any]:
    """Return the settings of a mapping, a module or another object."""
    is_mapping = isinstance(source, Mapping)
    keys = [key for key in (source if is_mapping else dir(source)) if not key.startswith("_")]
    prefix = f"{namespace.lower()}_" if namespace else None
    found = {}
    for key in keys:
        if prefix is not None and key.lower().startswith(prefix):
            name = key.lower().removeprefix(prefix)
            name = name if name in DEFAULTS or _new_name(key) == key else _new_name(key)
        elif prefix is None or key in DEFAULTS:
            name = _new_name(key)
        else:
            continue
        found[name] = source[key] if is_mapping else getattr(source, key)
    if "TIME_ZONE" in keys and not is_mapping:  # of Django
        found.setdefault("timezone", source.TIME_ZONE)
    return found


class Settings(MutableMapping[str, Any]):
    """Settings as keys and as attributes. Those that were assigned override those of a source."""

    def __init__(self, load: Callable[[], None]) -> None:
        defaults: dict[str, Any] = DEFAULTS | {"beat_schedule": {}}
        vars(self).update(_load=load, _defaults=defaults, _loaded={}, _assigned={})

    def _given(self) -> dict[str, Any]:
        self._load()
        return {**self._loaded, **self._assigned}

    def __getitem__(self, key: str) -> Any:
        self._load()
        key = _new_name(key)
        if key in VARIABLES and os.environ.get(VARIABLES[key]):
            return os.environ[VARIABLES[key]]
        for layer in (self._assigned, self._loaded):
            if key in layer:
                return layer[key]
        return self._defaults[key]

    def __setitem__(self, key: str, value: Any) -> None:
        self._assigned[_new_name(key)] = value
        _current.plans.clear()

    def __delitem__(self, key: str) -> None:
        del self._assigned[_new_name(key)]
        _current.plans.clear()

    def __iter__(self) -> Iterator[str]:
        yield from self._defaults | self._given()

    def __len__(self) -> int:
        return len(self._defaults | self._given())

    def __getattr__(self, name: str) -> Any:
        try:
            if not name.startswith("_"):
                return self[name]
        except KeyError:
            pass
        raise AttributeError(f"there is no setting {name!r}")

    def __setattr__(self, name: str, value: Any) -> None:
        self[name] = value

    def __delattr__(self, name: str) -> None:
        del self[name]

    def unsupported(self) -> list[str]:
        """List the settings of Celery that were given but have no effect.

        Returns
        -------
        list of str
            Their names, with the value if only that value is unsupported.
        """
        return sorted(
            f"{key}={value!r}" if key in VALUES else key
            for key, value in self._given().items()
            if (key.startswith(PREFIXES) and key not in DEFAULTS)
            or value not in VALUES.get(key, [value])
        )
