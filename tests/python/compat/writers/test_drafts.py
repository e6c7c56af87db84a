# SPDX-License-Identifier: Apache-2.0
"""A file that xarray or h5py writes for Tessera keeps its identity, and survives every failure."""

import errno
import itertools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

import h5py
import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from counting import bytes_moved
from daemons import PATIENCE
from tessera.array._ops.io.drafting import draft_names, working_copy
from test_store_program import in_a_room  # noqa: F401
from test_xarray_to_netcdf import ENGINES, WRITERS, failing_while, lazy

OLD = xr.Dataset({"old": ("x", np.arange(12.0))})
NEW = xr.Dataset({"new": ("x", np.arange(12.0) ** 2)})
PATH = pathlib.Path("a.nc")


@WRITERS
@pytest.mark.sample(8)
@pytest.mark.parametrize("mode", ["w", "a"])
@pytest.mark.parametrize("compute", [True, False])
def test_an_open_temporary_file_gets_the_contents(how, mode, compute):
    with tempfile.NamedTemporaryFile(dir=".") as file:
        OLD.to_netcdf(file.name, **how)
        tessera.compute(lazy(NEW).to_netcdf(file.name, mode, compute=compute, **how))
        PATH.write_bytes(file.read())
    xr.testing.assert_identical(xr.load_dataset(PATH), NEW if mode == "w" else OLD.merge(NEW))
    assert os.listdir() == [PATH.name]


@pytest.mark.parametrize("mode", ["w", "a"])
@pytest.mark.parametrize("is_linked", [True, False])
def test_owner_attributes_and_links_are_kept(mode, is_linked):
    OLD.to_netcdf(PATH)
    owner = (1234, 5678) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    os.chown(PATH, *owner)
    os.setxattr(PATH, "user.project", b"tides")
    (os.link if is_linked else os.symlink)(PATH, "link.nc")
    before = PATH.read_bytes()
    with pytest.raises(ZeroDivisionError):
        xr.Dataset({"new": ("x", failing_while("broken"))}).to_netcdf(PATH, mode)
    assert PATH.read_bytes() == before
    lazy(NEW).to_netcdf(PATH, mode)
    assert (PATH.stat().st_uid, PATH.stat().st_gid) == owner
    assert os.getxattr(PATH, "user.project") == b"tides"
    assert xr.load_dataset("link.nc").new.equals(NEW.new)


WITH_MOUNTS = """
import gc, os, pathlib, tempfile, numpy as np, pytest, tessera, tessera.array as da, xarray as xr

def ones(name, count):
    return xr.Dataset({name: (f"{name}_x", da.ones(count, chunks=30_000))})

for mode, name in ("w", "a"), ("a", "b"):
    ones(name, 5).to_netcdf("mounted.nc", mode)
assert xr.load_dataset("host.nc").sum().to_array().values.tolist() == [5, 5]

path = pathlib.Path("small/a.nc")
for tempfile.tempdir in os.getcwd(), os.path.abspath("small"):
    for how in {"engine": "netcdf4"}, {"engine": "h5netcdf"}, {"format": "NETCDF3_64BIT"}:
        ones("old", 100).to_netcdf(path, **how)
        before = path.read_bytes()
        for mode in "aw":
            with pytest.raises((OSError, RuntimeError)):
                ones("new", 300_000).to_netcdf(path, mode, **how)
            assert path.read_bytes() == before and os.listdir("small") == ["a.nc"], (how, mode)
        with pytest.raises((OSError, RuntimeError)):
            ones("new", 300_000).to_netcdf(path, "a", compute=False, **how).compute()
        ones("fits", 90_000).to_netcdf(path, "a", **how)  # which the disk cannot hold twice
        with xr.open_dataset(path) as found:  # the deferred write has left "new" unfinished
            assert found.old.sum() + found.fits.sum() == 90_100
    ones("old", 100).to_netcdf(path)
    before = path.read_bytes()
    with pytest.raises((OSError, RuntimeError)):
        da.ones(300_000, chunks=30_000).to_hdf5(path, "new", chunks=None)
    assert path.read_bytes() == before

tempfile.tempdir = os.getcwd()
ones("old", 80_000).to_netcdf(path)
waiting = ones("late", 80_000).to_netcdf(path, compute=False)  # its draft is on the other disk
path.unlink()
ones("new", 100).to_netcdf(path)
assert xr.load_dataset(path).new.sum() == 100 and os.listdir("small") == ["a.nc"]

del waiting
gc.collect()  # a draft keeps its directory for as long as a traceback refers to it
tempfile.tempdir = os.path.abspath("small")
for how in {}, {"format": "NETCDF3_64BIT"}:
    path.unlink()
    ones("old", 80_000).to_netcdf(path, **how)
    before = path.read_bytes()
    for mode in "wa":
        with pytest.raises((OSError, RuntimeError)):
            (2 * ones("old", 80_000)).to_netcdf(path, mode, **how)
        assert path.read_bytes() == before
    with xr.open_dataset(path, chunks=9000, chunked_array_type="tessera") as own:
        with pytest.raises(OSError, match="No space"):
            (own + 1).to_netcdf(path, "a", **how)
    assert path.read_bytes() == before and os.listdir("small") == ["a.nc"]
"""


