# SPDX-License-Identifier: Apache-2.0
#
# The suite `stores` by h5py, TensorStore and Dask, on the store that the row has made
# (bench_store.h). A job is WHO-WHAT, and perhaps -disk, -hdf5 or -http. TensorStore has no planner,
# so it rechunks in bands that fit 1 GB. Dask gets automatic chunks, with which zarr-python has many
# requests under way; with its default of one map a task it has one for each thread.

import collections
import os
import pathlib
import shutil
import time

import peer

ROOM = pathlib.Path(peer.STORE)
WHO, WHAT, *HOW = peer.JOB.split("-")
SERIES = (peer.SIZE, 32, 32)
BAND_ROWS = 128
READS_AHEAD = 64 if "http" in HOW else 8
MEAN_ERROR_MAX = 0.05  # of sums in float32; neighbouring elements differ by more
np, library = peer.need("numpy", "dask.array" if WHO == "dask" else WHO)
if WHO == "dask":
    peer.need("zarr", "aiohttp", "requests")


def root():
    return (ROOM / "address").read_text() if "http" in HOW else f"file://{ROOM}"


def mean_of(maps):
    total = np.array(next(maps))
    for one in maps:
        total += one
    return total / peer.SIZE


def by_h5py():
    with library.File(ROOM / "maps.h5") as file:
        return mean_of(iter(file["maps"]))


def by_dask():
    maps = library.from_zarr(f"{root()}/maps", chunks="auto")
    return maps.mean(axis=0).compute(num_workers=peer.THREADS)


def read_ahead(x):
    reads = collections.deque()
    for index in range(peer.SIZE):
        reads.append(x[index].read())
        if len(reads) > READS_AHEAD:
            yield reads.popleft().result()
    yield from (read.result() for read in reads)


def open_zarr(name, **options):
    context = {"data_copy_concurrency": {"limit": peer.THREADS}, "file_io_sync": False}
    spec = {"driver": "zarr3", "context": context, "kvstore": f"{root()}/{name}"}
    return library.open(spec, **options).result()


def by_tensorstore():
    x = open_zarr("maps")
    if WHAT == "mean":
        return mean_of(read_ahead(x))
    if WHAT == "series":
        return x[:, 40, 50].read().result()
    settings = {"shape": x.shape, "dtype": x.dtype, "codec": x.codec, "create": True}
    target = open_zarr("series", chunk_layout=library.ChunkLayout(chunk_shape=SERIES), **settings)
    for row in range(0, x.shape[1], BAND_ROWS):
        band = np.s_[:, row : row + BAND_ROWS]
        target[band].write(x[band].read().result()).result()
    return target


def check(result):
    if WHAT == "rechunk":
        peer.assert_same(*(x[:, 31:33].read().result() for x in (result, open_zarr("maps"))))
        return
    tesseras = np.fromfile(ROOM / "result", "f4", result.size).reshape(result.shape)
    if not np.allclose(result, tesseras, 0, MEAN_ERROR_MAX if WHAT == "mean" else 0):
        raise ValueError("the result differs from Tessera's")


def measure():
    for path in ROOM.glob("maps/c/*/0/0") if "disk" in HOW else ():
        with open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    start = time.perf_counter()
    result = {"h5py": by_h5py, "dask": by_dask, "tensorstore": by_tensorstore}[WHO]()
    seconds = time.perf_counter() - start
    check(result)
    shutil.rmtree(ROOM / "series", ignore_errors=True)
    return seconds


peer.serve(measure)
