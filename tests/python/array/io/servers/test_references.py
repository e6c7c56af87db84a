# SPDX-License-Identifier: Apache-2.0
"""kerchunk's JSON as the engine reads it. Every address is that of the test's server."""

import json
import os
import pickle
import re
import subprocess
import time
from email.utils import formatdate

import numpy as np
import pytest
import tessera.array as da
from cuts import ALL_DTYPES, cut, elements, same
from daemons import PATIENCE, Daemons
from referring import counting, is_native, plain, refer, saved
from tessera._runtime.programs import path_of
from tessera.distributed import Client
from test_servers import server  # noqa: F401

# ruff: noqa: F811


def opened(folder, references, **options):
    return da.from_zarr(saved(folder / "refs.json", references), "a", **options)


def random_case(folder, seed, url=None):
    rng = np.random.default_rng(seed)
    a = elements(rng, tuple(rng.integers(1, 9, seed % 4)), ALL_DTYPES[seed % len(ALL_DTYPES)])
    a[(slice(3),) * a.ndim] *= a.ndim == 0  # which leaves some chunks unwritten
    chunks = tuple(rng.integers(2, 5, a.ndim).tolist())
    settings = [
        {"order": "F", "compressors": None},
        {"zarr_format": 3},
        {"zarr_format": 3, "shards": tuple(2 * n for n in chunks) or None},
    ][seed % 3]
    references = refer(folder, a, url, seed, chunks=chunks, **settings)
    x = opened(folder, references, chunks=cut(rng, a).chunks if seed % 5 > 1 else None)
    index = tuple(slice(rng.integers(n), None, rng.choice([1, 2, -1])) for n in a.shape)
    same(x, a)
    same(x[index], a[index])


@pytest.mark.parametrize("seed", range(42))
@pytest.mark.sample(28)
def test_chunks_are_found_wherever_they_are(anywhere, tmp_path, seed):
    random_case(tmp_path, seed)


@pytest.mark.parametrize("seed", range(42))
@pytest.mark.sample(6)
def test_chunks_are_found_on_a_server(server, seed):
    random_case(server.root / "b", seed, "s3://b" if seed % 7 < 3 else f"{server.url}/b")


def test_the_spellings_of_the_document(tmp_path, monkeypatch):
    references = counting(tmp_path / "é", 3, "{{u}}/é")
    references["a/.zarray"] = json.loads(references["a/.zarray"])
    references |= {"a/0": np.arange(4, dtype="<i4").tobytes().decode(), "a/1": ["é", 16, 16]}
    references |= dict.fromkeys(("a/01", "a/3", "a/1.0", "ab/1", "a/+1"), "no chunk")
    document = {"refs": references, "templates": {"u": f"file://{tmp_path}"}, "version": 1}
    text = json.dumps(document | {"gen": []}, indent=1).replace("/", "\\/")
    text = text.replace('"refs": {', '"refs": {"a/2": "the later one counts",')
    (tmp_path / "one").write_text(text, "utf-8-sig", newline="\r\n")
    (tmp_path / "zero").write_text(json.dumps(counting(tmp_path / "é", 3)))
    monkeypatch.chdir(tmp_path)
    arrays = da.from_zarr("one", "a"), da.open_store("zero/a").array()
    assert list(da.open_store("one")) == ["a"]
    monkeypatch.chdir("/")
    for x in arrays:
        same(pickle.loads(pickle.dumps(x)), np.arange(12, dtype="i4"))


