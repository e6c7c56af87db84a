# SPDX-License-Identifier: Apache-2.0
"""What the documents of S3, Google, Azure and HTTP allow a server to do, done by the test's."""

import collections
import itertools
import os
import re

import numpy as np
import pytest
import tessera.array as da
import zarr
from cuts import same
from object_server import failure
from test_servers import KEYS, server  # noqa: F401
from test_transfers import LARGE, parts  # noqa: F401
from test_zarr import A, equal

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
VALUES = np.random.default_rng(0).random((8, 2**12)) * (np.arange(8) != 5)[:, None]


def files_in(folder):
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()}


def is_copy(request):
    return "x-amz-copy-source" in request.headers


def overwrite(server, url="s3://b/a b&é"):
    """Replace an array with `VALUES`, and return how many bytes were uploaded."""
    folder = server.root / "b/a b&é"
    zarr.create_array(folder, data=np.ones((11, 3)), chunks=(1, 3))
    da.from_array(VALUES, (1, -1)).to_zarr(url, overwrite=True, codecs=None)
    equal(zarr.open_array(folder)[...], VALUES)
    assert files_in(folder) == {"zarr.json", *(f"c/{i}/0" for i in range(8) if i != 5)}
    return sum(int(headers.get("Content-Length", 0)) for _, headers in server.log)


def test_an_overwrite_sends_its_data_once(parts):
    assert overwrite(parts) < VALUES.nbytes
    assert not any(re.search(r"/c/[^5]", key) and "Content-Length" not in h for key, h in parts.log)


@pytest.mark.parametrize(
    "answer", [(501,), (403, failure("AccessDenied")), (200, failure("InvalidRequest")), None]
)
def test_a_server_that_does_not_copy_gets_the_chunks_again(server, answer):
    def hook(request):
        if is_copy(request):
            copies.append(request.key)
            return answer or (request.put(server.root / request.key, b""),)
        return None

    copies, server.hook = [], hook
    overwrite(server)
    assert len(copies) == 1


def test_a_plain_web_server_is_overwritten(server):
    overwrite(server, f"{server.url}/b/a%20b%26%C3%A9")


@pytest.mark.parametrize("body", [failure("InternalError"), b"<?xml version='1.0'?> "])
def test_a_copy_that_fails_inside_a_200_is_repeated(server, body):
    seen = set()

    def hook(request):
        if is_copy(request) and request.key not in seen:
            seen.add(request.key)
            return 200, body
        return None

    server.hook = hook
    assert overwrite(server) < VALUES.nbytes


def test_a_large_object_is_copied_in_parts(parts):
    zarr.create_array(parts.root / "b/a", data=np.ones(1))
    da.from_array(LARGE, -1).to_zarr("s3://b/a", overwrite=True, codecs=None)
    equal(zarr.open_array(parts.root / "b/a")[...], LARGE)
    assert sum("x-amz-copy-source-range" in headers for _, headers in parts.log) == 3
    assert sum(int(h.get("Content-Length", 0)) for _, h in parts.log) < 1.1 * LARGE.nbytes
    assert not parts.uploads


def test_an_upload_starts_again_after_a_conflict(parts):
    spoiled = []

    def hook(request):
        if request.command == "POST" and "uploadId" in request.query:
            spoiled.append(request.query["uploadId"])
            return spoiled[-1] == spoiled[0] and (409, failure("ConditionalRequestConflict"))
        return None

    parts.hook = hook
    da.from_array(LARGE, -1).to_zarr("s3://b/a", codecs=None)
    equal(zarr.open_array(parts.root / "b/a")[...], LARGE)
    assert (len(spoiled), parts.uploads) == (2, {})


def shrink(server, url, count, **options):
    """Replace `count` chunks with one, and return the number of requests of each method."""
    folder, methods, hook = server.root / "b/<a&b>", collections.Counter(), server.hook
    zarr.create_array(folder, shape=(count,), chunks=(1,), dtype=int)
    (folder / "c").mkdir()
    for i in range(count):
        (folder / f"c/{i}").touch()
    server.hook = lambda request: methods.update([request.command]) or hook(request)
    da.ones(1).to_zarr(url + "/<a&b>", overwrite=True, storage_options=options)
    assert files_in(folder) == {"zarr.json", "c/0"}
    return methods


