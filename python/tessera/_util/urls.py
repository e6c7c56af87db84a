# SPDX-License-Identifier: Apache-2.0
"""Tells URLs from paths.

`urllib.parse` does not suit fsspec's URLs, whose schemes may be chains such as "simplecache::s3",
and whose keys may contain "?" and "#".
"""

from typing import NamedTuple


class Url(NamedTuple):
    scheme: str
    rest: str


def split_url(location: str) -> Url:
    """Split a URL after its scheme. For a path, the scheme is empty and the rest is the path."""
    scheme, separator, rest = location.partition("://")
    return Url(scheme, rest) if separator else Url("", location)
