# SPDX-License-Identifier: Apache-2.0
"""Types of the standard library that travel as a tag and a plain value, without pickle."""

import datetime
import decimal
import os
import pathlib
import uuid
import zoneinfo
from collections.abc import Callable
from typing import Any, NamedTuple


class Failure(NamedTuple):
    """What a task that accepts any outcome gets in place of the result of a failed task."""

    status: str
    text: str


def _moment(value: datetime.datetime | datetime.time) -> Any:
    """Return the ISO 8601 text, in a list with the zone and the fold if those add to it."""
    zone = getattr(value.tzinfo, "key", None)
    return [value.isoformat(), zone, value.fold] if zone or value.fold else value.isoformat()


def _moment_of(kind: Any) -> Callable[[Any], Any]:
    def read(plain: Any) -> Any:
        text, zone, fold = (plain, None, 0) if isinstance(plain, str) else plain
        value = kind.fromisoformat(text).replace(fold=fold)
        return value.replace(tzinfo=zoneinfo.ZoneInfo(zone)) if zone else value

    return read


def _path_of(kind: Any) -> Callable[[Any], Any]:
    return lambda plain: kind(os.fsdecode(plain))


# The tag, the type, and the conversions to and from the plain value. Tags are stored in journals.
TYPES: tuple[tuple[str, type, Callable[[Any], Any], Callable[[Any], Any]], ...] = (
    ("datetime", datetime.datetime, _moment, _moment_of(datetime.datetime)),
    ("time", datetime.time, _moment, _moment_of(datetime.time)),
    ("date", datetime.date, str, datetime.date.fromisoformat),
    (
        "timedelta",
        datetime.timedelta,
        lambda span: [span.days, span.seconds, span.microseconds],
        lambda parts: datetime.timedelta(*parts),
    ),
    ("decimal", decimal.Decimal, str, decimal.Decimal),
    ("uuid", uuid.UUID, str, uuid.UUID),
    ("set", set, list, set),
    ("frozenset", frozenset, list, frozenset),
    ("path", pathlib.PosixPath, os.fsencode, _path_of(pathlib.PosixPath)),
    ("posix path", pathlib.PurePosixPath, os.fsencode, _path_of(pathlib.PurePosixPath)),
    ("windows path", pathlib.PureWindowsPath, os.fsencode, _path_of(pathlib.PureWindowsPath)),
)
_WRITERS = {kind: (tag, write) for tag, kind, write, _ in TYPES}
_READERS = {tag: read for tag, _, _, read in TYPES}
_READERS["failure"] = lambda parts: Failure(parts[0], parts[1].decode(errors="replace"))


def tagged(value: Any) -> list[Any] | None:
    """Return the tag and the plain value, or None for any other type, including subclasses."""
    tag, write = _WRITERS.get(type(value), (None, str))
    return None if tag is None else [tag, write(value)]


def untagged(tag: Any, plain: Any) -> Any:
    """Return the value that `tagged` was given."""
    if not isinstance(tag, str) or tag not in _READERS:
        raise TypeError(f"a value has the unknown tag {tag!r}")
    return _READERS[tag](plain)
