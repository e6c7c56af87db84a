# SPDX-License-Identifier: Apache-2.0
"""The functions that templates call. Each works on arrays in memory and on lazy ones."""

import functools
import operator
import os

import cftime
import numpy as np
import xarray as xr

from random_programs.inputs import values
from random_programs.libraries import da, is_lazy

MATRIX_ROWS_MAX = 40


def lazy(a):
    return a if is_lazy(a) else da.from_array(a, -1)


def rechunked(a, chunks):
    if not is_lazy(a):
        return a
    return a.rechunk(chunks) if isinstance(a, da.Array) else a.chunk(chunks)


def whole(a, dim):
    """Return `a` with one chunk along a dimension or axis."""
    return rechunked(a, {dim: -1})


def follow(a, other, chunks=3):
    """Return `other`, which is in memory, as a lazy array if `a` is one."""
    if not is_lazy(a):
        return other
    return other.chunk(chunks) if isinstance(other, xr.DataArray) else da.from_array(other, chunks)


def chunks_of(a, chunks=None):
    """Return the keywords that give a new array `chunks` or those of `a`, if `a` is lazy."""
    return {"chunks": chunks or a.chunks} if is_lazy(a) else {}


def like(a, dtype=None, flavour="plain", chunks=None):
    """Return another operand with the shape and the labels of `a`."""
    if isinstance(a, xr.Dataset):
        return a.map(like, dtype=dtype, flavour=flavour, chunks=chunks)
    made = values(a.shape, 1, dtype or a.dtype.str[1:], flavour)
    made = follow(a, made, chunks or getattr(a, "chunks", None) or -1)
    return a.copy(data=made) if isinstance(a, xr.DataArray) else made


def groups(a, *dims, kind="scattered"):
    """Return labels of up to four groups."""
    codes = np.random.default_rng(2).integers(0, 4, [a.sizes[dim] for dim in dims])
    labels = {
        "scattered": codes,
        "runs": np.sort(codes),
        "nan": np.where(codes == 2, np.nan, codes),
        "bool": codes > 1,
        "text": np.array([*"dbca"])[codes],
        "times": codes.astype("M8[D]"),
        "one": codes * 0,
    }
    return xr.DataArray(labels[kind], dims=dims, name="g")


def between(a, dim, kind="inside"):
    """Return new labels for a dimension, to interpolate or select at."""
    old = np.unique(a[dim].values)
    at = np.array([0, (len(old) - 1) // 2, len(old) - 2])
    if kind == "same":
        return old[at + np.array([0, 0, 1])]
    if kind == "halves":
        return old[at] + (old[at + 1] - old[at]) / 2
    shares = {"outside": (-0.5, 0.3, 1.5), "unsorted": (0.9, 0.1, 0.9), "nan": (0.1, np.nan, 1)}
    made = old[0] + (old[-1] - old[0]) * np.array(shares.get(kind, (0.125, 0.375, 0.875)))
    return made[1] if kind == "scalar" else made


def dataset(a, extra="i2"):
    """Return a Dataset of `a` and two variables that each lack a dimension."""
    other = like(a, extra, "nan").isel({a.dims[-1]: 0}, drop=True)
    static = a.isel({a.dims[0]: 0}, drop=True)
    return xr.Dataset({"u": a, "v": other, "w": static}, attrs={"of": 1})


def together(*results):
    """Return a Dataset of results that share no dimension, so that they are computed at once."""
    return xr.Dataset(
        {f"r{i}": ([f"{dim}{i}" for dim in a.dims], a.data) for i, a in enumerate(results)}
    )


def table(a):
    """Return the elements of a DataArray as they come out of a data frame."""
    ds = a.to_dataset(name="a")
    frame = ds.to_dask_dataframe(a.dims).compute() if is_lazy(a) else ds.to_dataframe(a.dims)
    return xr.DataArray(frame["a"].to_numpy(), dims="row")


def relabelled(a, model):
    return model.copy(data=a.data)


def shuffled(length):
    return np.random.default_rng(3).permutation(length)


def _to_dates(block):
    made = cftime.num2date(block.astype("i8") % 997, "days since 2000-01-01", "noleap")
    return np.asarray(made, object)


def dates(a):
    """Return a DataArray of cftime's dates that depend on the elements of `a`."""
    return xr.apply_ufunc(_to_dates, a, dask="parallelized", output_dtypes=[object])


def changed(a, change):
    """Return a copy of `a` that `change` has changed in place."""
    a = a.copy()
    change(a)
    return a


def assigned(a, key, value):
    return changed(a, lambda x: operator.setitem(x, key, value))


def opaque(function):
    """Return a function that does the same, and that Tessera cannot translate."""
    return lambda *blocks: function(*blocks) if os.getpid() else None


def matrix(a, rows, kind="general", dtype="f8", chunks=-1):
    """Return a well-conditioned matrix, which is lazy if `a` is."""
    rows = min(rows, MATRIX_ROWS_MAX)
    shape = (2 * rows + 1, min(rows, 5)) if kind == "tall" else (rows, rows)
    made = values(shape, rows, dtype, "plain") / (4 * rows) + 3 * np.eye(*shape, dtype=dtype)
    if kind == "positive":
        made = made @ made.conj().T
    return follow(a, made, (chunks, -1) if kind == "tall" else chunks)


def product(*factors):
    """Multiply matrices. A vector among them is a diagonal."""
    return functools.reduce(lambda p, q: p * q if q.ndim == 1 else p @ q, factors)
