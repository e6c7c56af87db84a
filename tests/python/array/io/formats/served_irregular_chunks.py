# SPDX-License-Identifier: Apache-2.0
"""Chunks of Zarr, HDF5 and NetCDF that are intact, but have unusual sizes or checksums."""

import bz2
import gzip
import lzma
import os
import struct
import zipfile
import zlib

import dask.array as da
import h5py
import netCDF4
import numcodecs
import numpy as np
import pytest
import tessera.array
import xarray as xr
import zarr
from numpy.testing import assert_array_equal
from test_servers import server  # noqa: F401

pytestmark = pytest.mark.filterwarnings("error:compute", "ignore:The specified chunks")

VALUES = np.random.default_rng(0).integers(1, 2**30, (25, 20), "i4")
CHUNKS = (10, 20)
BLOCKS = [block.tobytes() for block in np.split(np.pad(VALUES, [(0, 5), (0, 0)]), 3)]
LAST_ROWS = VALUES[20:].tobytes()


def padded(encode):
    return lambda data: encode(data) + bytes(70_000)


def in_frames(encode):
    return lambda data: b"".join(encode(data[i : i + 4]) for i in range(0, len(data), 4))


def flushed(data):
    stream = zlib.compressobj()
    pieces = in_frames(lambda piece: stream.compress(piece) + stream.flush(zlib.Z_FULL_FLUSH))(data)
    return pieces + stream.flush()


def with_large_dictionary(data):
    """Declare 256 MiB in the header of the first block."""
    stream = bytearray(lzma.compress(data, preset=0))
    stream[16] = 32
    stream[20:24] = struct.pack("<I", zlib.crc32(stream[12:20]))
    return stream


def with_skipped_frame(data):
    return numcodecs.Zstd().encode(data) + struct.pack("<II", 0x184D2A50, 9000) + bytes(9000)


def with_old_checksum(data):
    return data + np.frombuffer(numcodecs.Fletcher32().encode(data)[-4:], "u2").byteswap().tobytes()


def shuffled(data):
    return np.frombuffer(data, "u1").reshape(-1, 4).T.tobytes()


ZARR_CASES = {
    "padded blosc": ([numcodecs.Blosc()], padded(numcodecs.Blosc().encode)),
    "flushed zlib": ([numcodecs.Zlib()], flushed),
    "gzip members": ([numcodecs.GZip()], in_frames(gzip.compress)),
    "zstd frames": ([numcodecs.Zstd()], in_frames(numcodecs.Zstd().encode)),
    "skipped frame": ([numcodecs.Zstd()], with_skipped_frame),
    "stale bz2": ([numcodecs.BZ2()], lambda data: bz2.compress(data) + b"BZh9" + b"x" * 40),
    "dictionary": ([numcodecs.LZMA(preset=0)], with_large_dictionary),
    "filter": ([numcodecs.Shuffle(4), numcodecs.Zlib()], lambda data: flushed(shuffled(data))),
    "inner padding": (
        [numcodecs.Zlib(), numcodecs.GZip()],
        lambda data: gzip.compress(zlib.compress(data) + bytes(66_000)),  # near zarr-python's limit
    ),
}
DEFLATED = {"compression": "gzip"}
HDF5_CASES = {
    "padded": (DEFLATED, padded(zlib.compress)(BLOCKS[2])),
    "long": (DEFLATED, zlib.compress(BLOCKS[2] * 3)),
    "short": (DEFLATED, zlib.compress(LAST_ROWS)),
    "short and shuffled": (DEFLATED | {"shuffle": True}, zlib.compress(shuffled(LAST_ROWS))),
    "short and uncompressed": ({"shuffle": True}, shuffled(LAST_ROWS)),
    "long and uncompressed": ({"shuffle": True}, shuffled(BLOCKS[2] * 2)),
    "big-endian": (DEFLATED | {"dtype": ">i4"}, zlib.compress(VALUES[20:].astype(">i4"))),
    "old checksum": ({"fletcher32": True}, with_old_checksum(BLOCKS[2])),
}


def write_shard(path):
    options = {"shards": (30, 20), "compressors": zarr.codecs.GzipCodec()}
    zarr.create_array(path, data=VALUES, chunks=CHUNKS, **options)
    chunks = [*map(padded(gzip.compress), BLOCKS[:2]), gzip.compress(BLOCKS[2])]
    sizes = list(map(len, chunks))
    index = np.column_stack([np.cumsum(sizes) - sizes, sizes]).astype("<u8")
    (path / "c/0/0").write_bytes(b"".join([*chunks, numcodecs.CRC32C("end").encode(index)]))


def write_zarr(path, case):
    if case == "shard":
        write_shard(path)
    else:
        (*filters, compressor), encode = ZARR_CASES[case]
        options = {"filters": filters, "compressors": compressor, "zarr_format": 2}
        zarr.create_array(path, data=VALUES, chunks=CHUNKS, **options)
        (path / "1.0").write_bytes(encode(BLOCKS[1]))
    assert_array_equal(zarr.open_array(path)[:], VALUES)


