# SPDX-License-Identifier: Apache-2.0
"""Without a level, zstd's effort follows the contents of a chunk, at almost no cost in size."""

import numcodecs
import numpy as np
import pytest
import tessera.array as da
import zarr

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


@pytest.mark.parametrize(
    ("name", "level"), [("temperatures", 1), ("unpacked", 3), ("repeated map", 3)]
)
def test_the_level_follows_the_contents_unless_it_is_given(tmp_path, name, level):
    chunks = {n: stored_chunk(tmp_path / str(n), field(name, "f4"), level=n) for n in (0, 1, 3)}
    assert chunks[0] == chunks[level] and chunks[1] != chunks[3]
