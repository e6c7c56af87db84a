# SPDX-License-Identifier: Apache-2.0
"""Runs a compute, and recovers if a function returns something other than was declared.

This is the only place that starts a compute again. The resolver corrects the declaration, and the
next attempt takes the results of the earlier ones from the memo. A compute also starts again if the
engine refuses a chunk that it reads in place of another library. It never does so after a file has
changed, because the results that it keeps come from the old version.
"""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from tessera import _core
from tessera._graph.cluster import queue_of
from tessera._graph.expressions import handles_of
from tessera._graph.reuse.memo import Memo, holding
from tessera._graph.reuse.result_log import TASKS
from tessera._graph.scheduling import Scheduling
from tessera._runtime.errors import FormatError, UndeclaredError, VirtualSourceError
from tessera._util.warnings import warn


def may_recover(memo: Memo, error: BaseException) -> bool:
    """Whether the compute can correct the declaration that `error` complains of."""
    is_correctable = isinstance(error, UndeclaredError) and memo.log is not None
    return is_correctable and not memo.has_written and memo.resolver.knows(error)


def _switch_readers(error: FormatError, arrays: Sequence[Any], how: Scheduling) -> None:
    """Leave the sources of a failed plan to their libraries, and note that in the error."""
    handles = handles_of(arrays, how)
    if isinstance(error, VirtualSourceError) or any(one.has_changed_files() for one in handles):
        return
    switched = [handle.switch_reader(error) for handle in handles]
    if any(switched):
        error.has_other_reader = True
        warn(
            f"compute: starting again with the reader of the library that opened the file: {error}"
        )


def run_with_any_reader[Result](
    run: Callable[[], Result],
    arrays: Sequence[Any],
    session: _core.Session,
    memo: Memo | None = None,
) -> Result:
    """Run one plan. If it is a part of a compute with a memo, `attempted` repeats all of that."""
    try:
        return run()
    except FormatError as error:
        _switch_readers(error, arrays, Scheduling(session))
        if memo is not None or not error.has_other_reader:
            raise
    except UndeclaredError as error:
        if any(one.has_changed_files() for one in handles_of(arrays, Scheduling(session))):
            raise FormatError("compute: a file changed between two passes over it") from error
        raise
    return run()


def warn_of_second_runs(memo: Memo) -> None:
    """Tell once for each misfit that some results of the last attempt are missing."""
    if memo.misfit is not None:
        warn(
            "compute: some Python functions run a second time, because their results were not kept "
            f"until {memo.misfit.args[0]}"
        )
        memo.misfit = None


def _keep_results(memo: Memo, how: Scheduling) -> None:
    assert memo.log is not None
    memo.written.clear()
    name, logs = memo.log.name, [memo.log.taken()]
    if queue := queue_of(how):
        logs += queue.result_logs(name)
    for groups, is_complete in logs:
        for key, result in groups.pop(TASKS, {}).items():
            memo.known[key] = holding(result)
        memo.log.remember(groups)
        memo.has_lost_results = memo.has_lost_results or not is_complete
    if memo.has_lost_results:
        memo.has_lost_results = False
        warn_of_second_runs(memo)


@contextlib.contextmanager
def _wanting(memo: Memo, values: Any) -> Iterator[None]:
    memo.wanted.append(values)
    try:
        yield
    finally:
        memo.wanted.pop()


def attempted[Result](
    attempt: Callable[[Scheduling], Result],
    values: Sequence[Any],
    how: Scheduling,
    *,
    is_lasting: bool = False,
) -> Result:
    """Return `attempt(how)`, which computes `values`, and give `how` a memo.

    If it has one already, this is a part of another compute, which does the recovery.
    """
    if how.memo is not None:
        with _wanting(how.memo, values):
            return attempt(how)
    with contextlib.closing(memo := Memo(is_lasting=is_lasting)), how.with_processes():
        how = how._replace(memo=memo)
        memo.wanted.append(values)
        while True:
            try:
                return attempt(how)
            except FormatError as error:
                if not error.has_other_reader or memo.has_written:
                    raise
            except UndeclaredError as error:
                if not may_recover(memo, error) or not memo.resolver.correct(error):
                    raise
                # Other failed tasks may keep the error, and its frames hold the arrays.
                memo.misfit = error.with_traceback(None)
            if memo.log is not None:
                _keep_results(memo, how)
