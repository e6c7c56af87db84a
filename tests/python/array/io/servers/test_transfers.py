# SPDX-License-Identifier: Apache-2.0
"""Retries, checksums and multipart uploads. Every address is that of the test's server."""

import base64
import collections
import hashlib
import os
import re
import signal
import socket
import threading
import zlib

import numpy as np
import pytest
import tessera.array as da
import zarr
from cuts import same
from daemons import PATIENCE, until
from object_server import failure, md5_of
from test_servers import KEYS, server  # noqa: F401
from test_zarr import A, equal

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
MIB = 2**20
LARGE = np.random.default_rng(0).integers(256, size=11 * MIB, dtype="u1")


def count_of(server, key):
    return sum(asked == key for asked, _ in server.asked())


@pytest.mark.parametrize("url", ["s3://plain", "{}/plain"])
def test_a_read_outlasts_failures_of_several_kinds(server, url):
    x = da.from_zarr(url.format(server.url), storage_options={"attempts": 5})
    server.faults["plain/c/0/0"] = iter([503, "cut", "silent", 502])
    same(x, A)


def test_by_default_more_than_five_attempts_are_made(server):
    server.faults["plain/zarr.json"] = iter([500] * 5)
    same(da.from_zarr("s3://plain"), A)


@pytest.mark.parametrize("answer", [(500, b""), (200, failure("InternalError"))])
def test_writes_listings_and_deletes_are_repeated(server, answer):
    zarr.create_array(server.root / "b/a", data=np.arange(1, 4), chunks=(1,))
    seen = collections.Counter()

    def hook(request):
        if request.command == "GET" and "list-type" not in request.query:
            return None
        seen[request.command, request.path] += 1
        return seen[request.command, request.path] % 2 and answer

    server.hook = hook
    da.to_zarr(np.array([7]), "s3://b/a", overwrite=True)
    assert {command for command, _ in seen} == {"GET", "PUT", "POST", "DELETE"}
    assert os.listdir(server.root / "b/a/c") == ["0"]
    equal(zarr.open(server.root / "b/a")[...], np.array([7]))


def test_a_permanent_error_inside_a_200_fails_the_write_at_once(server):
    server.hook = lambda request: request.key == "b/a/c/0" and (200, failure("AccessDenied"))
    with pytest.raises(PermissionError, match="200 AccessDenied"):
        da.to_zarr(np.ones(2), "s3://b/a")
    assert sum(key == "b/a/c/0" and "Content-MD5" in headers for key, headers in server.log) == 1


@pytest.mark.parametrize("loss", [(500, b""), "silent"])
def test_a_conditional_write_whose_response_was_lost_succeeds(server, loss):
    lost = []

    def hook(request):
        is_conditional = "If-None-Match" in request.headers or "If-Match" in request.headers
        if request.command == "PUT" and is_conditional and request.key not in lost:
            lost.append(request.key)
            request.put(server.root / request.key, request.content)
            return loss
        return None

    server.hook = hook
    for options, want in [({}, A), ({"append_axis": 0}, np.r_[A, A]), ({"overwrite": True}, A)]:
        lost.clear()
        da.to_zarr(A, "s3://b/a", **options)
        assert "b/a/zarr.json" in lost
        equal(zarr.open(server.root / "b/a")[...], want)


@pytest.mark.parametrize(("suffix", "answer"), [(b"", None), (b" ", "silent")])
def test_the_write_of_another_program_is_not_taken_for_a_lost_response(server, suffix, answer):
    def hook(request):
        if "If-None-Match" in request.headers and request.key == "b/a/zarr.json":
            is_first = request.put(server.root / request.key, request.content + suffix) == 200
            return is_first and answer
        return None

    server.hook = hook
    with pytest.raises(OSError, match="another writer"):
        da.to_zarr(A, "s3://b/a")


