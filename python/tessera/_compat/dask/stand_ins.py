# SPDX-License-Identifier: Apache-2.0
"""Names that libraries import from Dask even where they build no graphs, for when it is absent."""

import abc
from collections.abc import Hashable, Mapping
from typing import Any, NoReturn

import numpy as np

from tessera._compat.dask.chunk_graphs import ChunkGraph
from tessera._runtime.machine import processors
from tessera._serialize.tokens import TokenizationError, normalize_token, tokenize
from tessera.base import flatten

__all__ = [
    "CPU_COUNT",
    "DaskCollection",
    "Graph",
    "HighLevelGraph",
    "Key",
    "PerformanceWarning",
    "TokenizationError",
    "concatenate3",
    "flatten",
    "meta_from_array",
    "normalize_token",
    "tokenize",
]

CPU_COUNT = processors()
DaskCollection, Graph, Key = Any, Mapping[Hashable, Any], Hashable


class HighLevelGraph(metaclass=abc.ABCMeta):  # noqa: B024
    """It can only merge the graphs of Tessera's own collections."""

    @staticmethod
    def _refuse(*args: Any, **keywords: Any) -> NoReturn:
        raise NotImplementedError(
            "HighLevelGraph: Tessera takes this class from Dask, which is not installed; install "
            "it, or give the graph as a dict"
        )

    __new__ = from_collections = _refuse

    @staticmethod
    def merge(*graphs: Any) -> ChunkGraph:
        """Return the graph of all that the graphs of some collections compute."""
        if not all(isinstance(graph, ChunkGraph) for graph in graphs):
            HighLevelGraph._refuse()
        return ChunkGraph(*(one for graph in graphs for one in graph.collections))


HighLevelGraph.register(ChunkGraph)


class PerformanceWarning(Warning):
    """Programs filter this warning of Dask. Tessera does not issue it."""


def meta_from_array(x: Any, ndim: int | None = None, dtype: Any = None) -> Any:
    """Return an empty NumPy array with the dtype and number of axes of `x`."""
    if isinstance(x, (list, tuple)):
        return type(x)(meta_from_array(one, ndim, dtype) for one in x)
    if isinstance(x, type):
        return np.empty((0,) * (ndim or 0), dtype).view(x)
    like = x if hasattr(x, "dtype") and hasattr(x, "ndim") else np.asarray(x)
    return np.empty((0,) * (like.ndim if ndim is None else ndim), dtype or like.dtype)


def concatenate3(arrays: Any) -> Any:
    """Join nested lists of NumPy arrays, one level for each axis."""
    return np.block(arrays)
