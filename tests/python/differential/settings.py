# SPDX-License-Identifier: Apache-2.0
"""Programs that use a store with the settings of its library, while the world changes around it.

All servers are on loopback, and all keys are made up. An error is an outcome like any other.
"""

import contextlib
import itertools
import os
import pathlib
import re
import shutil
from unittest import mock

import aiohttp
import dask.array as da
import numpy as np
import obstore.store
import xarray as xr
import zarr
from object_server import Server, failure

from differential.case import Case

WAYS = ("local", "http", "http", "s3", "s3", "obstore-local", "obstore-http", "obstore-s3")
FAULTS = (None, None, "missing", "203", "moved", "error page", "denied", "cookie", "replicas")
CHANGES = (None, "endpoint", "keys", "profile", "proxy", "touch", "documents", "concurrency")
KEYS = "reader", "made-up", None


def save(case: Case, path: pathlib.Path, values: np.ndarray) -> None:
    choices = case.choices
    encoding = {"chunks": (1, 4)} | ({"shards": (2, 4)} if choices["shards"] else {})
    xr.Dataset({"v": (("y", "x"), values)}).to_zarr(
        path, zarr_format=choices["format"], encoding={"v": encoding}, consolidated=True
    )


def is_chunk(key: str) -> bool:
    return re.search(r"/v/(c/)?\d", key) is not None


def misbehave(case: Case, server: Server, chunk: str) -> None:
    """Make the server answer for `chunk`, or for all chunks, with the fault of the case."""
    fault, tags = case.choices["fault"], itertools.count()

    def hook(request):
        if request.key.endswith("sorry.html"):
            return 404, b"<html>Please try again later</html>"
        # Only fsspec's session for HTTP keeps cookies, and workers have their own.
        if fault == "cookie" and case.choices["way"] == "http" and not case.has_client:
            request.more_headers["Set-Cookie"] = "session=1; Path=/"
            return is_chunk(request.key) and "Cookie" not in request.headers and (404,)
        if fault == "replicas":
            request.more_headers["ETag"] = f'"{next(tags) % 3}"'
        if request.key != chunk:
            return None
        if fault == "203" and "Range" not in request.headers:
            return 203, (server.root / chunk).read_bytes()
        targets = {"moved": f"/copy/{chunk}", "error page": "/sorry.html"}
        if fault in targets:
            return 302, b"", {"Location": targets[fault]}
        return fault == "denied" and (403, failure("AccessDenied"))

    server.hook = hook
    if fault == "moved":
        shutil.copytree(server.root / "data", server.root / "copy/data")
    if fault == "missing":
        (server.root / chunk).unlink()


def location_of(case: Case, server: Server) -> tuple[object, dict | None]:
    """Return what the program passes as the store, and its storage options."""
    way, path = case.choices["way"], server.root / "data/run.zarr"
    url = f"{server.url.replace('127.0.0.1', 'localhost')}/data/run.zarr"
    # The library's own tasks on workers would not have the environment of this process.
    is_named = case.chance(0.4) or case.has_client
    if way == "local":
        return str(path), None
    if way == "http":
        timeouts = [{"timeout": aiohttp.ClientTimeout(total=900)}, {"headers": {"X-Lab": "1"}}]
        options = case.some(0.2, client_kwargs=timeouts, headers=[{"X-Lab": "2"}], block_size=[0])
        return url, options | {"skip_instance_cache": True}
    if way == "s3":
        configs = [{"max_pool_connections": 2}, {"read_timeout": 90}, {"user_agent": "lab"}]
        options = case.some(0.4, config_kwargs=configs) | {"skip_instance_cache": True}
        named = {"endpoint_url": server.url, "key": KEYS[0], "secret": KEYS[1]}
        return "s3://data/run.zarr", options | (named if is_named else {})
    client = {"allow_http": True} | case.some(0.3, timeout=["90s"], user_agent=["lab"])
    if way == "obstore-local":
        inner = obstore.store.LocalStore(path)
    elif way == "obstore-http":
        inner = obstore.store.HTTPStore(url, client_options=client)
    else:
        named = {"endpoint": server.url, "access_key_id": KEYS[0], "secret_access_key": KEYS[1]}
        given = named if is_named else {}
        inner = obstore.store.S3Store("data", prefix="run.zarr", client_options=client, **given)
    return zarr.storage.ObjectStore(inner), None


def opened(case: Case, store: object, options: dict | None) -> object:
    opener = case.choices["opener"]
    if opener == "xarray":
        return xr.open_zarr(store, storage_options=options, zarr_format=case.choices["format"]).v
    if opener == "strict" and options is not None:
        store = zarr.storage.FsspecStore.from_url(store, options, True, allowed_exceptions=())
        return da.from_zarr(zarr.open_array(store, path="v", zarr_format=case.choices["format"]))
    return da.from_zarr(store, "v", options)


