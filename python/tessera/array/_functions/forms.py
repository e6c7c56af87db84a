# SPDX-License-Identifier: Apache-2.0
"""Remembers the outcomes of trials on stand-ins, which a loop would repeat in every iteration.

The outcome of an element-wise operation or of indexing depends only on the *form* of the call: its
name, the layouts of its arrays, and its other arguments.
"""

from collections.abc import Hashable, Sequence
from typing import Any, NamedTuple

from tessera import _core
from tessera._graph.collections import is_expression
from tessera._util import policy
from tessera._util.thresholds import threshold
from tessera.array._functions.layouts import Layout, layout_of
from tessera.array._functions.stand_ins import Outcome

NAMES = {*_core.ELEMENTWISE, "__getitem__", "__setitem__"}
FORMS_MAX = 256
CHUNKS_MAX = threshold(4096)  # along an axis, since a form lists them
ORDINARY_MAX = 127  # every dtype holds the numbers from 0 to this one


class Known(NamedTuple):
    """The outcome of a call whose outputs are one new array, or one argument that it changes."""

    layouts: list[Layout]
    changed: list[int]
    returns: bool  # the new or changed array, and not None
    is_fortran: bool


_known: dict[Hashable, Known] = {}


def _form_of_argument(arg: Any, arrays: Sequence[Any], is_operand: bool) -> Any:
    """Raises TypeError for an argument that has no form."""
    if isinstance(arg, _core.Array):
        if not is_operand and arg._is_counted and arg.dtype_name != "bool":
            raise TypeError  # the library may read its elements
        return next(i for i, x in enumerate(arrays) if x is arg)
    if type(arg) is tuple:
        return tuple(_form_of_argument(part, arrays, False) for part in arg)
    if type(arg) is slice:
        return slice, _form_of_argument((arg.start, arg.stop, arg.step), (), False)
    if type(arg) in (int, float) and is_operand and 0 <= arg <= ORDINARY_MAX:
        return (type(arg),)
    if type(arg) in (bool, int, float, complex) or arg is None or arg is Ellipsis:
        return type(arg), arg
    raise TypeError


def form_of(name: str, args: Sequence[Any], arrays: Sequence[Any]) -> Hashable:
    """Return the form of a call without keywords, or None if its outcome may depend on more."""
    if name not in NAMES or any(x._encoded is not None for x in arrays):
        return None
    # The value of a key or an exponent may decide the layout.
    exact = 1 if name in ("__getitem__", "__setitem__", "power") else None
    try:
        given = tuple(_form_of_argument(arg, arrays, i != exact) for i, arg in enumerate(args))
    except TypeError, StopIteration:
        return None
    layouts = tuple(map(layout_of, arrays))
    if any(len(axis.chunks or ()) > CHUNKS_MAX for layout in layouts for axis in layout.axes):
        return None
    states = tuple((x._is_counted, x._is_fortran) for x in arrays)
    return name, given, layouts, states, tuple(map(vars(policy).get, policy.IN_DASK_MODE))


def recall(form: Hashable) -> Known | None:
    """Return what earlier trials of a form have found."""
    return _known.get(form)


def remember(form: Hashable, outcome: Outcome) -> None:
    """Keep what the trials of a form have found, if `Known` can describe it."""
    result, changed = outcome.result, outcome.changed
    returned = [i for i, x in enumerate(outcome.operands) if x is result]
    is_simple = (
        len(changed) == 1 if result is None else is_expression(result) and returned == changed
    )
    if form is not None and is_simple:
        if len(_known) >= FORMS_MAX:
            _known.clear()
        returns = result is not None
        _known[form] = Known(outcome.layouts, changed, returns, returns and result._is_fortran)
