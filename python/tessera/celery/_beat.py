# SPDX-License-Identifier: Apache-2.0
"""Sends the periodic tasks of an application when they are due."""

import datetime
import json
import logging
import os
import pathlib
import threading
from collections.abc import Mapping
from typing import Any

from tessera.celery import exceptions, schedules, signals

logger = logging.getLogger("celery.beat")

SLEEP_SECONDS_MAX = 300
RETRY_SECONDS = 1.0


class Entry:
    def __init__(self, app: Any, name: str, given: Mapping[str, Any]) -> None:
        known = {"task", "schedule", "args", "kwargs", "options", "relative"}
        if given.keys() - known or not given.keys() >= {"task", "schedule"}:
            raise exceptions.ImproperlyConfigured(
                f"the entry {name!r} of beat_schedule needs task and schedule, and may have args, "
                "kwargs, options and relative"
            )
        self.name, self.last_run_at = name, app.now()
        self.schedule = schedules.maybe_schedule(
            given["schedule"], given.get("relative", False), app
        )
        parts = (given.get(key) for key in ("args", "kwargs", "options"))
        self.signature = app.signature(given["task"], *parts)


class Beat:
    """The file `path` + ".json" keeps the time of each entry's last run, across restarts."""

    def __init__(self, app: Any, path: str) -> None:
        self._app, self._path = app, pathlib.Path(f"{path}.json")
        self.entries = [Entry(app, *item) for item in app.conf.beat_schedule.items()]
        try:
            stored = json.loads(self._path.read_text())["last_runs"]
            times = {name: datetime.datetime.fromisoformat(text) for name, text in stored.items()}
        except FileNotFoundError:
            times = {}
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            logger.warning("beat: %s is damaged and will be replaced: %r", self._path, error)
            times = {}
        for entry in self.entries:
            entry.last_run_at = times.get(entry.name, entry.last_run_at)
        self._save()

    def _save(self) -> None:
        times = {entry.name: entry.last_run_at.isoformat() for entry in self.entries}
        partial = self._path.with_name(f"{self._path.name}.{os.getpid()}.partial")
        partial.write_text(json.dumps({"version": 1, "last_runs": times}))
        partial.replace(self._path)

    def _send(self, entry: Entry) -> bool:
        """Return False if the entry has to be tried again."""
        logger.info("Scheduler: Sending due task %s (%s)", entry.name, entry.signature.task)
        try:
            entry.signature.apply_async()
        except exceptions.OperationalError as error:
            logger.error("beat: %s has to wait: %s", entry.name, error)
            return False
        except Exception:
            logger.exception("beat: %s cannot be sent", entry.name)
        return True

    def tick(self) -> float:
        """Send what is due, and return the seconds until the next look."""
        pauses: list[float] = [self._app.conf.beat_max_loop_interval or SLEEP_SECONDS_MAX]
        for entry in self.entries:
            is_due, pause = entry.schedule.is_due(entry.last_run_at)
            if is_due and self._send(entry):
                entry.last_run_at = self._app.now()
                self._save()
            elif is_due:
                pause = RETRY_SECONDS
            pauses.append(pause)
        return min(pauses)

    def run(self, stop: threading.Event) -> None:
        signals.beat_init.send(self)
        while not stop.wait(self.tick()):
            pass
