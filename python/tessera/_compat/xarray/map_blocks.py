# SPDX-License-Identifier: Apache-2.0
"""xarray.map_blocks for objects that hold arrays of Tessera.

It is one function on chunks, which puts the labels back around them. What that cannot express, such
as objects, a delayed argument or many variables, is one delayed call for each block instead.
"""

import contextlib
import copy
import math
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial
from itertools import product
from typing import Any

import numpy as np
import xarray
from xarray.core.parallel import check_result_variables, infer_template

import tessera.array as da
from tessera._compat.xarray.backend import runs_python
from tessera._compat.xarray.quantities import with_units_inside
from tessera._graph.collections import has_grid, is_of_dask, lazy_variables, with_arrays_changed
from tessera._graph.delayed import Delayed
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import LAZY
from tessera._runtime.chunk_sizes import chunk_slice
from tessera._runtime.limits import check_chunk_objects
from tessera._serialize.bindings import bound_among
from tessera._util.nested import leaves
from tessera.array._base.calls import make
from tessera.array._base.chunk_types import foreign_meta, is_foreign
from tessera.array._base.encoded import has_fixed_size
from tessera.array._functions import marshal
from tessera.array._functions.apply import Task, chunk_index
from tessera.array._functions.origins import declared
from tessera.array._translate.calls import CALLERS, LabelledCall

LABELLED = (xarray.DataArray, xarray.Dataset)
DATA = "<the array>"  # the name of the variable of a DataArray
INPUTS_MAX, RESULTS_MAX, NDIM_MAX = 64, 16, 15  # of a function on chunks

Chunks = Mapping[Hashable, tuple[int, ...]]
ChunkIndex = dict[Hashable, int]  # the number of a block along each dimension


def _dataset(obj: Any) -> Any:
    return obj.to_dataset(name=DATA) if isinstance(obj, xarray.DataArray) else obj


def _with_plain_coords(ds: Any, coords: Mapping[Hashable, Any]) -> Any:
    """Add coordinates. xarray would give an index to one that has the name of its dimension."""
    return ds.assign_coords(xarray.Coordinates(coords, indexes={})) if coords else ds


def _foreign_meta(data: Any) -> Any:
    """Return an example of the chunks of `data`, or None if they are NumPy arrays."""
    data = with_units_inside(data)
    return data if is_foreign(data) else foreign_meta(data)


def _sample(x: Any) -> Any:
    return np.zeros(x.shape, x.dtype) if (meta := _foreign_meta(x)) is None else meta


def _on_sample(
    func: Callable[..., Any], inputs: Sequence[Any], kwargs: Mapping[str, Any], length: int
) -> Any:
    def sample(obj: Any) -> Any:
        # Like the blocks, the sample has no encodings. Those of an input may not suit the result.
        corner = obj.isel(dict.fromkeys(obj.dims, slice(length))).drop_encoding()
        return with_arrays_changed(_sample, corner)

    return func(*(sample(x) if isinstance(x, LABELLED) else x for x in inputs), **kwargs)


def _result_for_dtypes(frame: Any, sample: Callable[[int], Any]) -> Any:
    """Call the function on empty inputs. Times have no mean then, so they get a second try."""
    try:
        return sample(0)
    except Exception:
        if not any(one.dtype.kind in "mM" for one in frame.values()):
            raise
    return sample(1)


def _widened(template: Any, sample: Callable[[int], Any]) -> Any:
    """Dask does not hold a result to the dtypes of the template, so integers may become floats.

    Times and strings may become anything, which a compute could not correct.
    """
    frame = _dataset(template).copy(deep=False)
    exact = [name for name, one in frame.items() if one.dtype.kind in "biumMSU"]
    with contextlib.suppress(Exception):  # a function that needs a template may refuse the sample
        made = _dataset(_result_for_dtypes(frame, sample)) if exact else {}
        for name in exact:
            variable, found = frame.variables[name], made[name].dtype
            if variable.dtype.kind in "biu" and found.kind in "biufc":
                variable._data = variable.astype(np.result_type(variable.dtype, found))._data
            elif variable.dtype.kind != found.kind:
                variable._data = np.broadcast_to(np.zeros((), found), variable.shape)
    return frame