@pytest.mark.parametrize(
    ("row", "fields", "words"),
    [
        (["data", -16, 16], {}, r"a/1: the range of data: an integer"),
        (["data", 1.5, 16], {}, r"a/1: the range of data"),
        (["data", 10**30, 16], {}, r"a/1: .* not a range of .*data"),
        (["data", 0, 2**32], {}, "less than 4 GiB"),
        (["da\0ta"], {}, "without zeros"),
        (["ftp://127.0.0.1/data"], {}, "'ftp' are not supported"),
        (["{{v}}"], {"templates": {"u": "data"}}, "template"),
        ("base64:A", {}, "a/1: it is not valid base64"),
        (None, {}, "a/1: a string is expected"),
        ("", {"version": 2}, "version"),
        ("", {"gen": [{}]}, "generated references"),
    ],
)
def test_a_bad_document_is_refused(tmp_path, row, fields, words):
    path = saved(tmp_path / "refs.json", plain([8], [4]) | {"a/1": row}, **fields)
    with pytest.raises((ValueError, RuntimeError), match=f"refs.json.*{words}"):
        da.from_zarr(path, "a")


def test_a_truncated_document_is_refused(tmp_path):
    text = saved(path := tmp_path / "refs.json", counting(tmp_path / "data", 2)).read_text()
    for length in range(1, len(text), 3):
        path.write_text(text[:length])
        with pytest.raises(ValueError, match="is expected at byte"):
            da.open_store(path)


@pytest.mark.parametrize("is_remote", [False, True])
@pytest.mark.parametrize(
    "row", [("data", 60, 16), ("data", 0, 12), ("data", 0, 20), ("gone", 0, 16)]
)
def test_a_bad_row_names_its_file_and_chunk(server, is_remote, row):
    root = server.url if is_remote else server.root
    references = counting(server.root / "data", 4, f"{root}/data")
    x = opened(server.root, references | {"a/2": [f"{root}/{row[0]}", *row[1:]]}, chunks=-1)
    same(x[:8], np.arange(8, dtype="i4"))
    with pytest.raises((OSError, ValueError), match=r"refs.json, a: .*\b2(:| \()") as raised:
        x.compute()
    assert f"{root}/{row[0]}" in str(raised.value)


def test_a_chunk_without_a_row(tmp_path):
    same(opened(tmp_path, plain([5], [4])), np.full(5, -1, "i4"))
    same(opened(tmp_path, plain([0, 5], [1, 4])), np.empty((0, 5), "i4"))
    with pytest.raises(ValueError, match="missing"):
        opened(tmp_path, plain([5], [4]), missing_is_error=True).compute()


def test_a_changed_file_is_noticed(anywhere, tmp_path):
    x = opened(tmp_path, counting(tmp_path / "data", 4))
    (tmp_path / "other").write_bytes(bytes(64))
    os.replace(tmp_path / "other", tmp_path / "data")
    with pytest.raises(ValueError, match="data has changed"):
        x.compute()


@pytest.mark.thorough
def test_a_file_that_a_server_dates_after_the_opening_is_refused(server):
    def dated(age):
        headers = {"Last-Modified": formatdate(time.time() - age, usegmt=True)}
        server.hook = lambda request: (200, bytes(16), headers)

    x = opened(server.root, plain([4], [4]) | {"a/0": [f"{server.url}/data"]})
    time.sleep(7)
    dated(3600)
    same(x, np.zeros(4, "i4"))
    dated(3)
    with pytest.raises(ValueError, match=r"data.*has changed"):
        x.compute()


def test_a_source_is_not_deleted_by_a_write(tmp_path):
    da.arange(4, dtype="i4").to_zarr(tmp_path / "old", codecs=None)
    (tmp_path / "link").symlink_to("old")
    x = opened(tmp_path, plain([4], [4]) | {"a/0": [f"{tmp_path}/link/c/0"]})
    with pytest.raises(ValueError, match="reads"):
        (x + 1).to_zarr(tmp_path / "old", overwrite=True, resume=True)


def test_a_resumable_write_knows_its_table(tmp_path):
    def write(references):
        opened(tmp_path, references).to_zarr(tmp_path / "out", overwrite=True, resume=True)
        return (tmp_path / "out/c/0").stat().st_mtime_ns

    references = counting(tmp_path / "data", 2)
    assert write(references) == write(references)
    write(references | {"a/0": references["a/1"]})
    same(da.from_zarr(tmp_path / "out"), np.tile(np.arange(4, 8, dtype="i4"), 2))


