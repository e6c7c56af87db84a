# SPDX-License-Identifier: Apache-2.0
"""Rectilinear chunk grids of Zarr 3."""

import json
import shutil
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import tessera.array as da
import xarray
import zarr
from calling import LOCAL
from cuts import ALL_DTYPES, cases, cut, elements, same
from rectilinear import BYTES, HAS_ZARR, axes_of, document_of, grid, read, write
from tessera._util import mode
from tessera.array._ops.io.destination import Destination
from tessera.distributed import Client
from test_resume import budget, contents, done_in, in_a_room  # noqa: F401
from test_servers import server  # noqa: F401
from test_store_program import run
from test_zarr import A, edit, equal, some_key

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
AXES = [[1, [2, 2], 7, 50], 8]
CHUNKS = ((1, 2, 2, 5), (8, 4))


def codec(name, **configuration):
    return {"name": name, "configuration": configuration}


def shards(inner, location="end"):
    index = {"index_codecs": [BYTES, {"name": "crc32c"}], "index_location": location}
    return [codec("sharding_indexed", chunk_shape=inner, codecs=[BYTES], **index)]


def some_axis(rng, length, unit):
    if rng.random() < 0.2:
        return unit * int(rng.integers(1, 5))
    items = []
    while length > 0 or not items or rng.random() < 0.2:
        size, count = unit * int(rng.integers(1, 5)), int(rng.integers(1, 3))
        items += [[size, count]] if rng.random() < 0.5 else [size] * count
        length -= size * count
    return items


def some_region(rng, shape):
    return tuple(slice(*sorted(rng.integers(0, size + 1, 2).tolist())) for size in shape)


def test_any_grid_is_read_sliced_changed_and_extended(rounds):
    for number, (rng, a, x) in enumerate(cases(rounds(6 * len(ALL_DTYPES)), ndim=(1, 3))):
        path, is_sharded = str(number), number % 3 == 0
        inner = rng.integers(1, 3 if is_sharded else 2, a.ndim).tolist()
        axes = [some_axis(rng, *pair) for pair in zip(a.shape, inner, strict=True)]
        write(path, a, axes, shards(inner) if is_sharded else [BYTES])
        for chunks in None, "auto", -1, x.chunks:
            key = some_key(rng, a.shape)
            same(da.from_zarr(path, chunks=chunks), a)
            same(da.from_zarr(path, chunks=chunks)[key], a[key])

        region, axis, changed = some_region(rng, a.shape), number % a.ndim, a.copy()
        changed[region] = elements(rng, a[region].shape, a.dtype)
        cut(rng, changed[region]).to_zarr(path, region=region)
        x.to_zarr(path, append_axis=axis)
        equal(read(path), np.concatenate([changed, a], axis))


BLOSC = codec("blosc", cname="lz4", clevel=5, shuffle="shuffle", typesize=4, blocksize=0)
CODECS = [
    [BYTES, BLOSC],
    shards([100, 350], "start"),
    [codec("transpose", order=[1, 0]), codec("bytes", endian="big"), {"name": "crc32c"}],
    [codec("numcodecs.delta", dtype="<i4"), BYTES, codec("zstd", level=1, checksum=True)],
    [BYTES, codec("numcodecs.shuffle", elementsize=4), codec("gzip", level=1)],
]


@pytest.mark.parametrize("codecs", CODECS)
def test_codecs_take_each_object_at_its_own_size(codecs):
    a = np.arange(900 * 700, dtype="i4").reshape(900, 700)
    write("a", a, [[100, 500, 400], 700], codecs)
    same(da.from_zarr("a", chunks=-1), a)
    same(da.from_zarr("a", chunks=-1)[590:850:3], a[590:850:3])
    a[50:650] *= -1
    da.to_zarr(a[50:650], "a", region=slice(50, 650))
    equal(read("a"), a)


