# SPDX-License-Identifier: Apache-2.0
"""Divides a result into named arrays: the items of containers, and the variables of datasets."""

import dataclasses
import datetime
import numbers
import pathlib
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import numpy as np

from tessera._verify.attributes import MARKERS, group_parts, labels_of, number_parts
from tessera._verify.recording import MISSING, Result
from tessera._verify.summaries import Box, NoSummaryError, Part, Source, source_of, summarize

SCALARS = (numbers.Number, str, bytes, np.generic, datetime.date, datetime.timedelta, type(None))
SEPARATE_SCALARS = 64  # more scalars than this are summarized together
PARTS_MAX = 10_000
DEPTH_MAX = 20


def _is_instance(value: object, module: str, *names: str) -> bool:
    """Like `isinstance`, for classes of a library that need not be imported."""
    library = sys.modules.get(module)
    return isinstance(value, tuple(getattr(library, x) for x in names if hasattr(library, x)))


def array_parts(name: str, source: Source) -> Iterator[Part]:
    """Yield an array, or each field of an array of records."""
    if source.dtype.names is None:
        yield name, source
        return
    for field in source.dtype.names:
        dtype = source.dtype[field]

        def read(box: Box, field: str = field) -> Any:
            count = len(source.shape)
            column: Any = np.asarray(source.read(box[:count]))[field]
            return column[..., *box[count:]]

        chunks = source.chunks and (*source.chunks, *dtype.shape)
        shape = source.shape + dtype.shape
        part = dataclasses.replace(source, shape=shape, dtype=dtype.base, read=read, chunks=chunks)
        yield from array_parts(f"{name}[{field!r}]", part)


def variable_parts(name: str, source: Source, attributes: Mapping[Any, Any]) -> Iterator[Part]:
    """Yield a stored variable. Packed integers have a tolerance, so their gaps are a part too."""
    yield from array_parts(name, source)
    yield from number_parts(name, attributes)
    markers = [x for key in MARKERS if key in attributes for x in np.ravel(attributes[key])]
    if markers and source.dtype.kind in "iu" and "scale_factor" in attributes:

        def read(box: Box) -> Any:
            return np.isin(source.read(box), markers)

        yield (
            name + MISSING,
            dataclasses.replace(source, dtype=np.dtype(bool), read=read, labels={}),
        )


def _of_numpy(name: str, array: Any) -> Iterator[Part]:
    if np.ma.isMaskedArray(array) and array.dtype.names is None and np.ma.is_masked(array):
        mask, data, zero = np.ma.getmaskarray(array), np.asarray(array), np.zeros((), array.dtype)
        yield f"{name}.mask", Source(mask.shape, mask.dtype, mask.__getitem__)
        shown = Source(data.shape, data.dtype, lambda box: np.where(mask[box], zero, data[box]))
        first = np.unravel_index(mask.argmax(), mask.shape)
        key: Any = (*(slice(i, i + 1) for i in first), ...)
        fill = np.ma.filled(array[key]).ravel()[0]
        yield from _labelled(iter([(name, shown)]), {"the fill value": str(fill)})
    else:
        yield from array_parts(name, source_of(np.asarray(array)))


def _labelled(parts: Iterator[Part], labels: dict[str, str]) -> Iterator[Part]:
    for name, part in parts:
        if isinstance(part, Source):
            part.labels = part.labels | labels
        yield name, part


def _has_own_name(array: Any) -> bool:
    """xarray may name an array after the token of its data, which depends on the engine."""
    return array.name is not None and not re.search("[0-9a-f]{16}", str(array.name))


def _of_xarray(name: str, value: Any, depth: int) -> Iterator[Part]:
    if _is_instance(value, "xarray", "DataTree"):
        for node in value.subtree:
            yield from _of_xarray(f"{name}[{node.path!r}]", node.to_dataset(inherit=False), depth)
        return
    is_dataset = _is_instance(value, "xarray", "Dataset")
    variables = {} if is_dataset else {name: getattr(value, "variable", value)}
    named = value.variables if is_dataset else getattr(value, "coords", {})
    variables |= {f"{name}[{key!r}]": getattr(x, "variable", x) for key, x in named.items()}
    roles = {f"{name}[{key!r}]": {"the role": "coordinate"} for key in getattr(value, "coords", {})}
    if _is_instance(value, "xarray", "DataArray") and _has_own_name(value):
        roles[name] = {"the name": repr(value.name)}
    for key, variable in variables.items():
        # A variable that xarray itself reads on demand is not part of what was computed.
        if getattr(variable, "_in_memory", True):
            labels = labels_of(variable.attrs, variable.dims) | roles.get(key, {})
            yield from _labelled(parts_of(key, variable.data, depth + 1), labels)
            yield from number_parts(key, variable.attrs)
    if is_dataset:
        yield from group_parts(name, value.attrs)


