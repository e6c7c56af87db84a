# SPDX-License-Identifier: Apache-2.0
"""Translation of `storage_options`, which have the names of s3fs, for the native backend."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from tessera._keywords import warn
from tessera._session import is_embedded

SCHEMES = ("http", "https", "s3")
S3_OPTIONS = ("endpoint_url", "region_name", "key", "secret", "token")
SERVER_OPTIONS = ("anon", "forbidden_is_missing", "attempts", "timeout")
ALIASES = {
    "aws_access_key_id": "key",
    "aws_secret_access_key": "secret",
    "aws_session_token": "token",
}


def _flattened(storage_options: Mapping[str, Any] | None) -> dict[str, Any]:
    options = dict(storage_options or {})
    options |= options.pop("client_kwargs", None) or {}
    return {ALIASES.get(name, name): value for name, value in options.items()}


def is_native(location: str, storage_options: Mapping[str, Any] | None = None) -> bool:
    """Whether the native backend understands a path or URL and all of its options.

    No request is made. Anything else needs fsspec.
    """
    scheme, separator, rest = location.partition("://")
    if not separator:
        return True
    known = SERVER_OPTIONS + (S3_OPTIONS if scheme == "s3" else ())
    is_plain = scheme == "s3" or not ("?" in rest or "@" in rest.partition("/")[0])
    return scheme in SCHEMES and is_plain and all(n in known for n in _flattened(storage_options))


def server_of(storage_options: Mapping[str, Any] | None) -> tuple[Any, ...]:
    """The fields of tess_server_options and tess_s3_options. Unknown options raise TypeError."""
    options = _flattened(storage_options)
    settings = [options.pop(name, None) for name in S3_OPTIONS]
    flags = options.pop("anon", False), options.pop("forbidden_is_missing", False)
    limits = options.pop("attempts", 0), round(1000 * options.pop("timeout", 0))
    if options:
        raise TypeError(f"storage_options: there is no option {next(iter(options))!r}")
    if any(settings[1:]) and not is_embedded():
        warn(
            "storage_options: keys and the region are not sent to a cluster. They are used for "
            "metadata only; workers use the AWS_ variables of their own environment"
        )
    return (*flags, *limits, *settings)