def test_the_array_and_its_entry_have_the_stored_chunks():
    write("a", A, AXES)
    write("s", A, AXES, shards([1, 4]))
    assert da.from_zarr("a").chunks == da.open_store("s").array().chunks == CHUNKS
    inner = da.from_array(A, (1, 4)).chunks  # Dask has the chunks inside of shards
    assert da.from_zarr("s").chunks == (inner if mode.is_dask else CHUNKS)
    assert da.from_zarr("a", chunks="auto").numblocks == (1, 1)
    assert (da.open_store("a").chunks, da.open_store("a").shards) == ((CHUNKS[0], 8), None)
    assert (da.open_store("s").chunks, da.open_store("s").shards) == ((1, 4), (CHUNKS[0], 8))


def test_edges_beyond_the_shape_cost_nothing():
    write("a", A, AXES)
    edit(Path("a/zarr.json"), chunk_grid=grid([[1, 2, 2, 7, [2**40, 1000]], 8]))
    same(da.from_zarr("a"), A)


def test_only_lists_ask_for_a_rectilinear_grid():
    x = da.from_array(A, CHUNKS)
    x.to_zarr("regular")
    x.to_zarr("a", chunks=x.chunks)
    x.to_zarr("s", chunks=(2, 3), shards=([2, 4, 4], 6))
    x[:0].to_zarr("grown", chunks=([3, 4], -1))
    x.to_zarr("grown", append_axis=0)
    assert zarr.open_array("regular").chunks == (5, 8)
    expected = {"a": [[1, [2, 2], 5], [8, 4]], "s": [[2, [4, 2]], 6], "grown": [[3, 4, 3], 12]}
    for path, axes in expected.items():
        assert document_of(path)["chunk_grid"] == grid(axes)
        equal(read(path), A)


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"chunks": ([4, 7], 3)}, "add up to 11"),
        ({"chunks": ([4, 0, 6], 3)}, "axis 0 must be positive"),
        ({"chunks": CHUNKS, "zarr_format": 2}, "format 3"),
        ({"chunks": CHUNKS, "shards": -1}, "sizes of the shards"),
        ({"chunks": 2, "shards": CHUNKS}, "multiples"),
    ],
)
def test_an_impossible_grid_is_not_created(settings, words):
    with pytest.raises(ValueError, match=words):
        da.to_zarr(A, "a", **settings)
    assert not Path("a").exists()


INVALID = [], 0, [0, 10], [[5, 0], 10], [[5, 2, 1]], ["10"], [[2**40, 2**40]]


@pytest.mark.parametrize(
    ("axes", "words"),
    [
        *[([axis, 4], "invalid size or count on axis 0") for axis in INVALID],
        ([[10]], "one item for each axis"),
        ([[4, 4], 4], "covers 8 of the 10"),
        ([[[2, 2**40]], 4], "at most 4194303 sizes"),
        ([[3, 8], 4], "a shard of 3"),
    ],
)
def test_a_damaged_grid_is_refused(axes, words):
    write("a", A, AXES)
    edit(Path("a/zarr.json"), chunk_grid=grid(axes), codecs=shards([2, 2]))
    with pytest.raises(RuntimeError if "at most" in words else ValueError, match=words):
        da.from_zarr("a")


@pytest.mark.parametrize("other", ["0", "3"])
def test_a_chunk_of_another_size_is_damage(other):
    write("a", A, AXES)
    shutil.copy(f"a/c/{other}/0", "a/c/1/0")
    with pytest.raises(ValueError, match="c/1/0"):
        da.from_zarr("a", chunks=-1).compute()


def test_an_append_keeps_open_arrays_valid_and_another_grid_does_not():
    write("a", A, [[2, 3, 5], 8])
    x = da.from_zarr("a")
    for rows in 5, 10:
        da.to_zarr(A[:rows], "a", append_axis=0)
    assert axes_of("a") == [[2, 3, [5, 2], 10], 8]
    same(x, A)
    with pytest.raises(RuntimeError, match=r"single chunk.*2 GiB"):
        da.zeros((2**27, 12), dtype="i4").to_zarr("a", append_axis=0)
    edit(Path("a/zarr.json"), chunk_grid=grid([[3, 2, 5, 5, 10], 8]))
    with pytest.raises(ValueError, match="has changed"):
        x[5:].compute()


