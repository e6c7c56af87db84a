# SPDX-License-Identifier: Apache-2.0
"""Profiles, redirections, listings, encodings and delays. Every address is the test's server's."""

import contextlib
import email.utils
import gzip
import itertools
import os
import re
import shutil
import signal
import threading
import time
import zlib

import numcodecs
import numpy as np
import pytest
import tessera.array as da
import zarr
from cuts import same
from daemons import PATIENCE, Daemons
from object_server import Server, failure, md5_of
from tessera.array._ops.io.storage_options import is_native
from tessera.distributed import Client
from test_servers import KEYS, server  # noqa: F401
from test_zarr import A, equal

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
AWKWARD = ["a b", "a+b", "<&>'\"", "é€😀", "100%", "what?#"]
CREDENTIALS = """\ufeff# keys
[default]
aws_access_key_id = DEFAULT
aws_secret_access_key = s
[lab]\r
  AWS_ACCESS_KEY_ID=LAB\r
  aws_secret_access_key: s\r
[half]
aws_access_key_id = HALF
[role]
aws_access_key_id = SOURCE
aws_secret_access_key = s
"""
CONFIG = """[default]
region = eu-north-1
[profile lab]
region = eu-west-2
aws_access_key_id = LOSES
aws_secret_access_key = s
s3 =
  region = nested
[profile  "my own"]
aws_access_key_id = OWN
aws_secret_access_key = s
[profile role]
role_arn = arn:aws:iam::1:role/r
[profile sso]
sso_session = lab
[profile program]
credential_process = false
"""


def signers(server):
    """The keys and regions with which the requests since the last call were signed."""
    log, server.log = server.log, []
    found = (re.search(r"=(\w+)/\d+/(.+?)/s3", h.get("Authorization", "")) for _, h in log)
    return {one and one.groups() for one in found}


@pytest.fixture
def aws(server, tmp_path):
    (folder := tmp_path / ".aws").mkdir()
    (folder / "credentials").write_text(CREDENTIALS)
    (folder / "config").write_text(CONFIG)
    return folder


@pytest.mark.parametrize(
    ("variables", "options", "expected"),
    [
        ({}, {}, ("DEFAULT", "eu-north-1")),
        ({"AWS_PROFILE": "lab"}, {}, ("LAB", "eu-west-2")),
        ({"AWS_PROFILE": "lab"}, {"profile": "my own"}, ("OWN", "us-east-1")),
        ({"AWS_PROFILE": "lab", **KEYS}, {}, ("TESTKEY", "eu-west-2")),
        ({"AWS_PROFILE": "sso", **KEYS}, {}, ("TESTKEY", "us-east-1")),
        ({"AWS_DEFAULT_REGION": "b", **KEYS}, {"profile": "lab"}, ("LAB", "b")),
        ({"AWS_DEFAULT_REGION": "b", "AWS_REGION": "a"}, {}, ("DEFAULT", "a")),
        ({"AWS_REGION": "a"}, {"client_kwargs": {"region_name": "c"}}, ("DEFAULT", "c")),
        ({}, {"profile": "lab", "key": "CALL", "secret": "s"}, ("CALL", "eu-west-2")),
        ({"AWS_SHARED_CREDENTIALS_FILE": "~/none"}, {"profile": "lab"}, ("LOSES", "eu-west-2")),
        ({"AWS_CONFIG_FILE": "~/none"}, {}, ("DEFAULT", "us-east-1")),
        ({"AWS_PROFILE": "sso"}, {"anon": True, "requester_pays": False}, None),
    ],
)
def test_precedence_of_keys_and_regions(server, aws, monkeypatch, variables, options, expected):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    same(da.from_zarr("s3://plain", storage_options=options), A)
    assert signers(server) == {expected}


