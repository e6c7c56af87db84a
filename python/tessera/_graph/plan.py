# SPDX-License-Identifier: Apache-2.0
"""One plan of the engine: the arrays that a request computes, persists and writes."""

import contextlib
import contextvars
import functools
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Any

from tessera import _core
from tessera._graph import unknown_sizes
from tessera._graph.annotations import with_retries
from tessera._graph.collections import is_expression, tasks_of
from tessera._graph.expressions import (
    choosing_readers,
    handles_of,
    live_handles,
    needed_chunks,
    uncorrectable,
    with_delayed_calls,
)
from tessera._graph.layout.parts import in_parts, with_chunks_of
from tessera._graph.results import Results
from tessera._graph.retries import count_for
from tessera._graph.reuse.attempts import run_with_any_reader
from tessera._graph.reuse.premises import are_certain
from tessera._graph.reuse.reach import wait_for_persists_in
from tessera._graph.reuse.translations import Translations
from tessera._graph.reuse.unread import shared_readers
from tessera._graph.reuse.versions import checking_versions, involves_versions
from tessera._graph.scheduling import (
    CallingThread,
    Gate,
    Scheduling,
    default_session,
    disabled_passes,
    limited,
    run_through,
    scheduling_of,
    without_passes,
)
from tessera._graph.sources import Sources, reader_lines
from tessera._graph.task_graph import sending_to
from tessera._graph.writes import Write, committed
from tessera._runtime import accesses, background, memory, read_logs, sessions, settings
from tessera._runtime import progress as _progress
from tessera._serialize import pickling
from tessera._serialize.bindings import require_own_values, superseded
from tessera._util import error_secrets

EXPLAIN_TEXT, EXPLAIN_DOT = 0, 1  # of tess_explain_format


def _has_cache(how: Scheduling) -> bool:
    return how.observer is not None and how.observer.cache is not None


def _needs_handles(how: Scheduling) -> bool:
    """Whether a compute has to attend to the Python functions that it calls."""
    is_watched = uncorrectable or (how.memo is not None and how.memo.log is not None)
    is_watched = is_watched or _has_cache(how)
    return bool(
        how.limit or how.processes or is_watched or with_delayed_calls or read_logs.active.get()
    )


def _needs_staging(arrays: Sequence[Any], how: Scheduling, results: Results | None) -> bool:
    """Whether the arrays have Python tasks or premises that no staged compute has provided for."""
    if results is None and not are_certain(arrays):
        return True
    if not with_delayed_calls:
        return False
    handles = handles_of(list(map(_core.alias, arrays)) if how.is_chosen else arrays, how)
    known = results.functions if results else ()
    if any(handle.source for handle in handles):
        return True
    handles = [one for one in handles if len(one.calls) > 1 and one.token not in known]
    if results is None and shared_readers(handles, (), ()):
        return True
    return bool(handles) and (
        not sessions.is_local(how.session) or bool(how.memo and how.memo.known)
    )


def _refuse_repeats(handles: Sequence[Any], results: Results) -> None:
    runs: Counter[Any] = Counter()
    for handle in handles:
        runs.update(dict.fromkeys(handle.calls.keys[:-1], handle.task_count))
    if any(count > 1 or key in results.staged for key, count in runs.items()):
        raise PermissionError(
            "compute: without --allow-pickle, each task that reads a delayed call would run that call "
            "again, and could get another result; pass its computed value, or allow pickle"
        )


def _kernel_of(handle: Any, how: Scheduling) -> Any:
    """Return the kernel of a function with the wrappers of this compute."""
    kernel = handle.watched_by(how.memo)
    is_users = len(handle.calls) == 1 or (handle.is_source and len(handle.calls) == 0)
    if is_users and handle.source is None and how.processes is None and _has_cache(how):
        # A result that no compute has checked must not spare another compute its check.
        is_checked = how.memo is not None and bool(how.memo.checks_of(handle.key))
        kernel = how.observer.cached(kernel, (handle.token, is_checked))
    return accesses.observed(kernel)


