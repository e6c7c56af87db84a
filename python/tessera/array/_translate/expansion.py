# SPDX-License-Identifier: Apache-2.0
"""Decides about each function on chunks when a compute is planned (python/core/py_expand.c).

A translation is a *template*: an expression of placeholders in an inner session, which the
extension copies for the real inputs. Templates and refusals are kept with the guards of what the
function has read.
"""

from __future__ import annotations

import math
import os
import threading
import warnings
import weakref
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from types import FunctionType
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera import _core, config
from tessera._graph.expressions import packed, zeros
from tessera._graph.labels import label_of
from tessera._graph.layout.parts import build_parts
from tessera._graph.reuse.translations import Reads
from tessera._runtime import sessions
from tessera._serialize.pickling import is_open, recording
from tessera.array._base.encoded import stored
from tessera.array._functions.rereading import Planning, rereading_of
from tessera.array._functions.watched import watch_of, without_watch
from tessera.array._translate.calls import LabelledCall, UserCall, calls_user, user_call
from tessera.array._translate.declined import Declined, TooCostly, Widened, require
from tessera.array.overlap import _run_trim

if TYPE_CHECKING:
    from tessera.array._translate.environment import Environment, Guards
    from tessera.array._translate.tiling import Input

SETTING = "optimization.translate"
DECISIONS_MAX = 256
CHUNKS_MAX = 20_000  # along one axis, since a translation looks at each


class Parts(NamedTuple):
    """The call that makes an array. `halos` has (before, after, is_padded) for each axis."""

    handle: Any
    number: int
    inputs: tuple[Any, ...]
    halos: tuple[tuple[int, int, bool], ...]
    has_stored_forms: bool


Inspect = Callable[[Any], Any]


class Template(NamedTuple):
    """The results for placeholders. If it `reads_halos`, those stand for arrays without halos."""

    placeholders: list[Any]
    results: list[Any]
    reads_halos: bool
    returned: Sequence[
        tuple[int, Any]
    ] = ()  # numbers of results, with their dtypes before any cast


class Refusal(NamedTuple):
    """Why there is no template. `returned` has the number and the dtype of a result that is `Widened`."""

    reason: str
    returned: Sequence[tuple[int, Any]] = ()
    is_too_costly: bool = False


class _Thread(threading.local):
    # The engine asks about the trim of `map_overlap`, and next about the function before it. This is
    # the token of a function that has just been found too costly with its trim.
    costly_token: object = None


_thread = _Thread()
_decisions: dict[Hashable, tuple[Guards, Template | Refusal]] = {}
# A compute in the background translates copies of its functions, which must not outlive it.
_decisions_by_recording = weakref.WeakKeyDictionary[Any, Any]()
os.register_at_fork(after_in_child=_decisions.clear)


def _setting() -> Any:
    if (value := config.get(SETTING, True)) not in (True, False, "always", "check"):
        raise ValueError(
            f'the setting {SETTING} must be True, False, "always" or "check", not {value!r}'
        )
    return value


def _check_warnings() -> None:
    """The engine does not warn of invalid values, so it cannot serve a caller who relies on that."""
    modes = set(np.geterr().values())
    require(modes <= {"ignore", "warn"}, "runs under numpy.errstate")
    for action, text, category, module, _ in warnings.filters:
        if issubclass(RuntimeWarning, category):
            is_general = text is None and module is None
            is_shown = is_general and action in ("always", "all") and "warn" in modes
            require(
                action != "error" and not is_shown, f'runs under the filter "{action}" for warnings'
            )
            if is_general:
                return


def _origin(call: UserCall | LabelledCall, label: str) -> str:
    """Return the location that plans, profiles and errors give for a function's operations."""
    function = call.function if isinstance(call, UserCall) else None
    if isinstance(function, FunctionType) and label_of(function) == label:
        code = function.__code__
        if code.co_filename.isprintable():
            return f"{code.co_filename}:{code.co_firstlineno} in {label}"
    return f"function {label}"


def _placeholder(number: int, x: Any, origin: str = "") -> Any:
    """The origin keeps two functions from sharing equal nodes, which have only one location."""
    form = x.dtype.name, tuple(map(sum, x.chunks)), packed(x.chunks)
    loop = zeros((), x.dtype)
    return _core.apply("placeholder", number + 1, origin.encode(), loop, (), (form,), 0, ())[0]


def _fingerprint_of(call: UserCall | LabelledCall) -> Hashable:
    """Return a key for the function with its closure and arguments, or None if there is none."""
    from tessera.array._translate.environment import Unique, fingerprint

    try:
        key: Hashable = fingerprint(tuple(call) if isinstance(call, UserCall) else call.reads())
    except Unique:
        return None
    return key


def _closure_of(call: UserCall | LabelledCall) -> Sequence[str]:
    function = call.function if isinstance(call, UserCall) else None
    return function.__code__.co_freevars if isinstance(function, FunctionType) else ()


