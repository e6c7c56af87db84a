# SPDX-License-Identifier: Apache-2.0
"""Writes that are deferred, fail, meet another writer, or go over their own source."""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from daemons import PATIENCE, Daemons
from object_server import Server
from tessera.distributed import Client
from test_servers import server  # noqa: F401
from test_zarr import A, edit, equal

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture(params=["disk", "s3"])
def place(request, server):  # noqa: F811
    """A location to write to, and the directory that has its objects."""
    return "s3://b/s" if request.param == "s3" else str(server.root / "b/s"), server.root / "b/s"


def files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def failing(a, chunks=5):
    """An array whose last chunk cannot be computed."""

    def fail(block):
        if block.flat[-1] == a.flat[-1]:
            raise OSError("stopped")
        return block

    return da.from_array(a, chunks).map_blocks(fail, meta=a[:0, :0])


def test_a_deferred_write_makes_its_array_and_has_its_arguments_as_they_were(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    x, attributes = da.from_array(A, 4) + 0, {"n": [1]}
    write = x.to_zarr("s", "g/a", compute=False, attributes=attributes, fill_value=-1)
    x[:2], attributes["n"][0] = 9, 2
    monkeypatch.chdir(tmp_path / "s")
    z = zarr.open_array(tmp_path / "s/g/a")
    da.to_zarr(A[:3], z, region=np.s_[7:])
    equal(z[...], np.vstack([np.full((7, 12), -1, "i4"), A[:3]]))
    for _ in range(2):
        write.compute()
        equal(z[...], A)
    assert z.attrs["n"] == [1]
    a = -A
    write = da.to_zarr(a, z, compute=False)
    a[:] = 0
    write.compute()
    equal(z[...], -A)
    with pytest.raises(ValueError, match="already"):
        x.to_zarr(tmp_path / "s", "g/a", compute=False)
    with pytest.raises(ValueError, match="does not fit"):
        x.T.to_zarr(tmp_path / "s", "g/a", append_axis=0, compute=False)


@pytest.mark.parametrize("name", ["s", "s.zip"])
@pytest.mark.parametrize("how", [{"overwrite": True}, {"region": ()}])
def test_a_deferred_write_keeps_its_own_source_until_it_runs(tmp_path, name, how):
    da.to_zarr(A, tmp_path / name, "a", chunks=3)
    x = da.from_zarr(tmp_path / name, "a")
    write = x[::-1].to_zarr(tmp_path / name, "a", compute=False, **how)
    equal(x, A)
    write.compute()
    equal(da.from_zarr(tmp_path / name, "a"), A[::-1])


@pytest.mark.parametrize("name", ["s", "s.zip"])
def test_deferred_writes_to_one_store_are_computed_together(tmp_path, name):
    path = tmp_path / name
    da.to_zarr(A, path, "long", chunks=4)
    tessera.compute(
        *[da.to_zarr(A + i, path, f"g/{i}", compute=False) for i in range(3)],
        *[da.to_zarr(A * i, path, "long", append_axis=0, compute=False) for i in (2, 3)],
    )
    for i in range(3):
        equal(da.from_zarr(path, f"g/{i}"), A + i)
    parts = np.split(da.from_zarr(path, "long").compute(), 3)
    equal(sorted(parts, key=np.sum), [A, A * 2, A * 3])


def test_a_store_that_was_opened_read_only_is_not_written(tmp_path):
    da.to_zarr(A, tmp_path, "a")
    array = zarr.open_array(tmp_path / "a", mode="r")
    for target, name in (array, None), (zarr.storage.LocalStore(tmp_path, read_only=True), "b"):
        with pytest.raises(ValueError, match="read-only"):
            da.to_zarr(-A, target, name)
    equal(array[...], A)
    assert list(da.open_store(tmp_path)) == ["a"]


@pytest.mark.parametrize("stored_chunks", [None, (3, 5)])
def test_hdf5_is_written_into_the_file_that_it_is_computed_from(tmp_path, stored_chunks):
    path = tmp_path / "a.h5"
    with h5py.File(path, "w") as file:
        file.create_dataset("a", data=A, chunks=stored_chunks)
    x = da.from_hdf5(path, "a", 4)
    da.to_hdf5(path, {"a": x[::-1], "g/sum": x.sum(), "none": x[:0]})
    with h5py.File(path, "r+") as file:
        equal(file["a"], A[::-1])
        assert file["g/sum"][()] == A.sum() and file["none"].shape == (0, 12)
        da.from_array(file["a"], 2)[::-1].to_hdf5(path, "a")
        equal(file["a"], A)


def test_a_failed_write_of_hdf5_leaves_the_datasets_as_they_were(tmp_path):
    path = tmp_path / "a.h5"
    da.to_hdf5(path, "a", -A)
    for name in "a", "b":
        with pytest.raises(OSError, match="stopped"):
            failing(A).to_hdf5(path, name)
    with pytest.raises(TypeError, match="hapes"):
        da.to_hdf5(path, {"c": A, "a": A.T})
    with h5py.File(path) as file:
        assert list(file) == ["a"]
        equal(file["a"], -A)
    assert list(tmp_path.iterdir()) == [path]


def test_a_deferred_overwrite_keeps_what_a_function_may_read(tmp_path):
    z = zarr.create_array(tmp_path / "a", data=A, chunks=(3, 5))
    da.from_array(z, 4)[::-1].to_zarr(tmp_path / "a", overwrite=True, compute=False).compute()
    equal(zarr.open_array(tmp_path / "a")[...], A[::-1])


@pytest.mark.parametrize("version", [2, 3])
def test_a_failed_overwrite_keeps_the_old_array_and_a_good_one_keeps_nothing(place, version):
    url, folder = place
    da.to_zarr(-A, url, "a", chunks=2, zarr_format=version)
    before = files(folder)
    with pytest.raises(OSError, match="stopped"):
        failing(A).to_zarr(url, "a", overwrite=True)
    assert files(folder) == before
    (da.from_zarr(url, "a")[:3, :3] / 2).to_zarr(f"{url}/a", overwrite=True, chunks=2)
    equal(da.open_store(url)["a"].array(), -A[:3, :3] / 2)
    assert len(files(folder / "a")) == 4 + (2 if version == 2 else 1)


def test_a_region_is_computed_from_its_own_array(place):
    url, folder = place
    da.to_zarr(A, url, chunks=3)
    names = files(folder).keys()
    da.from_zarr(url)[::-1].to_zarr(url, region=())
    equal(zarr.open_array(folder)[...], A[::-1])
    assert files(folder).keys() == names


@pytest.mark.parametrize("other", ["notes.txt", "c/0/notes.txt", "c/7", "2020", "inner/zarr.json"])
def test_an_overwrite_deletes_no_other_files(tmp_path, other):
    da.to_zarr(A, tmp_path / "a")
    (tmp_path / "a" / other).parent.mkdir(exist_ok=True)
    (tmp_path / "a" / other).write_text("{}")
    before = files(tmp_path)
    with pytest.raises(ValueError, match="is not part of the array"):
        da.to_zarr(-A, tmp_path / "a", overwrite=True)
    assert files(tmp_path) == before


@pytest.mark.parametrize(("version", "other"), [(2, "0"), (2, "2020/notes"), (3, "c/main.c")])
def test_files_of_a_folder_do_not_become_chunks(tmp_path, version, other):
    (tmp_path / other).parent.mkdir(exist_ok=True)
    (tmp_path / other).write_text("work")
    with pytest.raises(ValueError, match="taken for a chunk"):
        da.to_zarr(A[0], tmp_path, overwrite=True, zarr_format=version)
    assert files(tmp_path) == {tmp_path / other: b"work"}


def test_chunks_that_a_killed_writer_left_are_not_read(tmp_path):
    da.to_zarr(A, tmp_path, chunks=2)
    (tmp_path / "zarr.json").unlink()
    da.to_zarr(A[:2], tmp_path, chunks=2)
    z = zarr.open_array(tmp_path)
    z.resize((4, 12))
    equal(z[...], np.vstack([A[:2], 0 * A[:2]]))


@pytest.mark.parametrize("fails", [False, True])
def test_of_two_writers_of_a_new_array_the_first_to_finish_keeps_it(tmp_path, fails):
    def overtaken(block):
        da.to_zarr(A, tmp_path / "a")
        if fails:
            raise OSError("stopped")
        return block

    with pytest.raises((OSError, ValueError), match="stopped" if fails else "another writer"):
        da.from_array(-A).map_blocks(overtaken, meta=A[:0, :0]).to_zarr(tmp_path / "a")
    equal(zarr.open_array(tmp_path / "a")[...], A)
    assert sorted(os.listdir(tmp_path / "a")) == ["c", "zarr.json"]


WRITER = """
import sys, tessera.array as da
url, number = sys.argv[1], int(sys.argv[2])
print(flush=True)
sys.stdin.read()
for i in range(number, 24, 2):
    da.full(3, i).to_zarr(url, f"g/{i}")
    da.full((1, 5), i + 1).to_zarr(url, "rows", region=slice(i, i + 1))
"""


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "settings", [{"zarr_format": 2, "chunks": (24, 3)}, {"chunks": 2, "shards": 24}]
)
def test_two_processes_share_a_group_and_a_chunk(place, settings):
    url, folder = place
    da.zeros((24, 5), dtype=int).to_zarr(url, "rows", **settings)
    da.consolidate_zarr(folder)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    writers = [subprocess.Popen([sys.executable, "-c", WRITER, url, n], **pipes) for n in "01"]
    for writer in writers:
        writer.stdout.readline()
    for writer in writers:
        writer.stdin.close()
        writer.stdout.close()
    assert [writer.wait(PATIENCE) for writer in writers] == [0, 0]
    group = zarr.open_consolidated(folder)
    assert sorted(map(int, group["g"])) == list(range(24))
    equal(group["rows"][...], np.arange(1, 25).repeat(5).reshape(24, 5))


