# SPDX-License-Identifier: Apache-2.0
"""The function `source`, which makes the first array of a program."""

import numpy as np

from random_programs import files, inputs
from random_programs.helpers import opaque
from random_programs.libraries import da


def _in_layout(data, layout):
    match layout:
        case "transposed":
            return data.copy("F")
        case "reversed":
            return data[::-1]
        case "broadcast":
            return np.broadcast_to(data[-1:], data.shape)
    return data


def _masked(run, data, hidden, origin, chunks):
    """Return a masked array whose mask comes from NumPy, a netCDF4 variable or a function.

    The origin "filled" is NumPy, with another fill value than the default.
    """
    stored = np.ma.masked_array(data, hidden)
    if origin == "filled":
        stored.fill_value = np.ones((), data.dtype)
    if origin == "netcdf":
        stored = files.stored_array(stored, "netcdf", run)
    if not run.is_lazy:
        return stored[...]
    if origin in ("numpy", "filled", "netcdf"):
        return da.from_array(stored, chunks, lock=origin == "netcdf")
    meta = np.empty((0,) * data.ndim, data.dtype)
    meta = np.ma.masked_array(meta) if origin == "declared" else meta
    elements = da.from_array(data, chunks)
    operands = elements, da.from_array(hidden, elements.chunks)
    return da.map_blocks(opaque(np.ma.masked_array), *operands, dtype=data.dtype, meta=meta)


def source(
    run,
    shape,
    labelled=False,
    seed=0,
    dtype="f8",
    flavour="plain",
    layout=None,
    chunks=None,
    mask=None,
    file=None,
    **coordinates,
):
    """Return an array or a DataArray, which is lazy if `run` is.

    `chunks` has a style for each axis. By default there is one chunk, or those of the file.
    """
    data = inputs.values(shape, seed, dtype, flavour)
    if run.way == "precise" and dtype in ("f2", "f4", ">f4"):
        data = data.astype("f8")
    data = _in_layout(data, layout)
    sizes = tuple(map(inputs.chunks_of_axis, shape, chunks or [-1] * len(shape)))
    if labelled and file:
        by_dims = dict(zip(inputs.DIMS, sizes, strict=False)) if chunks else {}
        a = inputs.with_labels(data, coordinates)
        a = files.stored_labelled(a, file, by_dims if run.is_lazy else None, run)
        return a if run.is_lazy else a.load()
    if mask:
        data = _masked(run, data, inputs.mask_of(shape, seed), mask, sizes)
    elif run.is_lazy:
        data = da.from_array(files.stored_array(data, file, run) if file else data, sizes)
    elif file:
        data = np.array(files.stored_array(data, file, run)[...])
    return inputs.with_labels(data, coordinates) if labelled else data
