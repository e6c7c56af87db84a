# SPDX-License-Identifier: Apache-2.0
"""The places where Tessera does the work of another library, and may leave it to that library.

A fast path either gives the library's result or *declines* with a reason, which `--report` prints.
In a reader or a writer, any other exception is a bug of Tessera or a change of the library. The work
is still left to the library then, but with a warning.

docs/reference/fast-paths.md describes each path.
"""

import contextlib
import enum
from collections.abc import Callable, Iterator
from typing import Any

from tessera._runtime import settings
from tessera._util.warnings import warn

SETTING = "optimization.disable"


class DeclinedError(Exception):
    """A fast path does not apply. The message says why, and must not contain a secret."""


def require(condition: object, reason: str) -> None:
    """Decline unless `condition` is true."""
    if not condition:
        raise DeclinedError(reason)


@contextlib.contextmanager
def declining(subject: str, *kinds: type[Exception]) -> Iterator[None]:
    """Decline if the block raises one of `kinds`, as it may for bad files or arguments.

    The library then reads the file in its own way, or reports the problem in its own words.
    """
    try:
        yield
    except DeclinedError:
        raise
    except kinds as error:
        raise DeclinedError(f"{subject} raises {type(error).__name__}: {error}") from error


def engine_may_refuse() -> contextlib.AbstractContextManager[None]:
    """Return a context for calls of the engine on a file, which may be damaged or unreachable."""
    return declining("the engine", ValueError, TypeError, OSError)


def note_declined(name: str, reason: str) -> None:
    """Do nothing. The report wraps this function."""


class FastPath(enum.Enum):
    """The values are the names that the setting "optimization.disable" accepts."""

    READ_ZARR = "read-zarr"
    READ_HDF5 = "read-hdf5"
    READ_NETCDF = "read-netcdf"
    READ_REFERENCES = "read-references"
    READ_TIFF = "read-tiff"
    READ_RASTER = "read-raster"
    FETCH_HEADERS = "fetch-headers"
    OPEN_SIMILAR_FILES = "open-similar-files"
    OPEN_SERIES = "open-series"
    WRITE_ZARR = "write-zarr"
    WRITE_NETCDF = "write-netcdf"
    WRITE_LOADED = "write-loaded"
    WRITE_TOGETHER = "write-together"
    FFILL = "ffill"
    GROUPBY = "groupby"
    INTERP = "interp"
    POLYFIT = "polyfit"
    ROLLING = "rolling"

    @property
    def is_disabled(self) -> bool:
        names = settings.get(SETTING) or ()
        return self.value == names if isinstance(names, str) else self.value in names

    def decline(self, reason: str) -> None:
        note_declined(self.value, reason)

    def choose[Result](
        self, function: Callable[..., Result], /, *args: Any, **options: Any
    ) -> Result | None:
        """Return the result of `function`, or None if it declines or is disabled.

        Other exceptions pass, so this suits a function that checks the user's arguments.
        """
        try:
            require(not self.is_disabled, f"it is listed in {SETTING}")
            return function(*args, **options)
        except DeclinedError as declined:
            self.decline(str(declined))
            return None

    def attempt[Result](
        self, function: Callable[..., Result], /, *args: Any, **options: Any
    ) -> Result | None:
        """Like `choose`, but any other exception only causes a warning."""
        try:
            return self.choose(function, *args, **options)
        except MemoryError, Warning:  # the latter is one that the user has turned into an error
            raise
        except Exception as error:
            reason = f"unexpected {type(error).__name__}: {error}"
            self.decline(reason)
            warn(
                f"A fast path of Tessera has failed, so the program may be slower. Please report "
                f"this: {self.value}: {reason}"
            )
        return None


NAMES = frozenset(path.value for path in FastPath)
