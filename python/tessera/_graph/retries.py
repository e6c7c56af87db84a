# SPDX-License-Identifier: Apache-2.0
"""Numbers of retries, and the retries of Python tasks that run in this process.

All tasks follow one rule. A task that raises an exception runs again as often as the annotation under
which it was created says, or else as often as its compute says. The scheduler applies that rule to
functions on chunks, the task queue to calls on workers, and `retried` to the remaining tasks.
"""

import itertools
import operator
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Any

from tessera._runtime.errors import UndeclaredError

Retries = int | Callable[[Any], int] | None  # a function takes the key of a task

RETRIES_MAX = 32767  # as TESS_RETRIES_MAX


def _number(what: str, value: Any) -> int:
    if not hasattr(type(value), "__index__"):
        raise TypeError(
            f"{what}: retries must be an integer, or a function that returns one for a key, "
            f"not {value!r}"
        )
    if (count := operator.index(value)) < 0:
        raise ValueError(f"{what}: retries must not be negative, but is {count}")
    return min(count, RETRIES_MAX)


def checked(what: str, value: Any) -> Retries:
    """Return the value of an option `retries`, or raise an exception if it is invalid."""
    return value if value is None or callable(value) else _number(what, value)


def count_for(retries: Retries, keys: Iterable[Hashable]) -> int:
    """Return the number of retries of tasks that can only have the same number."""
    if not callable(retries):
        return retries or 0
    counts = {_number("annotate", retries(key)) for key in keys}
    if len(counts) > 1:
        raise NotImplementedError(
            f"retries: the function returns {min(counts)} for some tasks and {max(counts)} for "
            "others, but these tasks must have the same number; use annotate(retries=...) with a "
            "number for each operation"
        )
    return max(counts, default=0)


def chunk_keys(name: str, chunks: Sequence[Sequence[Any]]) -> Iterator[Hashable]:
    """Yield the keys of the chunks of an array, in Dask's form."""
    yield from itertools.product([name], *(range(len(sizes)) for sizes in chunks))


def retried[Result](count: int, task: Callable[[], Result]) -> Result:
    """Run a task, and up to `count` more times if it raises an exception."""
    for _ in range(count):
        try:
            return task()
        except UndeclaredError:  # the compute corrects the declaration instead
            raise
        except Exception:
            continue
    return task()