def change(case: Case, stack: contextlib.ExitStack, server: Server, other: Server) -> None:
    kind, folder = case.choices["change"], server.root / "data/run.zarr/v"
    if kind == "endpoint":
        os.environ["AWS_ENDPOINT_URL"] = other.url
    elif kind == "keys":
        os.environ["AWS_ACCESS_KEY_ID"] = "writer"
    elif kind == "profile":
        pathlib.Path("config").write_text(f"[profile mirror]\nendpoint_url = {other.url}\n")
        os.environ.update(AWS_CONFIG_FILE=os.path.abspath("config"), AWS_PROFILE="mirror")
        del os.environ["AWS_ENDPOINT_URL"]
    elif kind == "proxy" and not case.has_client:  # a copy of a store for workers would take it
        os.environ["http_proxy"] = other.url
    elif kind == "touch":
        for path in folder.rglob("*"):
            os.utime(path)
    elif kind == "documents" and "local" not in case.choices["way"]:
        for name in "zarr.json", ".zarray", ".zattrs":
            (folder / name).unlink(missing_ok=True)
    elif kind == "concurrency":
        stack.enter_context(zarr.config.set({"async.concurrency": 1}))


def surroundings(case: Case, stack: contextlib.ExitStack, config: dict) -> tuple[Server, Server]:
    """Start the server and a mirror that has other values, and point the environment at the first."""
    server, other = (stack.enter_context(Server(pathlib.Path.cwd() / name)) for name in "ab")
    version = case.pick(2, 3)
    case.choices |= dict(way=case.choice(WAYS), format=version, change=case.choice(CHANGES))
    case.choices |= dict(shards=version == 3 and case.chance(0.4), config=config)
    for one in server, other:
        save(case, one.root / "data/run.zarr", case.values((6, 4), "f8"))
    server.keys = KEYS if "s3" in case.choices["way"] else None
    prefixes = "AWS_", "FSSPEC_"
    kept = {
        name: x
        for name, x in os.environ.items()
        if not name.startswith(prefixes) and not name.lower().endswith("_proxy")
    }
    kept |= dict(AWS_ACCESS_KEY_ID=KEYS[0], AWS_SECRET_ACCESS_KEY=KEYS[1], HOME=os.getcwd())
    kept |= dict(AWS_EC2_METADATA_DISABLED="true", AWS_METADATA_ENDPOINT=other.url)
    stack.enter_context(mock.patch.dict(os.environ, kept, clear=True))
    os.environ["AWS_ENDPOINT_URL"] = server.url
    stack.enter_context(zarr.config.set(config))
    return server, other


def outcome(action) -> object:
    try:
        return action()
    except Exception:  # the libraries have their own kinds
        return "an error"


def source(case: Case) -> None:
    config = case.some(0.3, **{"async.concurrency": [1, 3], "array.read_missing_chunks": [False]})
    with contextlib.ExitStack() as stack:
        server, other = surroundings(case, stack, config)
        case.choices |= dict(fault=case.choice(FAULTS), opener=case.pick("xarray", "url", "strict"))
        if case.choices["fault"] == "moved" and "s3" in case.choices["way"]:
            case.choices["fault"] = None  # the engine follows it, and botocore does not
        name = "2.0" if case.choices["format"] == 2 else "c/2/0"
        misbehave(case, server, f"data/run.zarr/v/{name}")
        x = opened(case, *location_of(case, server))
        change(case, stack, server, other)
        case.seen["values"] = outcome(lambda: np.asarray(x.compute()))
        case.seen["requests to the mirror"] = len(other.log)


def target(case: Case) -> None:
    config = case.some(0.4, **{"array.write_empty_chunks": [True], "array.order": ["F"]})
    with contextlib.ExitStack() as stack:
        server, other = surroundings(case, stack, config)
        case.choices["way"] = case.choices["way"].replace("http", "local")
        values = case.values((40, 4), "f8") * (np.arange(40) % 3 > 0)[:, None]
        store, options = location_of(case, server)
        x = da.from_array(values, (1, 4))
        write = x.to_zarr(store, "w", options, compute=False, zarr_format=case.choices["format"])
        change(case, stack, server, other)
        write.compute()
        folder = server.root / "data/run.zarr/w"
        written = zarr.open_array(folder, mode="r")
        case.seen["values"] = written[...]
        case.seen["form"] = written.metadata.zarr_format, getattr(written.metadata, "order", None)
        case.seen["chunks"] = written.nchunks_initialized
        case.seen["requests to the mirror"] = len(other.log)
