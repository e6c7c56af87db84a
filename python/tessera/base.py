# SPDX-License-Identifier: Apache-2.0
"""Functions on lazy objects, with the names that they have in `dask.base`."""

from collections.abc import Iterable, Iterator
from typing import Any

from tessera._graph.annotations import annotate
from tessera._graph.collections import ARRAYS, is_of_dask, lazy_variables
from tessera._graph.compute import compute, persist
from tessera._graph.task_graph import Deferred
from tessera._graph.visualize import visualize
from tessera._serialize.tokens import normalize_token, tokenize
from tessera._util.warnings import warn_unknown

__all__ = [
    "annotate",
    "compute",
    "flatten",
    "is_dask_collection",
    "normalize_token",
    "optimize",
    "persist",
    "tokenize",
    "visualize",
]


def is_dask_collection(x: Any) -> bool:
    """Return whether an object is lazy.

    Parameters
    ----------
    x : object
        The object to test.

    Returns
    -------
    bool
        True for a Tessera array, a delayed value, an xarray object that contains Tessera arrays,
        and a collection of Dask.

    Examples
    --------
    >>> import tessera
    >>> tessera.is_dask_collection(tessera.delayed(1)), tessera.is_dask_collection(1)
    (True, False)
    """
    return isinstance(x, (*ARRAYS, Deferred)) or bool(lazy_variables(x)) or is_of_dask(x)


def optimize(*args: Any, traverse: bool = True, **options: Any) -> tuple[Any, ...]:
    """Return the arguments unchanged.

    Parameters
    ----------
    *args
        Lazy objects, or any other values.
    traverse : bool, default True
        Accepted for compatibility with Dask. It has no effect.
    **options
        Other keywords have no effect and cause a warning.

    Returns
    -------
    tuple
        The arguments.

    Notes
    -----
    Dask returns collections with an optimized graph. Tessera optimizes each computation as a whole
    when it starts, so there is nothing to do in advance.
    """
    warn_unknown("optimize", options)
    return args


def flatten(seq: Iterable[Any], container: Any = list) -> Iterator[Any]:
    """Iterate over the items of nested lists.

    Parameters
    ----------
    seq : iterable
        The nested lists. A string counts as one item.
    container : type or tuple of type, default list
        The types to descend into.

    Yields
    ------
    object
        Each item that is not a container, depth first.
    """
    for item in [seq] if isinstance(seq, str) else seq:
        yield from flatten(item, container) if isinstance(item, container) else [item]