@pytest.mark.parametrize(("url", "name"), [("s3://b/a/", None), ("s3://b", "a")])
def test_an_overwrite_that_fails_in_its_copy_names_the_complete_array(server, url, name):
    da.to_zarr(np.arange(1, 5), url, name, chunks=2)
    server.hook = lambda request: (request.command, request.key) == ("PUT", "b/a/c/1") and (403,)
    with pytest.raises(PermissionError) as caught:
        da.to_zarr(np.arange(5, 9), url, name, chunks=2, overwrite=True)
    server.hook = lambda request: None
    (copy,) = re.findall(r"only complete copy .* '(s3://b/a/[.\w]+\.partial)'", str(caught.value))
    same(da.from_zarr(copy), np.arange(5, 9))
    with pytest.raises(ValueError, match="has now been completed"):
        da.from_zarr(copy).to_zarr(url, name)
    equal(zarr.open(server.root / "b/a")[...], np.arange(5, 9))


def test_the_number_of_attempts_has_the_precedence_of_aws(server, tmp_path, monkeypatch):
    def attempts(**options):
        with pytest.raises(OSError, match="answered 500"):
            da.from_zarr("s3://plain", storage_options=options)
        return count_of(server, "plain/zarr.json")

    server.hook = lambda request: request.key == "plain/zarr.json" and (500, b"")
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/config").write_text("[default]\nmax_attempts = 2\nretry_mode = standard\n")
    assert attempts() == 2
    monkeypatch.setenv("AWS_MAX_ATTEMPTS", "3")
    assert attempts() == 3
    assert attempts(attempts=1) == 1


@pytest.mark.parametrize(
    "name", ["AWS_MAX_ATTEMPTS", "AWS_RETRY_MODE", "AWS_RESPONSE_CHECKSUM_VALIDATION"]
)
def test_an_invalid_setting_is_named(server, monkeypatch, name):
    monkeypatch.setenv(name, "0")
    with pytest.raises(ValueError, match=name):
        da.from_zarr("s3://plain")


def test_the_adaptive_mode_holds_back_the_other_requests(server, monkeypatch):
    """The second chunk would be requested again after 0.1 s, were it not for the first one."""
    monkeypatch.setenv("AWS_RETRY_MODE", "adaptive")
    is_over, was_over = threading.Event(), []
    faults = {"plain/c/0/0": (503, 1000), "plain/c/0/1": (500, 100)}
    both = threading.Barrier(2, threading.Timer(0.3, is_over.set).start)

    def hook(request):
        if fault := faults.pop(request.key, None):
            both.wait(PATIENCE)
            return fault[0], b"", {"x-amz-retry-after": fault[1]}
        if request.key == "plain/c/0/1":
            was_over.append(is_over.is_set())
        return None

    server.hook = hook
    same(da.from_zarr("s3://plain"), A)
    assert was_over == [True]


def test_an_endpoint_without_a_server_is_given_up(server):
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        options = {"endpoint_url": f"http://127.0.0.1:{bound.getsockname()[1]}", "timeout": 0.1}
        with pytest.raises(OSError, match=r"connect.*\(attempt"):
            da.from_zarr("s3://plain", storage_options=options)


@pytest.fixture
def interrupt():
    def handle(number, frame):
        raise InterruptedError("signal")

    before = signal.signal(signal.SIGUSR1, handle)
    yield lambda: os.kill(os.getpid(), signal.SIGUSR1)
    signal.signal(signal.SIGUSR1, before)


@pytest.mark.parametrize(
    ("key", "action"),
    [
        ("plain/c/0/0", lambda: da.from_zarr("s3://plain").compute()),
        ("b/zarr.json", lambda: da.to_zarr(A, "s3://b")),
        ("b/zarr.json", lambda: da.to_zarr_group("s3://b")),
    ],
)
def test_a_signal_ends_the_wait_for_another_attempt(server, interrupt, key, action):
    def hook(request):
        if request.key == key:
            interrupt()
            return 503, b"", {"Retry-After": 30}
        return None

    server.hook = hook
    with pytest.raises(InterruptedError, match="signal"):
        action()
    assert count_of(server, key) == 1