def test_a_mounted_file_and_a_full_disk():
    script = """mkdir -p small; mount -t tmpfs -o size=1m none small
        touch host.nc mounted.nc; mount --bind host.nc mounted.nc; exec "$@" """
    private = ["unshare", "--map-root-user", "--mount", "sh", "-ec", script, "sh"]
    if subprocess.run([*private, "true"], check=False).returncode:
        pytest.skip("this system has no private mount namespaces")
    subprocess.run([*private, sys.executable, "-c", WITH_MOUNTS], check=True, timeout=PATIENCE)


def test_an_append_is_undone_whichever_write_fails(monkeypatch):
    OLD.to_netcdf(PATH)
    before, write = PATH.read_bytes(), os.pwrite

    def fail_once(file, data, offset):
        if next(countdown) == 0:
            write(file, data[:100], offset)
            raise OSError(errno.ENOSPC, "no space")
        return write(file, data, offset)

    monkeypatch.setattr(working_copy, "BLOCK_BYTES", 2048)
    monkeypatch.setattr(os, "pwrite", fail_once)
    for failures in range(100):
        countdown = itertools.count(failures, -1)
        try:
            lazy(NEW.assign(old=-OLD.old)).to_netcdf(PATH, "a")
            break
        except OSError as error:
            assert PATH.read_bytes() == before and "a.nc" in str(error)
    assert failures > 6
    xr.testing.assert_identical(xr.load_dataset(PATH), NEW.assign(old=-OLD.old))


@ENGINES
@pytest.mark.usefixtures("anywhere")
@pytest.mark.parametrize("encoding", [{}, {"chunksizes": (7001,)}, {"zlib": True}])
def test_an_append_copies_only_the_variables_that_it_writes(monkeypatch, engine, encoding):
    noise = np.random.default_rng(0).random(100_000)
    old = xr.Dataset(
        {"large": ("y", noise, {}, encoding), "small": ("z", noise[:9000], {}, encoding)}
    )
    more = NEW.assign(small=old.small * 2)
    for path in PATH, "wanted.nc":
        xr.DataTree.from_dict({"/": old, "g": old}).to_netcdf(path, engine=engine)
    more.to_netcdf("wanted.nc", "a", group="g", engine=engine)
    sizes, write = [], os.pwrite
    monkeypatch.setattr(working_copy, "SPARSE_BYTES_MIN", 0)
    monkeypatch.setattr(os, "pwrite", lambda *args: sizes.append(len(args[1])) or write(*args))
    more.chunk(5000, chunked_array_type="tessera").to_netcdf(PATH, "a", group="g", engine=engine)
    assert 0 < sum(sizes) < noise.nbytes * 0.75
    xr.testing.assert_identical(xr.load_datatree(PATH), xr.load_datatree("wanted.nc"))