def test_many_keys_are_deleted_at_once(parts):
    methods = shrink(parts, "s3://b", 1100)
    assert methods["POST"] == 2
    assert methods["DELETE"] < 10


ROWS = b"<Deleted><Key>k</Key></Deleted>" * 3000


@pytest.mark.parametrize(
    "answer",
    [
        (501,),
        (200, b"<DeleteResult>" + failure("AccessDenied") + b"</DeleteResult>"),
        (200, b"<DeleteResult>" + ROWS + failure("InternalError") + b"</DeleteResult>"),
    ],
    ids=["refused", "first", "last"],
)
def test_keys_that_a_batch_has_not_deleted_go_one_by_one(server, answer):
    server.hook = lambda request: "delete" in request.query and answer
    shrink(server, "s3://b", 5)


def test_google_gets_no_batch_of_deletions(server):
    assert shrink(server, "gs://b", 5, token="anon")["POST"] == 0


def test_a_public_bucket_of_google_gives_the_current_values(server):
    def cache(request):
        path = server.root / request.key
        return path.is_file() and (200, cached.setdefault(request.path, path.read_bytes()))

    cached, server.hook = {}, cache
    for value in 1.0, 2.0:
        zarr.create_array(server.root / "b/a", data=np.full(8, value), chunks=(4,), overwrite=True)
        same(da.from_zarr("gs://b/a", storage_options={"token": "anon"}), np.full(8, value))


@pytest.mark.parametrize(
    ("code", "cause"), [(400, "IllegalLocationConstraintException"), (301, "PermanentRedirect")]
)
@pytest.mark.parametrize("region", ["af-south-1", None])
def test_a_region_that_a_refusal_does_not_name_is_asked_for(parts, code, cause, region):
    def hook(request):
        if request.command == "HEAD" and request.is_signed(*KEYS.values()):
            return 403, b"", {"x-amz-bucket-region": region} if region else {}
        return "/af-south-1/" not in request.headers["Authorization"] and (code, failure(cause))

    parts.hook = hook
    if region:
        da.to_zarr(A, "s3://far/a")
        equal(zarr.open_array(parts.root / "far/a")[...], A)
    else:
        with pytest.raises(OSError, match=cause):
            da.to_zarr(A, "s3://far/a")


def shorten(request, most):
    """Make the request one for the first `most` bytes of its range."""
    if "Range" in request.headers:
        size = os.path.getsize(request.server.root / request.key)
        first, last = request.headers["Range"].removeprefix("bytes=").split("-")
        first, last = (int(first), int(last)) if first else (size - int(last), size - 1)
        request.headers.replace_header("Range", f"bytes={first}-{min(last, first + most - 1)}")


def test_a_range_that_arrives_in_pieces_is_completed(server):
    server.hook = lambda request: "/c/" in request.key and shorten(request, 50)
    same(da.from_zarr(server.url, "shards", {"attempts": 1}), A)


def test_pieces_of_different_objects_are_not_joined(server):
    def hook(request):
        if "/c/" in request.key:
            shorten(request, 50)
            request.more_headers["ETag"] = next(tags)

    tags, server.hook = itertools.count(), hook
    with pytest.raises(OSError, match="changed between"):
        da.from_zarr(server.url, "shards", {"attempts": 2}).compute()


@pytest.mark.parametrize("refuses", [False, True])
def test_a_server_without_suffix_ranges_is_asked_by_offsets(server, refuses):
    def hook(request):
        if request.headers.get("Range", "").startswith("bytes=-"):
            del request.headers["Range"]
            return refuses and (416,)
        return None

    values = np.arange(2.0**17).reshape(8, -1)
    layout = {"chunks": (1, 2**14), "shards": values.shape, "compressors": None}
    zarr.create_array(server.root / "a", data=values, **layout)
    server.hook = hook
    same(da.from_zarr(server.url, "a", {"attempts": 1})[3], values[3])
    index_bytes = 8 * 16 + 4
    assert ("a/c/0/0", f"bytes={values.nbytes}-{values.nbytes + index_bytes - 1}") in server.asked()
