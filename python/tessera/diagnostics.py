# SPDX-License-Identifier: Apache-2.0
"""A progress bar and a profile for computations."""

import sys
from typing import Any, NamedTuple, TextIO

from tessera import _core
from tessera._runtime import progress as _progress
from tessera._runtime import sessions as _sessions

WIDTH = 40


class ProgressBar:
    """Show the progress of each computation in a `with` block.

    Parameters
    ----------
    minimum : float, default 0
        The number of seconds that a computation must run before the bar appears.
    width : int, default 40
        The width of the bar in characters.
    out : text file, optional
        Where to write the bar. The default is standard output.

    Notes
    -----
    Unlike Dask's, the bar also works on a cluster. It is updated about ten times per second, and
    there is no `dt`.

    Examples
    --------
    >>> import io
    >>> import tessera.array as da
    >>> from tessera.diagnostics import ProgressBar
    >>> with ProgressBar(out=(log := io.StringIO())):
    ...     total = da.ones(100, chunks=10).sum().compute()
    >>> "100% Completed" in log.getvalue()
    True
    """

    def __init__(self, minimum: float = 0, width: int = WIDTH, out: TextIO | None = None) -> None:
        self._minimum = minimum  # seconds, below which nothing is shown
        self._width = width
        self._out = out

    def _show(self, done: int, total: int, seconds: float) -> None:
        if seconds < self._minimum:
            return
        share = done / total if total > 0 else 1.0
        bar = "#" * int(share * self._width)
        end = "\n" if done >= total else ""
        text = f"\r[{bar:<{self._width}}] | {100 * share:3.0f}% Completed | {seconds:.1f} s{end}"
        out = self._out or sys.stdout
        out.write(text)
        out.flush()

    def register(self) -> None:
        """Show the bar for every computation from now on."""
        _progress.listeners.append(self._show)

    def unregister(self) -> None:
        """Stop showing the bar after `register`."""
        _progress.listeners.remove(self._show)

    def __enter__(self) -> ProgressBar:
        self.register()
        return self

    def __exit__(self, *unused: object) -> None:
        self.unregister()


class ProfileRow(NamedTuple):
    """The time spent on one operation. Times are in seconds, summed over all threads.

    Attributes
    ----------
    operation : str
        The name of the operation.
    site : str
        The location in your program that created it.
    tasks : int
        The number of its tasks.
    kernel : float
        The time spent running its tasks.
    memory, network, disk : float
        The time spent waiting for each of these.
    """

    operation: str
    site: str
    tasks: int
    kernel: float
    memory: float
    network: float
    disk: float


class Profile(NamedTuple):
    """The result of `profile`.

    Attributes
    ----------
    threads : int
        The number of threads.
    elapsed : float
        The duration of the computation in seconds.
    idle : float
        The seconds in which threads had no task, summed over all threads.
    rows : list of ProfileRow
        One row per operation.
    """

    threads: int
    elapsed: float
    idle: float
    rows: list[ProfileRow]


def _counted(numbers: str) -> list[Any]:
    """A count, then nanoseconds as seconds."""
    count, *times = map(int, numbers.split())
    return [count, *(nanoseconds / 1e9 for nanoseconds in times)]


def profile() -> Profile:
    """Report where the time of the most recent computation went.

    Returns
    -------
    Profile
        The totals, and one row per operation.

    Notes
    -----
    Dask does not have this function. You do not need to turn profiling on beforehand.
    """
    import tessera.array  # noqa: F401

    head, *fields = _core.profile(_sessions.current()).split("\0")
    threads, elapsed, idle = _counted(head)
    triples = zip(fields[::3], fields[1::3], fields[2::3], strict=True)
    rows = [ProfileRow(name, site, *_counted(numbers)) for name, site, numbers in triples]
    return Profile(threads, elapsed, idle, rows)