@pytest.mark.parametrize(
    ("options", "encoding"),
    [
        ({"engine": "netcdf4"}, {}),
        ({"engine": "h5netcdf"}, {}),
        ({"engine": "netcdf4"}, {"chunksizes": (9, 7001, 4)}),
        ({"format": "NETCDF3_64BIT"}, {}),
        ({"format": "NETCDF3_64BIT", "unlimited_dims": "t"}, {}),
    ],
)
def test_an_update_does_not_copy_text(monkeypatch, options, encoding):
    text = np.random.default_rng(0).integers(97, 123, (20, 30_000, 4), "u1").view("S4")[..., 0]
    old = OLD.assign(text=(("t", "u"), text))
    old.to_netcdf(PATH, encoding={"text": encoding}, **options)
    sizes, write = [], os.pwrite
    monkeypatch.setattr(os, "pwrite", lambda *args: sizes.append(len(args[1])) or write(*args))
    lazy(-OLD).to_netcdf(PATH, "a", engine=options.get("engine", "netcdf4"))
    assert 0 < sum(sizes) < text.nbytes / 4
    xr.testing.assert_identical(xr.load_dataset(PATH), old.assign(old=-OLD.old))


def netcdf3_file(path, engine):
    noise = np.random.default_rng(0).integers(1, 999, 400_000)
    variables = {
        "fixed": ("y", noise.astype("f8")),
        "odd": ("z", noise[:9001].astype("i2")),
        "maps": (("t", "u"), noise[: 12 * 3001].reshape(12, -1).astype("i2")),
        "series": ("t", np.arange(12.0)),
        "old": OLD.old,
    }
    options = {"format": "NETCDF3_64BIT", "engine": engine, "unlimited_dims": "t"}
    xr.Dataset(variables).to_netcdf(path, **options)


UPDATES = {
    "values": -OLD,
    "variable": NEW,
    "records": NEW.rename(x="t"),
    "series": NEW.rename(x="t", new="series"),
    "attribute": (-OLD).assign_attrs(history="long " * 999),
}


@pytest.mark.parametrize(
    ("engine", "update"),  # with SciPy, xarray cannot add to a file's record variables
    [("netcdf4", name) for name in UPDATES]
    + [("scipy", name) for name in ("values", "variable", "attribute")],
)
def test_an_update_of_netcdf3_costs_little_more_than_in_place(engine, update):
    costs = []
    for path, data in ("wanted.nc", UPDATES[update]), *[(PATH, lazy(UPDATES[update]))] * 2:
        netcdf3_file(path, engine)
        costs.append(bytes_moved(lambda: data.to_netcdf(path, "a", engine=engine)))  # noqa: B023
    xr.testing.assert_identical(xr.load_dataset(PATH), xr.load_dataset("wanted.nc"))
    assert costs[2] < 3 * costs[0]


