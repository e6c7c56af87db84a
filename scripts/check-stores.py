# SPDX-License-Identifier: Apache-2.0
"""Reads every array below some directories with Tessera and with the library of its format, and
tells how many are the same, what is refused, and what differs:

    python scripts/check-stores.py DIRECTORY...

With --engine it compares each NetCDF file or Zarr store through engine="tessera" and through
xarray's own engine instead:

    python scripts/check-stores.py --engine DIRECTORY...
"""

import collections
import pathlib
import sys
import warnings

import h5py
import numpy as np
import tessera.array as da
import xarray
import zarr

ELEMENTS_MAX = 10**8
DATASETS = (".nc", ".nc4", ".cdf", ".nc.gz", ".zarr")


def arrays_in(path):
    """The name of each array that the file is or has, with the peer's lazy array."""
    if path.name in (".zarray", "zarr.json"):
        node = zarr.open(path.parent, mode="r")
        return [("", node)] if isinstance(node, zarr.Array) else []
    if path.suffix == ".nc":
        return xarray.open_dataset(
            path, decode_times=False, decode_timedelta=False
        ).variables.items()
    found = []
    if path.suffix in (".h5", ".hdf5"):
        h5py.File(path).visititems(lambda *member: found.append(member))
    return [member for member in found if isinstance(member[1], h5py.Dataset)]


def verdict(path, name, theirs):
    location = path if name else path.parent
    if theirs.shape is None or theirs.dtype.kind not in "biufc" or theirs.size > ELEMENTS_MAX:
        return "not numbers, or too large"
    want = np.asarray(theirs[...])
    try:
        have = da.open_store(location, name, decode_cf=path.suffix == ".nc").array().compute()
    except (ValueError, TypeError, OSError, RuntimeError) as error:
        print("refused:", error)
        return "refused"
    if have.dtype.name == want.dtype.name and np.array_equal(have, want, equal_nan=True):
        return "the same"
    print("DIFFERENT:", location, name)
    return "DIFFERENT"


def check(directory):
    counts = collections.Counter()
    for path in sorted(pathlib.Path(directory).rglob("*")):
        try:
            counts.update(verdict(path, *array) for array in arrays_in(path))
        except Exception:  # whatever a peer raises
            counts["files that the peer cannot read"] += 1
    print(directory, dict(counts))
    return counts["DIFFERENT"]


def facts(dataset):
    """What assert_identical() does not compare: orders, types of attributes, and encodings."""
    found = {"order": list(dataset.variables), "attrs": repr(dataset.attrs)}
    found["encoding"] = dataset.encoding
    for name, variable in dataset.variables.items():
        found[f"dtype of {name}"] = variable.dtype
        found[f"attrs of {name}"] = repr(variable.attrs)
        found[f"encoding of {name}"] = {key: repr(x) for key, x in variable.encoding.items()}
    return found


def groups_of(path, **options):
    if path.suffix == ".gz":  # SciPy's engine has no groups
        return {"/": xarray.open_dataset(path, **options)}
    return xarray.open_groups(path, **options)


def engine_verdict(path):
    """Compare all groups of a file, read directly and as chunked arrays of Tessera."""
    for options in {}, {"decode_times": False}, {"decode_cf": False}:
        try:
            want = {name: group.load() for name, group in groups_of(path, **options).items()}
            break
        except Exception as error:  # whatever a peer raises
            print(f"{path}: xarray raises with {options}: {str(error).splitlines()[0][:100]}")
    else:
        return "files that xarray cannot read"
    try:
        for more in {}, {"chunks": {}, "chunked_array_type": "tessera"}:
            have = groups_of(path, engine="tessera", **options, **more)
            assert list(have) == list(want), "the groups"
            for name, group in want.items():
                xarray.testing.assert_identical(have[name].load(), group)
                ours, theirs = facts(have[name]), facts(group)
                for key in theirs:
                    assert ours[key] == theirs[key], f"{key}: {ours[key]} for {theirs[key]}"
    except Exception as error:
        print(f"DIFFERENT: {path}: {error!r}")
        return "DIFFERENT"
    return f"identical with {options}" if options else "identical"


def check_engine(directory):
    paths = sorted(pathlib.Path(directory).rglob("*"))
    counts = collections.Counter(engine_verdict(x) for x in paths if x.name.endswith(DATASETS))
    print(directory, dict(counts))
    return counts["DIFFERENT"]


warnings.simplefilter("ignore")
is_engine = sys.argv[1:2] == ["--engine"]
sys.exit(sum(map(check_engine if is_engine else check, sys.argv[1 + is_engine :])) > 0)
