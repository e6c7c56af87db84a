# SPDX-License-Identifier: Apache-2.0
"""Tries an installed package, with nothing but NumPy beside it: installed.py [--bundled]

With --bundled, the libraries that it loads must be those of the wheel.
"""

import importlib.metadata
import os
import pathlib
import re
import sys
import tempfile
import urllib.request

import numpy as np
import tessera
import tessera.array as da
from tessera.distributed import Client

NETCDF = pathlib.Path(__file__).resolve().parents[1] / "fuzz/corpus/fuzz_hdf5/netcdf"
CODECS = ("zstd", "blosc", "gzip", "lz4", "bz2", "lzma")
LOADED = "blosc|bz2|deflate|hdf5|jansson|lz4|lzma|openblas|sleef|zip|zmq|zstd"


def libraries():
    paths = {line.split()[-1] for line in pathlib.Path("/proc/self/maps").read_text().splitlines()}
    return {path for path in paths if re.search(rf"/lib({LOADED})[-_.p]", path)}


def work(room):
    """Check each kind of work against NumPy, and return bits that depend on OpenBLAS."""
    x = da.random.default_rng(1).normal(size=(2000, 2000), chunks=500)
    np.testing.assert_allclose(x.mean(axis=0).compute(), x.compute().mean(axis=0), atol=1e-12)

    a = np.random.default_rng(2).normal(size=(900, 300))
    x = da.from_array(a, chunks=300)
    values = da.linalg.svd(x)[1].compute()
    np.testing.assert_allclose(values, np.linalg.svd(a)[1])
    assert x.map_blocks(lambda block: block > 0).sum().compute() == (a > 0).sum()

    for name, codec in [*((f"{codec}.zarr", codec) for codec in CODECS), ("a.zip", "zstd")]:
        x[:20].to_zarr(room / name, zarr_format=2, codecs=codec)
        np.testing.assert_array_equal(da.from_zarr(room / name).compute(), a[:20])
    return (
        values.tobytes(),
        (x.T @ x).compute().tobytes(),
        da.from_hdf5(NETCDF, "v").compute().tobytes(),
    )


def main():
    assert importlib.metadata.version("tessera-array") == tessera.__version__
    with tempfile.TemporaryDirectory() as first, tempfile.TemporaryDirectory() as second:
        before = libraries()
        embedded = work(pathlib.Path(first))
        loaded = libraries() - before
        with Client(n_workers=2, threads_per_worker=1, allow_pickle=True) as client:
            assert work(pathlib.Path(second)) == embedded
            assert client.submit(os.getpid).result() != os.getpid()
            assert da.ones(1).map_blocks(lambda one: one * os.getpid()).compute() != os.getpid()
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            assert b"<html" in direct.open(client.dashboard_link, timeout=60).read()
    if "--bundled" in sys.argv:
        assert any("/tessera/bundled/libopenblas" in path for path in loaded), loaded
        assert all(re.search("/tessera(/bundled|_array.libs)/", path) for path in loaded), loaded
    print(f"tessera {tessera.__version__} works with Python {sys.version.split()[0]}")


if __name__ == "__main__":
    main()
