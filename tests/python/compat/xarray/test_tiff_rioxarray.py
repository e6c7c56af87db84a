# SPDX-License-Identifier: Apache-2.0
"""GeoTIFF files that rioxarray opens and the engine reads, compared with rioxarray alone."""

import contextlib
import itertools

import numpy as np
import pytest
import rasterio
import rioxarray
import tessera.array as da
import xarray as xr
from cuts import same
from daemons import PATIENCE
from rasterio.vrt import WarpedVRT
from tessera.distributed import Client
from test_servers import server
from test_tiff import DTYPES, STRIPS, TILES, bands, geotiff, is_native, noise

__all__ = ["server"]
pytestmark = pytest.mark.filterwarnings("ignore:.*differ across bands", "ignore:Use `@`")
A = noise((3, 37, 41), "u1") % 9


@pytest.fixture(autouse=True)
def _chunked_by_tessera():
    with xr.set_options(chunk_manager="tessera"):
        xr.DataArray([0]).chunk()
        yield


def check(path, natively=True, **options):
    with rioxarray.open_rasterio(path, chunks={"band": 1, "y": 20, "x": 32}, **options) as lazy:
        assert is_native(lazy.data) == natively
        with rioxarray.open_rasterio(path, **options) as eager:
            same(lazy.data, eager.values)


def scale(file):
    file.scales, file.offsets = [0.1, 1, 0.7], [3.3, 0, -1]


@pytest.mark.parametrize("dtype", DTYPES)
def test_masks_and_scales(tmp_path, dtype):
    a = np.where(A < 3, A.astype(dtype), noise(A.shape, dtype))
    path = geotiff(tmp_path / "a.tif", a, change=scale, nodata=2, compress="lzw", **TILES)
    for options in ({"lock": False}, {"masked": True}, {"mask_and_scale": True}):
        check(path, **options)


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("nodata", [-9999, 0, 0.1, np.nan, -np.inf, float(np.finfo("f4").min)])
def test_floats_near_the_nodata_value(tmp_path, dtype, nodata):
    a = (nodata * (1 - A * 1e-7)).astype(dtype)
    a[:, :16], a[:, -1] = nodata, -1e35
    check(geotiff(tmp_path / "a.tif", a, nodata=nodata, sparse_ok=True, **TILES), masked=True)


def test_overviews_bands_and_packed_bits(tmp_path):
    path = geotiff(tmp_path / "a.tif", A, change=lambda file: file.build_overviews([2, 4]), nbits=4)
    check(path, overview_level=1)
    with rioxarray.open_rasterio(path, chunks=True, band_as_variable=True) as data:
        assert is_native(data.band_2.data)
        same(data.band_2.data, A[1])


def test_what_gdal_computes_stays_with_it(tmp_path):
    four = noise((4, 37, 41), "u1")
    check(geotiff(tmp_path / "cmyk.tif", four, photometric="cmyk"), False)
    check(geotiff(tmp_path / "alpha.tif", four), False, masked=True)
    check(geotiff(tmp_path / "jpeg.tif", A, compress="jpeg"), False)
    check(
        path := geotiff(tmp_path / "mask.tif", A, change=lambda x: x.write_mask(A[0] > 2)),
        False,
        masked=True,
    )
    with rasterio.open(path) as file, WarpedVRT(file, crs="EPSG:4326") as warped:
        check(warped, False)


def test_sidecar_files(tmp_path):
    path = geotiff(tmp_path / "a.tif", A[:1] * (np.arange(41) > 31), sparse_ok=True, **TILES)
    with rasterio.Env(TIFF_USE_OVR=True), rasterio.open(path, "r+") as file:
        file.build_overviews([2])
    check(path, False, overview_level=0)
    for item, natively in ("<Scale>3</Scale>", True), ("<NoDataValue>4</NoDataValue>", False):
        text = f'<PAMDataset><PAMRasterBand band="1">{item}</PAMRasterBand></PAMDataset>'
        (tmp_path / "a.tif.aux.xml").write_text(text)
        check(path, natively, mask_and_scale=True)


def test_a_file_that_was_replaced_after_opening_is_not_read(tmp_path):
    with rioxarray.open_rasterio(path := geotiff(tmp_path / "a.tif", A)) as data:
        geotiff(tmp_path / "b.tif", A + 1).replace(path)
        same(data.chunk().data, A)


@pytest.fixture(params=["threads", "client"])
def _anywhere(request):
    with Client(n_workers=2) if request.param == "client" else contextlib.nullcontext():
        yield


@pytest.mark.usefixtures("_anywhere")
def test_a_file_can_be_saved_over_itself_and_updated(tmp_path):
    for lock, compress in itertools.product([None, False], ["none", "lerc"]):
        path = geotiff(tmp_path / f"{lock}-{compress}.tif", A, compress=compress)
        with rioxarray.open_rasterio(path, chunks=16, lock=lock) as data:
            (data + 1).rio.to_raster(path)
        same(bands(path), A + 1)

    with rioxarray.open_rasterio(path := geotiff(tmp_path / "a.tif", A), chunks=20) as data:
        more = data + 1
        for rows in (0, 20), (20, 37):
            assert is_native(more.data) == (rows[0] == 0)
            values = more[:, slice(*rows)].values
            with rasterio.open(path, "r+") as file:
                file.write(values, window=(rows, (0, 41)))
                file.build_overviews([2])
    same(bands(path), A + 1)


def test_a_write_from_a_file_can_be_resumed(tmp_path):
    path = geotiff(tmp_path / "a.tif", A)
    for _ in range(2):
        with rioxarray.open_rasterio(path, chunks=16) as data:
            data.data.to_zarr(tmp_path / "a.zarr", resume=True)
    same(da.from_zarr(tmp_path / "a.zarr"), A)


def test_files_on_a_server_are_opened_with_one_request_each(server):
    urls = [f"{server.url}/{geotiff(server.root / f'{i}.tif', A + i).name}" for i in range(3)]
    with (
        rasterio.Env(GDAL_DISABLE_READDIR_ON_OPEN="EMPTY_DIR", CPL_VSIL_CURL_USE_HEAD="NO"),
        xr.open_mfdataset(urls, engine="rasterio", combine="nested", concat_dim="t") as data,
    ):
        assert sum("tessera" in headers["User-Agent"] for _, headers in server.log) == 3
        assert is_native(data.band_data.data)
        same(data.band_data.data, np.array([A, A + 1, A + 2], "f4"))
        check(urls[0], lock=False)
        with rasterio.Env(GDAL_HTTP_HEADERS="X-Version: 2"):
            check(urls[1], False)


def test_many_files_on_workers_without_pickle(tmp_path, cluster):
    paths = [
        geotiff(tmp_path / f"{i}.tif", A + i, nodata=3, compress="lzw", **STRIPS) for i in range(3)
    ]
    with (
        Client(cluster, timeout=PATIENCE, allow_pickle=False),
        xr.open_mfdataset(paths, engine="rasterio", combine="nested", concat_dim="t") as data,
    ):
        data.band_data.sum("t").data.to_zarr(tmp_path / "sum.zarr")
    expected = sum(np.where(A + i == 3, 0, A + i) for i in range(3))
    same(da.from_zarr(tmp_path / "sum.zarr"), expected.astype("f4"))
