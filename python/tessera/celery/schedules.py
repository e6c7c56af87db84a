# SPDX-License-Identifier: Apache-2.0
"""Schedules for periodic tasks, as in `celery.schedules`."""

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
    """The result of `is_due`.

    Attributes
    ----------
    is_due : bool
        Whether the task should run now.
    next : float
        The seconds until the schedule should be checked again.
    """

    is_due: bool
    next: float  # seconds until it has to be asked again


class BaseSchedule:
    """The base class of schedules. A subclass defines `is_due`.

    Parameters
    ----------
    nowfun : callable, optional
        A function that returns the current time. The default is the application's `now`.
    app : Celery, optional
        The application. The default is the current one.
    """

    def __init__(self, nowfun: Any = None, app: Any = None) -> None:
        self.nowfun, self._app = nowfun, app

    @property
    def app(self) -> Any:
        """The application that the schedule belongs to."""
        return self._app or _current.app()

    def now(self) -> datetime.datetime:
        """Return the current time.

        Returns
        -------
        datetime
            The result of `nowfun`, or the time in the application's time zone.
        """
        return (self.nowfun or self.app.now)()  # type: ignore[no-any-return]

    def _next_after(self, moment: datetime.datetime) -> float:
        """Return the timestamp of the first run after `moment`."""
        raise NotImplementedError

    def remaining_estimate(self, last_run_at: datetime.datetime) -> datetime.timedelta:
        """Return the time until the next run.

        Parameters
        ----------
        last_run_at : datetime
            When the task last ran.

        Returns
        -------
        timedelta
            The time, which is negative if the run is overdue.
        """
        return datetime.timedelta(seconds=self._next_after(last_run_at) - self.now().timestamp())

    def is_due(self, last_run_at: datetime.datetime) -> schedstate:
        """Check whether a task should run now.

        Parameters
        ----------
        last_run_at : datetime
            When the task last ran.

        Returns
        -------
        schedstate
            Whether it is due, and the seconds until its next run.
        """
        left = self.remaining_estimate(last_run_at).total_seconds()
        if left > 0:
            return schedstate(False, left)
        return schedstate(True, self.remaining_estimate(self.now()).total_seconds())


class schedule(BaseSchedule):
    """A schedule with a fixed interval.

    Parameters
    ----------
    run_every : float or timedelta, default None
        The interval, in seconds if it is a number. It is required and must be positive.
    relative : bool, default False
        Whether to round each run down to the full day, hour, minute or second, whichever is the
        largest unit within the interval.
    nowfun : callable, optional
        A function that returns the current time. The default is the application's `now`.
    app : Celery, optional
        The application. The default is the current one.
    """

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
        raise TypeError(f"crontab: a field must be an int, a str or an iterable, not {spec!r}")
    if not numbers or not numbers <= set(range(first, first + count)):
        raise ValueError(f"crontab: {spec!r} is not within {first} to {first + count - 1}")
    return numbers


class crontab(BaseSchedule):
    """A schedule for the minutes that match all five fields.

    Each field is a number, an iterable of numbers, or text in the syntax of cron, such as `"*/15"`,
    `"1,15"` or `"mon-fri"`. Times are in the application's time zone.

    Parameters
    ----------
    minute : int, str or iterable, default "*"
        The minutes, from 0 to 59.
    hour : int, str or iterable, default "*"
        The hours, from 0 to 23.
    day_of_week : int, str or iterable, default "*"
        The days of the week, from 0 (Sunday) to 6, or their names.
    day_of_month : int, str or iterable, default "*"
        The days of the month, from 1 to 31.
    month_of_year : int, str or iterable, default "*"
        The months, from 1 to 12, or their names.
    **options
        `nowfun` and `app`, as for `schedule`.

    Examples
    --------
    >>> from tessera.celery.schedules import crontab
    >>> sorted(crontab(minute="*/15", day_of_week="mon-fri").minute)
    [0, 15, 30, 45]
    """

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
        """Create a schedule from the five fields of a cron line.

        Parameters
        ----------
        crontab : str
            The minute, hour, day of the month, month and day of the week, separated by spaces.

        Returns
        -------
        crontab
            The schedule.
        """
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
    """Raise `NotSupported`, because Tessera has no solar schedules.

    Parameters
    ----------
    *args
        Not used.
    **kwargs
        Not used.
    """
    raise NotSupported("solar schedules")


def maybe_schedule(given: Any, relative: bool = False, app: Any = None) -> Any:
    """Convert an interval to a schedule.

    Parameters
    ----------
    given : float, timedelta or BaseSchedule
        An interval, in seconds if it is a number, or a schedule.
    relative : bool, default False
        Whether to round each run down to the full day, hour, minute or second, whichever is the
        largest unit within the interval.
    app : Celery, optional
        The application. The default is the current one.

    Returns
    -------
    BaseSchedule
        A new `schedule`, or `given` if that is a schedule already.
    """
    if isinstance(given, (int, float, datetime.timedelta)):
        return schedule(given, relative, app=app)
    given._app = app or given._app
    return given