def test_what_cannot_be_done_is_named(server, aws):
    refusals = {"role": "role_arn", "sso": "sso_session", "program": "credential_process"}
    refusals |= {"half": "aws_secret_access_key", "absent": "no AWS profile 'absent'"}
    for profile, words in refusals.items():
        with pytest.raises(PermissionError, match=words):
            da.from_zarr("s3://plain", storage_options={"profile": profile})
    (aws / "credentials").write_text("[default]\nhidden\n")
    with pytest.raises(ValueError, match="credentials: line 2") as raised:
        da.from_zarr("s3://plain", storage_options={"profile": "lab"})
    assert "hidden" not in str(raised.value)
    assert server.asked() == []
    for options in ({"requester_pays": True}, {"client_kwargs": {"verify": False}}, {"x": 1}):
        assert not is_native("s3://plain", options)
    assert is_native("s3://plain", {"profile": "lab", "client_kwargs": {"verify": True}})
    assert not is_native("gs://plain", {"token": "browser"})


@pytest.mark.parametrize(
    ("profile", "words"),
    [("sso", "sso_session"), ("role", "role_arn"), ("absent", "no AWS profile"), ("lab", "line 2")],
)
def test_an_unusable_profile_of_the_environment_reads_public_buckets(
    server, aws, monkeypatch, profile, words
):
    monkeypatch.setenv("AWS_PROFILE", profile)
    if profile == "lab":
        (aws / "credentials").write_text("[default]\nhidden\n")
    same(da.from_zarr("s3://plain"), A)
    assert signers(server) == {None}
    server.hook = lambda request: (403, failure("AccessDenied"), {})
    with pytest.raises(PermissionError, match=f"not signed.*{words}"):
        da.from_zarr("s3://plain")


def test_endpoint_of_a_profile(server, aws, monkeypatch):
    with Server(server.root) as first, Server(server.root) as second:
        (aws / "config").write_text(
            f"[default]\nendpoint_url = {first.url}\n"
            f"[profile lab]\nendpoint_url = {first.url}\nservices = own\n"
            f"[services own]\ns3 =\n  endpoint_url = {second.url}\n"
        )
        same(da.from_zarr("s3://plain"), A)
        monkeypatch.delenv("AWS_ENDPOINT_URL")
        monkeypatch.setenv("https_proxy", server.url)  # a default endpoint would not be reached
        same(da.from_zarr("s3://plain", storage_options={"anon": True}), A)
        same(da.from_zarr("s3://plain", None, {"profile": "lab", "region_name": "r"}), A)
        assert [signers(one) for one in (server, first, second)] == [
            {("DEFAULT", "us-east-1")},
            {None},
            {("LAB", "r")},
        ]


@pytest.mark.parametrize("code", [301, 307, 400])
def test_region_of_a_bucket_is_found_once(server, aws, code):
    bucket = f"far{code}"
    told = (
        (failure("AuthorizationHeaderMalformed", "<Region>ap-south-2</Region>"), {})
        if code == 400
        else (failure("PermanentRedirect"), {"x-amz-bucket-region": "ap-south-2"})
    )
    server.hook = lambda r: (
        r.key.startswith(bucket)
        and "/ap-south-2/" not in r.headers["Authorization"]
        and (code, *told)
    )
    da.to_zarr(A, f"s3://{bucket}/a", storage_options={"attempts": 1})
    server.asked()
    same(da.from_zarr(f"s3://{bucket}/a"), A)
    assert signers(server) == {("DEFAULT", "ap-south-2")}
    same(da.from_zarr("s3://plain"), A)
    assert signers(server) == {("DEFAULT", "eu-north-1")}


def test_endless_and_foreign_redirections_are_errors(server, aws):
    regions = itertools.cycle(["a", "b", "c"])
    for headers, words in (
        (lambda: {"x-amz-bucket-region": f"r{next(regions)}{len(server.log)}"}, "more than 10"),
        (lambda: {"Location": "/again"}, "more than 10"),
        (lambda: {"x-amz-bucket-region": "a.invalid/"}, "answered 301"),
        (lambda: {"Location": f"file://{server.root}/plain/zarr.json"}, "out of HTTP"),
    ):
        server.hook = lambda request, headers=headers: (301, b"", headers())
        with pytest.raises(OSError, match=words):
            da.from_zarr("s3://endless")