@pytest.mark.parametrize("codecs", [[BYTES], shards([1, 4])])
@pytest.mark.parametrize(("lost", "rows"), [(10, 3), (3, 10)])
def test_an_append_replaces_the_chunks_that_a_failed_one_left(codecs, lost, rows):
    write("a", A, [[4, 8], 8], codecs)
    before = document_of("a")
    da.to_zarr(-A[:lost], "a", append_axis=0)
    edit(Path("a/zarr.json"), **before)
    da.to_zarr(A[:rows], "a", append_axis=0)
    equal(read("a"), np.vstack([A, A[:rows]]))


@pytest.mark.usefixtures("untranslated")
@pytest.mark.parametrize("way", [{"chunks": CHUNKS}, {"region": slice(10, 20)}, {"append_axis": 0}])
def test_a_resumed_write_computes_only_the_missing_chunks(budget, way):
    def save(path):
        budget.on(da.from_array(A, CHUNKS)).to_zarr(path, resume=True, **way)

    for path in "resumed", "whole":
        if "region" in way:
            write(path, np.vstack([A, -A]), [[1, 3, 3, 3, 1, 2, 2, 5], 8])
        elif "append_axis" in way:
            write(path, A, [[1, 3, 3, 3, 1, 2, 2], 8])
    budget.interrupt(lambda: save("resumed"), (3, 1))
    done = {(i % 4, j) for i, j in done_in("resumed")}
    save("resumed")
    assert sorted(budget.calls) == sorted(set(np.ndindex(4, 2)) - done)
    if "append_axis" in way:
        with pytest.raises(ValueError, match="already appended"):
            save("resumed")
    save("whole")
    assert contents("resumed", False) == contents("whole", False)
    equal(read("resumed")[-10:], A)


@pytest.mark.parametrize("settings", [{"chunks": CHUNKS}, {"chunks": (1, 4), "shards": CHUNKS}])
def test_zip_files_and_servers(server, settings):
    for url in "a.zip", f"{server.url}/a":
        da.to_zarr(-A, url, chunks=([1] * 6 + [4], 12))
        da.to_zarr(A, url, overwrite=True, **settings)
        da.to_zarr(A[:3], url, append_axis=0)
        assert da.open_store(url).array().chunks == ((*CHUNKS[0], 3), CHUNKS[1])
        same(da.from_zarr(url, chunks=-1), np.vstack([A, A[:3]]))
    assert not (server.root / "a/c/6/0").exists()
    equal(read(server.root / "a")[:10], A)


