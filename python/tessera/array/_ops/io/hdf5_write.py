# SPDX-License-Identifier: Apache-2.0
"""Writing HDF5, by h5py."""

from __future__ import annotations

import contextlib
import importlib
import os
from collections.abc import Mapping
from itertools import accumulate, pairwise, product
from typing import TYPE_CHECKING, Any

from tessera._graph.sources import Sources
from tessera.array._ops.convert import expression_of
from tessera.array._ops.io.store import store
from tessera.array._ops.io.unfinished import UnfinishedFile

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["to_hdf5"]


def _stored_dtype(path: str, x: Array) -> Any:
    """Return the dtype of `x`, with the labels of an enumeration of h5py that it is made from."""
    dtypes = (getattr(one, "dtype", None) for one in Sources([x]).objects)
    labelled = [one for one in dtypes if "enum" in (getattr(one, "metadata", None) or ())]
    alike = [one for one in labelled if one == x.dtype]
    if x.dtype.metadata or not alike:
        return x.dtype
    if any(one.metadata != alike[0].metadata for one in alike):
        raise ValueError(
            f"to_hdf5: {path!r} is computed from enumerations with different labels; create the "
            "dataset first, with the dtype that it should have"
        )
    return alike[0]


def _chunking(x: Array, chunks: Any) -> Any:
    if chunks is not True:
        return chunks
    return x.chunksize if x.ndim and x.size else None


def _require(file: Any, arrays: Mapping[str, Array], chunks: Any, **options: Any) -> list[Any]:
    """A dataset for each array."""
    datasets = []
    for path, x in arrays.items():
        chunking = _chunking(x, chunks)
        dtype = x.dtype if path in file else _stored_dtype(path, x)
        datasets.append(file.require_dataset(path, x.shape, dtype, chunks=chunking, **options))
    return datasets


def _begin_draft(
    stack: contextlib.ExitStack, filename: Any, arrays: Mapping[str, Array]
) -> str | None:
    """Return the path of a draft, or None if the file is written in place."""
    from tessera.array._ops.io.drafting import drafts

    if (draft := drafts.draft_of(filename, sum(x.nbytes for x in arrays.values()))) is None:
        return None
    names = list(map(os.fsdecode, arrays))
    writing = draft.writing(keeps_contents=True, changes=names)
    draft.release()
    if name := drafts.begin(stack, writing):
        draft.observe(UnfinishedFile(draft.path).observer(names))
    return name


def _needs_staging(h5py: Any, filename: Any, arrays: Mapping[str, Array]) -> bool:
    """Whether writing in place could change the arrays' source, or damage an existing dataset."""
    if not isinstance(filename, (str, bytes, os.PathLike)) or not h5py.is_hdf5(filename):
        return False
    if Sources(list(arrays.values())).may_include_path(filename):
        return True
    with h5py.File(filename, "r") as file:
        return any(path in file for path in arrays)


def _stage(h5py: Any, filename: Any, arrays: Mapping[str, Array], stage: Any) -> list[Any]:
    """Compute the arrays into the file `stage`, if they fit the datasets that they replace."""
    with h5py.File(filename, "r") as file:
        for path in filter(file.__contains__, arrays):
            file.require_dataset(path, arrays[path].shape, arrays[path].dtype)
    staged = [
        stage.create_dataset(str(i), x.shape, x.dtype, chunks=_chunking(x, True))
        for i, x in enumerate(arrays.values())
    ]
    store(list(arrays.values()), staged)
    return staged


def _copy(x: Array, source: Any, target: Any) -> None:
    spans = [[slice(*ends) for ends in pairwise([0, *accumulate(sizes)])] for sizes in x.chunks]
    for key in product(*spans) if x.size else ():
        target[key] = source[key]


def to_hdf5(filename: Any, *args: Any, chunks: Any = True, **options: Any) -> None:
    """Compute arrays and write them to an HDF5 file, using h5py.

    Parameters
    ----------
    filename : str or path-like
        The file. It is created if it does not exist.
    *args
        The path of a dataset followed by an array, or one dict that maps paths to arrays.
    chunks : bool, tuple or None, default True
        The chunk shape of new datasets. True uses the `chunksize` of each array. Any other value is
        passed to h5py.
    **options
        Passed to `h5py.Group.require_dataset`, such as `compression`.

    Notes
    -----
    The arrays are first computed into a temporary file, so a failure leaves the file as it was, and
    an array may be computed from the same file. The calling process does all writing.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.to_hdf5("data.h5", {"/x": da.arange(4, chunks=2), "/y": da.ones(2)})
    >>> da.from_hdf5("data.h5", "x").compute()
    array([0, 1, 2, 3])
    """
    import tempfile

    if len(args) != 2 and not (len(args) == 1 and isinstance(args[0], dict)):
        raise ValueError(
            "to_hdf5: the file name must be followed by a path and an array, or by a dict that "
            "maps paths to arrays"
        )
    given = args[0] if len(args) == 1 else {args[0]: args[1]}
    arrays = {path: expression_of(x, "to_hdf5") for path, x in given.items()}
    h5py = importlib.import_module("h5py")
    if isinstance(filename, (str, bytes, os.PathLike)):
        filename = os.path.expanduser(filename)
    with contextlib.ExitStack() as stack:
        staged = None
        if (draft := _begin_draft(stack, filename, arrays)) is not None:
            filename = draft
        elif _needs_staging(h5py, filename, arrays):
            folder = os.path.dirname(os.path.realpath(filename))
            temporary = stack.enter_context(tempfile.TemporaryFile(dir=folder))
            staged = _stage(h5py, filename, arrays, stack.enter_context(h5py.File(temporary, "w")))
        if draft is None and isinstance(filename, (str, bytes, os.PathLike)):
            record = UnfinishedFile(os.fsdecode(filename))
            stack.enter_context(record.in_place(list(map(os.fsdecode, arrays))))
        file = stack.enter_context(h5py.File(filename, "a"))
        new = [path for path in arrays if path not in file]
        try:
            datasets = _require(file, arrays, chunks, **options)
            if staged is None:
                store(list(arrays.values()), datasets)
            else:
                for x, source, target in zip(arrays.values(), staged, datasets, strict=True):
                    _copy(x, source, target)
        except BaseException:
            for path in filter(file.__contains__, new):
                del file[path]
            raise


def _to_hdf5(x: Array, filename: Any, datapath: str, **options: Any) -> None:
    """Compute the array and write it to an HDF5 file, using h5py.

    Parameters
    ----------
    filename : str or path-like
        The file. It is created if it does not exist.
    datapath : str
        The path of the dataset inside the file.
    **options
        Options of `tessera.array.to_hdf5`, such as `chunks` and `compression`.
    """
    to_hdf5(filename, datapath, x, **options)