@pytest.mark.parametrize(
    ("style", "host", "bucket"),
    [
        ("virtual", "localhost", "data"),
        ("virtual", "localhost", "Not_A_Host"),
        ("virtual", "127.0.0.1", "data"),
        ("auto", "localhost", "data"),
        ("path", "localhost", "data"),
    ],
)
@pytest.mark.sample(2)
def test_addressing_style_means_what_it_does_in_botocore(server, aws, style, host, bucket):
    (aws / "config").write_text(f"[default]\ns3 =\n  addressing_style = {style}\n")
    (aws / "credentials").write_text(CREDENTIALS[1:])  # botocore takes no byte order mark
    options = {"endpoint_url": server.url.replace("127.0.0.1", host)}
    peer = pytest.importorskip("botocore.session").Session().create_client("s3", **options)
    expected = peer.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    zarr.create_group(server.root / bucket)
    server.keys, server.hook = ("DEFAULT", "s", None), moved(f"{bucket}/old/", "../a%20b/")
    da.to_zarr(A, f"s3://{bucket}", "a b", options)
    assert list(da.open_store(f"s3://{bucket}", storage_options=options)) == ["a b"]
    assert da.from_zarr(f"s3://{bucket}/old", None, options).shape == A.shape
    same(da.from_zarr(f"s3://{bucket}/a b", None, options), A)
    assert {headers["Host"] for _, headers in server.log} == {expected.split("/")[2]}


def test_an_unknown_addressing_style_is_an_error(server, aws):
    (aws / "config").write_text("[default]\ns3 =\n  addressing_style = host\n")
    with pytest.raises(ValueError, match=r"addressing_style.*auto, path or virtual"):
        da.from_zarr("s3://plain")


@pytest.mark.parametrize("answer", [(400,), (501, failure("NotImplemented"))])
def test_a_server_that_rejects_the_checksum_mode_is_not_asked_again(server, answer):
    server.hook = lambda request: "x-amz-checksum-mode" in request.headers and answer
    x = da.from_zarr("s3://plain", storage_options={"attempts": 1})
    server.asked()
    same(x, A)
    assert not any("x-amz-checksum-mode" in headers for _, headers in server.log)


def test_the_checksum_of_the_start_of_an_upload_is_not_that_of_the_object(server):
    key = "plain/c/0/0"
    answer = 200, (server.root / key).read_bytes(), {"Content-MD5": md5_of(b"")}
    server.hook = lambda request: request.key == key and answer
    same(da.from_zarr("s3://plain", storage_options={"attempts": 1}), A)


def moved(old, new):
    """A hook that redirects what is below `old`."""
    return lambda r: r.key.startswith(old) and (307, b"", {"Location": new + r.key[len(old) :]})


def test_keys_go_to_the_endpoint_alone(server, monkeypatch):
    for name, value in KEYS.items():
        monkeypatch.setenv(name, value)
    shutil.copytree(server.root / "shards", server.root / "new/é a")
    server.keys, server.hook = tuple(KEYS.values()), moved("old/", "/new/%C3%A9%20a/")
    same(da.from_zarr("s3://old"), A)
    with Server(server.root) as other:
        for base in (other.url, other.url.removeprefix("http:")):
            server.hook = moved("old/", f"{base}/shards/")
            same(da.from_zarr("s3://old"), A)
        names = {name.lower() for _, headers in other.log for name in headers}
    assert "range" in names
    assert not any(name == "authorization" or name.startswith("x-amz") for name in names)


def test_allowed_addresses_hold_after_a_redirection(server, tmp_path):
    with Daemons(tmp_path) as daemons, Server(server.root) as other:
        daemons.scheduler()
        allowed = ["s3://old", "s3://shards", f"{other.url}/shards"]
        daemons.worker(*(word for url in allowed for word in ("--allow-url", url)))
        with Client(daemons.file, timeout=PATIENCE):
            for base in ("", other.url):
                server.hook = moved("old/", f"{base}/shards/")
                same(da.from_zarr("s3://old"), A)
                for path in ("plain", "shards/../plain", "shards/%2e%2e/plain"):
                    server.hook = moved("old/", f"{base}/plain/")
                    x = da.from_zarr("s3://old")
                    server.hook = moved("old/", f"{base}/{path}/")
                    server.log, other.log = [], []
                    with pytest.raises(PermissionError, match="--allow-url"):
                        x.compute()
                    assert all(key.startswith("old/") for key, _ in server.log + other.log)


