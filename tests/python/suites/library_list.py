# SPDX-License-Identifier: Apache-2.0
"""Where the tests of each library are, and which of them libraries.py runs.

Tests that download data or use a cloud store are left out here. Read a new version's tests for
such requests before you run them.
"""

from dataclasses import dataclass


@dataclass(frozen=True)
class Suite:
    distribution: str
    files: str  # paths, relative to the root
    cases: int  # the most cases of one test function that are sampled
    package: str = ""  # the installed package that is the root, if it contains its tests
    folder: str = ""  # otherwise the root's path inside the checkout
    words: str = ""  # a pattern that a test's id, fixtures or source must contain
    without: str = ""  # a pattern for the ids and fixtures of tests that are left out
    options: str = ""  # for pytest


def _files(names, pattern="tests/test_{}.py"):
    return " ".join(pattern.format(name) for name in names.split())


XARRAY = """accessor_dt accessor_str assertions backends backends_api backends_datatree coarsen coding
    coding_strings coding_times computation concat conventions dask dataarray dataset datatree
    distributed duck_array_ops eval formatting formatting_html groupby indexing interp missing
    parallelcompat rolling sparse ufuncs variable weighted"""
IRIS = """unit/analysis unit/aux_factory unit/concatenate unit/coords unit/cube unit/data_manager
    unit/fileformats/netcdf unit/lazy_data unit/merge unit/util integration/concatenate
    integration/merge integration/netcdf/test_delayed_save.py test_lazy_aggregate_by.py"""
ANNDATA = """backed_hdf5 backed_sparse concatenate dask helpers inplace_subset io_dispatched
    io_elementwise obsmvarm obspvarp raw readwrite views"""

SUITES = {
    "xarray": Suite("xarray", _files(XARRAY), 5, package="xarray", words="dask|chunk|mfdataset"),
    "flox": Suite("flox", _files("core xarray"), 10, words="dask|chunk"),
    "odc-geo": Suite(
        "odc-geo",
        _files("blocks cog dask_interop mpu mpu_fs rgba rioxarray_interop xr_interop"),
        20,
        without="country",
    ),
    "xeofs": Suite("xeofs", "tests", 4, words="dask|chunk|delayed"),
    "dask-image": Suite("dask-image", "tests", 6, without="cupy"),
    "iris": Suite(
        "scitools-iris", _files(IRIS, "tests/{}"), 4, package="iris", words="dask|chunk|lazy"
    ),
    "anndata": Suite(
        "anndata",
        _files(ANNDATA) + " tests/lazy",
        6,
        words="dask|lazy",
        options="--import-mode=importlib -p testing.anndata._pytest -p xdist.plugin",
    ),
    "pint-xarray": Suite("pint-xarray", _files("accessors"), 20, package="pint_xarray"),
    "icechunk": Suite(
        "icechunk",
        _files("dask distributed_append xarray") + " tests/run_xarray_backends_tests.py",
        3,
        folder="icechunk-python",
        words=r"dask|\bchunk",
        without="Minio",
        options="--noconftest",  # it only sets up an S3 client
    ),
    "dask-ml": Suite("dask-ml", "tests", 2, without="newsgroups"),
}
