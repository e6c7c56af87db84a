# SPDX-License-Identifier: Apache-2.0
"""Zarr in directories and zip files, against zarr-python."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
import zipfile

import numcodecs
import numpy as np
import pytest
import tessera.array as da
import zarr
from cuts import ALL_DTYPES, cases, cut, elements, same
from zarr import codecs as v3
from zarr.codecs import numcodecs as borrowed

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
A = np.arange(1, 121, dtype="i4").reshape(10, 12)


def equal(got, want):
    np.testing.assert_array_equal(np.asarray(got), np.asarray(want), strict=True)


def some_grid(rng, shape):
    chunks = tuple(int(rng.integers(size // 3 + 1, size + 3)) for size in shape)
    if rng.random() < 0.4 and shape:
        return {"chunks": chunks, "shards": tuple(int(n * rng.integers(1, 4)) for n in chunks)}
    return {"chunks": chunks, "zarr_format": int(rng.integers(2, 4))}


def some_key(rng, shape):
    def one(size):
        if size and rng.random() < 0.3:
            return int(rng.integers(size))
        return slice(int(rng.integers(size + 1)), None, int(rng.choice([1, 1, 2, 5, -1, -3])))

    return tuple(map(one, shape))


def edit(path, **fields):
    path.write_text(json.dumps(json.loads(path.read_text()) | fields))


def test_every_dtype_and_odd_shape_goes_both_ways(tmp_path):
    for number, (rng, a, x) in enumerate(cases(2 * len(ALL_DTYPES), ndim=(0, 4))):
        ours, theirs, grid = (
            tmp_path / f"o{number}",
            tmp_path / f"t{number}",
            some_grid(rng, a.shape),
        )
        x.to_zarr(ours, **grid)
        equal(zarr.open_array(ours)[...], a)
        zarr.create_array(theirs, data=a, **grid)
        same(da.from_zarr(theirs), a)
        same(da.from_zarr(theirs, chunks=x.chunks), a)
        for _ in range(4):
            key = some_key(rng, a.shape)
            again = some_key(rng, a[key].shape)
            same(da.from_zarr(theirs, chunks=-1)[key][again], a[key][again])


def both_ways(tmp_path, a, **settings):
    """What zarr-python wrote is read as by itself; what is written by its documents it reads alike."""
    z = zarr.create_array(tmp_path / "t", data=a, chunks=(5, 23, 6), **settings)
    want = z[...].astype(a.dtype.newbyteorder("="))
    same(da.from_zarr(z), want)
    z[...] = 0
    da.to_zarr(a.astype(want.dtype), z)
    equal(z[...].astype(want.dtype), want)


def noise(dtype):
    return (np.random.default_rng(0).random((7, 30, 6)) * 100 - 20).clip(0).astype(dtype)


@pytest.mark.parametrize(
    ("dtype", "codec"),
    [
        *[
            ("f4", numcodecs.Blosc(name, 3, i % 4 - 1))
            for i, name in enumerate(numcodecs.blosc.list_compressors())
        ],
        *[
            (">i2", numcodecs.get_codec({"id": name}))
            for name in ("zstd", "gzip", "zlib", "lz4", "bz2")
        ],
        *[
            ("u1", numcodecs.get_codec({"id": name}))
            for name in ("crc32", "crc32c", "adler32", "fletcher32")
        ],
        *[
            (dtype, numcodecs.Shuffle(np.dtype(dtype).itemsize))
            for dtype in ("i2", "f4", ">f8", ">c16")
        ],
        *[(dtype, numcodecs.Delta(dtype)) for dtype in ("u1", ">i4", "f4", "f8")],
        ("f8", numcodecs.LZMA(preset=0)),
        ("f8", numcodecs.Zstd(9, checksum=True)),
        ("f8", numcodecs.CRC32(location="end")),
        ("i8", numcodecs.Delta("i8", "i1")),
        ("f8", numcodecs.FixedScaleOffset(3.1, 7.3, "f8", ">i2")),
        ("f4", numcodecs.FixedScaleOffset(3.1, 7.3, "f4")),
        ("f8", numcodecs.Quantize(2, "f8", "f4")),
        ("f8", numcodecs.AsType("f4", "f8")),
        ("f4", numcodecs.BitRound(5)),
        ("?", numcodecs.PackBits()),
    ],
    ids=str,
)
def test_codecs_of_format_2(tmp_path, dtype, codec):
    both_ways(tmp_path, noise(dtype), zarr_format=2, filters=[codec], compressors=None)


@pytest.mark.parametrize(
    "settings",
    [
        lambda: {
            "zarr_format": 2,
            "order": "F",
            "chunk_key_encoding": {"name": "v2", "separator": "/"},
        },
        lambda: {"compressors": None, "chunk_key_encoding": {"name": "default", "separator": "."}},
        lambda: {
            "compressors": [v3.GzipCodec(), v3.Crc32cCodec()],
            "chunk_key_encoding": {"name": "v2"},
        },
        lambda: {
            "compressors": v3.BloscCodec(shuffle="bitshuffle"),
            "serializer": v3.BytesCodec(endian="big"),
        },
        lambda: {
            "filters": [v3.TransposeCodec(order=(1, 2, 0)), v3.TransposeCodec(order=(0, 2, 1))]
        },
        lambda: {
            "filters": [borrowed.Delta(dtype="i4")],
            "compressors": [borrowed.Shuffle(), borrowed.Zlib()],
        },
        lambda: {"shards": {"shape": (10, 23, 12), "index_location": "start"}},
        lambda: {"shards": (5, 46, 6), "filters": [v3.TransposeCodec(order=(2, 0, 1))]},
    ],
)
def test_orders_keys_and_codecs_of_format_3(tmp_path, settings):
    both_ways(tmp_path, noise("i4"), **settings())


@pytest.mark.parametrize("version", [2, 3])
def test_compressors_by_name_or_list(tmp_path, version):
    own = [numcodecs.Delta("i4"), None] if version == 2 else [v3.BytesCodec(), v3.Crc32cCodec()]
    for codecs in ("zstd", "blosc", "gzip", "zlib", "lz4", "bz2", "lzma", None, own):
        da.to_zarr(A, tmp_path / "a", codecs=codecs, level=1, zarr_format=version, overwrite=True)
        z = zarr.open_array(tmp_path / "a")
        equal(z[...], A)
        assert not isinstance(codecs, str) or codecs in repr(z.compressors).lower()
    assert os.listdir(tmp_path) == ["a"]


@pytest.mark.parametrize("version", [2, 3])
def test_defaults_are_those_of_zarr_python(tmp_path, version):
    for name, shape in enumerate([(5,), (700, 901), (1, 300, 211, 50)]):
        da.zeros(shape, dtype="f4").to_zarr(tmp_path, str(name), chunks="auto", zarr_format=version)
        theirs = zarr.create_array({}, shape=shape, dtype="f4", zarr_format=version)
        ours = zarr.open_array(tmp_path / str(name))
        assert (ours.chunks, ours.compressors, ours.fill_value) == (
            theirs.chunks,
            theirs.compressors,
            0,
        )
        assert ours.nchunks_initialized == 0


@pytest.mark.parametrize("version", [2, 3])
def test_every_fill_value(tmp_path, version):
    fills = {
        "u8": 2**64 - 1,
        "i8": -(2**63),
        "i1": -128,
        "?": True,
        "f2": -np.inf,
        "f4": np.nan,
        "f8": 1e-310,
    }
    for dtype, fill in (fills | {"c8": complex(np.inf, -2.5), "c16": complex(0.1, np.nan)}).items():
        want, settings = np.full(3, fill, dtype), {"fill_value": fill, "zarr_format": version}
        zarr.create_array(tmp_path / dtype, shape=3, dtype=dtype, **settings)
        assert da.from_zarr(tmp_path / dtype).compute().tobytes() == want.tobytes()
        da.to_zarr(want, tmp_path / dtype, overwrite=True, **settings)
        z = zarr.open_array(tmp_path / dtype)
        assert (z.nchunks_initialized, z[...].tobytes()) == (0, want.tobytes())
    with pytest.raises(ValueError, match="0: a chunk is missing"):
        da.from_zarr(tmp_path / "f4", missing_is_error=True).compute()
    document, fill, bits = (
        (".zarray", None, 0) if version == 2 else ("zarr.json", "0x7fc00123", 0x7FC00123)
    )
    edit(tmp_path / "f4" / document, fill_value=fill)
    assert da.from_zarr(tmp_path / "f4").compute().view("u4")[0] == bits


def test_regions_and_appends_that_line_up_with_nothing(tmp_path):
    for number, (rng, a, x) in enumerate(cases(20, ndim=(1, 3))):
        path, want = tmp_path / str(number), a.copy()
        x.to_zarr(path, **some_grid(rng, a.shape))
        for turn in range(3):
            axis = int(rng.integers(a.ndim))
            more = elements(
                rng, (*want.shape[:axis], int(rng.integers(4)), *want.shape[axis + 1 :]), a.dtype
            )
            cut(rng, more).to_zarr(path, append_axis=axis)
            want = np.concatenate([want, more], axis)
            region = tuple(slice(*sorted(rng.integers(0, size + 1, 2))) for size in want.shape)
            want[region] = elements(rng, want[region].shape, a.dtype) if turn != 1 else 0
            cut(rng, want[region]).to_zarr(path, region=region)
        equal(zarr.open_array(path)[...], want)


@pytest.mark.parametrize("how", [{"overwrite": True}, {"region": ()}])
def test_an_array_is_written_over_what_it_is_made_of(tmp_path, how):
    da.to_zarr(A, tmp_path / "a", chunks=1)
    (da.from_zarr(tmp_path / "a")[::-1] + 1).to_zarr(tmp_path / "a", **how)
    same(da.from_zarr(tmp_path / "a"), A[::-1] + 1)
    assert not list(tmp_path.rglob("*.partial"))


@pytest.mark.parametrize("version", [2, 3])
def test_groups_attributes_and_consolidated_metadata(tmp_path, version):
    attributes = {"é": [np.inf, 2**70, -(2**63), 0.1, None], "NaN": 'say "NaN" \\'}
    da.to_zarr(
        A, tmp_path, "g/h/a", zarr_format=version, attributes=attributes, dimension_names="yx"
    )
    da.consolidate_zarr(tmp_path)
    da.to_zarr(A, tmp_path / "g/h/a", append_axis=0)
    da.to_zarr(A, tmp_path, "k/b")
    da.to_zarr(A * 0.5, tmp_path, "k/b", overwrite=True)
    da.to_zarr_group(tmp_path, "g", attributes={"n": np.float32(2)})
    da.to_zarr_group(tmp_path, attributes={"top": 1})
    theirs = zarr.open_consolidated(tmp_path)
    equal(theirs["g/h/a"][...], np.vstack([A, A]))
    equal(theirs["k/b"][...], A * 0.5)
    assert theirs["g/h/a"].attrs["é"] == attributes["é"]
    assert (dict(theirs.attrs), dict(theirs["g"].attrs)) == ({"top": 1}, {"n": 2})
    zarr.create_array(tmp_path, name="text", shape=2, dtype=str, zarr_format=version)
    (tmp_path / "README").touch()
    ours = da.open_store(tmp_path)
    assert list(ours) == ["g", "k", "text"] and "no dtype" in ours["text"].refusal
    assert (ours["g"]["h/a"].attrs, ours["g/h/a"].dimensions) == (attributes, ("y", "x"))


@pytest.mark.parametrize("method", [zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED])
def test_zip_files(tmp_path, method):
    path = tmp_path / "s.zip"
    with zarr.storage.ZipStore(path, mode="w", compression=method) as store:
        zarr.create_array(store, name="g/a", data=A, chunks=(2, 5), shards=(4, 10)).attrs["n"] = 1
    assert da.open_store(path, "g/a").attrs == {"n": 1} and list(da.open_store(path, "g")) == ["a"]
    (da.from_zarr(path, "g/a") * 2).to_zarr(path, "b")
    da.to_zarr(A, path, "g/a", append_axis=1)
    with zarr.storage.ZipStore(path) as store:
        equal(zarr.open_group(store, mode="r")["g/a"][...], np.hstack([A, A]))
    same(da.from_zarr(path, "b"), A * 2)
    with zipfile.ZipFile(path, "a") as archive:
        assert archive.testzip() is None
        archive.writestr("../outside", "")
    with pytest.raises(ValueError, match="leads out"):
        da.to_zarr(A, path, "c")
    assert os.listdir(tmp_path) == ["s.zip"]


@pytest.mark.parametrize("codecs", ["zstd", "blosc", "gzip", "lz4", "bz2", "lzma", None])
@pytest.mark.parametrize("grid", [{"chunks": 4}, {"chunks": 2, "shards": 4}])
def test_a_damaged_chunk_is_an_error_with_its_key(tmp_path, codecs, grid):
    da.to_zarr(A, tmp_path, codecs=codecs, level=1, **grid)
    good = (tmp_path / "c/1/2").read_bytes()
    for bad in (b"", good[:-3], b"\xff" * 9999):
        (tmp_path / "c/1/2").write_bytes(bad)
        with pytest.raises(ValueError, match="c/1/2: damaged"):
            da.from_zarr(tmp_path, salvage=True).compute()  # the failed region has left a record
        with pytest.raises(ValueError, match="c/1/2: damaged"):
            da.to_zarr(A[:1, :1], tmp_path, region=np.s_[4:5, 8:9])
    same(da.from_zarr(tmp_path, chunks=-1)[:4], A[:4])


@pytest.mark.filterwarnings("ignore:Numcodecs codecs")
@pytest.mark.parametrize("zarr_format", [2, 3])
@pytest.mark.parametrize("name", ["zstd", "blosc", "gzip", "zlib", "lz4", "bz2", "lzma"])
def test_a_codec_given_by_name_is_written_in_full(tmp_path, name, zarr_format):
    da.to_zarr(A, tmp_path / "named", codecs=name, level=2, zarr_format=zarr_format)
    expected = zarr.open_array(tmp_path / "named").metadata
    listed = [name] if zarr_format == 2 else ["bytes", name]
    for way, value in {"compressor": name, "compressors": [name], "codecs": listed}.items():
        da.to_zarr(A, tmp_path / way, level=2, zarr_format=zarr_format, **{way: value})
        stored = zarr.open_array(tmp_path / way)
        assert stored.metadata == expected
        same(da.from_zarr(tmp_path / way), stored[:])
        same(da.from_zarr(tmp_path / way), A)


def test_a_checksum_given_by_name_and_a_misspelt_setting(tmp_path):
    da.to_zarr(A, tmp_path / "a", compressors=["gzip", "crc32c"])
    stored = zarr.open_array(tmp_path / "a")
    assert [one.to_dict()["name"] for one in stored.compressors] == ["gzip", "crc32c"]
    np.testing.assert_array_equal(stored[:], A)
    with pytest.raises(TypeError, match="to_zarr: unexpected keyword argument 'compresor'"):
        da.to_zarr(A, tmp_path / "b", compresor="zstd")


def test_what_is_gone_is_not_taken_for_fill(tmp_path):
    x = da.to_zarr(A, tmp_path / "a", return_stored=True)
    shutil.rmtree(tmp_path / "a/c/0")
    (tmp_path / "a/c/0").symlink_to(tmp_path / "unmounted")
    with pytest.raises(OSError, match="c/0/0: a symbolic link is broken"):
        x.compute()
    shutil.rmtree(tmp_path / "a")
    with pytest.raises(OSError, match="No such file"):
        x.compute()


def regular(*sizes):
    return {"chunk_grid": {"name": "regular", "configuration": {"chunk_shape": sizes}}}


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"novel": {}}, "field 'novel'"),
        ({"codecs": ["bytes", "zfp"]}, "codec 'zfp'"),
        ({"codecs": ["zstd", "bytes"]}, "'zstd' is not supported at this position"),
        ({"codecs": ["bytes", {"name": "zstd", "configuration": {"dict": 1}}]}, "'dict'"),
        ({"codecs": []}, "'bytes' is missing"),
        ({"storage_transformers": [{"name": "mix"}]}, "'mix'"),
        ({"chunk_grid": {"name": "rectilinear"}}, "'rectilinear'"),
        ({"data_type": "r24"}, "'r24'"),
        ({"fill_value": 2**31}, "'fill_value' is not a valid int32"),
        ({"shape": [-1, 2]}, "'shape'"),
        ({"shape": [1] * 17}, "16 axes"),
        ({"zarr_format": 4}, "'zarr_format'"),
        (regular(0, 1), "chunks of 0"),
        (regular(2**40, 2**40), "2 GiB"),
    ],
)
def test_what_is_not_known_is_refused_by_name(tmp_path, fields, words):
    da.to_zarr(A, tmp_path)
    edit(tmp_path / "zarr.json", harmless={"must_understand": False})
    same(da.from_zarr(tmp_path), A)
    edit(tmp_path / "zarr.json", **fields)
    with pytest.raises((ValueError, TypeError, RuntimeError), match=words):
        da.from_zarr(tmp_path)


@pytest.mark.parametrize(
    ("a", "name", "options", "words"),
    [
        (A, "g/a", {}, "an array '/g/a' already exists; to replace it, pass overwrite=True"),
        (A, "g", {"overwrite": True}, "a group '/g' already"),
        (A, "g/a/b", {}, "not a group"),
        (A, "b", {"zarr_format": 2}, "not a group of format 2"),
        (A, "../b", {}, "not a valid name"),
        (A, "b", {"append_axis": 0}, "no array"),
        (A, "g/a", {"append_axis": 2}, "no axis 2"),
        (A.T, "g/a", {"append_axis": 0}, "does not fit"),
        (A / 2, "g/a", {"append_axis": 0}, "does not hold"),
        (A, "g/a", {"region": np.s_[1:]}, "the region .* must have the shape"),
        (A, "b", {"chunks": 3, "shards": 4}, "multiple"),
        (A, "b", {"codecs": "rar"}, "no compressor 'rar'"),
        (A, "g/a", {"codecs": "gzip", "level": 50, "overwrite": True}, "from 0 to 9"),
    ],
)
def test_a_write_that_fails_changes_nothing(tmp_path, a, name, options, words):
    da.to_zarr(A, tmp_path / "s", "g/a")
    before = sorted(tmp_path.rglob("*"))
    with pytest.raises((ValueError, TypeError), match=words):
        da.to_zarr(a, tmp_path / "s", name, **options)
    assert sorted(tmp_path.rglob("*")) == before
    same(da.from_zarr(tmp_path / "s", "g/a"), A)


WRITER = """
import sys, tessera.array as da
for n in range(1, 3000):
    x = da.full((6, 9000), n, chunks=(5, 1000))
    x.to_zarr(sys.argv[1], "a", overwrite=True, chunks=(4, -1), codecs=None)
    x.to_zarr(sys.argv[1], "a", append_axis=0)
    (-x[:4]).to_zarr(sys.argv[1], "a", region=slice(4, 8))
    print(flush=True)