@pytest.mark.parametrize(("scheme", "version"), [("s3", 2), ("s3", 3), ("gs", 3)])
def test_a_group_is_listed_in_pages(server, monkeypatch, scheme, version):
    for name, value in KEYS.items():
        monkeypatch.setenv(name, value)
    group = zarr.create_group(server.root / "b/x&y z", zarr_format=version)
    for name in (*AWKWARD, "inner/deep"):
        group.create_array(name, data=A)
    (server.root / "b/x&y z/notes").mkdir()
    (server.root / "b/x&y z/notes/read.me").touch()
    server.page_keys, server.keys = 2, tuple(KEYS.values()) if scheme == "s3" else None
    store = da.open_store(f"{scheme}://b/x&y z")
    assert (list(store), list(store["inner"])) == (sorted([*AWKWARD, "inner"]), ["deep"])
    for name in AWKWARD:
        same(store[name].array(), A)
    assert (signers(server) == {None}) == (scheme == "gs")


@pytest.mark.parametrize(
    "answer",
    [
        (403, failure("AccessDenied")),
        (200, b"<html></html>"),
        (200, b"<ListBucketResult><Contents><Key>a/zarr.json</Key></Contents>"),
        (200, b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"),
        (
            200,
            b"<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>a/c/0</Key>"
            b"</Contents><NextContinuationToken>1</NextContinuationToken></ListBucketResult>",
        ),
    ],
)
def test_a_listing_that_fails_is_no_empty_one(server, answer):
    zarr.create_array(server.root / "b", name="a", data=np.arange(1, 5), chunks=(1,))
    server.hook = lambda request: "list-type" in request.query and answer
    store = da.open_store("s3://b")
    with pytest.raises(ValueError, match="cannot be listed"):
        list(store)
    same(store["a"].array(), np.arange(1, 5))
    da.ones(1).to_zarr("s3://b", "a", overwrite=True)
    assert os.listdir(server.root / "b/a/c") == ["0"]


@pytest.mark.parametrize("code", [404, 405, 501, 400])
def test_only_a_server_without_listings_is_read_without_looking_for_records(server, code):
    zarr.create_array(server.root / "b", name="a", data=np.arange(1, 5), chunks=(1,))
    server.hook = lambda request: "list-type" in request.query and (code, b"")

    if code == 400:
        with pytest.raises(OSError, match="cannot look for unfinished writes"):
            da.open_store("s3://b")["a"].array()
    else:
        same(da.open_store("s3://b")["a"].array(), np.arange(1, 5))


def test_an_overwrite_removes_all_old_chunks_and_nothing_else(server):
    old = zarr.create_array(server.root / "b/a", data=np.arange(1, 9), chunks=(1,))
    for key in ("b/a/c/70", "b/a/notes", "b/a2/c/5"):
        (server.root / key).parent.mkdir(parents=True, exist_ok=True)
        (server.root / key).touch()
    server.page_keys = 3
    da.from_array(old[:2], 1).to_zarr("s3://b/a", overwrite=True)
    files = {str(p.relative_to(server.root)) for p in server.root.glob("b/**/*") if p.is_file()}
    assert files == {"b/a/zarr.json", "b/a/c/0", "b/a/c/1", "b/a/notes", "b/a2/c/5"}


@pytest.mark.parametrize(
    "answer",
    [
        (400, failure("Throttling")),
        (409, failure("OperationAborted")),
        (503, failure("SlowDown"), {"Retry-After": "Fri, 31 Dec 2100 23:59:59 GMT"}),
        (429, b"", {"Retry-After": "9" * 18}),
    ],
)
def test_a_request_is_repeated_after_a_bounded_pause(server, answer):
    x = da.from_zarr("s3://plain", storage_options={"timeout": 0.3})
    answers = [answer]
    server.hook = lambda request: request.key == "plain/c/0/0" and answers and answers.pop()
    same(x, A)
    assert not answers


def test_retry_after_is_waited_for(server):
    asked = threading.Event()
    ready = threading.Timer(0.8, asked.set)

    def hook(request):
        if request.key == "plain/zarr.json" and not asked.is_set():
            ready.is_alive() or ready.start()
            return 503, b"", {"Retry-After": 1}
        return None

    server.hook = hook
    same(da.from_zarr("s3://plain", storage_options={"attempts": 2}), A)


def encoding_hook(server, name, encode):
    """Serves every object encoded. As on S3, ranges count the encoded bytes."""

    def hook(request):
        if not (path := server.root / request.key).is_file():
            return None
        body, headers = encode(path.read_bytes()), {"Content-Encoding": name}
        if "Range" not in request.headers:
            return 200, body, headers
        first, last = request.headers["Range"].removeprefix("bytes=").split("-")
        chosen = range(len(body))[
            slice(int(first), int(last) + 1) if first else slice(-int(last), None)
        ]
        if not chosen:
            return 416, b""
        headers["Content-Range"] = f"bytes {chosen[0]}-{chosen[-1]}/{len(body)}"
        return 206, body[chosen[0] : chosen[-1] + 1], headers

    return hook


@pytest.mark.parametrize(
    ("name", "encode"), [("gzip", gzip.compress), ("deflate", zlib.compress), ("utf-8", bytes)]
)
def test_content_encoding(server, name, encode):
    server.hook = encoding_hook(server, name, encode)
    for array in ("plain", "shards"):
        x = da.from_zarr(server.url, array, {"attempts": 1})
        same(x, A)
        same(x[7:, 9:], A[7:, 9:])


def test_encoded_bodies_that_are_damaged_or_too_large(server):
    x = da.from_zarr(server.url, "plain")
    for body, words in (
        (gzip.compress(bytes(1 << 25)), "too many"),
        (gzip.compress(bytes(1 << 20)), "1048576 bytes instead of 60"),
        (b"no gzip", "Encoding"),
    ):
        server.hook = lambda request, body=body: (200, body, {"Content-Encoding": "gzip"})
        with pytest.raises(ValueError, match=words):
            x.compute()


def test_forbidden_dot_files_hide_format_2_alone(server):
    zarr.create_array(server.root / "two", data=A, zarr_format=2)
    server.hook = lambda request: "/." in request.key and (403,)
    same(da.from_zarr(server.url, "plain"), A)
    with pytest.raises(PermissionError, match="403"):
        da.from_zarr(server.url, "two")


@pytest.mark.parametrize("is_cluster", [False, True])
def test_tasks_that_wait_hold_no_thread(server, tmp_path, is_cluster):
    """All requests must be under way at once for any of them to be answered."""
    a = np.arange(1.0, 9)
    together = threading.Barrier(a.size)

    def hook(request):
        if "/c/" in request.key:
            together.wait(PATIENCE)

    server.hook = hook
    with Daemons(tmp_path) as daemons:
        if is_cluster:
            daemons.scheduler()
            daemons.worker("--allow-url", "s3://b")
        with Client(daemons.file, timeout=PATIENCE) if is_cluster else contextlib.nullcontext():
            da.from_array(a, 1).to_zarr("s3://b")
            same(da.from_zarr("s3://b", chunks=1) * 2, a * 2)
    equal(zarr.open(server.root / "b")[:], a)
    assert not together.broken


def test_a_failure_cancels_the_tasks_that_still_wait(server):
    da.to_zarr(np.arange(1, 9), server.root / "b", chunks=1)
    arrived, left = threading.Barrier(8), threading.Semaphore(0)

    def hook(request):
        if "/c/" not in request.key:
            return None
        arrived.wait(PATIENCE)
        if request.key != "b/c/7" and not request.rfile.read(1):  # until the client hangs up
            left.release()
        return (403,)

    server.hook = hook
    with pytest.raises(PermissionError, match="c/7"):
        da.from_zarr("s3://b", None, {"timeout": 10 * PATIENCE}, 1).sum().compute()
    assert all(left.acquire(timeout=PATIENCE) for _ in range(7))


def test_old_chunks_share_a_check_of_the_document_and_new_ones_do_not(server):
    a, path = np.arange(1, 201), server.root / "b"
    da.to_zarr(a, path, chunks=1, codecs=None)
    x = da.from_zarr("s3://b", chunks=1)
    date = "Sat, 01 Jan 2000 00:00:00 GMT"

    def hook(request):
        file = server.root / request.key
        return file.is_file() and (200, file.read_bytes(), {"Last-Modified": date})

    server.hook, server.log = hook, []
    same(x, a)
    assert 0 < sum(key == "b/zarr.json" for key, _ in server.asked()) < a.size
    (path / "zarr.json").write_text((path / "zarr.json").read_text().replace("int64", "float64"))
    for date in (email.utils.formatdate(usegmt=True), "unknown"):  # noqa: B007
        with pytest.raises(ValueError, match="has changed"):
            x.compute()


def test_a_failed_write_ends_after_its_uploads(server):
    """Otherwise an object arrives when the others have been removed."""
    is_uploading, has_failed = threading.Event(), threading.Event()

    def hook(request):
        if request.command == "PUT" and request.key.endswith("c/0"):
            is_uploading.set()
            has_failed.wait(0.3)

    def fail(block):
        if block[0] == 1:
            assert is_uploading.wait(PATIENCE)
            raise OSError("stopped")
        return block + 1

    da.to_zarr(np.zeros(2), "s3://late/a", chunks=1)
    before = set(server.root.rglob("late/**/c/*"))
    server.hook = hook
    x = da.arange(2.0, chunks=1).map_blocks(fail, meta=np.empty(0))
    with pytest.raises(OSError, match="stopped"):
        x.to_zarr("s3://late/a", overwrite=True)
    has_failed.set()
    time.sleep(0.1)
    assert set(server.root.rglob("late/**/c/*")) == before


def test_a_signal_ends_the_opening_of_a_store(server):
    def interrupt(number, frame):
        raise InterruptedError("signal")

    def hook(request):
        if request.key.endswith("zarr.json"):
            os.kill(os.getpid(), signal.SIGUSR1)
        is_over.wait(PATIENCE)

    is_over, server.hook = threading.Event(), hook
    before = signal.signal(signal.SIGUSR1, interrupt)
    try:
        with pytest.raises(InterruptedError, match="signal"):
            da.from_zarr("s3://plain")
        assert len(server.log) <= 12
    finally:
        signal.signal(signal.SIGUSR1, before)
        is_over.set()


def test_a_default_client_reads_from_servers_and_runs_lambdas(server):
    with Client(n_workers=1, threads_per_worker=1):
        same(da.from_zarr(f"{server.url}/plain").map_blocks(lambda block: block + 1), A + 1)


def test_usual_spellings_of_addresses_and_arguments(server):
    da.to_zarr(A, server.root / "a b", zarr_format=2)
    da.to_zarr(A, server.root / "a.zip", "t")
    same(da.from_zarr(f"{server.url}/a b", zarr_format=2), A)
    same(da.from_zarr(f"{server.url}/a.zip", "t"), A)
    with pytest.raises(ValueError, match="not of format 3"):
        da.from_zarr(f"{server.url}/a b", zarr_format=3)
    with pytest.raises(TypeError, match="from_zarr: unexpected keyword argument 'timeout'"):
        da.from_zarr(f"{server.url}/a b", timeout=3)


@pytest.mark.parametrize(
    ("name", "codec", "encode"),
    [
        ("gzip", numcodecs.GZip(), bytes),
        ("gzip", numcodecs.GZip(), gzip.compress),
        ("deflate", numcodecs.Zlib(), bytes),
    ],
)
@pytest.mark.parametrize("filters", [None, [numcodecs.Shuffle(2)]])
def test_a_content_encoding_may_label_the_codec_of_a_chunk(server, name, codec, encode, filters):
    options = {"chunks": (5, 3), "compressors": codec, "filters": filters, "zarr_format": 2}
    zarr.create_array(server.root / "labelled", data=A, **options)
    labelled = encoding_hook(server, name, encode)
    server.hook = lambda request: None if "/." in request.key else labelled(request)
    x = da.from_zarr("s3://labelled")
    same(x, A)
    same(x[7:, 9:], A[7:, 9:])
    (server.root / "labelled/0.0").write_bytes(codec.encode(bytes(3)))
    with pytest.raises(ValueError, match="damaged"):
        x.compute()
