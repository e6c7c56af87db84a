# SPDX-License-Identifier: Apache-2.0
"""Keeps the meaning of operations on bags that rely on Dask's defaults.

Without a client, Dask runs bags in processes and shuffles them on disk. Tessera runs them on
threads, and always shuffles by tasks.
"""

import copy
import importlib
import inspect
import numbers
from typing import Any

import numpy as np

from tessera._compat.patches import Function, wraps

_tokenize = importlib.import_module("dask.base").tokenize
_getter = importlib.import_module("toolz.itertoolz").getter


def _comparable(key: Any) -> Any:
    """Return the same value for equal keys of different types, such as 1 and 1.0."""
    if isinstance(key, tuple):
        return tuple(map(_comparable, key))
    if isinstance(key, str):
        return str.__str__(key)
    is_number = isinstance(key, (numbers.Number, np.bool_)) and key == key
    if is_number and key in (0, 1):  # so the two groups of a predicate keep Dask's order
        return bool(key)
    return hash(key) if is_number else key


def _hash_of(key: Any) -> int:
    """Unlike `hash`, this is the same in every process."""
    return int(_tokenize(_comparable(key)), 16)


@wraps("dask.bag.core:groupby_tasks", reads=["hash"])
def _by_tasks(usual: Function, /, bag: Any, grouper: Any, *args: Any, **keywords: Any) -> Any:
    if not args:
        keywords.setdefault("hash", _hash_of)
    return usual(bag, grouper if callable(grouper) else _getter(grouper), *args, **keywords)


@wraps("dask.bag.core:Bag.groupby", reads=["npartitions"])
def _groupby(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    groups = usual(*args, **keywords)
    count = inspect.signature(usual).bind(*args, **keywords).arguments.get("npartitions")
    return groups if count in (None, groups.npartitions) else groups.repartition(count)


@wraps("dask.bag.avro:read_chunk")
def _read_block(usual: Function, /, file: Any, *args: Any, **keywords: Any) -> Any:
    """All blocks get the same `OpenFile`, so one thread would close it for the others."""
    return usual(copy.copy(file), *args, **keywords)