def write_hdf5(path, options, last_chunk):
    with h5py.File(path, "w") as file:
        dataset = file.create_dataset("v", VALUES.shape, chunks=CHUNKS, **{"dtype": "i4"} | options)
        dataset[:20] = VALUES[:20]
        dataset.id.write_direct_chunk((20, 0), last_chunk)


def check_reads(entry):
    for chunks in None, -1, 7:
        assert_array_equal(entry.array(chunks).compute(), VALUES)
    assert_array_equal(entry.array()[::-3, 5].compute(), VALUES[::-3, 5])


@pytest.mark.parametrize("case", [*ZARR_CASES, "shard"])
def test_zarr_chunks_are_read_without_running_functions_twice(anywhere, log, tmp_path, case):
    write_zarr(path := tmp_path / "a.zarr", case)
    check_reads(tessera.array.open_store(path))
    x = da.from_zarr(path, chunks=CHUNKS).map_blocks(log, meta=VALUES[:0])
    assert_array_equal(x.compute(), VALUES)
    assert log.count() == len(BLOCKS)


@pytest.mark.parametrize("case", ["padded blosc", "inner padding", "shard"])
def test_a_write_keeps_the_rest_of_an_irregular_chunk(anywhere, tmp_path, case):
    write_zarr(tmp_path, case)
    da.zeros((2, 20), dtype="i4").to_zarr(str(tmp_path), region=(slice(12, 14),))
    expected = VALUES.copy()
    expected[12:14] = 0
    assert_array_equal(zarr.open_array(tmp_path)[:], expected)


@pytest.mark.parametrize("case", HDF5_CASES)
def test_hdf5_chunks_are_read(anywhere, tmp_path, case):
    write_hdf5(path := tmp_path / "a.h5", *HDF5_CASES[case])
    check_reads(tessera.array.open_store(path)["v"])


def test_irregular_chunks_are_read_from_servers_and_zip_files(server):  # noqa: F811
    for case in "filter", "shard":
        write_zarr(path := server.root / case, case)
        check_reads(tessera.array.open_store(f"{server.url}/{case}"))
        with zipfile.ZipFile(f"{path}.zip", "w") as archive:
            for member in path.rglob("*"):
                archive.write(member, member.relative_to(path))
        check_reads(tessera.array.open_store(f"{path}.zip"))
    for case in "padded", "short":
        write_hdf5(server.root / f"{case}.h5", *HDF5_CASES[case])
        check_reads(tessera.array.open_store(f"{server.url}/{case}.h5")["v"])


@pytest.mark.parametrize("file_format", ["NETCDF4", "NETCDF3_64BIT"])
def test_a_series_may_have_a_short_file(anywhere, tmp_path, file_format):
    paths = [tmp_path / f"{i}.nc" for i in range(7)]
    is_hdf5 = file_format == "NETCDF4"
    encoding = {"zlib": True, "shuffle": False, "chunksizes": CHUNKS} if is_hdf5 else {}
    for path in paths:
        xr.Dataset({"v": (("t", "x"), VALUES, {}, encoding)}).to_netcdf(path, format=file_format)
    if is_hdf5:
        with h5py.File(paths[3], "r+") as file:
            file["v"].id.write_direct_chunk((20, 0), zlib.compress(LAST_ROWS))
        short = VALUES
    else:
        os.truncate(paths[3], paths[3].stat().st_size - 8)
        with netCDF4.Dataset(paths[3]) as file:
            short = file["v"][:]
    expected = np.concatenate([VALUES] * 3 + [short] + [VALUES] * 3)
    with xr.open_mfdataset(paths, combine="nested", concat_dim="t") as series:
        assert_array_equal(series.v.values, expected)


@pytest.mark.parametrize(
    "chunk",
    [
        zlib.compress(LAST_ROWS[:-4]),
        padded(zlib.compress)(LAST_ROWS[:-4]),
        flushed(BLOCKS[2])[:-4] + bytes(4),
        zlib.compress(bytes(2**25), 1),
    ],
    ids=["short", "short and padded", "checksum", "huge"],
)
def test_damage_is_reported_with_the_file_and_the_chunk(anywhere, tmp_path, chunk):
    write_hdf5(tmp_path / "a.h5", DEFLATED, chunk)
    with pytest.raises(ValueError, match=r"a\.h5.*chunk 2.0: damaged"):
        tessera.array.open_store(tmp_path / "a.h5")["v"].array().compute()
    write_zarr(tmp_path / "a.zarr", "flushed zlib")
    (tmp_path / "a.zarr/2.0").write_bytes(chunk)
    with pytest.raises(ValueError, match=r"a\.zarr: 2\.0: damaged"):
        da.from_zarr(tmp_path / "a.zarr").compute()