@contextlib.contextmanager
def _attached(
    handles: Sequence[Any], how: Scheduling, gate: Gate | None, results: Results | None
) -> Iterator[None]:
    """Let the functions of a plan share delayed results and pass through `gate`."""
    results = results or Results((), how.memo and how.memo.log)
    results.recall = how.observer.recall if _has_cache(how) else None
    sharing = [handle for handle in handles if len(handle.calls) > 1]
    if sharing and not sessions.is_local(how.session):
        if not pickling.is_open(how.session):
            _refuse_repeats(sharing, results)
        sharing = []
    place = how.session if _core.is_called_back() else None
    kernels = {handle.token: _kernel_of(handle, how) for handle in handles}
    try:
        for handle in handles:
            handle.running[place] = kernels[handle.token]
            handle.gate, handle.workers = gate or handle.gate, how.limit
        for handle in sharing:
            results.expect(handle)
            handle.calls.shared = results
        yield
    finally:
        for handle in handles:
            if handle.running.get(place) is kernels[handle.token]:  # unless another thread runs it
                handle.running.pop(place, None)
                handle.workers = None
            handle.gate = None if gate else handle.gate
        for handle in sharing:
            handle.calls.shared = None


def _run_with_functions(
    start: Callable[[_progress.Progress | None], Any],
    handles: Sequence[Any],
    how: Scheduling,
    results: Results | None,
) -> Any:
    if how.is_synchronous:
        with _attached(handles, how, thread := CallingThread(), results):
            return thread.serve(start)
    gate = limited(how.limit) if how.limit else None
    if how.processes is not None:
        gate = functools.partial(sending_to, how.processes)
    with how.with_processes(), _attached(handles, how, gate, results):
        return start(_progress.current())


def _with_retries(
    start: Callable[[_progress.Progress | None], Any], arrays: Sequence[Any], how: Scheduling
) -> Callable[[_progress.Progress | None], Any]:
    """Give the retries of a compute to the operations that have no annotation."""
    handles = handles_of(arrays, how) if callable(how.retries) else []
    keys = (key for one in handles if one.retries is None for key in one.task_keys())
    count = count_for(how.retries, keys)
    return lambda progress: _core.call_with_retries(how.session, count, start, (progress,))


@contextlib.contextmanager
def _with_chosen_readers(arrays: Sequence[Any], how: Scheduling) -> Iterator[None]:
    """Tell the readers of many files which of those the plan of the arrays needs."""
    handles = handles_of(arrays, how) if choosing_readers else []
    handles = [one for one in handles if one.token in choosing_readers]
    with contextlib.ExitStack() as stack:
        for token, numbers in needed_chunks(arrays, handles, how).items() if handles else ():
            stack.enter_context(choosing_readers[token].reading(numbers))
        yield


def _run(
    start: Callable[[_progress.Progress | None], Any],
    arrays: Sequence[Any],
    how: Scheduling,
    results: Results | None,
) -> Any:
    if how.through is not None:
        inner = how._replace(through=None)
        return run_through(how, functools.partial(_run_here, start, arrays, inner, results))
    with how.observer.computing({}, has_plan=True) if how.observer else contextlib.nullcontext():
        return _run_here(start, arrays, how, results)


def _run_here(
    start: Callable[[_progress.Progress | None], Any],
    arrays: Sequence[Any],
    how: Scheduling,
    results: Results | None,
) -> Any:
    accesses.note_compute()
    if background.is_running() and not _core.is_called_back():
        wait_for_persists_in([one.kernel for one in handles_of(arrays, how)])
    if how.retries:
        start = _with_retries(start, arrays, how)
    with checking_versions(arrays, how) as may_cut, _with_chosen_readers(arrays, how):
        if disabled := how.disabled if may_cut else (*how.disabled, "cuts"):
            start = functools.partial(without_passes, disabled, how.session, start)
        handles = handles_of(arrays, how) if live_handles else []
        for handle in handles if superseded else ():
            require_own_values(handle.bound)
        if handles and _needs_handles(how):
            run = functools.partial(_run_with_functions, start, handles, how, results)
        else:
            run = functools.partial(start, _progress.current())
        if handles:
            run = functools.partial(Translations(handles, how).checked, run)
        try:
            return run_with_any_reader(run, arrays, how.session, how.memo)
        except Exception as error:
            error_secrets.hide_in(error)
            raise