sys.stdin.read()
"""


def test_a_writer_that_is_killed_at_any_moment_leaves_whole_chunks(tmp_path):
    """One that is stopped has left just what one that is killed would."""
    words = [sys.executable, "-c", WRITER, tmp_path]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        try:
            assert writer.stdout.readline()
            for turn in range(60):
                time.sleep(turn % 7 / 3000)
                os.kill(writer.pid, signal.SIGSTOP)
                os.waitpid(writer.pid, os.WUNTRACED)
                # Where directories cannot be exchanged there is a moment without the array.
                if "a" in da.open_store(tmp_path):
                    a = zarr.open_array(tmp_path / "a", mode="r")[...]
                    assert len(a) in (6, 12) and (abs(a) == a[0, 0]).all() and a[0, 0] > 0
                    assert (a[4:8] == a[4, 0]).all()
                os.kill(writer.pid, signal.SIGCONT)
        finally:
            writer.kill()


def test_settings_may_come_in_the_forms_of_any_release_of_dask(tmp_path):
    x, path = da.arange(6, chunks=3), tmp_path / "a.zarr"
    settings = {"name": "x", "chunks": (2,), "shape": (6,), "overwrite": True}
    for _ in range(2):
        da.to_zarr(x, path, zarr_array_kwargs=settings, zarr_read_kwargs={"mode": "a"})
    assert da.from_zarr(path, "x").chunks == ((2, 2, 2),) and len(settings) == 4
    da.to_zarr(x.reshape(2, 3), tmp_path / "b.zarr", dimension_separator="/")
    assert (tmp_path / "b.zarr" / "0" / "0").is_file()
    for wrong, words in [
        ({"zarr_read_kwargs": {"mode": "r"}}, "read-only"),
        ({"component": "y", "name": "z"}, "component and name"),
        ({"component": "y", "shape": (7,)}, "shape"),
    ]:
        with pytest.raises(ValueError, match=words):
            da.to_zarr(x, path, **wrong)