@pytest.mark.parametrize("pairs", [3, pytest.param(2**15, marks=pytest.mark.thorough)])
def test_a_table_of_chunks_may_have_such_a_grid(pairs):
    a, sizes = np.arange(4 * pairs, dtype="i4"), [1, 3] * pairs
    a.tofile(data := str(Path("data").resolve()))
    write("a", a[:0], [sizes])
    references = {f"c/{i}": [data, i // 2 * 16 + i % 2 * 4, 4 * n] for i, n in enumerate(sizes)}
    references["zarr.json"] = json.dumps(document_of("a") | {"shape": a.shape})
    Path("a.json").write_text(json.dumps({"version": 1, "refs": references}))
    same(da.from_zarr("a.json", chunks=1001), a)


def test_workers_need_no_pickle():
    write("a", A, AXES)
    with Client(n_workers=2, threads_per_worker=1, allow_pickle=False, **LOCAL):
        (da.from_zarr("a") + 1).to_zarr("b", chunks=(1, 2), shards=CHUNKS)
    equal(read("b"), A + 1)


def test_a_copy_keeps_the_grid():
    write("a", A, AXES, dimension_names=["t", "x"])
    write("s", A, AXES, shards([1, 4]))
    assert "(7, 8) at most (rectilinear)" in run("list a")
    for line, axes in {"a b": AXES, "s c": AXES, "a d --chunks x=5": [AXES[0], 5]}.items():
        run(f"copy {line}")
        assert axes_of(line[2]) == axes
        equal(read(line[2]), A)
    for line in "a e --chunks t=4", "a f --format 2", "s g --shards 4,4":
        run(f"copy {line}")
        equal(zarr.open_array(line[2])[...], A)


def test_xarray_gets_the_stored_chunks():
    da.to_zarr(A, "g", "a", chunks=CHUNKS, dimension_names=["t", "x"])
    opened = xarray.open_dataset("g", engine="tessera", chunks={}, chunked_array_type="tessera")
    assert opened.a.chunks == CHUNKS
    same(opened.a.data, A)


class Target(dict):
    """The attributes by which `store` knows a rectilinear array of zarr-python."""

    store, path, shape, write_chunk_sizes = None, "", A.shape, CHUNKS
    metadata = SimpleNamespace(codecs=(), chunk_grid=SimpleNamespace(chunk_shapes=AXES))

    @property
    def chunks(self):
        raise NotImplementedError


def test_no_two_tasks_of_store_share_a_stored_chunk():
    rng = np.random.default_rng(0)
    numbers = np.arange(8).reshape(4, 2).repeat(CHUNKS[0], 0).repeat(CHUNKS[1], 1)
    for _ in range(60):
        region = (some_region(rng, A.shape)[0], slice(None))
        x = cut(rng, A[region])
        whole, edges = Destination(x, Target(), region, None, None).aligned().divided()
        assert sum(one.x.size for one in [whole, *edges] if one) == x.size
        for number in range(whole.x.npartitions if whole else 0):
            touched = numbers[whole.region.key(whole.part(number))]
            assert np.isin(numbers, touched).sum() == touched.size


def test_a_write_through_zarr_python_warns_if_the_grid_cannot_be_kept():
    with pytest.warns(UserWarning, match="the grid will be regular"):
        da.to_zarr(A, store := {}, chunks=CHUNKS)
    assert zarr.open_array(store).chunks == (5, 8)


if HAS_ZARR:

    @pytest.fixture(params=[{"chunks": CHUNKS}, {"chunks": (1, 4), "shards": CHUNKS}])
    def enabled(request):
        with zarr.config.set({"array.rectilinear_chunks": True}):
            yield request.param

    @pytest.mark.parametrize("is_native", [True, False])
    def test_arrays_of_zarr_python_are_sources_and_targets(enabled, is_native):
        ours, theirs = ("ours", "theirs") if is_native else ({}, {})
        z = zarr.create_array(theirs, shape=A.shape, dtype=A.dtype, **enabled)
        da.store(da.from_array(-A, 3), z, lock=False)
        da.store(da.from_array(A[::2], 1), z, regions=slice(0, None, 2), lock=False)
        da.store(da.from_array(A[1::2], 2), z, regions=slice(1, None, 2))
        same(da.from_zarr(z), A)
        same(da.from_array(z), A)

        da.from_array(A, 3).to_zarr(ours, **enabled)
        da.from_array(A[:5], 2).to_zarr(ours, append_axis=0)
        z.append(A[:5])
        assert zarr.open_array(ours).metadata.chunk_grid == z.metadata.chunk_grid
        equal(zarr.open_array(ours)[...], z[...])

    @pytest.mark.parametrize("engine", ["zarr", "tessera"])
    def test_a_dataset_outlasts_an_append(enabled, engine):
        da.to_zarr(A, "g", "a", dimension_names=["t", "x"], **enabled)
        opened = xarray.open_dataset("g", engine=engine, consolidated=False)
        da.to_zarr(A[:5], "g", "a", append_axis=0)
        same(opened.a.chunk(chunked_array_type="tessera").data, A)
