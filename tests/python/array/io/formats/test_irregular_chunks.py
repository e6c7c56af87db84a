# SPDX-License-Identifier: Apache-2.0
"""Stored chunks that violate their format, but that the usual libraries read."""

import zlib

import numcodecs
import numpy as np
import pytest
import rioxarray
import tessera
import tessera.array as da
import tifffile
import zarr
from numpy.testing import assert_array_equal
from tessera.array.image import imread

PIXELS = np.arange(40 * 40, dtype="u2").reshape(40, 40)


def write_unpadded(path, pixels, compression="zlib"):
    """The tiles end with the image."""
    corners = [(y, x) for y in range(0, len(pixels), 16) for x in range(0, pixels.shape[1], 16)]
    tiles = (pixels[y : y + 16, x : x + 16].tobytes() for y, x in corners)
    options = {"shape": pixels.shape, "dtype": "u2", "tile": (16, 16), "compression": compression}
    tifffile.imwrite(path, map(zlib.compress, tiles) if compression else tiles, **options)
    return str(path)


@pytest.mark.filterwarnings("error:compute")
@pytest.mark.parametrize("compression", ["zlib", None])
def test_the_last_row_of_tiles_may_be_short(anywhere, tmp_path, compression):
    path = write_unpadded(tmp_path / "a.tif", PIXELS[:, :32], compression)
    assert_array_equal(da.open_store(path).array().compute(), PIXELS[:, :32])
    with rioxarray.open_rasterio(path) as image:
        lazy = image.chunk(7, chunked_array_type="tessera")
        assert_array_equal(lazy[0, ::-3], PIXELS[::-3, :32])


def stored(x, path):
    x.to_zarr(path)
    return zarr.open_array(path)[:]


@pytest.mark.parametrize(
    "use",
    [
        lambda x, path: x.compute(),
        lambda x, path: x.persist().compute(),
        lambda x, path: tessera.compute(x, x.sum())[0],
        lambda x, path: x.map_blocks(np.copy).compute(),
        lambda x, path: tessera.delayed(np.copy)(x).compute(),
        stored,
    ],
)
def test_the_library_reads_what_the_engine_refuses(anywhere, tmp_path, use):
    x = imread(write_unpadded(tmp_path / "a.tif", PIXELS), tifffile.imread)[0] + 1
    with pytest.warns(UserWarning, match="starting again"):
        assert_array_equal(use(x, tmp_path / "out"), PIXELS + 1)


@pytest.mark.parametrize("codec", [numcodecs.Blosc(), numcodecs.Zlib()], ids=repr)
def test_a_compressed_chunk_may_be_padded(tmp_path, codec):
    zarr.create_array(tmp_path, data=PIXELS, compressors=codec, zarr_format=2)
    with open(tmp_path / "0.0", "ab") as file:
        file.write(bytes(9))
    assert_array_equal(da.from_zarr(tmp_path).compute(), zarr.open_array(tmp_path)[:])
