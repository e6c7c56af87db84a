# SPDX-License-Identifier: Apache-2.0
"""Fetches the headers of GeoTIFF files on a server in the background, while xarray opens them.

GDAL needs up to a dozen consecutive requests for a file, and caches their answers. The engine needs
one more. Errors are ignored here, because they come up again when the file is opened.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import ContextVar
from importlib import import_module
from typing import Any

from tessera import _core
from tessera._runtime import sessions
from tessera.array._ops.io.entry import NativeDataset

BATCH_COUNT = 32  # their headers fit into the caches of GDAL and of the engine
HTTP_SETTINGS = ("HEADERS", "HEADER_FILE", "COOKIE", "COOKIEFILE", "USERPWD", "AUTH", "PROXY")

_current: ContextVar[Future[NativeDataset] | None] = ContextVar("raster", default=None)


def is_plain_url(path: Any) -> bool:
    """Whether GDAL sends the same requests for `path` as the engine would."""
    if not isinstance(path, str) or not path.startswith(("http://", "https://")):
        return False
    names = "GDAL_HTTPS_PROXY", *(f"GDAL_HTTP_{name}" for name in HTTP_SETTINGS)
    return not any(map(import_module("rasterio.env").get_gdal_config, names))


def dataset_at(location: str) -> NativeDataset:
    """Return the dataset that was opened ahead for `location`, or a new one."""
    if (ahead := _current.get()) is not None and ahead.result().location == location:
        return ahead.result()
    return NativeDataset(location, None)


def _is_remote_tiff(path: Any) -> bool:
    return is_plain_url(path) and path.lower().endswith((".tif", ".tiff"))


def _fetch_for_engine(url: str) -> NativeDataset:
    dataset = NativeDataset(url, None)
    # A session serves one thread at a time, and a dataset outlives it.
    own = _core.Session("embedded", threads=1)
    with contextlib.suppress(Exception), contextlib.closing(own), sessions.using(own):
        dataset.describe("image_0")
    return dataset


def _fetch_for_both(url: str, settings: dict[str, Any]) -> NativeDataset:
    rasterio = import_module("rasterio")
    with contextlib.suppress(Exception), rasterio.Env(**settings), rasterio.MemoryFile() as memory:
        # A virtual copy reads no pixels. Unlike rasterio's properties, it releases the GIL while
        # GDAL looks for sidecar files.
        import_module("rasterio.shutil").copy(f"/vsicurl/{url}", memory.name, driver="VRT")
        return _fetch_for_engine(url)
    return NativeDataset(url, None)


@contextlib.contextmanager
def _offering(dataset: Future[NativeDataset] | None) -> Iterator[None]:
    token = _current.set(dataset)
    try:
        yield
    finally:
        _current.reset(token)


def opening_beside_gdal(path: Any) -> contextlib.AbstractContextManager[None]:
    """Return a context during which the engine opens `path`, if it is on a server."""
    if not _is_remote_tiff(path):
        return contextlib.nullcontext()
    pool = ThreadPoolExecutor(1)
    dataset = pool.submit(_fetch_for_engine, path)
    pool.shutdown(wait=False)
    return _offering(dataset)


class RastersAhead:
    """The files of one call of `open_mfdataset`."""

    def __init__(self, paths: Any, engine: Any) -> None:
        applies = engine == "rasterio" and isinstance(paths, (list, tuple)) and len(paths) > 2
        self._waiting = list(filter(_is_remote_tiff, paths)) if applies else []
        self._ready: dict[str, Future[NativeDataset]] = {}

    def _fetch_batch(self) -> None:
        urls, self._waiting = self._waiting[:BATCH_COUNT], self._waiting[BATCH_COUNT:]
        env = import_module("rasterio.env")
        settings = env.getenv() if env.hasenv() else {}
        with ThreadPoolExecutor(len(urls)) as pool:
            self._ready = {url: pool.submit(_fetch_for_both, url, settings) for url in urls}

    def opening(self, path: Any) -> contextlib.AbstractContextManager[None]:
        """Return a context in which xarray opens `path` without waiting for the server."""
        if self._waiting[:1] == [path]:
            self._fetch_batch()
        return _offering(self._ready.pop(path, None) if isinstance(path, str) else None)