def _is_unchanged(kernel: Any, held: Hashable, guards: Guards) -> bool:
    with user_call(kernel) as call:
        return not guards.have_changed() and _fingerprint_of(call) == held


class _Site:
    """A call of a user's function in an expression, with the trim of `map_overlap` after it."""

    def __init__(self, x: Any, parts: Parts, margins: Any, inspect: Inspect) -> None:
        self.parts, self.margins = parts, margins
        self._is_remote = not sessions.is_local(x._home)
        self._result = x
        found = [Parts(*one) if (one := inspect(y)) else None for y in parts.inputs]
        self._halos = [one if one and one.handle is None else None for one in found]

    @property
    def _results(self) -> Sequence[Any]:
        x = self._result
        return [(x.dtype, x.chunks)] if self.margins else self.parts.handle.results

    def arrays(self, reads_halos: bool) -> list[Any]:
        """Return the arrays that a template reads."""
        pairs = zip(self.parts.inputs, self._halos, strict=True)
        return [one.inputs[0] if one and reads_halos else x for x, one in pairs]

    def _inputs(self, reads_halos: bool) -> list[Input]:
        from tessera.array._translate.tiling import Input, spans_with_halos

        triples = zip(self.parts.inputs, self.arrays(reads_halos), self._halos, strict=True)
        return [
            Input(
                x.dtype,
                y.chunks,
                spans_with_halos(x.chunks, y.chunks, one.halos if one and reads_halos else ()),
            )
            for x, y, one in triples
        ]

    def _template(
        self, call: UserCall | LabelledCall, environment: Environment, origin: str
    ) -> Template:
        from tessera.array._translate.tiling import Overlapping, Tiling
        from tessera.array._translate.tracing import Traces

        if not isinstance(call, UserCall):
            require(not self.margins, "returns chunks that are trimmed")
            arrays = [_placeholder(*pair, origin) for pair in enumerate(self.parts.inputs)]
            return Template(arrays, call.results(arrays, self._results, environment), False)
        dtypes, chunks = zip(*self._results, strict=True)
        given = [x.dtype for x in self.parts.inputs]
        trace = Traces(call, given, dtypes, environment)

        def template(reads_halos: bool) -> Template:
            inputs = self._inputs(reads_halos)
            tiling = Tiling(inputs, chunks, self.margins, trace)
            tiling.review(environment.budget)
            placeholders = [_placeholder(*pair, origin) for pair in enumerate(inputs)]
            return Template(placeholders, tiling.results(placeholders), reads_halos)

        try:
            return template(True)
        except Overlapping:
            return template(False)

    def _decided(
        self, call: UserCall | LabelledCall, guards: Guards, must_pay: bool
    ) -> Template | Refusal:
        from tessera.array._translate.budget import Budget, Unlimited
        from tessera.array._translate.environment import Environment

        arrays = self._result, *self.parts.inputs
        chunks, size = math.prod(self._result.numblocks), max(math.prod(x.shape) for x in arrays)
        budget = Budget(chunks, size) if must_pay else Unlimited()
        environment = Environment(guards, self._is_remote, budget)
        origin = _origin(call, self.parts.handle.label)
        try:
            with np.errstate(all="ignore"):
                template = _core.call_at(origin, lambda: self._template(call, environment, origin))
            return template._replace(returned=environment.returned)
        except Widened as widened:
            reason = f"{widened}; a compute that widens the dtype tries again"
            return Refusal(reason, [(widened.number, widened.dtype)])
        except TooCostly as costly:
            return Refusal(f"{origin.rpartition(' in ')[0] or 'it'} {costly}", is_too_costly=True)
        except Declined as declined:
            return Refusal(str(declined))
        except Exception as error:  # such as a limit of the engine
            return Refusal(f"it cannot be made into an expression ({error})")

    def _key(self, held: Hashable, must_pay: bool) -> Hashable:
        forms = tuple((x.dtype, x.chunks) for x in (*self.parts.inputs, *self.arrays(True)))
        halos = tuple(one and one.halos for one in self._halos)
        where = sessions.current(), self._is_remote, must_pay
        return held and (held, forms, halos, tuple(self._results), self.margins, where)

    def decision(self, *, must_pay: bool) -> tuple[Reads, Template | Refusal]:
        """Return what the function reads, and the template or the reason why there is none."""
        from tessera.array._translate.environment import Guards

        require(not self.parts.has_stored_forms, "receives or returns complex numbers or float16")
        counts = (n for x in (self._result, *self.parts.inputs) for n in x.numblocks)
        require(
            max(counts, default=0) <= CHUNKS_MAX, f"has more than {CHUNKS_MAX} chunks on an axis"
        )
        decisions = _decisions
        if (recorded := recording.get()) is not None:
            decisions = _decisions_by_recording.setdefault(recorded, {})
        with user_call(kernel := self.parts.handle.kernel) as call:
            held, closure = _fingerprint_of(call), _closure_of(call)
            kept = decisions.pop(key := self._key(held, must_pay), None)
            if kept is None or not kept[0].hold():
                kept = (guards := Guards()), build_parts(self._decided, call, guards, must_pay)
        if key is not None and kept[0].are_complete:
            decisions[key] = kept
            for old in list(decisions)[:-DECISIONS_MAX]:
                decisions.pop(old, None)
        guards, decision = kept
        are_current = partial(_is_unchanged, kernel, held, guards)
        return Reads({*guards.names, *closure}, guards.constants, are_current), decision


