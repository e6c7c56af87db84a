# SPDX-License-Identifier: Apache-2.0
"""Without a level, zstd's effort follows the contents of a chunk, at almost no cost in size."""

import ctypes

import numcodecs
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from calling import LOCAL
from tessera.distributed import Client

FIELDS = {
    "temperatures": lambda noise: 288 + 5 * noise,
    "narrow range": lambda noise: 288 + noise / 10,
    "wider range": lambda noise: 288 + noise / 2,
    "unpacked": lambda noise: np.round(noise * 8000) * 0.00173 + 3,
    "finely packed": lambda noise: np.round(noise * 20_000) * 0.00173 + 3,
    "rain": lambda noise: np.maximum(noise, 0),
    "masked": lambda noise: np.where(np.arange(noise.size) % 900 < 400, np.nan, noise),
    "repeated map": lambda noise: np.resize(noise[:200_001], noise.size),
    "partly rounded": lambda noise: np.r_[noise[:700_000], noise[700_000:].round(3)],
}


def stored_chunk(path, values, **options):
    da.from_array(values, -1).to_zarr(path, **options)
    np.testing.assert_array_equal(zarr.open_array(path), values)
    return (path / "c/0").read_bytes()


def field(name, dtype):
    return FIELDS[name](np.random.default_rng(0).normal(size=2**20)).astype(dtype)


@pytest.mark.sample(6)
@pytest.mark.parametrize("name", FIELDS)
@pytest.mark.parametrize("dtype", ["f2", "f4", "f8"])
def test_a_chunk_is_hardly_larger_than_that_of_zarr_python(tmp_path, name, dtype):
    values = field(name, dtype)
    assert len(stored_chunk(tmp_path, values)) <= 1.03 * len(numcodecs.Zstd().encode(values))
    assert zarr.open_array(tmp_path).compressors[0].level == 0


def counts():
    """Return the image of a camera, whose neighbouring pixels have few distinct values."""
    noise = np.random.default_rng(0).random((1200, 2000))
    waves = np.outer(np.sin(np.linspace(0, 9, 1200)), np.cos(np.linspace(0, 9, 2000)))
    return (900 + 600 * waves + 120 * noise).astype("u2").ravel()


CHUNKS = {
    "temperatures": lambda: field("temperatures", "f4"),
    "counts": counts,
    "repeated counts": lambda: np.resize(counts()[:900_000], 2_400_000),
    "repeated map": lambda: field("repeated map", "f4"),
    "unpacked": lambda: field("unpacked", "f8"),
    "small": lambda: field("temperatures", "f4")[:100_000],
}


@pytest.mark.parametrize("name", CHUNKS)
def test_a_cheaper_search_is_used_only_where_it_loses_little(tmp_path, name):
    chunks = {n: stored_chunk(tmp_path / str(n), CHUNKS[name](), level=n) for n in (0, 3)}
    assert (chunks[0] != chunks[3]) == (name in ("temperatures", "counts"))
    assert len(chunks[0]) <= 1.02 * len(chunks[3])


def test_a_given_level_is_used_as_it_is_after_any_other_chunk(tmp_path):
    library = ctypes.CDLL("libzstd.so.1")
    library.ZSTD_compress.restype = ctypes.c_size_t
    for level in 1, 3, -5, 7:
        stored_chunk(tmp_path / f"before{level}", field("temperatures", "f4")[:250_000])
        data = (values := counts()[:250_000]).tobytes()
        out, size = ctypes.create_string_buffer(2 * len(data)), ctypes.c_size_t(len(data))
        count = library.ZSTD_compress(out, ctypes.c_size_t(len(out)), data, size, level)
        assert stored_chunk(tmp_path / str(level), values, level=level) == out.raw[:count]


def test_the_bytes_of_a_chunk_depend_neither_on_other_chunks_nor_on_threads(tmp_path):
    rows = np.stack([np.resize(make().view("u1"), 4 << 20) for make in CHUNKS.values()])

    def written(name, order):
        da.from_array(rows[order], (1, -1)).to_zarr(tmp_path / name)
        return {row: (tmp_path / name / f"c/{i}/0").read_bytes() for i, row in enumerate(order)}

    with tessera.config.set(num_workers=1):
        first = written("first", [0, 1, 2, 3, 4, 5])
    with tessera.config.set(num_workers=4):
        assert written("threads", [5, 3, 1, 0, 2, 4]) == first
    with Client(n_workers=2, threads_per_worker=1, **LOCAL):
        assert written("workers", [1, 0, 5, 4, 3, 2]) == first
