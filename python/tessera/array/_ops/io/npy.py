# SPDX-License-Identifier: Apache-2.0
"""NPY and raw files of any dtype. The engine reads and writes the stored integers of encoded ones."""

from __future__ import annotations

import contextlib
import functools
import math
import os
import stat
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.evaluation import evaluate_routine
from tessera._graph.plan import run_routine
from tessera._graph.scheduling import Scheduling
from tessera._util import shared_files
from tessera.array._base.calls import make
from tessera.array._base.chunks import Chunks, normalize
from tessera.array._base.dtypes import dtype_name, has_native_order, is_encoded
from tessera.array._base.encoded import encoded, storage_of, stored
from tessera.array._ops.io.unfinished import WHOLE, UnfinishedFile

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

MAGIC = b"\x93NUMPY\x01\x00"
ALIGNMENT = 64


def open_raw(
    path: Any,
    dtype: np.dtype[Any],
    shape: tuple[int, ...],
    offset: int,
    axes: Sequence[int],
    chunks: Chunks,
) -> Array:
    """Open the elements that a file has from byte `offset` on, with `axes` from slowest to fastest."""
    if dtype.names is not None and not has_native_order(dtype):
        raise TypeError(f"records of {dtype} do not have this machine's byte order")
    native = dtype if has_native_order(dtype) else dtype.newbyteorder("=")
    unit, inner = storage_of(native)
    order = [*axes, *[len(shape)] * len(inner)]
    chunking = (*normalize(chunks, shape, dtype.itemsize), *[-1] * len(inner))
    raw = make.open_raw(
        path,
        dtype_name(unit),
        (*shape, *inner),
        offset,
        not has_native_order(dtype),
        order,
        chunking,
    )
    return encoded(raw, native)


def open_encoded(path: Any, mapped: Any, chunks: Chunks) -> Array:
    """Open an NPY file that NumPy has mapped."""
    axes = range(mapped.ndim)[:: 1 if mapped.flags.c_contiguous else -1]
    return open_raw(path, mapped.dtype, mapped.shape, mapped.offset, axes, chunks)


def has_encoded(path: Any) -> bool:
    """Whether a file is an NPY file of times, strings or records."""
    try:
        return is_encoded(np.load(shared_files.fresh(os.fsdecode(path)), mmap_mode="r").dtype)
    except OSError, ValueError, EOFError, AttributeError:  # the engine says what is wrong with it
        return False


def _header(x: Array, least: int) -> bytes:
    """The header of a file of `x`, padded to at least `least` bytes."""
    fields = {
        "descr": np.lib.format.dtype_to_descr(x.dtype),
        "fortran_order": False,
        "shape": x.shape,
    }
    text = ascii(fields).encode()
    size = max(least, -(-(len(MAGIC) + 3 + len(text)) // ALIGNMENT) * ALIGNMENT) - len(MAGIC) - 2
    return MAGIC + size.to_bytes(2, "little") + text.ljust(size - 1) + b"\n"


def _relabel(path: str, x: Array, quick: bool) -> None:
    """Give a file of the stored integers of `x` the header of its dtype."""
    with open(path, "r+b") as file:
        start = len(MAGIC) + 2 + int.from_bytes(file.read(len(MAGIC) + 2)[-2:], "little")
        header = _header(x, start)
        if len(header) == start:
            file.seek(0)
            return _finish(file, header, None, quick)
        file.seek(start)  # the names of many fields need more room, so the elements are copied
        os.unlink(path)
        with open(path, "xb") as longer:
            return _finish(longer, header, file, quick)


def _finish(file: Any, header: bytes, elements: Any, quick: bool) -> None:
    import shutil

    file.write(header)
    if elements is not None:
        shutil.copyfileobj(elements, file)
    file.flush()
    if not quick:
        os.fsync(file.fileno())


@contextlib.contextmanager
def staging_for(folder: str, targets: Sequence[str]) -> Iterator[str]:
    """Yield a temporary directory in `folder`, which is as private as the files `targets`."""
    import shutil

    os.mkdir(staging := f"{folder}/.{os.urandom(8).hex()}.partial")
    try:
        if (mode := os.stat(folder).st_mode) & (stat.S_IWGRP | stat.S_IWOTH):
            with contextlib.suppress(OSError):  # workers may run as other users
                os.chmod(staging, stat.S_IMODE(mode) | stat.S_IRWXU)
        for target in targets:
            _core.prepare_staging(os.fsencode(staging), os.fsencode(target))
        yield staging
    finally:
        shutil.rmtree(staging, ignore_errors=True)


def save_npy(x: Array, path: Any, quick: bool, how: Scheduling | None = None) -> None:
    """Compute an array into an NPY file, which gets its name when it is complete.

    With `how`, this is a part of a compute that may start again.
    """
    if x._encoded is None:
        run = run_routine if how is None else functools.partial(evaluate_routine, how=how)
        run([x], lambda: _core.routines.save_npy(x, path, quick))
        return
    target = shared_files.fresh(shared_files.absolute(os.fsdecode(path)))
    target = os.path.realpath(target) if os.path.islink(target) else target
    folder, name = os.path.split(target)
    with staging_for(folder, [target]) as staging:
        save_npy(stored(x), partial := f"{staging}/{name[:64]}", True, how)
        _relabel(partial, x, quick)
        _core.publish_file(os.fsencode(partial), os.fsencode(target), not quick)
        UnfinishedFile(target).remove([WHOLE])
    if not quick:
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def save_slabs(x: Array, axis: int, paths: Sequence[str], scratch: str) -> None:
    """Write the chunks of `x` along `axis` to one NPY file each, with a single compute of `x`.

    The file `scratch` gets all slabs, one after another. It is cut off as they are copied from its
    end, so the disk needs room for only one slab more than the array.
    """
    if len(paths) == 1:
        x.to_npy(paths[0], quick=True)
        return
    order = [axis, *(a for a in range(x.ndim) if a != axis)]
    try:
        x.transpose(order).to_npy(scratch, quick=True)
        offset = os.path.getsize(scratch)
        for path, size in zip(reversed(paths), reversed(x.chunks[axis]), strict=True):
            shape = (*x.shape[:axis], size, *x.shape[axis + 1 :])
            offset -= math.prod(shape) * x.itemsize
            save_npy(open_raw(scratch, x.dtype, shape, offset, order, "auto"), path, True)
            os.truncate(scratch, offset)
    finally:
        if os.path.exists(scratch):
            os.unlink(scratch)
