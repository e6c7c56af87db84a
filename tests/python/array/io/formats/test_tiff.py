# SPDX-License-Identifier: Apache-2.0
"""TIFF files, compared with tifffile and GDAL."""

import itertools
import os
import subprocess
import threading
import zlib

import numpy as np
import pytest
import rasterio
import tessera.array as da
import tifffile
from cuts import same
from tessera import _core
from tessera._runtime.sessions import current
from tessera.array.image import imread
from test_servers import server

__all__ = ["server"]
DTYPES = ["u1", "i1", "u2", "i2", "u4", "i4", "u8", "i8", "f4", "f8"]
TILES = {"tiled": True, "blockxsize": 32, "blockysize": 16}
STRIPS = {"blockysize": 16}


def noise(shape, dtype="u2"):
    rng, dtype = np.random.default_rng(0), np.dtype(dtype)
    if dtype.kind in "iu":
        return rng.integers(np.iinfo(dtype).min, np.iinfo(dtype).max, shape, dtype)
    return (rng.normal(size=shape) * (90 + 7j if dtype.kind == "c" else 90)).astype(dtype)


def geotiff(path, a, driver="GTiff", change=lambda file: None, **options):
    form = dict(zip(("count", "height", "width"), a.shape, strict=True), dtype=a.dtype)
    place = {"crs": "EPSG:32633", "transform": rasterio.Affine(2, 0, 10, 0, -2, 90)}
    with rasterio.open(path, "w", driver, **form | place | options) as file:
        file.write(a)
        change(file)
    return path


def by_gdal(path, **options):
    with rasterio.open(path, **options) as file:
        return file.read()


def bands(path, name=None, chunks=None):
    x = (entry := da.open_store(path, name)).array(chunks)
    return da.moveaxis(x, entry.dimensions.index("band"), 0) if x.ndim == 3 else x[None]


def is_native(x):
    return "native reader" in x.explain()


def set_tag(path, name, change):
    with tifffile.TiffFile(path, mode="r+") as file:
        (tag := file.pages[0].tags[name]).overwrite(change(tag.value))


def open_stack(paths, axis=0, new_axis=True):
    return _core.open_stack(current(), tuple(map(os.fsencode, paths)), axis, new_axis, ())


@pytest.mark.parametrize("dtype", [*DTYPES, "c8", "c16"])
def test_every_dtype_compression_and_arrangement(tmp_path, dtype):
    codecs = itertools.cycle(["none", "lzw", "deflate", "packbits", "zstd"])
    for i, (grid, interleave, order) in enumerate(
        itertools.product([TILES, STRIPS], ["pixel", "band"], ["little", "big"])
    ):
        options = grid | {"interleave": interleave, "endianness": order, "compress": next(codecs)}
        path = geotiff(
            tmp_path / f"{i}.tif",
            a := noise((2, 37, 41), dtype),
            bigtiff="yes" if i % 3 else "no",
            **options,
        )
        same(bands(path), a)
        same(bands(path, chunks=13)[1:, 36:2:-3, 5:], a[1:, 36:2:-3, 5:])


@pytest.mark.parametrize(
    ("dtype", "predictor"), [("u1", 2), ("i2", 2), ("f4", 2), ("i8", 2), ("f4", 3), ("f8", 3)]
)
def test_predictors(tmp_path, dtype, predictor):
    for count, order in itertools.product(range(1, 6), ["little", "big"]):
        options = STRIPS | {"compress": "lzw" if count % 2 else "deflate", "endianness": order}
        path = geotiff(
            tmp_path / f"{count}{order}",
            noise((count, 19, 53), dtype),
            predictor=predictor,
            **options,
        )
        assert bands(path).compute().tobytes() == by_gdal(path).tobytes()