@pytest.mark.parametrize("code", [412, 501])
def test_a_server_without_conditional_writes_is_written(server, capfd, code):  # noqa: F811
    server.code_of_conditions = code
    da.to_zarr(A, url := f"s3://b{code}", "g/a", chunks=3)
    da.to_zarr(A, url, "g/a", append_axis=0)
    equal(zarr.open_consolidated(server.root / f"b{code}")["g/a"][...], np.vstack([A, A]))
    assert f"{url} does not honour If-Match" in capfd.readouterr().err


@pytest.mark.parametrize("ignored", [None, "If-Match", "If-None-Match"])
def test_a_server_that_ignores_a_condition_is_reported(server, capfd, ignored):  # noqa: F811
    def hook(request):
        if ignored:
            del request.headers[ignored]

    bucket = f"b{os.urandom(4).hex()}"  # a process reports each bucket once
    zarr.create_array(server.root / bucket, shape=(8,), chunks=(8,), dtype=int)
    server.hook = hook
    for start in range(0, 8, 2):
        da.arange(start, start + 2).to_zarr(f"s3://{bucket}", region=slice(start, start + 2))
    equal(zarr.open_array(server.root / bucket)[...], np.arange(8))
    assert capfd.readouterr().err.count(f"s3://{bucket} does not honour") == bool(ignored)
    puts = sum("Content-MD5" in headers for _, headers in server.log)
    assert puts == 4 + 5 + (ignored != "If-Match")  # the first four are the records