def _of_pandas(name: str, value: Any) -> Iterator[Part]:
    if _is_instance(value, "pandas", "MultiIndex"):
        for level in range(value.nlevels):
            yield from _of_pandas(f"{name}[{level}]", value.get_level_values(level))
        return
    if _is_instance(value, "pandas", "DataFrame"):
        yield from _of_pandas(f"{name}.columns", value.columns)
        for i, (key, column) in enumerate(value.items()):
            label = repr(key) if value.columns.is_unique else i
            yield from _of_pandas(f"{name}[{label}]", column.array)
    else:
        has_other_nan = value.dtype.kind == "f" and not isinstance(value.dtype, np.dtype)
        options = {"dtype": value.dtype.numpy_dtype, "na_value": np.nan} if has_other_nan else {}
        labels = {"pandas dtype": str(value.dtype)}
        yield from _labelled(_of_numpy(name, value.to_numpy(**options)), labels)
    if _is_instance(value, "pandas", "DataFrame", "Series"):
        yield from _of_pandas(f"{name}.index", value.index)


def _items_of(value: Any) -> Iterable[tuple[str, Any]] | None:
    """Return the items of a container, each with the suffix of its name, or else None."""
    if isinstance(value, Mapping):
        return sorted(((f"[{key!r}]", x) for key, x in value.items()), key=lambda item: item[0])
    if isinstance(value, (list, tuple, range, set, frozenset)):
        ordered = sorted(value, key=repr) if isinstance(value, (set, frozenset)) else value
        return ((f"[{i}]", item) for i, item in enumerate(ordered))
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return ((f".{x.name}", getattr(value, x.name)) for x in dataclasses.fields(value))
    if _is_instance(value, "pint", "Quantity"):
        return ("", value.magnitude), (".units", str(value.units))
    if _is_instance(value, "scipy.sparse", "spmatrix", "sparray"):
        rows = value.tocsr(copy=True)
        rows.sum_duplicates()
        rows.eliminate_zeros()
        places = {".indptr": rows.indptr.astype("i8"), ".indices": rows.indices.astype("i8")}
        return {".shape": str(rows.shape), **places, ".data": rows.data}.items()
    if _is_instance(value, "sparse", "SparseArray"):
        points = value.asformat("coo")
        layout = {".shape": str(points.shape), ".fill_value": points.fill_value}
        return {**layout, ".coords": points.coords.astype("i8"), ".data": points.data}.items()
    return None


def is_lazy(value: Any) -> bool:
    """Whether a value stands for a result that the program may fetch later."""
    modules = ("concurrent.futures", "distributed", "tessera.distributed")
    return hasattr(value, "__dask_graph__") or any(
        _is_instance(value, x, "Future") for x in modules
    )


def parts_of(name: str, value: Any, depth: int = 0) -> Iterator[Part]:
    """Yield the arrays and scalars in a value."""
    if isinstance(value, (Source, NoSummaryError, *SCALARS)):
        yield name, value
    elif isinstance(value, pathlib.PurePath):
        yield name, str(value)
    elif isinstance(value, np.ndarray):
        yield from _of_numpy(name, value)
    elif depth > DEPTH_MAX:
        yield name, NoSummaryError(f"it is nested more than {DEPTH_MAX} levels deep")
    elif _is_instance(value, "xarray", "Variable", "DataArray", "Dataset", "DataTree"):
        yield from _of_xarray(name, value, depth)
    elif _is_instance(value, "pandas", "DataFrame", "Series", "Index") or _is_instance(
        value, "pandas.api.extensions", "ExtensionArray"
    ):
        yield from _of_pandas(name, value)
    elif (items := _items_of(value)) is not None:
        for suffix, item in items:
            yield from parts_of(name + suffix, item, depth + 1)
    elif not is_lazy(value):
        yield name, NoSummaryError(f"it has the type {type(value).__name__}")


def _scalar_parts(scalars: list[Part]) -> Iterator[Part]:
    if len(scalars) <= SEPARATE_SCALARS:
        for name, value in scalars:
            yield from _of_numpy(name, np.asarray(value))
        return
    inexact = (float, complex, np.inexact)
    yield from _of_numpy(" (numbers)", np.array([x for _, x in scalars if isinstance(x, inexact)]))
    items = [
        f"{name}: {type(x).__name__ if isinstance(x, inexact) else x!r}" for name, x in scalars
    ]
    yield from _of_numpy(" (items)", np.array(items, object))


def _add_part(result: Result, name: str, part: Source | NoSummaryError) -> None:
    if len(result.parts) + len(result.omitted) >= PARTS_MAX:
        result.omitted["..."] = f"it has more than {PARTS_MAX:,} arrays"
    elif isinstance(part, NoSummaryError):
        result.omitted[name] = str(part)
    else:
        try:
            result.parts[name] = summarize(part)
        except NoSummaryError as reason:
            result.omitted[name] = str(reason)


def fill(result: Result, parts: Iterable[Part]) -> None:
    """Add the summaries of the parts to a result."""
    scalars: list[Part] = []
    for name, part in parts:
        if isinstance(part, SCALARS):
            scalars.append((name, part))
        else:
            _add_part(result, name, part)
    for name, part in _scalar_parts(scalars):
        _add_part(result, name, part)
