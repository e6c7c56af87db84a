# SPDX-License-Identifier: Apache-2.0
"""The settings of tess_s3_configure(). Every address is that of the test's server."""

import contextlib
from ctypes import c_char_p, c_int

import numpy as np
import pytest
from c_library import LibraryError, Session, call, text
from test_servers import KEYS, server
from test_zarr import A

__all__ = ["server"]


def configure(prefix, key=None, secret=None, token=None):
    fields = [None, None, key, secret, token]  # tess_s3_options starts with endpoint and region
    options = (c_char_p * 5)(*(field and field.encode() for field in fields))
    status = call("s3_configure", prefix, options if any(fields) else None, result=c_int)
    return text("status_name", status)


def read(url):
    with contextlib.closing(Session()) as session:
        return session.compute("open", session, url, None, None)


def test_keys_apply_below_their_prefix_until_they_are_replaced_or_removed(server):
    key, secret, token = server.keys = tuple(KEYS.values())
    try:
        assert configure("s3://plain", key, "wrong", token) == "TESS_OK"
        with pytest.raises(LibraryError, match="403"):
            read("s3://plain")
        assert configure("s3://plain", key, secret, token) == "TESS_OK"
        np.testing.assert_array_equal(read("s3://plain"), A)
        with pytest.raises(LibraryError, match="403"):
            read("s3://shards")
    finally:
        assert configure("s3://plain") == "TESS_OK"
    with pytest.raises(LibraryError, match="403"):
        read("s3://plain")


def test_other_schemes_and_half_a_pair_of_keys_are_refused():
    assert configure("http://127.0.0.1/plain", "key", "secret") == "TESS_EINVAL"
    assert configure("s3://plain", "key") == "TESS_EINVAL"
