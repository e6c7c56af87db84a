# SPDX-License-Identifier: Apache-2.0
"""Fetches the headers of files on a server in the background, while xarray opens them.

GDAL needs up to a dozen consecutive requests for a file, and caches their answers. The engine needs
one or two more, for NetCDF too. An error here comes up again when the file is opened.
"""

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextvars import ContextVar
from functools import partial
from importlib import import_module
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera._runtime import sessions
from tessera._runtime.fast_paths import FastPath, declining, engine_may_refuse
from tessera.array._ops.io.entry import NativeDataset
from tessera.array._ops.io.file_systems import Place, class_of, place_of
from tessera.array._ops.io.files import is_url
from tessera.array._ops.io.readers import hdf5

BATCH_COUNT = 32  # their headers fit into the caches of GDAL and of the engine
READ_AHEAD_BYTES_MAX = 2**20
GROWING_CACHES = ("fsspec", "ReadAheadCache"), ("fsspec", "BytesCache")  # they have no fixed blocks
HTTP_SETTINGS = ("HEADERS", "HEADER_FILE", "COOKIE", "COOKIEFILE", "USERPWD", "AUTH", "PROXY")

Ahead = Future[NativeDataset | None]

_current: ContextVar[Ahead | None] = ContextVar("ahead", default=None)


def is_plain_url(path: Any) -> bool:
    """Whether GDAL sends the same requests for `path` as the engine would."""
    if not isinstance(path, str) or not path.startswith(("http://", "https://")):
        return False
    names = "GDAL_HTTPS_PROXY", *(f"GDAL_HTTP_{name}" for name in HTTP_SETTINGS)
    return not any(map(import_module("rasterio.env").get_gdal_config, names))


def dataset_at(place: Place) -> NativeDataset:
    """Return the dataset that was opened ahead for a place, or a new one."""
    ahead = _current.get()
    dataset = None if ahead is None else ahead.result()
    if dataset is not None and (dataset.location, dataset.given) == place:
        return dataset
    return NativeDataset(*place)


def _is_remote_tiff(path: Any) -> bool:
    return is_plain_url(path) and path.lower().endswith((".tif", ".tiff"))


def _is_remote_netcdf(path: Any) -> bool:
    is_file = class_of(path) in hdf5.FILES_OF_FSSPEC and class_of(path)[1] != "LocalFileOpener"
    return is_file or (isinstance(path, str) and is_url(path))


def _opened(place: Place, name: str) -> NativeDataset:
    dataset = NativeDataset(*place)
    # A session serves one thread at a time, and a dataset outlives it.
    with sessions.temporary(), engine_may_refuse():
        dataset.describe(name)
    return dataset


def _fetch_tiff(url: str) -> NativeDataset:
    return _opened(Place(url, {}), "image_0")


def _fetch_tiff_for_both(settings: dict[str, Any], url: str) -> NativeDataset:
    rasterio = import_module("rasterio")
    with rasterio.Env(**settings), rasterio.MemoryFile() as memory, declining("GDAL", Exception):
        # A virtual copy reads no pixels. Unlike rasterio's properties, it releases the GIL while
        # GDAL looks for sidecar files.
        import_module("rasterio.shutil").copy(f"/vsicurl/{url}", memory.name, driver="VRT")
    return _fetch_tiff(url)


def _fetch_netcdf(options: Any, path: Any) -> NativeDataset:
    if not isinstance(path, str):
        return _opened(hdf5.place_of_file(path), "")
    with declining("fsspec", ImportError, ValueError, TypeError):
        system, inner = import_module("fsspec").url_to_fs(path, **options or {})
    return _opened(place_of(system, inner), "")


@contextlib.contextmanager
def _offering(dataset: Ahead | None) -> Iterator[None]:
    token = _current.set(dataset)
    try:
        yield
    finally:
        _current.reset(token)


@contextlib.contextmanager
def _reading_little(file: Any) -> Iterator[None]:
    """s3fs reads 50 MiB beyond each request, but xarray needs only the header and the labels."""
    cache = getattr(file, "cache", None)
    if cache is None or class_of(cache) not in GROWING_CACHES or FastPath.FETCH_HEADERS.is_disabled:
        yield
        return
    usual_bytes, cache.blocksize = cache.blocksize, min(cache.blocksize, READ_AHEAD_BYTES_MAX)
    try:
        yield
    finally:
        cache.blocksize = usual_bytes


def _in_background(fetch: Callable[[Any], NativeDataset], paths: Sequence[Any]) -> list[Ahead]:
    pool = ThreadPoolExecutor(len(paths))
    datasets = [pool.submit(FastPath.FETCH_HEADERS.attempt, fetch, path) for path in paths]
    pool.shutdown(wait=False)
    return datasets


def opening_beside_gdal(path: Any) -> contextlib.AbstractContextManager[None]:
    """Return a context during which the engine opens `path`, if it is on a server."""
    if not _is_remote_tiff(path):
        return contextlib.nullcontext()
    return _offering(*_in_background(_fetch_tiff, [path]))


class HeadersAhead:
    """The files of one call of `open_mfdataset`, whose `options` go to `open_dataset`."""

    def __init__(self, paths: Any, engine: Any, options: Mapping[str, Any]) -> None:
        paths = paths if isinstance(paths, (list, tuple)) and len(paths) > 2 else []
        self._is_raster = engine == "rasterio"
        self._options = ({**options} | (options.get("backend_kwargs") or {})).get("storage_options")
        if self._is_raster:
            self._waiting = list(filter(_is_remote_tiff, paths))
        elif engine == "h5netcdf" or not any(isinstance(path, str) for path in paths):
            self._waiting = list(filter(_is_remote_netcdf, paths))
        else:  # the netCDF library may take a URL for one of OPeNDAP
            self._waiting = []
        self._ready: dict[Any, Ahead] = {}

    def _fetch_batch(self) -> None:
        paths, self._waiting = self._waiting[:BATCH_COUNT], self._waiting[BATCH_COUNT:]
        fetch = partial(_fetch_netcdf, self._options)
        if self._is_raster:
            env = import_module("rasterio.env")
            fetch = partial(_fetch_tiff_for_both, env.getenv() if env.hasenv() else {})
        self._ready = dict(zip(map(_key_of, paths), _in_background(fetch, paths), strict=True))
        if self._is_raster:  # GDAL would repeat the requests that are under way
            wait(self._ready.values())

    @contextlib.contextmanager
    def opening(self, path: Any) -> Iterator[None]:
        """Return a context in which the engine need not wait for the header of `path`."""
        if self._waiting and _key_of(self._waiting[0]) == _key_of(path):
            self._fetch_batch()
        ahead = self._ready.pop(_key_of(path), None)
        with _offering(ahead), _reading_little(None if ahead is None else path):
            yield


def _key_of(path: Any) -> str | int:
    """Comparing two files of fsspec would ask their server."""
    return path if isinstance(path, str) else id(path)