def explained(x: Any, optimize_graph: bool) -> str:
    """Return the plan of an array as text."""
    disabled = disabled_passes(optimize_graph)
    if is_partial := unknown_sizes.is_unknown(x):
        arrays = unknown_sizes.known_inputs(x)
    else:
        arrays = [x if x._encoded is None else _core.annotated(x)]
    how = Scheduling(arrays[0].session)
    with _with_chosen_readers(list(filter(is_expression, arrays)), how):
        explain = _core.routines.explain_many
        text = str(without_passes(disabled, sessions.current(), explain, arrays, EXPLAIN_TEXT))
    *operations, summary = text.splitlines(keepends=True)
    handles = [] if disabled == ("*",) else handles_of(arrays, how)
    remarks = [*dict.fromkeys(f"function {one.remark}\n" for one in handles if one.remark)]
    remarks += [unknown_sizes.REMARK] if is_partial else []
    return "".join([*operations, *reader_lines(arrays), *remarks, summary])


def run_routine(arrays: Sequence[Any], routine: Callable[[], Any]) -> Any:
    """Call a routine that computes `arrays` by itself, as a compute without options would run."""
    if (own := arrays[0].session) is None:  # it is masked or a grid, and stays lazy
        return routine()
    how = scheduling_of({})._replace(session=sessions.current() if own.closed else own)
    if _needs_staging(arrays, how, None):
        from tessera._graph.evaluation import evaluate_routine

        return evaluate_routine(arrays, routine, how)
    return _run(lambda _: routine(), arrays, how, None)


def _private(x: Any, how: Scheduling, results: Results | None) -> Any:
    """Return a handle that this compute may count or move to its session without changing `x`."""
    if not x._is_counted:
        x = _core.alias(x, True)
        _core.lenders(how.session, (x,))  # which moves it, so that it is counted there
        _run(lambda _: _core.routines.settle(x), [x], how, results)
    return x if x.session is how.session or not how.is_chosen else _core.alias(x)


@contextlib.contextmanager
def _sharing_context(arrays: Sequence[Any], how: Scheduling) -> Iterator[None]:
    """Let the functions of a compute see the context variables of this thread, as in Dask."""
    context = contextvars.copy_context()
    handles = handles_of(arrays, how) if len(context) > 0 else []
    for handle in handles:
        handle.context = context
    try:
        yield
    finally:
        for handle in handles:
            if handle.context is context:  # unless another thread computes it too
                handle.context = None


def elements(
    arrays: Sequence[Any],
    how: Scheduling,
    results: Results | None = None,
    sinks: Sequence[object] = (),
) -> list[Any]:
    """Compute arrays, and return NumPy arrays, or scalars for those without axes.

    Within a compute that has a memo, the arrays must be real and bound. The last arrays go to
    `sinks` instead of being returned.
    """
    if not arrays:
        return []
    returned = len(arrays) - len(sinks)
    arrays = [*map(in_parts, arrays[:returned]), *arrays[returned:]]
    is_open = how.memo is None and not all(x._origin is None and x._is_counted for x in arrays)
    if is_open or _needs_staging(arrays, how, results):
        from tessera._graph.evaluation import computed, evaluate

        if sinks:
            return elements(persisted(arrays, how, results), how, sinks=sinks)
        return computed(arrays, how) if is_open else list(evaluate(arrays, (), how)[0])
    own = tuple([_private(x, how, results) for x in arrays])
    outs = [memory.empty(x.shape, x.dtype) for x in own[:returned]]
    ends = (*outs, *sinks)
    with _sharing_context(own, how):
        _run(lambda progress: _core.compute(how.session, own, ends, progress), own, how, results)
    return [out if out.ndim > 0 else out[()] for out in outs]