def _check_type(result: Any) -> None:
    if not isinstance(result, LABELLED):
        raise TypeError(
            f"map_blocks: Function must return an xarray DataArray or Dataset, not {type(result)}"
        )


def _inferred(func: Callable[..., Any], inputs: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    """Return a template for the result, from a call on empty inputs."""
    # xarray raises the errors. It would need Dask to empty the inputs, so it is given none.
    made = infer_template(lambda _: _on_sample(func, inputs, kwargs, 0), None)
    known = [x for x in inputs if isinstance(x, LABELLED)]
    sizes = dict(made.sizes) | {d: n for x in known for d, n in x.sizes.items() if d in made.dims}
    coords = {name: one.variable for x in reversed(known) for name, one in x.coords.items()}

    def grown(variable: Any) -> Any:
        shape = [sizes[dim] for dim in variable.dims]
        data: Any = np.broadcast_to(np.zeros((), variable.dtype), shape)
        if (meta := _foreign_meta(variable._data)) is not None:  # it is never computed
            data = da.from_delayed(Delayed(tuple), tuple(shape), variable.dtype, meta)
        return xarray.Variable(variable.dims, data, variable.attrs, variable.encoding)

    found, kept = _dataset(made), {}
    for name, one in found.coords.items():
        own = coords.get(name, one.variable) if name in found.xindexes else grown(one.variable)
        kept[name] = own.copy(deep=False)
        kept[name].attrs, kept[name].encoding = one.attrs, one.encoding
    plain = {name: kept.pop(name) for name in list(kept) if name not in found.xindexes}
    whole = xarray.Dataset({k: grown(v.variable) for k, v in found.items()}, kept, found.attrs)
    whole = _with_plain_coords(whole, plain)
    return whole[DATA].rename(made.name) if isinstance(made, xarray.DataArray) else whole


def _slices(chunks: Chunks, index: ChunkIndex) -> dict[Hashable, slice]:
    return {dim: chunk_slice(chunks[dim], index[dim]) for dim in index if dim in chunks}


def _block(obj: Any, chunks: Chunks, index: ChunkIndex) -> Any:
    is_labelled = isinstance(obj, LABELLED)
    return obj.isel(_slices(chunks, index), missing_dims="ignore") if is_labelled else obj


class _Expected:
    """What the template says about the result for each block."""

    def __init__(self, frame: Any, chunks: Chunks) -> None:
        self.chunks = {dim: chunks.get(dim, (size,)) for dim, size in frame.sizes.items()}
        self.names = {"coords": set(frame.coords), "data_vars": set(frame.data_vars)}
        self.indexes = frame.coords.to_dataset().drop_vars(set(frame.coords) - set(frame.xindexes))
        self.lazy = {
            name: (one.dims, one.dtype)
            for name, one in frame.variables.items()
            if name not in frame.xindexes
        }
        self.metas = [_foreign_meta(frame.variables[name]._data) for name in self.lazy]

    def sizes(self, index: ChunkIndex) -> dict[Hashable, int]:
        return {dim: sizes[index.get(dim, 0)] for dim, sizes in self.chunks.items()}

    def joined(self, boxes: Mapping[Hashable, slice]) -> _Expected:
        """Return the same for three blocks along some dimensions, of which `boxes` is the second."""
        made = copy.copy(self)
        made.chunks = self.chunks | {d: (x.start, x.stop - x.start, 0) for d, x in boxes.items()}
        return made

    def data(self, result: Any, position: ChunkIndex) -> list[Any]:
        """Check the result for one block, and return the data of its variables."""
        _check_type(result)
        if missing := self.chunks.keys() - result.sizes.keys():
            raise ValueError(f"map_blocks: Dimensions {missing} missing from the result of a block")
        for dim, size in self.sizes(position).items():
            if result.sizes[dim] != size:
                raise ValueError(
                    f"map_blocks: Received dimension {dim!r} of length {result.sizes[dim]}, and "
                    f"the template says {size}"
                )
        for name, index in _block(self.indexes, self.chunks, position).xindexes.items():
            if name in result.xindexes and not index.equals(result.xindexes[name]):
                raise ValueError(f"map_blocks: Expected index {name!r} to be that of the template")
        check_result_variables(result, self.names, "coords")
        if isinstance(result, xarray.Dataset) and DATA not in self.names["data_vars"]:
            check_result_variables(result, self.names, "data_vars")
        found = _dataset(result).variables
        return [found[name].transpose(*dims).data for name, (dims, _) in self.lazy.items()]


class _Labels:
    """An object of xarray without its lazy variables, which come as chunks with the axes `dims`."""

    def __init__(self, obj: Any, dims: Sequence[Hashable]) -> None:
        whole, self.dims = _dataset(obj), dims
        lazy = {k: v for k, v in whole.variables.items() if isinstance(v._data, da.Array)}
        self.lazy = {name: (one.dims, one.attrs) for name, one in lazy.items()}
        self.rest, self.data_vars = whole.drop_vars(lazy), list(whole.data_vars)
        self.name = [obj.name] if isinstance(obj, xarray.DataArray) else []

    def around(self, blocks: Any, chunks: Chunks, index: ChunkIndex) -> Any:
        """Return one block of the object, taking its chunks from the iterator `blocks`."""
        rest, loaded = _block(self.rest, chunks, index), {}
        for name, (dims, attrs) in self.lazy.items():
            wide = xarray.Variable(self.dims, next(blocks), attrs)
            loaded[name] = wide.isel(dict.fromkeys(set(self.dims) - set(dims), 0)).transpose(*dims)
        data = {k: loaded.pop(k) if k in loaded else rest.variables[k] for k in self.data_vars}
        made = xarray.Dataset(data, rest.coords, rest.attrs)
        made = _with_plain_coords(made, loaded)
        return made[DATA].rename(self.name[0]) if self.name else made


def _run(call: Any, expected: _Expected, chunks: Chunks, orders: Any, task: Task) -> list[Any]:
    func, inputs, kwargs = call
    index = dict(
        zip(chunks, chunk_index(task.number, list(map(len, chunks.values()))), strict=True)
    )
    blocks = iter(task.blocks)
    given = [x.around(blocks, chunks, index) if isinstance(x, _Labels) else x for x in inputs]
    made = zip(
        expected.data(func(*given, **kwargs), index), expected.lazy.values(), orders, strict=True
    )
    return [xarray.Variable(own, data).set_dims(order).data for data, (own, _), order in made]


def _labelled_call(*args: Any) -> LabelledCall:
    from tessera._compat.xarray.translation.call import Call

    return Call(*args)


CALLERS[_run] = _labelled_call


def _reduced_dims(name: Hashable, lacking: Iterable[Hashable], wholes: Any) -> list[Hashable]:
    """Return those of the dimensions that a result lacks along which its blocks may differ."""
    given = [x.variables[name] for x in wholes if name in x.variables]
    return [dim for dim in lacking if not given or any(dim in one.dims for one in given)]


def _differs(name: Hashable, dims: Iterable[Hashable]) -> str:
    what = "the result" if name == DATA else f"the variable {name!r}"
    return (
        f"map_blocks: {what} differs between the blocks along {', '.join(map(repr, dims))}, which "
        "it lacks; rechunk the input to one chunk along the dimensions that the function reduces"
    )


def _common(name: Hashable, stacked: Any, own: Sequence[Hashable], wholes: Any) -> Any:
    """Return the values of a variable on which all blocks along its other dimensions agree."""
    lacking = [dim for dim in stacked.dims if dim not in own]
    reduced = _reduced_dims(name, lacking, wholes)
    stacked = stacked.isel({dim: -1 for dim in lacking if dim not in reduced})
    if not reduced:
        return stacked
    last = stacked.isel(dict.fromkeys(reduced, -1))
    agrees = ((stacked == last) | (stacked.isnull() & last.isnull())).all(reduced)
    return last.copy(data=make.require(last.data, agrees.data, _differs(name, reduced)))


def _on_chunks(func: Any, inputs: Any, kwargs: Any, chunks: Chunks, expected: _Expected) -> Any:
    """Return the lazy data of the result, or None if one function on chunks cannot make them."""
    wholes = [_dataset(x) for x in inputs if isinstance(x, LABELLED)]
    lazy = [one for x in wholes for one in lazy_variables(x)]
    dims = list(dict.fromkeys(d for one in sorted(lazy, key=lambda x: -x.ndim) for d in one.dims))
    others = [x for x in inputs if not isinstance(x, LABELLED)]
    orders = [
        [*(d for d in dims if d in own or len(chunks[d]) > 1), *(d for d in own if d not in dims)]
        for own, _ in expected.lazy.values()
    ]
    if (
        not runs_python()
        or any(has_grid(x._data) for x in lazy)
        or any(meta is not None for meta in expected.metas)
        or not all(has_fixed_size(dtype) for _, dtype in expected.lazy.values())
        or leaves([others, kwargs], LAZY)
        or len(lazy) > INPUTS_MAX
        or len(orders) > RESULTS_MAX
        or max(map(len, [dims, *orders])) > NDIM_MAX
        or not all(map(all, [*chunks.values(), *expected.chunks.values()]))
    ):
        return None
    labels = [_Labels(x, dims) if isinstance(x, LABELLED) else x for x in inputs]
    kernel = partial(_run, (func, labels, kwargs), expected, {d: chunks[d] for d in dims}, orders)
    vars(kernel).update(bound=bound_among([partial(func, *labels, **kwargs)]))
    results = [
        (dtype, tuple(expected.chunks[d] if d in own else (1,) * len(chunks[d]) for d in order))
        for (own, dtype), order in zip(expected.lazy.values(), orders, strict=True)
    ]
    made = declared(marshal.apply, kernel, [one.set_dims(dims).data for one in lazy], results)
    stacked = zip(expected.lazy.items(), map(xarray.Variable, orders, made), strict=True)
    return [_common(name, x, own, wholes).transpose(*own).data for (name, (own, _)), x in stacked]


def _call(func: Any, expected: _Expected, index: ChunkIndex, kwargs: Any, *blocks: Any) -> Any:
    return expected.data(func(*blocks, **kwargs), index)


def _common_piece(message: str, *pieces: Any) -> Any:
    first, *others = (xarray.Variable(range(np.ndim(one)), one) for one in pieces)
    if not all(map(first.equals, others)):
        raise ValueError(message)
    return pieces[0]


def _joined(pieces: Mapping[tuple[int, ...], Any], counts: Sequence[int], at: Any = ()) -> Any:
    if len(at) == len(counts):
        return pieces[at]
    parts = [_joined(pieces, counts, (*at, i)) for i in range(counts[len(at)])]
    return np.concatenate(parts, len(at))


def _by_calls(func: Any, inputs: Any, kwargs: Any, chunks: Chunks, expected: _Expected) -> Any:
    """Return the lazy data of the result. Where workers cannot run `func`, it gets lazy blocks."""
    call = partial(Delayed, _call) if (is_deferred := runs_python()) else _call
    shared = Captured(expected, by_reference=True) if is_deferred else expected
    check_chunk_objects("map_blocks", math.prod(map(len, chunks.values())))
    calls: list[tuple[ChunkIndex, Any]] = []
    for numbers in product(*(range(len(sizes)) for sizes in chunks.values())):
        index = dict(zip(chunks, numbers, strict=True))
        blocks = (_block(x, chunks, index) for x in inputs)
        calls.append((index, call(func, shared, index, kwargs, *blocks)))  # type: ignore[arg-type]

    wholes, results = [_dataset(x) for x in inputs if isinstance(x, LABELLED)], []
    for i, (name, (dims, dtype)) in enumerate(expected.lazy.items()):
        lacking = [dim for dim, sizes in chunks.items() if len(sizes) > 1 and dim not in dims]
        reduced = _reduced_dims(name, lacking, wholes)
        versions = defaultdict(list)
        for index, made in calls:
            if not any(index[dim] for dim in lacking if dim not in reduced):
                versions[tuple(index.get(dim, 0) for dim in dims)].append(made[i])
        common = partial(Delayed, _common_piece) if is_deferred else _common_piece
        pieces = {}
        for at, some in versions.items():
            piece = common(_differs(name, reduced), *some) if reduced else some[0]
            shape = tuple(expected.chunks[dim][n] for dim, n in zip(dims, at, strict=True))
            meta = expected.metas[i]
            pieces[at] = (
                da.from_delayed(piece, shape, dtype, meta) if is_deferred else da.array(piece)
            )
        results.append(_joined(pieces, [len(expected.chunks[dim]) for dim in dims]))
    return results


def _output_chunks(template: Any, chunks: Chunks) -> Chunks:
    if not isinstance(template, LABELLED):
        raise TypeError(
            f"map_blocks: `template` must be a DataArray or Dataset, not {type(template)}"
        )
    if not template.chunksizes:
        raise ValueError("map_blocks: Provided template has no dask arrays or arrays of Tessera")
    # Each block has the whole of a new dimension. Unlike Dask, a large broadcast divides that.
    found = {dim: (size,) for dim, size in template.sizes.items()}
    found |= {dim: sizes for dim, sizes in template.chunksizes.items() if dim in chunks}
    for dim, sizes in found.items():
        if len(sizes) != len(chunks.get(dim, (0,))):
            raise ValueError(
                "map_blocks requires that one block of the result comes from one of the input, but "
                f"the template has a different number of chunks along {dim!r}"
            )
    return found


def _input_chunks(inputs: Sequence[Any]) -> Chunks:
    labelled = xarray.align(
        *(x for x in inputs if isinstance(x, LABELLED)), join="exact", copy=False
    )
    chunks: dict[Hashable, tuple[int, ...]] = {}
    for x in labelled:
        for dim, sizes in x.chunksizes.items():
            if chunks.setdefault(dim, sizes) != sizes:
                raise ValueError(f"map_blocks: Chunk sizes along dimension {dim!r} differ")
    return chunks


def map_blocks(
    func: Callable[..., Any],
    obj: Any,
    args: Sequence[Any] = (),
    kwargs: Mapping[str, Any] | None = None,
    template: Any = None,
) -> Any:
    """Apply `func` to each block of `obj` and of the objects of xarray in `args`."""
    if not isinstance(args, Sequence):
        raise TypeError(f"map_blocks: args must be a sequence, not {type(args)}")
    if not isinstance(kwargs, (Mapping, type(None))):
        raise TypeError(f"map_blocks: kwargs must be a mapping, not {type(kwargs)}")
    kwargs, inputs = dict(kwargs or {}), [obj, *args]
    if any(lazy_variables(x) or is_of_dask(x) for x in kwargs.values()):
        raise TypeError("map_blocks: Cannot pass dask collections or lazy objects in `kwargs`")
    chunks = _input_chunks(inputs)
    out_chunks = chunks if template is None else _output_chunks(template, chunks)
    if template is None:
        frame = _dataset(template := _inferred(func, inputs, kwargs))
    else:
        frame = _widened(template, partial(_on_sample, func, inputs, kwargs))
    expected = _Expected(frame, out_chunks)
    call = func, inputs, kwargs, chunks, expected
    made = (_on_chunks(*call) or _by_calls(*call)) if expected.lazy else []
    # As in xarray, the coordinates come first, and the dataset has no encoding of its own.
    result = xarray.Dataset(coords=frame.coords, attrs=frame.attrs)
    result = result.assign({name: one.variable for name, one in frame.items()}).copy(deep=False)
    for name, data in zip(expected.lazy, made, strict=True):
        result.variables[name]._data = data
    return result[DATA].rename(template.name) if isinstance(template, xarray.DataArray) else result
