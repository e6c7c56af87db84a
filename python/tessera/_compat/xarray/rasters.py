# SPDX-License-Identifier: Apache-2.0
"""GeoTIFF files that rioxarray has opened, read by the engine.

GDAL supplies all metadata, including that of sidecar files, and the engine supplies the stored
pixels. Masks and scales become operations, which are first compared with rioxarray's on a sample.
"""

import os
import threading
from functools import partial
from importlib import import_module
from types import SimpleNamespace
from typing import Any, NamedTuple

import numpy as np
from xarray.core import indexing

from tessera._compat.xarray.headers_ahead import dataset_at, is_plain_url
from tessera._compat.xarray.internals import probes
from tessera._compat.xarray.internals.managers import opened_by
from tessera._runtime.fast_paths import declining, engine_may_refuse, require
from tessera._util import shared_files
from tessera._util.file_version import version_of
from tessera.array._functions.rereading import Rereading, files_change
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.entry import Entry
from tessera.array._ops.io.file_systems import Place, class_of
from tessera.array._ops.io.readers.reader import Reading
from tessera.array._ops.io.readers.tiff import EXACT_COMPRESSIONS, read_entry

PLAIN_COLORS = ("miniswhite", "minisblack", "rgb", "palette")  # GDAL converts others to RGB
PLAIN_OPTIONS = {"sharing", "driver", "overview_level", "bidx", "num_threads"}
SETTINGS = ("GTIFF_IGNORE_READ_ERRORS", "GTIFF_FORCE_RGBA")  # that change the pixels
EPSILON = float(np.finfo("f4").eps)


class _Decoding(NamedTuple):
    """What rioxarray does to the pixels of one band."""

    stored: np.dtype[Any]
    decoded: np.dtype[Any]
    nodata: float | None
    packing: tuple[float, float] | None

    def apply(self, x: Any) -> Any:
        result = x.astype(self.decoded)
        if self.nodata is not None:
            nodata = self.stored.type(self.nodata)
            is_missing = x == nodata
            if self.stored.kind == "f" and nodata != 0:  # GDAL allows for rounding errors
                is_missing = is_missing | (abs(x - nodata) < EPSILON * abs(x + nodata) * 2)
            result = np.where(is_missing, self.decoded.type(np.nan), result)
        return result if self.packing is None else result * self.packing[0] + self.packing[1]

    def _sample(self) -> Any:
        if self.nodata is None:
            return probes.values_of(self.stored)
        errors = np.r_[np.arange(-24, 25) * EPSILON / 4, -(0.5 ** np.arange(1, 53)), 2.0**-30 - 1]
        near = (self.nodata * (1 + errors)).astype(self.stored)
        return np.concatenate([probes.values_of(self.stored, [self.nodata]), near])

    def agrees_with(self, wrapper: type) -> bool:
        rasterio, values = import_module("rasterio"), self._sample()[None, None]
        form = {"width": values.size, "height": 1, "count": 1, "dtype": self.stored.name}
        with rasterio.MemoryFile() as memory:
            transform = rasterio.Affine.scale(2)
            with memory.open(
                driver="GTiff", nodata=self.nodata, transform=transform, **form
            ) as file:
                file.write(values)
                if self.packing is not None:
                    file.scales, file.offsets = self.packing[:1], self.packing[1:]
            with memory.open() as file:
                data = wrapper(
                    manager=SimpleNamespace(acquire=lambda **_: file),
                    lock=threading.Lock(),
                    masked=self.nodata is not None or self.decoded != self.stored,
                    mask_and_scale=self.packing is not None,
                )
                read = data[indexing.BasicIndexer((slice(None),) * 3)]
        return probes.are_identical(self.apply(values), np.asarray(read))


def _decodings(data: Any, file: Any, bands: range) -> list[_Decoding]:
    name = file.dtypes[0]
    stored = np.dtype("c8" if name == "complex_int16" else name)
    flags = file.mask_flag_enums if data.masked else [()] * file.count
    scales, offsets, found = file.scales, file.offsets, []
    for band in bands:
        masks = {flag.name for flag in flags[band]}
        has_plain_mask = not data.masked or masks in ({"nodata"}, {"all_valid"})
        require(has_plain_mask, "it is masked by an alpha band or a mask band")
        nodata = file.nodata if masks == {"nodata"} and not np.isnan(file.nodata) else None
        is_rounded = nodata is not None and stored.kind in "iu" and abs(nodata) >= 2**53
        require(not is_rounded, "rasterio has rounded its nodata value")
        packing = (scales[band], offsets[band]) if data.mask_and_scale else None
        found.append(_Decoding(stored, np.dtype(data.dtype), nodata, packing))
    return found


def _location(manager: Any, name: str) -> str:
    """Return the file of a manager, unless it has changed since GDAL read its metadata."""
    require(isinstance(manager._args[0], (str, os.PathLike)), "it is read from a file object")
    if is_plain_url(url := name.removeprefix("/vsicurl/")):
        return url
    require(os.path.isfile(name), "it is neither a local file nor a URL without GDAL's settings")
    if type(manager).__name__ == "URIManager":  # each thread opens what is at the path then
        return shared_files.absolute(name)
    opened = opened_by(manager)
    is_current = opened is not None and opened.state and version_of(opened.path) == opened.state
    require(is_current, "its file may have changed since it was opened")
    assert opened is not None
    return opened.path