def test_appends_of_threads_take_turns(place):
    url, folder = place
    da.to_zarr(np.arange(0), url, "a", chunks=4)
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda i: da.full(3, i).to_zarr(url, "a", append_axis=0), range(1, 10)))
    equal(np.sort(zarr.open_array(folder / "a")[...]), np.arange(1, 10).repeat(3))


def test_an_append_during_another_is_refused(tmp_path):
    def intrude(block):
        code = "import sys, tessera.array as da; da.ones(2).to_zarr(sys.argv[1], append_axis=0)"
        told = subprocess.run(
            [sys.executable, "-c", code, tmp_path], capture_output=True, check=False
        )
        assert b"another writer" in told.stderr
        zarr.open_array(tmp_path).attrs["seen"] = True
        return block

    da.arange(3.0).to_zarr(tmp_path, attributes={"last": 1, "unit": "m"})
    more = da.arange(3.0, 5).map_blocks(intrude, meta=np.empty(0))
    more.to_zarr(tmp_path, append_axis=0, attributes={"last": 2})
    z = zarr.open_array(tmp_path)
    equal(z[...], np.arange(5.0))
    assert dict(z.attrs) == {"last": 2, "unit": "m", "seen": True}
    with pytest.warns(UserWarning, match="'chunks' has no effect"):
        da.ones(1).to_zarr(tmp_path, append_axis=0, chunks=7)


