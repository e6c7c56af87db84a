# SPDX-License-Identifier: Apache-2.0
"""Arrays that lie in files and stores. The library reads them, also on workers without Python."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import follows_dask, with_chunks
from tessera._runtime.sessions import current
from tessera._serialize.tokens import with_name
from tessera._util import shared_files
from tessera._util.warnings import warn_unknown
from tessera.array._base.calls import make
from tessera.array._base.chunks import Chunks, Size, normalize, shape_of
from tessera.array._base.doubts import (
    has_file_record,
    opened,
    require_finished_file,
    salvages,
    salvaging,
)
from tessera.array._base.dtypes import has_native_order, is_encoded
from tessera.array._functions.sliced import chunks_for
from tessera.array._ops import convert
from tessera.array._ops.convert import expression_of
from tessera.array._ops.io import stack_commit
from tessera.array._ops.io.entry import Entry as Entry
from tessera.array._ops.io.entry import NativeDataset, entry_of
from tessera.array._ops.io.files import native_text
from tessera.array._ops.io.npy import has_encoded, open_encoded, open_raw, save_slabs, staging_for
from tessera.array._ops.manipulation.join import concatenate, stack

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = [
    "from_array",
    "from_hdf5",
    "from_npy",
    "from_npy_stack",
    "from_raw",
    "open_store",
    "to_npy_stack",
]

Location = str | os.PathLike[str]


def from_array(
    x: Any,
    chunks: Chunks = "auto",
    name: Any = None,
    lock: Any = False,
    *,
    getitem: Any = None,
    meta: Any = None,
    asarray: bool | None = None,
    copy: bool | None = None,
    **unknown: Any,
) -> Array:
    """Wrap a NumPy array, or any object that can be sliced, in a lazy array.

    Parameters
    ----------
    x : array_like
        A NumPy array, or an object with `shape`, `dtype` and slicing, such as a dataset of h5py.
        Tasks read such an object only when they need its elements. The chunks of a masked array,
        a sparse array or a quantity with units keep their type.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    name : str, optional
        The `name` of the result. It does not affect which arrays are equal.
    lock : bool or lock, default False
        A lock that tasks hold while they slice `x`. True creates a new one. Use it if `x` is not
        thread-safe.
    getitem : callable, optional
        A function that is called as `getitem(x, index)` instead of `x[index]`.
    meta : array_like, optional
        An example of what slicing `x` returns. If you omit it, Tessera reads an empty slice.
    asarray : bool, optional
        If true, chunks of another array type are converted with `numpy.asarray`.
    copy : bool, optional
        If false, an array in memory is not copied. Each compute then reads its current contents,
        so do not change them during one.
    **unknown
        Dask's `fancy` and `inline_array` are ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        An array with the elements of `x`.

    Raises
    ------
    ValueError
        If `x` is already a Tessera array, or if `copy` is false and `x` needs a copy, as a list does.

    Notes
    -----
    Tessera reads most arrays of zarr-python itself, and most datasets of h5py whose file is open
    only for reading.

    An array in memory is copied, so you may change it afterwards. A large memory map is not copied,
    and a compute raises ValueError if its file has changed. A store or a dataset is read at each
    compute.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> x = da.from_array(np.arange(12).reshape(3, 4), chunks=(2, 2))
    >>> x.chunks
    ((2, 1), (2, 2))
    >>> x.sum(axis=0).compute()
    array([12, 15, 18, 21])
    """
    options = {"getitem": getitem, "meta": meta, "asarray": asarray} | unknown
    x = opened(x)
    is_plain = getitem is None and meta is None and not hasattr(lock, "acquire")
    if is_plain and type(x).__module__.startswith(("h5py.", "zarr.")) and hasattr(x, "shape"):
        from tessera.array._ops.io.readers.offer import offer

        sizes = chunks_for(x, chunks)
        if (reading := offer(x, sizes)) is not None:
            warn_unknown("from_array", unknown, ("fancy", "inline_array"))
            return with_name(reading._replace(stored=reading.stored.rechunk(sizes)).array(), name)
    is_shared = copy is not None and not copy
    is_swapped = isinstance(x, np.ndarray) and not has_native_order(x.dtype)
    if is_shared and (is_swapped or isinstance(x, (list, tuple))):
        what = "an array in the other byte order" if is_swapped else f"a {type(x).__name__}"
        raise ValueError(f"from_array: {what} needs a copy; leave out copy=False")
    return with_name(convert.from_array(x, chunks, name, lock, copy=not is_shared, **options), name)


def open_store(
    location: Any,
    name: str | None = None,
    *,
    decode_cf: bool = False,
    missing_is_error: bool = False,
    storage_options: Mapping[str, Any] | None = None,
    consolidated: bool = True,
    salvage: bool | None = None,
) -> Entry:
    """Open a Zarr, HDF5, NetCDF, TIFF, NPZ or NPY store to inspect its groups and arrays.

    The call reads only metadata.

    Parameters
    ----------
    location : str, path-like or object
        A path or a URL. It may also be a mapper or an open file of fsspec, or a store or a group of
        zarr-python or h5py; that library then does the reading.
    name : str, optional
        The path of a group or an array inside the store. The default is the root.
    decode_cf : bool, default False
        Apply the attributes `_FillValue`, `missing_value`, `scale_factor`, `add_offset` and
        `_Unsigned`, as xarray does. They then move from an entry's `attrs` to its `encoding`.
    missing_is_error : bool, default False
        Treat a missing Zarr chunk as an error, instead of reading it as the fill value.
    storage_options : dict, optional
        Options for a remote store, such as `anon`, `profile` or `timeout`. If Tessera does not know
        one of them, all are passed to fsspec.
    consolidated : bool, default True
        Use the consolidated metadata of a Zarr store, if it has any. That saves a request for each
        array, but may be out of date. Tessera never uses it for a local path.
    salvage : bool, optional
        Also read the elements that an unfinished write covers, which otherwise raises ValueError.
        They may be old, new or fill values. The default is the setting "array.salvage", which is off.

    Returns
    -------
    Entry
        The group or array. Index a group by name to get a member, and call `array()` on an array to
        get its elements.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(3).to_zarr("data.zarr", "depth", attributes={"units": "m"})
    >>> root = da.open_store("data.zarr")
    >>> root.members
    ('depth',)
    >>> root["depth"].attrs
    {'units': 'm'}
    >>> root["depth"].array().compute()
    array([0, 1, 2])
    """
    flags = decode_cf, missing_is_error
    text = native_text(location, storage_options)
    if text is None:
        from tessera.array._ops.io.fallback import dataset_of

        with salvaging(salvage):
            dataset = dataset_of(location, storage_options, *flags, consolidated=consolidated)
        return Entry(dataset, name or "")
    return entry_of(NativeDataset(text, storage_options, *flags, consolidated, salvage), name or "")


def from_hdf5(
    path: Any,
    name: str,
    chunks: Chunks = None,
    *,
    decode_cf: bool = False,
    storage_options: Mapping[str, Any] | None = None,
    salvage: bool | None = None,
) -> Array:
    """Open an HDF5 dataset or a NetCDF variable as a lazy array.

    Parameters
    ----------
    path : str, path-like or object
        The file or its URL, or any other location that `open_store` accepts.
    name : str
        The path of the dataset or variable inside the file.
    chunks : int, tuple, dict or str, optional
        Chunk sizes of the result. By default they follow the stored chunks. "auto" combines stored
        chunks to about 128 MiB.
    decode_cf : bool, default False
        Apply the attributes `_FillValue`, `missing_value`, `scale_factor`, `add_offset` and
        `_Unsigned`, as xarray does.
    storage_options : dict, optional
        Options for a remote store, such as `anon`, `profile` or `timeout`. If Tessera does not know
        one of them, all are passed to fsspec.
    salvage : bool, optional
        Also read the elements that an unfinished write covers, as in `open_store`.

    Returns
    -------
    Array
        The stored array.

    Notes
    -----
    Dask does not have this function. Tessera reads the file itself, and needs h5py only for types
    and filters that it does not support.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(6).to_hdf5("data.h5", "/group/x")
    >>> da.from_hdf5("data.h5", "group/x", chunks=3)[2:].compute()
    array([2, 3, 4, 5])
    """
    entry = open_store(
        path, name, decode_cf=decode_cf, storage_options=storage_options, salvage=salvage
    )
    return entry.array(chunks)


def from_raw(
    path: Location,
    dtype: DTypeLike,
    shape: Size,
    *,
    offset: int = 0,
    order: str | Sequence[int] = "C",
    chunks: Chunks = "auto",
) -> Array:
    """Open a binary file of elements without a header as a lazy array.

    Parameters
    ----------
    path : str or path-like
        The file.
    dtype : dtype
        Dtype of the elements, including their byte order in the file.
    shape : int or tuple of int
        Shape of the array.
    offset : int, default 0
        Number of bytes to skip at the start of the file.
    order : {"C", "F"} or sequence of int, default "C"
        The order of the elements in the file. A sequence lists the axes from the one that changes
        slowest to the one that changes fastest.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.

    Returns
    -------
    Array
        The stored array, in native byte order.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> np.arange(6, dtype=">i8").tofile("data.bin")
    >>> da.from_raw("data.bin", ">i8", (2, 3)).compute()
    array([[0, 1, 2],
           [3, 4, 5]])
    """
    stored, sizes = np.dtype(dtype), shape_of(shape)
    named = {"C": range(len(sizes)), "F": range(len(sizes))[::-1]}
    axes = named.get(order) if isinstance(order, str) else order
    if axes is None or len(axes) != len(sizes):
        raise ValueError(f"from_raw: {order!r} is not a valid order for {len(sizes)} axes")
    return open_raw(path, stored, sizes, offset, axes, chunks)


def _read_info(folder: str) -> Any:
    """The pickle `info` of a stack, or None. No class or function that it names is called."""
    import pickle

    class Inert:
        def __init__(self, *unused: Any) -> None:
            pass

        def __setstate__(self, unused: Any) -> None:
            pass

    class Reader(pickle.Unpickler):
        def find_class(self, module: str, name: str) -> Any:
            return Inert

    if not os.path.exists(f"{folder}/info"):
        return None
    with open(f"{folder}/info", "rb") as file:
        return Reader(file).load()


def from_npy(
    path: str | os.PathLike[str], chunks: Chunks = "auto", *, salvage: bool | None = None
) -> Array:
    """Open an NPY file as a lazy array.

    Parameters
    ----------
    path : str or path-like
        The file. The call reads only its header, and tasks read the parts that they need.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    salvage : bool, optional
        Also read the elements that an unfinished write covers, as in `open_store`.

    Returns
    -------
    Array
        The array in the file.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> np.save("x.npy", np.arange(6))
    >>> da.from_npy("x.npy", chunks=2)[3:].compute()
    array([3, 4, 5])
    """
    path = shared_files.fresh(os.path.expanduser(path))
    with salvaging(salvage):
        require_finished_file(os.fsdecode(path))
    data = np.load(path, mmap_mode="r")
    if is_encoded(data.dtype):
        return open_encoded(path, data, chunks)
    if has_file_record(os.fsdecode(path)):
        return open_store(path, salvage=salvage).array(chunks)
    made: Array = make.load_npy(path, normalize(chunks, data.shape, data.itemsize))
    return made


def from_npy_stack(
    dirname: Location | Iterable[Location],
    mmap_mode: str | None = "r",
    *,
    axis: int | None = None,
    new_axis: bool = False,
    chunks: Chunks = None,
    salvage: bool | None = None,
) -> Array:
    """Open several NPY files as one lazy array.

    Parameters
    ----------
    dirname : str, path-like, or an iterable of them
        A directory with the files 0.npy, 1.npy and so on, as `to_npy_stack` writes them, or the
        paths of the files.
    mmap_mode : str, default "r"
        Accepted for compatibility with Dask, and ignored.
    axis : int, optional
        The axis to join the files along. The default is the axis that `to_npy_stack` recorded, or
        else 0.
    new_axis : bool, default False
        Stack the files along a new axis at position `axis`, instead of concatenating them.
    chunks : int, tuple, dict or str, optional
        Chunk sizes of the result, in any form that `rechunk` accepts. By default, each file that
        `to_npy_stack` has written is one chunk, as in Dask.
    salvage : bool, optional
        Also read the elements that an unfinished write covers, as in `open_store`.

    Returns
    -------
    Array
        The joined array.

    Notes
    -----
    Dask accepts only a directory that has the file `info`, and does not have the last four
    parameters.
    """
    salvage = salvages() if salvage is None else salvage
    has_own_chunks = False
    if isinstance(dirname, (str, os.PathLike)):
        folder = shared_files.fresh(os.path.expanduser(dirname))
        with contextlib.suppress(OSError):  # the record then refuses the stack
            stack_commit.complete(folder)
        with salvaging(salvage):
            require_finished_file(f"{folder}/info")
        info = _read_info(folder)
        count = sum(name.endswith(".npy") and name[:-4].isdigit() for name in os.listdir(folder))
        if info is not None:
            count, axis = len(info["chunks"][info["axis"]]), info["axis"] if axis is None else axis
            has_own_chunks = axis == info["axis"] and not new_axis and follows_dask()
        dirname = [f"{folder}/{number}.npy" for number in range(count)]
    files = tuple(os.fsencode(os.path.expanduser(path)) for path in dirname), axis or 0, new_axis
    is_salvaged = salvage and any(has_file_record(os.fsdecode(path)) for path in files[0])
    if is_salvaged or (files[0] and has_encoded(files[0][0])):
        parts = [from_npy(os.fsdecode(path), -1, salvage=salvage) for path in files[0]]
        joined = (stack if new_axis else concatenate)(parts, axis or 0)
        return joined if chunks is None else joined.rechunk(chunks)
    x: Array = _core.open_stack(current(), *files, ())
    if chunks is not None:
        x = _core.open_stack(current(), *files, normalize(chunks, x.shape, x.itemsize))
    elif has_own_chunks and tuple(map(sum, info["chunks"])) == x.shape:
        x = with_chunks(x, info["chunks"])
    return x


def to_npy_stack(dirname: Location, x: Any, axis: int = 0) -> None:
    """Compute an array and write one NPY file for each chunk along an axis.

    Parameters
    ----------
    dirname : str or path-like
        The directory, which is created if needed. It gets the files 0.npy, 1.npy and so on, and a
        file `info` with which Dask can read them too.
    x : array_like
        Input array.
    axis : int, default 0
        The axis along which the array is split into files.

    Notes
    -----
    The files get their final names only when all have been written, so `x` may be computed from the
    files that it replaces. Without room for both versions, the call fails and keeps the old one.
    The array is computed once, into a temporary file that is then split.
    As in Dask, the surplus files of an earlier, longer stack remain, and `info` excludes them.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.to_npy_stack("stack", da.arange(5, chunks=2))
    >>> da.from_npy_stack("stack").compute()
    array([0, 1, 2, 3, 4])
    """
    import pickle

    x, folder = expression_of(x, "to_npy_stack"), os.path.expanduser(dirname)
    sizes, axis = x.chunks[axis], axis % x.ndim
    is_new = not shared_files.exists(folder)
    os.makedirs(folder, exist_ok=True)
    chunks = tuple(sizes if a == axis else (size,) for a, size in enumerate(x.shape))
    names = [*(f"{number}.npy" for number in range(len(sizes))), "info"]
    try:
        with staging_for(folder, [f"{folder}/{name}" for name in names]) as staging:
            save_slabs(x, axis, [f"{staging}/{name}" for name in names[:-1]], f"{staging}/all")
            with open(f"{staging}/info", "wb") as file:
                pickle.dump({"chunks": chunks, "dtype": x.dtype, "axis": axis}, file)
            stack_commit.commit(staging, folder, names)
    finally:
        if is_new and not os.listdir(folder):
            os.rmdir(folder)
