# SPDX-License-Identifier: Apache-2.0
"""The wrapper around a kernel during a compute that may have to start again.

It adds the kernel's results to the log of the compute, and takes them from there in later attempts.
It sits inside the wrappers that change the form of chunks, so it sees what the user's function has
returned, which stays valid if the declaration is corrected.
"""

import threading
from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.expressions import uncorrectable
from tessera._graph.reuse.result_log import ResultLog, check_cancelled, size_of
from tessera._runtime.accesses import _run_observed
from tessera._runtime.errors import UndeclaredError
from tessera._serialize.registry import registered
from tessera.array._base.chunk_types import evaluated, is_masked_array
from tessera.array._base.dtypes import DtypeCheck, cast_exactly
from tessera.array._functions.apply import Kernel, Task
from tessera.array._functions.boxes import bytes_of, sole_owner

_wrappers: set[Any] = {_run_observed}
_unwatched: set[Any] = set()
_sliceable: set[Any] = set()


def wrapper[Function: Callable[..., Any]](function: Function) -> Function:
    """Declare that the first argument of a kernel is another kernel, which it calls."""
    _wrappers.add(function)
    return function


def unwatched[Function: Callable[..., Any]](function: Function) -> Function:
    """Declare that a kernel only passes on results that staging has provided."""
    _unwatched.add(function)
    return function


def sliceable[Function: Callable[..., Any]](function: Function) -> Function:
    """Declare that a kernel makes any region, so that the number of a task does not identify it."""
    _sliceable.add(function)
    return function


def is_slicing(kernel: Any) -> bool:
    """Whether the kernel inside the wrappers is sliceable, as the readers of sources are."""
    return getattr(without_watch(innermost(kernel)), "func", None) in _sliceable


def innermost(kernel: Any) -> Any:
    """Return the kernel inside the wrappers."""
    while type(kernel) is partial and kernel.func in _wrappers:
        kernel = kernel.args[0]
    return kernel


class Watch:
    """What a compute knows about one function on chunks.

    `checks` is empty, or has an entry for each result. `inputs` has the dtypes in which the function
    receives its corrected inputs, wherever those hold the values.
    """

    checks: Sequence[DtypeCheck] = ()  # the pickles of earlier releases have none

    def __init__(
        self,
        log: ResultLog | None,
        key: str,
        checks: Sequence[DtypeCheck] = (),
        inputs: Sequence[Any] = (),
    ) -> None:
        self.log, self.key, self.checks, self.inputs = log, key, checks, inputs
        self._sent: dict[Hashable, Any] = {}
        self._thread = threading.get_ident()

    def check_trace(self, dtypes: Iterable[tuple[int, Any]], *, is_translated: bool) -> None:
        """Raise the error that the first task would, if this thread plans for the watching compute.

        `dtypes` has the numbers and the dtypes of the results that are known.
        """
        if self._thread == threading.get_ident() and self.checks and not self.has_ended:
            try:
                for number, dtype in dtypes:
                    self.checks[number].check_dtype(dtype)
                for check in self.checks if is_translated else ():
                    check.check_translation()
            except UndeclaredError as error:
                error.function = self.key
                raise

    @property
    def earlier(self) -> dict[Hashable, Any]:
        """The results of earlier attempts."""
        return self._sent or (self.log.earlier.get(self.key, {}) if self.log else {})

    @property
    def has_ended(self) -> bool:
        """Whether the compute is over. An array may keep a function that it has corrected."""
        return self.log is not None and self.log.has_ended

    def __dask_tokenize__(self) -> Any:
        return self.log and self.log.name, self.key

    def __reduce__(self) -> tuple[Any, ...]:
        if self.has_ended:
            return Watch, (None, self.key, (), self.inputs)
        state = vars(self) | {"log": None, "_sent": self.earlier, "_thread": None}
        return _on_worker, (self.log and self.log.name, state)


def _on_worker(log_name: str | None, state: dict[str, Any]) -> Watch:
    from tessera._graph.reuse import worker_logs

    made = Watch.__new__(Watch)
    vars(made).update(state, log=worker_logs.named(log_name) if log_name else None)
    return made


