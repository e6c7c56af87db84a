# SPDX-License-Identifier: Apache-2.0
"""Chunks of blosc that are read in part, against zarr-python and NumPy."""

import os
import struct

import numcodecs
import numpy as np
import pytest
import tessera.array as da
import zarr
from tessera._graph.layout.parts import build_parts
from test_zarr import equal, some_key

# Four blocks a map of float32, or two and a short one that begin inside of rows.
EVEN, ODD = (512, 1024), (401, 777)


def stored(path, shape, dtype="f4", count=2, order="C", spread=1000, **blosc):
    a = np.random.default_rng(5).integers(spread, size=(count, *shape)).astype(dtype)
    settings = {"compressors": numcodecs.Blosc(**blosc), "order": order, "zarr_format": 2}
    zarr.create_array(path, data=a, chunks=(1, *shape), **settings)
    return a


def blocks_of(file):
    """The header of a chunk, and its stored blocks."""
    data = file.read_bytes()
    plain_bytes, block_bytes = struct.unpack_from("<2I", data, 4)
    starts = struct.unpack_from(f"<{-(-plain_bytes // block_bytes)}I", data, 16)
    ends = [min(end for end in (*starts, len(data)) if end > start) for start in starts]
    return data[:16], [data[start:end] for start, end in zip(starts, ends, strict=True)]


def write_backwards(file, header, blocks):
    """As threads may: the last block first."""
    first = 16 + 4 * len(blocks)
    starts = [first + sum(map(len, blocks[i + 1 :])) for i in range(len(blocks))]
    file.write_bytes(header + np.array(starts, "<u4").tobytes() + b"".join(blocks[::-1]))


@pytest.mark.sample(11)
@pytest.mark.parametrize("shape", [EVEN, ODD])
@pytest.mark.parametrize(
    "settings",
    [
        *({"dtype": dtype} for dtype in ("u1", "i2", "f2", "f4", ">f4", "f8", "c8", "c16")),
        {"dtype": "u4", "spread": 2**32},
        {"order": "F"},
        {"cname": "zstd", "clevel": 1, "shuffle": 2},
        {"cname": "blosclz", "shuffle": 0},
        {"blocksize": 1000},
    ],
    ids=str,
)
def test_any_part_of_any_kind_of_blosc(tmp_path, shape, settings):
    a, rng = stored(tmp_path, shape, **settings), np.random.default_rng(7)
    for chunks in (None, "auto"):
        x = da.from_zarr(tmp_path, chunks=chunks)
        edges = [..., np.s_[:, -1, -1], np.s_[:, 0, 0], np.s_[:, 128:256], np.s_[:, 127:257]]
        for key in [*edges, *(some_key(rng, a.shape) for _ in range(4))]:
            assert np.array_equal(x[key].compute(), a[key]), key


def test_a_part_needs_its_blocks_alone_in_whatever_order(tmp_path):
    a, file = stored(tmp_path, EVEN), tmp_path / "1.0.0"
    header, blocks = blocks_of(file)
    blocks[2] = b"\xff" * len(blocks[2])
    write_backwards(file, header, blocks)
    x = da.from_zarr(tmp_path)
    equal(x[:, :256], a[:, :256])
    equal(x[:, 384, 5], a[:, 384, 5])
    for part in (x, x[:, 256, 0], x[:, 383, -1]):
        with pytest.raises(ValueError, match=r"1\.0\.0: damaged"):
            part.compute()
    for size in (file.stat().st_size - 1, 20, 3, 0):
        os.truncate(file, size)
        with pytest.raises(ValueError, match=r"1\.0\.0: damaged"):
            x[:, 384, 5].compute()


def test_automatic_chunks_are_bands_where_nothing_is_decoded_twice(tmp_path):
    for shape, chunks in ((EVEN, (32, 128, 1024)), (ODD, (8, *ODD))):
        settings = {"dtype": "f4", "compressors": numcodecs.Blosc(), "zarr_format": 2}
        z = zarr.create_array(
            tmp_path, shape=(99, *shape), chunks=(1, *shape), overwrite=True, **settings
        )
        assert build_parts(da.from_zarr, z, chunks="auto").chunksize == chunks
        # A rechunk takes bands of any map, even if some blocks are decoded twice.
        band = (32, 128, 1024) if shape == EVEN else (31, 169, 777)
        assert f"chunks of {band}" in da.from_zarr(z).rechunk((-1, 8, 8)).explain()


@pytest.mark.parametrize(("shape", "dtype"), [(EVEN, "f4"), (ODD, "i2"), (ODD, "c8")])
def test_maps_become_series(tmp_path, shape, dtype):
    a = stored(tmp_path / "maps", shape, dtype, count=5)
    (tmp_path / "maps/3.0.0").unlink()
    a[3] = 0
    x = da.from_zarr(tmp_path / "maps")
    equal((x + 1)[::-1].T.rechunk((300, 50, -1)), (a + 1)[::-1].T)
    equal(x[:, 100:].rechunk((-1, 50, 300)), a[:, 100:])
    x.to_zarr(tmp_path / "series", chunks=(-1, 100, 400), codecs="blosc")
    equal(zarr.open(tmp_path / "series")[...], a)


def test_files_that_are_fetched_ahead_may_be_missing_or_damaged(tmp_path):
    a = stored(tmp_path, (9, 9), count=6)
    (tmp_path / "2.0.0").unlink()
    (tmp_path / "5.0.0").write_bytes(b"x" * 9999)
    a[2] = 0

    def from_the_disk():
        with open(tmp_path / "0.0.0") as file:
            os.fsync(file)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return da.from_zarr(tmp_path, chunks=-1)

    equal(from_the_disk()[:5], a[:5])
    with pytest.raises(ValueError, match=r"5\.0\.0: damaged"):
        from_the_disk().compute()


@pytest.mark.parametrize("dtype", ["f4", "f8"])
def test_maps_are_added_one_after_the_other(dtype):
    a = np.random.default_rng(3).normal(size=(37, 130, 131)).astype(dtype)
    for key in (..., np.s_[::-2], np.s_[:, 3:], np.s_[:, :, 1:]):
        total = da.from_array(a, chunks=-1)[key].sum(axis=0)
        equal(total, sum(a[key].astype("f8")).astype(dtype))


@pytest.mark.parametrize("name", ["sum", "var", "max", "argmin"])
def test_large_maps_are_merged_to_their_last_element(name):
    a = np.random.default_rng(4).normal(size=(5, 190, 191))
    got = getattr(da.from_array(a, chunks=(2, -1, -1)), name)(axis=0)
    np.testing.assert_allclose(got.compute(), getattr(a, name)(axis=0), atol=1e-12)
