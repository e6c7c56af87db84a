# SPDX-License-Identifier: Apache-2.0
"""Finds the rule that gives the chunks of a call. The record of its operation names it.

An operation without a rule works on the chunks themselves. That is right for all that show chunks
to a function or a store, or whose results have unknown sizes.
"""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

from tessera import _core
from tessera.array._base.catalog import traits_of
from tessera.array._chunking import general, joins, reshapes, selections, windows
from tessera.array._chunking.calls import Call, Rule

MODULES = {
    module.__name__.rpartition(".")[2]: module
    for module in (general, joins, reshapes, selections, windows)
}


@functools.cache
def named_rule(name: str) -> Rule | None:
    """Return the rule that the record of an operation names."""
    if (path := traits_of(name).chunks) is None:
        return None
    module, _, function = path.partition(".")
    rule: Rule = getattr(MODULES[module], function)
    return rule


def _has_lazy_mask(key: Any) -> bool:
    entries = key if isinstance(key, tuple) else (key,)
    return any(isinstance(x, _core.Array) and x.dtype_name == "bool" for x in entries)


def _has_given_chunks(name: str, args: Any, options: Any) -> bool:
    """Whether a call creates an array with explicit chunks, which are then also its parts."""
    if name == "from_array" and args and type(args[0]) is np.ndarray:
        chunks = args[1] if len(args) > 1 else options.get("chunks")
    else:
        chunks = options.get("chunks") if name in ("arange", "empty", "ones", "zeros") else None
    return type(chunks) is int or (type(chunks) is tuple and all(type(x) is int for x in chunks))


def rule_of(name: str, function: Callable[..., Any], args: Any, options: Any) -> Rule | None:
    """Return the rule for a call of the public function `name`, which `function` implements."""
    if _has_given_chunks(name, args, options):
        return None
    if name == "unique" and Call(function, args, options)["return_inverse"]:
        return None
    return None if name == "__getitem__" and _has_lazy_mask(args[1]) else named_rule(name)