@pytest.mark.parametrize("grid", [TILES, STRIPS])
@pytest.mark.parametrize(
    ("a", "options"),
    [
        (noise((2, 37, 41)) >> 4, {"nbits": 12, "endianness": "big"}),
        (noise((3, 37, 41), "u1") >> 5, {"nbits": 3, "compress": "lzw"}),
        (noise((1, 37, 41), "u4") >> 13, {"nbits": 19}),
        (noise((1, 37, 41), "f4"), {"nbits": 16}),
        (noise((1, 37, 41), "c8"), {"dtype": "complex_int16", "endianness": "big"}),
        *(
            (noise((1, 37, 41), "u1") >> 7, {"nbits": 1, "compress": f"ccitt{x}"})
            for x in ("rle", "fax3", "fax4")
        ),
        (noise((4, 37, 41), "u1"), {"compress": "webp", "webp_lossless": True}),
        (noise((2, 37, 41)), {"compress": "lerc_deflate"}),
        (np.where(np.eye(37), np.nan, noise((1, 37, 37), "f4")), {"compress": "lerc"}),
    ],
)
def test_packed_samples_and_other_codecs(tmp_path, a, options, grid):
    path = geotiff(tmp_path / "a.tif", a, **options | grid)
    same(bands(path).astype(a.dtype), by_gdal(path).astype(a.dtype))  # newer GDAL has float16


@pytest.mark.parametrize("grid", [TILES, STRIPS])
@pytest.mark.parametrize("photometric", ["rgb", "ycbcr"])
def test_jpeg_gives_rgb(tmp_path, grid, photometric):
    a = (np.indices((3, 37, 41)).T @ [50, 1, 2]).T.astype("u1")
    path = geotiff(tmp_path / "a.tif", a, compress="jpeg", photometric=photometric, **grid)
    assert abs(bands(path).astype(int) - by_gdal(path)).max() <= 3


@pytest.mark.parametrize("rows", [1100, 2000])
def test_large_uncompressed_strips_are_split(tmp_path, rows):
    tifffile.imwrite(path := tmp_path / "a.tif", a := noise((1901, 600)), rowsperstrip=rows)
    assert da.open_store(path).chunks[0] * a[0].nbytes <= 2**20
    same(da.open_store(path).array(), a)


def test_a_cloud_optimized_file_on_a_server(server):
    a = noise((1, 500, 600), "i2")
    a[:, :256, :256] = -7
    path = geotiff(server.root / "a.tif", a, "COG", blocksize=128, nodata=-7, sparse_ok=True)
    x = (entry := da.open_store(f"{server.url}/a.tif")).array()
    assert len(server.asked()) == 1
    assert (entry.format, entry.dimensions, entry.fill_value) == ("tiff", ("y", "x"), -7)
    assert (entry.attrs["crs"], entry.attrs["tiff_overviews"]) == ("EPSG:32633", 3)
    assert entry.attrs["model_tiepoint"] == [0, 0, 0, 10, 90, 0]
    same(x, a[0])
    same(bands(f"{server.url}/a.tif/overview_2"), by_gdal(path, overview_level=1))
    same(open_stack([f"{server.url}/a.tif/overview_1"] * 2)[1:], by_gdal(path, overview_level=0))
    for name in ("overview_0", "overview_4", "image_4", "image_", "mask", "@", "x"):
        with pytest.raises(ValueError, match="there is no array"):
            da.open_store(path, name)


def test_evenly_spaced_pages_on_a_server_are_fetched_together(server):
    with tifffile.TiffWriter(server.root / "a.tif") as file:
        for page in (a := noise((12, 256, 256))):
            file.write(page, metadata=None)
    together = threading.Barrier(4)
    server.faults["a.tif"] = iter([None] * 4 + [together] * 4)
    same(da.open_store(f"{server.url}/a.tif").array(), a)
    assert not together.broken