def test_an_upload_that_was_damaged_on_its_way_is_repeated(server):
    damaged = []

    def hook(request):
        if request.command == "PUT" and request.key not in damaged:
            damaged.append(request.key)
            request.content = b"?" + request.content[1:]

    server.hook = hook
    da.to_zarr(A, f"{server.url}/b", codecs=None)
    assert damaged
    equal(zarr.open(server.root / "b")[...], A)


def test_checksums_of_uploads_of_any_length(server):
    """The server compares each with hashlib's."""
    for size in (1, 55, 56, 63, 64, 65, 119, 120, 1000):
        da.to_zarr(LARGE[:size] | 1, f"s3://b/{size}", None, {"attempts": 1}, codecs=None)
        assert (server.root / f"b/{size}/c/0").read_bytes() == bytes(LARGE[:size] | 1)


def crc(polynomial, width, content):
    value = everything = 256**width - 1
    for byte in content:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ polynomial * (value & 1)
    return (value ^ everything).to_bytes(width)


CHECKSUMS = {
    "x-amz-checksum-crc32": lambda content: zlib.crc32(content).to_bytes(4),
    "x-amz-checksum-crc32c": lambda content: crc(0x82F63B78, 4, content),
    "x-amz-checksum-crc64nvme": lambda content: crc(0x9A6C9329AC4BC9B5, 8, content),
    "x-amz-checksum-sha1": lambda content: hashlib.sha1(content).digest(),
    "x-amz-checksum-sha256": lambda content: hashlib.sha256(content).digest(),
    "Content-MD5": lambda content: hashlib.md5(content).digest(),
    "x-goog-hash": lambda content: crc(0x82F63B78, 4, content),
}


def test_the_checksums_of_this_file_have_their_published_values():
    assert CHECKSUMS["x-amz-checksum-crc32c"](b"123456789").hex() == "e3069283"
    assert CHECKSUMS["x-amz-checksum-crc64nvme"](b"123456789").hex() == "ae8b14860a799888"


@pytest.mark.parametrize("header", CHECKSUMS)
def test_a_download_that_differs_from_its_checksum_is_repeated(server, header):
    content = (server.root / "plain/c/0/0").read_bytes()
    text = base64.b64encode(CHECKSUMS[header](content)).decode()
    headers = {header: f"md5={md5_of(content)}, crc32c={text}" if "goog" in header else text}
    bodies = [content, content[:-1], b"?" + content[1:]]

    def hook(request):
        if request.key == "plain/c/0/0" and request.headers["x-amz-checksum-mode"] == "ENABLED":
            return 200, bodies.pop() if bodies else content[::-1], headers
        return None

    server.hook = hook
    same(da.from_zarr("s3://plain", storage_options={"attempts": 3}), A)
    assert not bodies
    with pytest.raises(OSError, match=r"c/0/0: .*checksum"):
        da.from_zarr("s3://plain", storage_options={"attempts": 1}).compute()


def test_checksums_that_are_not_compared(server, monkeypatch):
    content = (server.root / "plain/c/0/0").read_bytes()
    headers = {"x-amz-checksum-crc32": "AAAAAA==-2"}
    server.hook = lambda request: request.key == "plain/c/0/0" and (200, content, headers)
    same(da.from_zarr("s3://plain", storage_options={"attempts": 1}), A)
    headers["x-amz-checksum-crc32"] = "AAAAAA=="
    monkeypatch.setenv("AWS_RESPONSE_CHECKSUM_VALIDATION", "when_required")
    server.asked()
    same(da.from_zarr("s3://plain", storage_options={"attempts": 1}), A)
    assert not any("x-amz-checksum-mode" in headers for _, headers in server.log)


@pytest.fixture
def parts(server, tmp_path, monkeypatch):
    """The server, with signed requests and a profile that asks for parts below the least size."""
    (tmp_path / ".aws").mkdir()
    text = "[default]\ns3 =\n  multipart_threshold = 6MB\n  multipart_chunksize = 1MB\n"
    (tmp_path / ".aws/config").write_text(text)
    for name, value in KEYS.items():
        monkeypatch.setenv(name, value)
    server.keys = tuple(KEYS.values())
    return server


