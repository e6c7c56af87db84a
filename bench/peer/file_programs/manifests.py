# SPDX-License-Identifier: Apache-2.0
"""Average the files of `references` over time, through a store of VirtualiZarr."""

from pathlib import Path

import xarray as xr
from obspec_utils.registry import ObjectStoreRegistry
from obstore.store import HTTPStore, LocalStore
from virtualizarr.parsers import KerchunkJSONParser

from .references import index_of, write_inputs
from .synthetic import server

__all__ = ["run", "write_inputs"]


def run(folder: Path, out: Path) -> None:
    registry = ObjectStoreRegistry({"file://": LocalStore()})
    if url := server():
        registry.register(url, HTTPStore.from_url(url, client_options={"allow_http": True}))
    (index := out / "index.json").write_text(index_of(folder))
    # This release of VirtualiZarr cannot take the times, which are inline.
    store = KerchunkJSONParser(skip_variables=["time"])(index.as_uri(), registry)
    index.unlink()
    archive = xr.open_zarr(store, zarr_format=3, consolidated=False)
    archive.tas.mean("time").drop_encoding().to_zarr(out / "mean.zarr")