def test_a_child_process_leaves_the_write_of_its_parent_alone(tmp_path):
    def fork(block):
        if (pid := os.fork()) == 0:
            os._exit(0)
        os.waitpid(pid, 0)
        return block

    da.from_array(A, 5).map_blocks(fork, meta=A[:0, :0]).to_zarr(tmp_path)
    equal(zarr.open_array(tmp_path)[...], A)


def test_a_region_at_the_end_keeps_what_is_appended_meanwhile(tmp_path):
    def append(block):
        da.to_zarr(np.array([6, 7]), tmp_path, append_axis=0)
        return block

    da.arange(6).to_zarr(tmp_path, chunks=4)
    x = da.full(2, -1).map_blocks(append, meta=np.empty(0, int))
    x.to_zarr(tmp_path, region=slice(4, 6))
    equal(zarr.open_array(tmp_path)[...], [0, 1, 2, 3, -1, -1, 6, 7])


@pytest.mark.parametrize(
    "fields", [{"data_type": "float32"}, {"fill_value": 1}, {"shape": [9, 12]}]
)
def test_a_document_that_changed_after_opening_is_noticed(place, fields):
    url, folder = place
    da.to_zarr(A, url, "a", chunks=5)
    x = da.from_zarr(url, "a")
    z = zarr.open_array(folder / "a")
    z.append(A)
    z.attrs["n"] = 1
    equal(x, A)
    equal(da.from_zarr(url, "a"), np.vstack([A, A]))
    edit(folder / "a/zarr.json", **fields)
    with pytest.raises(ValueError, match="has changed since it was opened"):
        x.compute()


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("changed", [{"scale_factor": 0.25}, {"add_offset": 1}])
def test_an_array_that_was_packed_anew_is_not_decoded_as_before(place, version, changed):
    url, folder = place
    packed = {"scale_factor": 0.5}
    z = zarr.create_array(folder / "a", data=A.astype("i2"), attributes=packed, zarr_format=version)
    x = da.from_zarr(url, "a", decode_cf=True)
    z.attrs["history"] = "labelled"
    equal(x, A.astype("i2") * 0.5)
    z.attrs.update(changed)
    with pytest.raises(ValueError, match="has changed since it was opened"):
        x.compute()


def test_stale_consolidated_metadata_does_not_reinterpret_bytes(server):  # noqa: F811
    da.to_zarr(A, "s3://b", "a")
    zarr.create_array(server.root / "b/a", data=A.astype("f4"), overwrite=True)
    with pytest.raises(ValueError, match="consolidated metadata is out of date"):
        da.open_store("s3://b")["a"].array().compute()


def test_storage_options_belong_to_their_call(server, tmp_path):  # noqa: F811
    with Server(tmp_path / "other") as other:
        other.keys = "KEY", "made-up", None
        there = {"endpoint_url": other.url, "key": "KEY", "secret": "made-up"}
        x = da.from_zarr("s3://plain")
        (-x).to_zarr("s3://plain", storage_options=there)
        y = da.from_zarr("s3://plain", storage_options=there)
        equal(x - y + da.from_zarr("s3://plain"), 3 * A)
        (2 * x).to_zarr("s3://plain", storage_options=there, region=())
    equal(zarr.open_array(other.root / "plain")[...], 2 * A)
    equal(zarr.open_array(server.root / "plain")[...], A)