def test_the_profile_says_how_requests_are_signed(parts, tmp_path, capfd):
    text = "[default]\ns3 =\n  payload_signing_enabled = true\n  signature_version = s3\n"
    (tmp_path / ".aws/config").write_text(text)
    da.to_zarr(np.arange(1, 5, dtype="u1"), "s3://b/signed", chunks=-1, codecs=None)
    hashes = {headers["x-amz-content-sha256"] for _, headers in parts.log}
    assert hashlib.sha256(bytes([1, 2, 3, 4])).hexdigest() in hashes
    assert "UNSIGNED-PAYLOAD" not in hashes and "signature_version" in capfd.readouterr().err


def write_large():
    da.to_zarr(LARGE, "s3://b/a é", chunks=-1, codecs=None)


def has_large(server):
    return (server.root / "b/a é/c/0").read_bytes() == LARGE.tobytes() and not server.uploads


def step_of(request):
    """The step of a multipart upload, or None."""
    if request.command == "POST":
        return "create" if "uploads" in request.query else "complete"
    return request.query.get("partNumber", "abort" if "uploadId" in request.query else None)


def test_a_large_object_is_split_by_default(server):
    sizes = []
    server.hook = lambda request: (
        "partNumber" in request.query and sizes.append(len(request.content))
    )
    da.ones(73 * MIB, dtype="u1", chunks=-1).to_zarr("s3://b/a", codecs=None)
    assert sorted(sizes) == [MIB] + [8 * MIB] * 9
    assert (server.root / "b/a/c/0").read_bytes() == b"\1" * 73 * MIB


def test_each_step_of_a_multipart_upload_is_repeated_alone(parts):
    steps = collections.Counter()
    faults = {
        "create": [(500, b"")],
        "2": [(400, failure("RequestTimeout"))],
        "complete": [
            (200, b" " * 5000 + failure("InternalError")),
            (200, b"<?xml version='1.0'?> "),
        ],
    }

    def hook(request):
        steps[step := step_of(request)] += 1
        if step == "3" and steps[step] == 1:
            request.content = request.content[::-1]
        return faults.get(step) and faults[step].pop()

    parts.hook = hook
    write_large()
    del steps[None]
    assert steps == {"create": 2, "1": 1, "2": 2, "3": 2, "complete": 3}
    assert has_large(parts)


@pytest.mark.parametrize("loss", [(500, b""), "silent"])
def test_a_completion_whose_response_was_lost_succeeds(parts, loss):
    steps = []

    def hook(request):
        steps.append(step_of(request))
        if steps[-1] == "complete" and parts.uploads:
            request.upload(parts.root / request.key)
            return loss
        return None

    parts.hook = hook
    write_large()
    assert has_large(parts)
    assert steps.count("create") == 1


@pytest.mark.parametrize(("step", "code"), [("2", 403), ("complete", 200)])
def test_a_multipart_upload_that_fails_is_aborted(parts, step, code):
    parts.hook = lambda request: step_of(request) == step and (code, failure("AccessDenied"))
    with pytest.raises(PermissionError, match=f"c/0: .*{code} AccessDenied"):
        write_large()
    assert not parts.uploads
    assert not (parts.root / "b/a é/c/0").exists()


def test_an_abort_that_fails_is_told(parts):
    parts.hook = lambda request: step_of(request) in ("2", "abort") and (403, b"")
    with pytest.raises(PermissionError, match=r"could not be removed \(uploadId=.*403"):
        write_large()


def test_a_multipart_upload_that_is_cancelled_is_aborted(parts, interrupt):
    def hook(request):
        if step_of(request) == "2":
            interrupt()
            return 503, b"", {"Retry-After": 30}
        return None

    parts.hook = hook
    with pytest.raises(InterruptedError, match="signal"):
        write_large()
    until(lambda: not parts.uploads)
    assert not (parts.root / "b/a é/c/0").exists()


def test_a_server_without_multipart_uploads_gets_one_request(parts):
    parts.hook = lambda request: request.command == "POST" and (501, b"")
    write_large()
    assert has_large(parts)
