# SPDX-License-Identifier: Apache-2.0
"""Translation of `storage_options`, which have the names of s3fs, for the native backend."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from tessera._keywords import warn
from tessera._session import is_embedded

BUCKET_SCHEMES = ("s3", "gs", "gcs")
S3_OPTIONS = ("endpoint_url", "region_name", "key", "secret", "token", "profile")
SERVER_OPTIONS = ("anon", "forbidden_is_missing", "attempts", "timeout")
ALIASES = {
    "aws_access_key_id": "key",
    "aws_secret_access_key": "secret",
    "aws_session_token": "token",
    "username": "key",
    "password": "secret",
}
# Options of s3fs that are supported only with the value that they have by default.
DEFAULTS = {
    "requester_pays": False,
    "verify": True,
    "use_ssl": True,
    "version_aware": False,
    "config_kwargs": {},
    "s3_additional_kwargs": {},
}


def _flattened(storage_options: Mapping[str, Any] | None) -> dict[str, Any]:
    """The options under their usual names, without those that change nothing."""
    outer = dict(storage_options or {})
    inner = outer.pop("client_kwargs", None) or {}
    options = {
        ALIASES.get(name, name): value
        for name, value in (*outer.items(), *inner.items())
        if value is not None and value != DEFAULTS.get(name)
    }
    if options.get("token") == "anon":  # as gcsfs spells it
        del options["token"]
        options["anon"] = True
    return options


def is_native(location: str, storage_options: Mapping[str, Any] | None = None) -> bool:
    """Whether the native backend understands a path or URL and all of its options.

    No request is made. Anything else needs fsspec.
    """
    scheme, separator, rest = location.partition("://")
    if not separator:
        return True
    known = SERVER_OPTIONS + (S3_OPTIONS if scheme == "s3" else ())
    is_plain = scheme in ("http", "https") and "?" not in rest and "@" not in rest.split("/")[0]
    return (is_plain or scheme in BUCKET_SCHEMES) and set(_flattened(storage_options)) <= set(known)


def server_of(storage_options: Mapping[str, Any] | None) -> tuple[Any, ...]:
    """The fields of tess_server_options and tess_s3_options, and the profile.

    Options that are not supported raise TypeError.
    """
    options = _flattened(storage_options)
    settings = [options.pop(name, None) for name in S3_OPTIONS]
    flags = options.pop("anon", False), options.pop("forbidden_is_missing", False)
    limits = options.pop("attempts", 0), round(1000 * options.pop("timeout", 0))
    if options:
        name = next(iter(options))
        if name in DEFAULTS:
            raise TypeError(f"storage_options: {name} is supported only as {DEFAULTS[name]!r}")
        raise TypeError(f"storage_options: there is no option {name!r}")
    if any(settings[1:]) and not is_embedded():
        warn(
            "storage_options: keys, the profile and the region are not sent to a cluster. They are "
            "used for metadata only; workers use their own AWS_ variables and profile"
        )
    return (*flags, *limits, *settings)
