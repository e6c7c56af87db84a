# SPDX-License-Identifier: Apache-2.0
"""A function with its arguments as JSON, for workers: data, and functions by their names.

None, bools, ints, floats and strings stand for themselves. All else is a list that begins with
its kind. To read a description calls no function that it names.
"""

import json
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import ArrayReference, Calls, ResultReference
from tessera._serialize.registry import find, name_of

ARRAY_BYTES_MAX = 2**20  # a larger argument is better an array of Tessera
NUMBERS = "biufc"


class Indescribable(Exception):
    """Something exists in this process alone."""


def _form_of_numpy(value: Any) -> list[Any]:
    if isinstance(value, (np.dtype, type)):
        return ["type" if isinstance(value, type) else "dtype", np.dtype(value).str]
    if value.dtype.kind not in NUMBERS or value.nbytes > ARRAY_BYTES_MAX:
        raise Indescribable
    kind = "array" if isinstance(value, np.ndarray) else "scalar"
    return [kind, value.dtype.str, value.tobytes().hex(), *value.shape]


PARTS: dict[type, Callable[[Any], Any]] = {
    list: list,
    tuple: list,
    dict: dict.items,
    range: lambda value: (value.start, value.stop, value.step),
    slice: lambda value: (value.start, value.stop, value.step),
    complex: lambda value: (value.real, value.imag),
    bytes: lambda value: (value.hex(),),
    type(...): lambda value: (),
    partial: lambda value: (value.func, value.args, value.keywords),
    ArrayReference: lambda value: (value.number,),
    ResultReference: lambda value: (value.number,),
}
TAGS: dict[type, str] = {ArrayReference: "Block", ResultReference: "Step"}  # as journals have them


def _form(value: Any) -> Any:
    value = value.snapshot if type(value) is Captured else value
    kind: type = list if type(value) is Calls else type(value)
    if value is None or kind in (bool, int, float, str):
        return value
    if kind in PARTS:
        return [TAGS.get(kind, kind.__name__), *map(_form, PARTS[kind](value))]
    is_number_type = kind is type and value in (bool, int, float, complex, *np.sctypeDict.values())
    if kind is np.ndarray or isinstance(value, (np.generic, np.dtype)) or is_number_type:
        return _form_of_numpy(value)
    if callable(value) and (name := name_of(value)):
        return ["function", name]
    raise Indescribable


def describe(value: Any) -> bytes | None:
    """The description of `value`; None if it has a part such as a lambda or an open file."""
    try:
        return json.dumps(_form(value), separators=(",", ":")).encode()
    except Indescribable, RecursionError:
        return None


def _array(dtype: str, digits: str, *shape: int) -> Any:
    return np.frombuffer(bytes.fromhex(digits), dtype).reshape(shape)


MAKERS: dict[str, Callable[..., Any]] = {
    "list": lambda *parts: list(parts),
    "tuple": lambda *parts: parts,
    "dict": lambda *items: dict(items),
    "range": range,
    "slice": slice,
    "complex": complex,
    "bytes": bytes.fromhex,
    "ellipsis": lambda: ...,
    "partial": lambda function, args, keywords: partial(function, *args, **keywords),
    "Block": ArrayReference,
    "Step": ResultReference,
    "dtype": np.dtype,
    "type": lambda name: np.dtype(name).type,
    "array": _array,
    "scalar": lambda dtype, digits: _array(dtype, digits)[()],
    "function": find,
}


def _value(form: Any) -> Any:
    return MAKERS[form[0]](*map(_value, form[1:])) if isinstance(form, list) else form


def read(description: bytes) -> Any:
    """What describe() was given, with this worker's functions."""
    return _value(json.loads(description))