def test_workers_do_not_use_another_endpoint_than_the_call_names(server, tmp_path):  # noqa: F811
    with Server(tmp_path / "other") as other, Daemons(tmp_path) as daemons:
        daemons.environment |= {"AWS_ENDPOINT_URL": server.url}
        daemons.scheduler()
        daemons.worker("--allow-url", "s3://plain")
        with Client(daemons.file, timeout=PATIENCE):
            with pytest.raises(PermissionError, match="AWS_ENDPOINT_URL"):
                da.to_zarr(-A, "s3://plain", storage_options={"endpoint_url": other.url})
            assert server.asked() == []
            options = {"endpoint_url": f"{server.url}/", "key": "KEY", "secret": "made-up"}
            with pytest.warns(UserWarning, match="not sent to a cluster"):
                x = da.from_zarr("s3://plain", storage_options=options)
            (-x).to_zarr("s3://plain", overwrite=True)
    equal(zarr.open_array(server.root / "plain")[...], -A)


def test_a_chained_address_is_no_local_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    da.to_zarr(A, "simplecache::memory://b/a")
    equal(zarr.open_array("memory://b/a")[...], A)
    assert os.listdir() == []


def test_damaged_consolidated_metadata_is_made_anew(tmp_path):
    da.to_zarr(A, tmp_path, "a", zarr_format=2, chunk_key_encoding={"name": "v2", "separator": "/"})
    (tmp_path / ".zmetadata").write_text("{")
    da.consolidate_zarr(tmp_path)
    equal(zarr.open_consolidated(tmp_path)["a"][...], A)
    assert (tmp_path / "a/0/0").is_file()


@pytest.mark.parametrize("kind", ["numpy", "zarr"])
def test_tasks_that_give_their_target_write_in_this_process(tmp_path, kind):
    # The region covers only a part of each stored chunk, so its writes have to take turns.
    stored = zarr.create_array(tmp_path, shape=(5, 7), chunks=(3, 6), dtype=float)
    target = stored if kind == "zarr" else np.zeros((5, 7))
    options = {"compute": False, "return_stored": True, "load_stored": False}
    written = da.store(da.ones((1, 7), chunks=3), target, regions=np.s_[4:5, :], **options)
    tessera.compute(list(written.to_delayed().flat), scheduler="processes")
    np.testing.assert_array_equal(target[:], np.outer(np.arange(5) == 4, np.ones(7)))


def change_consolidated(folder, change):
    """Change the attributes of the array `g/v` in the consolidated metadata alone."""
    is_old = (folder / ".zmetadata").exists()
    document = json.loads((path := folder / (".zmetadata" if is_old else "zarr.json")).read_text())
    if is_old:
        change(document["metadata"]["g/v/.zattrs"])
    else:
        change(document["consolidated_metadata"]["metadata"]["g/v"]["attributes"])
    path.write_text(json.dumps(document))


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("more", [{"scale_factor": 0.5}, {"missing_value": 3}])
def test_an_attribute_may_be_only_in_the_consolidated_metadata(place, version, more):
    location, folder = place
    data = xr.Dataset({"v": ("t", np.arange(6))})
    data.to_zarr(folder, group="g", zarr_format=version, consolidated=True)
    change_consolidated(folder, lambda attributes: attributes.update(more))
    options = {"group": "g", "consolidated": True}
    expected = xr.open_zarr(folder, chunks=None, **options).v.values
    assert expected.dtype.kind != "i"
    options |= {"storage_options": {"anon": True}} if location.startswith("s3") else {}
    found = xr.open_zarr(location, chunked_array_type="tessera", chunks={}, **options).v
    for document in (folder / "g/v").glob("*[ny]"):  # so that tasks have to look at it
        document.touch()
    np.testing.assert_array_equal(found.values, expected)
    data.to_zarr(folder, group="g", zarr_format=version, consolidated=True, mode="w")
    with pytest.raises(ValueError, match="has changed since it was opened"):
        found.compute()