def _require_plain(options: dict[str, Any], file: Any) -> None:
    require(file.driver == "GTiff", f"it has the driver {file.driver}")
    unknown = sorted(options.keys() - PLAIN_OPTIONS)
    require(not unknown, f"it was opened with the options {unknown}")
    has_settings = any(map(import_module("rasterio.env").get_gdal_config, SETTINGS))
    require(not has_settings, "a setting of GDAL changes its pixels")
    is_converted = "SOURCE_COLOR_SPACE" in file.tags(ns="IMAGE_STRUCTURE")
    require(not is_converted, "GDAL converts its colours")
    is_inside = options.get("overview_level") is None or len(file.files) == 1
    require(is_inside, "a sidecar file may have the overview")


class _Raster(NamedTuple):
    """The image that GDAL reads."""

    name: str
    directory: str
    shape: tuple[int, ...]
    fills: list[float]  # of sparse tiles; a sidecar file may have changed them
    bands: range
    decodings: list[_Decoding]

    def require_match(self, entry: Entry) -> None:
        require(not entry.refusal, f"the engine refuses it: {entry.refusal}")
        require(entry.attrs["photometric"] in PLAIN_COLORS, "GDAL converts its colours")
        is_exact = entry.attrs["tiff_compression"] in EXACT_COMPRESSIONS.values()
        require(is_exact, "the pixels of its compression depend on the decoder")
        fill = 0 if entry.fill_value is None else entry.fill_value.item()
        has_fill = np.array_equal(self.fills, [fill] * len(self.fills), equal_nan=True)
        require(has_fill, "GDAL has another nodata value than the file")


def _raster_of(data: Any) -> _Raster:
    require(data.vrt_params is None, "it is warped")
    require(data._unsigned_dtype is None, "it has the attribute _Unsigned")
    # No plan replaces the functions of such arrays.
    require(np.dtype(data.dtype).kind != "c" and data.dtype != "f2", f"its dtype is {data.dtype}")
    with data.lock:  # tasks take it too, so the session must not be used meanwhile
        with declining("GDAL", OSError):
            file, band = data.manager.acquire(needs_lock=False), data.manager._kwargs.get("bidx")
        file = file if band is None else file._riods
        bands = range(file.count) if band is None else range(band, band + 1)
        _require_plain(data.manager._kwargs, file)
        steps = _decodings(data, file, bands)
        directory = "@" + file.get_tag_item("IFD_OFFSET", "TIFF", 1)
        fills = [x or 0 for x in file.nodatavals]
        return _Raster(file.name, directory, (file.count, *file.shape), fills, bands, steps)


def _by_bands(entry: Entry, chunks: Any) -> Any:
    """Return the pixels with the axes (band, y, x). A task decodes interleaved bands together."""
    is_cut = isinstance(chunks, tuple) and len(chunks) == 3
    if entry.dimensions[-1] == "band":
        return read_entry(entry, (*chunks[1:], -1) if is_cut else None).transpose(2, 0, 1)
    if entry.dimensions[0] == "band":
        return read_entry(entry, (1, *chunks[1:]) if is_cut else None)
    return read_entry(entry, chunks[1:] if is_cut else None)[None]


def _pixels(data: Any, raster: _Raster, location: str, chunks: Any) -> Any:
    with engine_may_refuse():
        entry = Entry(dataset_at(Place(location, {})), raster.directory)
    raster.require_match(entry)
    # The file is compared again, which leaves no time for a change before the engine opened it.
    _location(data.manager, raster.name)
    kind, decodings = type(data), raster.decodings
    agrees = all(probes.passes((kind, one), partial(one.agrees_with, kind)) for one in decodings)
    require(agrees, "rioxarray masks or scales it in another way")
    x, stored = _by_bands(entry, chunks), decodings[0].stored
    is_alike = x.shape == raster.shape and np.can_cast(x.dtype, stored)
    require(is_alike, "the engine finds another shape or dtype")
    x = x[raster.bands.start : raster.bands.stop].astype(stored)
    if len({*decodings}) == 1:
        return decodings[0].apply(x)
    return np.stack([one.apply(x[index]) for index, one in enumerate(decodings)])


def is_raster(data: Any) -> bool:
    return class_of(data) == ("rioxarray", "RasterioArrayWrapper")


def read_raster(data: Any, chunks: Any) -> Reading:
    """Return the elements of a `RasterioArrayWrapper`, or decline if GDAL has to read them."""
    raster = _raster_of(data)
    location = _location(data.manager, raster.name)
    # Programs add overviews to a file that they have open, or update it window by window.
    by_gdal = indexing.ImplicitToExplicitIndexingAdapter(
        indexing.LazilyIndexedArray(data), indexing.OuterIndexer
    )
    rereading = Rereading(files_change([location]), partial(from_array, by_gdal))
    x = _pixels(data, raster, location, chunks)
    require((x.shape, x.dtype) == (data.shape, data.dtype), "rioxarray has another shape or dtype")
    return Reading(x, rereading)
