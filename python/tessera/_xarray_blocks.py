# SPDX-License-Identifier: Apache-2.0
"""xarray.map_blocks for objects that hold arrays of Tessera: one delayed call for each block."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Hashable, Mapping, Sequence
from itertools import accumulate, pairwise, product
from typing import Any

import numpy as np
import xarray

import tessera.array as da
from tessera import _session
from tessera._captured import Captured
from tessera._collections import with_arrays_changed
from tessera._delayed import Delayed

LABELLED = (xarray.DataArray, xarray.Dataset)
DATA = "<the array>"  # the name of the variable of a DataArray

Chunks = Mapping[Hashable, tuple[int, ...]]
Place = dict[Hashable, int]  # the number of a block along each dimension


def _dataset(obj: Any) -> Any:
    return obj.to_dataset(name=DATA) if isinstance(obj, xarray.DataArray) else obj


def _block(obj: Any, chunks: Chunks, place: Place) -> Any:
    if not isinstance(obj, LABELLED):
        return obj
    spans = {dim: list(pairwise([0, *accumulate(chunks[dim])])) for dim in place if dim in chunks}
    return obj.isel({dim: slice(*spans[dim][place[dim]]) for dim in spans if dim in obj.dims})


def _on_empty(func: Callable[..., Any], inputs: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    def empty(obj: Any) -> Any:
        none = obj.isel(dict.fromkeys(obj.dims, slice(0)))
        return with_arrays_changed(lambda x: np.zeros(x.shape, x.dtype), none)

    return func(*(empty(x) if isinstance(x, LABELLED) else x for x in inputs), **kwargs)


def _widened(template: Any, sample: Callable[[], Any]) -> Any:
    """Dask does not hold a result to the dtypes of the template, so integers may become floats."""
    frame = _dataset(template).copy(deep=False)
    exact = [name for name, one in frame.items() if one.dtype.kind in "biu"]
    with contextlib.suppress(Exception):  # a function that needs a template may refuse the sample
        made = _dataset(sample()) if exact else {}
        for name in exact:
            frame[name] = frame[name].astype(np.result_type(frame[name].dtype, made[name].dtype))
    return frame


def _inferred(func: Callable[..., Any], inputs: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    """Return a template for the result, from a call on empty inputs."""
    try:
        made = _on_empty(func, inputs, kwargs)
    except Exception as error:
        raise ValueError(
            "map_blocks: cannot infer the result from a call on empty blocks; pass `template`"
        ) from error
    if not isinstance(made, LABELLED):
        raise TypeError(f"map_blocks: the function returned {type(made)}, not an object of xarray")
    known = [x for x in inputs if isinstance(x, LABELLED)]
    sizes = dict(made.sizes) | {d: n for x in known for d, n in x.sizes.items() if d in made.dims}
    coords = {name: one.variable for x in reversed(known) for name, one in x.coords.items()}

    def grown(variable: Any) -> Any:
        shape = [sizes[dim] for dim in variable.dims]
        data = np.broadcast_to(np.zeros((), variable.dtype), shape)
        return xarray.Variable(variable.dims, data, variable.attrs, variable.encoding)

    found = _dataset(made)
    kept = {
        name: coords.get(name, one.variable if name in found.indexes else grown(one.variable))
        for name, one in found.coords.items()
    }
    whole = xarray.Dataset({k: grown(v.variable) for k, v in found.items()}, kept, found.attrs)
    return whole[DATA].rename(made.name) if isinstance(made, xarray.DataArray) else whole


def _checked(result: Any, expected: Any) -> dict[Hashable, Any]:
    """Return the data of each variable of a block, which has to match its part of the template."""
    if not isinstance(result, LABELLED):
        raise TypeError(
            f"map_blocks: the function returned {type(result)}, not an object of xarray"
        )
    found = _dataset(result)
    if different := set(found.variables) ^ set(expected.variables):
        raise ValueError(f"map_blocks: only one of result and template has {different}")
    if dict(found.sizes) != dict(expected.sizes):
        raise ValueError(
            f"map_blocks: a block has the sizes {dict(found.sizes)}, and the template says "
            f"{dict(expected.sizes)}"
        )
    for name, index in expected.indexes.items():
        if not index.equals(found.indexes.get(name)):
            raise ValueError(f"map_blocks: the index {name!r} of a block is not the template's")
    return {k: found.variables[k].transpose(*v.dims).data for k, v in expected.variables.items()}


def _call(func: Callable[..., Any], expected: Any, kwargs: Any, *blocks: Any) -> Any:
    return _checked(func(*blocks, **kwargs), expected)


def _joined(pieces: Mapping[tuple[int, ...], Any], counts: Sequence[int], at: Any = ()) -> Any:
    if len(at) == len(counts):
        return pieces[at]
    parts = [_joined(pieces, counts, (*at, i)) for i in range(counts[len(at)])]
    return da.concatenate(parts, len(at))


def _output_chunks(template: Any, chunks: Chunks) -> Chunks:
    if not template.chunksizes:
        raise ValueError("map_blocks: the template has no chunked arrays")
    for dim, sizes in template.chunksizes.items():
        if len(sizes) != len(chunks.get(dim, (0,))):
            raise ValueError(f"map_blocks: the template has another number of chunks along {dim!r}")
    found: Chunks = template.chunksizes
    return found


def _input_chunks(inputs: Sequence[Any]) -> Chunks:
    labelled = [x for x in inputs if isinstance(x, LABELLED)]
    chunks: dict[Hashable, tuple[int, ...]] = {}
    for x in xarray.align(*labelled, join="exact", copy=False):
        for dim, sizes in x.chunksizes.items():
            if chunks.setdefault(dim, sizes) != sizes:
                raise ValueError(f"map_blocks: the arguments have different chunks along {dim!r}")
    return chunks


def _block_result(
    func: Callable[..., Any],
    blocks: Sequence[Any],
    kwargs: Any,
    expected: Any,
    names: Sequence[Any],
) -> list[Any]:
    """Return the lazy data of some variables of one block of the result."""
    if not _session.is_embedded():  # workers cannot run the function, so it gets lazy blocks
        data = _call(func, expected, kwargs, *blocks)
        return [da.array(data[name]) for name in names]
    made: Any = Delayed(_call, func, Captured(expected, by_reference=True), kwargs, *blocks)
    return [da.from_delayed(made[k], expected[k].shape, expected[k].dtype) for k in names]


def map_blocks(
    func: Callable[..., Any],
    obj: Any,
    args: Sequence[Any] = (),
    kwargs: Mapping[str, Any] | None = None,
    template: Any = None,
) -> Any:
    """Apply `func` to each block of `obj` and of the objects of xarray in `args`."""
    kwargs, inputs = dict(kwargs or {}), [obj, *args]
    chunks = _input_chunks(inputs)
    out_chunks = chunks if template is None else _output_chunks(template, chunks)
    if template is None:
        frame = _dataset(template := _inferred(func, inputs, kwargs))
    else:
        frame = _widened(template, lambda: _on_empty(func, inputs, kwargs))
    if dropped := [dim for dim in chunks if len(chunks[dim]) > 1 and dim not in frame.dims]:
        raise ValueError(f"map_blocks: the result lacks the chunked dimensions {dropped}")
    others = {name: one for name, one in frame.variables.items() if name not in frame.xindexes}
    names = [name for name, one in others.items() if one.dtype.kind in "biufc"]
    if refused := others.keys() - names - obj.coords.keys():
        raise NotImplementedError(f"map_blocks: the variables {refused} do not hold numbers")
    pieces: dict[Hashable, dict[tuple[int, ...], Any]] = {name: {} for name in names}
    for numbers in product(*(range(len(sizes)) for sizes in chunks.values())):
        place = dict(zip(chunks, numbers, strict=True))
        blocks = [_block(x, chunks, place) for x in inputs]
        made = _block_result(func, blocks, kwargs, _block(frame, out_chunks, place), names)
        for name, data in zip(names, made, strict=True):
            at = tuple(place.get(dim, 0) if dim in out_chunks else 0 for dim in others[name].dims)
            pieces[name].setdefault(at, data)
    result = frame.copy(deep=False)
    for name, own in pieces.items():
        counts = [len(out_chunks.get(dim, (0,))) for dim in others[name].dims]
        result.variables[name]._data = _joined(own, counts)
    return result[DATA].rename(template.name) if isinstance(template, xarray.DataArray) else result