def _as_declared(block: Any, dtype: Any) -> Any:
    """Whether a chunk was made before or after a correction must not change what its reader gets."""
    if dtype is None or not isinstance(block, np.ndarray):
        return block
    block = block if is_masked_array(block) else np.asarray(block)
    cast = None if dtype.kind in "fc" else cast_exactly(block, dtype)
    return block if cast is None else cast


def _is_private(made: list[Any], number: int) -> bool:
    """Whether the function cannot change a result any more, as it can a buffer that it reuses."""
    if not isinstance(made[number], np.ndarray):
        return True
    owner = sole_owner(made, number)
    return owner is not None and bytes_of(owner) == made[number].nbytes


def _kept(made: list[Any]) -> list[Any]:
    return [made[i] if _is_private(made, i) else made[i].copy() for i in range(len(made))]


def _check_dtypes(made: Sequence[Any], watch: Watch) -> None:
    for value, expected in zip(made, watch.checks, strict=False):
        expected.check(value)


def _logged(kernel: Kernel, watch: Watch, log: ResultLog, place: Hashable, task: Task) -> Any:
    log.begin_call()
    try:
        made = list(map(evaluated, kernel(task)))
        size = sum(getattr(x, "nbytes", None) or size_of(x) or 0 for x in made)
        try:
            _check_dtypes(made, watch)
        except UndeclaredError as error:
            error.function = watch.key  # before the tasks of other functions raise it too
            log.note_misfit(error)  # so that even a large result is kept
            raise
        finally:
            log.add(watch.key, place, size, partial(_kept, made))
        return made
    except KeyboardInterrupt:  # its program has failed on another worker
        log.is_open = False
        raise
    finally:
        log.end_call()


@registered
def _run_watched(kernel: Kernel, watch: Watch | None, task: Task) -> Sequence[Any]:
    if watch is None:  # the workers take only plain data
        return kernel(task)
    if watch.inputs:
        given = len(watch.inputs)
        own = map(_as_declared, task.blocks, watch.inputs)
        task = task._replace(blocks=[*own, *task.blocks[given:]])
    if watch.has_ended:
        check_cancelled()
        return kernel(task)
    place = repr(task.region) if getattr(kernel, "func", None) in _sliceable else task.number
    if (made := watch.earlier.get(place)) is None and watch.log is not None:
        return _logged(kernel, watch, watch.log, place, task)  # type: ignore[no-any-return]
    _check_dtypes(made := made or kernel(task), watch)
    return made


def watch_of(kernel: Any) -> Watch | None:
    """Return the watch inside a kernel, if it has one."""
    inner = innermost(kernel)
    return inner.args[1] if getattr(inner, "func", None) is _run_watched else None


def without_watch(kernel: Any) -> Any:
    """Return the kernel that `watched` was given, if that has no wrappers."""
    return kernel.args[0] if getattr(kernel, "func", None) is _run_watched else kernel


def watched(kernel: Any, watch: Watch | None) -> Kernel:
    """Return a kernel with `watch` around its innermost one, unless that needs none."""
    function = kernel.func if type(kernel) is partial else kernel
    if type(kernel) is partial and function in _wrappers:
        return partial(function, watched(kernel.args[0], watch), *kernel.args[1:])
    if function is _run_watched or function in _unwatched:
        return kernel  # type: ignore[no-any-return]
    return partial(_run_watched, kernel, watch)


def kernel_in(memo: Any, handle: Any) -> Kernel:
    """Return the kernel of a handle for the compute with this memo.

    A write begins anew in each attempt, so beside one, only sources and the user's functions are logged.
    """
    if memo is None or memo.log is None:
        checks = uncorrectable.get(handle.key) if uncorrectable else None
        return watched(handle.kernel, Watch(None, handle.key, checks)) if checks else handle.kernel
    is_declared = handle.key in memo.checks or handle.key in uncorrectable
    may_write = memo.has_writes and not is_declared and not handle.is_source
    if handle.key is None or handle.source is not None or may_write:
        return handle.kernel  # type: ignore[no-any-return]
    watch = Watch(memo.log, handle.key, memo.checks_of(handle.key))
    return watched(handle.kernel, watch)
