# SPDX-License-Identifier: Apache-2.0
"""Runs the "p2p" shuffles of Dask's data frames as shuffles by tasks.

The method "p2p" is a service of Dask's own workers. The method "tasks" puts the same rows into the
same partitions. Every operation that shuffles is lowered to one of the two expressions below.
"""

import inspect
from typing import Any

from tessera._compat.patches import Function, wraps

EXPRESSIONS = "dask.dataframe.dask_expr"


@wraps("dask.utils:get_default_shuffle_method", everywhere=True)
def _default_method(usual: Function, /) -> Any:
    method = usual()
    return "tasks" if method == "p2p" else method


def _lower_with_tasks(usual: Function, expression: Any, parameter: str) -> Any:
    if getattr(expression, parameter, None) == "p2p":
        return expression.substitute_parameters({parameter: "tasks"})
    return usual(expression)


@wraps(f"{EXPRESSIONS}._shuffle:Shuffle._lower")
def _lower_shuffle(usual: Function, /, expression: Any) -> Any:
    return _lower_with_tasks(usual, expression, "method")


@wraps(f"{EXPRESSIONS}._merge:Merge._lower")
def _lower_merge(usual: Function, /, expression: Any) -> Any:
    return _lower_with_tasks(usual, expression, "shuffle_method")


@wraps(f"{EXPRESSIONS}._collection:FrameBase.shuffle", reads=["shuffle_method"])
def _shuffle(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    """For "p2p", this method would ask Dask's workers which dtypes they support."""
    call = inspect.signature(usual).bind(*args, **keywords)
    if call.arguments.get("shuffle_method") == "p2p":
        call.arguments["shuffle_method"] = "tasks"
    return usual(*call.args, **call.kwargs)
