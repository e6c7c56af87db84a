# SPDX-License-Identifier: Apache-2.0
"""Makes one function on chunks of equal calls, as the tokens of Dask do.

Calls are equal only if their parts are equal constants, the same NumPy arrays, or the same importable
functions. Arrays that merely have equal contents stay apart, since a function may write to them. So
does all that may hide a state, such as a random generator, for which Dask's tokens may differ. Keys
contain addresses, so each entry is dropped with the kernel that holds those objects.
"""

import types
import weakref
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Reference
from tessera._runtime.sessions import current
from tessera._serialize.contents import import_path
from tessera._serialize.identity import Remembered, combined_key, serial_of, unique_key
from tessera._util.nested import SCALARS
from tessera.array._functions.origins import Function, Operation

_kernels = weakref.WeakValueDictionary[Hashable, Any]()


def _key(value: Any, of_object: Callable[[Any], Hashable]) -> Any:
    kind = type(value)
    if kind in SCALARS or value is ... or isinstance(value, np.dtype):
        if kind in (str, bytes):
            return kind, value
        return kind, hex(value) if kind is int else repr(value)
    if isinstance(value, (np.number, np.bool_)):
        return value.dtype.str, value.tobytes()
    if kind in (tuple, slice):
        parts = value if kind is tuple else (value.start, value.stop, value.step)
        return kind, *(_key(part, of_object) for part in parts)
    return of_object(value)


def _of_argument(value: Any) -> Any:
    if type(value) is Captured:  # an unchanged array has the same snapshot
        return _key(value.snapshot, _of_argument)
    if isinstance(value, Reference):
        return "input", value.number
    is_named = isinstance(value, (types.FunctionType, type)) and import_path(value) is not None
    is_numbers = type(value) is np.ndarray and not value.dtype.hasobject
    return id(value) if is_named or is_numbers else unique_key()


def _of_operand(value: Any) -> Hashable:
    """Equal expressions may differ after a correction, so the key of an array has its origin."""
    if isinstance(value, _core.Array):
        x: Any = value
        return x._node, repr(x.dtype), x._origin and (_of_step(x._origin.step), x._origin.number)
    if type(value) is partial:
        return "partial", _key((value.func, value.args, *value.keywords.items()), _of_operand)
    if type(value) is list:
        return "list", _key(tuple(value), _of_operand)
    return serial_of(value) if type(value) is types.FunctionType else unique_key()


def _new_step_key(step: Any) -> str:
    if type(step) is Operation:
        return combined_key(_key(step.call, _of_operand))
    return step.key if type(step) is Function else unique_key()


_step_keys = Remembered(_new_step_key)


def _of_step(last: Any) -> Any:
    waiting = [last]
    while waiting:  # chains of operations are longer than recursion may be
        if (step := waiting.pop()) in _step_keys:
            continue
        inputs = (
            [x._origin.step for x in step.arrays if x._origin] if type(step) is Operation else []
        )
        if missing := [one for one in inputs if one not in _step_keys]:
            waiting += [step, *missing]
        else:
            _step_keys(step)
    return _step_keys(last)


def merged(kernel: Any, inputs: Sequence[tuple[Any, Any]], kind: Any, *details: Any) -> Any:
    """Return the kernel of an earlier, equal call on the same labelled inputs, or else `kernel`.

    Its first argument is its calls. `kind` is the type of its result, and `details` has all else
    that it depends on, in hashable form.
    """
    is_plain = isinstance(kind, np.dtype) and all(x._backing is None for x, _ in inputs)
    if not is_plain or len(kernel.args[0]) > 1:
        return kernel
    ((function, args, keywords),) = kernel.args[0]
    call = _key((function, args, *keywords.items()), _of_argument), kernel.args[0].bound
    arrays = tuple((_of_operand(x), labels) for x, labels in inputs)
    return _kernels.setdefault((current(), kernel.func, call, arrays, kind, details), kernel)