def persisted(arrays: Sequence[Any], how: Scheduling, results: Results | None = None) -> list[Any]:
    """Compute arrays, and return new arrays that keep their chunks."""
    if _needs_staging(arrays, how, results):
        from tessera._graph.evaluation import evaluate

        return evaluate((), arrays, how)[1]
    own = tuple([_private(x, how, results) for x in arrays])
    handles = handles_of(own, how) if _needs_handles(how) else []
    with _sharing_context(own, how):
        made = _run(lambda progress: _core.persist(how.session, own, progress), own, how, results)
    for handle in handles:
        handle.calls.let_go_of_arrays()
    return list(made)


def _direct_session(x: Any) -> _core.Session | None:
    """Return the session for a compute of `x` without options, if the engine needs no help."""
    if not _core.is_plain(x) or x._is_fortran or (x._alternative is not None and tasks_of(x)):
        return None
    accesses.note_compute()
    session = default_session()
    # Functions on chunks need help only in loops, with delayed calls, with context variables, and
    # if they could wait for a persist, have to be checked or read many files.
    if session is None or involves_versions(x, session) or _core.watched(x):
        return None
    are_special = with_delayed_calls or uncorrectable or choosing_readers or superseded
    if are_special or contextvars.copy_context() or background.is_running():
        return None if handles_of((x,), Scheduling(session)) else session
    return session


def computed_directly(x: Any) -> Any:
    """Return the elements of a plain array, or None if it needs the general path."""
    x = x if x._in_parts is None else in_parts(x)
    if (session := _direct_session(x)) is None:
        return None
    out = memory.empty(x.shape, x.dtype)
    run = functools.partial(_core.compute, session, (x,), (out,), _progress.current())
    run_with_any_reader(run, (x,), session)
    return out if out.ndim > 0 else out[()]


def persisted_directly(x: Any) -> Any:
    """Return a plain array as a persisted one, or None if it needs the general path."""
    session = _direct_session(x) if settings.persist_waits() else None
    if session is None:
        return None
    run = functools.partial(_core.persist, session, (in_parts(x),), _progress.current())
    return with_chunks_of(x, run_with_any_reader(run, (x,), session)[0])


def _step_of_write(how: Scheduling, write: Write, method: Callable[..., Any], *args: Any) -> Any:
    """Call a method of a write, which may create tasks or assign chunks itself, with its retries."""
    with with_retries(how.retries if write.retries is None else write.retries):
        return method(*args)


def run_plan(
    wanted: Sequence[Any],
    to_persist: Sequence[Any],
    writes: Sequence[Write],
    how: Scheduling,
    results: Results,
    bind: Callable[[Sequence[Any]], list[Any]],
) -> tuple[list[Any], list[Any], list[Any]]:
    """Return the elements of `wanted`, `to_persist` as persisted arrays, and the results of `writes`.

    `bind` returns arrays with the results of earlier stages in place of what made those.
    """
    step = functools.partial(_step_of_write, how)
    read = Sources([*wanted, *to_persist, *(x for write in writes for x in write.sources)])
    with contextlib.ExitStack() as begun:
        for write in writes:
            begun.callback(write.close)
        staged = [write for write in writes if step(write, write.needs_staging, read)]
        writers = [x for write in writes if write not in staged for x in step(write, write.begin)]
        arrays = [*wanted, *to_persist, *(x for write in staged for x in write.sources), *writers]
        arrays = bind([*arrays, *(x for write in writes for x, _ in write.streams)])
        sinks = [sink for write in writes for _, sink in write.streams]
        if not to_persist and not staged:
            blocks, held = elements(arrays, how, results, sinks)[: len(wanted)], []
        else:
            made = iter(persisted(arrays, how, results))
            blocks = elements(list(islice(made, len(wanted))), how)
            held = list(islice(made, len(to_persist)))
            for write in staged:
                step(write, write.begin_staged, list(islice(made, len(write.sources))))
            elements(list(made)[len(writers) :], how, sinks=sinks)
        return blocks, held, [step(write, committed, write) for write in writes]