def test_neighbours_are_one_request_and_a_slice_asks_only_for_its_own(server):
    saved(server.root / "r.json", counting(server.root / "data", 50, f"{server.url}/data"))
    x = da.from_zarr(f"{server.url}/r.json", "a")
    server.asked()
    same(x, np.arange(200, dtype="i4"))
    same(x[9:14], np.arange(9, 14, dtype="i4"))
    assert server.asked() == [("data", "bytes=0-799"), ("data", "bytes=32-63")]


def test_references_on_a_server_cannot_name_local_files(server):
    saved(server.root / "r.json", counting(server.root / "data", 1))
    with pytest.raises(PermissionError, match="local file"):
        da.from_zarr(f"{server.url}/r.json", "a")


def test_keys_go_only_to_their_endpoint(server):
    references = counting(server.root / "plain/data", 1, "s3://plain/data") | plain([8], [4])
    (server.root / "web").write_bytes(bytes(16))
    options = {"key": "GIVEN", "secret": "s", "token": "t", "endpoint_url": server.url}
    x = opened(server.root, references | {"a/1": [f"{server.url}/web"]}, storage_options=options)
    assert x.sum().compute() == 6
    headers = {key: str(headers).lower() for key, headers in server.log}
    assert "credential=given" in headers["plain/data"]
    assert "authorization" not in headers["web"] and "x-amz" not in headers["web"]


def test_workers_read_only_what_they_allow(server, tmp_path):
    inside, url = server.root / "plain", f"{server.url}/plain"
    (inside / "link").symlink_to("../data")
    counting(server.root / "data", 1)
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        for _ in range(2):
            daemons.worker(f"--allow-path={inside}", f"--allow-url={url}")
        with Client(daemons.file, timeout=PATIENCE):
            for root in inside, url:
                x = opened(tmp_path, counting(inside / "data", 9, f"{root}/data"), chunks=4)
                same(x, np.arange(36, dtype="i4"))
            server.asked()
            for name in f"{inside}/../data", f"{inside}/link", f"{server.url}/data":
                with pytest.raises(PermissionError, match=re.escape(name)):
                    opened(tmp_path, plain([4], [4]) | {"a/0": [name]}).compute()
    assert server.asked() == []


def test_a_large_table_is_divided_and_stays_out_of_the_plan(anywhere, tmp_path):
    a = np.arange(400_000, dtype="<i4").reshape(2, -1)
    a.tofile(data := str(tmp_path / "data"))
    rows = {f"a/{i // 50_000}.{i % 50_000}": [data, 16 * i, 16] for i in range(100_000)}
    x = opened(tmp_path, plain(a.shape, [1, 4]) | rows, chunks=(1, 9_999))
    same(x, a)
    same(x[1, 69_990:70_000], a[1, 69_990:70_000])
    assert is_native(x) and re.search(r"program of (\d+ B|\d\.\d KiB)", str(x.sum().explain()))
    assert [str(y.explain()).count("native reader") for y in (x, x[:, -5:])] == [3, 1]


def test_the_command_copies_references(tmp_path):
    path = saved(tmp_path / "refs.json", counting(tmp_path / "data", 3))
    subprocess.run([path_of("tessera-store"), "copy", path, tmp_path / "copy.zarr"], check=True)
    same(da.from_zarr(tmp_path / "copy.zarr", "a"), np.arange(12, dtype="i4"))


@pytest.mark.parametrize("fault", ['"a" "b"', '"a": ["x", -1, 2]', '"templates": {"a" 1}'])
def test_a_syntax_error_names_its_line(tmp_path, fault):
    (path := tmp_path / "refs.json").write_text(f'{{\n ".zgroup": "{{}}",\n {fault}\n}}')
    with pytest.raises(ValueError, match="in line 3"):
        da.open_store(path)