def test_a_copy_keeps_the_mask_value_and_the_scale(tmp_path):
    def change(file):
        file.scales, file.offsets = [0.5] * 2, [3] * 2
        file.write_mask(a[0] > 2)

    a = noise((2, 9, 8)) % 7
    path = geotiff(tmp_path / "a.tif", a, change=change, nodata=0, interleave="band")
    subprocess.run(
        [f"{os.environ['TESSERA_BIN']}/tessera-store", "copy", path, tmp_path / "a.zarr"],
        check=True,
    )
    for store in (path, tmp_path / "a.zarr"):
        same(da.open_store(store, decode_cf=True).array(), np.where(a == 0, np.nan, a * 0.5 + 3))
    same(da.open_store(path, "mask").array(), a[0] > 2)


def test_pages_with_overviews(tmp_path):
    with tifffile.TiffWriter(path := tmp_path / "a.ome.tif") as file:
        file.write(a := noise((2, 5, 40, 36)), tile=(16, 16), subifds=2, compression="zlib")
        for step in (2, 4):
            file.write(a[..., ::step, ::step], subfiletype=1)
    same(da.open_store(path).array(), a.reshape(10, 40, 36))
    same(da.open_store(path, "overview_2").array(), a.reshape(10, 40, 36)[:, ::4, ::4])
    with tifffile.imread(path, aszarr=True) as store:
        for level, step in enumerate((1, 2, 4)):
            x = da.from_zarr(store, str(level))
            assert is_native(x)
            same(x, a[..., ::step, ::step])
        assert da.from_zarr(store, "0").chunksize == (1, 1, 16, 16)


def test_unlike_pages_form_a_group(tmp_path):
    images = [noise((5, 6)), noise((5, 6), "f2"), noise((7, 9)) > 30000]
    for image in images:
        tifffile.imwrite(path := tmp_path / "a.tif", image, append=True, compression="lzma")
    for name, image in zip(root := da.open_store(path), images, strict=True):
        same(root[name].array(), image)
    same(imread(str(path), tifffile.imread), images[0][None])


@pytest.mark.parametrize(
    "options",
    [
        {"truncate": True},
        {"truncate": True, "imagej": True},
        {"volumetric": True, "tile": (2, 16, 16)},
    ],
)
def test_what_is_refused_is_left_to_tifffile(tmp_path, options):
    tifffile.imwrite(path := tmp_path / "a.tif", a := noise((5, 16, 16)), **options)
    with pytest.raises(ValueError, match=r"a\.tif.*not supported"):
        da.open_store(path).array()
    same(imread(str(path), tifffile.imread), a[None])
    with tifffile.imread(path, aszarr=True) as store:
        same(da.from_zarr(store), a)


@pytest.mark.parametrize("compress", ["none", "lzw", "deflate", "packbits"])
@pytest.mark.parametrize(
    "change", [lambda x: (x[0], x[2], x[2]), lambda x: x[:2], lambda x: (*x[:2], x[2] + 9999)]
)
def test_short_missing_and_misplaced_strips_are_errors(tmp_path, compress, change):
    path = geotiff(tmp_path / "a.tif", noise((1, 37, 41)), compress=compress, **STRIPS)
    for name in ("StripOffsets", "StripByteCounts"):
        set_tag(path, name, change)
    with pytest.raises(ValueError, match=r"a\.tif"):
        bands(path).compute()


@pytest.mark.parametrize("rows", [1, 2, 3, 4])
def test_the_last_strip_needs_all_its_rows(tmp_path, rows):
    a = noise((8, 5))
    strips = map(zlib.compress, [a[:4], a[4 : 4 + rows]])
    tifffile.imwrite(
        path := tmp_path / "a.tif",
        strips,
        shape=(6, 5),
        dtype="u2",
        rowsperstrip=4,
        compression="zlib",
    )
    if rows < 2:
        with pytest.raises(ValueError, match="damaged"):
            bands(path)[0, 4].compute()
    else:
        same(bands(path)[0], a[:6])