@pytest.mark.parametrize("update", ["variable", "records", "attribute"])
def test_an_interrupted_move_of_netcdf3_variables_is_undone(monkeypatch, update):
    netcdf3_file(PATH, "netcdf4")
    before, identity, write = PATH.read_bytes(), PATH.stat().st_ino, os.pwrite
    left = [0]

    def failing(file, data, offset):
        left[0] -= os.fstat(file).st_ino == identity
        if left[0] == 0:
            left[0] -= write(file, data[: len(data) // 2], offset) + 1
            raise KeyboardInterrupt
        return write(file, data, offset)

    monkeypatch.setattr(os, "pwrite", failing)
    for left[0] in range(1, 99, 3):
        try:
            lazy(UPDATES[update]).to_netcdf(PATH, "a")
            break
        except KeyboardInterrupt:
            assert PATH.read_bytes() == before
    assert PATH.stat().st_ino == identity and PATH.read_bytes() != before


@pytest.mark.parametrize("update", ["variable", "records"])
def test_the_next_write_undoes_a_move_of_netcdf3_variables_at_any_step(monkeypatch, update):
    netcdf3_file(PATH, "netcdf4")
    before, write, numbers = PATH.read_bytes(), os.pwrite, itertools.count()

    def keep_as_if_killed(file, data, offset):
        if os.path.samestat(os.fstat(file), PATH.stat()) and (number := next(numbers)) % 5 == 0:
            write(file, data[: len(data) // 2], offset)
            shutil.copytree(".", f"killed{number}", ignore=shutil.ignore_patterns("killed*"))
        return write(file, data, offset)

    with monkeypatch.context() as patch:
        patch.setattr(os, "pwrite", keep_as_if_killed)
        lazy(UPDATES[update]).to_netcdf(PATH, "a")

    folders = list(pathlib.Path().glob("killed*"))
    assert len(folders) > 2
    for folder in folders:
        working_copy.undo_interrupted_merge(str((folder / PATH).resolve()))
        assert (folder / PATH).read_bytes() == before and os.listdir(folder) == [PATH.name]


KILLED_APPEND = """
import os, sys, tessera.array as da
from tessera.array._ops.io.drafting import working_copy

working_copy.BLOCK_BYTES, write, left = 2048, os.pwrite, int(sys.argv[1])

def die_halfway(file, data, offset):
    global left
    left -= os.path.samestat(os.fstat(file), os.stat("a.h5"))
    if left == 0:
        write(file, data[: len(data) // 2], offset)
        os.kill(os.getpid(), 9)
    return write(file, data, offset)

os.pwrite = die_halfway
da.to_hdf5("a.h5", {"a": -da.arange(900.0), "c": da.ones(300)})
"""


def kill_append(step):
    """Return the old bytes of the file, or None if the append had fewer steps."""
    with h5py.File("a.h5", "w") as file:
        file["a"] = file["b"] = np.arange(900.0)
    before = pathlib.Path("a.h5").read_bytes()
    words = [sys.executable, "-c", KILLED_APPEND, str(step)]
    status = subprocess.run(words, check=False, timeout=PATIENCE).returncode
    assert status in (0, -9)
    return before if status else None


@pytest.mark.parametrize("step", [1, 4, 6])
def test_the_next_write_undoes_a_merge_that_was_killed(step):
    before = kill_append(step)
    assert before is not None and pathlib.Path("a.h5").read_bytes() != before
    with pytest.raises(ValueError, match="unfinished write"):
        da.from_hdf5("a.h5", "b")

    da.to_hdf5("a.h5", {})

    assert pathlib.Path("a.h5").read_bytes() == before and os.listdir() == ["a.h5"]


def test_a_merge_is_not_undone_in_a_file_that_another_program_has_written_since():
    assert kill_append(6)
    with h5py.File("a.h5", "w") as file:
        file["d"] = np.arange(9000.0)
    later = os.stat("a.h5").st_mtime + 2
    os.utime("a.h5", (later, later))

    da.to_hdf5("a.h5", "e", da.ones(3))

    with h5py.File("a.h5") as file:
        assert list(file) == ["d", "e"] and np.array_equal(file["d"], np.arange(9000.0))


def sparse_copy():
    netcdf3_file(PATH, "netcdf4")
    pathlib.Path("copy.nc").touch()
    return working_copy.WorkingCopy(str(PATH), "copy.nc", may_be_sparse=True)


@pytest.mark.parametrize("history", ["", "long " * 999], ids=["in place", "moved"])
def test_a_write_to_a_variable_that_the_copy_lacks_is_refused(history):
    copy, before = sparse_copy(), PATH.read_bytes()
    with netCDF4.Dataset("copy.nc", "a") as file:
        if history:
            file.history = history
        file["fixed"][300_000] = 1
    with pytest.raises(OSError, match="another variable would change too"):
        copy.merge()
    assert PATH.read_bytes() == before


def test_variables_that_the_library_reorders_keep_their_values():
    copy, wanted = sparse_copy(), xr.load_dataset(PATH)
    copy.include(["old"])
    reordered = xr.load_dataset("copy.nc")[["old", "odd", "series", "maps", "fixed"]]
    reordered.to_netcdf("copy.nc", format="NETCDF3_64BIT", unlimited_dims="t")
    copy.merge()
    with netCDF4.Dataset(PATH) as file:
        assert next(iter(file.variables)) == "old"
    xr.testing.assert_identical(xr.load_dataset(PATH), wanted)


KILLED = """
import os, signal, numpy as np, tessera.array as da, xarray as xr
x = da.ones(4).map_blocks(lambda _: os.kill(os.getpid(), signal.SIGKILL), meta=np.empty(0))
xr.Dataset({"v": ("t", x)}).to_netcdf("a.nc")
"""


def test_only_the_drafts_of_killed_writes_of_the_same_file_are_removed(monkeypatch):
    subprocess.run([sys.executable, "-c", KILLED], check=False, timeout=PATIENCE)
    (killed,) = os.listdir()
    living = os.path.basename(draft_names.new_path(".", os.path.abspath(PATH)))
    target, system, rest = killed.split("-", 2)
    of_other_file, of_other_host = f".{'0' * 12}-{system}-{rest}", f"{target}-{'0' * 12}-{rest}"
    for name in living, of_other_file, of_other_host:
        pathlib.Path(name).touch()
    monkeypatch.setattr(draft_names, "LISTING_SHARE", float("inf"))
    lazy(NEW).to_netcdf(PATH)
    assert set(os.listdir()) == {PATH.name, living, of_other_file, of_other_host}
    monkeypatch.setattr(draft_names, "IDLE_SECONDS_MAX", -1)
    NEW.to_netcdf(PATH)  # which needs no draft of its own
    assert set(os.listdir()) == {PATH.name, living, of_other_file}


def test_a_dataset_with_two_names_is_overwritten_with_zeros(monkeypatch):
    monkeypatch.setattr(working_copy, "SPARSE_BYTES_MIN", 0)
    with h5py.File("a.h5", "w") as file:
        file["alias"] = file.create_dataset("x", data=np.ones(5000))
    da.zeros(5000).to_hdf5("a.h5", "alias", chunks=None)
    with h5py.File("a.h5") as file:
        assert not file["x"][:].any()


def test_threads_append_to_one_file_in_turn():
    OLD.to_netcdf(PATH)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: lazy(NEW.rename(new=name)).to_netcdf(PATH, "a"), "abcd"))
    np.testing.assert_array_equal(xr.load_dataset(PATH)[[*"abcd"]].to_array(), [NEW.new] * 4)


def test_groups_of_one_file_are_saved_together_or_not_at_all():
    OLD.to_netcdf(PATH)
    before, last = PATH.read_bytes(), xr.Dataset({"v": ("x", failing_while("broken"))})
    arguments = {"datasets": [OLD, lazy(NEW), last], "paths": [PATH] * 3, "groups": [*"abc"]}
    with pytest.raises(ZeroDivisionError):
        xr.save_mfdataset(mode="a", **arguments)
    assert PATH.read_bytes() == before
    os.remove("broken")
    xr.save_mfdataset(mode="a", **arguments)
    for group, dataset in zip("abc", arguments["datasets"], strict=True):
        xr.testing.assert_identical(xr.load_dataset(PATH, group=group), dataset.compute())


def test_the_change_of_another_writer_is_not_lost():
    def interfere(block):
        NEW.to_netcdf(PATH, "a")
        return block

    OLD.to_netcdf(PATH)
    with pytest.raises(OSError, match="another writer has changed it"):
        xr.Dataset({"v": ("x", da.ones(12).map_blocks(interfere, dtype=float))}).to_netcdf(
            PATH, "a"
        )
    xr.testing.assert_identical(xr.load_dataset(PATH), OLD.merge(NEW))


def test_an_append_shares_a_handle_that_the_program_writes_through():
    OLD.to_netcdf(PATH)
    with netCDF4.Dataset(PATH, "a") as file:
        file["old"][:] = 5
        lazy(NEW).to_netcdf(PATH, "a")
    xr.testing.assert_identical(xr.load_dataset(PATH), NEW.assign(old=OLD.old * 0 + 5))
