# SPDX-License-Identifier: Apache-2.0
"""Keeps track of the files that xarray's variables are still in, so that none is saved over.

Afterwards the variables would read the new data in place of their own. So each write of a dataset
begins with this check.
"""

import os
import weakref
from collections.abc import Iterator, Sequence
from typing import Any

from tessera._compat.xarray.internals.layers import backend_of
from tessera._graph.collections import ARRAYS
from tessera._graph.sources import Sources
from tessera._util.locations import (
    arrays_around,
    containers,
    file_locations,
    identity,
    is_zarr_array,
    location_of,
)

LAZY = ARRAYS

# The objects through which the engine "tessera" reads each file, or each directory of a Zarr array.
_readers: dict[str, weakref.WeakSet[Any]] = {}


def watch(path: str, reader: Any) -> None:
    """Note that `reader` reads the file or directory `path` lazily."""
    _readers.setdefault(location_of(path), weakref.WeakSet()).add(reader)


def _in_dask_graph(graph: Any) -> list[Any]:
    """Return the lazy variables of xarray and the Zarr arrays among the arguments of some tasks."""
    found: dict[int, Any] = {}
    pending: list[Any] = []
    for layer in getattr(graph, "layers", {"": graph}).values():
        # A blockwise layer names its arguments once, so its tasks need not be created.
        pending += layer.indices if hasattr(layer, "output_indices") else layer.values()
    seen: dict[int, Any] = {}
    while pending:
        if isinstance(x := pending.pop(), (str, int, slice)) or id(x) in seen:
            continue
        seen[id(x)] = x
        if type(x) in (tuple, list, dict):
            pending += x.values() if type(x) is dict else x
        elif hasattr(type(x), "get_duck_array") or is_zarr_array(x):
            found[id(x)] = x
        elif hasattr(type(x), "dependencies"):  # a task, or data in a graph
            pending += (getattr(x, "args", ()), getattr(x, "value", ()))
    return list(found.values())


def _data_of(variable: Any) -> Any:
    """Return the array of a variable, without the units of Pint."""
    data = variable._data
    return data.magnitude if hasattr(type(data), "magnitude") else data


def _sources_of_dask(data: Any, is_exact: bool) -> list[Any]:
    """Unless `is_exact`, which is slower, they include what a slice has left out."""
    graph = data.__dask_graph__()
    if is_exact and hasattr(graph, "cull"):
        keys = data.__dask_keys__()
        while keys and isinstance(keys[0], list):
            keys = [key for some in keys for key in some]
        graph = graph.cull(set(keys))
    return _in_dask_graph(graph or {})


def _locations(variable: Any, is_emptied: bool, is_exact: bool) -> Iterator[str]:
    """The files from which a variable that holds no array of Tessera has yet to be read."""
    array = _data_of(variable)
    if hasattr(array, "__dask_graph__"):
        sources = _sources_of_dask(array, is_exact)
    elif variable.chunks is not None:  # what a chunked array of another library reads is not known
        yield from (path for path, readers in list(_readers.items()) if readers)
        return
    else:
        sources = [] if variable._in_memory else [array]
    for data in map(backend_of, sources):
        found = file_locations(data)
        if is_emptied or any(data in _readers.get(path, ()) for path in found):
            yield from found


def _sources_among(
    targets: list[str], variables: list[Any], is_emptied: bool, is_exact: bool
) -> list[str]:
    """Return the targets that the variables read, that contain what they read, or are part of it.

    An append of lazy arrays goes to a draft, so only the other variables of Tessera's engine matter.
    """
    read = Sources([x for x in map(_data_of, variables) if isinstance(x, LAZY)])
    others = (x for x in variables if not isinstance(_data_of(x), LAZY))
    locations = [location for x in others for location in _locations(x, is_emptied, is_exact)]
    locations += read.locations if is_emptied else []
    affected = containers(locations)
    return [
        target
        for target in targets
        if any(
            identity(x) in affected or (is_emptied and read.opened(x))
            for x in (target, *arrays_around(target, locations))
        )
    ]


def check_sources(
    name: str, datasets: Sequence[Any], targets: list[str], *, is_emptied: bool
) -> None:
    """Raise if the writer `name` would destroy a source of the datasets or trees."""
    targets = [
        x for x in targets if not os.path.isabs(x) or os.path.exists(x) or arrays_around(x, ())
    ]
    nodes = [
        x for one in datasets for x in (one.subtree if hasattr(type(one), "subtree") else [one])
    ]
    variables = [item for node in nodes for item in node.variables.items()]
    suspects = targets and _sources_among(targets, [x for _, x in variables], is_emptied, False)
    for key, variable in variables if suspects else ():
        for target in _sources_among(suspects, [variable], is_emptied, True):
            place = os.path.realpath(target) if os.path.isabs(target) else target
            raise PermissionError(
                f"{name}: the variable {key!r} has not yet been read from {place}. Call load() "
                "first, or write to another path"
            )
