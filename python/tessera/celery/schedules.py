# SPDX-License-Identifier: Apache-2.0
"""When periodic tasks are due: at intervals, or at times of a calendar."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterable
from typing import Any, NamedTuple

from tessera.celery import _current
from tessera.celery.exceptions import NotSupported

DAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
DAYS_SEARCHED = 41 * 366  # February 29 has been each day of the week by then


class schedstate(NamedTuple):
    is_due: bool
    next: float  # seconds until it has to be asked again


class BaseSchedule:
    """A subclass defines `is_due`, or `_next_after`."""

    def __init__(self, nowfun: Any = None, app: Any = None) -> None:
        self.nowfun, self._app = nowfun, app

    @property
    def app(self) -> Any:
        return self._app or _current.app()

    def now(self) -> datetime.datetime:
        return (self.nowfun or self.app.now)()  # type: ignore[no-any-return]

    def _next_after(self, moment: datetime.datetime) -> float:
        """Return the timestamp of the first run after `moment`."""
        raise NotImplementedError

    def remaining_estimate(self, last_run_at: datetime.datetime) -> datetime.timedelta:
        return datetime.timedelta(seconds=self._next_after(last_run_at) - self.now().timestamp())

    def is_due(self, last_run_at: datetime.datetime) -> schedstate:
        """Whether a task that last ran at this time is due, and the seconds to its next run."""
        left = self.remaining_estimate(last_run_at).total_seconds()
        if left > 0:
            return schedstate(False, left)
        return schedstate(True, self.remaining_estimate(self.now()).total_seconds())


class schedule(BaseSchedule):
    """A run every `run_every` seconds. With `relative`, on the full day, hour, minute or second."""

    def __init__(
        self, run_every: Any = None, relative: bool = False, nowfun: Any = None, app: Any = None
    ) -> None:
        super().__init__(nowfun, app)
        is_span = isinstance(run_every, datetime.timedelta)
        self.run_every = run_every if is_span else datetime.timedelta(seconds=run_every)
        self.seconds, self.relative = self.run_every.total_seconds(), relative
        if self.seconds <= 0:
            raise ValueError(f"a task cannot run every {self.seconds} seconds")

    def _next_after(self, moment: datetime.datetime) -> float:
        due = moment.timestamp() + self.seconds
        unit = next((one for one in (86400, 3600, 60, 1) if self.seconds >= one), None)
        if not self.relative or unit is None:
            return float(due)
        offset = (moment.utcoffset() or datetime.timedelta()).total_seconds()
        return float(due - (due + offset) % unit)

    def __repr__(self) -> str:
        return f"<freq: every {self.seconds:g} seconds>"


def _part(text: str, first: int, count: int, names: tuple[str, ...]) -> list[int]:
    """Return the numbers of "*", "5", "mon-fri" or "*/15". A range may wrap around."""

    def number(word: str) -> int:
        return names.index(word[:3]) + first if word[:3] in names else int(word)

    if (found := re.fullmatch(r"(?:\*|(\w+)(?:-(\w+))?)(?:/([1-9]\d*))?", text)) is None:
        raise ValueError(f"crontab: cannot read {text!r}")
    if found[1] and found[3] and not found[2]:
        raise ValueError(f"crontab: a step needs a range, in {text!r}")
    start = number(found[1]) if found[1] else first
    end = number(found[2] or found[1]) if found[1] else first + count - 1
    wrapped = [*range(start, first + count), *range(first, end + 1)]
    return (list(range(start, end + 1)) if start <= end else wrapped)[:: int(found[3] or 1)]


def _field(spec: Any, first: int, count: int, names: tuple[str, ...] = ()) -> set[int]:
    if isinstance(spec, str):
        parts = (_part(text.strip(), first, count, names) for text in spec.lower().split(","))
        numbers = {number for part in parts for number in part}
    elif isinstance(spec, (int, Iterable)):
        numbers = {spec} if isinstance(spec, int) else set(spec)
    else:
        raise TypeError(f"crontab: a field is an int, a str or an iterable, not {spec!r}")
    if not numbers or not numbers <= set(range(first, first + count)):
        raise ValueError(f"crontab: {spec!r} is not within {first} to {first + count - 1}")
    return numbers


class crontab(BaseSchedule):
    """Runs at the minutes that match all five fields, in the application's time zone."""

    def __init__(
        self,
        minute: Any = "*",
        hour: Any = "*",
        day_of_week: Any = "*",
        day_of_month: Any = "*",
        month_of_year: Any = "*",
        **options: Any,
    ) -> None:
        super().__init__(**options)
        self._given = minute, hour, day_of_month, month_of_year, day_of_week
        self.minute, self.hour = _field(minute, 0, 60), _field(hour, 0, 24)
        self.day_of_week, self.day_of_month = (
            _field(day_of_week, 0, 7, DAYS),
            _field(day_of_month, 1, 31),
        )
        self.month_of_year = _field(month_of_year, 1, 12, MONTHS)

    @classmethod
    def from_string(cls, crontab: str) -> crontab:
        """Read the five fields of a line of cron."""
        minute, hour, day, month, weekday = crontab.split()
        return cls(minute, hour, weekday, day, month)

    def _has_day(self, day: datetime.date) -> bool:
        is_date = day.month in self.month_of_year and day.day in self.day_of_month
        return is_date and day.isoweekday() % 7 in self.day_of_week

    def _next_after(self, moment: datetime.datetime) -> float:
        zone = self.now().tzinfo
        first = moment.astimezone(zone).date()
        times = [
            datetime.time(h, m, tzinfo=zone) for h in sorted(self.hour) for m in sorted(self.minute)
        ]
        for day in (first + datetime.timedelta(days) for days in range(DAYS_SEARCHED)):
            if self._has_day(day):
                runs = [datetime.datetime.combine(day, one) for one in times]
                if len(self.hour) == 24:  # then the hour that autumn repeats has its runs too
                    runs += [run.replace(fold=1) for run in runs]
                if later := [
                    run.timestamp() for run in runs if run.timestamp() > moment.timestamp()
                ]:
                    return min(later)
        raise ValueError(f"{self!r} matches no day")

    def __eq__(self, other: object) -> bool:
        fields = ("minute", "hour", "day_of_week", "day_of_month", "month_of_year")
        return all(getattr(self, name) == getattr(other, name, None) for name in fields)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"<crontab: {' '.join(map(str, self._given))} (m/h/dM/MY/d)>"


def solar(*args: Any, **kwargs: Any) -> None:
    raise NotSupported("solar schedules")


def maybe_schedule(given: Any, relative: bool = False, app: Any = None) -> Any:
    """Return a number of seconds or a timedelta as a schedule."""
    if isinstance(given, (int, float, datetime.timedelta)):
        return schedule(given, relative, app=app)
    given._app = app or given._app
    return given
