# SPDX-License-Identifier: Apache-2.0
"""Programs that read TIFF files through rioxarray and tifffile."""

import os
from importlib.util import find_spec

import dask.array as da
import numpy as np
import rasterio
import rioxarray
import tifffile
import xarray as xr
from dask.array.image import imread

from differential.case import Case

HAS_CODECS = find_spec("imagecodecs") is not None
COMPRESSIONS = ["zlib", "lzw", "zstd", "packbits", "lzma"] if HAS_CODECS else ["zlib", "lzma"]


def raster(case: Case) -> None:
    dtype = case.pick("uint8", "int8", "uint16", "int16", "int32", "int64", "float32", "float64")
    count, height, width = case.pick(1, 1, 2, 3, 4), case.pick(1, 37, 64, 150), case.pick(33, 130)
    is_float = dtype[0] == "f"
    special = [np.nan, -3.4028234663852886e38, -3.4e38, -9999.9, -np.inf, 1e20] * is_float
    profile = case.some(
        0.6,
        compress=["lzw", "deflate", "zstd", "packbits", "lzma", "lerc"],
        nodata=[0, 7, 7.5, *special],
        interleave=["band", "pixel"],
    ) | case.some(0.25, sparse_ok=[True], endianness=["big"], bigtiff=["yes"], blockysize=[5, 999])
    profile |= case.some(0.1, profile=["geotiff"], photometric=["miniswhite"])
    if case.chance(0.5):
        profile |= dict(tiled=True, blockxsize=case.pick(16, 64), blockysize=case.pick(16, 32))
    if dtype in ("uint8", "uint16", "float32") and case.chance(0.3):
        profile["nbits"] = {"uint8": case.pick(1, 7), "uint16": 12, "float32": 16}[dtype]
    elif case.chance(0.4):
        profile["predictor"] = case.pick(2, 2 + is_float)
    extras = case.some(
        0.25,
        scale=[0, 1],
        mask=[True, False],
        overviews=[True, False, False],
        sidecar=[3, 7],
        tags=[{"_FillValue": 3}, {"scale_factor": 2}, {"_Unsigned": "true"}, {"units": "days"}],
    )
    values = case.values((count, height, width), dtype)
    values[:, :20, :20] = profile.get("nodata", 0)
    settings = dict(GDAL_TIFF_INTERNAL_MASK=extras.get("mask", True))
    settings["TIFF_USE_OVR"] = extras.get("overviews", False)
    options = case.some(0.45, masked=[True], mask_and_scale=[True], lock=[False])
    options |= case.some(0.2, band_as_variable=[True])
    options["chunks"] = case.pick("auto", {}, {"x": 20, "y": 30}, {"band": 1, "y": 7}, -1)
    case.choices |= dict(dtype=dtype, shape=values.shape, **profile, **extras, options=options)
    form = "GTiff", width, height, count, None, rasterio.Affine.scale(2, -2), dtype
    with rasterio.Env(**settings), rasterio.open("a.tif", "w", *form, **profile) as file:
        rows = case.pick(height, height // 2 + 1)
        file.write(values[:, :rows], window=((0, rows), (0, width)))
        if "scale" in extras:
            file.scales = [0.1 + band * extras["scale"] for band in range(count)]
            file.offsets = [-3.3] * count
        if "mask" in extras:
            file.write_mask(values[0] > 30)
        file.update_tags(1, **extras.get("tags", {}))
        if "overviews" in extras:
            file.build_overviews([2, 4])
            options["overview_level"] = case.pick(0, 1)
    if "sidecar" in extras:
        with open("a.tif.aux.xml", "w") as file:
            nodata = f"<NoDataValue>{extras['sidecar']}</NoDataValue><Scale>2</Scale>"
            file.write(f'<PAMDataset><PAMRasterBand band="1">{nodata}</PAMRasterBand></PAMDataset>')
    if "overview_level" not in options and case.chance(0.3):
        image = xr.open_dataset(os.path.abspath("a.tif"), engine="rasterio", **options)
    else:
        image = rioxarray.open_rasterio(os.path.abspath("a.tif"), **options)
    with image:
        dataset = image if isinstance(image, xr.Dataset) else image.to_dataset(name="image")
        case.see("whole", dataset)
        case.see("part", dataset.isel(x=slice(None, 2, -3), y=[0, -1]), chunks=False)


def tiff(case: Case) -> None:
    dtype = case.pick("u1", "u2", "u2", "i2", "f4", "f4", "f2", "f8", "?", "c8", "i8")
    shape = case.pick((), (1,), (3,), (5,), (2, 3), (2, 1, 4)) + case.pick(
        (37, 50), (1, 9), (32, 4)
    )
    options = case.some(0.5, compression=COMPRESSIONS)
    options |= case.some(0.25, byteorder=">", tile=[(16, 32)], rowsperstrip=[1, 5], bigtiff=[True])
    if "compression" in options and np.dtype(dtype).kind in ("iuf" if HAS_CODECS else "iu"):
        options |= case.some(0.4, predictor=[True])
    if case.chance(0.25):
        shape, options["photometric"] = (*shape, case.pick(3, 4)), "rgb"
    if dtype in "u1u2f4":
        options |= case.pick({}, {"imagej": True}, {"ome": True}, {"metadata": None})
    case.choices |= dict(dtype=dtype, shape=shape, options=options)
    for i in range(3):
        other = case.some(0.15, byteorder="<>", rowsperstrip=[3], compression=["zlib"])
        tifffile.imwrite(f"{i}.tif", case.values(shape, dtype), **options | other)
    case.seen["stack"] = imread(os.path.abspath("*.tif"), imread=tifffile.imread).compute()
    if find_spec("skimage"):
        case.seen["default"] = imread(os.path.abspath("*.tif")).compute()
    case.choices["store"] = more = case.some(0.3, chunkmode=["page"], key=[0], squeeze=[False])
    with tifffile.imread("1.tif", aszarr=True, **more) as store:
        x = da.from_zarr(store, **case.some(0.3, chunks=[7, -1]))
        case.seen |= {"chunks": repr(x.chunks), "store": x.compute()}
        case.seen["part"] = x[..., ::-2].compute()