def test_a_single_strip_may_be_padded(tmp_path):
    tifffile.imwrite(path := tmp_path / "a.tif", a := noise((8, 5)), compression="zlib")
    set_tag(path, "ImageLength", lambda rows: 3)
    same(bands(path)[0], a[:3])


def test_a_truncated_or_changed_file_is_an_error(tmp_path):
    tifffile.imwrite(path := tmp_path / "a.tif", noise((2, 5, 6)), compression="zlib")
    x, content = da.open_store(path).array(), path.read_bytes()
    for size in range(4, len(content), 7):
        path.write_bytes(content[:size])
        with pytest.raises(ValueError, match=r"a\.tif"):
            da.open_store(path).array()
    with pytest.raises((ValueError, OSError), match="changed"):
        x.compute()


@pytest.mark.parametrize("grid", [{"tile": (16, 16)}, {"rowsperstrip": 5}])
def test_stacks_of_files(tmp_path, grid):
    a, paths = noise((5, 2, 32, 40)), [tmp_path / f"{i}.tif" for i in range(5)]
    for i, path in enumerate(paths):
        tifffile.imwrite(path, a[i], compression="zlib" if i < 3 else None, **grid)
    for axis in (0, 1, 2, -1):
        same(open_stack(paths, axis), np.stack(a, axis))
        same(open_stack(paths, axis, False), np.concatenate(a, axis))
    for odd, words in (a[0, :, 1:], "does not fit"), (a[0].view("i2"), "has int16"):
        tifffile.imwrite(paths[2], odd)
        with pytest.raises((ValueError, TypeError), match=rf"2\.tif.*{words}"):
            open_stack(paths)


@pytest.mark.parametrize(
    ("shape", "options"),
    [
        ((9, 8), {"extratags": [(274, "H", 1, 3)], "photometric": "miniswhite"}),
        ((9, 8, 3), {"compression": "zlib", "predictor": True}),
        ((2, 3, 9, 8), {"photometric": "rgb", "planarconfig": "separate"}),
        ((5, 2, 9, 8), {"imagej": True, "byteorder": ">"}),
        ((2, 1, 9, 8, 1), {}),
    ],
)
def test_series_have_the_shapes_of_tifffile(tmp_path, shape, options):
    for i, image in enumerate(a := noise((2, *shape))):
        tifffile.imwrite(tmp_path / f"{i}.tif", image, **options)
    x = imread(f"{tmp_path}/*.tif", tifffile.imread)
    assert is_native(x)
    assert x.chunksize == (1, *shape)
    same(x, a)
    with tifffile.imread(tmp_path / "1.tif", aszarr=True) as store:
        x = da.from_zarr(store, chunks=4)
        assert is_native(x)
        same(x, a[1])


def test_tifffile_reads_files_that_changed_after_they_were_opened(tmp_path):
    for i, image in enumerate(a := noise((2, 9, 8))):
        tifffile.imwrite(tmp_path / f"{i}.tif", image)
    images = imread(f"{tmp_path}/*.tif", tifffile.imread)
    with tifffile.imread(tmp_path / "1.tif", aszarr=True) as store:
        last = da.from_zarr(store, chunks=4)
        same(images, a)
        same(last, a[1])

        a[1] //= 2
        tifffile.imwrite(tmp_path / "1.tif", a[1])
        tifffile.tiffcomment(tmp_path / "1.tif", "a comment that makes the file longer" * 9)

        same(images, a)
        same(images[1, 2:], a[1, 2:])
        same(last, a[1])


@pytest.mark.parametrize("options", [{}, {"compression": "zlib", "predictor": True}])
@pytest.mark.parametrize("dtype", ["u1", "u2", "u4"])
def test_samples_of_an_undefined_format_are_unsigned(tmp_path, dtype, options):
    a = ~noise((32, 48), dtype)
    tifffile.imwrite(path := tmp_path / "a.tif", a.view(dtype.replace("u", "i")), **options)
    set_tag(path, "SampleFormat", lambda _: 4)
    same(da.open_store(path).array(), a)
