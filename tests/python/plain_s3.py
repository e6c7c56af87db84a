# SPDX-License-Identifier: Apache-2.0
"""A small file system for s3:// that stands in for s3fs where that is not installed."""

import contextlib
import functools
from importlib import import_module
from importlib.util import find_spec

import botocore.session
import fsspec


class S3FileSystem(fsspec.AbstractFileSystem):
    protocol = "s3"

    def __init__(self, endpoint_url, key, secret, client_kwargs, **options):
        super().__init__(**options)
        self.arguments = {"aws_access_key_id": key, "aws_secret_access_key": secret}
        self.arguments |= client_kwargs | {"endpoint_url": endpoint_url}

    @functools.cached_property
    def client(self):
        return botocore.session.Session().create_client("s3", **self.arguments)

    def _call(self, method, path, field="Key", **more):
        bucket, _, key = self._strip_protocol(path).partition("/")
        key += "/" * (field == "Prefix")
        try:
            return getattr(self.client, method)(Bucket=bucket, **{field: key}, **more)
        except self.client.exceptions.NoSuchKey:
            raise FileNotFoundError(path) from None

    def cat_file(self, path, start=None, end=None, **unused):
        return self._call("get_object", path)["Body"].read()[start:end]

    def pipe_file(self, path, value, **unused):
        self._call("put_object", path, Body=bytes(value))

    def _rm(self, path):
        self._call("delete_object", path)

    def ls(self, path, detail=True, **unused):
        bucket = self._strip_protocol(path).partition("/")[0]
        page = self._call("list_objects_v2", path, "Prefix", Delimiter="/")
        found = [
            {"name": f"{bucket}/{row['Key']}", "type": "file", "size": row["Size"], **row}
            for row in page.get("Contents", ())
        ]
        found += [
            {"name": f"{bucket}/{row['Prefix'].rstrip('/')}", "type": "directory", "size": 0}
            for row in page.get("CommonPrefixes", ())
        ]
        return found if detail else [row["name"] for row in found]

    def modified(self, path):
        answer = self._call("get_object", path)
        answer["Body"].close()
        return answer["LastModified"]

    def info(self, path, **unused):
        name = self._strip_protocol(path)
        with contextlib.suppress(FileNotFoundError):
            return {"name": name, "type": "file", "size": len(self.cat_file(path))}
        if not self.ls(path):
            raise FileNotFoundError(path)
        return {"name": name, "type": "directory", "size": 0}


S3FileSystem.__module__ = "s3fs.core"


@contextlib.contextmanager
def installed():
    """Within this, fsspec has a file system for s3://."""
    is_missing = find_spec("s3fs") is None
    if is_missing:
        fsspec.register_implementation("s3", S3FileSystem)
    try:
        yield
    finally:
        if is_missing:
            del import_module("fsspec.registry")._registry["s3"]