def _trimmed(parts: Parts, inspect: Inspect) -> tuple[Parts | None, Any]:
    """Return the call before the trim of `map_overlap`, and the margins. Else return the call."""
    kernel = without_watch(parts.handle.kernel)
    if getattr(kernel, "func", None) is not _run_trim:
        return parts, ()
    inner = inspect(parts.inputs[0])
    return inner and Parts(*inner), tuple(tuple(map(tuple, axis)) for axis in kernel.args[0])


def _site_of(x: Any, inspect: Inspect) -> _Site | None:
    """Return the call that makes `x`, if it calls a function that a user may have passed."""
    found = inspect(x)
    if found is None or not hasattr(found[0], "kernel"):
        return None
    parts, margins = _trimmed(Parts(*found), inspect)
    if parts is None or not calls_user(getattr(parts.handle, "kernel", None)):
        return None
    return _Site(x, parts, margins, inspect)


def _note(handle: Any, obstacle: str) -> None:
    """Leave the decision for `explain` and for the report."""
    label = handle.label
    outcome = f"runs in Python, because {obstacle}" if obstacle else "is translated"
    handle.remark = label and f"{label} {outcome}"


def _can_run_in_python(handle: Any, session: _core.Session, ask_cluster: Callable[[], str]) -> bool:
    if sessions.is_local(session):
        return True
    from tessera.array._functions.shipping import can_ship

    return can_ship(handle.kernel, session, ask_cluster)


def _chosen_reader(
    x: Any, inspect: Inspect, ask_cluster: Callable[[], str]
) -> Sequence[Any] | None:
    """Return the expansion of a result of `with_rereading`, or None for any other array."""
    parts = Parts(*found) if (found := inspect(x)) else None
    rereading = rereading_of(without_watch(parts and getattr(parts.handle, "kernel", None)))
    if parts is None or rereading is None:
        return None
    home = x._home
    planning = Planning(
        home, lambda: sessions.is_local(home) or is_open(home, ask_cluster), parts.handle.workers
    )
    if (other := rereading.replacement(planning, x.chunks)) is not None:
        return (stored(other),)
    return (placeholder := _placeholder(0, x)), placeholder, parts.inputs[0]


def expanded(x: Any, inspect: Inspect, ask_cluster: Callable[[], str]) -> Sequence[Any] | None:
    """Return the expression for the result of a function, and then placeholders with their arrays."""
    costly_token, _thread.costly_token = _thread.costly_token, None
    if (site := _site_of(x, inspect)) is None:
        return _chosen_reader(x, inspect, ask_cluster)
    if site.parts.handle.token == costly_token and not site.margins:
        return None
    setting, handle = _setting(), site.parts.handle
    try:
        require(setting, f"runs while the setting {SETTING} is off")
        _check_warnings()
        reads, decision = site.decision(must_pay=setting not in ("always", "check"))
        is_too_costly = isinstance(decision, Refusal) and decision.is_too_costly
        if is_too_costly and not _can_run_in_python(handle, x._home, ask_cluster):
            reads, decision = site.decision(must_pay=False)
        if isinstance(decision, Template) and handle.translations is not None:
            require(not (obstacle := handle.translations.obstacle(handle, reads)), obstacle)
    except Declined as declined:
        decision = Refusal(str(declined))
    _note(handle, decision.reason if isinstance(decision, Refusal) else "")
    handle.reads = None if isinstance(decision, Refusal) else reads
    if watch := watch_of(handle.running.get(x._home) or handle.running.get(None)):
        # The compute corrects a misfit, and plans again.
        watch.check_trace(decision.returned, is_translated=not isinstance(decision, Refusal))
    if isinstance(decision, Refusal):
        if decision.is_too_costly and site.margins:
            _thread.costly_token = handle.token
        return None
    result = decision.results[site.parts.number]
    pairs = list(zip(decision.placeholders, site.arrays(decision.reads_halos), strict=True))
    if setting == "check":
        from tessera.array._translate.checking import compared

        pairs.append((_placeholder(len(pairs), x), x))
        result = compared(pairs[-1][0], result, handle.label)
    return result, *(one for pair in pairs for one in pair)
